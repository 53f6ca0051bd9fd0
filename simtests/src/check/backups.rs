//! A restored backup has exactly the cells that the cluster held at its recovery point, with their versions, except
//! those that describe the old cluster, tokens and pending sign-ups.

use super::Violation;
use super::cells::{self, Cells, LEVELS, LOST_VERSIONS, MEMBERS, SHARD_MAP, VOTERS};
use vivarium_storage::Space;
use vivarium_storage::engine::REQUIRED_LEVEL_KEY;

/// The first byte of a credential's key.
const CREDENTIALS: u8 = 0x0b;
/// The credential kinds that a backup omits: session and email tokens, sign-in codes, finished flows, pending sign-ups.
const TOKENS: [u8; 8] = [4, 5, 10, 11, 12, 13, 14, 15];
/// The first and the last byte of the mark with which a restore holds the expired data of a database.
const EXPIRY: u8 = 0x12;
const HOLD: u8 = 3;

/// What a transaction on the cluster read for a point in time.
#[derive(Clone, Debug)]
pub struct RecoveryPoint {
    /// A commit's version, or a moment between two.
    pub version: u64,
    /// Later commits existed when it was read. Spaces without history then have only the cells that those left alone.
    pub is_past: bool,
    /// The cells.
    pub cells: Cells,
}

/// True for a space whose earlier states a transaction can read.
pub fn has_history(space: Space) -> bool {
    matches!(space, Space::Document | Space::Index)
}

/// Compares a restored backup of all databases, or of the database `only`.
///
/// # Errors
/// The first cell that differs.
pub fn compare(point: &RecoveryPoint, restored: &Cells, only: Option<u32>) -> Result<(), Violation> {
    for place @ (space, key) in point.cells.keys().chain(restored.keys()) {
        let (held, found, owner) = (point.cells.get(place), restored.get(place), cells::owner(*space, key));
        let is_required_level = *space == Space::Meta && key == REQUIRED_LEVEL_KEY;
        let is_right = match (space, &key[..]) {
            (Space::Meta, [MEMBERS | SHARD_MAP, ..]) => found.is_none(),
            (Space::Meta, [CREDENTIALS, _, _, _, _, kind, ..]) if TOKENS.contains(kind) => found.is_none(),
            // A restore writes these itself.
            (Space::Meta, [VOTERS | LEVELS | LOST_VERSIONS, ..]) if !is_required_level => true,
            (Space::Meta, [EXPIRY, _, _, _, _, HOLD]) => true,
            _ if only.is_some() && owner.is_some() && owner != only => found.is_none(),
            // The backup of one database may have cells of the cluster, and need not.
            _ if only.is_some() && owner.is_none() && !is_required_level => true,
            _ if point.is_past && !has_history(*space) && held.is_none() => {
                found.is_none_or(|(version, _)| *version <= point.version)
            }
            _ => held == found,
        };
        if !is_right {
            let (version, place) = (point.version, cells::describe(place));
            let detail = format!(
                "at {version} the cluster held {held:?} and the restore has {found:?} (version and hash) in {place}"
            );
            return Err(Violation::new("backup", "differs", detail));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restore_must_equal_its_point_but_for_the_old_cluster() {
        let cell = |space, key: &[u8], version| ((space, key.to_vec()), (version, 7));
        let (record, catalog) = (cell(Space::Document, &[0, 0, 0, 1, 9], 5), cell(Space::Meta, &[1, 0, 0, 0, 2], 3));
        let (member, token) =
            (cell(Space::Meta, &[MEMBERS, 1], 1), cell(Space::Meta, &[CREDENTIALS, 0, 0, 0, 1, 4], 4));
        let cells = Cells::from([record.clone(), catalog.clone(), member.clone(), token.clone()]);
        let point = RecoveryPoint { version: 5, is_past: false, cells };
        let holds = |cells: &[_], only| compare(&point, &cells.iter().cloned().collect(), only).is_ok();
        let whole = [record.clone(), catalog];
        assert!(holds(&whole, None) && holds(&whole[..1], Some(1)));
        assert!(!holds(&whole[..1], None) && !holds(&whole, Some(1)) && !holds(&whole[1..], None));
        for surplus in [member, token, cell(Space::Document, &record.0.1, 6), cell(Space::Meta, &[2, 9], 4)] {
            assert!(!holds(&[&whole[..], &[surplus]].concat(), None));
        }
    }
}
