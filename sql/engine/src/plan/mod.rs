//! Plans: trees of operators, each of which turns rows into rows.
//! Within one `SELECT`, below its `Project`, all rows have the same slots: one for each column that the query mentions
//! and for each value that an operator computes. An operator fills its own, so joins can be taken in any order.

mod composite;
mod condition;
mod expr;
mod joins;
mod lineage;
mod narrow;
mod order;
mod part;
mod point;
mod search;

use std::{
    collections::BTreeSet,
    ops::Deref,
    sync::{Arc, atomic::AtomicUsize},
};

pub(crate) use composite::equated;
pub(crate) use expr::{Constant, Expr, Op, Quantified, Subquery, SubqueryKind, Test};
pub(crate) use joins::{From, Leaf, Planner};
pub use lineage::{Lineage, Marks};
pub(crate) use order::{FETCH_COST, KEY_COST, OPEN_COST};
pub(crate) use point::Point;
pub(crate) use search::{Probe, Search, Term};

use crate::{Order, RowLock, Table, deeper, function::Callee};

/// The assumed rows of a function or a recursion, and of a group.
const COMPUTED_ROWS: f64 = 1000.0;
const GROUP_ROWS: f64 = 10.0;
/// The greatest estimate, which keeps products of estimates finite.
const ROWS_MAX: f64 = 1e30;

type Slots = BTreeSet<usize>;

/// A shared operator.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    node: Option<Arc<Node>>,
    /// About how many rows it returns; at least 1.
    rows: f64,
}

#[derive(Debug)]
pub(crate) enum Node {
    /// The one row of a `SELECT` without `FROM`.
    Unit,
    /// These columns of a table.
    Scan(Arc<Table>, Vec<usize>),
    Values(Arc<[Vec<Expr>]>),
    /// The zipped rows of set-returning functions, each followed by its row number.
    Functions(Vec<Invocation>),
    /// The rows from the last step of a recursive query, as an array of arrays.
    Working(Expr),
    /// A query with the values that it captures.
    Nested(Plan, Vec<Expr>),
    Common(Arc<Common>),
    /// Moves columns of its input to slots, and may set one more slot to true.
    Place(Plan, Arc<[(usize, usize)]>, Option<usize>),
    Join(Arc<Join>),
    Search(Arc<Search>),
    Filter(Plan, Arc<[Expr]>),
    Aggregate(Plan, Aggregation),
    Window(Plan, Vec<Window>),
    /// Repeats each row for the rows of the functions in a select list.
    Expand(Plan, Arc<[Invocation]>),
    /// Computes columns from an input with the given number of slots.
    Project(Plan, usize, Arc<[Expr]>),
    /// A `Project` of at most one row, which a unique key finds.
    Point(Arc<Point>),
    Sort(Plan, Vec<Order>),
    /// Keeps the first row for each value of these columns.
    Distinct(Plan, Arc<[usize]>),
    /// Locks the rows of tables that its input has the ids of. It drops the rows that it skips.
    Lock(Plan, Locking),
    Limit(Plan, Limit),
    Append(Plan, Plan),
    /// Keeps the rows of the first input that match a row of the second, one for one.
    Intersect(Plan, Plan),
    /// Keeps the rows of the first input that have no such match.
    Except(Plan, Plan),
    Recursive(Arc<Recursive>),
}

/// A `WITH` query.
#[derive(Debug)]
pub(crate) struct Common {
    pub id: usize,
    pub name: String,
    pub plan: Plan,
    /// How many times it may be read. If more than once, the executor caches its rows.
    pub reads: AtomicUsize,
}

#[derive(Clone, Debug)]
pub(crate) struct Join {
    pub left: Plan,
    pub right: Plan,
    pub kind: JoinKind,
    /// The slots that `right` fills.
    pub slots: Vec<usize>,
    /// Expressions over the left row that must equal `right_keys`.
    pub left_keys: Vec<Expr>,
    pub right_keys: Vec<Expr>,
    /// Further conditions that a pair must satisfy.
    pub conditions: Vec<Expr>,
    pub method: JoinMethod,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum JoinKind {
    Inner,
    Left,
    Full,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum JoinMethod {
    /// Reads the right side once, into a hash table.
    Hash,
    /// Looks up the values of its first `keys` keys, which are columns of the right side, in batches. Beyond `cost_max`
    /// it changes to a hash join.
    Index { keys: usize, cost_max: u64 },
    /// Runs the right side for each left row.
    Lateral,
}

/// A call whose result goes to a slot.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Invocation {
    pub callee: Arc<Callee>,
    pub args: Vec<Expr>,
    pub slot: usize,
}

/// A group's row is its first input row, with the keys and the aggregates in their slots.
#[derive(Debug)]
pub(crate) struct Aggregation {
    pub keys: Vec<Expr>,
    /// The grouping sets, as positions in `keys`. A plain `GROUP BY` has one.
    pub sets: Vec<Vec<usize>>,
    /// The slot of the set's number. Those of the keys follow it.
    pub slot: usize,
    pub aggregates: Vec<Aggregate>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Aggregate {
    /// Its operands are followed by the keys of `order`.
    pub call: Invocation,
    pub distinct: bool,
    pub order: Vec<Order>,
    pub filter: Option<Expr>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Window {
    pub function: Aggregate,
    /// The keys of `PARTITION BY`, then those of `ORDER BY`.
    pub keys: Vec<Expr>,
    pub partition_keys: usize,
    /// How all of `keys` sort.
    pub order: Vec<Order>,
    pub unit: FrameUnit,
    pub start: FrameBound,
    pub end: FrameBound,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum FrameUnit {
    Rows,
    Range,
    Groups,
}

/// An offset counts rows or groups. For `RANGE` it is the key's value at the bound, computed from the current row.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum FrameBound {
    Unbounded,
    Current,
    Preceding(Expr),
    Following(Expr),
}

#[derive(Debug)]
pub(crate) struct Limit {
    pub count: Option<Expr>,
    pub offset: Option<Expr>,
    /// For `WITH TIES`: the columns in which further rows must equal the last.
    pub ties: Option<Vec<usize>>,
}

#[derive(Debug)]
pub(crate) struct Locking {
    pub targets: Vec<LockTarget>,
    /// How many rows beyond a limit it reads at first, because some may be skipped.
    pub spare_rows: usize,
}

#[derive(Clone, Debug)]
pub(crate) struct LockTarget {
    pub table: Arc<Table>,
    /// The columns of the input that identify the table's rows.
    pub columns: std::ops::Range<usize>,
    pub lock: RowLock,
}

#[derive(Debug)]
pub(crate) struct Recursive {
    pub anchor: Plan,
    /// Runs on a row whose one slot is the working table.
    pub step: Plan,
    pub distinct: bool,
}

impl Node {
    pub fn plan(self) -> Plan {
        let rows = self.rows();
        Plan { node: Some(Arc::new(self)), rows: 1.0 }.estimated(rows)
    }

    /// Estimates its rows from those of its inputs. The planner knows better for scans, filters and joins.
    fn rows(&self) -> f64 {
        match self {
            Node::Unit | Node::Scan(..) | Node::Point(_) => 1.0,
            Node::Values(rows) => rows.len() as f64,
            Node::Functions(_) | Node::Recursive(_) => COMPUTED_ROWS,
            Node::Working(_) => GROUP_ROWS,
            Node::Common(common) => common.plan.rows,
            Node::Join(join) => join.left.rows,
            Node::Search(search) => search.input.rows,
            Node::Filter(input, conditions) => input.rows * conditions.iter().map(condition::share).product::<f64>(),
            Node::Aggregate(_, aggregation) if aggregation.keys.is_empty() => 1.0,
            Node::Aggregate(input, _) => input.rows / GROUP_ROWS,
            Node::Expand(input, _) => input.rows * GROUP_ROWS,
            Node::Limit(input, limit) => {
                let count = limit.count.as_ref().and_then(|count| count.as_constant()?.as_int().ok());
                count.map_or(input.rows, |count| input.rows.min(count as f64))
            }
            // Few rows are locked at once, and the rest of the statement should look up only theirs.
            Node::Lock(input, _) => input.rows.min(GROUP_ROWS),
            Node::Append(first, second) => first.rows + second.rows,
            Node::Nested(input, _)
            | Node::Place(input, ..)
            | Node::Window(input, _)
            | Node::Project(input, ..)
            | Node::Sort(input, _)
            | Node::Distinct(input, _)
            | Node::Intersect(input, _)
            | Node::Except(input, _) => input.rows,
        }
    }

    /// Whether a relation in `FROM` may read values of a query around it.
    fn is_correlated(&self) -> bool {
        match self {
            Node::Nested(_, captured) => captured.iter().any(Expr::is_correlated),
            Node::Functions(calls) => calls.iter().flat_map(|call| &call.args).any(Expr::is_correlated),
            _ => true,
        }
    }
}

impl Join {
    /// Returns the slots in which it looks up keys.
    pub fn looked_up(&self) -> Vec<usize> {
        let JoinMethod::Index { keys, .. } = self.method else { return Vec::new() };
        self.right_keys[..keys].iter().filter_map(Expr::as_column).collect()
    }
}

impl Plan {
    pub fn filtered(self, conditions: Vec<Expr>) -> Plan {
        if conditions.is_empty() { self } else { Node::Filter(self, conditions.into()).plan() }
    }

    fn estimated(mut self, rows: f64) -> Plan {
        self.rows = rows.clamp(1.0, ROWS_MAX);
        self
    }
}

impl Deref for Plan {
    type Target = Node;

    fn deref(&self) -> &Node {
        self.node.as_ref().expect("only dropping empties a plan")
    }
}

impl Drop for Plan {
    /// A long `WITH` or `UNION` makes a tree that is deeper than a thread's stack.
    fn drop(&mut self) {
        deeper(|| drop(self.node.take()));
    }
}
