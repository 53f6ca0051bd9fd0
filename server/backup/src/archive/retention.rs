//! Deletes the oldest generations of a continuous backup.
//!
//! Invariant: a log goes before its snapshot and its frames, so no generation is listed that lacks a part. The next run
//! finds what an interruption has left.

use super::object_log::{BUNDLES, FRAMES};
use super::span::intact;
use super::{DIVERGED, Fork, Generation, LogEnd, Span};
use crate::recovery_point::open_log;
use crate::{Location, Result};
use std::num::NonZeroUsize;
use std::time::Duration;
use vivarium_storage::runtime::sometimes;

/// The frames and bundles that one run deletes: many times what is added until the next, and too few to delay it.
const DELETES_MAX: usize = 512;

/// How many generations stay.
#[derive(Clone, Copy)]
pub(crate) struct Retention {
    count: NonZeroUsize,
    /// The time that so many generations cover at least, if none began early.
    window: Duration,
}

impl Retention {
    pub fn new(count: NonZeroUsize, snapshot_interval: Option<Duration>) -> Retention {
        let intervals = u32::try_from(count.get() - 1).unwrap_or(u32::MAX);
        Retention { count, window: snapshot_interval.unwrap_or_default().saturating_mul(intervals) }
    }

    /// Deletes the surplus of a folder's generations, and returns their number. The last one must be whole, and have
    /// the newest moment.
    pub fn prune(&self, dir: &Location, generations: &[Generation], now_micros: u64) -> Result<usize> {
        let Some(surplus) = generations.len().checked_sub(self.count.get()) else { return Ok(0) };
        let mut deleted = 0;
        // Each gap begins a generation. A row of them must not push the earlier days out.
        while deleted < surplus && self.is_before_window(&generations[deleted + 1..], now_micros)? {
            deleted += 1;
        }
        // Without the earlier branch of a fork, the later one would answer for its moments.
        while deleted > 0 && is_forked(&generations[deleted], &generations[..deleted])? {
            deleted -= 1;
        }
        if deleted > 0 {
            sometimes("a continuous backup deletes a generation");
        }
        let names = dir.list()?;
        let older = |extension: &str| {
            let is_older = |name: &&String| {
                Generation::number_of(name, extension).is_some_and(|number| number < generations[deleted].number)
            };
            Vec::from_iter(names.iter().filter(is_older).map(|name| dir.join(name.trim_end_matches('/'))))
        };
        ["log", "backup", DIVERGED].map(older).concat().iter().try_for_each(Location::delete)?;
        sweep(&[older(&format!("{FRAMES}/")), older(&format!("{BUNDLES}/"))].concat())?;
        Ok(deleted)
    }

    /// Whether the first of these generations began before the window. If a clock that was ahead has dated it, the next
    /// one tells.
    fn is_before_window(&self, generations: &[Generation], now_micros: u64) -> Result<bool> {
        for generation in generations {
            // A damaged log tells no time, so only the count decides.
            let created = intact(open_log(generation))?.map_or(0, |log| log.manifest.created);
            if let Some(age) = now_micros.checked_sub(created) {
                return Ok(Duration::from_micros(age) >= self.window);
            }
        }
        Ok(self.window.is_zero())
    }
}

/// Whether a generation lacks commits of an earlier one.
fn is_forked(generation: &Generation, earlier: &[Generation]) -> Result<bool> {
    let Some(end) = intact(LogEnd::read(generation))? else { return Ok(false) };
    let later = Span::of(generation, &end.log);
    let earlier = Span::reaching(earlier, later.start.version)?;
    // Comparing the frames of a long overlap would download them at each attempt to prune.
    if later.manifest.overlaps {
        return Ok(earlier.iter().any(|span| Fork::shows_at_ends(span, &later)));
    }
    Ok(!Fork::find(&later, &earlier)?.is_empty())
}

/// Deletes some objects in the folders of frames and bundles whose logs are gone.
fn sweep(folders: &[Location]) -> Result<()> {
    let mut left = DELETES_MAX;
    for folder in folders.iter().filter_map(Location::object) {
        let mut names = folder.store.list(&folder.key, "", left)?;
        names.retain(|name| !name.ends_with('/'));
        names.iter().try_for_each(|name| folder.store.delete(&folder.join(name).key))?;
        left = left.saturating_sub(names.len());
        if left == 0 {
            break;
        }
    }
    Ok(())
}
