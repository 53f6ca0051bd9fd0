//! Interactive transactions: a caller reads and writes over many calls, as if at one snapshot, and then commits.
//!
//! Invariant: each read goes through the query core and the caller's view, and each write through the writer, as in a
//! GraphQL operation. After a call has failed, the transaction must be dropped or rolled back to a savepoint.

mod aggregate;
mod columns;
mod deferred;
mod earlier;
mod filtered;
mod find;
mod id_scan;
mod link_locks;
mod locks;
mod pause;
mod postponed;
mod reads;
mod refresh;
mod row_locks;
mod scan;
mod schema;
mod search;
mod sequence;
mod truncate;
mod unaffected;
mod write;

pub use crate::commit::Attempts;
pub use crate::database::schema_change::{HeldWrites, SchemaEdit, SchemaRefusal};
pub use crate::migrate::Violation;
pub use crate::sequence::SequenceState;
pub use aggregate::{Grouped, GroupedQuery};
pub use columns::{ColumnQuery, ColumnRows, Columns};
pub use deferred::{AbsentKey, ConstraintModes, Dangling, DeferredReferences, Placeholder};
pub use find::KeyScan;
pub use id_scan::{IdBatch, IdScan};
pub use link_locks::Link;
pub use locks::{AdvisoryLock, LockHolder, LockOwner};
pub use reads::ReadMark;
pub use scan::{Nearest, Query, Scan, SortKey};
pub use sequence::SequenceId;
pub use vivarium_consensus::{Consistency, LockMark, LockMode, LockPolicy};
pub use write::Inserted;

use crate::catalog::Collection;
use crate::commit::OpenTransaction;
use crate::database::Database;
use crate::database::access::authorize::Authorization;
use crate::database::functions::Reported;
use crate::database::request::begin::REVOCATION_LAG_MAX;
use crate::database::request::execution::Execution;
use crate::database::schema_change::{BufferedChange, delete_dropped_later};
use crate::database::transact::WriteChecks;
use crate::view::View;
use crate::{ApiError, Catalog, Code, Session, TransactionError};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use vivarium_consensus::{Error, Savepoint};
use vivarium_storage::runtime::{BoxFuture, Instant, mutant};
use vivarium_storage::{CollectionId, FieldId, Key, Space, Version};

/// What a transaction may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Its reads are not recorded, and it never conflicts.
    ReadOnly,
    /// The leader validates its reads if it commits a write.
    ReadWrite,
}

/// An open transaction. Dropping it rolls it back.
pub struct Interactive {
    database: Database,
    session: Session,
    caller: Authorization,
    transaction: OpenTransaction,
    mode: Mode,
    now_micros: i64,
    deadline: Instant,
    /// The numbers that [`Interactive::take_drawn`] has yet to return.
    drawn: Vec<((CollectionId, FieldId), i64)>,
    /// The numbers of [`Interactive::number_with`] that no record has taken yet.
    drawn_ahead: BTreeMap<(CollectionId, FieldId), VecDeque<i64>>,
    /// Its change of the schema, which `caller` has adopted.
    change: Option<Arc<BufferedChange>>,
    aside: Option<Box<postponed::ReadsAside>>,
    has_used_records: bool,
    has_moved_own_sequence: bool,
    savepoints: Vec<(Savepoint, Option<Arc<BufferedChange>>)>,
    /// The end of the undo log when its size was last checked.
    checked: Savepoint,
    references: DeferredReferences,
    /// The reads before each open [`ReadMark`].
    marked_reads: Vec<reads::Reads>,
    /// The scans of the current piece of work whose reads are kept with their conditions, and not in the read set.
    filtered: Vec<filtered::FilteredScan>,
    /// See [`Interactive::begin_candidates`].
    reads_candidates: bool,
    /// See [`Interactive::pass_over_reads`].
    passed_over: reads::Reads,
    has_read_catalog: bool,
    /// The keys that [`Interactive::lock_new_keys`] has yet to lock.
    new_keys: Vec<(Space, Key)>,
    /// See [`Interactive::end_with_statement`].
    ends_with_statement: bool,
}

impl Interactive {
    /// Begins a transaction at the newest snapshot, and confirms the caller in it.
    ///
    /// # Errors
    /// As [`Database::authenticate`]; node errors.
    pub fn begin<'f>(
        database: &'f Database,
        session: &'f Session,
        mode: Mode,
        deadline: Instant,
    ) -> BoxFuture<'f, Result<Interactive, TransactionError>> {
        Interactive::begin_at(database, session, mode, Consistency::Strong, deadline)
    }

    /// As [`Interactive::begin`], at a snapshot that may be older. A caller is refused only as of the newest one. With
    /// `Stale`, nothing that it reads may be shown before it has committed a write: see [`Interactive::is_newest`].
    ///
    /// # Errors
    /// As [`Interactive::begin`].
    pub fn begin_at<'f>(
        database: &'f Database,
        session: &'f Session,
        mode: Mode,
        consistency: Consistency,
        deadline: Instant,
    ) -> BoxFuture<'f, Result<Interactive, TransactionError>> {
        Box::pin(async move {
            let consistency = match consistency {
                Consistency::Within(age) if session.is_revocable() => Consistency::Within(age.min(REVOCATION_LAG_MAX)),
                asked => asked,
            };
            let (caller, mut transaction) = match database.authorize_at(session, consistency, deadline).await {
                Err(TransactionError::Failed(_)) if consistency != Consistency::Strong => {
                    database.authorize_newest(session, deadline).await?
                }
                authorized => authorized?,
            };
            if mode == Mode::ReadOnly {
                transaction.read_only();
            }
            transaction.limit_reads(database.limits().read_limit(deadline));
            Ok(Interactive {
                database: database.clone(),
                session: session.clone(),
                caller,
                transaction,
                mode,
                now_micros: i64::try_from(database.node().runtime().now_micros()).unwrap_or(i64::MAX),
                deadline,
                drawn: Vec::new(),
                drawn_ahead: BTreeMap::new(),
                change: None,
                aside: None,
                has_used_records: false,
                has_moved_own_sequence: false,
                savepoints: Vec::new(),
                checked: Savepoint::default(),
                references: DeferredReferences::default(),
                marked_reads: Vec::new(),
                filtered: Vec::new(),
                reads_candidates: false,
                passed_over: reads::Reads::default(),
                has_read_catalog: false,
                new_keys: Vec::new(),
                ends_with_statement: false,
            })
        })
    }

    /// The catalog of the caller's API, as of the snapshot. It is the same `Arc` for as long as the node caches it.
    pub fn catalog(&self) -> &Arc<Catalog> {
        &self.caller.api.catalog
    }

    /// The full catalog, including what rules hide. Used to derive the same names for every caller; it must not be
    /// shown.
    pub fn whole_catalog(&self) -> &Arc<Catalog> {
        &self.caller.schema.catalog
    }

    /// The caller's name for the audit log, if it is an admin.
    pub fn admin(&self) -> Option<&str> {
        self.caller.principal.is_admin().then_some(&self.caller.principal.name)
    }

    /// Whether the caller may see plans, which depend on hidden data.
    pub fn has_diagnostics(&self) -> bool {
        self.caller.has_diagnostics()
    }

    /// What it may do.
    pub fn mode(&self) -> Mode {
        self.mode
    }

    /// Its start time, used for defaults and update times.
    pub fn now_micros(&self) -> i64 {
        self.now_micros
    }

    /// Whether its snapshot is known to have every commit that was acknowledged before it began.
    pub fn is_newest(&self) -> bool {
        self.transaction.is_newest()
    }

    /// Whether a commit would write something.
    pub fn has_writes(&self) -> bool {
        !self.transaction.is_read_only() || self.change.is_some()
    }

    /// Whether it has to end, because the snapshots of newer transactions keep half of the node's memory in memtables.
    pub fn is_crowded_out(&self) -> bool {
        self.transaction.memtable_bytes_kept_later() > self.database.limits().node_memory_bytes_max as u64 / 2
    }

    /// Continues after a pause, with a new deadline. The snapshot must not outlive the caller's rights.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` if the credential has been revoked or has expired; `Conflict` if the caller's rules have changed;
    /// `Lock` if it has lost its row locks.
    pub fn resume(&mut self, deadline: Instant) -> BoxFuture<'_, Result<(), TransactionError>> {
        Box::pin(async move {
            self.end_pieces();
            self.passed_over = reads::Reads::default();
            self.transaction.forget_memo();
            self.transaction.check_locks()?;
            let recent = Consistency::Within(REVOCATION_LAG_MAX);
            let (now, _) = self.database.authorize_at(&self.session, recent, deadline).await?;
            if (now.policy().is_some() || self.caller.policy().is_some()) && !now.is_equivalent(&self.caller) {
                return Err(Error::Conflict.into());
            }
            self.deadline = deadline;
            self.transaction.limit_reads(self.database.limits().read_limit(deadline));
            Ok(())
        })
    }

    /// Sets a savepoint, and returns its depth: the number of earlier savepoints.
    ///
    /// # Errors
    /// `TooLarge`.
    pub fn savepoint(&mut self) -> Result<usize, TransactionError> {
        self.checked = self.transaction.savepoint_after(self.checked)?;
        self.references.set_savepoint(self.savepoints.len());
        self.savepoints.push((self.checked, self.change.clone()));
        Ok(self.savepoints.len() - 1)
    }

    /// Undoes the writes and schema changes since the savepoint of this depth, and releases the later ones.
    pub fn roll_back_to(&mut self, depth: usize) {
        self.savepoints.truncate(depth + 1);
        self.references.roll_back_to(depth);
        let (checked, change) = self.savepoints[depth].clone();
        self.checked = checked;
        self.set_change(change);
        if !mutant("savepoint-rollback-keeps-writes") {
            self.transaction.roll_back_to(self.checked);
        }
    }

    /// Releases the savepoint of this depth and the later ones. Their writes stay.
    pub fn release(&mut self, depth: usize) {
        self.savepoints.truncate(depth);
        if depth == 0 {
            self.checked = Savepoint::default();
            self.transaction.release_savepoints();
        }
    }

    /// Commits all writes or none. With `attempts`, a conflict is reported when it is this caller's turn to retry.
    ///
    /// # Errors
    /// Those of triggers; `Conflict` if something that it read has changed; `FORBIDDEN` beyond the database's quota; those of
    /// [`vivarium_consensus::Transaction::commit`].
    pub fn commit(
        mut self,
        attempts: Option<&mut Attempts>,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Version, TransactionError>> {
        Box::pin(async move {
            self.gather_reads();
            self.refuse_dangling().await?;
            if !self.has_writes() {
                self.drop_conditions();
                self.transaction.confirm_locks(deadline).await?;
                return Ok(self.transaction.version());
            }
            self.deadline = deadline;
            self.follow_catalog().await?;
            // A caller with `attempts` repeats the whole transaction.
            if attempts.is_none() && self.can_commit_copies() {
                return self.commit_copies().await;
            }
            self.drop_conditions();
            let Interactive { database, caller, mut transaction, change, now_micros, .. } = self;
            transaction.limit_reads(database.limits().read_limit(deadline));
            if let Some(change) = &change {
                change.check(&database)?;
                change.store(&database, &mut transaction, &caller.principal.name).await?;
            }
            let checks = WriteChecks {
                catalog: &caller.schema.catalog,
                triggers: triggers(&database, &caller, change.as_deref(), now_micros, deadline),
                has_diagnostics: caller.has_diagnostics(),
                has_quota: true,
                dual_write_refused: None,
            };
            let version = database.commit(transaction, checks, attempts, deadline).await?;
            if change.is_some_and(|change| change.has_drops()) {
                delete_dropped_later(database);
            }
            Ok(version)
        })
    }

    fn view(&mut self) -> View<'_> {
        self.has_used_records = true;
        let view = self.caller.view(&self.database, &mut self.transaction);
        if mutant("sql-scan-ignores-rules") { view.restricted(None) } else { view }
    }

    /// A collection of the caller's API, if that API offers the operation on it.
    fn offering(&self, id: CollectionId, verb: &str, has: fn(&Collection) -> bool) -> Result<&Collection, ApiError> {
        match self.catalog().collection(id) {
            Some(collection) if has(collection) => Ok(collection),
            found => {
                let name = found.map_or("these records", |collection| &collection.plural);
                Err(ApiError::new(Code::Forbidden, format!("You may not {verb} {name}.")))
            }
        }
    }
}

/// Where a transaction's triggers run, and what they have seen; `None` if the schema has none.
fn triggers<'a>(
    database: &'a Database,
    caller: &Authorization,
    change: Option<&BufferedChange>,
    now_micros: i64,
    deadline: Instant,
) -> Option<(Box<Execution<'a>>, Reported)> {
    if caller.schema.catalog.logic.triggers.is_empty() || mutant("triggers-miss-sql") {
        return None;
    }
    let mut execution = Execution::new(database, caller.clone(), deadline);
    execution.now_micros = now_micros;
    let Some(change) = change else { return Some((Box::new(execution), Reported::default())) };
    execution.sequences = change.sequences.clone();
    Some((Box::new(execution), change.reported.clone()))
}
