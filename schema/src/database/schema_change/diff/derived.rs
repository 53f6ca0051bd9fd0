//! Differences of derived fields. They store nothing, so only one that becomes plain has an effect on the data.

use super::fields::sdl_type;
use super::{Differ, Owner};
use crate::catalog::{self, Catalog, Collection, Field, Rule};
use crate::database::schema_change::Safety;

impl<'a> Differ<'a> {
    pub(super) fn derived_fields(&mut self, known: &Collection, collection: &Collection) {
        for old in known.derived.iter().filter(|old| counterpart(old, collection).is_none()) {
            let owner = catalog::Owner::Collection(collection.id);
            if collection.fields.iter().any(|field| self.next.converted_from(owner, field.id) == Some(old.id)) {
                continue;
            }
            let what = match collection.field_named(&old.name) {
                Some(new) if new.computed.is_none() && (old.relation().is_some() || new.relation().is_some()) => {
                    "Removes the computed field. The new field of this name does not get its records or values."
                }
                _ => "Removes the computed field.",
            };
            self.add(format!("{}.{}", collection.name, old.name), Safety::Breaking, what);
        }
        for field in &collection.derived {
            let coordinate = format!("{}.{}", collection.name, field.name);
            match counterpart(field, known) {
                Some(old) => self.derived_field(&coordinate, old, field),
                None => self.add(coordinate, Safety::Safe, "Adds the field, which is computed from other records."),
            }
        }
    }

    /// The derived field whose values a plain field keeps.
    pub(super) fn derived_source(&self, before: Owner<'_>, field: &Field) -> Option<&'a Field> {
        let collection = self.previous.collection(before.records?)?;
        collection.derived_field(self.next.converted_from(catalog::Owner::Collection(collection.id), field.id)?)
    }

    /// A derived value obeyed the rules of all that it read, and the value that is kept obeys only its own.
    pub(super) fn unruled_values(&mut self, coordinate: &str) {
        if self.next.has_rules() {
            let what =
                "The values are computed from all records and fields, also from those that rules hide from a reader.";
            self.add(coordinate, Safety::Breaking, what);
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
            let safety = if rules.is_empty() { Safety::Safe } else { Safety::Access };
            self.add(coordinate, safety, format!("Computes the field differently.{rules}"));
        }
        match (old.hidden, field.hidden) {
            (false, true) => self.add(coordinate, Safety::Breaking, "Hides the field."),
            (true, false) => self.add(coordinate, Safety::Access, "Shows the field."),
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
