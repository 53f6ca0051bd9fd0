//! The last write of each key in a batch of entries. A commit's keys ascend, so most are found without a search.

use super::shards::Holdings;
use super::{Apply, Cell, Space};

/// The keys that a batch has written, ascending, each with its new cell unless it was deleted.
pub(super) type WrittenCells<'a> = Vec<((Space, &'a [u8]), Option<Cell>)>;

pub(super) struct NewestWrites<'a> {
    /// Ascending.
    slots: Vec<Slot<'a>>,
    /// The slot after the one that was found last.
    next: usize,
}

/// A key that the entries name, and its last write so far.
struct Slot<'a> {
    key: (Space, &'a [u8]),
    written: Option<Option<Cell>>,
}

impl<'a> NewestWrites<'a> {
    /// Has room for the keys that a store with these holdings applies.
    pub fn new(entries: &[&Apply<'a>], holdings: &Holdings) -> NewestWrites<'a> {
        let mut slots = Vec::with_capacity(entries.iter().map(|entry| entry.mutations.len()).sum());
        for entry in entries {
            let applied = entry.mutations.iter().filter(|write| holdings.applies(write.space, &write.key));
            slots.extend(applied.map(|write| Slot { key: (write.space, &write.key), written: None }));
        }
        if !slots.is_sorted_by(|one, next| one.key < next.key) {
            // This sort merges the runs of the entries.
            slots.sort_by_key(|slot| slot.key);
            slots.dedup_by_key(|slot| slot.key);
        }
        NewestWrites { slots, next: 0 }
    }

    /// The last write of a key that the entries name. `Some(None)` is a deletion.
    pub fn slot(&mut self, space: Space, key: &'a [u8]) -> &mut Option<Option<Cell>> {
        let position = match self.slots.get(self.next) {
            Some(slot) if slot.key == (space, key) => self.next,
            _ => self.slots.binary_search_by_key(&(space, key), |slot| slot.key).expect("each key has a slot"),
        };
        self.next = position + 1;
        &mut self.slots[position].written
    }

    /// Takes all writes out.
    pub fn take(&mut self) -> WrittenCells<'a> {
        std::mem::take(&mut self.slots).into_iter().filter_map(|slot| Some((slot.key, slot.written?))).collect()
    }
}
