//! What the body of a transaction works with.

use crate::commit::{OpenTransaction, RetryCause};
use crate::database::Database;
use crate::database::request::execution::Execution;
use crate::database::state::compiled_schema::CompiledSchema;
use crate::{Catalog, TransactionError};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use vivarium_consensus::{CommitOptions, CommitOutcome, Consistency, Error, IdempotencyKey};
use vivarium_storage::DatabaseId;
use vivarium_storage::engine::Quoted;
use vivarium_storage::runtime::{BoxFuture, Instant};

/// One attempt of [`Database::transact`].
pub struct Attempt<'a> {
    pub(crate) database: &'a Database,
    pub transaction: OpenTransaction,
    /// The schema of the transaction's snapshot.
    pub(crate) schema: Arc<CompiledSchema>,
    /// The catalog of `schema`.
    pub(crate) catalog: Arc<Catalog>,
    /// When the attempt began, in microseconds.
    pub(crate) now: u64,
    /// Why the previous attempt failed; `None` in the first.
    pub retry_cause: Option<RetryCause>,
    /// Whether a refusal by the dual write gives its reason, which may quote hidden records. Default false.
    pub(crate) has_diagnostics: bool,
    /// If present, is set when the dual write refuses the writes.
    pub(crate) dual_write_refused: Option<&'a AtomicBool>,
    /// The owner of the keys and the audit log that a control call is about.
    pub(crate) owner: DatabaseId,
    /// The caller's name in the audit log.
    pub(crate) actor: String,
    /// The records whose erasure removes the stored answer. Default none.
    pub(crate) quoted: Quoted,
    /// The writer, for triggers. By default they run as for a caller without a credential.
    pub(crate) execution: Option<Box<Execution<'a>>>,
    pub(super) commit: CommitOptions,
    pub(super) earlier: Option<CommitOutcome>,
}

impl<'a> Attempt<'a> {
    /// Begins at the newest snapshot. Outside [`Database::transact`], an attempt can only read.
    ///
    /// # Errors
    /// `NOT_FOUND` in a dropped database; those of the node.
    pub(crate) fn begin(
        database: &'a Database,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<Attempt<'a>, TransactionError>> {
        Attempt::begin_at(database, Consistency::Strong, deadline)
    }

    pub(super) fn begin_at(
        database: &'a Database,
        consistency: Consistency,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<Attempt<'a>, TransactionError>> {
        Box::pin(async move {
            let (mut transaction, schema) = database.begin_with_schema(consistency, deadline).await?;
            database.inner.registration.check_live(&mut transaction)?;
            Ok(Attempt::new(database, transaction, schema))
        })
    }

    /// An attempt in a transaction that has begun, and through which `schema` was loaded.
    pub(crate) fn new(
        database: &'a Database,
        transaction: OpenTransaction,
        schema: Arc<CompiledSchema>,
    ) -> Attempt<'a> {
        Attempt {
            database,
            transaction,
            catalog: schema.catalog.clone(),
            schema,
            now: database.node().runtime().now_micros(),
            retry_cause: None,
            has_diagnostics: false,
            dual_write_refused: None,
            owner: database.id(),
            actor: String::new(),
            quoted: Quoted::NOTHING,
            execution: None,
            commit: CommitOptions::default(),
            earlier: None,
        }
    }

    /// Commits at most once under `key`. Call it after the caller is authorized: from here on, the request may be
    /// answered with the outcome of an earlier one.
    ///
    /// # Errors
    /// `Conflict` if this node already has that outcome. This only ends the body: the outcome is then returned.
    pub fn use_key(&mut self, key: IdempotencyKey) -> Result<(), Error> {
        // This lookup only saves work. The commit makes the conclusive one.
        if self.retry_cause.is_none() {
            self.earlier = self.database.node().local_outcome(&key)?;
        }
        self.commit.idempotency = Some(key);
        if self.earlier.is_some() { Err(Error::Conflict) } else { Ok(()) }
    }

    /// Sets the answer that is stored under the idempotency key.
    pub fn store_answer(&mut self, answer: Vec<u8>) {
        self.commit.answer = answer;
    }
}
