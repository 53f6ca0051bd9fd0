//! How large the log's segments are, and which of them are never purged.
//!
//! Invariant: a segment stays until as much has been written after it as in a log whose segments all have its size.
//! So smaller segments take nothing from a backup that has paused in a large one.

use super::WalOptions;
use super::record::BLOCK;
use super::segment_set::SegmentSet;

/// A growing segment is at most this part of the store.
const STORE_SHARE: u64 = 8;

/// The sizes by which a log is purged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogSizes {
    /// The number of the segment that is being written.
    pub newest_segment: u32,
    /// The size of the next segment.
    pub segment_bytes: u64,
    /// Whether that is less than [`WalOptions::segment_bytes`].
    pub is_short: bool,
}

pub(super) struct Sizing {
    bytes_max: u64,
    /// `None` if all segments have the full size.
    bytes_min: Option<u64>,
    segments_kept: u32,
    store_bytes: u64,
    /// New segments up to this number have the full size.
    full_through: u32,
}

impl Sizing {
    pub fn new(options: &WalOptions) -> Sizing {
        let whole_blocks = |bytes: u64| bytes.max(1).next_multiple_of(BLOCK as u64);
        Sizing {
            bytes_max: whole_blocks(options.segment_bytes),
            bytes_min: options.segment_bytes_min.map(whole_blocks),
            segments_kept: options.segments_kept,
            store_bytes: 0,
            full_through: 0,
        }
    }

    /// The size of a new segment. It grows by doubling, so that a preallocated segment rarely has the wrong size.
    pub fn segment_bytes(&self, number: u32) -> u64 {
        match self.bytes_min {
            Some(bytes_min) if number > self.full_through => {
                let multiple = (self.store_bytes / STORE_SHARE / bytes_min).max(1);
                (bytes_min << multiple.ilog2()).min(self.bytes_max)
            }
            _ => self.bytes_max,
        }
    }

    pub fn sizes(&self, segments: &SegmentSet) -> LogSizes {
        let (newest_segment, _) = newest(segments);
        let segment_bytes = self.segment_bytes(newest_segment.saturating_add(1));
        LogSizes { newest_segment, segment_bytes, is_short: segment_bytes < self.bytes_max }
    }

    pub fn fit_to_store(&mut self, store_bytes: u64) {
        self.store_bytes = store_bytes;
    }

    /// Gives the next segment the full size. True if that is new, and the present segment is smaller.
    pub fn lengthen(&mut self, segments: &SegmentSet) -> bool {
        let (number, bytes) = newest(segments);
        let is_new = self.full_through <= number;
        self.full_through = number.saturating_add(1);
        is_new && self.bytes_min.is_some() && bytes < self.bytes_max
    }

    /// The newest segment that may be purged, or 0. `None` if no segment is kept.
    pub fn last_unkept(&self, segments: &SegmentSet) -> Option<u32> {
        if self.segments_kept == 0 {
            return None;
        }
        let mut unkept = newest(segments).0.saturating_sub(self.segments_kept);
        if self.bytes_min.is_none() {
            return Some(unkept);
        }

        // A backup that resumes begins a full segment at once. That must not push out the one in which it has paused.
        let mut sizes = segments.newest_first().map(|(_, bytes)| bytes);
        let newest_bytes = sizes.next();
        let has_grown = sizes.next().is_some_and(|before| newest_bytes > Some(before));

        let mut total_bytes = 0;
        for (number, bytes) in segments.newest_first().skip(usize::from(has_grown)) {
            total_bytes += bytes;
            if total_bytes <= u64::from(self.segments_kept) * bytes.min(self.bytes_max) {
                unkept = unkept.min(number - 1);
            }
        }
        Some(unkept)
    }

    /// The size of the log once all is purged that may be.
    pub fn kept_bytes(&self, segments: &SegmentSet) -> u64 {
        let usual_bytes = u64::from(self.segments_kept.max(1)) * self.sizes(segments).segment_bytes;
        if self.bytes_min.is_none() {
            return usual_bytes;
        }

        let unkept = self.last_unkept(segments).unwrap_or_else(|| newest(segments).0 - 1);
        let kept = segments.newest_first().take_while(|(number, _)| *number > unkept);
        usual_bytes.max(kept.map(|(_, bytes)| bytes).sum())
    }
}

fn newest(segments: &SegmentSet) -> (u32, u64) {
    segments.last().expect("a log has a segment")
}
