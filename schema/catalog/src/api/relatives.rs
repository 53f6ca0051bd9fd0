//! API members that filter and sort records by aggregates of their relatives. Their types are named last, so that they
//! give way to every other name.

use super::collection::target;
use super::definition::{Definition, Form, Member, TypeNames};
use crate::catalog::{Catalog, Collection, Field};

/// Adds `where` and `having` to the filters of lists, and a key such as `ordersAggregate` to the orders.
pub(super) fn add(catalog: &Catalog, mut definitions: Vec<Definition>) -> Vec<Definition> {
    let names = TypeNames::of(&definitions);
    let order_type = |collection: &Collection| names.unused(&format!("{}AggregateOrder", collection.name));
    for collection in &catalog.collections {
        let mut filters = vec![narrowing(collection).described("Narrows the records for the conditions beside it.")];
        if collection.operations.aggregate {
            filters.push(Member::new("having", collection.having_type()));
            definitions.push(order(collection, order_type(collection)));
        }
        extend(&mut definitions, &collection.list_filter_type(), filters);
        let free = keys(catalog, collection).filter(|(key, _)| collection.any_field_named(key).is_none());
        let member = |(name, field)| Member { name, ..Member::of_field(field, order_type(target(catalog, field))) };
        extend(&mut definitions, &collection.order_type(), free.map(member).collect());
    }
    definitions
}

/// A warning for each sort key that the API lacks because a declared field has its name.
pub(super) fn warnings(catalog: &Catalog) -> Vec<String> {
    let mut warnings = Vec::new();
    for collection in &catalog.collections {
        for (key, field) in keys(catalog, collection).filter(|(key, _)| collection.any_field_named(key).is_some()) {
            warnings.push(format!(
                "{}.{key} takes the name of the key that sorts by an aggregate of {}, so the API does not have that \
                 key.",
                collection.name, field.name
            ));
        }
    }
    warnings
}

/// The lists of a collection whose records can be aggregated, each with the name of its sort key.
fn keys<'c>(catalog: &'c Catalog, collection: &'c Collection) -> impl Iterator<Item = (String, &'c Field)> {
    let keys = collection.all_fields().filter_map(|field| Some((field.aggregate_key()?, field)));
    keys.filter(|(_, field)| target(catalog, field).operations.aggregate)
}

fn narrowing(collection: &Collection) -> Member {
    Member::new("where", collection.where_type())
}

fn order(collection: &Collection, name: String) -> Definition {
    let mut members = vec![narrowing(collection), Member::new("count", "SortDirection")];
    for field in collection.all_fields() {
        members.extend(
            field.statistic_keys().map(|(name, _)| Member { name, ..Member::of_field(field, "SortDirection") }),
        );
    }
    Definition::new(Form::Input, name, members).described("One statistic, and optionally `where`.").by(&collection.name)
}

/// A declared type may have taken the name, which is reported as a collision.
fn extend(definitions: &mut [Definition], name: &str, members: Vec<Member>) {
    if let Some(definition) = definitions.iter_mut().find(|each| each.name == name && !each.is_declared()) {
        definition.members.extend(members);
    }
}
