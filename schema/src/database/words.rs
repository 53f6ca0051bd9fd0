//! Finds the fields that a text may name, without parsing it.

use crate::catalog::{AGGREGATE_KEY_SUFFIX, Statistic};

/// The parts of a text that could be GraphQL names. A key such as `ordersAggregate` or `totalSum` also names its field.
pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|each: char| !each.is_alphanumeric() && each != '_').flat_map(|word| {
        let mut suffixes = Statistic::SUFFIXES.into_iter().map(|(_, suffix)| suffix).chain([AGGREGATE_KEY_SUFFIX]);
        std::iter::once(word).chain(suffixes.find_map(|suffix| word.strip_suffix(suffix)))
    })
}
