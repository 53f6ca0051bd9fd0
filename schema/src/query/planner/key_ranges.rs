//! Encodes the bounds on an index's elements as key ranges.
//!
//! They are ascending and disjoint, and together hold exactly the matching entries.

use super::access_path::{Element, ElementBound};
use super::text::bound_of;
use vivarium_storage::{DocumentId, KeyRange, Value, ValueRef, key};

/// The ranges that an index's elements allow, ascending.
pub(crate) fn key_ranges(prefix: Vec<u8>, elements: &[Element], parent: Option<DocumentId>) -> Vec<KeyRange> {
    let mut prefixes = vec![prefix];
    for element in elements {
        match &element.bound {
            ElementBound::Values(values) => {
                let extended = |prefix: &Vec<u8>| {
                    let one = |value: &Value| {
                        let mut key = prefix.clone();
                        element.encoder.encode_value(value, &mut key);
                        key
                    };
                    values.iter().map(one).collect::<Vec<_>>()
                };
                prefixes = prefixes.iter().flat_map(extended).collect();
            }
            ElementBound::Parent => {
                let parent = parent.expect("nested connections have parents");
                prefixes.iter_mut().for_each(|key| element.encoder.encode(ValueRef::Uuid(parent), key));
            }
            ElementBound::Range { .. } | ElementBound::Prefix(_) => {
                let mut ranges: Vec<KeyRange> = prefixes.iter().map(|prefix| bounded(prefix, element)).collect();
                ranges.retain(|range| !range.is_empty());
                ranges.sort_by(|one, other| one.start.cmp(&other.start));
                return ranges;
            }
            ElementBound::Intervals(intervals) => {
                let mut ranges = Vec::with_capacity(prefixes.len() * intervals.len());
                for [first, last] in intervals {
                    let (lower, upper) = (Some((first.clone(), true)), Some((last.clone(), true)));
                    let one = Element { encoder: element.encoder.clone(), bound: ElementBound::Range { lower, upper } };
                    ranges.extend(prefixes.iter().map(|prefix| bounded(prefix, &one)));
                }
                ranges.sort_by(|one, other| one.start.cmp(&other.start));
                return ranges;
            }
            ElementBound::Words(words) => {
                let mut ranges = Vec::new();
                for word in words {
                    let one =
                        [Element { encoder: element.encoder.clone(), bound: bound_of(std::slice::from_ref(word)) }];
                    ranges.extend(prefixes.iter().flat_map(|prefix| key_ranges(prefix.clone(), &one, None)));
                }
                ranges.sort_by(|one, other| one.start.cmp(&other.start));
                return ranges;
            }
            ElementBound::Selected(_) => unreachable!("selections are resolved before"),
        }
    }
    let mut ranges: Vec<KeyRange> = prefixes.iter().map(|prefix| KeyRange::prefix(prefix)).collect();
    ranges.sort_by(|one, other| one.start.cmp(&other.start));
    ranges
}

fn bounded(prefix: &[u8], element: &Element) -> KeyRange {
    let encoded = |value: &Value| {
        let mut key = prefix.to_vec();
        element.encoder.encode_value(value, &mut key);
        key
    };
    let from = |value: &Value| KeyRange::prefix(&encoded(value)).start;
    let past = |value: &Value| KeyRange::prefix(&encoded(value)).end;
    let all = KeyRange::prefix(prefix);
    let ascending = element.encoder.direction == key::Direction::Ascending;
    match &element.bound {
        ElementBound::Range { lower, upper } => {
            let after_null = past(&Value::Null);
            let before_null = from(&Value::Null);
            let (low, high) = if ascending { (lower, upper) } else { (upper, lower) };
            let start = match low {
                Some((value, true)) => from(value),
                Some((value, false)) => past(value),
                None if ascending => after_null,
                None => all.start,
            };
            let end = match high {
                Some((value, true)) => past(value),
                Some((value, false)) => from(value),
                None if ascending => all.end,
                None => before_null,
            };
            KeyRange { start, end }
        }
        ElementBound::Prefix(text) => {
            // A string's encoding without its terminator is a prefix of all strings that start with it.
            let whole = encoded(&Value::String(text.clone()));
            let end = encoded(&Value::String(String::new())).len() - prefix.len() - 1;
            KeyRange::prefix(&whole[..whole.len() - end])
        }
        _ => unreachable!("only ranges and prefixes are bounded"),
    }
}
