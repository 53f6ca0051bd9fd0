//! One member's share of scans that span a cover: a part of each limit at first, and more only where that was too little.
//!
//! Invariant: after the second round, the members together have returned the first `limit` rows of each scan.
//! A member that has returned its share of the bytes stops, and the invariant then holds only up to its last key.

use super::cluster_snapshot::Rows;
use std::cmp::Ordering;
use vivarium_storage::Space;
use vivarium_storage::engine::{Bytes, Scan, ShardSet};
use vivarium_storage::key::successor;
use vivarium_storage::runtime::mutant;

/// The margin above a member's expected rows, in standard deviations: about one in a hundred is asked again.
const MARGIN_DEVIATIONS: u128 = 2;

/// The first request of a scan to the member that reads `shards`.
pub(super) fn first(space: Space, scan: &Scan, shards: ShardSet) -> Scan {
    let spanned = ShardSet::of_range(space, &scan.range);
    let (own, all, limit) = ((spanned & shards).len() as u128, spanned.len().max(1) as u128, scan.limit as u128);
    // Rows are placed by a hash, so a member's number of them is binomial.
    let margin = MARGIN_DEVIATIONS * (limit * own * (all - own)).isqrt();
    let share = (limit * own + margin).div_ceil(all) + 1;
    Scan { limit: share.min(limit) as usize, ..scan.clone() }
}

/// Orders a member's answer to `share`, which several replicas may have given. Returns its last key if more may follow.
pub(super) fn cut(share: &Scan, rows: &mut Rows) -> Option<Bytes> {
    merge(share, rows);
    rows.last().filter(|_| rows.len() == share.limit).map(|(key, _)| key.clone())
}

/// The second request to a member that stopped at `last`, unless the `merged` rows of all reach the limit before that.
pub(super) fn rest(scan: &Scan, merged: &Rows, last: &[u8], stops: &[Bytes]) -> Option<Scan> {
    let settled = merged.partition_point(|(key, _)| order(scan, key, last).is_le());
    let stop = first_stop(scan, stops).map(|stop| &**stop);
    let mut rest = Scan { limit: scan.limit - settled, ..through(scan, stop) };
    rest.advance_past(last);
    if rest.limit == 0 || rest.range.is_empty() {
        return None;
    }
    Some(rest)
}

/// The part of a scan up to and including the key at which a member has stopped, if one has.
pub(super) fn through(scan: &Scan, stop: Option<&[u8]>) -> Scan {
    let mut part = scan.clone();
    match stop {
        Some(stop) if scan.reverse => part.range.start = stop.into(),
        Some(stop) => part.range.end = successor(stop),
        None => {}
    }
    part
}

/// The first of the keys at which members have stopped a scan.
pub(super) fn first_stop<'k>(scan: &Scan, stops: &'k [Bytes]) -> Option<&'k Bytes> {
    stops.iter().min_by(|one, other| order(scan, one, other))
}

/// Keeps the first rows of several sorted runs.
pub(super) fn merge(scan: &Scan, rows: &mut Rows) {
    // A stable sort merges runs.
    if !mutant("replica-rows-merged-unordered") {
        rows.sort_by(|(one, _), (other, _)| order(scan, one, other));
    }
    rows.truncate(scan.limit);
}

fn order(scan: &Scan, one: &[u8], other: &[u8]) -> Ordering {
    if scan.reverse { other.cmp(one) } else { one.cmp(other) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use vivarium_storage::KeyRange;

    #[test]
    fn a_member_is_asked_for_little_more_than_its_part() {
        let share = |limit, shards| {
            first(Space::Document, &Scan { range: KeyRange::prefix(&[1]), reverse: false, limit }, shards).limit
        };
        assert_eq!([0, 1, 21, 1000].map(|limit| share(limit, ShardSet(0xFFFF))), [0, 1, 11, 279]);
        assert_eq!([21, usize::MAX].map(|limit| share(limit, ShardSet::ALL)), [21, usize::MAX]);
    }
}
