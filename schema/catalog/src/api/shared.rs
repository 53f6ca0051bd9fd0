//! Definitions common to every API: directives, scalars, the Relay types, and reserved names.

use super::definition::{Definition, Form, Member};
use crate::catalog::{FILE_TYPE, Scalar, capitalize};
use crate::{Catalog, scalar};
use std::collections::BTreeMap;

/// Whether no rule grants the API's callers any access.
pub(super) fn is_closed(catalog: &Catalog) -> bool {
    catalog.is_restricted
        && catalog.collections.is_empty()
        && catalog.buckets.is_empty()
        && catalog.logic.functions.is_empty()
}

/// The executable directives, and `@oneOf`, which tools from before September 2025 do not know.
pub(super) fn directives(catalog: &Catalog, roots: &[Definition]) -> Vec<Definition> {
    if is_closed(catalog) {
        return Vec::new();
    }
    let consistency = Definition::new(
        Form::Directive("QUERY"),
        "consistency",
        vec![Member::new("level", "ConsistencyLevel!"), Member::new("maxStaleness", "Duration")],
    )
    .described("STRONG = linearizable read (default). STALE = any replica, at most `maxStaleness` old.");
    let moment = vec![Member::new("time", "DateTime"), Member::new("version", "CommitVersion")];
    let as_of = Definition::new(Form::Directive("QUERY"), "asOf", moment)
        .described("Reads the database as it was at a time or at a version: give one of them.");
    let optional = Definition::new(Form::Directive("VARIABLE_DEFINITION"), "optional", Vec::new())
        .described("The variable may have no value, and its condition or guard is then left out.");
    let mut directives = vec![consistency, as_of, optional];
    if roots.iter().any(|root| root.name == "Mutation") {
        directives.push(
            Definition::new(Form::Directive("MUTATION"), "idempotent", vec![Member::new("key", "String!")])
                .described("Makes a retried mutation return the first result."),
        );
        let flag = |name: &str| Definition::new(Form::Directive("MUTATION"), name, Vec::new());
        directives.push(flag("preview").described("Runs the mutation with its triggers, commits nothing, and lists its writes in `extensions.preview`. For admins."));
        if !catalog.is_restricted {
            directives.push(
                flag("withoutTriggers").described("Fires no triggers: for a write that reverses their writes too."),
            );
        }
    }
    let one_of = Definition::new(Form::Directive("INPUT_OBJECT"), "oneOf", Vec::new());
    directives.push(one_of.described("Indicates an Input Object is a OneOf Input Object."));
    directives
}

/// Types that do not depend on the catalog. Unreferenced types are omitted.
pub(super) fn types() -> Vec<Definition> {
    let value = |name: &str| Member::new(name, "");
    let values = |names: &[&str]| names.iter().map(|name| value(name)).collect::<Vec<_>>();
    let mut types: Vec<Definition> = Scalar::ALL.into_iter().filter_map(scalar).collect();
    types.push(
        Definition::new(Form::Scalar(None), "CommitVersion", Vec::new())
            .described("Opaque, totally ordered commit position. Usable as a resume token and for read-your-writes."),
    );
    let id = Member::new("id", "ID!").described("Globally unique, opaque, stable across renames.");
    types.push(Definition::new(Form::Interface, "Node", vec![id]).described("Relay Global Object Identification"));
    types.push(Definition::new(
        Form::Object(&[]),
        "PageInfo",
        vec![
            Member::new("hasNextPage", "Boolean!"),
            Member::new("hasPreviousPage", "Boolean!"),
            Member::new("startCursor", "String"),
            Member::new("endCursor", "String"),
        ],
    ));
    let directions = ["ASC", "DESC", "ASC_NULLS_FIRST", "ASC_NULLS_LAST", "DESC_NULLS_FIRST", "DESC_NULLS_LAST"];
    types.push(Definition::new(Form::Enum, "SortDirection", values(&directions)));
    types.push(Definition::new(Form::Input, "CountOrder", vec![Member::new("count", "SortDirection!")]));
    types.push(Definition::new(
        Form::Object(&[]),
        "RecordMeta",
        vec![
            Member::new("version", "CommitVersion!").described("The commit that last wrote the record itself."),
            Member::new("readVersion", "CommitVersion!").described(
                "The commit as of which this response shows the record and its relations. Pass it as \
                 `ifUnchangedSince` when you edit the record.",
            ),
            Member::new("createdAt", "DateTime!"),
            Member::new("updatedAt", "DateTime!"),
        ],
    ));
    types.push(
        Definition::new(
            Form::Object(&[]),
            "Commit",
            vec![Member::new("version", "CommitVersion!"), Member::new("time", "DateTime!")],
        )
        .described("Where a transaction committed."),
    );
    types.push(Definition::new(Form::Enum, "ConflictAction", values(&["ERROR", "IGNORE", "UPDATE"])));
    types.push(Definition::new(Form::Enum, "ConsistencyLevel", values(&["STRONG", "SNAPSHOT", "STALE"])));
    types
}

/// A scalar's definition; `None` for GraphQL's built-in scalars.
fn scalar(scalar: Scalar) -> Option<Definition> {
    match scalar.info().definition {
        scalar::Definition::BuiltIn => None,
        scalar::Definition::Custom { description, specified_by } => {
            Some(Definition::new(Form::Scalar(specified_by), scalar.name(), Vec::new()).described(description))
        }
    }
}

/// Type names reserved for future releases, each with the declared type that it derives from (empty for built-in
/// types). Declared types may not use them, or an upgrade would break the schema.
pub(super) fn reserved(catalog: &Catalog) -> BTreeMap<String, String> {
    let mut names = BTreeMap::new();
    let shared = [
        "Subscription",
        "ChangeKind",
        "CacheScope",
        "ConflictAction",
        "TextFilter",
        "GeoShape",
        "GeoPointFilter",
        "GeoNear",
        "Boolean",
        "String",
        "Int",
        "Float",
        "ID",
        "BooleanAggregate",
        "Commit",
        "Mutation",
    ];
    for name in shared {
        names.insert(name.to_owned(), String::new());
    }
    for collection in &catalog.collections {
        let suffixes = [
            "Increment",
            "ListChange",
            "Merge",
            "Conflict",
            "UniqueKey",
            "Field",
            "UpsertPayload",
            "Change",
            "DistanceOrder",
            "UpdateIn",
        ];
        for suffix in suffixes {
            names.insert(format!("{}{suffix}", collection.name), collection.name.clone());
        }
        names.insert(format!("{}DeletePayload", capitalize(&collection.plural)), collection.name.clone());
    }
    for embedded in catalog.embedded.iter().filter(|each| each.id != FILE_TYPE) {
        names.insert(format!("{}Patch", embedded.name), embedded.name.clone());
    }
    names
}
