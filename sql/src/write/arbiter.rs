//! Finds the unique index that `ON CONFLICT (elements) WHERE predicate` means, by the texts that the catalogs show.
//!
//! Invariant: a partial index is chosen only if the statement's predicate has each of its conditions.

use crate::tables::deparse::{self, columns_mut, parse_expression, source_of};
use crate::tables::{Index, Table};
use sqlparser::ast::{self, BinaryOperator, Expr, UnaryOperator};
use std::collections::BTreeSet;
use vivarium_schema::Catalog;
use vivarium_sql_engine::{Error, IndexInference, Result};

/// The index for a target whose names have been checked; `None` if no index can be meant.
pub(super) fn infer<'t>(target: &IndexInference<'_>, catalog: &Catalog, table: &'t Table) -> Result<Option<&'t Index>> {
    let speller = Speller { catalog, table };
    let elements = target.elements.iter().map(|element| speller.spell(&unqualified(element)?));
    let elements: BTreeSet<String> =
        elements.collect::<Option<_>>().ok_or_else(|| Error::unsupported("this expression in ON CONFLICT"))?;
    let has_elements = |index: &&Index| {
        let own = index.elements.iter().map(|element| speller.spell(&parse_expression(&element.text.full)?));
        index.is_unique() && own.collect::<Option<BTreeSet<_>>>().as_ref() == Some(&elements)
    };
    let candidates = Vec::from_iter(table.indexes.iter().filter(has_elements));
    // It finds every conflict that a partial index over the same elements would.
    if let Some(whole) = candidates.iter().find(|index| index.predicate.is_none()) {
        return Ok(Some(*whole));
    }
    if candidates.is_empty() || truth(target.predicate) == Some(true) {
        return Ok(None);
    }
    let given = unqualified(target.predicate).map(|predicate| speller.conditions(&predicate)).unwrap_or_default();
    let own = |index: &Index| Some(speller.conditions(&parse_expression(&index.predicate.as_ref()?.full)?));
    let is_implied = |index: &&Index| own(index).is_some_and(|own| !own.contains(&None) && own.is_subset(&given));
    let mut implied = candidates.into_iter().filter(is_implied);
    // PostgreSQL proves more, such as `a > 0` from `a > 1`.
    let first = implied.next().ok_or_else(|| {
        Error::unsupported("a WHERE in ON CONFLICT that does not repeat the predicate of an index")
            .with_hint("Write the conditions as CREATE INDEX has them, with constants in place of parameters.")
    })?;
    if implied.any(|other| own(other) != own(first)) {
        return Err(Error::unsupported("ON CONFLICT with several partial indexes at once"));
    }
    Ok(Some(first))
}

/// Writes the expressions of a table so that equal ones have one text.
struct Speller<'a> {
    catalog: &'a Catalog,
    table: &'a Table,
}

impl Speller<'_> {
    /// Printing a printed text can move its casts once more, as in PostgreSQL.
    fn spell(&self, expr: &Expr) -> Option<String> {
        let print = |source: String| Some(deparse::of_table(&source, self.catalog, self.table)?.text.full);
        print(source_of(expr)).and_then(print)
    }

    /// The operands of its `AND`s; `None` for one that cannot be spelled.
    fn conditions(&self, predicate: &Expr) -> BTreeSet<Option<String>> {
        let (mut pending, mut conditions) = (vec![predicate], BTreeSet::new());
        while let Some(expr) = pending.pop() {
            match expr {
                Expr::Nested(inner) => pending.push(inner),
                Expr::BinaryOp { left, op: BinaryOperator::And, right } => pending.extend([&**left, &**right]),
                Expr::BinaryOp { left, op: BinaryOperator::Eq, right } if truth(right) == Some(true) => {
                    pending.push(left);
                }
                Expr::BinaryOp { left, op: BinaryOperator::Eq, right } if truth(right) == Some(false) => {
                    conditions.insert(self.spell(&Expr::UnaryOp { op: UnaryOperator::Not, expr: left.clone() }));
                }
                _ => _ = conditions.insert(self.spell(expr)),
            }
        }
        conditions
    }
}

fn truth(expr: &Expr) -> Option<bool> {
    match expr {
        Expr::Nested(inner) => truth(inner),
        Expr::Value(ast::ValueWithSpan { value: ast::Value::Boolean(truth), .. }) => Some(*truth),
        _ => None,
    }
}

/// A copy without the table's name before its columns.
fn unqualified(expr: &Expr) -> Option<Expr> {
    let mut own = parse_expression(&source_of(expr))?;
    for column in columns_mut(&mut own) {
        if let Expr::CompoundIdentifier(path) = column {
            *column = Expr::Identifier(path.pop()?);
        }
    }
    Some(own)
}
