//! The hold of a restored database: its expired data is hidden but not deleted, so that an admin can first correct the
//! backup's `@ttl`. Resuming the jobs ends the hold. It also ends after a day, because that may never happen.
//!
//! The mark is a cell with the time of the restore. Earlier releases ignore it, so it needs no feature level.

use super::HOLD;
use crate::meta;
use vivarium_consensus::{Result, Transaction};
use vivarium_storage::{DatabaseId, Key, MetaKind, Mutation, Space};

const DURATION_MICROS: i64 = 86_400_000_000;

/// When the marked hold of a database ends, if it lasts at `now`. The mark joins the read set.
pub(crate) fn end(transaction: &mut Transaction, database: DatabaseId, now: i64) -> Result<Option<i64>> {
    Ok(meta::get(transaction, &key(database))?.and_then(|restored_micros| end_after(restored_micros, now)))
}

/// When a hold that began at `restored_micros` ends, if it lasts at `now`.
pub(crate) fn end_after(restored_micros: u64, now: i64) -> Option<i64> {
    Some(DURATION_MICROS.saturating_add_unsigned(restored_micros)).filter(|end| now < *end)
}

/// Begins the hold of a database that was restored inside its cluster.
pub(crate) fn begin(transaction: &mut Transaction, database: DatabaseId, restored_micros: u64) {
    meta::put(transaction, key(database), &restored_micros);
}

/// As [`begin`], for a store that no node has opened yet.
pub(crate) fn mark(database: DatabaseId, restored_micros: u64) -> Mutation {
    let value = serde_json::to_vec(&restored_micros).expect("a number is JSON");
    Mutation { space: Space::Meta, key: key(database), value: Some(value.into()) }
}

/// Ends the marked hold of a database.
pub(crate) fn release(transaction: &mut Transaction, database: DatabaseId) {
    transaction.delete(Space::Meta, key(database));
}

fn key(database: DatabaseId) -> Key {
    meta::key(MetaKind::Expiry, database, &[HOLD])
}
