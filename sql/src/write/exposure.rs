//! Rejects a write that fills a plain column with values which may derive from encrypted ones.

use super::insert::{Insert, OnConflict, Rows};
use super::{Action, Write};
use crate::scan::Schema;
use std::collections::BTreeSet;
use vivarium_sql_engine::{Error, Lineage, Object, Result, SqlState};

impl Write {
    /// Follows all its expressions, and returns the positions in `RETURNING` that derive from no encrypted value.
    ///
    /// # Errors
    /// 0A000 if it would store such a value in plaintext.
    pub(super) fn check_exposure(&self, schema: &Schema, lineage: &mut Lineage<'_>) -> Result<BTreeSet<usize>> {
        let table = schema.table(&self.table)?;
        let encrypted = schema.encrypted_columns(table);
        let safe = schema.wholly_encrypted_columns(table);
        let (read, filled) = match &self.action {
            Action::Insert(insert) => {
                (encrypted.clone(), filled_by_insert(insert, table.columns.len(), &encrypted, &safe, lineage))
            }
            Action::Update(query, assignments) => {
                let read = lineage.marked_columns(query);
                let filled = assignments.marked_columns(lineage, &read);
                (read, filled)
            }
            Action::Delete(query) => (lineage.marked_columns(query), BTreeSet::new()),
        };

        if let Some(at) = filled.difference(&safe).next() {
            return Err(exposure(&table.name, &table.columns[*at].sql.name, encrypted.contains(at)));
        }

        let returned = self.returning.iter().flatten().enumerate();
        Ok(returned.filter(|(_, value)| !lineage.is_marked(value, &read)).map(|(at, _)| at).collect())
    }
}

/// The positions of the columns that get marked values. The table has `width` columns, of which the `safe` ones are
/// wholly encrypted.
fn filled_by_insert(
    insert: &Insert,
    width: usize,
    encrypted: &BTreeSet<usize>,
    safe: &BTreeSet<usize>,
    lineage: &mut Lineage<'_>,
) -> BTreeSet<usize> {
    let places = match &insert.rows {
        Rows::Query(query) => lineage.marked_columns(query),
        Rows::Values(rows) => {
            let values = rows.iter().flat_map(|row| row.iter().enumerate());
            values
                .filter(|(_, value)| value.as_ref().is_some_and(|value| lineage.is_marked(value, &BTreeSet::new())))
                .map(|(place, _)| place)
                .collect()
        }
    };
    let mut filled = BTreeSet::from_iter(places.into_iter().map(|place| insert.columns[place]));

    // The expressions of `DO UPDATE` see the existing row, and then `excluded`.
    if let Some(OnConflict::Update(_, upsert)) = &insert.conflict {
        // Any other column of `excluded` has no marked value, or it is in `filled` already.
        let read = BTreeSet::from_iter(encrypted.iter().copied().chain(safe.iter().map(|at| width + at)));
        filled.extend(upsert.assignments.marked_columns(lineage, &read));
        if let Some(condition) = &upsert.condition {
            // It fills no column, but may call a function that stores a value.
            lineage.is_marked(condition, &read);
        }
    }
    filled
}

fn exposure(table: &str, column: &str, is_partly_encrypted: bool) -> Error {
    let message = format!("column \"{column}\" of relation \"{table}\" would store encrypted values in plaintext");
    let detail = if is_partly_encrypted {
        "The statement computes it from an encrypted column, and only some members of its elements are encrypted."
    } else {
        "The statement computes it from an encrypted column."
    };
    Error::new(SqlState::FEATURE_NOT_SUPPORTED, message)
        .with_detail(detail)
        .with_hint(
            "Add @encrypted to its field in the schema, or read the values in your client and pass them as parameters.",
        )
        .with_name(Object::Table, table)
        .with_name(Object::Column, column)
}
