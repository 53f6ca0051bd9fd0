//! Key ranges that are known to hold only deleted rows, such as the head of a queue. Scans seek past them.
//!
//! Invariant: no key in a gap of a snapshot has a cell at any version from the gap's own to the snapshot's. The applier
//! keeps that true before it publishes, so readers take no lock. Gaps are hints: any of them may be forgotten.

use super::Space;
use super::fjall::{Tables, View};
use super::newest_writes::WrittenCells;
use crate::runtime::{buggify, mutant, sometimes};
use crate::{Key, KeyRange, Result, Version, key};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Every scan and every apply passes all gaps. Those that grew last are kept.
const GAPS_MAX: usize = 64;
/// The deletes in a group after which the applier looks for a gap, and the dead rows that cost more than a seek.
const DEAD_ROWS_MIN: usize = 32;
/// The dead rows that one search may pass, and that many more for each delete. This bounds the delay of an apply.
const SEARCH_ROWS: usize = 1_024;
const SEARCH_ROWS_PER_DELETE: usize = 8;
/// The groups whose deletes are counted at a time.
const GROUPS_MAX: usize = 4_096;

/// A space and the first bytes of its keys: a collection, an index or a bucket.
type Group = (Space, [u8; 8]);
/// The first key of a range, and the first that is past it.
pub(super) type Bounds<'a> = (&'a [u8], &'a [u8]);

/// The gaps of one snapshot, oldest first. They may overlap.
#[derive(Clone, Default)]
pub(super) struct Gaps(Arc<Vec<Arc<Gap>>>);

struct Gap {
    space: Space,
    range: KeyRange,
    since: Version,
}

/// The applier's count of deletes in each group since it last looked for a gap there.
#[derive(Default)]
pub(super) struct GapFinder(BTreeMap<Group, usize>);

/// The tables after a batch.
#[derive(Clone, Copy)]
pub(super) struct Committed<'a> {
    pub tables: &'a Tables,
    pub view: &'a View,
    pub version: Version,
}

impl Gaps {
    /// The bounds without the gaps at both ends that were already there at version `at`. They may end before they begin.
    pub fn trim<'a>(&'a self, space: Space, (mut start, mut end): Bounds<'a>, at: Version) -> Bounds<'a> {
        let at = if mutant("gap-hides-earlier-versions") { Version(u64::MAX) } else { at };
        let ranges = || self.0.iter().filter(move |gap| gap.space == space && gap.since <= at).map(|gap| &gap.range);
        while let Some(gap) = ranges().find(|gap| gap.covers(start)) {
            start = &*gap.end;
        }
        while let Some(gap) = ranges().find(|gap| *gap.start < *end && *end <= *gap.end) {
            end = &*gap.start;
        }
        (start, end)
    }

    /// The first stretch without a gap in the direction of a scan, and what follows it.
    pub fn split<'a>(&'a self, space: Space, bounds: Bounds<'a>, reverse: bool) -> (Bounds<'a>, Option<Bounds<'a>>) {
        let (start, end) = self.trim(space, bounds, Version(u64::MAX));
        let near_edges = self
            .0
            .iter()
            .filter(|gap| gap.space == space)
            .map(|gap| if reverse { &*gap.range.end } else { &*gap.range.start });
        let within = near_edges.filter(|edge| start < *edge && *edge < end);
        match if reverse { within.max() } else { within.min() } {
            None => ((start, end), None),
            Some(edge) if reverse => ((edge, end), Some((start, edge))),
            Some(edge) => ((start, edge), Some((edge, end))),
        }
    }

    /// Takes the span of the written keys out of each gap. A delete counts too: the batch may have created its key.
    fn cut(&mut self, writes: &WrittenCells<'_>, tables: &Tables) {
        let written = |gap: &Gap| {
            let position = |bound: &[u8]| writes.partition_point(|(key, _)| *key < (gap.space, bound));
            let within = &writes[position(&gap.range.start)..position(&gap.range.end)];
            let (((_, first), _), ((_, last), _)) = within.first().zip(within.last())?;
            Some((Key::from(*first), key::successor(last)))
        };
        if self.0.iter().all(|gap| written(gap).is_none()) {
            return;
        }
        sometimes("a write falls into a gap");
        let mut kept = Vec::new();
        for gap in self.0.iter() {
            let Some((first, beyond)) = written(gap) else {
                kept.push(gap.clone());
                continue;
            };
            let before = KeyRange { start: gap.range.start.clone(), end: first };
            for range in [before, KeyRange { start: beyond, end: gap.range.end.clone() }] {
                let stored = tables.stored_rows(gap.space.newest(), &range, false, DEAD_ROWS_MIN);
                if stored.is_ok_and(|stored| stored.total() >= DEAD_ROWS_MIN) {
                    kept.push(Arc::new(Gap { space: gap.space, range, since: gap.since }));
                }
            }
        }
        debug_assert!(kept.iter().all(|gap| written(gap).is_none()), "no gap holds a written key");
        self.replace(kept);
    }

    /// Adds a gap in place of those within it. The newest of them stays, for reads that are a few commits behind.
    fn add(&mut self, new: Gap) {
        let is_within =
            |gap: &Gap| gap.space == new.space && new.range.start <= gap.range.start && gap.range.end <= new.range.end;
        let previous = self.0.iter().rfind(|gap| is_within(gap));
        let mut kept: Vec<_> = self.0.iter().filter(|gap| !is_within(gap)).chain(previous).cloned().collect();
        kept.push(Arc::new(new));
        self.replace(kept);
    }

    fn replace(&mut self, mut gaps: Vec<Arc<Gap>>) {
        gaps.drain(..gaps.len().saturating_sub(GAPS_MAX));
        self.0 = Arc::new(gaps);
    }

    /// Walks from one end of `rest` towards the next live row, past at most about `rows_max` dead ones. Returns the
    /// bound that it reached, and the dead rows before it.
    fn search(
        &self,
        Committed { tables, view, .. }: Committed<'_>,
        space: Space,
        mut rest: KeyRange,
        reverse: bool,
        rows_max: usize,
    ) -> Result<(Key, usize)> {
        let (mut passed, mut step) = (0, DEAD_ROWS_MIN);
        while passed < rows_max && !rest.is_empty() {
            let ((start, end), _) = self.split(space, (&rest.start, &rest.end), reverse);
            if if reverse { *end != *rest.end } else { *start != *rest.start } {
                passed += DEAD_ROWS_MIN;
            }
            if start >= end {
                return Ok((if reverse { rest.start } else { rest.end }, passed));
            }
            let mut span = KeyRange { start: start.into(), end: end.into() };
            let stored = tables.stored_rows(space.newest(), &span, reverse, step)?;
            match &stored.last {
                Some(last) if reverse => span.start = Key::from(&**last),
                Some(last) => span.end = key::successor(last),
                None => {}
            }
            let mut rows = tables.range(view, space.newest(), &span.start, &span.end);
            if let Some((live, _)) = if reverse { rows.next_back() } else { rows.next() }.transpose()? {
                return Ok((if reverse { key::successor(&live) } else { Key::from(&*live) }, passed));
            }
            passed += stored.total().min(step);
            step = (4 * step).min(rows_max);
            match reverse {
                true => rest.end = span.start,
                false => rest.start = span.end,
            }
        }
        Ok((if reverse { rest.end } else { rest.start }, passed))
    }

    /// Adds the gap around a key that was just deleted, if it is worth a seek.
    fn grow(&mut self, committed: Committed<'_>, (space, prefix): Group, deleted: &[u8], deletes: usize) -> Result<()> {
        let (group, rows_max) = (KeyRange::prefix(&prefix), SEARCH_ROWS + SEARCH_ROWS_PER_DELETE * deletes);
        let before = KeyRange { start: group.start, end: deleted.into() };
        let after = KeyRange { start: key::successor(deleted), end: group.end };
        let (start, rows_before) = self.search(committed, space, before, true, rows_max)?;
        let (end, rows_after) = self.search(committed, space, after, false, rows_max)?;
        // Fewer deletes than the minimum are only searched by the simulator, which wants gaps of any size.
        if start < end && (rows_before + rows_after >= DEAD_ROWS_MIN || deletes < DEAD_ROWS_MIN) {
            sometimes("deleted rows become a gap");
            self.add(Gap { space, range: KeyRange { start, end }, since: committed.version });
        }
        Ok(())
    }
}

impl GapFinder {
    /// The gaps after a batch of `writes`.
    pub fn update(&mut self, before: &Gaps, writes: &WrittenCells<'_>, committed: Committed<'_>) -> Gaps {
        let mut gaps = before.clone();
        gaps.cut(writes, committed.tables);
        if self.0.len() > GROUPS_MAX {
            self.0.clear();
        }
        let deleted = writes.iter().filter(|(_, cell)| cell.is_none());
        let mut deleted =
            deleted.filter_map(|&((space, key), _)| Some(((space, *key.first_chunk::<8>()?), key))).peekable();
        while let Some((group, key)) = deleted.next() {
            let deletes = self.0.entry(group).or_default();
            // The search begins at the first key: a memtable is much slower to walk backwards.
            *deletes += 1 + std::iter::from_fn(|| deleted.next_if(|(next, _)| *next == group)).count();
            if *deletes >= DEAD_ROWS_MIN || buggify("buggify: a gap is searched after few deletes") {
                // A failed read costs only the hint. It has recorded any corruption.
                if let Err(error) = gaps.grow(committed, group, key, std::mem::take(deletes)) {
                    tracing::debug!(%error, "deleted rows could not be passed");
                }
            }
        }
        gaps
    }
}
