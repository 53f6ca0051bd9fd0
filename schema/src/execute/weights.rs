//! How often each record of a level counts in the cost. A level reads a shared record once, but the response repeats it
//! with all its nested lists.
//!
//! The estimate takes a list without a page size for one element. The elements of such a list therefore share one weight.

use super::level::{place_of, references};
use crate::plan::bound::Bound;
use crate::query::Page;
use crate::view::Record;
use vivarium_storage::FieldId;
use vivarium_storage::runtime::mutant;

/// The weight of each record of a level. It is empty, and costs nothing, unless the operation's cost is counted.
#[derive(Debug)]
pub(super) struct Weights {
    each: Vec<f64>,
    /// How many elements of a list within one of the records count in full.
    elements_max: usize,
}

impl Weights {
    /// For records below which nothing is counted.
    pub(super) fn none() -> Weights {
        Weights::new(Vec::new())
    }

    /// The weight of the one parent of a root field.
    pub(super) fn root(bound: &Bound) -> Weights {
        Weights::shared(bound, 1, 1)
    }

    /// The weight of the record that holds the result of a function.
    pub(super) fn result(bound: &Bound, elements_max: usize) -> Weights {
        Weights { elements_max, ..Weights::root(bound) }
    }

    /// The weights of `records` among the `elements` of a list without a page size.
    pub(super) fn shared(bound: &Bound, records: usize, elements: usize) -> Weights {
        if bound.counter.is_some() { Weights::new(vec![1.0 / elements as f64; records]) } else { Weights::none() }
    }

    /// Whether nothing below these records needs to be counted.
    pub(super) fn is_empty(&self) -> bool {
        self.each.is_empty()
    }

    /// The cost of the records from `start` on, each of which has the next of `counts` below it.
    pub(super) fn cost(&self, start: usize, counts: impl Iterator<Item = usize>) -> f64 {
        self.each.iter().skip(start).zip(counts).map(|(weight, count)| weight * count as f64).sum()
    }

    /// The weights of `count` records below these. Each pair has the position of a parent and that of its child.
    pub(super) fn below(&self, count: usize, pairs: impl Iterator<Item = (usize, usize)>) -> Weights {
        if self.is_empty() {
            return Weights::none();
        }
        let mut each = vec![0.0; count];
        let forgets_repeats = mutant("shared-record-costs-once");
        for (parent, child) in pairs {
            each[child] = if forgets_repeats { self.each[parent] } else { each[child] + self.each[parent] };
        }
        Weights::new(each)
    }

    /// The weights of `count` records on the pages of these, which may overlap.
    pub(super) fn on_pages(&self, count: usize, pages: &[Page]) -> Weights {
        self.below(count, positions(pages))
    }

    /// The weights of the visible `targets` that `parents` refer to at the end of `path`.
    pub(super) fn referred(&self, parents: &[Record], path: &[FieldId], targets: &[Record]) -> Weights {
        if self.is_empty() {
            return Weights::none();
        }
        let mut each = vec![0.0; targets.len()];
        for (parent, weight) in parents.iter().zip(&self.each) {
            let mut ids = Vec::new();
            references(parent.document().field(path[0]), &path[1..], &mut ids);
            let places = Vec::from_iter(ids.into_iter().filter_map(|id| place_of(targets, id)));
            let share = (self.elements_max as f64 / places.len() as f64).min(1.0);
            for place in places {
                each[place] += weight * share;
            }
        }
        Weights::new(each)
    }

    fn new(each: Vec<f64>) -> Weights {
        Weights { each, elements_max: 1 }
    }
}

/// The position of each page, with that of each of its records.
pub(super) fn positions(pages: &[Page]) -> impl Iterator<Item = (usize, usize)> {
    let of_page = |(parent, page): (usize, &Page)| (page.start..page.start + page.count).map(move |at| (parent, at));
    pages.iter().enumerate().flat_map(of_page)
}
