//! The one history that a forced recovery keeps, pieced together from the logs of the survivors.
//!
//! Invariant: it has no gap, and contains the last entry of every store that it reaches back to.

use super::survivor::Survivor;
use crate::{Error, Result};
use bytes::Bytes;

/// Consecutive log entries.
pub(super) struct History<'a> {
    /// Oldest first. Each log supplies its entries up to where the next one begins.
    logs: Vec<&'a Survivor>,
    /// The survivor whose store has applied the most.
    pub furthest: &'a Survivor,
}

impl<'a> History<'a> {
    /// The newest log, continued backwards by the others.
    ///
    /// # Errors
    /// `Refused` if the folders are not of one cluster, or contradict each other.
    pub fn of(survivors: &'a [Survivor]) -> Result<History<'a>> {
        check_one_cluster(survivors)?;
        let furthest = survivors.iter().max_by_key(|each| each.position().index).expect("there is a survivor");
        let committed = furthest.position();
        // A log of a later term can still end in entries that were replaced by committed ones.
        let agrees = |each: &&Survivor| each.term(committed.index) == Some(committed.term);
        let newest = survivors.iter().filter(agrees).max_by_key(|each| (each.last_term(), each.last_index()));
        let mut history = History { logs: vec![newest.expect("a log agrees with its own store")], furthest };
        while let Some(earlier) = survivors.iter().find(|each| history.is_preceded_by(each)) {
            history.logs.insert(0, earlier);
        }
        for survivor in survivors {
            let position = survivor.position();
            if history.term(position.index).is_some_and(|term| term != position.term) {
                return Err(diverged(survivor));
            }
        }
        Ok(history)
    }

    /// The entry after which it begins.
    pub fn first_index(&self) -> u64 {
        self.logs[0].first_index()
    }

    /// Its last entry.
    pub fn last_index(&self) -> u64 {
        self.logs[self.logs.len() - 1].last_index()
    }

    /// The term of an entry, if it is known.
    pub fn term(&self, index: u64) -> Option<u64> {
        self.logs.iter().rev().filter(|log| log.first_index() <= index).find_map(|log| log.term(index))
    }

    /// The next entries after `index`, up to `last`: at least one.
    ///
    /// # Errors
    /// Storage errors.
    pub fn entries_after(&self, index: u64, last: u64) -> Result<Vec<(u64, u64, Bytes)>> {
        let nth = self.logs.iter().rposition(|log| log.first_index() <= index).expect("it reaches back that far");
        let last = self.logs.get(nth + 1).map_or(last, |next| next.first_index().min(last));
        let entries = self.logs[nth].entries(index + 1..last + 1)?;
        assert!(entries.first().is_some_and(|(first, ..)| *first == index + 1), "the history has no gap");
        Ok(entries)
    }

    /// True if the survivor's log begins earlier, and leads to the first entry. Logs that share an entry are equal up
    /// to it. The term of the last purged entry may be unknown.
    fn is_preceded_by(&self, survivor: &Survivor) -> bool {
        let first = self.first_index();
        let shares = |index| survivor.term(index).is_some_and(|term| self.term(index) == Some(term));
        survivor.first_index() < first && (survivor.position().index >= first || shares(first) || shares(first + 1))
    }
}

/// The refusal of a survivor whose store is not on the history of the others.
pub(super) fn diverged(survivor: &Survivor) -> Error {
    Error::Refused(format!(
        "{} has committed other writes up to entry {} than another of these directories, as happens after a directory \
         was rolled back: leave one of them out",
        survivor.name(),
        survivor.position().index
    ))
}

/// Clusters of different epochs reuse each other's terms and indexes.
fn check_one_cluster(survivors: &[Survivor]) -> Result<()> {
    let epochs = survivors.iter().map(|each| Ok((each.epoch()?, each))).collect::<Result<Vec<_>>>()?;
    let &(oldest_epoch, oldest) = epochs.iter().min_by_key(|(epoch, _)| *epoch).expect("there is a survivor");
    for (epoch, survivor) in epochs {
        if survivor.identity.cluster != oldest.identity.cluster {
            let (one, other) = (oldest.name(), survivor.name());
            return Err(Error::Refused(format!("{one} and {other} belong to different clusters: leave one out")));
        }
        if epoch != oldest_epoch {
            let (old, new) = (oldest.name(), survivor.name());
            return Err(Error::Refused(format!(
                "{old} belongs to the cluster before a recovery, and {new} to the one after it: leave one out"
            )));
        }
    }
    Ok(())
}
