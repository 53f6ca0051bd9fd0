//! Refuses writes while the disk of any node is short of space. Every node logs every commit, so one is enough.

use super::Transaction;
use crate::disk_health::DiskSpace;
use crate::{Error, Result};
use vivarium_storage::Space;
use vivarium_storage::runtime::{BoxFuture, mutant};

impl Transaction {
    /// Checks the buffered writes against the reserve. Below it, they must remove more data than they write: an update
    /// of the same size still adds a version to the history. Metadata does not count.
    ///
    /// # Errors
    /// `DiskFull`; those of [`Transaction::get_many`].
    pub fn check_reserve(&self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let (space, node) = self.fullest_disk();
            // A planted bug: writes go on until the disk is full.
            if space == DiskSpace::Enough || mutant("reserve-not-kept") {
                return Ok(());
            }
            let (added, removed) = self.data_bytes().await?;
            if added == 0 || added < removed { Ok(()) } else { Err(Error::DiskFull { node, space }) }
        })
    }

    /// Refuses all but metadata once deletes have used up their part of a reserve. The rest is for a restart.
    pub(super) fn check_not_exhausted(&self) -> Result<()> {
        let (space, node) = self.fullest_disk();
        if space == DiskSpace::Exhausted && self.writes.iter().any(|(at, ..)| at != Space::Meta) {
            return Err(Error::DiskFull { node, space });
        }
        Ok(())
    }

    fn fullest_disk(&self) -> (DiskSpace, u64) {
        let alarms = self.node.leader.disks.alarms(self.node.identity.node);
        alarms.into_iter().map(|(node, state)| (state.space, node)).max().unwrap_or_default()
    }
}
