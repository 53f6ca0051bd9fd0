//! The periods in which versions are not the times of their commits, because the clock was set back.
//!
//! Versions only ascend. A time in such a period would therefore name the state of another moment, and is refused.

use super::cell::Cell;
use super::fjall::Table;
use super::header::decode_version;
use super::snapshot::Snapshot;
use super::{Mutation, Space};
use crate::{Error, MetaKind, Result, Version};

/// The first byte of their cells in [`Space::Meta`]: `[prefix][until u64] -> [from u64]`.
const PREFIX: u8 = MetaKind::AmbiguousTimes as u8;

/// The times between two others, both excluded, in microseconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AmbiguousTimes {
    /// The last time before them that names its own moment.
    pub from: Version,
    /// The first such time after them.
    pub until: Version,
}

impl AmbiguousTimes {
    /// Whether the period has this time.
    pub fn contains(self, time: Version) -> bool {
        self.from < time && time < self.until
    }

    /// The write that records the period.
    pub fn mutation(self) -> Mutation {
        Mutation { value: Some(self.from.0.to_be_bytes().into()), ..self.deletion() }
    }

    /// The write that withdraws it.
    pub fn deletion(self) -> Mutation {
        Mutation { space: Space::Meta, key: [&[PREFIX][..], &self.until.0.to_be_bytes()].concat().into(), value: None }
    }
}

impl Snapshot {
    /// All periods of ambiguous times, each with the commit that recorded it. There is one for each step back of the
    /// clock, and for each leader that began during one.
    ///
    /// # Errors
    /// [`Error::Corrupt`].
    pub fn ambiguous_times(&self) -> Result<Vec<(AmbiguousTimes, Version)>> {
        let mut periods = Vec::new();
        for row in self.engine.tables.range(&self.view, Table::Meta, &[PREFIX], &[PREFIX + 1]) {
            let (key, row) = row?;
            let cell = Cell::decode(&row)?;
            let bounds = decode_version(&cell.value).zip(decode_version(&key[1..]));
            let (from, until) = bounds.ok_or_else(|| Error::corrupt("clock record", "its times are malformed"))?;
            periods.push((AmbiguousTimes { from, until }, cell.version));
        }
        Ok(periods)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_of_a_period_is_stable() {
        let written = AmbiguousTimes { from: Version(1), until: Version(258) }.mutation();
        assert_eq!(*written.key, [0x20, 0, 0, 0, 0, 0, 0, 1, 2]);
        assert_eq!(written.value.as_deref(), Some(&[0, 0, 0, 0, 0, 0, 0, 1][..]));
    }
}
