//! Describes some of a field's choices in words, such as "less than 1000" or "not CART".
//!
//! Invariant: the words name only values that rules name. A choice that stands for many values is never printed.

use super::model::{Choice, Model};
use super::write::value_text;
use serde_json::Value as Json;
use std::collections::BTreeSet;
use vivarium_schema::catalog::{Collection, Field};

/// One label for each choice of a field.
pub struct Labels(Vec<Label>);

struct Label {
    /// `None` if the choice stands for values that no rule names.
    text: Option<String>,
    /// Its place among the values of an ordered type.
    position: Option<f64>,
    is_null: bool,
}

/// An ordered value that was tried.
struct Point<'l> {
    position: f64,
    /// `None` for the neighbor of a constant.
    constant: Option<&'l str>,
    is_chosen: bool,
}

impl Labels {
    pub fn of<'c>(model: &Model<'c>, collection: &Collection, field: &'c Field) -> Labels {
        let domain = model.domain(&collection.name, field);
        let bounds = model.bounds(collection, field);
        let label = |choice: Choice| {
            let Choice::Is(value) = choice else { return Label { text: None, position: None, is_null: false } };
            let position = domain.position(&value).filter(|_| !bounds.is_empty());
            let is_named = match position {
                Some(position) => bounds.contains(&position),
                None => !model.stands_for_unnamed(collection, field, &value),
            };
            Label { text: is_named.then(|| value_text(field, &value)), position, is_null: value == Json::Null }
        };
        Labels(model.choices(collection, field).into_iter().map(label).collect())
    }

    /// The words for the choices with these indexes. `negation` precedes a list of all other values.
    pub fn describe(&self, chosen: &BTreeSet<usize>, negation: &str) -> String {
        if let Some(ranges) = self.ranges(chosen) {
            return ranges;
        }

        // The sample of an ordered type may happen to be a constant, so the neighbors decide.
        let has_neighbors = self.0.iter().any(|label| label.text.is_none() && label.position.is_some());
        let is_rest = |label: &Label| label.text.is_none() && label.position.is_some() == has_neighbors;
        let has_rest = chosen.iter().any(|at| is_rest(&self.0[*at]));

        let listed = self.0.iter().enumerate().filter(|(at, _)| chosen.contains(at) != has_rest);
        let texts = BTreeSet::from_iter(listed.filter_map(|(_, label)| label.text.as_deref()));
        let values = Vec::from_iter(texts).join(" or ");
        match (has_rest, values.is_empty()) {
            (true, true) => "any value".to_owned(),
            (true, false) => format!("{negation} {values}"),
            (false, true) => "another value".to_owned(),
            (false, false) => values,
        }
    }

    /// `None` if only the constants differ from all other values, so that a list describes them. The probe tries each
    /// constant and its neighbors, so the outcome changes only at a constant.
    fn ranges(&self, chosen: &BTreeSet<usize>) -> Option<String> {
        let mut points = Vec::new();
        for (at, label) in self.0.iter().enumerate() {
            let Some(position) = label.position else { continue };
            let constant = label.text.as_deref().map(|text| text.trim_matches('"'));
            points.push(Point { position, constant, is_chosen: chosen.contains(&at) });
        }
        points.sort_by(|one, other| one.position.total_cmp(&other.position));
        let neighbors = points.iter().filter(|each| each.constant.is_none());
        if BTreeSet::from_iter(neighbors.map(|each| each.is_chosen)).len() < 2 {
            return None;
        }

        let runs = Vec::from_iter(points.chunk_by(|one, next| one.is_chosen == next.is_chosen));
        let mut parts = Vec::new();
        for (at, run) in runs.iter().enumerate().filter(|(_, run)| run[0].is_chosen) {
            let below = runs[..at].last().and_then(|earlier| earlier.last());
            let above = runs.get(at + 1).and_then(|later| later.first());
            parts.push(range(run, below, above));
        }
        if chosen.iter().any(|at| self.0[*at].is_null) {
            parts.push("null".to_owned());
        }
        Some(parts.join(" or "))
    }
}

/// Adjacent chosen points, between the nearest points that are not chosen.
fn range(run: &[Point<'_>], below: Option<&Point<'_>>, above: Option<&Point<'_>>) -> String {
    if let [only] = run
        && let Some(constant) = only.constant
    {
        return constant.to_owned();
    }

    let lower = below.map(|outside| bound(&run[0], outside, "at least", "greater than"));
    let upper = above.map(|outside| bound(&run[run.len() - 1], outside, "at most", "less than"));
    Vec::from_iter(lower.into_iter().chain(upper)).join(" but ")
}

fn bound(inside: &Point<'_>, outside: &Point<'_>, inclusive: &str, exclusive: &str) -> String {
    match (inside.constant, outside.constant) {
        (Some(constant), _) => format!("{inclusive} {constant}"),
        (None, Some(constant)) => format!("{exclusive} {constant}"),
        // The rule compares a computed field, or a value of the caller.
        (None, None) => format!("{exclusive} some value"),
    }
}
