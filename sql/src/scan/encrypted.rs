//! Which columns of a table or of a query hold values that are `@encrypted`, or that may derive from such values.

use super::Schema;
use crate::tables::{Column, Content, Start, Table};
use std::collections::BTreeSet;
use vivarium_sql_engine::{self as engine, Binder, Expression, Query};

impl Schema {
    /// The positions of those columns of a query that may derive from encrypted values. `binder` has bound it.
    pub fn encrypted_outputs(&self, query: &Query, binder: &Binder<'_>) -> BTreeSet<usize> {
        if !self.reads_encrypted(binder) {
            return BTreeSet::new();
        }
        query.columns_derived_from(&|table, at| self.is_encrypted_at(table, at))
    }

    /// Whether an expression may derive from encrypted values: those of tables, or at these positions of its row.
    pub fn may_be_encrypted(&self, expression: &Expression, positions: &BTreeSet<usize>) -> bool {
        expression.may_derive_from(&|table, at| self.is_encrypted_at(table, at), positions)
    }

    /// Whether `binder` has met a table with encrypted columns.
    pub fn reads_encrypted(&self, binder: &Binder<'_>) -> bool {
        let has_encrypted = |table: &Table| table.columns.iter().any(|column| self.is_encrypted(table, column));
        self.catalog.is_sealed() && self.tables_of(binder).any(has_encrypted)
    }

    fn is_encrypted_at(&self, table: &engine::Table, at: usize) -> bool {
        let table = self.tables.table_in(&table.schema, &table.name);
        table.is_some_and(|table| self.is_encrypted(table, &table.columns[at]))
    }

    /// Whether a column shows an encrypted value: of its own record, or of the key that it refers to.
    pub fn is_encrypted(&self, table: &Table, column: &Column) -> bool {
        let catalog = &self.catalog;
        let is_inside_encrypted = match &column.start {
            Start::Field(path) => {
                catalog.collection(table.collection).is_some_and(|collection| collection.is_encrypted_at(catalog, path))
            }
            Start::Id | Start::Linked => false,
        };
        is_inside_encrypted
            || matches!(&column.content, Content::Value(field) if catalog.has_encrypted(std::slice::from_ref(field)))
    }
}
