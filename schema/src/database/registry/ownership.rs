//! Which cells belong to a database: what a purge deletes, a quota counts and a backup keeps.

use crate::auth::cells::CellKind;
use crate::meta::{self, ADVISORY_LOCKS, AUDIT, CATALOG_HISTORY, CREDENTIALS, EXPIRY, JOBS, Marker};
use vivarium_consensus::{KEYRING_PREFIX, StoredKeyring, tombstone_marker, tombstones};
use vivarium_storage::engine::{ERASURE_COUNT_PREFIX, ERASURE_PREFIX, RETENTION_PREFIX, catalog_key};
use vivarium_storage::{DatabaseId, KeyRange, Space};

/// The prefixes in the meta space that are followed by a database's id (docs/internals/format.md): pending schema
/// change, its resume point, catalog, sequences, schema history, import sources, unfinished imports, credentials, audit
/// log, retention, expiry, catalog history, advisory locks, jobs and keyring. They come before the records, so that a purge first
/// stops the work that would write or retain those.
const META_PREFIXES: [u8; 15] = [
    0x06,
    0x0a,
    0x01,
    0x04,
    0x05,
    0x08,
    0x09,
    CREDENTIALS,
    AUDIT,
    RETENTION_PREFIX,
    EXPIRY,
    CATALOG_HISTORY,
    ADVISORY_LOCKS,
    JOBS,
    KEYRING_PREFIX,
];

/// The cells that a backup keeps: those of the cluster, or of one database. Sessions and mailed tokens are omitted, so
/// that a restore cannot revive one that was ended since.
pub fn backup_filter(only: Option<DatabaseId>) -> impl Fn(Space, &[u8]) -> bool + Send + Sync + 'static {
    let kept: Option<Vec<_>> = only.map(|database| {
        let shared = [
            super::key(database),
            Marker::Registry.key(),
            Marker::Closed.key(),
            meta::key(ERASURE_COUNT_PREFIX, database, &[]),
        ];
        ranges(database).into_iter().chain(shared.map(|key| (Space::Meta, KeyRange::prefix(&key)))).collect()
    });
    move |space, key| {
        let is_token = space == Space::Meta
            && matches!(CellKind::split(key), Some((_, CellKind::SessionToken | CellKind::MailToken, _)));
        !is_token && kept.as_ref().is_none_or(|kept| kept.iter().any(|(of, range)| *of == space && range.covers(key)))
    }
}

/// All cells of a database but its registry entry, its count of erasures, and its idempotency records, whose keys are
/// hashed.
pub(crate) fn ranges(database: DatabaseId) -> Vec<(Space, KeyRange)> {
    let markers = [
        Marker::Revocation(database).key(),
        catalog_key(tombstone_marker(database)),
        StoredKeyring::marker_key(database),
    ];
    let prefixes = META_PREFIXES.map(|prefix| meta::key(prefix, database, &[])).into_iter().chain(markers);
    let metadata = prefixes.map(|prefix| (Space::Meta, KeyRange::prefix(&prefix)));
    let erasures = (Space::Meta, KeyRange::prefix(&meta::key(ERASURE_PREFIX, database, &[])));
    metadata.chain([(Space::Index, tombstones(database))]).chain(data_ranges(database)).chain([erasures]).collect()
}

/// A database's records, index entries and key-value pairs.
pub(crate) fn data_ranges(database: DatabaseId) -> [(Space, KeyRange); 3] {
    [Space::Document, Space::Index, Space::KeyValue].map(|space| (space, KeyRange::prefix(&database.0.to_be_bytes())))
}
