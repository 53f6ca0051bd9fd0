//! Which columns of a table or of a query hold values that are `@encrypted`, or that may derive from such values.

use super::Schema;
use crate::tables::{Column, Content, Start, Table};
use std::collections::BTreeSet;
use vivarium_sql_engine::{self as engine, Binder, Expression, Marks, Query};

/// Where one statement can read encrypted values. It may put one into a setting, a sequence or the key of an advisory
/// lock, and read it from there.
struct EncryptedSources<'a> {
    schema: &'a Schema,
    changes_settings: bool,
    changes_sequences: bool,
    takes_advisory_locks: bool,
}

impl<'a> EncryptedSources<'a> {
    fn new(schema: &'a Schema, binder: &Binder<'_>) -> EncryptedSources<'a> {
        EncryptedSources {
            schema,
            changes_settings: binder.volatile_functions().any(|name| name == "set_config"),
            changes_sequences: binder.volatile_functions().any(|name| name == "setval"),
            takes_advisory_locks: binder.volatile_functions().any(|name| name.contains("advisory")),
        }
    }
}

impl Marks for EncryptedSources<'_> {
    fn has_column(&self, table: &engine::Table, position: usize) -> bool {
        match self.schema.tables.table_in(&table.schema, &table.name) {
            Some(table) => self.schema.is_encrypted(table, &table.columns[position]),
            // Catalogs show all of them.
            None => self.changes_settings || self.changes_sequences || self.takes_advisory_locks,
        }
    }

    fn has_function(&self, name: &str) -> bool {
        match name {
            "current_setting" => self.changes_settings,
            "currval" | "lastval" | "nextval" => self.changes_sequences,
            _ => false,
        }
    }
}

impl Schema {
    /// The positions of those columns of a query that may derive from encrypted values. `binder` has bound it.
    pub fn encrypted_outputs(&self, query: &Query, binder: &Binder<'_>) -> BTreeSet<usize> {
        if !self.reads_encrypted(binder) {
            return BTreeSet::new();
        }
        query.columns_derived_from(&EncryptedSources::new(self, binder))
    }

    /// Whether an expression may derive from encrypted values: those of tables, or at these positions of its row.
    pub fn may_be_encrypted(&self, expression: &Expression, binder: &Binder<'_>, positions: &BTreeSet<usize>) -> bool {
        expression.may_derive_from(&EncryptedSources::new(self, binder), positions)
    }

    /// Whether a number that the statement draws from a sequence may derive from encrypted values.
    pub fn may_draw_encrypted(&self, binder: &Binder<'_>) -> bool {
        EncryptedSources::new(self, binder).changes_sequences
    }

    /// Whether `binder` has met a table with encrypted columns.
    pub fn reads_encrypted(&self, binder: &Binder<'_>) -> bool {
        let has_encrypted = |table: &Table| table.columns.iter().any(|column| self.is_encrypted(table, column));
        self.catalog.is_sealed() && self.tables_of(binder).any(has_encrypted)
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
