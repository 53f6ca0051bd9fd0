//! The stored state of an unfinished copy, and the transactions that change it.
//!
//! Invariant: each of them reads the job and both entries of the registry. So none commits after a step of another node,
//! after a drop of the copy, or after a purge of its source has begun.

use crate::auth::audit::{self, Event};
use crate::commit::{self, OpenTransaction, commit_internal};
use crate::database::registry::{self, CopyOrigin, CopyState, DatabaseInfo};
use crate::database::schema_change::copied;
use crate::databases::changes::create_keys;
use crate::meta::{self, CLUSTER};
use crate::{ApiError, Catalog, Code, TransactionError, blind_keys, reinstate};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use vivarium_consensus::{Consistency, Error, Node, Transaction};
use vivarium_storage::engine::HistoryHold;
use vivarium_storage::runtime;
use vivarium_storage::{DatabaseId, Key, MetaKind, Space, Version};

/// Short, because a step may hold a snapshot meanwhile, which keeps its node from reopening.
const BEGIN_TIMEOUT: Duration = Duration::from_secs(2);
const COMMIT_TIMEOUT: Duration = Duration::from_secs(30);
/// How often a copy starts over at a later moment before it is given up.
const RESTARTS_MAX: u32 = 3;

/// The cell `[09][copy][0 u32][04]`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Job {
    /// A copy from a backup is its own source if the cluster does not have that database.
    pub(super) source: DatabaseId,
    /// The databases that have replaced the source of a backup, or that it has replaced. Their erasures count too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) same_tenant: Vec<DatabaseId>,
    /// The moment of the records. Unless the caller has chosen it, it moves on in [`Stage::Moment`].
    pub(super) version: Version,
    pub(super) is_chosen: bool,
    pub(super) is_schema_only: bool,
    pub(super) actor: String,
    pub(super) restarts: u32,
    /// Counts the changes of this cell.
    pub(super) step: u64,
    pub(super) stage: Stage,
    pub(super) copied_bytes: u64,
    pub(super) total_bytes: u64,
    /// Set if a client sends the rows, from a backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) upload: Option<Upload>,
}

/// What a client has sent of a backup.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Upload {
    pub rows: u64,
    /// The last commit that wrote one of its records.
    pub newest_write: Version,
    /// The time of its last step.
    pub heard_micros: u64,
}

/// What a copy does next.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Stage {
    /// Copies the key-value pairs as it finds them, from this key on.
    Pairs { next: Key },
    /// Makes all that has no history equal to one snapshot. After an interruption it takes another.
    Moment,
    /// Copies records, links and files from history.
    Records(Position),
    /// Repeats the erasures since its moment, and publishes the copy.
    Finish,
}

/// Everything before the key `next` of this part is copied.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Position {
    pub part: usize,
    pub next: Key,
}

/// A node's work on one copy.
#[derive(Clone)]
pub(super) struct Copier<'a> {
    pub node: &'a Node,
    pub id: DatabaseId,
    /// As it was last read or committed.
    pub job: Job,
}

impl Job {
    pub(super) fn read(transaction: &mut Transaction, copy: DatabaseId) -> Result<Option<Job>, Error> {
        meta::get(transaction, &key(copy))
    }

    /// Stores it at its first stage.
    pub(super) fn start(self, transaction: &mut Transaction, copy: DatabaseId) {
        let stage = if self.is_schema_only { Stage::Finish } else { Stage::Pairs { next: Key::default() } };
        self.hold_history(transaction, copy);
        Job { stage, copied_bytes: 0, ..self }.write(transaction, copy);
    }

    pub(super) fn write(&self, transaction: &mut Transaction, copy: DatabaseId) {
        meta::put(transaction, key(copy), self);
    }

    pub(super) fn hold_history(&self, transaction: &mut Transaction, copy: DatabaseId) {
        let hold = HistoryHold { database: copy, version: self.version };
        transaction.put(Space::Meta, HistoryHold::key(copy), hold.encode());
    }

    pub(super) fn delete(&self, transaction: &mut Transaction, copy: DatabaseId) {
        transaction.delete(Space::Meta, key(copy));
        transaction.delete(Space::Meta, if self.upload.is_some() { catalog_key(copy) } else { HistoryHold::key(copy) });
    }
}

impl<'a> Copier<'a> {
    /// `None` if the copy has ended, or was dropped.
    pub async fn load(node: &'a Node, id: DatabaseId) -> Result<Option<Copier<'a>>, Error> {
        let mut transaction = begin(node).await?;
        let is_wanted = registry::get(&mut transaction, id)?.is_some_and(|info| info.dropped_at.is_none());
        Ok(Job::read(&mut transaction, id)?.filter(|_| is_wanted).map(|job| Copier { node, id, job }))
    }

    /// Begins a step at the newest snapshot.
    pub async fn begin(&self) -> Result<OpenTransaction, TransactionError> {
        let mut transaction = self.begin_in_source().await?;
        let quota = self.entry(&mut transaction)?.quotas.bytes;
        if let Some(quota) = quota.filter(|quota| self.job.copied_bytes > *quota) {
            return Err(ApiError::new(Code::Forbidden, format!("It exceeds its quota of {quota} bytes.")).into());
        }
        Ok(transaction)
    }

    /// The newest snapshot, for reads of the source.
    pub async fn read(&self) -> Result<OpenTransaction, TransactionError> {
        let mut transaction = self.begin_in_source().await?;
        transaction.read_only();
        Ok(transaction)
    }

    /// The copy's entry in the registry. `Conflict` if it was dropped, or another node has made a step.
    pub fn entry(&self, transaction: &mut Transaction) -> Result<DatabaseInfo, Error> {
        let is_current = Job::read(transaction, self.id)?.is_some_and(|job| job.step == self.job.step);
        registry::get(transaction, self.id)?
            .filter(|info| is_current && info.dropped_at.is_none())
            .ok_or(Error::Conflict)
    }

    /// Commits a step, together with what `change` makes of the job.
    pub async fn save(&mut self, mut transaction: OpenTransaction, change: impl FnOnce(&mut Job)) -> Result<(), Error> {
        let mut job = Job { step: self.job.step + 1, ..self.job.clone() };
        change(&mut job);
        if job.version != self.job.version {
            job.hold_history(&mut transaction, self.id);
        }
        job.write(&mut transaction, self.id);
        transaction.check_reserve().await?;
        submit(transaction).await?;
        self.job = job;
        Ok(())
    }

    /// The catalog that the copy will serve. Unless it has only the schema, its blind indexes have their keys.
    pub async fn catalog(&self) -> Result<Catalog, TransactionError> {
        let mut transaction = self.read().await?;
        let catalog: Catalog = match self.job.upload {
            // Without the cell, another node has ended the copy.
            Some(_) => meta::peek(&transaction, &catalog_key(self.id))?.ok_or(Error::Conflict)?,
            None => copied::catalog(&mut transaction, self.job.source, self.job.version).await?,
        };
        let catalog = catalog.with_first_key();
        for collection in catalog.collections.iter().filter(|_| !self.job.is_schema_only) {
            blind_keys::unlock(&transaction, self.id, collection)?;
        }
        Ok(catalog)
    }

    /// Starts over or gives up after an error that would recur. Returns any other.
    pub async fn recover(&self, error: TransactionError) -> Result<(), TransactionError> {
        if matches!(error, TransactionError::Consensus(Error::Conflict)) {
            return Ok(());
        }
        self.replace(lasting_failure(error)?).await
    }

    /// Leaves what was copied to the purge. A new entry with its name starts over, or tells of the failure.
    pub async fn replace(&self, ApiError { code, message, .. }: ApiError) -> Result<(), TransactionError> {
        let (mut transaction, now) = (begin(self.node).await?, self.node.runtime().now_micros());
        let mut info = self.entry(&mut transaction)?;
        DatabaseInfo { dropped_at: Some(now), purging: true, ..info.clone() }.save(&mut transaction)?;
        self.job.delete(&mut transaction, self.id);
        info.id = DatabaseId(registry::last_id(&mut transaction)?.0 + 1);
        let starts_over = code == Code::InvalidCursor && !self.job.is_chosen && self.job.restarts < RESTARTS_MAX;
        if starts_over {
            create_keys(self.node, &mut transaction, info.id)?;
            let (version, restarts) = (transaction.version(), self.job.restarts + 1);
            Job { version, restarts, ..self.job.clone() }.start(&mut transaction, info.id);
        } else {
            let state = CopyState::Failed(message.clone());
            info.origin = info.origin.map(|origin| CopyOrigin { state, ancestors: Vec::new(), ..origin });
            info.dropped_at = Some(now);
            let event = Event { time: now, actor: &self.job.actor, action: "database.copy.fail", detail: &info.name };
            audit::append(&mut transaction, CLUSTER, event)?;
        }
        info.save(&mut transaction)?;
        submit(transaction).await?;
        tracing::warn!(database = info.name, reason = message, starts_over, "a copy of a database cannot continue");
        Ok(())
    }

    async fn begin_in_source(&self) -> Result<OpenTransaction, TransactionError> {
        let mut transaction = begin(self.node).await?;
        if registry::get(&mut transaction, self.job.source)?.is_none_or(|source| source.purging) {
            return Err(ApiError::new(Code::NotFound, "Its source was purged.").into());
        }
        Ok(transaction)
    }
}

/// The failure that ends a copy, for an error that would recur. Returns any other as an error.
pub(super) fn lasting_failure(error: TransactionError) -> Result<ApiError, TransactionError> {
    use TransactionError::{Consensus, Failed};
    Ok(match error {
        Consensus(Error::VersionGone { .. } | Error::NotRetained { .. }) => {
            moment_lost("The history for its point in time has expired.")
        }
        Consensus(Error::DiskFull { node, .. }) => {
            ApiError::new(Code::DiskFull, format!("The disk of node {node} has reached its reserve."))
        }
        Consensus(Error::TooLarge { limit, .. }) => {
            ApiError::new(Code::QueryTooComplex, format!("A record and its index entries exceed {limit} bytes."))
        }
        Failed(failure) if failure.code != Code::Unavailable => *failure,
        error => return Err(error),
    })
}

/// The newest version, unless the source then has collections that are closed and half restored.
pub(super) fn present_moment(transaction: &Transaction, source: DatabaseId) -> Result<Version, TransactionError> {
    if reinstate::is_unfinished(transaction, source)? {
        let message = "The source has an unfinished undrop or restore: finish or cancel that first.";
        return Err(ApiError::new(Code::PreconditionFailed, message).into());
    }
    Ok(transaction.version())
}

/// The failure after which a copy can succeed only at a later moment.
pub(super) fn moment_lost(reason: &str) -> ApiError {
    ApiError::new(Code::InvalidCursor, format!("{reason} Copy a later moment."))
}

/// No trigger and no schema change applies to a database without a catalog.
pub(super) async fn submit(transaction: OpenTransaction) -> Result<(), Error> {
    commit_internal(transaction, runtime::now() + COMMIT_TIMEOUT).await
}

async fn begin(node: &Node) -> Result<OpenTransaction, Error> {
    commit::begin(node, Consistency::Strong, runtime::now() + BEGIN_TIMEOUT).await
}

/// It follows the cells of a restore.
pub fn key(copy: DatabaseId) -> Key {
    meta::key(MetaKind::UnfinishedImport, copy, &[0, 0, 0, 0, 4])
}

/// The cell with the catalog of an unfinished copy from a backup.
pub(super) fn catalog_key(copy: DatabaseId) -> Key {
    meta::key(MetaKind::UnfinishedImport, copy, &[0, 0, 0, 0, 5])
}
