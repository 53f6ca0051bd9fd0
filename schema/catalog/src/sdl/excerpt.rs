//! Compiles an edit from an excerpt of its text: the changed collections, those that have a relation with them, and all
//! that the references of these lead to. The other collections are taken from the previous catalog.
//!
//! Invariant: its catalog is that of the whole text. It returns none where it cannot tell, or if the text has an error.

use super::document::TYPES_MAX;
use super::parts::{NameFilter, Part, definitions};
use super::{Exemption, Origin, compile_parsed, table};
use crate::catalog::{Catalog, Collection, Collections, Field, key_values};
use apollo_compiler::Name;
use apollo_compiler::ast::{self, Definition, DirectiveList, ObjectTypeDefinition};
use std::collections::BTreeSet;

/// The directives that read only their own type and the keys that its references lead to. DDL writes no others.
const LOCAL_DIRECTIVES: [&str; 25] = [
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
    "strict",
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
    pub(super) fn of(parts: &[&Part], changed: BTreeSet<&'a str>) -> Excerpt<'a> {
        let inside = needed(parts, &changed);
        let names = NameFilter::of(inside.iter().copied());
        let is_outside = |name: &Name| !inside.contains(name.as_str()) && collection(parts, name).is_some();
        let mut document = ast::Document::new();
        for definition in definitions(parts, |part| !part.has_only_objects || part.names.may_overlap(names)) {
            let Definition::ObjectTypeDefinition(object) = definition else {
                document.definitions.push(definition.clone());
                continue;
            };
            if inside.contains(object.name.as_str()) {
                // Only lists can lead outside, and no index, key or check names those.
                let mut object = object.clone();
                object.make_mut().fields.retain(|it| !it.ty.is_list() || !is_outside(it.ty.inner_named_type()));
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
        let compiled = compile_parsed((sdl, document), Some(previous), Origin::Edit).ok()?;
        let mut catalog = compiled.accept(Exemption::Inherited, &previous.sdl).ok()?;
        let is_changed = |each: &Collection| changed.contains(each.name.as_str());
        let mut near = catalog.collections.iter().filter(|each| !is_changed(each));
        let is_contained = has_only_tables(previous)
            && has_only_tables(&catalog)
            && previous.enums.iter().all(|each| catalog.enum_type(each.id) == Some(each))
            && near.all(|each| is_as_before(each, previous, &catalog));
        if !is_contained {
            return None;
        }
        catalog.collections.retain(is_changed);
        let mut kept = previous.collections.clone();
        kept.retain(|each| !is_changed(each));
        if takes_name(previous, &catalog, &kept) {
            return None;
        }
        kept.merge(std::mem::take(&mut catalog.collections));
        catalog.collections = kept;
        let mut unchanged = catalog.collections.iter().filter(|each| !is_changed(each));
        let fits = catalog.collections.len() + catalog.enums.len() <= TYPES_MAX
            && (only_adds(previous, &catalog) || unchanged.all(|each| is_still_valid(each, previous, &catalog)));
        fits.then_some(catalog)
    }
}

/// The names of the collections that the excerpt needs.
fn needed<'d>(parts: &[&'d Part], changed: &BTreeSet<&str>) -> BTreeSet<&'d str> {
    let is_changed = |name: &Name| changed.contains(name.as_str());
    let mut ahead: Vec<&'d Name> = Vec::new();
    let names = NameFilter::of(changed.iter().copied());
    for object in objects(parts, |part| part.names.may_overlap(names)) {
        if is_changed(&object.name) {
            ahead.push(&object.name);
            ahead.extend(object.fields.iter().map(|field| field.ty.inner_named_type()));
        }
    }
    for object in objects(parts, |part| part.field_types.may_overlap(names)) {
        if object.fields.iter().any(|it| is_changed(it.ty.inner_named_type())) {
            ahead.push(&object.name);
        }
    }
    let (mut seen, mut inside) = (BTreeSet::new(), BTreeSet::new());
    while let Some(name) = ahead.pop() {
        if seen.insert(name.as_str())
            && let Some(object) = collection(parts, name)
        {
            inside.insert(name.as_str());
            let single = object.fields.iter().filter(|field| !field.ty.is_list());
            ahead.extend(single.map(|field| field.ty.inner_named_type()));
        }
    }
    inside
}

fn collection<'d>(parts: &[&'d Part], name: &Name) -> Option<&'d ObjectTypeDefinition> {
    let names = NameFilter::of([name.as_str()]);
    objects(parts, |part| part.names.may_overlap(names)).find(|object| object.name == *name)
}

fn objects<'d>(parts: &[&'d Part], test: impl Fn(&Part) -> bool) -> impl Iterator<Item = &'d ObjectTypeDefinition> {
    definitions(parts, test).filter_map(|each| Some(&**each.as_object_type_definition()?))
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

/// Whether a changed collection, or a sequence without a column, may have a new name in SQL that one of `kept` has.
fn takes_name(previous: &Catalog, edited: &Catalog, kept: &Collections) -> bool {
    let mut names = BTreeSet::new();
    for collection in &edited.collections {
        let known = previous.collection(collection.id).filter(|it| it.table_schema() == collection.table_schema());
        let is_new = |name: &&String| known.is_none_or(|known| table::given_names(known).all(|old| old != *name));
        names.extend(table::given_names(collection).filter(is_new).map(|name| (collection.table_schema(), name)));
    }
    if names.is_empty() && edited.unowned_sequences.is_empty() {
        return false;
    }
    kept.iter().any(|each| {
        let is_taken = |name| names.contains(&(each.table_schema(), name)) || edited.unowned_sequences.contains(name);
        table::given_names(each).any(is_taken)
    })
}

/// Whether an edit has kept all schemas, keys and fields, which is all that [`is_still_valid`] reads.
fn only_adds(previous: &Catalog, catalog: &Catalog) -> bool {
    let is_kept = |old: &Collection| {
        catalog.collection(old.id).is_some_and(|new| {
            new.table_key() == old.table_key() && old.fields.iter().all(|field| new.field(field.id) == Some(field))
        })
    };
    previous.sql_schemas.iter().all(|name| catalog.sql_schemas.contains(name))
        && previous.collections.not_in(&catalog.collections).into_iter().all(is_kept)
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
    has_schema && is_same
}
