//! What the engine asks of a source that can aggregate the rows of a table itself.

use crate::{Filter, Row, Value};

/// A request for groups of rows. Unlike a scan, it must be answered exactly or not at all.
#[derive(Clone, Debug)]
pub struct Summary {
    /// The rows to aggregate.
    pub filter: Option<Filter>,
    /// The columns in which the rows of a group are identical. Rows with the same keys may form several groups.
    pub keys: Vec<usize>,
    /// What to compute for each group.
    pub measures: Vec<Measure>,
    /// The most groups that the engine has reserved memory for.
    pub groups_max: usize,
}

/// An aggregate of a group's rows, or of the values of a column that are not null.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are self-explanatory")]
pub enum Measure {
    Rows,
    Count(usize),
    Sum(usize),
    Least(usize),
    Greatest(usize),
}

/// The answer to a [`Summary`].
pub enum Summarized {
    /// None of them is empty.
    Groups(Vec<GroupSummary>),
    /// There are more than [`Summary::groups_max`].
    TooMany,
    /// The engine has to scan.
    Unsupported,
}

/// One group.
pub struct GroupSummary {
    /// The values of [`Summary::keys`].
    pub keys: Row,
    /// For each measure, the number of its rows or values, and its sum or extreme. That is null if it has none.
    pub measures: Vec<(i64, Value)>,
}
