//! The commits that added or removed the links in a range of an index. Links have no change rows, so this walks the
//! range and its history.

use super::cell::{Cell, history_range, split_history_key};
use super::changes::{Change, ChangeKind, ChangePage, CommitChanges};
use super::snapshot::Snapshot;
use super::{EntryEnd, Space};
use crate::runtime::buggify;
use crate::{DocumentId, Key, KeyRange, Result, Version, key};

/// Current rows, and history rows, that one call walks: a few milliseconds of work.
const ROWS_MAX: usize = 5_000;

impl ChangePage {
    /// The page of these writes of links, which are complete up to `through`. Each has the id at the end of its key.
    /// The page ends with the commit that brings it to `limit` changes.
    pub fn of_links(mut writes: Vec<(Version, DocumentId)>, through: Version, limit: usize) -> ChangePage {
        writes.sort_unstable();
        writes.dedup();
        let (mut page, mut count) = (ChangePage { commits: Vec::new(), through }, 0);
        for commit in writes.chunk_by(|one, next| one.0 == next.0) {
            if let Some(last) = page.commits.last().filter(|_| count >= limit) {
                page.through = last.version;
                break;
            }
            count += commit.len();
            let changes = commit.iter().map(|&(_, id)| Change { id, kind: ChangeKind::Updated }).collect();
            page.commits.push(CommitChanges { version: commit[0].0, changes });
        }
        page
    }
}

/// Written keys, each with the version of its write and the record that it points to.
type Writes = Vec<(Version, Key, Option<DocumentId>)>;

impl Snapshot {
    /// The keys that were written after `after` and up to `through` in the first part of a range, and the rest of it.
    pub(super) fn link_writes(
        &self,
        range: &KeyRange,
        after: Version,
        through: Version,
    ) -> Result<(Writes, Option<KeyRange>)> {
        self.check(Space::Index, &range.start, after)?;
        let rows_max = if buggify("buggify: a replica answers with a few rows") { 1 } else { ROWS_MAX };
        let is_wanted = |version: &Version| after < *version && *version <= through;
        let (mut walked, mut writes) = (range.clone(), Vec::new());
        let newest = (!range.is_empty()).then(|| self.newest_rows(Space::Index, range, false, after));
        for (nth, row) in newest.into_iter().flatten().take(rows_max + 1).enumerate() {
            let (key, cell) = row?;
            if nth == rows_max {
                walked.end = Key::from(&*key);
                break;
            }
            let end = self.markers.end_of(Space::Index, &key, cell.version);
            for version in end.into_iter().chain([cell.version]).filter(is_wanted) {
                writes.push((version, Key::from(&*key), EntryEnd::Target.id(&key, &cell.value)));
            }
        }
        let mut previous = Vec::new();
        // With the links of erased records: their removal may move other records out of a stream.
        for (nth, row) in self.history_rows(Space::Index, history_range(&walked), after).stored.enumerate() {
            let (row_key, row) = row?;
            // Rows of `past` begin with their space.
            let (key, end) = split_history_key(&row_key[usize::from(after < self.watermark())..])?;
            if nth >= rows_max && key != previous {
                walked.end = key::successor(&previous);
                break;
            }
            let cell = Cell::decode(&row)?;
            let id = EntryEnd::Target.id(&key, &cell.value);
            let versions = [cell.version, end].into_iter().filter(is_wanted);
            writes.extend(versions.map(|version| (version, Key::from(&key[..]), id)));
            previous = key;
        }
        writes.retain(|(_, key, _)| *key < walked.end);
        let rest = KeyRange { start: walked.end, end: range.end.clone() };
        Ok((writes, (!rest.is_empty()).then_some(rest)))
    }
}
