//! The replicated registry of databases: one cell each, and a counter so that ids are never reused.
//!
//! `main` always exists, and has a cell only once it has had quotas.

mod journal;
mod origin;
mod ownership;
mod registration;

pub(crate) use journal::{Entries, changes_since};
pub use origin::{CopyOrigin, CopyState};
pub use ownership::backup_filter;
pub(crate) use ownership::{quota_ranges, ranges};
pub(super) use registration::Registration;

use crate::auth::time::DAY;
use crate::meta::{self, CLUSTER};
use serde::{Deserialize, Serialize};
use vivarium_consensus::{Error, Transaction};
use vivarium_storage::engine::Scan;
use vivarium_storage::{DatabaseId, Key, KeyRange, MetaKind, Snapshot, Space};

/// The database that every cluster has.
pub const MAIN: DatabaseId = DatabaseId(1);
/// Its name.
pub const MAIN_NAME: &str = "main";

/// How long a dropped database can be restored.
const DROP_RETENTION: u64 = 7 * DAY;

/// A database's limits; `None` is unlimited. The server enforces all but `bytes`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quotas {
    /// Bytes of records and index entries, before compression.
    pub bytes: Option<u64>,
    /// Requests per second on each node.
    pub requests_per_second: Option<u32>,
    /// Concurrent operations on each node.
    pub concurrent_operations: Option<u32>,
    /// The cost of one operation.
    pub cost: Option<u64>,
    /// SQL sessions on each node. Since feature level 5.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sessions: Option<u32>,
}

/// A database's entry in the registry. Times are microseconds since 1970.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatabaseInfo {
    /// The prefix of its keys.
    pub id: DatabaseId,
    /// Unique among the databases that are not dropped.
    pub name: String,
    /// When it was created; 0 for `main`.
    pub created_at: u64,
    /// When it was dropped.
    pub dropped_at: Option<u64>,
    /// Whether its cells are being deleted, so that it cannot be restored.
    pub purging: bool,
    /// Its limits.
    pub quotas: Quotas,
    /// Set if it is a copy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<CopyOrigin>,
}

impl DatabaseInfo {
    /// When a dropped database is permanently deleted.
    pub fn purge_at(&self) -> Option<u64> {
        self.dropped_at.map(|dropped_at| dropped_at + DROP_RETENTION)
    }

    /// The entry that a cell of the meta space holds, if any. For reading backups.
    pub fn from_cell(key: &[u8], value: &[u8]) -> Option<DatabaseInfo> {
        entries().covers(key).then(|| meta::decode(value).ok()).flatten()
    }

    pub(crate) fn new(id: DatabaseId, name: &str, created_at: u64, quotas: Quotas) -> DatabaseInfo {
        DatabaseInfo { id, name: name.to_owned(), created_at, dropped_at: None, purging: false, quotas, origin: None }
    }

    /// Whether it is served: it is whole, and not dropped.
    pub fn is_live(&self) -> bool {
        self.dropped_at.is_none() && self.is_whole()
    }

    /// False for a copy that is unfinished, or has failed.
    pub fn is_whole(&self) -> bool {
        self.origin.as_ref().is_none_or(|origin| matches!(origin.state, CopyState::Whole(_)))
    }

    /// Whether it is a copy that serves only admins and its own API keys.
    pub fn is_closed(&self) -> bool {
        self.origin.as_ref().is_some_and(|origin| origin.is_closed)
    }

    /// Whether it is a copy that has taken the name of its source.
    pub fn is_replacement(&self) -> bool {
        self.origin.as_ref().is_some_and(|it| it.source == self.name && !matches!(it.state, CopyState::Failed(_)))
    }

    /// Whether one of two databases has replaced the other under its name. An erasure in either counts for both.
    pub fn is_same_tenant(&self, other: &DatabaseInfo) -> bool {
        let (earlier, later) = if self.id < other.id { (self, other) } else { (other, self) };
        let descends = later.origin.as_ref().is_some_and(|origin| origin.ancestors.contains(&earlier.id));
        earlier.name == later.name && earlier.id != later.id && (later.is_replacement() || descends)
    }

    pub(crate) fn save(&self, transaction: &mut Transaction) -> Result<(), Error> {
        // On every write, because the backup of a single database has no counter.
        if last_id(transaction)? < self.id {
            meta::put(transaction, key(CLUSTER), &self.id);
        }
        meta::put(transaction, key(self.id), self);
        journal::record(transaction, self.id);
        Ok(())
    }

    pub(crate) fn delete(&self, transaction: &mut Transaction) {
        transaction.delete(Space::Meta, key(self.id));
        journal::record(transaction, self.id);
    }
}

/// All databases by id, dropped ones included.
pub(crate) async fn all(transaction: &mut Transaction) -> Result<Vec<DatabaseInfo>, Error> {
    meta::get_all(transaction, entries()).await.map(with_main)
}

/// The entry of one database. It joins the read set.
pub(crate) fn get(transaction: &mut Transaction, database: DatabaseId) -> Result<Option<DatabaseInfo>, Error> {
    let main = || (database == MAIN).then(|| DatabaseInfo::new(MAIN, MAIN_NAME, 0, Quotas::default()));
    Ok(meta::get(transaction, &key(database))?.or_else(main))
}

/// As [`all`], outside a transaction.
pub(crate) fn all_in(snapshot: &Snapshot) -> Result<Vec<DatabaseInfo>, Error> {
    let scan = Scan { range: entries(), reverse: false, limit: usize::MAX };
    let rows = snapshot.scan(Space::Meta, &scan, snapshot.version())?;
    rows.map(|row| meta::decode(&row?.1.value)).collect::<Result<_, _>>().map(with_main)
}

/// The greatest id that the registry has written.
pub(crate) fn last_id(transaction: &mut Transaction) -> Result<DatabaseId, Error> {
    Ok(meta::get(transaction, &key(CLUSTER))?.unwrap_or(MAIN))
}

fn with_main(mut databases: Vec<DatabaseInfo>) -> Vec<DatabaseInfo> {
    if databases.first().is_none_or(|first| first.id != MAIN) {
        databases.insert(0, DatabaseInfo::new(MAIN, MAIN_NAME, 0, Quotas::default()));
    }
    databases
}

fn key(database: DatabaseId) -> Key {
    meta::key(MetaKind::Registry, database, &[])
}

fn entries() -> KeyRange {
    KeyRange { start: key(MAIN), end: [MetaKind::Registry as u8 + 1].into() }
}
