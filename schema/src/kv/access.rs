//! Bucket rules: the keys on which a caller may do an operation. They depend on the caller alone, never on stored pairs.

use super::layout::pair_key;
use crate::catalog::AccessOperation;
use crate::view::View;
use crate::{ApiError, Code, Input};
use vivarium_storage::KeyRange;

/// Ends the owner's part of a key, so that `ann` does not own the keys of `anna`.
const SEPARATOR: char = '/';

/// The permitted ranges of pairs, ascending and disjoint; `None` for the whole bucket.
pub(super) fn ranges(view: &View<'_>, bucket: &str, operation: AccessOperation) -> Option<Vec<KeyRange>> {
    let (policy, mut ranges) = (view.policy()?, Vec::new());
    for each in view.catalog().buckets.iter().filter(|each| each.bucket == bucket) {
        if !policy.applies(&each.rule) || !each.rule.operations.contains(&operation) {
            continue;
        }
        let owners = match policy.arguments().get(each.owner.as_ref()?) {
            Some(Input::List(values)) => values.as_slice(),
            value => value.map_or(&[][..], std::slice::from_ref),
        };
        for owner in owners.iter().filter_map(owner) {
            ranges.push(KeyRange::only(&pair_key(view.database(), bucket, &owner)));
            ranges.push(KeyRange::prefix(&pair_key(view.database(), bucket, &format!("{owner}{SEPARATOR}"))));
        }
    }
    ranges.sort_unstable_by(|one, other| one.start.cmp(&other.start));
    ranges.dedup();
    Some(ranges)
}

/// Fails unless the caller may do one of the operations on a pair.
pub(super) fn require(view: &View<'_>, bucket: &str, pair: &[u8], any_of: &[AccessOperation]) -> Result<(), ApiError> {
    let allows = |operation: &AccessOperation| {
        ranges(view, bucket, *operation).is_none_or(|ranges| ranges.iter().any(|range| range.covers(pair)))
    };
    if any_of.iter().any(allows) { Ok(()) } else { Err(forbidden(bucket, "this key", any_of)) }
}

pub(super) fn forbidden(bucket: &str, keys: &str, operations: &[AccessOperation]) -> ApiError {
    let names: Vec<&str> = operations.iter().map(|operation| operation.name()).collect();
    let message = format!("No rule allows this caller {} on {keys} of the bucket {bucket}.", names.join(" or "));
    ApiError::new(Code::Forbidden, message).with("bucket", bucket)
}

/// A value with the separator would reach into another owner's keys, so it owns nothing.
fn owner(value: &Input) -> Option<String> {
    match value {
        Input::String(text) if !text.is_empty() && !text.contains(SEPARATOR) => Some(text.clone()),
        Input::Int(number) => Some(number.to_string()),
        _ => None,
    }
}
