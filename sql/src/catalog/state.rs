//! The catalogs that show the state of a session or of the data, and are therefore read anew by each scan.

use super::SystemCatalog;
use super::layout::Rows;
use super::objects::Kind;
use crate::tables::Table;
use std::sync::Arc;
use vivarium_sql_engine::{Result, Value};

/// What a transaction knows beside the schema.
pub trait SessionState {
    /// The names and values of the server's settings.
    fn settings(&self) -> Vec<(String, String)>;

    /// The open cursors.
    fn cursors(&self) -> Vec<Arc<Cursor>>;

    /// The last number that the sequence of a column has given, if it has given one and the role may know it.
    ///
    /// # Errors
    /// Those of a read.
    fn last_value(&self, table: &Table, column: usize) -> Result<Option<i64>>;
}

/// A cursor of `DECLARE`.
#[derive(Debug)]
pub struct Cursor {
    /// Its name.
    pub name: String,
    /// The text that declared it.
    pub statement: Arc<str>,
    /// `WITH HOLD`.
    pub is_holdable: bool,
    /// When it was declared, in microseconds since 1970.
    pub created_micros: i64,
}

/// Adds the rows of a table. Returns false if the table is not one of these.
pub(super) fn fill(catalog: &SystemCatalog, table: &str, state: &dyn SessionState, rows: &mut Rows) -> Result<bool> {
    match table {
        "pg_settings" => {
            for (name, value) in state.settings() {
                rows.add().set("name", name).set("setting", value);
            }
        }
        "pg_cursors" => {
            for cursor in state.cursors() {
                rows.add().set("name", &*cursor.name).set("statement", &*cursor.statement);
                rows.set("is_holdable", cursor.is_holdable)
                    .set("creation_time", Value::Timestamp(cursor.created_micros));
            }
        }
        "pg_sequences" => sequences(catalog, state, rows)?,
        _ => return Ok(false),
    }
    Ok(true)
}

fn sequences(catalog: &SystemCatalog, state: &dyn SessionState, rows: &mut Rows) -> Result<()> {
    for relation in catalog.objects().relations.values() {
        let Kind::Sequence { declared, .. } = &relation.kind else { continue };
        let Some((table, column)) = catalog.numbered_column(relation.oid) else { continue };
        let last_value = state.last_value(table, column)?;
        rows.add().set("schemaname", &*relation.schema).set("sequencename", &*relation.name);
        rows.set("sequenceowner", &*catalog.session_user.name).set("data_type", declared.ty.oid());
        rows.set("start_value", declared.start).set("min_value", declared.min).set("max_value", declared.max);
        rows.set("cache_size", declared.cache).set("last_value", last_value);
    }
    Ok(())
}
