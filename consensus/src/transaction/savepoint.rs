//! Nested savepoints, and the size of a transaction that stays open over many calls.
//!
//! Invariant: going back to a savepoint keeps the read set, because the caller has seen what was read.

use super::{Transaction, tombstone};
use crate::{Error, Result};
use vivarium_storage::{Key, Space};

/// The undo log may be this many times as large as a commit: it holds every overwritten write.
const UNDO_FACTOR: usize = 4;
/// What an entry of the write set or of the undo log takes besides its key and value.
const WRITE_BYTES: usize = 128;
/// What a locked row takes, here and on the leader.
const LOCK_BYTES: usize = 384;

/// A position in a transaction's undo log.
#[derive(Clone, Copy, Debug, Default)]
pub struct Savepoint {
    writes: usize,
    /// The size of the undo log up to here.
    bytes: usize,
}

/// Writes that can be undone together, whatever savepoints are set.
#[must_use = "it logs all writes until it is kept or undone"]
pub struct Subtransaction {
    start: Savepoint,
    has_savepoints: bool,
}

impl Transaction {
    /// Begins a subtransaction. No savepoint may be set or returned to until it ends.
    pub fn begin_subtransaction(&mut self) -> Subtransaction {
        let has_savepoints = self.undo.is_some();
        Subtransaction {
            start: Savepoint { writes: self.undo.get_or_insert_default().len(), bytes: 0 },
            has_savepoints,
        }
    }

    /// The keys that a subtransaction has written in a space so far, once for each write.
    pub fn written_in(&self, subtransaction: &Subtransaction, space: Space) -> Vec<Key> {
        let logged = self.undo.iter().flat_map(|undo| &undo[subtransaction.start.writes..]);
        logged.filter(|(at, ..)| *at == space).map(|(_, key, _)| key.clone()).collect()
    }

    /// Ends a subtransaction, and keeps its writes.
    pub fn keep(&mut self, subtransaction: Subtransaction) {
        if !subtransaction.has_savepoints {
            self.release_savepoints();
        }
    }

    /// Ends a subtransaction, and undoes its writes.
    pub fn undo(&mut self, subtransaction: Subtransaction) {
        self.roll_back_to(subtransaction.start);
        self.keep(subtransaction);
    }

    /// Marks the writes so far. `previous` is the last savepoint that was set or returned to since
    /// [`Transaction::release_savepoints`]. Not to be mixed with [`Transaction::savepoint`].
    ///
    /// # Errors
    /// `TooLarge` if the undo log exceeds its limit.
    pub fn savepoint_after(&mut self, previous: Savepoint) -> Result<Savepoint> {
        let undo = self.undo.get_or_insert_default();
        let added = undo[previous.writes..].iter();
        let added = added.map(|(_, key, earlier)| key.len() + earlier.iter().flatten().map(Vec::len).sum::<usize>());
        let (bytes, limit) = (previous.bytes + added.sum::<usize>(), UNDO_FACTOR * self.node.transaction_bytes_max);
        if bytes > limit {
            return Err(Error::TooLarge { bytes, limit });
        }
        Ok(Savepoint { writes: undo.len(), bytes })
    }

    /// Undoes the writes since `savepoint`, which stays valid. Later savepoints do not.
    pub fn roll_back_to(&mut self, savepoint: Savepoint) {
        if self.reads_earlier {
            self.drop_earlier_writes();
        }
        let undone = self.undo.as_mut().map(|undo| undo.split_off(savepoint.writes));
        for (space, key, earlier) in undone.into_iter().flatten().rev() {
            // Undoing a tombstone restores links: reload the tombstones at the next index read.
            if space == Space::Index && tombstone::is_tombstone(&key) {
                self.tombstones = None;
            }
            self.writes.restore(space, key, earlier);
        }
    }

    /// Forgets all savepoints, and stops logging for them.
    pub fn release_savepoints(&mut self) {
        self.undo = None;
    }

    /// Estimates the memory of the writes, the undo log up to `last`, the read set and the locks.
    pub fn memory_bytes(&self, last: Savepoint) -> usize {
        let sets = || std::iter::once(&self.writes).chain(self.earlier.as_deref().map(|(writes, _)| writes));
        let writes = sets().map(|set| set.count()).sum::<usize>() + last.writes;
        let bytes = sets().map(|set| set.bytes()).sum::<usize>();
        // Values are written into buffers that grow by doubling.
        bytes * 2 + last.bytes + writes * WRITE_BYTES + self.read_set.memory_bytes() + self.locked_rows() * LOCK_BYTES
    }

    /// Keeps a copy of the writes so far, so that reads can ignore the later ones without undoing them.
    pub fn keep_earlier_writes(&mut self) {
        self.earlier = Some(Box::new((self.writes.clone(), None)));
    }

    /// Makes reads see the copy in place of the writes, or the writes again. Does nothing without a copy. Nothing may be
    /// written while reads see the copy.
    pub fn swap_earlier_writes(&mut self) {
        if let Some((writes, tombstones)) = self.earlier.as_deref_mut() {
            std::mem::swap(writes, &mut self.writes);
            std::mem::swap(tombstones, &mut self.tombstones);
            self.reads_earlier = !self.reads_earlier;
        }
    }

    /// Forgets the copy. Reads see the writes.
    pub fn drop_earlier_writes(&mut self) {
        if self.reads_earlier {
            self.swap_earlier_writes();
        }
        self.earlier = None;
    }

    /// The size of its writes.
    pub fn written_bytes(&self) -> usize {
        self.writes.bytes()
    }

    /// Fails early if the writes are too large to commit.
    ///
    /// # Errors
    /// `TooLarge`.
    pub fn check_size(&self) -> Result<()> {
        let (bytes, limit) = (self.writes.bytes(), self.node.transaction_bytes_max);
        if bytes > limit { Err(Error::TooLarge { bytes, limit }) } else { Ok(()) }
    }
}
