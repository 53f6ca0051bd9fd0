//! The records that one commit creates. Their index entries are new too, which saves the applier a lookup for each.
//! A store that lacks shards knows only of the records in its own.
//!
//! Invariant: an entry ends with the id of a record that exists, unless it is a link that a tombstone hides.

use super::fjall::{Table, Tables, View};
use super::shards::NO_DATABASE;
use super::snapshot::Snapshot;
use super::{Mutation, Space};
use crate::KeyRange;
use std::sync::atomic::{AtomicBool, Ordering};

/// Whether the store has had a link tombstone since it was opened. A restored record may then meet its dead links.
pub(super) struct TombstonesSeen(AtomicBool);

/// Those so far, each with its database. A commit has its documents before its entries.
#[derive(Default)]
pub(super) struct NewRecords(Vec<(u128, u32)>);

impl TombstonesSeen {
    pub fn load(tables: &Tables, view: &View) -> TombstonesSeen {
        let all = KeyRange::prefix(&NO_DATABASE);
        TombstonesSeen(tables.range(view, Table::Index, &all.start, &all.end).next().is_some().into())
    }
}

impl NewRecords {
    /// Takes note of a write that is applied on top of `before`.
    pub fn record(&mut self, before: &Snapshot, Mutation { space, key, value }: &Mutation, existed: bool) {
        let TombstonesSeen(seen) = &before.engine.tombstones_seen;
        match space {
            Space::Index if key.starts_with(&NO_DATABASE) => {
                seen.store(true, Ordering::Relaxed);
            }
            // A new chunk has the id of a record that may be old.
            Space::Document if crate::key::is_chunk(key) => {}
            Space::Document if !existed && value.is_some() && before.holdings.copying.is_empty() => {
                self.0.extend(owner(key).filter(|_| !seen.load(Ordering::Relaxed)));
            }
            _ => {}
        }
    }

    /// Makes those so far known to [`NewRecords::has_entry`].
    pub fn sort(&mut self) {
        self.0.sort_unstable();
    }

    /// Whether a write adds an entry of one of them. Unique entries have a value, and may have had another holder.
    pub fn has_entry(&self, Mutation { space, key, value }: &Mutation) -> bool {
        *space == Space::Index
            && value.as_ref().is_some_and(|value| value.is_empty())
            && owner(key).is_some_and(|record| self.0.binary_search(&record).is_ok())
    }
}

fn owner(key: &[u8]) -> Option<(u128, u32)> {
    Some((u128::from_be_bytes(*key.last_chunk()?), u32::from_be_bytes(*key.first_chunk()?)))
}
