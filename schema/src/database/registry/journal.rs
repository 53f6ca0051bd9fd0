//! The latest changes of the registry, so that a node need not read all entries after each.
//!
//! Invariant: the journal counts only while it has the version of the registry's marker. Earlier releases ignore it.

use super::DatabaseInfo;
use crate::meta::{self, CLUSTER, Marker};
use std::collections::BTreeMap;
use vivarium_consensus::{Error, Transaction};
use vivarium_storage::{Cell, DatabaseId, Key, MetaKind, Snapshot, Space, Version};

/// A node that is further behind reads all entries.
const CHANGES_MAX: usize = 32;

/// Each changed database, after the version of the marker before that change. The oldest comes first.
type Journal = Vec<(Version, DatabaseId)>;

/// The entries of some databases; `None` for one that was purged.
pub(crate) type Entries = BTreeMap<DatabaseId, Option<DatabaseInfo>>;

/// Notes the change of an entry, and writes the marker.
pub(super) fn record(transaction: &mut Transaction, database: DatabaseId) {
    transaction.depend_on(Space::Meta, &Marker::Registry.key());
    let before = Marker::Registry.version(transaction);
    // An empty journal is always right.
    let cell = transaction.peek(&key()).ok().flatten();
    let is_first = cell.as_ref().is_none_or(|cell| cell.version != Version::UNCOMMITTED);
    let mut journal = decode(cell, if is_first { before } else { Version::UNCOMMITTED });
    // A commit is listed with all its changes, or not at all.
    if is_first || !journal.is_empty() {
        journal.push((before, database));
    }
    if journal.len() > CHANGES_MAX {
        let oldest = journal[0].0;
        journal.retain(|(version, _)| *version != oldest);
    }
    meta::put(transaction, key(), &journal);
    Marker::Registry.touch(transaction);
}

/// The entries that have changed since the marker had this version, if the journal reaches back to it.
pub(crate) fn changes_since(snapshot: &Snapshot, version: Version) -> Result<Option<Entries>, Error> {
    let read = |key| Ok::<_, Error>(snapshot.get_many(Space::Meta, &[key], snapshot.version())?.pop().flatten());
    let journal = decode(read(key())?, snapshot.catalog_version(Marker::Registry.id()));
    let Some(first) = journal.iter().position(|(before, _)| *before == version) else { return Ok(None) };
    let mut entries = Entries::new();
    for (_, database) in &journal[first..] {
        entries.insert(*database, read(super::key(*database))?.map(|cell| meta::decode(&cell.value)).transpose()?);
    }
    Ok(Some(entries))
}

fn decode(cell: Option<Cell>, version: Version) -> Journal {
    cell.filter(|cell| cell.version == version).and_then(|cell| meta::decode(&cell.value).ok()).unwrap_or_default()
}

fn key() -> Key {
    meta::key(MetaKind::Registry, CLUSTER, &[1])
}
