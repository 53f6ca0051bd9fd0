//! `HAVING`: a predicate over the aggregates of a group.
//!
//! As in filters, a comparison with null is unknown, and only groups for which the predicate is true are returned.

use crate::filter::{Test, Truth};
use vivarium_storage::ValueRef;

/// A compiled `having`.
#[derive(Debug)]
pub(crate) enum Having {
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

/// The statistic that is compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Statistic {
    Sum,
    Average,
    Min,
    Max,
}

/// A group, as `having` sees it.
pub(crate) trait GroupValues {
    /// Its record count.
    fn count(&self) -> i64;
    /// One statistic of an aggregation.
    fn part(&self, aggregation: usize, part: Statistic) -> ValueRef<'_>;
}

impl Having {
    /// Evaluates the predicate for a group.
    pub(crate) fn truth(&self, group: &impl GroupValues) -> Truth {
        match self {
            Having::All(parts) => parts.iter().fold(Truth::True, |truth, part| truth.and(part.truth(group))),
            Having::Any(parts) => parts.iter().fold(Truth::False, |truth, part| truth.or(part.truth(group))),
            Having::Not(part) => part.truth(group).not(),
            Having::Count(test) => test.truth(ValueRef::Int(group.count())),
            Having::Aggregation { aggregation, part, test } => test.truth(group.part(*aggregation, *part)),
        }
    }
}
