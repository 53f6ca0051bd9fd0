//! The shop's jobs with keys and its cron lines, in the plans that have such steps.

use super::{CUSTOMERS, Shop, session};
use crate::check::Violation;
use crate::check::reminders::{AUDIT, Change, check};
use crate::check::shop::Queue;
use vivarium_schema::database::JobState;
use vivarium_schema::{Database, Session};

pub(super) const SCHEMA: &str = include_str!("reminders.graphql");
pub(super) const MODULE: &str = include_str!("reminders.js");
const KEYS: [&str; 3] = ["a", "a", "b"];
/// Some jobs are due while the next step cancels them, and some only at the end.
const DELAYS_MS: [u64; 5] = [0, 10, 40, 1_000, 600_000];

impl Shop {
    pub(super) async fn remind(&self) -> Result<(), Violation> {
        let (key, label) = (self.pick(&KEYS), self.new_key());
        let (ms, at_time) = (self.pick(&DELAYS_MS), self.pick(&[false, true]));
        let field = format!(r#"remind(key: "{key}", label: "{label}", ms: {ms}, atTime: {at_time})"#);
        self.change_reminder(&field, key, Some(label)).await
    }

    pub(super) async fn forget(&self) -> Result<(), Violation> {
        let key = self.pick(&KEYS);
        self.change_reminder(&format!(r#"forget(key: "{key}")"#), key, None).await
    }

    /// Call it when the queue is paused.
    pub(super) async fn check_reminders(&self, queue: Queue) -> Result<(), Violation> {
        let (data, _) = self.data(Session::admin(), AUDIT.to_owned()).await?;
        let list =
            |database: Database| async move { database.jobs(&Session::admin(), JobState::Waiting, 100).await.ok() };
        let chimes =
            self.insist(list).await.into_iter().filter(|job| job.name.starts_with("chime") && job.attempts == 0);
        let planned = Vec::from_iter(chimes.map(|job| (job.name, job.due_micros)));
        check(&self.state.reminders.borrow(), &data, &planned, queue)
    }

    async fn change_reminder(&self, field: &str, key: &'static str, label: Option<String>) -> Result<(), Violation> {
        let (_, version) = self.data(session(self.pick(&CUSTOMERS)), format!("mutation {{ {field} }}")).await?;
        self.state.reminders.borrow_mut().push(Change { key, label, version });
        Ok(())
    }
}
