//! Says for which values a fact holds, as alternatives.
//!
//! Invariant: no alternative includes values for which the fact has always failed. So a wider rule gets other words.

use super::variation::{Axis, Variation};
use std::collections::{BTreeMap, BTreeSet};

/// The choice of each deciding axis.
type Point = BTreeMap<usize, usize>;
/// Some choices of each deciding axis, in every combination.
pub type Alternative = BTreeMap<usize, BTreeSet<usize>>;

/// Each alternative by its words, such as " if Post.isDraft is false". These are empty if no axis decides.
pub fn alternatives<'v>(
    axes: &[Axis<'_>],
    deciding: &BTreeSet<usize>,
    holding: impl Iterator<Item = &'v Variation>,
    failing: impl Iterator<Item = &'v Variation>,
) -> BTreeMap<String, Alternative> {
    let point = |variation: &Variation| -> Point {
        deciding.iter().map(|axis| (*axis, variation.get(axis).copied().unwrap_or(0))).collect()
    };
    let holding: BTreeSet<Point> = holding.map(point).collect();
    let failing: BTreeSet<Point> = failing.map(point).filter(|each| !holding.contains(each)).collect();

    let choices = |axis: &usize| BTreeSet::from_iter(holding.iter().map(|each| each[axis]));
    let hull = Alternative::from_iter(deciding.iter().map(|axis| (*axis, choices(axis))));
    let mut alternatives = BTreeSet::new();
    if failing.iter().any(|each| includes(&hull, each)) {
        alternatives.extend(holding.iter().map(|each| widened(each, &hull, &failing)));
    } else {
        alternatives.insert(hull);
    }

    alternatives.into_iter().map(|alternative| (words(axes, &alternative), alternative)).collect()
}

/// Whether an alternative has the choices of a variation or of a point.
pub fn includes(alternative: &Alternative, variation: &Variation) -> bool {
    alternative.iter().all(|(axis, choices)| choices.contains(variation.get(axis).unwrap_or(&0)))
}

/// A point, with each further choice of `hull` that includes no failing point.
fn widened(point: &Point, hull: &Alternative, failing: &BTreeSet<Point>) -> Alternative {
    let mut alternative = Alternative::from_iter(point.iter().map(|(axis, choice)| (*axis, BTreeSet::from([*choice]))));
    for (axis, choices) in hull {
        for choice in choices {
            let mut wider = alternative.clone();
            wider.entry(*axis).or_default().insert(*choice);
            if !failing.iter().any(|each| includes(&wider, each)) {
                alternative = wider;
            }
        }
    }
    alternative
}

fn words(axes: &[Axis<'_>], alternative: &Alternative) -> String {
    let parts = BTreeSet::from_iter(alternative.iter().filter_map(|(axis, chosen)| axes[*axis].condition(chosen)));
    if parts.is_empty() { String::new() } else { format!(" if {}", Vec::from_iter(parts).join(" and ")) }
}
