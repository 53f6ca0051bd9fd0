//! The free ranges of an arena. A request takes the smallest one that fits.
//!
//! Invariant: no two free ranges touch.

use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(crate) struct Extents {
    capacity: usize,
    /// The length of each range, by its start.
    by_start: BTreeMap<usize, usize>,
    /// The same ranges, as length and start.
    by_length: BTreeSet<(usize, usize)>,
}

impl Extents {
    pub(crate) fn new(capacity: usize) -> Extents {
        let mut extents = Extents { capacity, ..Extents::default() };
        extents.insert(0, capacity);
        extents
    }

    /// Returns the start of a range of this length, which is no longer free.
    pub(crate) fn take(&mut self, length: usize) -> Option<usize> {
        let (found, start) = *self.by_length.range((length, 0)..).next()?;
        self.remove(start);
        if found > length {
            self.insert(start + length, found - length);
        }
        Some(start)
    }

    pub(crate) fn give_back(&mut self, start: usize, length: usize) {
        let end = start + length + self.remove(start + length).unwrap_or(0);
        let start = self.start_of_range_before(start);
        self.remove(start);
        self.insert(start, end - start);
    }

    /// The end of the last range that is taken.
    pub(crate) fn used_end(&self) -> usize {
        self.start_of_range_before(self.capacity)
    }

    /// The start of the free range that ends here; `end` itself if there is none.
    fn start_of_range_before(&self, end: usize) -> usize {
        let before = self.by_start.range(..end).next_back();
        before.filter(|(start, length)| *start + *length == end).map_or(end, |(start, _)| *start)
    }

    fn insert(&mut self, start: usize, length: usize) {
        self.by_start.insert(start, length);
        self.by_length.insert((length, start));
    }

    fn remove(&mut self, start: usize) -> Option<usize> {
        let length = self.by_start.remove(&start)?;
        self.by_length.remove(&(length, start));
        Some(length)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn freed_neighbours_merge_and_the_smallest_range_is_taken() {
        let mut extents = Extents::new(100);
        assert_eq!([10, 10, 10, 10, 5, 10].map(|length| extents.take(length).unwrap()), [0, 10, 20, 30, 40, 45]);
        for (start, length) in [(0, 10), (20, 10), (10, 10), (40, 5)] {
            extents.give_back(start, length);
        }
        assert_eq!([46, 5, 30].map(|length| extents.take(length)), [None, Some(40), Some(0)]);
        assert_eq!(extents.used_end(), 55);
        extents.give_back(45, 10);
        assert_eq!(extents.used_end(), 45);
    }
}
