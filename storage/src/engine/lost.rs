//! The intervals of versions whose commits a forced recovery or a restore may have discarded.
//!
//! A client that has seen such a version knows of writes that no longer exist, so it must not resume from it.

use super::cell::Cell;
use super::fjall::Table;
use super::header::decode_version;
use super::snapshot::Snapshot;
use super::{Mutation, Space};
use crate::{Error, MetaKind, Result, Version};

/// The first byte of their cells in [`Space::Meta`]: `[prefix][resumed u64] -> [kept u64]`.
const LOST_PREFIX: u8 = MetaKind::LostVersions as u8;

/// The versions between two commits, both excluded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LostVersions {
    /// The last commit that survived.
    pub kept: Version,
    /// The first commit after the recovery.
    pub resumed: Version,
}

impl LostVersions {
    /// The write that records the interval, for the commit `resumed`.
    pub fn mutation(self) -> Mutation {
        Mutation { space: Space::Meta, key: key(self.resumed.0).into(), value: Some(self.kept.0.to_be_bytes().into()) }
    }
}

impl Snapshot {
    /// The interval of lost versions that contains `version`, if there is one.
    ///
    /// # Errors
    /// [`Error::Corrupt`].
    pub fn lost_around(&self, version: Version) -> Result<Option<LostVersions>> {
        let start = key(version.0.saturating_add(1));
        let mut later = self.engine.tables.range(&self.view, Table::Meta, &start, &[LOST_PREFIX + 1]);
        let Some((key, row)) = later.next().transpose()? else { return Ok(None) };
        let bounds = decode_version(&Cell::decode(&row)?.value).zip(decode_version(&key[1..]));
        let (kept, resumed) = bounds.ok_or_else(|| Error::corrupt("recovery record", "its versions are malformed"))?;
        Ok((kept < version).then_some(LostVersions { kept, resumed }))
    }

    /// The first commit after the last forced recovery or restore; 0 if there was none.
    ///
    /// # Errors
    /// [`Error::Corrupt`].
    pub fn last_recovery(&self) -> Result<Version> {
        let mut all = self.engine.tables.range(&self.view, Table::Meta, &[LOST_PREFIX], &[LOST_PREFIX + 1]);
        let Some((key, _)) = all.next_back().transpose()? else { return Ok(Version(0)) };
        decode_version(&key[1..]).ok_or_else(|| Error::corrupt("recovery record", "its version is malformed"))
    }
}

fn key(resumed: u64) -> Vec<u8> {
    [&[LOST_PREFIX][..], &resumed.to_be_bytes()].concat()
}
