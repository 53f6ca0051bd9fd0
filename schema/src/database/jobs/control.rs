//! Whether a database's queue runs.
//!
//! The cell names the cluster in which it may. A restore makes a new cluster, so every copy begins paused.
//!
//! The pause of a restored database also implies the [hold](crate::horizon::hold) on its expired data. That covers the
//! restores of earlier releases, which wrote no mark.

use crate::Database;
use crate::horizon::hold;
use crate::meta;
use serde::{Deserialize, Serialize};
use vivarium_consensus::{Node, Result, Transaction};
use vivarium_storage::key::InCopy;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{DatabaseId, Key, MetaKind};

/// Why no job runs, and no request leaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pause {
    /// Until [`Database::resume_jobs`].
    ByAdmin,
    /// The database is a copy of another cluster's. Until [`Database::resume_jobs`].
    Restored,
    /// Until [`Database::confirm_clock`]. Work that is queued after the jump runs, unless it waits for a date.
    ClockJump,
}

/// The cell `[1e][database][00]`. It exists from the first module or account email on.
#[derive(Serialize, Deserialize)]
pub(in crate::database) struct Control {
    cluster: String,
    is_paused: bool,
    /// When the database was made from an earlier state, inside this cluster. The end of the pause removes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    restored_micros: Option<u64>,
}

impl Control {
    /// The pause that an admin can end, if any. The cell joins the read set.
    pub(in crate::database) fn pause(database: &Database, transaction: &mut Transaction) -> Result<Option<Pause>> {
        Control::pause_of((database.node(), database.id()), transaction)
    }

    /// As [`Control::pause`], for a database that may be closed.
    pub(in crate::database) fn pause_of(
        (node, database): (&Node, DatabaseId),
        transaction: &mut Transaction,
    ) -> Result<Option<Pause>> {
        let Some(control) = meta::get::<Control>(transaction, &key(database))? else { return Ok(None) };
        let is_copy = control.cluster != node.status().cluster;
        if is_copy && MetaKind::Job.guards().copy == InCopy::Paused && !mutant("restored-copy-sends") {
            return Ok(Some(Pause::Restored));
        }
        Ok(control.is_paused.then_some(Pause::ByAdmin))
    }

    /// When expired data is deleted again, if the hold of a restore lasts at `now`.
    pub(in crate::database) fn expiry_hold_end(
        node: &Node,
        database: DatabaseId,
        transaction: &mut Transaction,
        now: i64,
    ) -> Result<Option<i64>> {
        let restored_micros = match meta::get::<Control>(transaction, &key(database))? {
            Some(control) if control.cluster == node.status().cluster => control.restored_micros,
            Some(_) => Some(transaction.lineage()?.since.0),
            None => None,
        };
        let of_pause = restored_micros.and_then(|micros| hold::end_after(micros, now));
        Ok(of_pause.max(hold::end(transaction, database, now)?))
    }

    /// Whether there is such a cell. It joins the read set.
    pub(super) fn exists(database: DatabaseId, transaction: &mut Transaction) -> Result<bool> {
        Ok(meta::get::<Control>(transaction, &key(database))?.is_some())
    }

    /// Writes the cell of a running queue, unless there is one.
    pub(super) fn create((node, database): (&Node, DatabaseId), transaction: &mut Transaction) -> Result<()> {
        if !Control::exists(database, transaction)? {
            Control::write((node, database), transaction, None);
        }
        Ok(())
    }

    /// Inside its own cluster, [`Pause::Restored`] is read back as [`Pause::ByAdmin`] with a hold on expiry.
    pub(in crate::database) fn write(
        (node, database): (&Node, DatabaseId),
        transaction: &mut Transaction,
        pause: Option<Pause>,
    ) {
        let restored_micros = (pause == Some(Pause::Restored)).then(|| node.runtime().now_micros());
        if let Some(micros) = restored_micros {
            hold::begin(transaction, database, micros);
        }

        let control = Control { cluster: node.status().cluster, is_paused: pause.is_some(), restored_micros };
        meta::put(transaction, key(database), &control);
        transaction.exempt(key(database));
    }
}

/// The database whose queue an admin has paused, if a cell of the meta space says so. For reading backups.
pub fn paused_queue_of(key: &[u8], value: &[u8]) -> Option<DatabaseId> {
    let (database, [0]) = meta::split(MetaKind::Job, key)? else { return None };
    meta::decode::<Control>(value).ok()?.is_paused.then_some(database)
}

fn key(database: DatabaseId) -> Key {
    meta::key(MetaKind::Job, database, &[0])
}
