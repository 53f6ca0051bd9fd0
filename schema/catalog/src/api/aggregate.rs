//! API types for aggregates, groups and `having` filters.

use super::collection::value_type;
use super::definition::{Definition, Form, Member};
use super::filter;
use crate::catalog::{Aggregation, Catalog, Collection, Field};

/// A connection's `aggregate`, `groups` and `groupCount` fields.
pub(super) fn members(collection: &Collection) -> Vec<Member> {
    if !collection.operations.aggregate {
        return Vec::new();
    }
    let aggregate = Member::new("aggregate", format!("{}!", collection.aggregate_type()))
        .described("Of all records that the filter lets through, whatever the page.");
    let mut members = vec![aggregate];
    if keys(collection).next().is_some() {
        let by = Member::new("by", format!("[{}!]!", collection.group_key_type()));
        let having = Member::new("having", collection.having_type());
        let zone = Member::new("timeZone", "String");
        let arguments = vec![
            by.clone().described("What a group has in common."),
            zone.clone().described("Of the buckets: an IANA name."),
            having.clone().described("Filters the groups. By default, all groups are returned."),
            Member::new("orderBy", format!("[{}!]", collection.group_order_type()))
                .described("Sorts the groups. By default, they are sorted by their keys."),
            Member::new("first", "Int").described("The size of the page. Default: all groups."),
            Member::new("offset", "Int").described("Passes so many groups first."),
        ];
        members.push(
            Member::new("groups", format!("[{}!]!", collection.group_type()))
                .with(arguments)
                .described("The same records, folded in groups."),
        );
        let count = Member::new("groupCount", "Int!").with(vec![by, zone, having]);
        members.push(count.described("The groups on all pages."));
    }
    members
}

/// The aggregate and group types of a collection.
pub(super) fn definitions(catalog: &Catalog, collection: &Collection) -> Vec<Definition> {
    if !collection.operations.aggregate {
        return Vec::new();
    }
    let by = |definition: Definition| definition.by(&collection.name);
    let aggregate = || Member::new("aggregate", format!("{}!", collection.aggregate_type()));
    let key = |field: &Field| Some(Member::of_field(field, field.key_form()?.type_name()));
    let mut group = vec![Member::new("key", format!("{}!", collection.group_values_type())), aggregate()];
    if collection.operations.list {
        let order = Member::new("orderBy", format!("[{}!]", collection.order_type()));
        let first = Member::new("first", "Int");
        group.push(Member::new("nodes", format!("[{}!]!", collection.name)).with(vec![order, first]));
    }
    let value = |field: &Field| Member::of_field(field, value_type(catalog, field));
    let values = keys(collection).map(value).collect();
    let mut definitions = vec![
        by(Definition::new(Form::Object(&[]), collection.aggregate_type(), aggregated(collection))),
        by(Definition::new(Form::Object(&[]), collection.group_type(), group)),
        by(Definition::new(Form::Object(&[]), collection.group_values_type(), values)
            .described("What the records of a group have in common; null where it is not grouped by that.")),
    ];
    definitions.extend([
        by(Definition::new(Form::OneOf, collection.group_key_type(), keys(collection).filter_map(key).collect())),
        by(Definition::new(Form::Input, collection.having_type(), having(collection))),
        by(Definition::new(Form::OneOf, collection.group_order_type(), order(collection))),
    ]);
    definitions
}

/// The types that do not depend on the catalog.
pub(super) fn types() -> Vec<Definition> {
    let values = |names: &[&str]| names.iter().map(|name| Member::new(*name, "")).collect::<Vec<_>>();
    let buckets = ["HOUR", "DAY", "WEEK", "MONTH", "QUARTER", "YEAR"];
    let mut types: Vec<Definition> = Aggregation::ALL.into_iter().map(of_aggregation).collect();
    types.extend(Aggregation::ALL.into_iter().filter_map(filter_of));
    types.push(Definition::new(Form::Enum, "DateTimeBucket", values(&buckets)).described(
        "A part of the calendar, in UTC or `timeZone`. Weeks begin on Monday; a bucket is named by its first instant.",
    ));
    types.push(
        Definition::new(Form::Enum, "DateBucket", values(&buckets[1..]))
            .described("A part of the calendar. Weeks begin on Monday; a bucket is named by its first day."),
    );
    types
}

fn of_aggregation(aggregation: Aggregation) -> Definition {
    let mut members = vec![Member::new("count", "Int!").described("Values that are not null.")];
    members.push(Member::new("countDistinct", "Int!"));
    members.extend(aggregation.sum().map(|sum| Member::new("sum", sum.name())));
    members.extend(aggregation.average().map(|average| Member::new("avg", average.name())));
    members.extend(aggregation.is_number().then(|| Member::new("stddev", "Float").described("Of a sample.")));
    if let Some(extreme) = aggregation.extreme() {
        members.extend([Member::new("min", extreme.name()), Member::new("max", extreme.name())]);
    }
    Definition::new(Form::Object(&[]), aggregation.type_name(), members)
}

fn filter_of(aggregation: Aggregation) -> Option<Definition> {
    let name = aggregation.filter_type()?;
    let sum = filter::single_type(aggregation.sum()?);
    // An average of integers is compared as a Decimal.
    let average = match aggregation {
        Aggregation::Float => filter::single_type(crate::catalog::Scalar::Float),
        _ => filter::single_type(crate::catalog::Scalar::Decimal),
    };
    let extreme = filter::single_type(aggregation.extreme()?);
    let members = vec![
        Member::new("sum", sum),
        Member::new("avg", average),
        Member::new("min", &extreme),
        Member::new("max", &extreme),
    ];
    Some(Definition::new(Form::Input, name, members))
}

fn aggregated(collection: &Collection) -> Vec<Member> {
    let field = |field: &Field| Some(Member::of_field(field, format!("{}!", field.aggregation()?.type_name())));
    let mut members = vec![Member::new("count", "Int!"), Member::new("id", "CountAggregate!")];
    members.extend(collection.all_fields().filter_map(field));
    members
}

fn keys(collection: &Collection) -> impl Iterator<Item = &Field> {
    collection.all_fields().filter(|field| field.key_form().is_some())
}

fn having(collection: &Collection) -> Vec<Member> {
    let mut members = super::collection::logic(&collection.having_type());
    members.push(Member::new("count", "IntFilter"));
    let taken: Vec<String> = members.iter().map(|member| member.name.clone()).collect();
    let free = collection.all_fields().filter(|field| !taken.contains(&field.name));
    members.extend(free.filter_map(|field| Some(Member::of_field(field, field.aggregation()?.filter_type()?))));
    members
}

fn order(collection: &Collection) -> Vec<Member> {
    let mut names = vec!["count".to_owned()];
    names.extend(collection.all_fields().filter(|field| field.orders_groups()).map(|field| field.name.clone()));
    for (key, _) in collection.all_fields().flat_map(Field::statistic_keys) {
        // A declared field of the same name takes precedence.
        if !names.contains(&key) {
            names.push(key);
        }
    }
    let member = |name: String| match collection.any_field_named(&name).filter(|_| name != "count") {
        Some(field) => Member::of_field(field, "SortDirection"),
        None => Member::new(name, "SortDirection"),
    };
    names.into_iter().map(member).collect()
}
