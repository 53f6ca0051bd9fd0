//! The way in: a query is prepared once and executed often; a write binds its parts and evaluates them row by row.

use std::sync::Arc;

use sqlparser::ast;

use crate::{Column, Error, Result, Row, Source, Type, Value};

/// How much a statement may hold for sorts, joins and groups.
pub const MEMORY_BYTES_MAX: usize = 256 << 20;

/// Binds and plans a query. `declared` are the types that the client gave its parameters, `Unknown` where it gave none.
///
/// # Errors
/// Class 42 for what PostgreSQL refuses too, 0A000 for what only the engine lacks.
pub fn prepare(query: &ast::Query, declared: &[Type], source: &dyn Source) -> Result<Prepared> {
    let mut binder = Binder::new(source, declared);
    let query = binder.query(query)?;
    Ok(Prepared { query, parameters: binder.parameters() })
}

/// A query and the types of its parameters. It holds while the tables that it names keep their columns.
#[derive(Clone, Debug)]
pub struct Prepared {
    /// The query.
    pub query: Query,
    /// The types of `$1`, `$2` and so on.
    pub parameters: Vec<Type>,
}

impl Prepared {
    /// Begins to execute with a value of each parameter's type.
    pub fn execute(&self, source: Arc<dyn Source>, parameters: Row) -> Result<Rows> {
        Execution::new(source, parameters).rows(&self.query)
    }
}

/// A planned query.
#[derive(Clone, Debug)]
pub struct Query {
    /// The columns of its rows.
    pub columns: Vec<Column>,
}

/// A bound expression.
#[derive(Clone, Debug)]
pub struct Expression {
    /// The name and type of its result.
    pub column: Column,
}

/// A name and columns that an expression may refer to. Its row holds the columns of all relations, one after another.
#[derive(Clone, Debug)]
pub struct Relation {
    /// The table's name or alias, or `excluded`.
    pub name: String,
    /// Its columns.
    pub columns: Vec<Column>,
}

/// Binds the parts of one statement, which share its parameters.
pub struct Binder<'a>(&'a dyn Source, Vec<Type>);

#[allow(unused_variables)]
impl<'a> Binder<'a> {
    /// Begins a statement; `declared` is as for [`prepare`].
    pub fn new(source: &'a dyn Source, declared: &[Type]) -> Self {
        Self(source, declared.to_vec())
    }

    /// Binds a query.
    pub fn query(&mut self, query: &ast::Query) -> Result<Query> {
        self.0.check()?;
        Err(Error::unsupported("a query"))
    }

    /// Binds the `SELECT` or `VALUES` of an `INSERT`. Its columns are assigned to the first of `targets`; more than those are 42601.
    /// For `VALUES` that hold `DEFAULT` (see [`is_default`]), bind each other cell with [`Binder::assignment`].
    pub fn query_into(&mut self, query: &ast::Query, targets: &[Column]) -> Result<Query> {
        self.query(query)
    }

    /// Binds the rows that an `UPDATE` or a `DELETE` meets: `target` joined with its `FROM` or `USING`, under its `WHERE`.
    /// They hold all columns of the returned relations, hidden ones too; the target is the first. A join may repeat a target's row.
    pub fn matching(
        &mut self,
        target: &ast::TableWithJoins,
        others: &[ast::TableWithJoins],
        condition: Option<&ast::Expr>,
    ) -> Result<(Query, Vec<Relation>)> {
        Err(Error::unsupported("a query"))
    }

    /// Binds an expression of any type.
    pub fn expression(&mut self, expr: &ast::Expr, scope: &[Relation]) -> Result<Expression> {
        Err(Error::unsupported("an expression"))
    }

    /// Binds an expression whose value is assigned to a column. A condition is assigned to a column of type `Bool`.
    pub fn assignment(&mut self, expr: &ast::Expr, scope: &[Relation], target: &Column) -> Result<Expression> {
        self.expression(expr, scope)
    }

    /// Binds a `RETURNING` list.
    pub fn returning(&mut self, items: &[ast::SelectItem], scope: &[Relation]) -> Result<Vec<Expression>> {
        Err(Error::unsupported("an expression"))
    }

    /// Returns the types of the parameters, once all parts are bound. One that nothing gave a type is `text`.
    pub fn parameters(&self) -> Vec<Type> {
        self.1.clone()
    }
}

/// Whether an expression is the keyword `DEFAULT`.
pub fn is_default(expr: &ast::Expr) -> bool {
    matches!(expr, ast::Expr::Identifier(ident) if ident.quote_style.is_none() && ident.value.eq_ignore_ascii_case("default"))
}

/// One run of a statement: its parameters, its memory, and the results of its subqueries.
pub struct Execution(Arc<dyn Source>);

#[allow(unused_variables)]
impl Execution {
    /// Begins a run with [`MEMORY_BYTES_MAX`].
    pub fn new(source: Arc<dyn Source>, parameters: Row) -> Self {
        Self::with_memory(source, parameters, MEMORY_BYTES_MAX)
    }

    /// Begins a run that fails with 53200 when it holds more than so many bytes.
    pub fn with_memory(source: Arc<dyn Source>, parameters: Row, bytes_max: usize) -> Self {
        Self(source)
    }

    /// Begins to compute a query's rows.
    pub fn rows(&self, query: &Query) -> Result<Rows> {
        self.0.check()?;
        Err(Error::unsupported("a query"))
    }

    /// Evaluates an expression over a row of the scope in which it was bound.
    pub fn evaluate(&self, expression: &Expression, row: &[Value]) -> Result<Value> {
        Err(Error::unsupported("an expression"))
    }

    /// Returns the lines of `EXPLAIN`.
    pub fn explain(&self, query: &Query) -> Result<Vec<String>> {
        Err(Error::unsupported("EXPLAIN"))
    }
}

/// The rows of a query, computed as they are asked for. Nothing follows an error.
pub type Rows = Box<dyn Iterator<Item = Result<Row>> + Send>;
