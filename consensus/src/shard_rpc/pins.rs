//! The shards that this node has pinned for other nodes' exports. Bounded in number and time.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use vivarium_storage::engine::PinnedShards;
use vivarium_storage::runtime::{Instant, now};

/// Each keeps old files of the store on disk. Beyond this, the one that was idle longest is released.
const PINS_MAX: usize = 8;
/// Twice as long as a backup waits for its reader.
const IDLE_TIME_MAX: Duration = Duration::from_secs(120);

/// Pins by number, with the time of their last use.
#[derive(Default)]
pub(crate) struct Pins(Mutex<BTreeMap<u64, (Instant, Arc<PinnedShards>)>>);

impl Pins {
    /// Returns `pin`.
    pub(super) fn insert(&self, pin: u64, pinned: PinnedShards) -> u64 {
        let mut pins = self.pins();
        if pins.len() >= PINS_MAX
            && let Some((&stalest, _)) = pins.iter().min_by_key(|(_, (used, _))| *used)
        {
            pins.remove(&stalest);
        }
        pins.insert(pin, (now(), Arc::new(pinned)));
        pin
    }

    pub(super) fn get(&self, pin: u64) -> Option<Arc<PinnedShards>> {
        let mut pins = self.pins();
        let (used, pinned) = pins.get_mut(&pin)?;
        *used = now();
        Some(pinned.clone())
    }

    pub(super) fn remove(&self, pin: u64) {
        self.pins().remove(&pin);
    }

    /// Releases the pins of abandoned exports.
    pub fn expire(&self) {
        self.pins().retain(|_, (used, _)| now() < *used + IDLE_TIME_MAX);
    }

    fn pins(&self) -> MutexGuard<'_, BTreeMap<u64, (Instant, Arc<PinnedShards>)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
