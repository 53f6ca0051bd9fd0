//! Turns syntax trees into plans: resolves names, infers types, and rejects unsupported features.

mod call;
mod coerce;
mod expr;
mod from;
mod group;
mod locking;
mod name;
mod operator;
mod query;
mod scope;
mod search;
mod select;
mod window;
mod write;

pub use coerce::common_type;
pub use expr::check_collation;
pub use name::local_name;
pub use operator::row_fields;
pub use write::is_default;

use std::collections::BTreeSet;

use crate::{
    Column, DataSource, Error, MEMORY_BYTES_MAX, MemoryAccount, NO_MODIFIER, Result, Type, Value, deeper,
    plan::{Expr, Plan},
};
use query::CommonTable;
use scope::{Capture, Scope};

/// How deep expressions and queries may nest. Chains of `AND`, `OR` and `UNION` do not count.
const DEPTH_MAX: usize = 400;
/// The maximum number of operations and columns in a statement, after expanding `*` and `BETWEEN`.
const NODES_MAX: usize = 1_000_000;
/// PostgreSQL's bound on the columns of a result.
const COLUMNS_MAX: usize = 1664;

/// Binds the parts of one statement, which share its parameters. It cannot be reused after an error.
pub struct Binder<'a> {
    source: &'a dyn DataSource,
    parameters: Vec<Type>,
    /// The enclosing `SELECT`s, innermost last.
    scopes: Vec<Scope>,
    /// The captures of each enclosing subquery. The first entry is the statement itself.
    frames: Vec<Vec<Capture>>,
    commons: Vec<CommonTable>,
    /// The number of enclosing subqueries that may run more than once.
    loops: usize,
    depth: usize,
    nodes: usize,
    memory: Option<Box<dyn MemoryAccount>>,
    /// How many calls of volatile functions have been bound.
    volatile_calls: usize,
    /// The names of those functions.
    volatile_names: BTreeSet<String>,
    /// The schema and the name of each table that has been bound.
    tables: BTreeSet<[String; 2]>,
    /// Whether the next `SELECT` is one whose columns nobody reads.
    ignores_columns: bool,
    has_locks: bool,
    ignores_plain_locks: bool,
}

/// An expression and its type. One of type `Unknown` is a literal or a parameter.
#[derive(Clone, Debug)]
struct Typed {
    expr: Expr,
    ty: Type,
    modifier: i32,
    /// It has a `COLLATE` clause, so an enum that clients see as text is compared with it as text.
    is_collated: bool,
}

/// A bound query.
#[derive(Clone)]
struct Bound {
    plan: Plan,
    columns: Vec<Column>,
    /// For each column that is still of type `Unknown`, its literal or parameter.
    untyped: Vec<Option<Expr>>,
    /// For each column of a set operation that has only literals, those. Empty for other queries.
    literals: Vec<Option<Vec<Value>>>,
    /// The tables that the query around it has to lock. The last columns identify their rows, and are hidden.
    unlocked: Vec<crate::plan::LockTarget>,
}

impl<'a> Binder<'a> {
    /// Begins a statement; `declared` is as for [`prepare`](crate::prepare).
    pub fn new(source: &'a dyn DataSource, declared: &[Type]) -> Self {
        let (scopes, frames, commons) = (Vec::new(), vec![Vec::new()], Vec::new());
        Self {
            source,
            parameters: declared.to_vec(),
            scopes,
            frames,
            commons,
            loops: 0,
            depth: 0,
            nodes: 0,
            memory: source.memory(),
            volatile_calls: 0,
            volatile_names: BTreeSet::new(),
            tables: BTreeSet::new(),
            ignores_columns: false,
            has_locks: false,
            ignores_plain_locks: false,
        }
    }

    /// Returns the names of the volatile functions that the parts bound so far call.
    pub fn volatile_functions(&self) -> impl Iterator<Item = &str> {
        self.volatile_names.iter().map(String::as_str)
    }

    /// Returns the schema and the name of each table that the parts bound so far read.
    pub fn tables(&self) -> impl Iterator<Item = &[String; 2]> {
        self.tables.iter()
    }

    /// Returns the parameter types, once all parts are bound. A parameter with no inferred type is `text`.
    pub fn parameters(&self) -> Vec<Type> {
        self.parameters.iter().map(|ty| if *ty == Type::Unknown { Type::Text } else { *ty }).collect()
    }

    /// Ends binding. Returns the estimated memory of the plans, and the account that holds it.
    ///
    /// # Errors
    /// Those of [`MemoryAccount::resize`].
    pub fn into_memory(mut self) -> Result<(usize, Option<Box<dyn MemoryAccount>>)> {
        Ok((self.reserve(self.nodes)?, self.memory))
    }

    fn reserve(&mut self, nodes: usize) -> Result<usize> {
        let bytes = nodes.min(NODES_MAX) * (MEMORY_BYTES_MAX / NODES_MAX);
        self.memory.as_mut().map_or(Ok(()), |memory| memory.resize(bytes)).map(|()| bytes)
    }

    fn nest<T>(&mut self, bind: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        self.count(1)?;
        if self.depth == DEPTH_MAX {
            return Err(Error::too_complex(format!("the statement nests deeper than {DEPTH_MAX} levels")));
        }
        self.depth += 1;
        let bound = deeper(|| bind(self));
        self.depth -= 1;
        bound
    }

    /// Counts nodes, and returns a number that no earlier call has returned.
    fn count(&mut self, nodes: usize) -> Result<usize> {
        if (self.nodes + nodes) >> 10 > self.nodes >> 10 {
            self.source.check()?;
            self.reserve(self.nodes + nodes)?;
        }
        self.nodes += nodes;
        if self.nodes > NODES_MAX { Err(Error::too_complex("the statement is too complex")) } else { Ok(self.nodes) }
    }

    /// Counts a constant by its memory, which may be far more than its text: `1e100000`.
    fn weigh(&mut self, expr: &Expr) -> Result<()> {
        self.count(expr.as_constant().map_or(0, |value| value.size() / (MEMORY_BYTES_MAX / NODES_MAX))).map(drop)
    }

    fn duplicate(&mut self, typed: &Typed) -> Result<Typed> {
        self.count(typed.expr.ops().count()).map(|_| typed.clone())
    }
}

impl Typed {
    fn new(expr: Expr, ty: Type) -> Self {
        Self { expr, ty, modifier: NO_MODIFIER, is_collated: false }
    }

    fn of(expr: Expr, column: &Column) -> Self {
        Self { expr, ty: column.ty, modifier: column.modifier, is_collated: false }
    }

    fn column(&self, name: impl Into<String>) -> Column {
        Column { modifier: self.modifier, ..Column::new(name, self.ty) }
    }
}

/// Rejects the first of `clauses` that is present.
fn refuse<const N: usize>(clauses: [(bool, &str); N]) -> Result<()> {
    clauses.iter().find(|clause| clause.0).map_or(Ok(()), |clause| Err(Error::unsupported(clause.1)))
}
