//! Feature levels, and the replicated rows that record the level at which each member was last seen.
//!
//! A member without a row counts as level 0. Releases of level 0 replicate these rows and never read them.

use super::{FORMAT_MAX, REQUIRED_LEVEL_KEY};
use crate::{Cell, Error, Key, KeyRange, MetaKind, Result};

/// The first byte of the rows' keys in [`crate::Space::Meta`]; the node id follows, big-endian.
const PREFIX: u8 = MetaKind::FeatureLevel as u8;
const FORMAT: u8 = 1;

/// Which kinds of replicated data a release understands. Each level includes all lower ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FeatureLevel(pub u8);

const _: () = assert!(FeatureLevel::CURRENT.0 as u32 == FORMAT_MAX, "a store's format is its required level");

#[cfg(madsim)]
static SIMULATED: std::sync::OnceLock<fn() -> Option<u8>> = std::sync::OnceLock::new();

impl FeatureLevel {
    /// Releases that predate feature negotiation.
    pub const BASELINE: FeatureLevel = FeatureLevel(0);
    /// From this level on, only the periodic sweep deletes idempotency records.
    pub const PERIODIC_SWEEP: FeatureLevel = FeatureLevel(9);
    /// The level of release 0.5.0. A node serves no request until its store requires it, so nothing else checks for it.
    pub const FLOOR: FeatureLevel = FeatureLevel(11);
    /// Everything that release 0.6.0 newly stores. A store requires it only from its first use on.
    pub const RELEASE_0_6: FeatureLevel = FeatureLevel(12);
    /// This release.
    pub const CURRENT: FeatureLevel = FeatureLevel::RELEASE_0_6;

    /// The level that this node announces: [`FeatureLevel::CURRENT`], unless it simulates an older release.
    pub fn running() -> FeatureLevel {
        #[cfg(madsim)]
        if let Some(level) = SIMULATED.get().and_then(|level_of_caller| level_of_caller()) {
            return FeatureLevel(level);
        }
        FeatureLevel::CURRENT
    }

    /// Installs the process-wide function that tells the level of the calling node; it returns `None` for this release.
    #[cfg(madsim)]
    pub fn simulate_releases(level_of_caller: fn() -> Option<u8>) {
        SIMULATED.get_or_init(|| level_of_caller);
    }

    /// The key of the row with the level that a joining node must have. No member has the id 0.
    pub fn required_key() -> Key {
        REQUIRED_LEVEL_KEY.into()
    }

    /// The keys of all rows.
    pub fn rows() -> KeyRange {
        KeyRange::prefix(&[PREFIX])
    }

    /// The key of a member's row.
    pub fn key(node: u64) -> Key {
        [&[PREFIX][..], &node.to_be_bytes()].concat().into()
    }

    /// The value of a member's row.
    pub fn encode(self) -> Vec<u8> {
        vec![FORMAT, self.0]
    }

    /// Decodes a member's row, if it has one.
    ///
    /// # Errors
    /// `Corrupt` for an unknown format.
    pub fn decode(row: Option<&Cell>) -> Result<FeatureLevel> {
        match row.map(|cell| &*cell.value) {
            None => Ok(FeatureLevel::BASELINE),
            Some([FORMAT, level]) => Ok(FeatureLevel(*level)),
            Some(bytes) => {
                let detail = format!("{} bytes in format {:?}", bytes.len(), bytes.first());
                Err(Error::Corrupt { what: "feature level", path: "store".into(), detail })
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Version;

    #[test]
    fn the_row_encoding_is_stable() {
        let decode = |bytes: &[u8]| FeatureLevel::decode(Some(&Cell { version: Version(1), value: bytes.into() }));
        assert_eq!(*FeatureLevel::key(258), [0x10, 0, 0, 0, 0, 0, 0, 1, 2]);
        assert_eq!(FeatureLevel::required_key(), FeatureLevel::key(0));
        assert_eq!(FeatureLevel(7).encode(), [1, 7]);
        assert_eq!(decode(&[1, 7]).unwrap(), FeatureLevel(7));
        assert_eq!(FeatureLevel::decode(None).unwrap(), FeatureLevel::BASELINE);
        assert!(decode(&[]).is_err() && decode(&[2, 7]).is_err());
    }
}
