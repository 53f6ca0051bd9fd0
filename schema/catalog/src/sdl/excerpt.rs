//! Compiles an edit from an excerpt of its text: the changed collections, those that have a relation with them, and all
//! that the references of these lead to. The other collections are taken from the previous catalog.
//!
//! Invariant: its catalog is that of the whole text. It returns none where it cannot tell, or if the text has an error.

use super::document::TYPES_MAX;
use super::{Origin, compile_parsed, table};
use crate::catalog::{Catalog, Collection, Field, key_values};
use apollo_compiler::ast::{self, Definition, DirectiveList};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::runtime::mutant;

/// The directives that read only their own type and the keys that its references lead to. DDL writes no others.
const LOCAL_DIRECTIVES: [&str; 24] = [
    "autoIncrement",
    "check",
    "collection",
    "column",
    "computed",
    "convert",
    "default",
    "deprecated",
    "foreignKey",
    "hidden",
    "history",
    "index",
    "precision",
    "readOnly",
    "relation",
    "search",
    "sequence",
    "sql",
    "sqlComment",
    "sqlSchema",
    "table",
    "unique",
    "updatedAt",
    "vector",
];

/// The definitions that an edit needs.
pub(super) struct Excerpt<'a> {
    document: ast::Document,
    /// The names of the types that the edit has added, changed or removed.
    changed: BTreeSet<&'a str>,
}

/// Whether a definition can be left out of an excerpt, or be compiled in one.
pub(super) fn is_local(definition: &Definition) -> bool {
    let are_local = |list: &DirectiveList| list.0.iter().all(|each| LOCAL_DIRECTIVES.contains(&each.name.as_str()));
    let has_local_parts = match definition {
        Definition::ObjectTypeDefinition(object) => {
            object.directives.get("collection").is_some() && object.fields.iter().all(|it| are_local(&it.directives))
        }
        Definition::EnumTypeDefinition(each) => each.values.iter().all(|value| are_local(&value.directives)),
        Definition::SchemaExtension(_) => true,
        _ => false,
    };
    has_local_parts && are_local(definition.directives())
}

impl<'a> Excerpt<'a> {
    /// The definitions of both texts must be local. All that are no collections stay in the excerpt.
    pub(super) fn of(definitions: &[&Definition], changed: BTreeSet<&'a str>) -> Excerpt<'a> {
        let outside = left_out(definitions, &changed);
        let mut document = ast::Document::new();
        for definition in definitions {
            let Definition::ObjectTypeDefinition(object) = definition else {
                document.definitions.push((*definition).clone());
                continue;
            };
            if !outside.contains(object.name.as_str()) {
                // Only lists can lead outside, and no index, key or check names those.
                let mut object = object.clone();
                object.make_mut().fields.retain(|field| !outside.contains(field.ty.inner_named_type().as_str()));
                document.definitions.push(Definition::ObjectTypeDefinition(object));
            }
        }
        Excerpt { document, changed }
    }

    pub(super) fn definition_count(&self) -> usize {
        self.document.definitions.len()
    }

    /// The catalog of `sdl`, whose API is not checked yet. This release must have compiled `previous`.
    pub(super) fn compile(self, sdl: &str, previous: &Catalog) -> Option<Catalog> {
        let Excerpt { document, changed } = self;
        let (mut catalog, _) = compile_parsed((sdl, document), Some(previous), Origin::Edit).ok()?;
        let is_changed = |each: &Collection| changed.contains(each.name.as_str());
        let mut near = catalog.collections.iter().filter(|each| !is_changed(each));
        let is_contained = has_only_tables(previous)
            && has_only_tables(&catalog)
            && previous.enums.iter().all(|each| catalog.enum_type(each.id) == Some(each))
            && (near.all(|each| is_as_before(each, previous, &catalog)) || mutant("edit-keeps-old-neighbours"));
        if !is_contained {
            return None;
        }
        catalog.collections.retain(is_changed);
        let kept = Vec::from_iter(previous.collections.iter().filter(|each| !is_changed(each)));
        if takes_name(&catalog, &kept) && !mutant("edit-takes-a-name-twice") {
            return None;
        }
        catalog.collections.extend(kept.iter().copied().cloned());
        catalog.collections.sort_by_key(|each| each.id);
        let fits = catalog.collections.len() + catalog.enums.len() <= TYPES_MAX
            && kept.iter().all(|each| is_still_valid(each, previous, &catalog));
        fits.then_some(catalog)
    }
}

/// The names of the collections that the excerpt does not need.
fn left_out<'d>(definitions: &[&'d Definition], changed: &BTreeSet<&str>) -> BTreeSet<&'d str> {
    let mut outside = BTreeMap::new();
    let mut needed = Vec::new();
    for object in definitions.iter().copied().filter_map(Definition::as_object_type_definition) {
        let name = object.name.as_str();
        let mut types = object.fields.iter().map(|field| field.ty.inner_named_type().as_str());
        outside.insert(name, object);
        if changed.contains(name) {
            needed.push(name);
            needed.extend(types);
        } else if types.any(|each| changed.contains(each)) && !mutant("edit-forgets-its-referrers") {
            needed.push(name);
        }
    }
    while let Some(name) = needed.pop() {
        let Some(object) = outside.remove(name) else { continue };
        let single = object.fields.iter().filter(|field| !field.ty.is_list());
        needed.extend(single.map(|field| field.ty.inner_named_type().as_str()));
    }
    outside.into_keys().collect()
}

/// A `File` adds a type, and a derived field reads the fields of other collections.
fn has_only_tables(catalog: &Catalog) -> bool {
    catalog.embedded.is_empty() && catalog.collections.iter().all(|each| each.derived.is_empty())
}

/// Whether a collection of the excerpt is the previous one, without the relations that lead outside.
fn is_as_before(collection: &Collection, previous: &Catalog, excerpt: &Catalog) -> bool {
    previous.collection(collection.id).cloned().is_some_and(|mut known| {
        known.fields.retain(|field| field.relation().is_none_or(|(target, _)| excerpt.collection(target).is_some()));
        known == *collection
    })
}

/// Whether a changed collection, or a sequence without a column, may have a name in SQL that one of `kept` has.
fn takes_name(edited: &Catalog, kept: &[&Collection]) -> bool {
    let mut names = BTreeSet::new();
    for collection in &edited.collections {
        names.extend(table::given_names(collection).map(|name| (collection.table_schema(), name)));
    }
    kept.iter().any(|each| {
        let is_taken = |name| names.contains(&(each.table_schema(), name)) || edited.unowned_sequences.contains(name);
        table::given_names(each).any(is_taken)
    })
}

/// Whether an unchanged collection still has its schema, keys of the same widths, and the same
/// values where a foreign key by value reads them.
fn is_still_valid(collection: &Collection, previous: &Catalog, catalog: &Catalog) -> bool {
    let has_schema = collection.table_schema().is_none_or(|name| catalog.sql_schemas.iter().any(|each| each == name));
    let has_same_keys = table::column_counts(previous, collection).eq(table::column_counts(catalog, collection));
    let reads_keys = collection.fields.iter().any(Field::is_by_value);
    let has_same_values = |field: &Field| {
        key_values(previous, collection.id, &[field.id]) == key_values(catalog, collection.id, &[field.id])
    };
    let mut references = collection.fields.iter().filter(|field| field.is_stored() && field.relation().is_some());
    let is_same = has_same_keys && (!reads_keys || references.all(has_same_values));
    has_schema && (is_same || mutant("edit-misses-a-distant-key"))
}
