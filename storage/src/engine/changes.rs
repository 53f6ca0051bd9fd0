//! Change rows: the records of a collection that each commit wrote. Also the changes of one record, from its history.
//!
//! A change row is a history row of the unused index 0 that starts and ends at its commit. No read of an index sees
//! it, and it is dropped, retained and exported like all history.

use super::cell::{Cell, history_end};
use super::snapshot::Snapshot;
use super::{Scan, Space};
use crate::runtime::{mutant, sometimes};
use crate::{CollectionId, DatabaseId, DocumentId, Error, Result, Version, key};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// `[database u32][0 u32][collection u32]`
type RowKey = [u8; 12];
/// `[kind u8][id 16 bytes]`
const CHANGE_BYTES: usize = 17;
/// The most deletions that a retirement is reported as. A commit of the default size cannot delete more.
const RETIRED_CHANGES_MAX: usize = 250_000;

/// What a commit did to a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChangeKind {
    /// The record did not exist before.
    Created = 1,
    /// The record was overwritten.
    Updated = 2,
    /// The record was removed.
    Deleted = 3,
}

/// A write to one record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The record.
    pub id: DocumentId,
    /// What happened to it.
    pub kind: ChangeKind,
}

/// The changes of one commit in one collection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommitChanges {
    /// The commit.
    pub version: Version,
    /// In write order; a transaction sorts its writes by id.
    pub changes: Vec<Change>,
}

/// Consecutive commits of a collection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangePage {
    /// Complete commits, oldest first.
    pub commits: Vec<CommitChanges>,
    /// The version up to which the page is complete; the next page begins after it.
    pub through: Version,
}

impl Snapshot {
    /// The commits of a collection after `after` and up to `through`. The page ends with the commit that brings it to
    /// `limit` changes.
    ///
    /// # Errors
    /// [`Error::HistoryGone`] if a commit after `after` may lack its change rows, or has retired too many records to
    /// list; [`Error::Corrupt`].
    pub fn changes(
        &self,
        (database, collection): (DatabaseId, CollectionId),
        after: Version,
        through: Version,
        limit: usize,
    ) -> Result<ChangePage> {
        let oldest = self.oldest_version(database, collection).max(self.header.changes_since);
        if after < oldest && !mutant("expired-feed-token-accepted") {
            sometimes("the changes after a token are no longer kept");
            return Err(Error::HistoryGone { version: after, watermark: oldest });
        }

        let documents = key::documents(database, collection);
        let rows = self.ended_between(Space::Index, &row_key(&documents.start), after, through);
        let mut commits = rows.map(|row| decode_change_row(&Cell::decode(&row?.1)?)).peekable();
        let retirements = self.markers.retirements(Space::Document, &documents.start).iter().copied();
        let mut retirements = retirements.filter(|version| after < *version && *version <= through).peekable();

        let mut page = ChangePage { commits: Vec::new(), through: through.min(self.version()) };
        let mut count = 0;
        while commits.peek().is_some() || retirements.peek().is_some() {
            if let Some(last) = page.commits.last().filter(|_| count >= limit) {
                page.through = last.version;
                break;
            }

            let next_retirement = retirements.peek().copied().unwrap_or(Version(u64::MAX));
            let written = commits.next_if(|commit| !commit.as_ref().is_ok_and(|it| it.version > next_retirement));
            let mut commit =
                written.transpose()?.unwrap_or(CommitChanges { version: next_retirement, changes: Vec::new() });
            if retirements.next_if_eq(&commit.version).is_some() {
                self.add_retired(&mut commit, database, collection)?;
            }
            count += commit.changes.len();
            page.commits.extend(Some(commit).filter(|commit| !commit.changes.is_empty()));
        }
        Ok(page)
    }

    /// At most `limit` changes of the document `key` up to `through`, newest first, as far back as history is kept.
    ///
    /// # Errors
    /// [`Error::Corrupt`].
    pub fn versions(&self, key: &[u8], through: Version, limit: usize) -> Result<Vec<CommitChanges>> {
        let (id, oldest) = (key::document_id(key)?, self.oldest_readable(Space::Document, key));
        let (through, mut found) = (through.min(self.version()), Vec::new());
        if through <= oldest {
            return Ok(found);
        }
        let commit = |version, kind| CommitChanges { version, changes: vec![Change { id, kind }] };
        // The start version of the last cell seen. It was an update if the preceding cell ends at that version.
        let mut start = self.get(Space::Document, key, through)?.map(|cell| cell.version);
        let retired = self.retired_cell(Space::Document, key)?.filter(|(_, end)| oldest < *end && *end <= through);
        let ended = self.ended_between(Space::Document, key, oldest, through).rev().map(|row| -> Result<_> {
            let (row_key, row) = row?;
            let end = history_end(&row_key).ok_or_else(|| Error::corrupt("history row", "its key is too short"))?;
            Ok((Cell::decode(&row)?.version, end))
        });
        for cell in retired.map(Ok).into_iter().chain(ended).take(limit) {
            let (written, end) = cell?;
            if start == Some(end) {
                found.push(commit(end, ChangeKind::Updated));
            } else {
                found.extend(start.map(|start| commit(start, ChangeKind::Created)));
                found.push(commit(end, ChangeKind::Deleted));
            }
            start = Some(written);
        }
        found.extend(start.filter(|start| *start > oldest).map(|start| commit(start, ChangeKind::Created)));
        found.truncate(limit);
        Ok(found)
    }

    /// Adds the deletions that a commit has made by retiring a collection.
    fn add_retired(&self, commit: &mut CommitChanges, database: DatabaseId, collection: CollectionId) -> Result<()> {
        let before = Version(commit.version.0 - 1);
        let gone = Error::HistoryGone { version: before, watermark: commit.version };
        // The rows of an erased record are gone, so its deletion would be missing.
        if self.erasures.has_erased_after(database, commit.version) {
            return Err(gone);
        }

        let scan = Scan { range: key::documents(database, collection), reverse: false, limit: RETIRED_CHANGES_MAX + 1 };
        let mut kinds = BTreeMap::new();
        for row in self.scan(Space::Document, &scan, before)? {
            kinds.insert(key::document_id(&row?.0)?, ChangeKind::Deleted);
        }
        if kinds.len() > RETIRED_CHANGES_MAX {
            return Err(gone);
        }

        for change in &commit.changes {
            kinds.entry(change.id).and_modify(|kind| *kind = ChangeKind::Updated).or_insert(change.kind);
        }
        commit.changes = kinds.into_iter().map(|(id, kind)| Change { id, kind }).collect();
        Ok(())
    }
}

/// The change rows of the commit that is being applied.
#[derive(Default)]
pub(super) struct ChangeRows(Vec<(RowKey, Vec<u8>)>);

impl ChangeRows {
    /// Records the write of a record. Keys without a document key's length are ignored.
    pub fn record(&mut self, key: &[u8], old: Option<&Cell>, new: Option<&Cell>) {
        let Some((collection, id)) = key.split_at_checked(8).filter(|(_, id)| id.len() == 16) else { return };
        let kind = match (old, new) {
            (None, None) => return,
            (None, Some(_)) => ChangeKind::Created,
            (Some(_), Some(_)) => ChangeKind::Updated,
            (Some(_), None) => ChangeKind::Deleted,
        };
        let (key, mut change) = (row_key(collection), [kind as u8; CHANGE_BYTES]);
        change[1..].copy_from_slice(id);
        match self.0.iter_mut().rfind(|(row_key, _)| *row_key == key) {
            Some((_, value)) => value.extend_from_slice(&change),
            None => self.0.push((key, change.to_vec())),
        }
    }

    /// Removes one finished row.
    pub fn pop(&mut self, version: Version) -> Option<(RowKey, Cell)> {
        self.0.pop().map(|(key, value)| (key, Cell::for_write(version, &value)))
    }
}

/// The collection of a change row key; `None` for other keys.
pub(super) fn change_row_collection(space: Space, key: &[u8]) -> Option<CollectionId> {
    match (space, key.as_chunks()) {
        (Space::Index, ([_, [0, 0, 0, 0], collection], [])) => Some(CollectionId(u32::from_be_bytes(*collection))),
        _ => None,
    }
}

pub(super) fn decode_change_row(cell: &Cell) -> Result<CommitChanges> {
    let decode = |&[tag, id @ ..]: &[u8; CHANGE_BYTES]| {
        let kinds = [ChangeKind::Created, ChangeKind::Updated, ChangeKind::Deleted];
        Some(Change { id: DocumentId(id), kind: kinds.into_iter().find(|kind| *kind as u8 == tag)? })
    };
    let (changes, rest) = cell.value.as_chunks();
    match changes.iter().map(decode).collect() {
        Some(changes) if rest.is_empty() => Ok(CommitChanges { version: cell.version, changes }),
        _ => Err(Error::corrupt("change row", format!("the row of commit {} is malformed", cell.version))),
    }
}

/// `collection` is the prefix of the collection's document keys.
fn row_key(collection: &[u8]) -> RowKey {
    let mut key = RowKey::default();
    key[..4].copy_from_slice(&collection[..4]);
    key[8..].copy_from_slice(&collection[4..]);
    key
}
