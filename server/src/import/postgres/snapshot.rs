//! The initial copy of `--follow`: a new slot, and the rows of the exact snapshot at which its changes begin.

use super::dump::Dump;
use super::follow::Follower;
use super::history::{History, Mark};
use super::layout::Survey;
use super::load::{Skipped, load};
use super::position::{FollowStage, FollowState};
use super::psql::Psql;
use super::replication::Session;
use super::restart::Kept;
use super::{OnSummary, schema};
use crate::terminal::{CliError, Exit, output};
use std::io::Read;
use std::sync::Arc;
use vivarium_sql::dump::{Mapping, SourceSchema};

/// The state after a repeated copy has failed before its first write.
const POSITION_LOST: &str = "\nThe records here are unchanged, but the earlier position is gone: the next --follow copies \
     all rows again and replaces them, as --restart does.";

/// What becomes of the records of an earlier copy.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Earlier {
    None,
    Replaced,
}

impl Follower<'_> {
    /// Copies the source, replacing an earlier follower's records. A refusal of its declarations at a restart
    /// changes nothing; a later failure leaves no slot behind.
    ///
    /// # Errors
    /// When the source cannot be followed, the collections have records of another origin, or the import fails.
    pub fn copy(&mut self, tell: OnSummary<'_>) -> Result<(), CliError> {
        Survey::read(&mut self.psql, &self.selection)?;
        let (history, _) = History::read(&mut Session::Psql(&mut self.psql))?;
        let source = self.declarations()?;
        let has_tables = schema::check(self.client, &source, self.settings)?;
        let is_first = self.position.value.is_none();
        if is_first
            && !self.settings.restart
            && let Some(mapping) = schema::existing(self.client, &source, self.settings)?
        {
            self.refuse_records(&mapping)?;
        }
        let (slot, time_zone) = (self.slot.name().to_owned(), self.settings.read.time_zone.clone());
        self.position.set(Some(FollowState {
            slot,
            stage: FollowStage::Reading,
            time_zone,
            lsn: Default::default(),
            steps: None,
            selection: self.selection.clone(),
            history: Some(history),
        }))?;
        let earlier =
            if has_tables && (self.settings.restart || !is_first) { Earlier::Replaced } else { Earlier::None };
        self.copy_snapshot(earlier, tell).map_err(|failure| {
            let is_untouched = self.position.state().stage == FollowStage::Reading;
            let dropped = Psql::connect(self.url).and_then(|mut psql| self.slot.drop(&mut psql));
            // Without a position, the next follower does not mistake existing records for an interrupted copy.
            let undone = dropped.and_then(|()| if is_first && is_untouched { self.position.set(None) } else { Ok(()) });
            let slot =
                undone.map_or_else(|_| self.slot.advice(self.url), |()| "No replication slot is left.".to_owned());
            let state = if is_untouched && !is_first { POSITION_LOST } else { "" };
            CliError::new(failure.exit, format!("{failure}\n{slot}{state}"))
        })
    }

    /// Maps the source's current tables to the server's, and describes the declarations that those lack, if any.
    ///
    /// # Errors
    /// When they do not match, or either server fails.
    pub fn mapping(&self) -> Result<(Mapping, Option<String>), CliError> {
        let gone = "The imported tables no longer exist in this database. --follow --restart copies them again.";
        let source = self.declarations()?;
        let mapping = schema::existing(self.client, &source, self.settings)?;
        let mapping = mapping.ok_or_else(|| CliError::new(Exit::Refused, gone))?;
        let lacks = schema::lacks(&source, mapping.catalog(), self.settings);
        Ok((mapping, lacks))
    }

    /// Compares the source's tables with the stored layout, and stores theirs.
    ///
    /// # Errors
    /// When they are not compatible, or either server fails.
    pub fn survey(&mut self) -> Result<Survey, CliError> {
        let survey = self.admitted()?;
        if self.layout.value.as_ref() != Some(&survey.layout) {
            self.layout.set(Some(survey.layout.clone()))?;
        }
        Ok(survey)
    }

    /// As [`Follower::survey`]. With `options` in the URL, earlier releases wrote names for the default search path.
    pub fn first_survey(&mut self) -> Result<Survey, CliError> {
        if self.position.state().history.is_none() && self.admitted().is_err() {
            self.psql.command::<0>("RESET search_path")?;
            let is_same = self.admitted().is_ok();
            self.psql.command::<1>("SELECT pg_catalog.set_config('search_path', '', false)")?;
            if is_same {
                let mut survey = Survey::read(&mut self.psql, &self.selection)?;
                survey.suspect_all();
                self.layout.set(Some(survey.layout))?;
            }
        }
        self.survey()
    }

    fn admitted(&mut self) -> Result<Survey, CliError> {
        let mut survey = Survey::read(&mut self.psql, &self.selection)?;
        survey.admit(self.layout.value.as_ref().unwrap_or(&Default::default()))?;
        Ok(survey)
    }

    fn declarations(&self) -> Result<SourceSchema, CliError> {
        let mut dump = Dump::new(self.settings.zone()?, &self.selection)?;
        dump.add_database(self.url, &["--schema-only"])?;
        dump.check_selection()?;
        Ok(dump.source)
    }

    fn copy_snapshot(&mut self, earlier: Earlier, tell: OnSummary<'_>) -> Result<(), CliError> {
        self.slot.drop(&mut self.psql)?;
        output::print_info(&format!(
            "{}\nThe copy starts when the source's open transactions have finished.",
            self.slot.advice(self.url)
        ));
        let (lsn, snapshot, exporter) = self.slot.create(self.url)?;
        let begin = format!("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET TRANSACTION SNAPSHOT '{snapshot}'");
        self.psql.command::<0>(&begin)?;
        let layout = Survey::read(&mut self.psql, &self.selection)?.layout;
        self.psql.command::<0>("COMMIT")?;
        let mut dump = Dump::new(self.settings.zone()?, &self.selection)?;
        dump.add_database(self.url, &[&format!("--snapshot={snapshot}")])?;
        drop(exporter);
        // If a table was altered meanwhile, pg_dump's output does not match the snapshot.
        Survey::read(&mut self.psql, &self.selection)?.admit(&layout)?;
        let mapping = Arc::new(schema::prepare(self.client, &dump.source, self.settings)?);
        self.layout.set(Some(layout))?;
        let copying = FollowState { stage: FollowStage::Copying, ..self.position.state() };
        self.position.set(Some(copying.clone()))?;
        let kept =
            (earlier == Earlier::Replaced).then(|| Kept::sweep(self.client, &mapping, &mut dump.spool, &self.database));
        let kept = kept.transpose()?;
        let skipped = kept.as_ref().map_or_else(Skipped::default, Kept::skipped);
        load(self.client, (&mapping, &mut dump.spool, &skipped), &self.database, self.settings, tell)?;
        kept.map_or(Ok(()), |kept| kept.finish(&mut dump.spool))?;
        let history =
            copying.history.as_ref().map(|history| history.with_last(Some(Mark { lsn, commit: String::new() })));
        self.position.set(Some(FollowState { stage: FollowStage::Following, lsn, history, ..copying }))
    }

    fn refuse_records(&self, mapping: &Mapping) -> Result<(), CliError> {
        for table in &mapping.tables {
            let mut records = self.client.download(&format!("/admin/export?collection={}", table.collection))?;
            let read = records.read(&mut [0]).map_err(|_| self.client.silent("Run the command again."))?;
            if read > 0 {
                let message = format!(
                    "{} has records, but --follow needs empty collections. Follow into another database, or add --restart, \
                     which replaces the records of the source's tables here.",
                    table.collection
                );
                return Err(CliError::new(Exit::Refused, message));
            }
        }
        Ok(())
    }
}
