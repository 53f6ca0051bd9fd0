//! The `SET` of an `UPDATE` or of `ON CONFLICT DO UPDATE`.

use super::Cells;
use super::bind::{always_generated, bind_text, column_name, is_always_generated, positions};
use crate::tables::{Filled, Table};
use sqlparser::ast::{self, AssignmentTarget, Expr};
use std::collections::BTreeSet;
use std::slice;
use vivarium_sql_engine::{
    Binder, Error, Execution, Expression, Lineage, Relation, Result, Value, is_default, row_fields,
};

/// The new values of some columns.
pub(super) struct Assignments(Vec<Assignment>);

enum Assignment {
    /// The position of a column, and its value; `None` is null.
    Column(usize, Option<Expression>),
    /// The positions of columns, and a record of their values. Null stands for a subquery that has found no row.
    Row(Vec<usize>, Expression),
}

impl Assignments {
    pub fn bind(
        given: &[ast::Assignment],
        table: &Table,
        scope: &[Relation],
        binder: &mut Binder<'_>,
    ) -> Result<Assignments> {
        if table.links.is_some() {
            return Err(Error::unsupported("updating a link table").with_hint("Delete the row, and insert another."));
        }
        let names = given.iter().flat_map(|each| names_of(&each.target)).map(column_name);
        let mut columns = positions(table, names.collect::<Result<Vec<_>>>()?)?.into_iter();
        let mut bound = Vec::with_capacity(given.len());
        for ast::Assignment { target, value } in given {
            let own = columns.by_ref().take(names_of(target).len());
            let values = match (target, value) {
                (AssignmentTarget::ColumnName(_), _) => vec![value],
                (_, Expr::Subquery(query)) => {
                    bound.push(Assignment::of_subquery(own.collect(), query, table, scope, binder)?);
                    continue;
                }
                _ => row_fields(value)?.ok_or_else(|| {
                    Error::unsupported("this value for a list of columns").with_hint("Assign a subquery or ROW(...).")
                })?,
            };
            if values.len() != names_of(target).len() {
                return Err(Error::syntax("number of columns does not match number of values"));
            }
            for (at, value) in own.zip(values) {
                bound.push(Assignment::of_column(at, value, table, scope, binder)?);
            }
        }
        // PostgreSQL computes them in the order of the table, which `currval` can tell.
        bound.sort_by_key(|each| each.columns().iter().min().copied());
        Ok(Assignments(bound))
    }

    /// The positions of the columns that it sets.
    pub fn columns(&self) -> impl Iterator<Item = usize> {
        self.0.iter().flat_map(Assignment::columns).copied()
    }

    pub fn expressions(&self) -> impl Iterator<Item = &Expression> {
        self.0.iter().filter_map(Assignment::expression)
    }

    /// The positions of the columns that get marked values, if the positions `read` of a row are marked.
    /// What stays in its own place does not count.
    pub fn marked_columns(&self, lineage: &mut Lineage<'_>, read: &BTreeSet<usize>) -> BTreeSet<usize> {
        let mut marked = BTreeSet::new();
        for assignment in &self.0 {
            for (field, column) in assignment.columns().iter().enumerate() {
                let is_marked = match assignment {
                    Assignment::Column(_, value) => value.as_ref().is_some_and(|value| {
                        lineage.is_marked(value, read) && !lineage.only_edits(value, *column, read)
                    }),
                    Assignment::Row(_, record) => lineage.is_field_marked(record, field, read),
                };
                marked.extend(is_marked.then_some(*column));
            }
        }
        marked
    }

    pub fn evaluate(&self, table: &Table, execution: &Execution, row: &[Value]) -> Result<Cells> {
        let mut cells = vec![None; table.columns.len()];
        for each in &self.0 {
            match each {
                Assignment::Column(at, None) => cells[*at] = Some(Value::Null),
                Assignment::Column(at, Some(value)) => cells[*at] = Some(execution.evaluate(value, row)?),
                Assignment::Row(columns, record) => {
                    let values = match execution.evaluate(record, row)? {
                        Value::Record(record) => record.values.clone(),
                        _ => vec![Value::Null; columns.len()],
                    };
                    columns.iter().zip(values).for_each(|(at, value)| cells[*at] = Some(value));
                }
            }
        }
        Ok(cells)
    }
}

impl Assignment {
    fn columns(&self) -> &[usize] {
        match self {
            Assignment::Column(at, _) => slice::from_ref(at),
            Assignment::Row(columns, _) => columns,
        }
    }

    fn expression(&self) -> Option<&Expression> {
        match self {
            Assignment::Column(_, value) => value.as_ref(),
            Assignment::Row(_, record) => Some(record),
        }
    }

    fn of_column(at: usize, value: &Expr, table: &Table, scope: &[Relation], binder: &mut Binder<'_>) -> Result<Self> {
        let column = &table.columns[at];
        let expression = match (&column.insert_default, &column.filled) {
            _ if !is_default(value) => {
                refuse_always_generated(table, at)?;
                Some(binder.assignment(value, scope, &column.sql)?)
            }
            (Some(text), _) | (_, Filled::Default(text)) => Some(bind_text(text, &column.sql, binder)?),
            (None, Filled::Not) => None,
            _ => return Err(Error::unsupported(format_args!("setting column \"{}\" to DEFAULT", column.sql.name))),
        };
        Ok(Assignment::Column(at, expression))
    }

    fn of_subquery(
        columns: Vec<usize>,
        query: &ast::Query,
        table: &Table,
        scope: &[Relation],
        binder: &mut Binder<'_>,
    ) -> Result<Self> {
        columns.iter().try_for_each(|at| refuse_always_generated(table, *at))?;
        let targets = Vec::from_iter(columns.iter().map(|at| table.columns[*at].sql.clone()));
        Ok(Assignment::Row(columns, binder.row_assignment(query, scope, &targets)?))
    }
}

fn names_of(target: &AssignmentTarget) -> &[ast::ObjectName] {
    match target {
        AssignmentTarget::ColumnName(name) => slice::from_ref(name),
        AssignmentTarget::Tuple(names) => names,
    }
}

fn refuse_always_generated(table: &Table, at: usize) -> Result<()> {
    if !is_always_generated(table, at) {
        return Ok(());
    }
    Err(always_generated(format!("column \"{}\" can only be updated to DEFAULT", table.columns[at].sql.name)))
}
