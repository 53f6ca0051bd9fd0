//! `having`: a predicate over the aggregates of a group, or of a record's relatives.
//!
//! As in filters, a comparison with null is unknown, and only true matches.

use super::{CONDITION_STEPS, Test, Truth};
use crate::catalog::Statistic;
use vivarium_storage::{ValueRef, meter};

/// A compiled `having`.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "the fields are described with their variants")]
pub enum Having {
    All(Vec<Having>),
    Any(Vec<Having>),
    Not(Box<Having>),
    /// The number of records.
    Count(Test),
    /// A test on one statistic of the aggregation at this position.
    Aggregation {
        aggregation: usize,
        part: Statistic,
        test: Test,
    },
}

/// A group, as `having` sees it.
pub trait GroupValues {
    /// Its record count.
    fn count(&self) -> i64;
    /// One statistic of an aggregation.
    fn part(&self, aggregation: usize, part: Statistic) -> ValueRef<'_>;
}

impl Having {
    /// Evaluates the predicate for a group.
    pub fn truth(&self, group: &dyn GroupValues) -> Truth {
        meter::charge(CONDITION_STEPS);
        match self {
            Having::All(parts) => parts.iter().fold(Truth::True, |truth, part| truth.and(part.truth(group))),
            Having::Any(parts) => parts.iter().fold(Truth::False, |truth, part| truth.or(part.truth(group))),
            Having::Not(part) => part.truth(group).not(),
            Having::Count(test) => test.truth(ValueRef::Int(group.count())),
            Having::Aggregation { aggregation, part, test } => test.truth(group.part(*aggregation, *part)),
        }
    }
}
