//! Markers that change all older rows of a collection or an index with one write: a retirement deletes them, and added
//! defaults give fields to their documents (docs/decisions/storage.md#prefix-markers).
//!
//! Invariant: every read returns what it would if the marker's commit had written each row, except that a document with
//! added defaults keeps its version. No retired row has a [`super::Retention`], so the watermark alone ends it.

use super::cell::Cell;
use super::erasure::Erasures;
use super::fjall::{Bytes, Table, Tables, View};
use super::gaps::Bounds;
use super::shared_map::SharedMap;
use super::{Snapshot, Space};
use crate::runtime::{mutant, sometimes};
use crate::{
    CollectionId, DatabaseId, Document, DocumentId, FieldId, IndexId, Key, KeyRange, MetaKind, Result, Version, key,
};

const RETIREMENT: u8 = MetaKind::Retirement as u8;
const ADDED_DEFAULTS: u8 = MetaKind::AddedDefaults as u8;

/// The keys of one collection's documents, or of one index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyPrefix {
    /// [`Space::Document`] or [`Space::Index`].
    pub space: Space,
    /// The database, and the collection or index.
    pub bytes: [u8; 8],
}

/// The markers of a snapshot. Cheap to clone.
#[derive(Clone, Default)]
pub(super) struct PrefixMarkers(SharedMap<KeyPrefix, Markers>);

/// The markers of one prefix.
#[derive(Clone, Default)]
struct Markers {
    /// Ascending.
    retirements: Vec<Version>,
    /// Each value is a document with the added fields.
    defaults: Vec<Cell>,
}

impl KeyPrefix {
    /// The prefix of a collection's documents.
    pub fn documents(database: DatabaseId, collection: CollectionId) -> KeyPrefix {
        KeyPrefix { space: Space::Document, bytes: key::pair(database.0, collection.0) }
    }

    /// The prefix of an index's entries.
    pub fn index(database: DatabaseId, index: IndexId) -> KeyPrefix {
        KeyPrefix { space: Space::Index, bytes: key::pair(database.0, index.0) }
    }

    /// The prefix of a document or an index entry.
    pub fn of(space: Space, key: &[u8]) -> Option<KeyPrefix> {
        space.history()?;
        Some(KeyPrefix { space, bytes: *key.first_chunk()? })
    }

    /// The prefix that a key of [`Space::Meta`] retires.
    pub fn retired_by(marker: &[u8]) -> Option<KeyPrefix> {
        let [RETIREMENT, a, b, c, d, space, e, f, g, h, ..] = *marker else { return None };
        let space = [Space::Document, Space::Index].into_iter().find(|each| *each as u8 == space)?;
        Some(KeyPrefix { space, bytes: [a, b, c, d, e, f, g, h] })
    }

    /// All its keys.
    pub fn range(self) -> KeyRange {
        KeyRange::prefix(&self.bytes)
    }

    /// The key in [`Space::Meta`] that retires its rows. The value is empty. `nonce` must be random, because the cell
    /// must never be overwritten.
    pub fn retirement_key(self, nonce: u64) -> Key {
        let (database, number) = self.bytes.split_at(4);
        [&[RETIREMENT], database, &[self.space as u8], number, &nonce.to_be_bytes()].concat().into()
    }

    /// The prefix of a marker of either kind.
    pub(super) fn marked_by(marker: &[u8]) -> Option<KeyPrefix> {
        match marker {
            [ADDED_DEFAULTS, rest @ ..] => KeyPrefix::of(Space::Document, rest),
            _ => KeyPrefix::retired_by(marker),
        }
    }

    pub(super) fn database(self) -> DatabaseId {
        let [a, b, c, d, ..] = self.bytes;
        DatabaseId(u32::from_be_bytes([a, b, c, d]))
    }
}

/// The key in [`Space::Meta`] that adds defaults to the older documents of a collection. Its value is a document with the
/// added fields, of which `first` has the lowest id.
pub fn added_defaults_key(database: DatabaseId, collection: CollectionId, first: FieldId) -> Key {
    [&[ADDED_DEFAULTS][..], &key::pair(database.0, collection.0), &first.0.to_be_bytes()].concat().into()
}

impl Snapshot {
    /// The prefixes that commits after a version have retired.
    pub fn retired_after(&self, version: Version) -> impl Iterator<Item = KeyPrefix> {
        self.markers.retired_between(version, self.version())
    }

    /// Whether the history of a prefix is kept beyond the watermark.
    pub fn is_retained(&self, prefix: KeyPrefix) -> bool {
        self.retained.covers(prefix.space, &[&prefix.bytes[..], &DocumentId::MIN.0].concat())
    }
}

impl PrefixMarkers {
    pub fn load(tables: &Tables, view: &View) -> Result<PrefixMarkers> {
        let mut markers = PrefixMarkers::default();
        for kind in [RETIREMENT, ADDED_DEFAULTS] {
            for row in tables.range(view, Table::Meta, &[kind], &[kind + 1]) {
                let (key, row) = row?;
                markers.update(&key, None, Some(&Cell::decode(&row)?))?;
            }
        }
        Ok(markers)
    }

    /// Applies a write to [`Space::Meta`] if its key is that of a marker. A retirement is never deleted.
    pub fn update(&mut self, key: &[u8], old: Option<&Cell>, new: Option<&Cell>) -> Result<()> {
        let Some(prefix) = KeyPrefix::marked_by(key) else { return Ok(()) };
        if key[0] == RETIREMENT {
            self.0.update(prefix, |markers| {
                markers.retirements.extend(new.map(|cell| cell.version));
                markers.retirements.sort_unstable();
                markers.retirements.dedup();
            });
            return Ok(());
        }

        new.map(|cell| Document::open(&cell.value)).transpose()?;
        self.0.update(prefix, |markers| {
            markers.defaults.retain(|cell| Some(cell) != old);
            // A copy, since the cell may pin a whole block of a table.
            markers.defaults.extend(new.map(|cell| Cell::for_write(cell.version, &cell.value)));
        });
        Ok(())
    }

    /// False if no key within the bounds has a marker.
    pub fn may_cover(&self, space: Space, (start, end): Bounds<'_>) -> bool {
        if self.0.is_empty() || space.history().is_none() {
            return false;
        }

        let prefix = KeyPrefix::of(space, start).filter(|prefix| *end <= *prefix.range().end);
        prefix.is_none_or(|prefix| self.0.get(&prefix).is_some())
    }

    /// The versions at which the prefix of `key` was retired, ascending.
    pub fn retirements(&self, space: Space, key: &[u8]) -> &[Version] {
        self.of(space, key).map_or(&[], |markers| &markers.retirements)
    }

    /// The prefixes that were retired after `after` and up to `through`.
    pub fn retired_between(&self, after: Version, through: Version) -> impl Iterator<Item = KeyPrefix> {
        let is_between = move |version: &Version| after < *version && *version <= through;
        self.0.iter().filter(move |(_, markers)| markers.retirements.iter().any(is_between)).map(|(prefix, _)| *prefix)
    }

    /// The version at which a retirement ended the newest cell of `key`, which the commit `written` wrote.
    pub fn end_of(&self, space: Space, key: &[u8], written: Version) -> Option<Version> {
        let retirements = self.retirements(space, key);
        // A planted bug: a retirement also deletes what its own commit writes.
        let is_earlier = |at: &Version| *at < written || *at == written && !mutant("retirement-hides-own-writes");
        retirements.get(retirements.partition_point(is_earlier)).copied()
    }

    /// Whether a row of the newest cells is retired, and hidden from a read as of `at` or erased since.
    pub fn hides(&self, erasures: &Erasures, space: Space, key: &[u8], row: &[u8], at: Version) -> bool {
        let Some((written, value)) = Cell::split(row) else { return false };
        self.end_of(space, key, written)
            .is_some_and(|end| end <= at || erasures.covers_cell(space, key, written, value))
    }

    /// A cell with the defaults that were added after it was written.
    ///
    /// # Errors
    /// [`crate::Error::Corrupt`].
    pub fn fill(&self, space: Space, key: &[u8], mut cell: Cell) -> Result<Cell> {
        let Some(markers) = self.of(space, key) else { return Ok(cell) };
        let written = cell.version;
        for added in markers.defaults.iter().filter(|added| added.version > written) {
            // A collection gets a marker only while it is plain, but its history may be sealed.
            if Document::is_sealed(&cell.value) {
                break;
            }
            if let Some(filled) = Document::open(&cell.value)?.with_missing(Document::trusted(&added.value)) {
                sometimes("a document gets an added default as it is read");
                cell = Cell::for_write(written, &filled);
            }
        }
        Ok(cell)
    }

    /// As [`PrefixMarkers::fill`], for the row of a table.
    pub fn fill_row(&self, space: Space, key: &[u8], row: Bytes) -> Result<Bytes> {
        if self.of(space, key).is_none_or(|markers| markers.defaults.is_empty()) {
            return Ok(row);
        }

        let cell = self.fill(space, key, Cell::decode(&row)?)?;
        Ok(if Cell::value_of(&row)?.len() == cell.value.len() { row } else { cell.encode() })
    }

    fn of(&self, space: Space, key: &[u8]) -> Option<&Markers> {
        if self.0.is_empty() { None } else { self.0.get(&KeyPrefix::of(space, key)?) }
    }
}
