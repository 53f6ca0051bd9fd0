//! API types for reads: records, connections, filters and sort keys of collections, embedded values and enums.

use super::definition::{Definition, Form, Member};
use super::search::Searched;
use super::{filter, search, spatial};
use crate::catalog::limits::PAGE_DEFAULT;
use crate::catalog::{Catalog, Collection, Embedded, EnumType, Field, FieldKind, RANDOM_KEY, Scalar};

/// The arguments of every list of records.
pub(super) fn page_arguments(catalog: &Catalog, target: &Collection) -> Vec<Member> {
    let mut arguments = list_arguments(target.where_type(), &target.order_type());
    arguments.extend(Searched::collection(catalog, target).map(Searched::argument));
    arguments
}

/// As [`page_arguments`], for any type of filter and of sort keys.
pub(super) fn list_arguments(where_type: String, order_type: &str) -> Vec<Member> {
    vec![
        Member::new("where", where_type).described("Which records. Default: all."),
        Member::new("orderBy", format!("[{order_type}!]"))
            .described("Default: by id. Text sorts by code point: Z before a."),
        Member::new("first", "Int").described(format!(
            "The size of the page. Default: {PAGE_DEFAULT} with `pageInfo` or a ranking, and otherwise all."
        )),
        Member::new("after", "String").described("Starts after this cursor: a page's `endCursor`."),
        Member::new("last", "Int").described("The page size, from the end. Replaces `first`."),
        Member::new("before", "String").described("Ends before this cursor."),
        Member::new("offset", "Int").described("Skips this many records."),
    ]
}

/// The API types for reading a collection.
pub(super) fn definitions(catalog: &Catalog, collection: &Collection) -> Vec<Definition> {
    vec![
        record(catalog, collection),
        connection(catalog, collection),
        edge(catalog, collection),
        predicate(catalog, collection),
        list_filter(&collection.list_filter_type(), &collection.where_type(), &collection.name, None),
        order(catalog, collection),
    ]
}

/// The API types for reading an embedded value.
pub(super) fn embedded(catalog: &Catalog, embedded: &Embedded) -> Vec<Definition> {
    let fields =
        embedded.fields.iter().filter(|field| !field.hidden).map(|field| output_field(catalog, field)).collect();
    let mut value = Definition::new(Form::Object(&[]), &embedded.name, fields).by(&embedded.name);
    value.description.clone_from(&embedded.description);
    let mut members = logic(&embedded.where_type());
    members.extend(embedded.fields.iter().filter_map(|field| field_filter(catalog, field)));
    members.push(filter::is_null());
    let mut definitions = vec![
        value,
        Definition::new(Form::Input, embedded.where_type(), members).by(&embedded.name),
        list_filter(&embedded.list_filter_type(), &embedded.where_type(), &embedded.name, Some(filter::is_null())),
    ];
    let keys = order_keys(catalog, &embedded.name, &embedded.fields);
    if !keys.is_empty() {
        definitions.push(Definition::new(Form::OneOf, embedded.order_type(), keys).by(&embedded.name));
    }
    definitions
}

/// An enum and its filters.
pub(super) fn enumeration(catalog: &Catalog, each: &EnumType) -> Vec<Definition> {
    let offered = each.values.iter().filter(|value| catalog.offers_value(each.id, value.number));
    let values = offered.map(|value| Member {
        description: value.description.clone(),
        deprecated: value.deprecated.clone(),
        ..Member::new(&value.name, "")
    });
    let mut definition = Definition::new(Form::Enum, &each.name, values.collect()).by(&each.name);
    definition.description.clone_from(&each.description);
    let mut definitions = vec![definition];
    definitions.extend(filter::of_enum(each));
    definitions
}

fn record(catalog: &Catalog, collection: &Collection) -> Definition {
    let mut members = vec![Member::new("id", "ID!")];
    members.extend(collection.all_fields().filter(|field| !field.hidden).map(|field| output_field(catalog, field)));
    members.push(Member::new("_meta", "RecordMeta!"));
    let abstract_types = catalog
        .abstract_types
        .iter()
        .filter(|abstract_type| abstract_type.interface && abstract_type.members.contains(&collection.id));
    let interfaces = abstract_types.map(|abstract_type| abstract_type.name.clone()).collect();
    let mut record = Definition::new(Form::Object(&["Node"]), &collection.name, members);
    record = record.by(&collection.name).of_types(interfaces);
    record.description.clone_from(&collection.description);
    record
}

/// Tools tell a derived field by the last line: it has no input, and a record's versions do not contain it.
fn description(field: &Field) -> Option<String> {
    const DERIVED: &str = "Computed from other records.";
    match &field.description {
        description if !field.is_derived() => description.clone(),
        Some(description) => Some(format!("{description}\n\n{DERIVED}")),
        None => Some(DERIVED.to_owned()),
    }
}

pub(super) fn output_field(catalog: &Catalog, field: &Field) -> Member {
    let required = if field.is_non_null() { "!" } else { "" };
    let abstract_type = catalog.abstract_types.iter().find(|each| Some(each.name.as_str()) == field.abstract_type());
    if let Some(each) = abstract_type {
        let member = if field.is_to_many() {
            let arguments = super::abstract_type::arguments(catalog, each);
            Member::of_field(field, format!("{}!", each.connection_type())).with(arguments)
        } else {
            Member::of_field(field, format!("{}{required}", each.name))
        };
        return Member { description: description(field), ..member };
    }
    let of = match &field.list {
        _ if field.is_to_many() => format!("{}!", target(catalog, field).connection_type()),
        Some(list) => {
            let element = if list.element_required { "!" } else { "" };
            format!("[{}{element}]{required}", value_type(catalog, field))
        }
        None => format!("{}{required}", value_type(catalog, field)),
    };
    let mut member = Member::of_field(field, of);
    member.description = description(field);
    if field.is_to_many() {
        member.arguments = page_arguments(catalog, target(catalog, field));
    } else if field.kind == FieldKind::Scalar(Scalar::Json) && field.list.is_none() {
        member.arguments = vec![Member::new("path", "[String!]").described("The keys that lead to a part of it.")];
    }
    member
}

/// The name of a field's value type: a scalar, enum, embedded type or collection.
pub(super) fn value_type<'a>(catalog: &'a Catalog, field: &Field) -> &'a str {
    match field.kind {
        FieldKind::Scalar(scalar) => scalar.name(),
        FieldKind::Enum(id) => &catalog.enum_type(id).expect("a catalog resolves its own types").name,
        FieldKind::Embedded(id) => &catalog.embedded(id).expect("a catalog resolves its own types").name,
        _ => &target(catalog, field).name,
    }
}

/// The target collection of a relation.
pub(super) fn target<'a>(catalog: &'a Catalog, field: &Field) -> &'a Collection {
    match field.kind {
        FieldKind::ToOne { target, .. }
        | FieldKind::OneToOne { target, .. }
        | FieldKind::OneToMany { target, .. }
        | FieldKind::ManyToMany { target, .. } => {
            catalog.collection(target).expect("a catalog resolves its own relations")
        }
        FieldKind::Scalar(_) | FieldKind::Enum(_) | FieldKind::Embedded(_) => unreachable!("a value leads nowhere"),
    }
}

fn connection(catalog: &Catalog, collection: &Collection) -> Definition {
    let mut members = connection_members(&collection.name, &collection.edge_type());
    members.extend(super::aggregate::members(collection));
    members.extend(collection.is_searchable(catalog).then(search::corrections));
    Definition::new(Form::Object(&[]), collection.connection_type(), members).by(&collection.name)
}

/// The fields of every connection.
pub(super) fn connection_members(of: &str, edge_type: &str) -> Vec<Member> {
    vec![
        Member::new("edges", format!("[{edge_type}!]!")),
        Member::new("nodes", format!("[{of}!]!")),
        Member::new("pageInfo", "PageInfo!"),
        Member::new("totalCount", "Int!").described("Counted only when selected."),
    ]
}

fn edge(catalog: &Catalog, collection: &Collection) -> Definition {
    let mut members = edge_members(&collection.name);
    if collection.is_searchable(catalog) {
        search::extend_edge(&mut members);
    }
    members.extend(spatial::edge_field(catalog));
    if collection.derived.iter().any(|field| !field.hidden && collection.has_depths(field)) {
        members.push(Member::new("depth", "Int").described("The fewest steps to the node, in a list of `reach`."));
    }
    Definition::new(Form::Object(&[]), collection.edge_type(), members).by(&collection.name)
}

/// The fields of every edge.
pub(super) fn edge_members(of: &str) -> Vec<Member> {
    vec![
        Member::new("cursor", "String!"),
        Member::new("node", format!("{of}!")),
        Member::new("score", "Float").described("Relevance of `matches` / `nearest`; null otherwise."),
    ]
}

pub(super) fn logic(where_type: &str) -> Vec<Member> {
    vec![
        Member::new("and", format!("[{where_type}!]")),
        Member::new("or", format!("[{where_type}!]")),
        Member::new("not", where_type),
    ]
}

fn predicate(catalog: &Catalog, collection: &Collection) -> Definition {
    let mut members = logic(&collection.where_type());
    members.push(Member::new("id", "IDFilter"));
    members.extend(collection.all_fields().filter_map(|field| field_filter(catalog, field)));
    if is_optional_target(catalog, collection) && collection.field_named("isNull").is_none() {
        members.push(filter::is_null().described("Through a relation only: true where there is no such record."));
    }
    Definition::new(Form::Input, collection.where_type(), members).by(&collection.name)
}

/// Whether any optional relation targets this collection.
fn is_optional_target(catalog: &Catalog, collection: &Collection) -> bool {
    let own = catalog.collections.iter().flat_map(Collection::all_fields);
    let inner = catalog.embedded.iter().flat_map(|each| &each.fields);
    own.chain(inner).any(|field| match field.kind {
        FieldKind::ToOne { target, .. } | FieldKind::OneToOne { target, .. } => {
            target == collection.id
                && !field.is_non_null()
                && !field.restrictions.opaque
                && field.abstract_type().is_none()
        }
        _ => false,
    })
}

pub(super) fn field_filter(catalog: &Catalog, field: &Field) -> Option<Member> {
    let many = field.list.is_some();
    let of = match field.kind {
        _ if !field.is_queryable() => return None,
        FieldKind::Scalar(scalar) => {
            if many {
                filter::list_type(scalar)
            } else {
                filter::single_type(scalar)
            }
        }
        FieldKind::Enum(id) => {
            let each = catalog.enum_type(id).expect("a catalog resolves its own types");
            if many { each.list_filter_type() } else { each.filter_type() }
        }
        FieldKind::Embedded(id) => {
            let embedded = catalog.embedded(id).expect("a catalog resolves its own types");
            if many { embedded.list_filter_type() } else { embedded.where_type() }
        }
        _ if field.is_to_many() => target(catalog, field).list_filter_type(),
        _ => target(catalog, field).where_type(),
    };
    Some(Member::of_field(field, of))
}

fn list_filter(name: &str, where_type: &str, declared: &str, more: Option<Member>) -> Definition {
    let mut members: Vec<Member> =
        ["some", "every", "none"].map(|quantifier| Member::new(quantifier, where_type)).to_vec();
    members.push(Member::new("count", "IntFilter"));
    members.extend(more);
    Definition::new(Form::Input, name, members).by(declared)
}

fn order(catalog: &Catalog, collection: &Collection) -> Definition {
    let mut members = vec![Member::new("id", "SortDirection")];
    members.extend(order_keys(catalog, &collection.name, &collection.fields));
    members.extend(collection.derived.iter().filter_map(|field| field_order(catalog, field)));
    members.extend(Searched::collection(catalog, collection).map(Searched::order_key));
    members.push(random_key());
    Definition::new(Form::OneOf, collection.order_type(), members)
        .described("One key per list element, so the order of keys is never ambiguous.")
        .by(&collection.name)
}

pub(super) fn random_key() -> Member {
    Member::new(RANDOM_KEY, "Int").described("A seed to shuffle by.")
}

fn order_keys(catalog: &Catalog, owner: &str, fields: &[Field]) -> Vec<Member> {
    fields.iter().filter_map(|field| field_order(catalog, field)).chain(spatial::order_key(owner, fields)).collect()
}

pub(super) fn field_order(catalog: &Catalog, field: &Field) -> Option<Member> {
    let of = match field.kind {
        _ if !field.is_queryable() => return None,
        _ if field.is_to_many() => "CountOrder".to_owned(),
        _ if field.list.is_some() || field.is_spatial() => return None,
        FieldKind::Scalar(Scalar::Json) => return None,
        FieldKind::Scalar(_) | FieldKind::Enum(_) => "SortDirection".to_owned(),
        FieldKind::Embedded(id) => {
            let embedded = catalog.embedded(id).expect("a catalog resolves its own types");
            if order_keys(catalog, &embedded.name, &embedded.fields).is_empty() {
                return None;
            }
            embedded.order_type()
        }
        _ => target(catalog, field).order_type(),
    };
    Some(Member::of_field(field, of))
}
