//! Differences of derived fields. They store nothing, so none has an effect on the data.

use super::Differ;
use super::fields::sdl_type;
use crate::catalog::{Catalog, Collection, Field, Rule};
use crate::database::schema_change::Safety;

impl Differ<'_> {
    pub(super) fn derived_fields(&mut self, known: &Collection, collection: &Collection) {
        for old in known.derived.iter().filter(|old| counterpart(old, collection).is_none()) {
            self.add(format!("{}.{}", collection.name, old.name), Safety::Breaking, "Removes the computed field.");
        }
        for field in &collection.derived {
            let coordinate = format!("{}.{}", collection.name, field.name);
            match counterpart(field, known) {
                Some(old) => self.derived_field(&coordinate, old, field),
                None => self.add(coordinate, Safety::Safe, "Adds the field, which is computed from other records."),
            }
        }
    }

    fn derived_field(&mut self, coordinate: &str, old: &Field, field: &Field) {
        if old.name != field.name {
            self.add(coordinate, Safety::Breaking, format!("Renames {} to {}.", old.name, field.name));
        }
        let (from, to) = (written_type(self.previous, old), written_type(self.next, field));
        let is_same_type = (old.kind, old.list, old.abstract_type()) == (field.kind, field.list, field.abstract_type());
        if from != to && !(is_same_type && old.required == field.required) {
            let safety = if is_same_type && field.required { Safety::Safe } else { Safety::Breaking };
            self.add(coordinate, safety, format!("Changes the type from {from} to {to}."));
        }
        if old.computed != field.computed {
            let rules = if is_read_by_rules(self.next, field) {
                " A rule reads the field, so its new values can change who has access to a record."
            } else {
                ""
            };
            self.add(coordinate, Safety::Safe, format!("Computes the field differently.{rules}"));
        }
        match (old.hidden, field.hidden) {
            (false, true) => self.add(coordinate, Safety::Breaking, "Hides the field."),
            (true, false) => self.add(coordinate, Safety::Safe, "Shows the field."),
            _ => {}
        }
        self.deprecation(coordinate, old.deprecated.as_deref(), field.deprecated.as_deref());
    }
}

/// The derived field of the other catalog that has the same ID, or else the same name.
fn counterpart<'c>(field: &Field, other: &'c Collection) -> Option<&'c Field> {
    other.derived_field(field.id).or_else(|| other.derived.iter().find(|each| each.name == field.name))
}

fn written_type(catalog: &Catalog, field: &Field) -> String {
    match field.abstract_type() {
        Some(name) if field.is_to_many() => format!("[{name}!]!"),
        Some(name) => format!("{name}{}", if field.required { "!" } else { "" }),
        None => sdl_type(catalog, field),
    }
}

/// Whether a rule names the field, or a derived field that reads it.
fn is_read_by_rules(catalog: &Catalog, field: &Field) -> bool {
    let is_named = |field: &Field| catalog.rules().flat_map(Rule::conditions).any(|filter| filter.names(&field.name));
    let reads_it = |collection: &Collection| {
        let mut named = collection.derived.iter().filter(|other| is_named(other));
        named.any(|other| {
            catalog.fields_read_by(collection.id, other).iter().any(|(_, read)| std::ptr::eq(*read, field))
        })
    };
    is_named(field) || catalog.collections.iter().any(reads_it)
}
