//! Finds a reason why the code of a migration must not run online, although its waypoint renames and converts nothing.
//!
//! Online, the code meets the database's own defaults and constraints, and users see what it writes to existing fields.
//! What it writes is estimated from the names in its text, because it cannot write a field without naming it. Where the
//! database agrees with the head, the waypoint only predates a merge, and that is no reason.

use crate::catalog::{Catalog, Check, Collection, Field, FieldKind, Index, OnDelete, Owner};
use crate::javascript::split_map_url;
use crate::plan::{implies, mentions};
use crate::sdl::waypoint;
use std::collections::BTreeSet;
use vivarium_catalog::reinstate::Object;

/// The members of a relation's input that create a record.
const NESTED_CREATES: [&str; 2] = ["create", "connectOrCreate"];

/// The code of a migration, with the schemas that it is compared against.
pub(super) struct OnlineRun<'c> {
    /// The database's schema with the additions of the waypoint.
    served: &'c Catalog,
    waypoint: &'c Catalog,
    head: &'c Catalog,
    code: &'c str,
    words: BTreeSet<&'c str>,
}

/// Adds the usual remedy to a reason for downtime.
pub(super) fn deploy_first(reason: &str) -> String {
    format!("{reason}. To stay online, deploy that change by itself first")
}

impl<'c> OnlineRun<'c> {
    pub(super) fn new(served: &'c Catalog, waypoint: &'c Catalog, head: &'c Catalog, module: &'c str) -> OnlineRun<'c> {
        let (code, _) = split_map_url(module);
        let words = code.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_').collect();
        OnlineRun { served, waypoint, head, code, words }
    }

    /// The reason, which continues "it", and its remedy. `exports` are the collections that the code runs on.
    pub(super) fn mismatch(&self, exports: &[String]) -> Option<String> {
        for object in Object::all(self.served) {
            if let Some(value) = self.new_enum_value(object) {
                return Some(deploy_first(&format!(
                    "may write the new enum value {value}, where clients would read it"
                )));
            }
            if let Some(part) = self.changed_constraint(object) {
                return Some(deploy_first(&format!("relies on a change to {part}")));
            }
        }

        if let Some(field) = self.changed_formula() {
            return Some(deploy_first(&format!("relies on a change to the formula of {field}")));
        }
        let mut sources = exports.iter().filter_map(|name| self.served.collection_named(name));
        let unlinked = sources.find_map(|it| self.unlinked_copy(it));
        unlinked.or_else(|| Object::all(self.served).into_iter().find_map(|object| self.new_restriction(object)))
    }

    /// Neither the clients nor the access rules that are deployed know such a value.
    fn new_enum_value(&self, object: Object<'_>) -> Option<String> {
        let additions = &self.served.migrations.run.as_ref()?.additions;
        if !self.writes(object.owner) {
            return None;
        }

        object.fields.iter().filter(|field| self.names(field) && !self.is_added(object, field)).find_map(|field| {
            let FieldKind::Enum(id) = field.kind else { return None };
            let (_, number) = additions.values.iter().find(|(of, _)| *of == id)?;
            let value = self.served.enum_type(id)?.value(*number)?;
            Some(format!("{} to {}", value.name, object.coordinate(field)))
        })
    }

    fn changed_constraint(&self, object: Object<'_>) -> Option<String> {
        if let Some(field) = object.fields.iter().find(|field| self.has_other_delete_rule(object, field)) {
            return Some(format!("the onDelete of {}", object.coordinate(field)));
        }
        if namesake(self.waypoint, object).is_none() || !self.writes(object.owner) {
            return None;
        }

        for field in object.fields {
            if self.has_other_default(object, field) || self.is_no_longer_required(object, field) {
                return Some(object.coordinate(field));
            }
            if self.names(field) && self.has_stricter_check(object, field) {
                return Some(format!("a @check of {}", object.coordinate(field)));
            }
        }

        let collection = self.served.collection_named(object.name)?;
        let index = collection.indexes.iter().find(|index| self.is_no_longer_unique(collection, index))?;
        Some(format!("the unique key {} of {}", index.name, collection.name))
    }

    /// A field that reads other records stores nothing, so a change to it is no conversion.
    fn changed_formula(&self) -> Option<String> {
        let wanted = waypoint::declarations(&self.waypoint.sdl);
        let head = waypoint::declarations(&self.head.sdl);
        let is_named = |coordinate: &str| coordinate.split_once('.').is_some_and(|(_, name)| self.words.contains(name));
        let changed = waypoint::declarations(&self.served.sdl).into_iter().find(|(coordinate, served)| {
            is_named(coordinate)
                && wanted.get(coordinate).is_some_and(|it| it.computed != served.computed)
                && head.get(coordinate).is_none_or(|it| it.computed != served.computed)
        });
        changed.map(|(coordinate, _)| coordinate)
    }

    fn has_other_delete_rule(&self, object: Object<'_>, field: &Field) -> bool {
        let FieldKind::ToOne { target, on_delete, .. } = field.kind else { return false };
        let is_same = |it: &&Field| matches!(it.kind, FieldKind::ToOne { on_delete: its, .. } if its == on_delete);
        let is_deleted = self.served.collection(target).is_some_and(|target| self.deletes(target));
        is_deleted && !self.later_fields(object, field).iter().any(is_same)
    }

    fn has_other_default(&self, object: Object<'_>, field: &Field) -> bool {
        // A migration has no caller, so it gets nothing from such a default.
        let has_meaning = field_in(self.waypoint, object, field).is_some_and(|it| !it.defaults_to_caller());
        let is_kept = self.later_fields(object, field).iter().any(|it| it.default == field.default);
        has_meaning && !is_kept && self.creates(object.owner) && !self.names(field)
    }

    fn is_no_longer_required(&self, object: Object<'_>, field: &Field) -> bool {
        if !field.required || self.later_fields(object, field).iter().any(|it| it.required) {
            return false;
        }

        let is_given = self.names(field) && field_in(self.waypoint, object, field).is_some();
        let is_omitted = !is_given && field.must_be_given() && self.creates(object.owner);
        is_omitted || String::from_iter(self.code.split_whitespace()).contains(&format!("{}:null", field.name))
    }

    fn has_stricter_check(&self, object: Object<'_>, field: &Field) -> bool {
        let mut later = Vec::<&Check>::new();
        for catalog in [self.waypoint, self.head] {
            later.extend(namesake(catalog, object).into_iter().flat_map(|it| checks(catalog, it.owner)));
        }

        let is_kept = |old: &Check| {
            later.iter().any(|new| new.predicate == old.predicate || implies(&new.predicate, &old.predicate))
        };
        checks(self.served, object.owner).iter().any(|old| mentions(&old.predicate, &field.name) && !is_kept(old))
    }

    fn is_no_longer_unique(&self, collection: &Collection, index: &Index) -> bool {
        let key = key_names(self.served, collection, index);
        let is_kept = |catalog: &Catalog| {
            catalog.collection_named(&collection.name).is_some_and(|later| {
                later.indexes.iter().any(|each| each.unique && key_names(catalog, later, each).is_subset(&key))
            })
        };
        let is_named = key.iter().flat_map(|name| name.split('.')).any(|name| self.words.contains(name));
        index.unique && is_named && !is_kept(self.waypoint) && !is_kept(self.head)
    }

    /// No function gets a deleted record. A record that a user deletes during the run would return with the head, as its copy.
    fn unlinked_copy(&self, source: &Collection) -> Option<String> {
        let declared = waypoint::declarations(&self.head.sdl);
        if declared.iter().any(|(name, it)| *name == source.name || it.source.as_ref() == Some(&source.name)) {
            return None;
        }

        let follows = |field: &Field| match field.kind {
            FieldKind::ToOne { target, on_delete, .. } => target == source.id && on_delete != OnDelete::SetNull,
            _ => false,
        };
        let others = self.served.collections.iter().filter(|it| it.id != source.id);
        let copies = Vec::from_iter(others.filter(|it| self.creates(Owner::Collection(it.id))));
        let copy = copies.first().filter(|_| !copies.iter().any(|it| it.fields.iter().any(follows)))?;
        Some(format!(
            "moves {0} records to {1}, where a deleted one would remain. To stay online, give {1} a reference to {0} with \
             onDelete: CASCADE in the migration's schema, and set it",
            source.name, copy.name
        ))
    }

    /// The deployed app does not know an added relation, so it cannot disconnect that before a delete.
    fn new_restriction(&self, object: Object<'_>) -> Option<String> {
        let added = &self.served.migrations.run.as_ref()?.additions.objects;
        let is_deleted_by_app = |it: &Collection| it.operations.delete && !added.contains(&Owner::Collection(it.id));

        object.fields.iter().filter(|field| self.is_added(object, field)).find_map(|field| {
            let (target, inverse) = field.relation()?;
            let inverse = inverse.and_then(|id| self.served.collection(target)?.field(id));
            let (restricted, rules) = match (field.kind, object.owner) {
                (FieldKind::ToOne { on_delete: OnDelete::Restrict, .. }, _) => (target, "CASCADE or SET_NULL"),
                // In a two-sided relation `onDelete` governs the field's own records.
                (FieldKind::ManyToMany { on_delete: OnDelete::Restrict, .. }, Owner::Collection(own)) => {
                    (if inverse.is_some() { own } else { target }, "SET_NULL")
                }
                _ => return None,
            };

            let is_set = self.names(field) || inverse.is_some_and(|it| self.names(it));
            (is_set && self.served.cascades_from(restricted, is_deleted_by_app)).then(|| {
                format!(
                    "sets {}, whose RESTRICT would make the app's deletes fail. To stay online, give that field \
                     onDelete: {rules} in the schema of the migration that adds it",
                    object.coordinate(field)
                )
            })
        })
    }

    /// The field in the waypoint and in the head, where they have it.
    fn later_fields(&self, object: Object<'_>, field: &Field) -> Vec<&'c Field> {
        [self.waypoint, self.head].into_iter().filter_map(|catalog| field_in(catalog, object, field)).collect()
    }

    fn is_added(&self, object: Object<'_>, field: &Field) -> bool {
        self.served.migrations.run.as_ref().is_some_and(|run| {
            run.additions.objects.contains(&object.owner) || run.additions.fields.contains(&(object.owner, field.id))
        })
    }

    fn names(&self, field: &Field) -> bool {
        self.words.contains(field.name.as_str())
    }

    /// An embedded value is written as a whole, so each write counts as a create.
    fn creates(&self, owner: Owner) -> bool {
        let Owner::Collection(id) = owner else { return self.reaches(owner) };
        self.served.collection(id).is_some_and(|it| {
            self.sends(it, &[it.create_field(), it.create_many_field(), it.upsert_field()], &NESTED_CREATES)
        })
    }

    fn writes(&self, owner: Owner) -> bool {
        let Owner::Collection(id) = owner else { return self.reaches(owner) };
        let updates = |it: &Collection| self.sends(it, &[it.update_field(), it.update_many_field()], &["update"]);
        self.creates(owner) || self.served.collection(id).is_some_and(updates)
    }

    /// Directly, or by one cascade.
    fn deletes(&self, collection: &Collection) -> bool {
        let directly = |it: &Collection| {
            self.sends(it, &[it.delete_field(), it.delete_many_field(), it.erase_field()], &["delete", "deleteMany"])
        };
        let cascades = |field: &Field| match field.kind {
            FieldKind::ToOne { target, on_delete: OnDelete::Cascade, .. } => {
                self.served.collection(target).is_some_and(directly)
            }
            _ => false,
        };
        directly(collection) || collection.fields.iter().any(cascades)
    }

    /// Whether the code has one of the root fields, or one of the nested members and a relation to the collection.
    fn sends(&self, collection: &Collection, roots: &[String], nested: &[&str]) -> bool {
        roots.iter().any(|root| self.words.contains(root.as_str()))
            || nested.iter().any(|member| self.words.contains(*member))
                && self.reaches(Owner::Collection(collection.id))
    }

    /// Whether the code names a field of that type.
    fn reaches(&self, owner: Owner) -> bool {
        let leads_there = |field: &Field| match field.kind {
            FieldKind::Embedded(id) => owner == Owner::Embedded(id),
            _ => field.relation().is_some_and(|(target, _)| owner == Owner::Collection(target)),
        };
        let mut fields = Object::all(self.served).into_iter().flat_map(|object| object.fields);
        fields.any(|field| leads_there(field) && self.names(field))
    }
}

/// The catalogs were compiled separately, so only their names correspond.
fn namesake<'t>(catalog: &'t Catalog, object: Object<'_>) -> Option<Object<'t>> {
    Object::all(catalog).into_iter().find(|each| each.name == object.name)
}

fn field_in<'t>(catalog: &'t Catalog, object: Object<'_>, field: &Field) -> Option<&'t Field> {
    namesake(catalog, object)?.fields.iter().find(|each| each.name == field.name)
}

fn checks(catalog: &Catalog, owner: Owner) -> &[Check] {
    match owner {
        Owner::Collection(id) => catalog.collection(id).map_or(&[][..], |it| &it.checks),
        Owner::Embedded(id) => catalog.embedded(id).map_or(&[][..], |it| &it.checks),
    }
}

fn key_names(catalog: &Catalog, collection: &Collection, index: &Index) -> BTreeSet<String> {
    index.elements.iter().map(|element| collection.element_name(catalog, element)).collect()
}
