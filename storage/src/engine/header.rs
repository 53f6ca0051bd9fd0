//! The store's own rows in `meta`, whose keys begin with 0: docs/internals/format.md, "Store".
//!
//! The format number follows the feature level that the data requires, so a release that would misread it refuses it.

use super::Position;
use super::cell::Cell;
use super::fjall::{Batch, Table, Tables, View};
use crate::{Error, MetaKind, Result, Version};
use std::path::Path;

/// The key in [`super::Space::Meta`] of the feature level that the data requires. Its value is `[1][level]`.
pub const REQUIRED_LEVEL_KEY: &[u8] = &[MetaKind::FeatureLevel as u8, 0, 0, 0, 0, 0, 0, 0, 0];
/// The newest format of stores and checkpoints that this release reads.
pub const FORMAT_MAX: u32 = 12;
/// From this format on, other nodes may read the store's shards.
pub(super) const FORMAT_SHARDS: u32 = 4;
/// The format of data that every release reads.
pub(super) const FORMAT_MIN: u32 = 1;

const KEY_FORMAT: &[u8] = &[MetaKind::Store as u8, 1];
const KEY_POSITION: &[u8] = &[MetaKind::Store as u8, 2];
const KEY_WATERMARK: &[u8] = &[MetaKind::Store as u8, 3];
/// The interval of versions in which every commit has its change rows. The only one of these rows in a checkpoint.
pub(super) const KEY_CHANGE_COVERAGE: &[u8] = &[MetaKind::Store as u8, 4];

/// The state that a store keeps about itself.
#[derive(Clone, Copy)]
pub(super) struct Header {
    pub format: u32,
    pub position: Position,
    pub watermark: Version,
    /// Every commit after this version has its change rows.
    pub changes_since: Version,
}

impl Header {
    /// Reads the header of the store in `dir`, and raises a format number that is too low for the data.
    pub fn load(dir: &Path, tables: &Tables) -> Result<Header> {
        let view = tables.view();
        let row = |key| tables.get(&view, Table::Meta, key);
        let stored = row(KEY_FORMAT)?.and_then(|row| (*row).try_into().ok()).ok_or_else(|| corrupt(dir, "format"))?;
        let stored = u32::from_be_bytes(stored);
        if !(FORMAT_MIN..=FORMAT_MAX).contains(&stored) {
            return Err(Error::Newer { path: dir.into(), what: "store", found: stored, reads: FORMAT_MAX });
        }
        let format = required_format(tables, &view)?;
        if format > stored {
            write_format(tables)?;
        }
        let position = match row(KEY_POSITION)? {
            Some(row) => decode_position(&row).ok_or_else(|| corrupt(dir, "position"))?,
            None => Position::default(),
        };
        let watermark = match row(KEY_WATERMARK)? {
            Some(row) => decode_version(&row).ok_or_else(|| corrupt(dir, "watermark"))?,
            None => Version::default(),
        };
        // A release without change rows advances the position and does not update the coverage.
        let newest = position.version.0.to_be_bytes();
        let covered = row(KEY_CHANGE_COVERAGE)?.and_then(|row| decode_version(row.strip_suffix(&newest)?));
        Ok(Header { format, position, watermark, changes_since: covered.unwrap_or(position.version) })
    }

    /// Writes the rows that differ from `before`.
    pub fn write(&self, before: &Header, tables: &Tables, batch: &mut Batch) {
        if self.format > before.format {
            tables.put(batch, Table::Meta, KEY_FORMAT, &self.format.to_be_bytes());
        }
        if self.watermark > before.watermark {
            tables.put(batch, Table::Meta, KEY_WATERMARK, &self.watermark.0.to_be_bytes());
        }
        if self.change_coverage() != before.change_coverage() {
            tables.put(batch, Table::Meta, KEY_CHANGE_COVERAGE, &self.change_coverage());
        }
        tables.put(batch, Table::Meta, KEY_POSITION, &encode_position(self.position));
    }

    /// The value of [`KEY_CHANGE_COVERAGE`]: `[since u64][through u64]`.
    pub fn change_coverage(&self) -> [u8; 16] {
        (u128::from(self.changes_since.0) << 64 | u128::from(self.position.version.0)).to_be_bytes()
    }
}

/// The format of a store that has this cell under [`REQUIRED_LEVEL_KEY`].
pub(super) fn format_for(required_level: Option<&Cell>) -> u32 {
    required_level.and_then(|cell| cell.value.get(1)).map_or(0, |level| u32::from(*level)).max(FORMAT_MIN)
}

fn required_format(tables: &Tables, view: &View) -> Result<u32> {
    let cell = tables.get(view, Table::Meta, REQUIRED_LEVEL_KEY)?.map(|row| Cell::decode(&row)).transpose()?;
    Ok(format_for(cell.as_ref()))
}

/// Records the format that the data in `tables` requires.
pub(super) fn write_format(tables: &Tables) -> Result<()> {
    let mut batch = tables.batch();
    tables.put(&mut batch, Table::Meta, KEY_FORMAT, &required_format(tables, &tables.view())?.to_be_bytes());
    tables.commit(batch)
}

/// Records the log position and watermark of restored tables.
pub(super) fn put_position(tables: &Tables, position: Position, watermark: Version) -> Result<()> {
    let mut batch = tables.batch();
    tables.put(&mut batch, Table::Meta, KEY_POSITION, &encode_position(position));
    tables.put(&mut batch, Table::Meta, KEY_WATERMARK, &watermark.0.to_be_bytes());
    tables.commit(batch)
}

pub(super) fn encode_position(position: Position) -> [u8; 24] {
    let mut row = [0; 24];
    row[0..8].copy_from_slice(&position.index.to_be_bytes());
    row[8..16].copy_from_slice(&position.term.to_be_bytes());
    row[16..24].copy_from_slice(&position.version.0.to_be_bytes());
    row
}

pub(super) fn decode_position(row: &[u8]) -> Option<Position> {
    let number = |at: usize| Some(u64::from_be_bytes(row.get(at..at + 8)?.try_into().ok()?));
    let position = Position { index: number(0)?, term: number(8)?, version: Version(number(16)?) };
    (row.len() == 24).then_some(position)
}

pub(super) fn decode_version(bytes: &[u8]) -> Option<Version> {
    bytes.try_into().ok().map(u64::from_be_bytes).map(Version)
}

fn corrupt(dir: &Path, row: &str) -> Error {
    Error::Corrupt { what: "store", path: dir.into(), detail: format!("its {row} is missing or malformed") }
}
