//! Which columns of a table or of a query hold values that are `@encrypted`, or that may derive from such values.
//!
//! Invariant: no statement puts such a value into a setting, a sequence or an advisory lock, so none is read from there.

use super::Schema;
use crate::tables::{Column, Content, Start, Table};
use sqlparser::ast;
use std::collections::BTreeSet;
use vivarium_schema::Catalog;
use vivarium_schema::catalog::{Field, FieldKind};
use vivarium_sql_engine::{Binder, Error, Lineage, Marks, Query, Result, SqlState};

impl Marks for Schema {
    fn has_column(&self, schema: &str, table: &str, position: usize) -> bool {
        let Some(table) = self.tables.table_in(schema, table) else { return false };
        table.columns.get(position).is_some_and(|column| self.is_encrypted(table, column))
    }
}

impl Schema {
    /// Binds a query whose rows go to the client.
    ///
    /// # Errors
    /// Those of [`Binder::query`] and [`Schema::follow_encrypted`].
    pub fn bind_query(&self, query: &ast::Query, binder: &mut Binder<'_>) -> Result<Query> {
        let query = binder.query(query)?;
        if binder.volatile_functions().next().is_some() {
            self.encrypted_outputs(&query, binder)?;
        }
        Ok(query)
    }

    /// The positions of those columns of a query that may derive from encrypted values. `binder` has bound it.
    ///
    /// # Errors
    /// Those of [`Schema::follow_encrypted`].
    pub fn encrypted_outputs(&self, query: &Query, binder: &Binder<'_>) -> Result<BTreeSet<usize>> {
        if !self.reads_encrypted(binder) {
            return Ok(BTreeSet::new());
        }
        self.follow_encrypted(|lineage| Ok(lineage.marked_columns(query)))
    }

    /// Calls `follow` with a lineage in which the encrypted columns are marked.
    ///
    /// # Errors
    /// Those of `follow`, and 0A000 if a part that it has followed passes an encrypted value to a function that keeps it.
    pub fn follow_encrypted<T>(&self, follow: impl FnOnce(&mut Lineage<'_>) -> Result<T>) -> Result<T> {
        let mut lineage = Lineage::new(self);
        let found = follow(&mut lineage)?;

        let Some((function, place)) = lineage.receivers().find_map(|name| Some((name, storage_of(name)?))) else {
            return Ok(found);
        };
        let message = format!("{function} would put an encrypted value into {place}, which is not encrypted");
        Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message)
            .with_hint("If the value may be stored in plaintext, read it in your client and pass it as a parameter."))
    }

    /// Whether `binder` has met a table with encrypted columns.
    pub fn reads_encrypted(&self, binder: &Binder<'_>) -> bool {
        self.catalog.is_sealed() && self.tables_of(binder).any(|table| !self.encrypted_columns(table).is_empty())
    }

    /// The positions of the columns of a table that show encrypted values.
    pub fn encrypted_columns(&self, table: &Table) -> BTreeSet<usize> {
        (0..table.columns.len()).filter(|at| self.is_encrypted(table, &table.columns[*at])).collect()
    }

    /// The positions of the columns of a table that encrypt all that is written to them. A list of embedded values
    /// with one plain member is not among them.
    pub fn wholly_encrypted_columns(&self, table: &Table) -> BTreeSet<usize> {
        let is_whole = |column: &Column| {
            self.is_inside_encrypted(table, column)
                || matches!(&column.content, Content::Value(field) if is_wholly_encrypted(&self.catalog, field))
        };
        (0..table.columns.len()).filter(|at| is_whole(&table.columns[*at])).collect()
    }

    /// Whether a column shows an encrypted value: of its own record, or of the key that it refers to.
    fn is_encrypted(&self, table: &Table, column: &Column) -> bool {
        let catalog = &self.catalog;
        self.is_inside_encrypted(table, column)
            || matches!(&column.content, Content::Value(field) if catalog.has_encrypted(std::slice::from_ref(field)))
    }

    fn is_inside_encrypted(&self, table: &Table, column: &Column) -> bool {
        let catalog = &self.catalog;
        match &column.start {
            Start::Field(path) => {
                catalog.collection(table.collection).is_some_and(|collection| collection.is_encrypted_at(catalog, path))
            }
            Start::Id | Start::Linked => false,
        }
    }
}

fn is_wholly_encrypted(catalog: &Catalog, field: &Field) -> bool {
    match field.kind {
        FieldKind::Embedded(id) if !field.encrypted => {
            catalog.embedded(id).is_some_and(|it| it.fields.iter().all(|member| is_wholly_encrypted(catalog, member)))
        }
        _ => field.encrypted,
    }
}

/// Where a function keeps its arguments beyond the statement, if it does.
fn storage_of(function: &str) -> Option<&'static str> {
    match function {
        "set_config" => Some("a setting"),
        "setval" => Some("a sequence"),
        _ => function.contains("advisory").then_some("the key of a lock"),
    }
}
