//! The log positions that others still need: the floor of the shards' replicas, and the holds of continuous backups.
//!
//! All are in memory only. A hold expires unless it is renewed, and counts while the log is within its size limit.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use vivarium_storage::DatabaseId;
use vivarium_storage::runtime::{Instant, now};

/// Long enough to reboot the machine that runs a backup.
const HOLD_TIME_MAX: Duration = Duration::from_secs(60 * 60);
/// Counted per database, so that the admin of one cannot displace other backups.
const HOLDS_MAX: usize = 4;

/// Identifies a continuous backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogHolder {
    /// The database that it covers; `None` for the whole cluster.
    pub database: Option<DatabaseId>,
    /// Chosen by the client.
    pub id: u64,
}

/// The holds on one node's log.
#[derive(Default)]
pub(crate) struct LogHolds {
    holds: Mutex<BTreeMap<LogHolder, Hold>>,
    floor: AtomicU64,
}

struct Hold {
    index: u64,
    renewed: Instant,
}

impl LogHolds {
    /// The last entry that may be purged in a cluster with a shard map.
    pub fn floor(&self) -> u64 {
        self.floor.load(Ordering::Acquire)
    }

    /// Raises the floor. True if it changed.
    pub fn raise_floor(&self, index: u64) -> bool {
        self.floor.fetch_max(index, Ordering::AcqRel) < index
    }

    /// Holds the entries after `index`, replacing the holder's earlier hold.
    pub fn set(&self, holder: LogHolder, index: u64) {
        let mut holds = self.holds();
        let rivals = holds.iter().filter(|(other, _)| other.database == holder.database && **other != holder);
        if rivals.clone().count() >= HOLDS_MAX
            && let Some((&stalest, _)) = rivals.min_by_key(|(_, hold)| hold.renewed)
        {
            holds.remove(&stalest);
        }
        holds.insert(holder, Hold { index, renewed: now() });
    }

    /// The index of a holder's hold.
    pub fn get(&self, holder: LogHolder) -> Option<u64> {
        self.holds().get(&holder).map(|hold| hold.index)
    }

    /// Releases a hold.
    pub fn release(&self, holder: LogHolder) {
        self.holds().remove(&holder);
    }

    /// The last entry that may be purged, if there is a hold. Drops expired holds, and those before `purged`.
    pub fn oldest_index(&self, purged: u64) -> Option<u64> {
        self.oldest_index_at(purged, now())
    }

    fn oldest_index_at(&self, purged: u64, now: Instant) -> Option<u64> {
        let mut holds = self.holds();
        holds.retain(|_, hold| hold.index >= purged && now.saturating_duration_since(hold.renewed) < HOLD_TIME_MAX);
        holds.values().map(|hold| hold.index).min()
    }

    fn holds(&self) -> MutexGuard<'_, BTreeMap<LogHolder, Hold>> {
        self.holds.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
#[cfg(not(madsim))]
mod tests {
    use super::*;

    #[test]
    fn holds_are_bounded_in_number_and_time() {
        let holds = LogHolds::default();
        holds.set(LogHolder { database: None, id: 0 }, 5);
        for id in 10..20 {
            holds.set(LogHolder { database: Some(DatabaseId(2)), id }, id);
        }
        assert_eq!(holds.oldest_index(5), Some(5));
        assert_eq!(holds.oldest_index(6), Some(20 - HOLDS_MAX as u64));
        assert_eq!(holds.oldest_index_at(6, now() + HOLD_TIME_MAX), None);
    }
}
