//! After a restore, expired data is hidden but not deleted, so that an admin can first correct the backup's `@ttl`.
//!
//! The hold ends when the jobs are resumed. It also ends after a day, because a database that has no jobs may never be resumed.

use super::STEP_MICROS_MAX;
use crate::database::jobs::{Control, Pause};
use vivarium_consensus::{Node, Result, Transaction};
use vivarium_storage::DatabaseId;
use vivarium_storage::runtime::mutant;

/// The time at which the hold of a database ends by itself. It may have passed.
pub(in crate::database) fn restore_hold_end(
    node: &Node,
    database: DatabaseId,
    snapshot: &mut Transaction,
) -> Result<Option<i64>> {
    let is_restored = Control::pause_of((node, database), snapshot)? == Some(Pause::Restored);
    if !is_restored || mutant("restored-copy-deletes-expired-data") {
        return Ok(None);
    }

    let restored_at = snapshot.lineage()?.since;
    Ok(Some(STEP_MICROS_MAX.saturating_add_unsigned(restored_at.0)))
}
