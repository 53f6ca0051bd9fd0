//! Describes the numbers for which a fact holds as ranges, such as "less than 1000".
//!
//! The probe tries each constant of the rules and its neighbors, so the outcome changes only at a constant.

use super::model::Choice;
use serde_json::Value as Json;
use std::collections::BTreeSet;

/// A number that was tried.
#[derive(Clone, Copy)]
struct Point {
    number: f64,
    is_constant: bool,
    is_chosen: bool,
}

/// The words that follow "is". `None` if only the constants differ from all other values, so that a list describes them.
pub fn describe(choices: &[Choice], chosen: &BTreeSet<usize>, constants: &[f64]) -> Option<String> {
    let point = |(at, choice): (usize, &Choice)| {
        let Choice::Is(value) = choice else { return None };
        let number = value.as_f64().or_else(|| value.as_str()?.parse().ok())?;
        Some(Point { number, is_constant: constants.contains(&number), is_chosen: chosen.contains(&at) })
    };
    let mut points = Vec::from_iter(choices.iter().enumerate().filter_map(point));
    points.sort_by(|one, other| one.number.total_cmp(&other.number));
    let outcomes = BTreeSet::from_iter(points.iter().filter(|each| !each.is_constant).map(|each| each.is_chosen));
    if constants.is_empty() || outcomes.len() < 2 {
        return None;
    }

    let runs = Vec::from_iter(points.chunk_by(|one, next| one.is_chosen == next.is_chosen));
    let mut parts = Vec::new();
    for (at, run) in runs.iter().enumerate().filter(|(_, run)| run[0].is_chosen) {
        let below = runs[..at].last().and_then(|earlier| earlier.last());
        let above = runs.get(at + 1).and_then(|later| later.first());
        parts.push(range(run, below, above));
    }
    if chosen.iter().any(|at| choices[*at] == Choice::Is(Json::Null)) {
        parts.push("null".to_owned());
    }
    Some(parts.join(" or "))
}

/// Adjacent chosen points, between the nearest points that are not chosen.
fn range(run: &[Point], below: Option<&Point>, above: Option<&Point>) -> String {
    if let [only] = run
        && only.is_constant
    {
        return only.number.to_string();
    }

    let bound = |inside: &Point, outside: &Point, inclusive: &str, exclusive: &str| {
        if inside.is_constant {
            format!("{inclusive} {}", inside.number)
        } else {
            format!("{exclusive} {}", outside.number)
        }
    };
    let lower = below.map(|outside| bound(&run[0], outside, "at least", "greater than"));
    let upper = above.map(|outside| bound(&run[run.len() - 1], outside, "at most", "less than"));
    Vec::from_iter(lower.into_iter().chain(upper)).join(" but ")
}
