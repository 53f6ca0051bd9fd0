//! Which cells belong to a database: what a purge deletes, a quota counts and a backup keeps.

use crate::auth::cells::CellKind;
use crate::meta::{self, Marker};
use vivarium_consensus::{StoredKeyring, tombstone_marker, tombstones};
use vivarium_storage::engine::catalog_key;
use vivarium_storage::key::{InBackup, InQuota, MetaOwner, Purge};
use vivarium_storage::{DatabaseId, Key, KeyRange, MetaKind, Space};

/// The cells that a backup keeps: those of the cluster, or of one database, as far as their kinds allow it.
pub fn backup_filter(only: Option<DatabaseId>) -> impl Fn(Space, &[u8]) -> bool + Send + Sync + 'static {
    let kept: Option<Vec<_>> = only.map(|database| {
        let mut kept = ranges(database);
        kept.extend(metadata(database, Purge::AtTheEnd).chain(metadata(database, Purge::Never)));
        kept.extend([Marker::Registry.key(), Marker::Closed.key()].map(prefixed));
        kept
    });
    move |space, key| {
        let is_owned =
            || kept.as_ref().is_none_or(|kept| kept.iter().any(|(of, range)| *of == space && range.covers(key)));
        let is_token = || CellKind::split(key).is_some_and(|(_, kind, _)| kind.is_transient());
        match MetaKind::of(key).filter(|_| space == Space::Meta).map(|kind| kind.guards().backup) {
            Some(InBackup::Always) => true,
            Some(InBackup::WithOwner) | None => is_owned(),
            Some(InBackup::WithoutTokens) => !is_token() && is_owned(),
            Some(InBackup::Never) => false,
        }
    }
}

/// The cells of a database that a purge deletes before its last commit, in that order.
pub(crate) fn ranges(database: DatabaseId) -> Vec<(Space, KeyRange)> {
    let markers = [
        Marker::Revocation(database).key(),
        catalog_key(tombstone_marker(database)),
        StoredKeyring::marker_key(database),
    ];
    let mut ranges = Vec::from_iter(metadata(database, Purge::BeforeData));
    ranges.extend(markers.map(prefixed));
    ranges.push((Space::Index, tombstones(database)));
    ranges.extend(data_ranges(database));
    ranges.extend(metadata(database, Purge::AfterData));
    ranges
}

/// The cells that count towards a database's byte quota.
pub(crate) fn quota_ranges(database: DatabaseId) -> Vec<(Space, KeyRange)> {
    let kinds = MetaKind::ALL.iter().filter(|kind| kind.guards().quota == InQuota::Counted);
    data_ranges(database).into_iter().chain(kinds.map(|kind| prefixed(meta::key(*kind, database, &[])))).collect()
}

/// A database's records, index entries and key-value pairs.
fn data_ranges(database: DatabaseId) -> [(Space, KeyRange); 3] {
    [Space::Document, Space::Index, Space::KeyValue].map(|space| (space, KeyRange::prefix(&database.0.to_be_bytes())))
}

/// A database's cells of the kinds that a purge deletes at this step.
fn metadata(database: DatabaseId, step: Purge) -> impl Iterator<Item = (Space, KeyRange)> {
    let kinds = MetaKind::ALL.iter().filter(move |kind| kind.owner() == MetaOwner::Database(step));
    kinds.map(move |kind| prefixed(meta::key(*kind, database, &[])))
}

fn prefixed(prefix: Key) -> (Space, KeyRange) {
    (Space::Meta, KeyRange::prefix(&prefix))
}
