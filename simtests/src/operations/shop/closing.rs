//! The end of the shop on the healed cluster: its queue is drained and paused, so that the nodes come to rest, and all is
//! compared with the books.

use super::{CUSTOMERS, RETRY_DELAY, Shop};
use crate::check::Violation;
use crate::check::shop::{AUDIT, CHANGES, Queue, Sent, TEXTS, check_trigger, ensure, violation};
use crate::destinations::{self, RETRY_AFTER, Received, TOO_FAST};
use madsim::time::{Instant, sleep};
use serde_json::Value;
use std::time::Duration;
use vivarium_consensus::Consistency;
use vivarium_schema::database::{JobKind, JobState};
use vivarium_schema::{Database, Request, Session};
use vivarium_storage::runtime::{now, sometimes};

/// A live query has the newest result within this time, even if it must move to another node.
const SETTLE_TIME_MAX: Duration = Duration::from_secs(30);
/// For all jobs. It allows for several requests that time out.
const DRAIN_TIME_MAX: Duration = Duration::from_secs(90);
/// The pause between two looks at the queue: several of the leader's rounds.
const DRAIN_INTERVAL: Duration = Duration::from_millis(500);
/// After so many looks in a row, the clocks are taken to have no majority.
const DISAGREEMENTS_MAX: usize = 6;
/// More than a run queues.
const JOBS_MAX: usize = 1_000;

impl Shop {
    /// Call it when all steps have ended.
    pub async fn close(&self) -> Result<(), Violation> {
        // The violation that kept it from opening is reported already.
        let Some(opened) = self.state.opened.get() else { return Ok(()) };
        destinations::heal();
        self.check_attempts().await?;
        let (_, last) = self.check_out(self.pick(&CUSTOMERS)).await?;
        self.settle_watcher().await?;
        let queue = self.drain().await?;
        self.insist(|database| async move { database.pause_jobs(&Session::admin()).await.ok() }).await;
        let (data, _) = self.data(Session::admin(), AUDIT.to_owned()).await?;
        let (tips, received): (Vec<_>, Vec<_>) =
            destinations::received().into_iter().partition(|request| request.body.starts_with(r#"{"tip":"#));
        self.state.books.borrow().check_tips(&data, &Vec::from_iter(tips.into_iter().map(|request| request.body)))?;
        let sent = received.into_iter().map(|Received { destination, id, body }| {
            let body: Value = serde_json::from_str(&body).unwrap_or_default();
            Sent { to: destination, token: body["token"].as_str().unwrap_or_default().to_owned(), id }
        });
        self.state.books.borrow().check(&data, &sent.collect(), queue)?;
        if self.has_reminders {
            self.check_reminders(queue).await?;
        }
        check_trigger(&data, &self.insist(move |database| line_changes(database, opened, last.created)).await)?;
        match self.insist(|database| async move { database.verify().await.ok() }).await.problems.first() {
            Some(problem) => Err(violation("inconsistent", problem.clone())),
            None => Ok(()),
        }
    }

    /// Call it before an admin makes requests due, which ends their pauses.
    async fn check_attempts(&self) -> Result<(), Violation> {
        let most = destinations::most_attempts(TEXTS);
        ensure(most <= 1, "attempts", || format!("a request with one attempt was sent {most} times"))?;
        let list = |database: Database| async move {
            database.jobs(&Session::admin(), JobState::Waiting, JOBS_MAX).await.ok()
        };
        for job in self.insist(list).await {
            let is_spent = job.name == TEXTS && job.error.is_some();
            ensure(!is_spent, "attempts", || format!("{job:?} waits after its only attempt"))?;
            let is_over_quota = |error: &String| error.contains("HTTP 429") && !error.contains(TOO_FAST);
            let is_limited = self.has_right_clocks && job.error.as_ref().is_some_and(is_over_quota);
            // Half, since the clocks of two leaders differ.
            let waits = job.due_micros - job.created_micros >= RETRY_AFTER.as_micros() as i64 / 2;
            ensure(!is_limited || waits, "retry-after", || format!("{job:?} does not wait for {RETRY_AFTER:?}"))?;
        }
        Ok(())
    }

    async fn settle_watcher(&self) -> Result<(), Violation> {
        let (watcher, books, since) = (&self.state.watcher, &self.state.books, Instant::now());
        let check = || watcher.check(&books.borrow()).map(|()| watcher.check_current(&books.borrow()));
        while check()?.is_err() && since.elapsed() < SETTLE_TIME_MAX {
            sleep(RETRY_DELAY).await;
        }
        watcher.stop();
        check()?
    }

    /// Retries wait for 10 s and more, and a wrong clock adds an hour, so all that waits is made due.
    async fn drain(&self) -> Result<Queue, Violation> {
        let (since, mut disagreements) = (Instant::now(), 0);
        loop {
            let (waiting, has_time) = self.insist(hurry).await;
            if waiting.is_empty() && (!self.has_right_clocks || self.has_ticked().await?) {
                sometimes("the shop's jobs have all run");
                return Ok(Queue::Drained);
            }
            disagreements = if has_time { 0 } else { disagreements + 1 };
            if disagreements == DISAGREEMENTS_MAX {
                return Ok(Queue::Stuck);
            }
            let detail = || format!("after {DRAIN_TIME_MAX:?} the schedule has not run, or these wait: {waiting:?}");
            ensure(since.elapsed() < DRAIN_TIME_MAX, "job-waits", detail)?;
            sleep(DRAIN_INTERVAL).await;
        }
    }

    async fn has_ticked(&self) -> Result<bool, Violation> {
        let query = r#"{ runs(where: { job: { eq: "tick" } }) { totalCount } }"#;
        Ok(self.data(Session::admin(), query.to_owned()).await?.0["runs"]["totalCount"] != 0)
    }
}

/// Makes the waiting jobs due. Returns them, and whether a majority of the clocks agree.
async fn hurry(database: Database) -> Option<(Vec<String>, bool)> {
    let admin = Session::admin();
    database.node().begin(Consistency::Strong, now() + SETTLE_TIME_MAX).await.ok()?;
    let mut jobs = database.jobs(&admin, JobState::Waiting, JOBS_MAX).await.ok()?;
    jobs.retain(|job| job.kind != JobKind::Schedule);
    // A request may use up its `attempts` before the retry, which would then give it new ones, as an admin may ask.
    let ids = Vec::from_iter(jobs.iter().filter(|job| !job.has_attempts_max).map(|job| job.id.clone()));
    if !ids.is_empty() {
        database.retry_jobs(&admin, Some(&ids)).await.ok()?;
    }
    let has_time = database.node().agreed_time().await.ok()?.is_some();
    Some((jobs.iter().map(|job| format!("{} {} {:?}", job.id, job.name, job.error)).collect(), has_time))
}

/// The change stream of the lines after one version and through another, which has a change.
async fn line_changes(database: Database, after: u64, through: u64) -> Option<Vec<Value>> {
    let query = format!(r#"subscription {{ lineChanges(after: "{after:016}") {{ {CHANGES} }} }}"#);
    let mut stream = database.subscribe(Request { query, ..Request::default() }, &Session::admin()).await.ok()?;
    let mut changes = Vec::new();
    loop {
        let message = stream.next().await.ok()?;
        let body: Value = serde_json::from_slice(&message.body).expect("a message is JSON");
        changes.extend(body["data"]["lineChanges"].as_array()?.iter().cloned());
        if message.version.0 >= through {
            return Some(changes);
        }
    }
}
