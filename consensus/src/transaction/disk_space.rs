//! Refuses writes while the disk of any node is short of space. Every node logs every commit, so one is enough.

use super::Transaction;
use crate::disk_health::DiskSpace;
use crate::{Error, Result};
use vivarium_storage::key::{InReserve, MetaGuards};
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::{MetaKind, Space};

/// An answer up to this size takes about as much room as a delete does in history.
const SMALL_ANSWER_BYTES_MAX: usize = 4 << 10;

impl Transaction {
    /// Checks the buffered writes against the reserve. Below it, they must remove more data than they write: an update
    /// of the same size still adds a version to the history. Metadata counts as [`MetaKind::guards`] says.
    ///
    /// # Errors
    /// `DiskFull`; those of [`Transaction::get_many`].
    pub fn check_reserve(&self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let (space, node) = self.fullest_disk();
            if space == DiskSpace::Enough {
                return Ok(());
            }
            let (added, removed) = self.data_bytes(is_counted).await?;
            if added == 0 || added < removed { Ok(()) } else { Err(Error::DiskFull { node, space }) }
        })
    }

    /// Checks a write of this kind that a caller can repeat at will.
    ///
    /// # Errors
    /// `DiskFull`.
    pub fn check_room_for(&self, kind: MetaKind) -> Result<()> {
        let (space, node) = self.fullest_disk();
        let has_room = match kind.guards().reserve {
            InReserve::Counted => space == DiskSpace::Enough,
            InReserve::Margin => space != DiskSpace::Exhausted,
            InReserve::Exempt => true,
        };
        if has_room { Ok(()) } else { Err(Error::DiskFull { node, space }) }
    }

    /// Checks an answer that is to be stored under a caller's idempotency key. Below the reserve, a large one needs
    /// writes that remove data.
    ///
    /// # Errors
    /// As [`Transaction::check_reserve`].
    pub fn check_room_for_answer(&self, bytes: usize) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let (space, node) = self.fullest_disk();
            if space == DiskSpace::Enough || mutant("answers-ignore-the-reserve") {
                return Ok(());
            }
            self.check_room_for(MetaKind::Outcome)?;
            let (added, removed) = self.data_bytes(is_counted).await?;
            if bytes <= SMALL_ANSWER_BYTES_MAX || added < removed {
                Ok(())
            } else {
                Err(Error::DiskFull { node, space })
            }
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

    /// The least free space of any node, and that node. It asks no peer.
    pub fn fullest_disk(&self) -> (DiskSpace, u64) {
        let alarms = self.node.leader.disks.alarms(self.node.identity.node);
        alarms.into_iter().map(|(node, state)| (state.space, node)).max().unwrap_or_default()
    }
}

fn is_counted(guards: MetaGuards) -> bool {
    guards.reserve == InReserve::Counted
}
