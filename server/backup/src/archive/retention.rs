//! Deletes the oldest generations of a continuous backup.
//!
//! Invariant: a log goes before its snapshot and its frames, so no generation is listed that lacks a part. The next plan
//! finds what an interruption has left.

use super::Generation;
use super::object_log::{BUNDLES, FRAMES};
use crate::recovery_point::open_log;
use crate::{Location, Result};
use std::num::NonZeroUsize;
use std::time::Duration;
use vivarium_storage::runtime::sometimes;

/// The objects deleted between two fetches: many times what a fetch adds, and too few to delay the next much.
const DELETES_MAX: usize = 16;

/// How many generations stay.
pub(crate) struct Retention {
    count: NonZeroUsize,
    /// The time that so many generations cover at least, if none began early.
    window: Duration,
    /// The folders of frames and bundles whose logs are gone.
    leftovers: Vec<Location>,
}

impl Retention {
    pub fn new(count: NonZeroUsize, snapshot_interval: Option<Duration>) -> Retention {
        let intervals = u32::try_from(count.get() - 1).unwrap_or(u32::MAX);
        let window = snapshot_interval.unwrap_or_default().saturating_mul(intervals);
        Retention { count, window, leftovers: Vec::new() }
    }

    /// Deletes the surplus of a folder's generations, and returns their number. The newest must have caught up.
    pub fn prune(&mut self, dir: &Location, generations: &[Generation], now_micros: u64) -> Result<usize> {
        let Some(surplus) = generations.len().checked_sub(self.count.get()) else { return Ok(0) };
        let mut deleted = 0;
        // Each gap begins a generation. A row of them must not push the earlier days out.
        while deleted < surplus && self.is_before_window(&generations[deleted + 1], now_micros)? {
            deleted += 1;
        }
        if deleted > 0 {
            // Fails if the snapshot that is to replace them is gone.
            generations[generations.len() - 1].check_snapshot()?;
            sometimes("a continuous backup deletes a generation");
        }
        let names = dir.list()?;
        let older = |extension: &str| {
            let is_older = |name: &&String| {
                Generation::number_of(name, extension).is_some_and(|number| number < generations[deleted].number)
            };
            Vec::from_iter(names.iter().filter(is_older).map(|name| dir.join(name.trim_end_matches('/'))))
        };
        older("log").iter().chain(&older("backup")).try_for_each(Location::delete)?;
        self.leftovers = [older(&format!("{FRAMES}/")), older(&format!("{BUNDLES}/"))].concat();
        Ok(deleted)
    }

    /// Deletes some objects of the generations that are gone. After a failure it waits for the next plan.
    pub fn sweep(&mut self) -> Result<()> {
        let mut leftovers = std::mem::take(&mut self.leftovers);
        let Some(folder) = leftovers.last().and_then(Location::object) else { return Ok(()) };
        let mut names = folder.store.list(&folder.key, "", DELETES_MAX)?;
        names.retain(|name| !name.ends_with('/'));
        names.iter().try_for_each(|name| folder.store.delete(&folder.join(name).key))?;
        if names.len() < DELETES_MAX {
            leftovers.pop();
        }
        self.leftovers = leftovers;
        Ok(())
    }

    fn is_before_window(&self, generation: &Generation, now_micros: u64) -> Result<bool> {
        match open_log(generation) {
            Ok(log) => Ok(Duration::from_micros(now_micros.saturating_sub(log.manifest.created)) >= self.window),
            Err(error) if error.is_of_store() => Err(error),
            // A damaged log tells no time, so only the count decides.
            Err(_) => Ok(true),
        }
    }
}
