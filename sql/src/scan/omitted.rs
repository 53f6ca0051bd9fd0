//! Fails a read that would omit data. `pg_dump` turns `row_security` off, so that it gets all data or an error.

use super::TableSource;
use crate::tables::Table;
use vivarium_schema::Catalog;
use vivarium_schema::catalog::{Field, FieldKind};
use vivarium_sql_engine::{Error, Result, SqlState};

impl TableSource {
    /// With `row_security` off, fails if rules hide rows of a table, or if an admin does not see all of its values.
    pub(super) fn check_row_security(&self, table: &Table) -> Result<()> {
        if self.context.settings().has_row_security() {
            return Ok(());
        }
        if self.with(|open| Ok(open.may_hide(table.collection)))? {
            let message = format!("query would be affected by row-level security policy for table \"{}\"", table.name);
            return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message)
                .with_hint("Use a key whose rules have no condition, or set row_security to on."));
        }

        // A role does not learn what is hidden from it.
        let catalog = &self.schema.catalog;
        let collection =
            catalog.collection(table.collection).filter(|_| !catalog.is_restricted && table.links.is_none());
        let hidden = collection.map(|each| hidden_fields(catalog, &each.name, &each.fields)).unwrap_or_default();
        if hidden.is_empty() {
            return Ok(());
        }
        let message = format!("table \"{}\" omits the values of @hidden fields: {}", table.name, hidden.join(", "));
        Err(omission(message, "Remove @hidden from these fields"))
    }

    /// With `row_security` off, fails if an admin's list of tables omits a collection.
    pub(super) fn check_list_of_tables(&self) -> Result<()> {
        let catalog = &self.schema.catalog;
        if self.context.settings().has_row_security() || catalog.is_restricted {
            return Ok(());
        }

        let unlisted = catalog.collections.iter().filter(|each| !each.operations.list);
        let names = Vec::from_iter(unlisted.map(|each| each.name.as_str()));
        if names.is_empty() {
            return Ok(());
        }
        let message = format!("the list of tables omits collections without LIST: {}", names.join(", "));
        Err(omission(message, "Add LIST to their operations"))
    }
}

/// The `@hidden` fields of a type and of its embedded values that hold data of their own, as `Type.field`.
fn hidden_fields(catalog: &Catalog, type_name: &str, fields: &[Field]) -> Vec<String> {
    let mut names = Vec::new();
    for field in fields.iter().filter(|field| field.computed.is_none() && !field.is_by_value()) {
        if field.hidden && !is_shown_elsewhere(catalog, field) {
            names.push(format!("{type_name}.{}", field.name));
        } else if let FieldKind::Embedded(id) = field.kind
            && let Some(embedded) = catalog.embedded(id)
        {
            names.extend(hidden_fields(catalog, &embedded.name, &embedded.fields));
        }
    }
    names
}

/// Whether a field is a relation whose links appear in the table of its other side, or in a link table.
fn is_shown_elsewhere(catalog: &Catalog, field: &Field) -> bool {
    match field.kind {
        FieldKind::OneToOne { .. } | FieldKind::OneToMany { .. } => true,
        FieldKind::ManyToMany { target, inverse: Some(inverse), .. } => {
            catalog.collection(target).and_then(|other| other.field(inverse)).is_some_and(|other| !other.hidden)
        }
        _ => false,
    }
}

fn omission(message: String, edit: &str) -> Error {
    Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message)
        .with_detail("With row_security off, as in pg_dump, a query returns all data or fails.")
        .with_hint(format!(
            "{edit}, or use `vivarium backup`, which keeps everything. To dump only what SQL shows, run pg_dump with \
             --enable-row-security."
        ))
}
