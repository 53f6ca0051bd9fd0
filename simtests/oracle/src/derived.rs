//! What is derived from related records: computed relations, and the statistics of relatives in filters and orders.
//!
//! Everything is evaluated for one record at a time. A test hides a record by leaving it out of its relations.

use crate::aggregate::Column;
use crate::filter::{Quantifier, Where};
use crate::group::Having;
use crate::order::{self, Direction, OrderKey};
use crate::record::{FieldValue, Record};
use crate::scalar::Comparable;

/// The expression of a computed relation.
#[derive(Clone, Debug)]
pub enum Way {
    /// A relation, which may be computed itself.
    Field(String),
    /// `one.other`.
    Chain(Vec<Way>),
    /// `reach(step, least, most)`.
    Reach(Box<Way>, usize, Option<usize>),
    /// `union(…)`.
    Union(Vec<Way>),
    /// `coalesce(…)`.
    Coalesce(Vec<Way>),
    /// With a `where`.
    Keep(Box<Way>, Where),
    /// To one record, with an `orderBy`.
    First(Box<Way>, Vec<OrderKey>),
}

/// What records are sorted by in `relationAggregate`.
#[derive(Clone, Debug)]
pub enum Statistic {
    /// The number of relatives.
    Count,
    /// `sum`, `avg`, `min` or `max`, and a field.
    Of(&'static str, String),
}

impl Way {
    /// A dotted path of relations.
    pub fn path(names: &str) -> Way {
        Way::Chain(names.split('.').map(|name| Way::Field(name.to_owned())).collect())
    }

    /// The records that it leads to, each once.
    pub fn follow<R: Record>(&self, start: R) -> Vec<R> {
        match self {
            Way::Field(name) => match start.field(name) {
                FieldValue::ToMany(targets) => targets,
                one => one.object().into_iter().collect(),
            },
            Way::Chain(steps) => steps.iter().fold(vec![start], |records, step| step.follow_all(&records)),
            Way::Reach(..) => self.depths(start).into_iter().map(|(_, record)| record).collect(),
            Way::Union(parts) => distinct(parts.iter().flat_map(|part| part.follow(start))),
            Way::Coalesce(parts) => parts.iter().flat_map(|part| part.follow(start)).take(1).collect(),
            Way::Keep(way, filter) => way.follow(start).into_iter().filter(|record| filter.matches(*record)).collect(),
            Way::First(way, keys) => {
                order::sort(way.follow(start), keys).into_iter().take(1).map(|(_, record)| record).collect()
            }
        }
    }

    /// The records of a [`Way::Reach`], each with its shortest distance.
    pub fn depths<R: Record>(&self, start: R) -> Vec<(usize, R)> {
        let Way::Reach(step, least, most) = self else { panic!("only reach has depths") };
        let mut met = vec![(0, start)];
        for depth in 1..=most.unwrap_or(usize::MAX) {
            let mut next = step.follow_all(&Vec::from_iter(met.iter().map(|(_, record)| *record)));
            next.retain(|record| met.iter().all(|(_, known)| known.id() != record.id()));
            if next.is_empty() {
                break;
            }
            met.extend(next.into_iter().map(|record| (depth, record)));
        }
        met.retain(|(depth, _)| depth >= least);
        met
    }

    /// Whether the records that it leads to pass the members of a list's filter.
    pub fn satisfies<R: Record>(&self, start: R, quantifiers: &[Quantifier], having: Option<&Having>) -> bool {
        let relatives = self.follow(start);
        quantifiers.iter().all(|quantifier| quantifier.on_relation(&relatives))
            && having.is_none_or(|having| having.evaluate(&relatives) == Some(true))
    }

    /// Sorts records by a statistic of the records that each leads to. Equal ones keep their order.
    pub fn sort<R: Record>(&self, records: &mut [R], statistic: &Statistic, direction: Direction) {
        let value = |record: &R| match statistic {
            Statistic::Count => Some(Comparable::count(self.follow(*record).len())),
            Statistic::Of(function, field) => Column::read(&self.follow(*record), field).comparable(function),
        };
        records.sort_by(|one, other| direction.compare(&value(one), &value(other)));
    }

    fn follow_all<R: Record>(&self, starts: &[R]) -> Vec<R> {
        distinct(starts.iter().flat_map(|start| self.follow(*start)))
    }
}

fn distinct<R: Record>(records: impl Iterator<Item = R>) -> Vec<R> {
    let mut kept: Vec<R> = Vec::new();
    for record in records {
        if kept.iter().all(|known| known.id() != record.id()) {
            kept.push(record);
        }
    }
    kept
}
