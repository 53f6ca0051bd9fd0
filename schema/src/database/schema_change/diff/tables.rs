//! Compares the SQL and REST names of the types and fields in both catalogs.

use super::{Differ, Safety};
use crate::catalog::{Collection, Field};

impl Differ<'_> {
    pub(super) fn sql_schemas(&mut self) {
        let (previous, next) = (self.previous, self.next);
        for (from, other, verb) in [(previous, next, "Removes"), (next, previous, "Adds")] {
            for name in from.sql_schemas.iter().filter(|name| !other.sql_schemas.contains(name)) {
                self.add("schema", Safety::Safe, format!("{verb} the SQL schema {name}."));
            }
        }
    }

    pub(super) fn table(&mut self, known: &Collection, collection: &Collection) {
        let name = |each: &Collection| each.table.as_ref().and_then(|table| table.name.clone());
        if name(known) != name(collection) {
            self.add(
                &collection.name,
                Safety::Breaking,
                "Changes @table(name:): SQL that references the table has to change.",
            );
        }
        if known.table_schema() != collection.table_schema() {
            let text = "Changes @table(schema:): SQL that references the table has to change.";
            self.add(&collection.name, Safety::Breaking, text);
        }
        if known.index_mappings != collection.index_mappings {
            self.add(&collection.name, Safety::Safe, "Changes how SQL lists its keys and indexes.");
        }
        if known.constraint_comments() != collection.constraint_comments() {
            self.add(&collection.name, Safety::Safe, "Changes the comments on its constraints.");
        }
        if known.has_disabled_keys() != collection.has_disabled_keys() {
            let verb = if collection.has_disabled_keys() { "Disables" } else { "Enables" };
            self.add(&collection.name, Safety::Safe, format!("{verb} its foreign keys in SQL."));
        }
        let key = |each: &Collection| {
            let names = each.table_key()?.iter().filter_map(|id| each.field(*id));
            Some(Vec::from_iter(names.map(|field| field.name.clone())))
        };
        // A rename keeps the IDs, and a conversion the names.
        if known.table_key() != collection.table_key() && key(known) != key(collection) {
            let text = "Changes the primary key: in SQL, references to the table hold other values.";
            self.add(&collection.name, Safety::Breaking, text);
        }
    }

    pub(super) fn column(&mut self, coordinate: &str, old: &Field, field: &Field) {
        let [before, after] = [old, field].map(|each| each.column.as_deref().cloned().unwrap_or_default());
        if (&before.names, &before.link_table) != (&after.names, &after.link_table) {
            self.add(coordinate, Safety::Breaking, "Changes its name in SQL: statements that use it have to change.");
        } else if after.column_type.is_some_and(|ty| ty.narrows(&after.modifiers, old)) {
            let text = "Narrows its SQL type; rejected if a value does not fit.";
            self.add(coordinate, Safety::NeedsBackfill, text);
        } else if old.on_update() != field.on_update() {
            let text = format!("Changes what a new key of its target does: ON UPDATE {}.", field.on_update().words());
            self.add(coordinate, Safety::Breaking, text);
        } else if before.foreign_key != after.foreign_key {
            self.add(coordinate, Safety::Safe, "Changes @foreignKey. Stored values stay.");
        } else if before != after {
            self.add(coordinate, Safety::Safe, "Changes @column. Stored values stay.");
        }
    }
}
