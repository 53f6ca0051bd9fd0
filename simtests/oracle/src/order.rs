//! Sort orders. Ties are broken by id, so every order is total.

use crate::record::{FieldValue, Record};
use crate::scalar::Comparable;
use std::cmp::Ordering;

/// The key that shuffles records.
pub const RANDOM: &str = "_random";

/// An element of `orderBy`.
#[derive(Clone, Debug, PartialEq)]
pub struct OrderKey {
    /// Fields to follow; the last is a scalar, `id`, `count` after a to-many relation, or a seed after [`RANDOM`].
    pub path: Vec<String>,
    /// Its direction.
    pub direction: Direction,
}

/// A sort direction, with the position of nulls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "named as in the API")]
pub enum Direction {
    Asc,
    Desc,
    AscNullsFirst,
    AscNullsLast,
    DescNullsFirst,
    DescNullsLast,
}

/// The position of a record in an order, which is also what a cursor denotes.
#[derive(Clone, Debug)]
pub struct SortKey {
    values: Vec<Option<Comparable>>,
    id: Vec<u8>,
}

/// Sorts records, and returns each with its position.
pub fn sort<R: Record>(records: impl IntoIterator<Item = R>, order: &[OrderKey]) -> Vec<(SortKey, R)> {
    let mut sorted: Vec<_> = records.into_iter().map(|record| (SortKey::new(record, order), record)).collect();
    sorted.sort_by(|(one, _), (other, _)| one.compare(other, order));
    sorted
}

impl SortKey {
    /// The position that a record has now.
    pub fn new(record: impl Record, order: &[OrderKey]) -> SortKey {
        SortKey { values: order.iter().map(|key| value_at(record, &key.path)).collect(), id: record.id_sort_key() }
    }

    /// Compares two positions in one order. Ids break ties in the direction of the first key.
    pub fn compare(&self, other: &SortKey, order: &[OrderKey]) -> Ordering {
        // Ids are unique. A key after the id could only move a changed record past its own cursor.
        let deciding = order.iter().position(|key| key.path == ["id"]).map_or(order.len(), |at| at + 1);
        let keys = order[..deciding].iter().zip(self.values.iter().zip(&other.values));
        let by_values = first_difference(keys.map(|(key, (one, other))| key.direction.compare(one, other)));
        let descending = order.first().is_some_and(|key| key.direction.is_descending());
        by_values.then_with(|| if descending { other.id.cmp(&self.id) } else { self.id.cmp(&other.id) })
    }
}

impl Direction {
    /// Every direction.
    pub const ALL: [Direction; 6] = [
        Direction::Asc,
        Direction::Desc,
        Direction::AscNullsFirst,
        Direction::AscNullsLast,
        Direction::DescNullsFirst,
        Direction::DescNullsLast,
    ];

    /// Its name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Direction::Asc => "ASC",
            Direction::Desc => "DESC",
            Direction::AscNullsFirst => "ASC_NULLS_FIRST",
            Direction::AscNullsLast => "ASC_NULLS_LAST",
            Direction::DescNullsFirst => "DESC_NULLS_FIRST",
            Direction::DescNullsLast => "DESC_NULLS_LAST",
        }
    }

    /// Whether greater values come first.
    pub fn is_descending(self) -> bool {
        matches!(self, Direction::Desc | Direction::DescNullsFirst | Direction::DescNullsLast)
    }

    /// Null is the least value, unless the direction places it explicitly.
    pub(crate) fn compare(self, one: &Option<Comparable>, other: &Option<Comparable>) -> Ordering {
        let nulls_first = matches!(self, Direction::Asc | Direction::AscNullsFirst | Direction::DescNullsFirst);
        match (one, other) {
            (Some(one), Some(other)) if self.is_descending() => other.compare(one),
            (Some(one), Some(other)) => one.compare(other),
            _ if nulls_first => one.is_some().cmp(&other.is_some()),
            _ => one.is_none().cmp(&other.is_none()),
        }
    }
}

pub(crate) fn first_difference(mut orderings: impl Iterator<Item = Ordering>) -> Ordering {
    orderings.find(|ordering| ordering.is_ne()).unwrap_or(Ordering::Equal)
}

fn value_at<R: Record>(record: R, path: &[String]) -> Option<Comparable> {
    if path == ["id"] {
        return Some(Comparable::Bytes(record.id_sort_key()));
    }
    if path[0] == RANDOM {
        return Some(Comparable::Int(shuffled(path[1].parse().expect("a seed is a number"), &record.id_sort_key())));
    }
    match record.field(&path[0]) {
        FieldValue::Null => None,
        FieldValue::Scalar(scalar) => Some(scalar.comparable.clone()),
        FieldValue::Object(inner) => value_at(inner, &path[1..]),
        FieldValue::ToMany(targets) => Some(Comparable::count(targets.len())),
        FieldValue::List(_) => panic!("lists have no order"),
    }
}

/// The first output of SplitMix64 for the seed, then for that and each half of an id.
fn shuffled(seed: i64, id: &[u8]) -> i64 {
    let mut state = seed as u64;
    for half in [&[0; 8][..], &id[..8], &id[8..16]] {
        state ^= u64::from_be_bytes(half.try_into().expect("eight bytes"));
        state = state.wrapping_add(0x9e3779b97f4a7c15);
        for (shift, factor) in [(30, 0xbf58476d1ce4e5b9), (27, 0x94d049bb133111eb), (31, 1)] {
            state = (state ^ (state >> shift)).wrapping_mul(factor);
        }
    }
    state as i64
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scalar::{enum_value, text};

    #[test]
    fn enums_sort_as_declared() {
        let shade = |name| enum_value(&["DARK", "CLEAR"], name).comparable;
        assert!(shade("DARK").compare(&shade("CLEAR")).is_lt());
        assert!(text("DARK").comparable.compare(&text("CLEAR").comparable).is_gt());
    }

    #[test]
    fn null_is_least_unless_the_direction_places_it() {
        let nulls_first = |direction: &Direction| direction.compare(&None, &Some(Comparable::Int(i64::MIN))).is_lt();
        let names: Vec<_> = Direction::ALL.into_iter().filter(nulls_first).map(Direction::name).collect();
        assert_eq!(names, ["ASC", "ASC_NULLS_FIRST", "DESC_NULLS_FIRST"]);
    }
}
