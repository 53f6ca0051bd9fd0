//! The schema change of `--migrate`, sent as an operator would: it accepts what breaks clients, and forces no loss of
//! data.

use super::Run;
use crate::application::record::{Finding, MigrationRecord};
use crate::client::{Client, Shared};
use crate::trace;
use madsim::time::{sleep, timeout};
use std::time::Duration;
use vivarium_schema::Database;
use vivarium_schema::database::{ApplyOptions, Error};

/// A healed cluster finishes a migration within this time.
const FINISH_TIME_MAX: Duration = Duration::from_secs(60);
/// The pause before another attempt, and between two looks at the outcome.
const RETRY_DELAY: Duration = Duration::from_millis(100);

impl Run {
    /// Waits for the migration on the healed cluster. A refusal counts only if it is repeated now, since a fault may
    /// have caused it.
    pub async fn finish_migration(&self, shared: &Shared, machines: u64) {
        let Some(migration) = &self.plan.migration else { return };
        let ended = || self.log().migration.clone().filter(|record| record.ended_micros.is_some());
        let finish = async {
            while ended().is_none() {
                sleep(RETRY_DELAY).await;
            }
            ended()?.refusal?;
            let refusal = self.migrate(shared, machines).await;
            if refusal.is_none() {
                self.note_end(None);
            }
            refusal
        };
        let due_micros = self.log().began_micros + migration.at_ms * 1000;
        let time_max = FINISH_TIME_MAX + Duration::from_micros(due_micros.saturating_sub(trace::micros()));
        let (subject, message) = match timeout(time_max, finish).await {
            Ok(None) => return,
            Ok(Some(reason)) => ("refused", format!("the migration was rejected: {reason}")),
            Err(_) => ("unfinished", format!("the migration is unfinished {FINISH_TIME_MAX:?} after healing")),
        };
        self.log().findings.push(Finding {
            checker: "migration".to_owned(),
            subject: subject.to_owned(),
            location: format!("{}:1", migration.schema.name),
            message,
            step: None,
            attempt: None,
            version: None,
            related: Vec::new(),
            is_allowed: false,
        });
    }

    pub(super) async fn migrate_on_time(self, shared: Shared, machines: u64) {
        sleep(Duration::from_millis(self.plan.migration.as_ref().map_or(0, |migration| migration.at_ms))).await;
        trace::event("operator", "begins the migration", &[]);
        let begun = MigrationRecord { begun_micros: trace::micros(), ended_micros: None, refusal: None };
        self.log().migration = Some(begun);
        let refusal = self.migrate(&shared, machines).await;
        self.note_end(refusal);
    }

    fn note_end(&self, refusal: Option<String>) {
        trace::event("operator", &format!("the migration finishes; rejection: {refusal:?}"), &[]);
        if let Some(record) = &mut self.log().migration {
            (record.ended_micros, record.refusal) = (Some(trace::micros()), refusal);
        }
    }

    /// Sends the schema until it is applied or refused. Returns the refusal.
    async fn migrate(&self, shared: &Shared, machines: u64) -> Option<String> {
        let mut connection = Client::of_several(shared.clone(), 0, machines, self.seed);
        loop {
            let ((_, handle), sdl) = (connection.connect().await, self.next_schema.clone()?);
            match handle.run(|databases| async move { apply(databases.main(), &sdl).await }).await {
                Some(Ok(())) => return None,
                None | Some(Err(Error::Consensus(_) | Error::VersionMismatch { .. })) => {}
                Some(Err(refusal)) => return Some(refusal.to_string()),
            }
            connection.move_on();
            sleep(RETRY_DELAY).await;
        }
    }
}

async fn apply(database: &Database, sdl: &str) -> Result<(), Error> {
    let accept = database.diff_schema(sdl, None).await?.into_iter().map(|change| change.coordinate).collect();
    database.apply_schema(sdl, ApplyOptions { accept, ..ApplyOptions::default() }).await.map(drop)
}
