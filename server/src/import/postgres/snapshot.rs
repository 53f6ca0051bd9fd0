//! The initial copy of `--follow`: a new slot, and the rows of the exact snapshot at which its changes begin.

use super::dump::Dump;
use super::follow::Follower;
use super::layout::Layout;
use super::load::load;
use super::position::{FollowStage, FollowState};
use super::psql::Psql;
use super::{OnSummary, schema};
use crate::terminal::{CliError, Exit, output};
use std::io::Read;
use std::sync::Arc;
use vivarium_sql::dump::{Mapping, Plan};

impl Follower<'_> {
    /// Copies the source, replacing an earlier follower's records. A failure leaves no slot behind.
    ///
    /// # Errors
    /// When the source cannot be followed, the collections have records of another origin, or the import fails.
    pub fn copy(&mut self, tell: OnSummary<'_>) -> Result<Arc<Mapping>, CliError> {
        Layout::read(&mut self.psql)?;
        let existing = self.existing()?;
        let is_first = self.position.value.is_none();
        if let Some(mapping) = existing.filter(|_| is_first && !self.settings.restart) {
            self.refuse_records(&mapping)?;
        }
        let (slot, time_zone) = (self.slot.name().to_owned(), self.settings.read.time_zone.clone());
        self.position.set(Some(FollowState {
            slot,
            stage: FollowStage::Reading,
            time_zone,
            lsn: Default::default(),
            steps: None,
        }))?;
        self.copy_snapshot(tell).map_err(|failure| {
            let is_untouched =
                self.position.state().stage == FollowStage::Reading && self.position.state().steps.is_none();
            let dropped = Psql::connect(self.url).and_then(|mut psql| self.slot.drop(&mut psql));
            // Without a position, the next follower does not mistake existing records for an interrupted copy.
            let undone = dropped.and_then(|()| if is_first && is_untouched { self.position.set(None) } else { Ok(()) });
            let slot =
                undone.map_or_else(|_| self.slot.advice(self.url), |()| "No replication slot is left.".to_owned());
            CliError::new(failure.exit, format!("{failure}\n{slot}"))
        })
    }

    /// Maps the source's current tables to the server's, if it has them.
    pub fn existing(&self) -> Result<Option<Mapping>, CliError> {
        let mut dump = Dump::new(self.settings.zone()?)?;
        dump.add_database(self.url, &["--schema-only"])?;
        schema::existing(self.client, &dump.source, self.settings)
    }

    fn copy_snapshot(&mut self, tell: OnSummary<'_>) -> Result<Arc<Mapping>, CliError> {
        self.slot.drop(&mut self.psql)?;
        output::print_info(&format!(
            "{}\nThe copy starts when the source's open transactions have finished.",
            self.slot.advice(self.url)
        ));
        let (lsn, snapshot, exporter) = self.slot.create(self.url)?;
        let begin = format!("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET TRANSACTION SNAPSHOT '{snapshot}'");
        self.psql.command::<0>(&begin)?;
        let (layout, _) = Layout::read(&mut self.psql)?;
        self.psql.command::<0>("COMMIT")?;
        let mut dump = Dump::new(self.settings.zone()?)?;
        dump.add_database(self.url, &[&format!("--snapshot={snapshot}")])?;
        drop(exporter);
        // If a table was altered meanwhile, pg_dump's output does not match the snapshot.
        layout.admit(&Layout::read(&mut self.psql)?.0)?;
        let mapping = Arc::new(schema::prepare(self.client, &dump.source, self.settings)?);
        self.layout.set(Some(layout))?;
        let copying = FollowState { stage: FollowStage::Copying, ..self.position.state() };
        self.position.apply(&Plan::clearing(&mapping), &copying)?;
        load(self.client, (&mapping, dump.spool), &self.database, self.settings, tell)?;
        self.position.set(Some(FollowState { stage: FollowStage::Following, lsn, ..copying }))?;
        Ok(mapping)
    }

    fn refuse_records(&self, mapping: &Mapping) -> Result<(), CliError> {
        for table in &mapping.tables {
            let mut records = self.client.download(&format!("/admin/export?collection={}", table.collection))?;
            let read = records.read(&mut [0]).map_err(|_| self.client.silent("Run the command again."))?;
            if read > 0 {
                let message = format!(
                    "{} has records, but --follow needs empty collections. Follow into another database, or add --restart, \
                     which deletes all records of the source's tables here.",
                    table.collection
                );
                return Err(CliError::new(Exit::Refused, message));
            }
        }
        Ok(())
    }
}
