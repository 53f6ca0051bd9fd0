//! The in-memory index of one Raft group: the locations of its entries, and its latest marker records.
//!
//! Invariant: entry `first.index + 1 + n` is `slots[n]`; `last` is the last slot, or `first` when there is none.

use super::RecoveredGroup;
use super::record::{FlatRecord, Location, RecordKind};
use bytes::Bytes;
use std::collections::VecDeque;
use std::sync::Arc;

/// One entry: on disk, in memory, or both. Never neither.
#[derive(Clone, Debug)]
pub(super) struct Slot {
    pub term: u64,
    pub location: Option<Location>,
    pub payload: Option<Arc<Bytes>>,
}

#[derive(Debug, Default)]
pub(super) struct GroupLog {
    pub first: (u64, u64),
    pub slots: VecDeque<Slot>,
    pub hard_state: Option<Arc<Bytes>>,
    pub checkpoint: Option<(u64, u64, Arc<Bytes>)>,
    /// Set while recovering a log whose oldest segments were deleted, so that purged entries may be missing.
    prefix_deleted: bool,
    /// `first` was inferred from the next entry, and a later purge record must confirm it.
    first_inferred: bool,
    /// The last purge or checkpoint record, which may precede an inferred `first`.
    marked: (u64, u64),
}

impl GroupLog {
    /// A group of a log whose oldest segments were deleted.
    pub fn prefix_deleted() -> GroupLog {
        GroupLog { prefix_deleted: true, first_inferred: true, ..GroupLog::default() }
    }
    pub fn last_index(&self) -> u64 {
        self.first.0 + self.slots.len() as u64
    }
    pub fn last(&self) -> (u64, u64) {
        (self.last_index(), self.slots.back().map_or(self.first.1, |slot| slot.term))
    }
    /// The last entry in a segment up to this one, or `first`.
    pub fn last_within(&self, segment: u32) -> u64 {
        let within = |slot: &Slot| slot.location.is_some_and(|location| location.segment <= segment);
        self.first.0 + self.slots.partition_point(within) as u64
    }
    pub fn slot(&self, index: u64) -> Option<&Slot> {
        let offset = index.checked_sub(self.first.0 + 1)?;
        self.slots.get(usize::try_from(offset).ok()?)
    }
    pub fn slot_mut(&mut self, index: u64) -> Option<&mut Slot> {
        let offset = index.checked_sub(self.first.0 + 1)?;
        self.slots.get_mut(usize::try_from(offset).ok()?)
    }
    pub fn term(&self, index: u64) -> Option<u64> {
        if index == self.first.0 {
            return (!self.first_inferred).then_some(self.first.1);
        }
        self.slot(index).map(|slot| slot.term)
    }
    /// Applies a record to the index. `location` is set if it was read from disk.
    ///
    /// # Errors
    /// The record is inconsistent with the preceding ones.
    pub fn apply(&mut self, item: &FlatRecord, location: Option<Location>) -> Result<(), String> {
        match item.kind {
            RecordKind::Entry => return self.apply_entry(item, location),
            RecordKind::HardState => self.hard_state = Some(item.payload.clone()),
            RecordKind::TruncateSuffix => return self.truncate(item.index),
            RecordKind::PurgePrefix => self.purge(item.index, item.term),
            RecordKind::Checkpoint => {
                self.checkpoint = Some((item.index, item.term, item.payload.clone()));
                let within = if self.first_inferred { item.index <= self.first.0 } else { item.index < self.first.0 };
                if within || self.term(item.index) == Some(item.term) {
                    self.purge(item.index, item.term);
                } else {
                    self.restart(item.index, item.term);
                }
            }
        }
        Ok(())
    }
    /// Takes the copy of a record of the last batch, which is applied already: a live entry is read from the copy.
    ///
    /// A batch cannot be applied twice, since its later records may have purged its earlier ones.
    pub fn relocate(&mut self, item: &FlatRecord, location: Location) {
        if item.kind == RecordKind::Entry
            && let Some(slot) = self.slot_mut(item.index)
        {
            slot.location = Some(location);
        }
    }
    fn apply_entry(&mut self, item: &FlatRecord, location: Option<Location>) -> Result<(), String> {
        if item.index <= self.last_index() {
            self.truncate(item.index)?;
        }
        if self.prefix_deleted && item.index > self.last_index() + 1 {
            // The gap was in a deleted segment, so a later purge record covers it and everything before it.
            self.slots.clear();
            self.first = (item.index - 1, 0);
            self.first_inferred = true;
        }
        if item.index != self.last_index() + 1 {
            return Err(format!("entry {} follows entry {}", item.index, self.last_index()));
        }
        let payload = location.is_none().then(|| item.payload.clone());
        self.slots.push_back(Slot { term: item.term, location, payload });
        Ok(())
    }
    fn truncate(&mut self, index: u64) -> Result<(), String> {
        if index <= self.first.0 {
            if !self.first_inferred || index <= self.marked.0 {
                return Err(format!("entry {index} is truncated, but the log is purged up to {}", self.marked.0));
            }
            self.first = (index - 1, 0);
            self.slots.clear();
            if self.first.0 == self.marked.0 {
                self.first = self.marked;
                self.first_inferred = false;
            }
        } else {
            self.slots.truncate((index - self.first.0 - 1) as usize);
        }
        Ok(())
    }
    fn purge(&mut self, index: u64, term: u64) {
        self.marked = self.marked.max((index, term));
        if index < self.first.0 {
            return;
        }
        if index > self.last_index() {
            return self.restart(index, term);
        }
        self.slots.drain(..(index - self.first.0) as usize);
        self.first = (index, term);
        self.first_inferred = false;
    }
    fn restart(&mut self, index: u64, term: u64) {
        self.marked = (index, term);
        self.slots.clear();
        self.first = (index, term);
        self.first_inferred = false;
    }
    /// Ends recovery.
    ///
    /// # Errors
    /// Entries are missing between the purged prefix and the first entry.
    pub fn finish_recovery(&mut self) -> Result<(), String> {
        if self.first_inferred && self.first.0 > 0 {
            return Err(format!("entries before {} are missing, and no purge record covers them", self.first.0 + 1));
        }
        self.prefix_deleted = false;
        self.first_inferred = false;
        Ok(())
    }
    pub fn recovered(&self) -> RecoveredGroup {
        RecoveredGroup {
            hard_state: self.hard_state.as_ref().map(|payload| payload.to_vec()),
            first: self.first,
            checkpoint: self.checkpoint.as_ref().map(|(_, _, payload)| payload.to_vec()),
            last: self.last(),
        }
    }
}

/// Which segments hold a group's live records, so that deleting segments loses none.
#[derive(Debug, Default)]
pub(super) struct SegmentUsage {
    markers: [Option<(u32, FlatRecord)>; 3],
    /// Runs of live entries as (first index, segment), ascending in both.
    runs: VecDeque<(u64, u32)>,
    last: u64,
}

impl SegmentUsage {
    /// Accounts for a record written to `segment`.
    pub fn note(&mut self, item: &FlatRecord, segment: u32) {
        match item.kind {
            RecordKind::Entry => {
                self.truncate(item.index);
                debug_assert!(
                    self.runs.back().is_none_or(|run| run.1 <= segment),
                    "entries ascend with their segments"
                );
                if self.runs.back().is_none_or(|run| run.1 != segment) {
                    self.runs.push_back((item.index, segment));
                }
                self.last = item.index;
            }
            RecordKind::TruncateSuffix => self.truncate(item.index),
            RecordKind::PurgePrefix => self.purge(item.index),
            // Later entries from another term are truncated by the records that follow.
            RecordKind::Checkpoint => self.purge(item.index),
            RecordKind::HardState => {}
        }
        // In rewrite order: the checkpoint, any later purge, the hard state.
        let nth = match item.kind {
            RecordKind::Checkpoint => 0,
            RecordKind::PurgePrefix => 1,
            RecordKind::HardState => 2,
            RecordKind::Entry | RecordKind::TruncateSuffix => return,
        };
        self.markers[nth] = Some((segment, item.clone()));
    }
    fn truncate(&mut self, index: u64) {
        while self.runs.back().is_some_and(|run| run.0 >= index) {
            self.runs.pop_back();
        }
        self.last = self.last.min(index.saturating_sub(1));
    }
    fn purge(&mut self, index: u64) {
        if index >= self.last {
            self.runs.clear();
        }
        while self.runs.get(1).is_some_and(|next| next.0 <= index + 1) {
            self.runs.pop_front();
        }
    }
    /// The segment of the oldest live entry.
    pub fn first_segment(&self) -> Option<u32> {
        self.runs.front().map(|run| run.1)
    }
    /// The latest markers stored in segments before `segment`.
    pub fn markers_before(&self, segment: u32) -> impl Iterator<Item = &FlatRecord> {
        self.markers.iter().flatten().filter(move |(at, _)| *at < segment).map(|(_, item)| item)
    }
}
