//! Finds the plain columns that a write fills with values which may derive from encrypted ones.

use super::Action;
use super::insert::{Insert, OnConflict, Rows};
use crate::scan::Schema;
use crate::tables::{Filled, Table};
use std::collections::BTreeSet;
use vivarium_sql_engine::Binder;

impl Action {
    /// The names of those columns. `binder` has bound the statement.
    pub(super) fn exposed_columns(&self, schema: &Schema, table: &Table, binder: &Binder<'_>) -> Vec<String> {
        let has_encrypted = schema.catalog.is_sealed() && encrypted_columns(schema, table).next().is_some();
        if !has_encrypted && !schema.reads_encrypted(binder) {
            return Vec::new();
        }

        let filled = match self {
            Action::Insert(insert) => filled_by_insert(insert, schema, table, binder),
            Action::Update(query, assignments) => {
                let read = schema.encrypted_outputs(query, binder);
                assignments.columns_where(|value| schema.may_be_encrypted(value, binder, &read)).collect()
            }
            Action::Delete(_) => BTreeSet::new(),
        };
        let columns = filled.into_iter().map(|at| &table.columns[at]);
        columns.filter(|column| !schema.is_encrypted(table, column)).map(|column| column.sql.name.clone()).collect()
    }
}

fn filled_by_insert(insert: &Insert, schema: &Schema, table: &Table, binder: &Binder<'_>) -> BTreeSet<usize> {
    let places = match &insert.rows {
        Rows::Query(query) => schema.encrypted_outputs(query, binder),
        Rows::Values(rows) if schema.reads_encrypted(binder) => {
            let may_be_encrypted = |value| schema.may_be_encrypted(value, binder, &BTreeSet::new());
            let values = rows.iter().flat_map(|row| row.iter().enumerate());
            values.filter(|(_, value)| value.as_ref().is_some_and(may_be_encrypted)).map(|(place, _)| place).collect()
        }
        Rows::Values(_) => BTreeSet::new(),
    };
    let mut filled = BTreeSet::from_iter(places.into_iter().map(|place| insert.columns[place]));
    if schema.reads_encrypted(binder) {
        filled.extend(filled_by_defaults(insert, schema, table, binder));
    }

    // The expressions of `DO UPDATE` see the existing row, and then `excluded`.
    if let Some(OnConflict::Update(_, upsert)) = &insert.conflict {
        let excluded =
            encrypted_columns(schema, table).chain(filled.iter().copied()).map(|at| table.columns.len() + at);
        let read = BTreeSet::from_iter(encrypted_columns(schema, table).chain(excluded));
        filled.extend(upsert.assignments.columns_where(|value| schema.may_be_encrypted(value, binder, &read)));
    }
    filled
}

/// The columns that a row omits, and whose default reads a sequence or a setting that the statement may have changed.
fn filled_by_defaults(insert: &Insert, schema: &Schema, table: &Table, binder: &Binder<'_>) -> BTreeSet<usize> {
    let mut columns = BTreeSet::new();
    for (at, default) in &insert.defaults {
        if schema.may_be_encrypted(default, binder, &BTreeSet::new()) {
            columns.insert(*at);
        }
    }
    if schema.may_draw_encrypted(binder) {
        columns.extend((0..table.columns.len()).filter(|at| matches!(table.columns[*at].filled, Filled::Numbered(_))));
    }

    columns.retain(|at| insert.omits(*at));
    columns
}

fn encrypted_columns(schema: &Schema, table: &Table) -> impl Iterator<Item = usize> {
    (0..table.columns.len()).filter(move |at| schema.is_encrypted(table, &table.columns[*at]))
}
