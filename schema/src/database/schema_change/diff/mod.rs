//! Diffs two catalogs. Each difference has a description, a safety class and an effect on the data.

pub(super) mod access;
mod account;
mod cascades;
mod derived;
mod dropped;
mod effect;
mod encryption;
mod exposure;
mod fields;
mod logic;
mod relations;
mod renames;
mod retention;
mod rounding;
mod sequences;
mod tables;

pub(super) use effect::{describe, lossy_coordinates};
pub(super) use logic::{broken_module, stranded_jobs};

use super::{Change, Safety};
use crate::api;
use crate::catalog::{self, Catalog, Check, Collection, Embedded, EnumType, Field, Index, SharedField};
pub(super) use effect::Difference;
use effect::Effect;
use fields::reads;
use vivarium_storage::{CollectionId, FieldId};

/// All differences: removed types first, then the others by ID. Empty if the SDL is unchanged.
pub(super) fn between(previous: &Catalog, next: &Catalog) -> Vec<Difference> {
    if previous.sdl == next.sdl && previous.version == next.version {
        return Vec::new();
    }
    let mut differ = Differ { previous, next, differences: Vec::new() };
    differ.collections();
    differ.embedded();
    differ.enums();
    differ.abstract_types();
    differ.cascades();
    differ.logic();
    differ.access();
    differ.sql_schemas();
    differ.sequences();
    differ.strictness();
    differ.dropped_data();
    if differ.differences.is_empty() {
        let same = *next == Catalog { version: next.version, sdl: next.sdl.clone(), ..previous.clone() };
        let what = if same {
            "The text changes, its meaning does not."
        } else {
            "Descriptions or the order of declarations change."
        };
        differ.add("schema", Safety::Safe, what);
    }
    if next.collections.is_empty() && next.logic.is_empty() {
        // A first schema often looks like this: plain GraphQL, with no collection to store.
        let name = next.embedded.first().map_or("Todo", |embedded| &embedded.name);
        let what =
            format!("No type is a collection, so no record can be stored. Write: type {name} @collection {{ ... }}");
        differ.add("schema", Safety::Safe, what);
    }
    let known = api::warnings(previous);
    for remark in api::warnings(next).into_iter().filter(|remark| !known.contains(remark)) {
        differ.add("schema", Safety::Safe, remark);
    }
    let known = crate::sdl::escape_warnings(previous);
    for warning in crate::sdl::escape_warnings(next).into_iter().filter(|warning| !known.contains(warning)) {
        differ.warn(warning);
    }
    differ.differences
}

struct Differ<'a> {
    previous: &'a Catalog,
    next: &'a Catalog,
    differences: Vec<Difference>,
}

/// A type with fields, of either catalog.
#[derive(Clone, Copy)]
struct Owner<'a> {
    name: &'a str,
    /// The collection; `None` for an embedded type.
    records: Option<CollectionId>,
    fields: &'a [Field],
    checks: &'a [Check],
}

impl<'a> Owner<'a> {
    fn of(embedded: &'a Embedded) -> Owner<'a> {
        Owner { name: &embedded.name, records: None, fields: &embedded.fields, checks: &embedded.checks }
    }
}

impl Differ<'_> {
    /// Records a difference that does not affect the data.
    fn add(&mut self, coordinate: impl Into<String>, safety: Safety, what: impl Into<String>) {
        self.add_with(coordinate, safety, what, Effect::None);
    }

    /// Records a warning about the schema as a whole.
    fn warn(&mut self, warning: String) {
        self.add("schema", Safety::Safe, warning);
        self.differences.last_mut().expect("it was just added").is_warning = true;
    }

    fn add_with(&mut self, at: impl Into<String>, safety: Safety, what: impl Into<String>, effect: Effect) {
        let (coordinate, what) = (at.into(), what.into());
        let (successor, opposite) = (None, None);
        self.differences.push(Difference {
            coordinate,
            safety,
            what,
            effect,
            is_warning: false,
            successor,
            opposite,
            started: None,
        });
    }

    /// Records a removal, with the addition that may be a rename of it.
    fn remove(&mut self, at: impl Into<String>, what: impl Into<String>, effect: Effect, successor: Option<String>) {
        self.add_with(at, Safety::Breaking, what, effect);
        let removed = self.differences.last_mut().expect("it was just added");
        removed.successor = successor;
    }

    fn strictness(&mut self) {
        match (self.previous.is_strict, self.next.is_strict) {
            // A first schema has no clients yet.
            (false, true) if self.previous.version == 0 => self.add("schema", Safety::Safe, "Adds @strict."),
            (false, true) => {
                let text = "Adds @strict: clients and functions can no longer read a list without a size.";
                self.add("schema", Safety::Breaking, text);
            }
            (true, false) => self.add("schema", Safety::Safe, "Removes @strict: a list no longer needs a size."),
            _ => {}
        }
    }

    fn collections(&mut self) {
        let (previous, next) = (self.previous, self.next);
        let mut renamed_to = renames::collections(previous, next);
        for known in previous.collections.iter().filter(|known| next.collection(known.id).is_none()) {
            self.remove(&known.name, "", Effect::DeletesRecords(known.id), renamed_to.remove(&known.name));
        }
        for collection in &next.collections {
            match previous.collection(collection.id) {
                None => self.add(&collection.name, Safety::Safe, "Adds the collection."),
                Some(known) => self.collection(known, collection),
            }
        }
    }

    fn collection(&mut self, known: &Collection, collection: &Collection) {
        let name = &collection.name;
        self.renamed(&known.name, name, "Its records stay; every operation that references the type has to change.");
        if (&known.singular, &known.plural) != (&collection.singular, &collection.plural) {
            let text = format!(
                "Renames the root fields {} and {} to {} and {}.",
                known.singular, known.plural, collection.singular, collection.plural
            );
            self.add(name, Safety::Breaking, text);
        }
        self.operations(known, collection);
        let records = Some(known.id);
        let before = Owner { name: &known.name, records, fields: &known.fields, checks: &known.checks };
        let after = Owner { name, records, fields: &collection.fields, checks: &collection.checks };
        self.fields(before, after);
        self.derived_fields(known, collection);
        self.sealing(collection);
        self.indexes(known, collection);
        self.checks(before, after);
        self.history(known, collection);
        self.ttl(before, known, collection);
        self.cascaded_expiry(known, collection);
        self.large_cascade(known, collection);
        self.rule_fields(before, after);
        self.table(known, collection);
    }

    fn operations(&mut self, known: &Collection, collection: &Collection) {
        let named = |each: &Collection| {
            let operations = each.operations;
            [
                ("GET", operations.get),
                ("LIST", operations.list),
                ("AGGREGATE", operations.aggregate),
                ("CREATE", operations.create),
                ("UPDATE", operations.update),
                ("UPSERT", operations.upsert),
                ("DELETE", operations.delete),
                ("SUBSCRIBE", operations.subscribe),
            ]
        };
        for ((operation, before), (_, after)) in named(known).into_iter().zip(named(collection)) {
            match (before, after) {
                (true, false) => {
                    self.add(&collection.name, Safety::Breaking, format!("Removes the operation {operation}."));
                }
                (false, true) => self.add(&collection.name, Safety::Safe, format!("Adds the operation {operation}.")),
                _ => {}
            }
        }
    }

    fn embedded(&mut self) {
        let (previous, next) = (self.previous, self.next);
        let mut renamed_to = renames::embedded(previous, next);
        for known in previous.embedded.iter().filter(|known| next.embedded(known.id).is_none()) {
            self.remove(&known.name, "Removes the type.", Effect::SharesLoss, renamed_to.remove(&known.name));
        }
        for embedded in &next.embedded {
            let Some(known) = previous.embedded(embedded.id) else {
                self.add(&embedded.name, Safety::Safe, "Adds the type.");
                continue;
            };
            self.renamed(
                &known.name,
                &embedded.name,
                "Values stay; every operation that references the type has to change.",
            );
            self.fields(Owner::of(known), Owner::of(embedded));
            self.checks(Owner::of(known), Owner::of(embedded));
            self.rule_fields(Owner::of(known), Owner::of(embedded));
        }
    }

    fn enums(&mut self) {
        let (previous, next) = (self.previous, self.next);
        let mut renamed_to = renames::enums(previous, next);
        for known in previous.enums.iter().filter(|known| next.enum_type(known.id).is_none()) {
            self.remove(&known.name, "Removes the enum.", Effect::SharesLoss, renamed_to.remove(&known.name));
        }
        for each in &next.enums {
            let Some(known) = previous.enum_type(each.id) else {
                self.add(&each.name, Safety::Safe, "Adds the enum.");
                continue;
            };
            self.renamed(
                &known.name,
                &each.name,
                "Values stay; every operation that references the type has to change.",
            );
            if (&known.sql_name, &known.sql_schema) != (&each.sql_name, &each.sql_schema) {
                self.add(&each.name, Safety::Safe, "Changes the name of its type in SQL.");
            }
            self.values(known, each);
        }
    }

    /// Interfaces and unions, which are matched by name.
    fn abstract_types(&mut self) {
        let (previous, next) = (self.previous, self.next);
        let named = |catalog: &'_ Catalog, name: &str| catalog.abstract_types.iter().position(|each| each.name == name);
        for known in previous.abstract_types.iter().filter(|known| named(next, &known.name).is_none()) {
            self.add(&known.name, Safety::Breaking, "Removes it, and the list of its records. The records stay.");
        }
        for abstract_type in &next.abstract_types {
            let Some(known) = named(previous, &abstract_type.name).map(|at| &previous.abstract_types[at]) else {
                self.add(&abstract_type.name, Safety::Safe, "Adds it: its records are listed together.");
                continue;
            };
            if known.plural != abstract_type.plural {
                let text = format!("Renames the root field {} to {}.", known.plural, abstract_type.plural);
                self.add(&abstract_type.name, Safety::Breaking, text);
            }
            for id in abstract_type.members.iter().filter(|id| !known.members.contains(id)) {
                let name = next.collection(*id).map_or("", |member| &member.name);
                self.add(
                    &abstract_type.name,
                    Safety::Safe,
                    format!("{name} belongs to it. Existing cursors of its lists become invalid."),
                );
            }
            for id in known.members.iter().filter(|id| !abstract_type.members.contains(id)) {
                let name = previous.collection(*id).map_or("", |member| &member.name);
                self.add(&abstract_type.name, Safety::Breaking, format!("{name} no longer belongs to it."));
            }
            let has = |fields: &[SharedField], name: &str| fields.iter().any(|field| field.name == name);
            for field in abstract_type.fields.iter().filter(|field| !has(&known.fields, &field.name)) {
                self.add(format!("{}.{}", abstract_type.name, field.name), Safety::Safe, "Adds the field.");
            }
            for field in &abstract_type.fields {
                let Some(old) = known.fields.iter().find(|old| old.name == field.name) else { continue };
                let coordinate = format!("{}.{}", abstract_type.name, field.name);
                self.deprecation(&coordinate, old.deprecated.as_deref(), field.deprecated.as_deref());
            }
            for field in known.fields.iter().filter(|field| !has(&abstract_type.fields, &field.name)) {
                self.add(format!("{}.{}", abstract_type.name, field.name), Safety::Breaking, "Removes the field.");
            }
        }
    }

    fn values(&mut self, known: &EnumType, each: &EnumType) {
        let mut renamed_to = renames::values(known, each);
        for old in known.values.iter().filter(|old| each.value(old.number).is_none()) {
            let text = "Removes the value; rejected if a record holds it.";
            self.remove(format!("{}.{}", each.name, old.name), text, Effect::None, renamed_to.remove(&old.name));
        }
        for value in &each.values {
            let coordinate = format!("{}.{}", each.name, value.name);
            if let Some(old) = known.value(value.number) {
                self.deprecation(&coordinate, old.deprecated.as_deref(), value.deprecated.as_deref());
            }
            match known.value(value.number) {
                None => self.add(coordinate, Safety::Safe, "Adds the value."),
                Some(old) if old.name != value.name => {
                    let text = format!("Renames {} to {}. Records that hold it keep it.", old.name, value.name);
                    self.add(coordinate, Safety::Breaking, text);
                }
                Some(old) if old.sql_name != value.sql_name => {
                    self.add(coordinate, Safety::Breaking, "Changes its text in SQL. Records that hold it keep it.");
                }
                Some(_) => {}
            }
        }
    }

    fn renamed(&mut self, before: &str, after: &str, what: &str) {
        if before != after {
            self.add(after, Safety::Breaking, format!("Renames {before} to {after}. {what}"));
        }
    }

    fn indexes(&mut self, known: &Collection, collection: &Collection) {
        let declared = |each: &&Index| !each.relation;
        // Converting a field replaces its indexes, which is not reported as a removal.
        let same = |one: &Index, other: &Index| one.name == other.name && one.unique == other.unique && !one.relation;
        // Another `per` replaces the index of a field's words, whatever its name.
        let searched = |index: &Index| index.elements.last().filter(|it| it.kind.is_words()).map(|it| it.path.clone());
        let next = self.next;
        // The path that a searched field had before its conversion.
        let source = |mut path: Vec<FieldId>| {
            path[0] = next.converted_from(catalog::Owner::Collection(collection.id), path[0]).unwrap_or(path[0]);
            path
        };
        let stays = |old: &Index| {
            let replaces = |index: &Index| match searched(old) {
                Some(field) => searched(index).is_some_and(|new| source(new) == field || same(index, old)),
                None => same(index, old),
            };
            collection.indexes.iter().any(|index| index.id == old.id || replaces(index))
        };
        for old in known.indexes.iter().filter(declared).filter(|old| !stays(old)) {
            let (safety, text) = if old.unique {
                (
                    Safety::Breaking,
                    format!("Removes the unique key {}: records can no longer be named by it.", old.name),
                )
            } else if old.kind().is_words() {
                (Safety::Breaking, format!("Removes the index {}: its field can no longer be searched.", old.name))
            } else {
                (Safety::Safe, format!("Removes the index {}: queries that it served read more records.", old.name))
            };
            self.add(&collection.name, safety, text);
        }
        for field in collection.searchable_paths(self.next) {
            let both = known.field_at(self.previous, &field.path).and_then(|old| old.search).zip(Some(field.search));
            if both.is_some_and(|(old, new)| (old.language, old.weight) != (new.language, new.weight)) {
                let text = "Changes the language or the weight of @search, which rebuilds nothing.".to_owned();
                self.add(format!("{}.{}", collection.name, field.name), Safety::Safe, text);
            }
        }
        if known.analyzer().zip(collection.analyzer()).is_some_and(|(old, new)| old != new) {
            let text =
                "Changes the analyzer of @search: search and matches find other records, and rank them differently.";
            self.add(&collection.name, Safety::Safe, text);
        } else if known.synonyms != collection.synonyms {
            self.add(&collection.name, Safety::Safe, "Changes the synonyms, which rebuilds nothing.");
        }
        let reads = Effect::ReadsRecords(known.id);
        for index in collection.indexes.iter().filter(declared) {
            match known.index(index.id) {
                None if index.unique => {
                    let text = format!("Builds the unique key {}; rejected if there are duplicates.", index.name);
                    self.add_with(&collection.name, Safety::NeedsBackfill, text, reads);
                }
                None => {
                    let text = format!("Builds the index {}.", index.name);
                    self.add_with(&collection.name, Safety::NeedsBackfill, text, reads);
                }
                Some(old) if old.name != index.name => {
                    let text = format!("Renames the index {} to {}.", old.name, index.name);
                    self.add(&collection.name, Safety::Safe, text);
                }
                Some(_) => {}
            }
        }
    }

    fn checks(&mut self, before: Owner<'_>, after: Owner<'_>) {
        let coordinate = |owner: Owner<'_>, check: &Check| {
            let field = check.field.and_then(|id| owner.fields.iter().find(|field| field.id == id));
            field.map_or_else(|| owner.name.to_owned(), |field| format!("{}.{}", owner.name, field.name))
        };
        // A predicate names its field, whose ID may have changed.
        let has = |owner: Owner<'_>, check: &Check| {
            owner.checks.iter().any(|each| (&each.predicate, &each.message) == (&check.predicate, &check.message))
        };
        for check in before.checks.iter().filter(|check| !has(after, check)) {
            self.add(coordinate(before, check), Safety::Safe, "Removes a @check.");
        }
        for check in after.checks.iter().filter(|check| !has(before, check)) {
            let text = "Adds a @check; rejected if a record violates it.";
            self.add_with(coordinate(after, check), Safety::NeedsBackfill, text, reads(after));
        }
    }
}
