//! The commit of a transaction that has changed the schema. DDL that is too large for one commit, or that conflicts
//! with writers, runs as an online schema change, whose last commit also has the transaction's writes.
//!
//! Invariant: a transaction commits online only on the version that it began with.

use super::Session;
use super::schema_change::{SchemaChange, admin, check_empty};
use super::sqlstate::{of_abort, of_schema_change};
use crate::ddl::{Draft, SchemaChangeStep};
use vivarium_schema::database::{ApplyOptions, Error as SchemaError};
use vivarium_schema::interactive::{HeldWrites, Interactive, Mode, SchemaRefusal};
use vivarium_sql_engine::{Error, Result, SqlState};
use vivarium_storage::runtime;

/// After this many conflicts in a row, a session's DDL over rows is refused, so that a retry loop ends on a busy table.
const CONFLICTS_MAX: u32 = 10;
/// Online, other sessions' writes are migrated too instead of conflicting, and no limit of a commit applies.
const HELPED: [SqlState; 3] = [SqlState::SERIALIZATION_FAILURE, SqlState::PROGRAM_LIMIT_EXCEEDED, SqlState::DISK_FULL];
const ONLINE_HINT: &str = "Run the DDL outside a transaction block, or in one that does not use the rows of the tables \
                           that it changes: it then runs online.";
const SPLIT_HINT: &str = "The transaction has no effect: run it again. One with DDL does not take turns with other \
                          writers, so on a busy table put its writes into a transaction of their own.";

impl Session<'_> {
    /// Commits a transaction that has changed the schema. `open` is its snapshot, if that has writes.
    pub(super) fn commit_schema_change(&mut self, change: &SchemaChange, open: Option<Interactive>) -> Result<()> {
        let Some(mut open) = open else { return Ok(()) };
        // An online change knows nothing of them.
        open.check_locks().map_err(of_abort)?;
        let online = change.online.as_deref().filter(|_| !open.has_moved_own_sequence());
        if let Some(reason) = open.postponed() {
            let online = online.ok_or_else(|| too_large(reason))?;
            let writes = if self.transaction.has_written { self.hold_writes(&mut open)? } else { None };
            drop(open);
            return self.apply_online(online, change.version, writes);
        }
        let has_migrated = open.has_migrated();
        let has_used_records = self.transaction.has_written || open.has_used_records();
        let can_hold = has_used_records && has_migrated && online.is_some();
        let writes = if can_hold { self.hold_writes(&mut open).ok().flatten() } else { None };
        let earlier_conflicts = std::mem::take(&mut self.schema_conflicts);
        let committed = self.commit_writes(open);
        self.compiler.count();
        let Err(error) = committed else { return Ok(()) };
        match (online.filter(|_| HELPED.contains(&error.code)), writes) {
            (Some(online), _) if !has_used_records => return self.apply_online(online, change.version, None),
            (Some(online), writes @ Some(_)) => match self.apply_online(online, change.version, writes) {
                // Another attempt may not conflict.
                Err(refusal) if refusal.code == SqlState::FEATURE_NOT_SUPPORTED => {}
                applied => return applied,
            },
            _ => {}
        }
        if error.code != SqlState::SERIALIZATION_FAILURE {
            return Err(error);
        }
        if !has_migrated {
            return Err(if has_used_records { error.with_hint(SPLIT_HINT) } else { error });
        }
        self.schema_conflicts = (earlier_conflicts + 1) % CONFLICTS_MAX;
        let error = if self.schema_conflicts == 0 { too_busy() } else { error };
        Err(error.with_detail("DDL that reads a table conflicts with every write to it.").with_hint(ONLINE_HINT))
    }

    pub(super) fn hold_writes(&self, open: &mut Interactive) -> Result<Option<HeldWrites>> {
        self.context.wait(async { Ok(open.hold_writes().await) })?.map_err(of_refusal)
    }

    /// Applies a draft as one online schema change.
    fn apply_online(&mut self, draft: &Draft, version: u32, writes: Option<HeldWrites>) -> Result<()> {
        let mut steps = draft.finish()?.into_iter();
        let first = steps.next().expect("a draft has a text");
        let options = ApplyOptions {
            actor: self.check_step(&first, version)?,
            expected_version: Some(version),
            // Another session may add a row after `check_step`.
            must_be_empty: first.must_be_empty.iter().map(|table| table.collection).collect(),
            ddl_steps: Some(steps.map(|step| step.sdl).collect()),
            ..ApplyOptions::default()
        };
        // A backfill has no deadline, and is not cancelled.
        let handle = &self.context.port.handle;
        if let Some(writes) = writes {
            self.context.wait(writes.check())?;
            handle.block_on(writes.commit_with(&first.sdl, options)).map_err(of_refusal)?;
        } else {
            handle.block_on(self.context.database.apply_schema(&first.sdl, options)).map_err(of_schema_change)?;
        }
        self.replay = None;
        self.transaction.began = Some(runtime::now());
        self.begin_turn();
        Ok(())
    }

    /// Confirms the admin and the step's conditions at the newest snapshot. Returns the admin's name.
    fn check_step(&self, step: &SchemaChangeStep, version: u32) -> Result<String> {
        let context = &self.context;
        let begun = Interactive::begin(&context.database, &self.credential, Mode::ReadOnly, context.deadline());
        let mut open = context.wait(begun)?;
        let actor = admin(&open)?;
        if open.whole_catalog().version != version {
            return Err(of_abort(vivarium_consensus::Error::Conflict.into()));
        }
        check_empty(context, &mut open, &step.must_be_empty)?;
        Ok(actor)
    }
}

/// The error for what keeps a transaction's schema change from going online, or ends it there.
pub(crate) fn of_refusal(refusal: SchemaRefusal) -> Error {
    match refusal {
        SchemaRefusal::TooLarge(reason) => too_large(&reason),
        SchemaRefusal::Invalid(error) => of_schema_change(error),
        SchemaRefusal::Violated(_, sentence) => of_schema_change(SchemaError::Refused(sentence)),
    }
}

pub(super) fn too_large(reason: &str) -> Error {
    Error::unsupported("a schema change of this size in one transaction with these queries or writes")
        .with_detail(reason)
        .with_hint(ONLINE_HINT)
}

fn too_busy() -> Error {
    Error::unsupported("a schema change of a table this busy in one transaction with these queries or writes")
}
