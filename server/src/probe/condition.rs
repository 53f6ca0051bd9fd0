//! Says for which values a fact holds, as alternatives.
//!
//! Invariant: no alternative includes values for which the fact has always failed. So a wider rule gets other words.

use super::variation::{Axis, Variation};
use std::collections::{BTreeMap, BTreeSet};

/// The choice of each deciding axis.
type Point = BTreeMap<usize, usize>;
/// Some choices of each deciding axis, in every combination.
type Alternative = BTreeMap<usize, BTreeSet<usize>>;

/// " if Post.isDraft is false, or if Post.isPinned is true". Empty if no axis decides.
pub fn text<'v>(
    axes: &[Axis<'_>],
    deciding: &BTreeSet<usize>,
    holding: &BTreeSet<Variation>,
    failing: impl Iterator<Item = &'v Variation>,
) -> String {
    let point = |variation: &Variation| -> Point {
        deciding.iter().map(|axis| (*axis, variation.get(axis).copied().unwrap_or(0))).collect()
    };
    let holding: BTreeSet<Point> = holding.iter().map(point).collect();
    let failing: BTreeSet<Point> = failing.map(point).filter(|each| !holding.contains(each)).collect();

    let choices = |axis: &usize| BTreeSet::from_iter(holding.iter().map(|each| each[axis]));
    let hull = Alternative::from_iter(deciding.iter().map(|axis| (*axis, choices(axis))));
    let mut alternatives = BTreeSet::new();
    if failing.iter().any(|each| includes(&hull, each)) {
        alternatives.extend(holding.iter().map(|each| widened(each, &hull, &failing)));
    } else {
        alternatives.insert(hull);
    }

    let texts = BTreeSet::from_iter(alternatives.iter().filter_map(|alternative| words(axes, alternative)));
    Vec::from_iter(texts).join(", or")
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

fn includes(alternative: &Alternative, point: &Point) -> bool {
    point.iter().all(|(axis, choice)| alternative[axis].contains(choice))
}

fn words(axes: &[Axis<'_>], alternative: &Alternative) -> Option<String> {
    let parts = BTreeSet::from_iter(alternative.iter().filter_map(|(axis, chosen)| axes[*axis].condition(chosen)));
    (!parts.is_empty()).then(|| format!(" if {}", Vec::from_iter(parts).join(" and ")))
}
