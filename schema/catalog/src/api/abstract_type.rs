//! API types for interfaces and unions: the type itself, its connection, and filters and sort keys over the shared
//! fields.

use super::collection::*;
use super::definition::{Definition, Form, Member};
use super::search::{self, Searched};
use crate::catalog::{AbstractType, Catalog, Field};

/// The root field that lists the records of an abstract type.
pub(super) fn root(catalog: &Catalog, abstract_type: &AbstractType) -> Member {
    let of = format!("{}!", abstract_type.connection_type());
    let arguments = arguments(catalog, abstract_type);
    let description = format!("Records of all types that {} has, page by page.", abstract_type.name);
    Member::new(&abstract_type.plural, of).with(arguments).described(description).by(&abstract_type.name)
}

/// The arguments of its lists.
pub(super) fn arguments(catalog: &Catalog, abstract_type: &AbstractType) -> Vec<Member> {
    let mut arguments = list_arguments(abstract_type.where_type(), &abstract_type.order_type());
    arguments.extend(Searched::abstract_type(catalog, abstract_type).map(Searched::argument));
    arguments
}

/// The API types of an abstract type.
pub(super) fn definitions(catalog: &Catalog, abstract_type: &AbstractType) -> Vec<Definition> {
    let declared = |form, name: String, members| Definition::new(form, name, members).by(&abstract_type.name);
    let mut filters = logic(&abstract_type.where_type());
    filters.push(Member::new("id", "IDFilter"));
    filters.extend(shared(catalog, abstract_type, |field| {
        // `matches` needs `@search` in every member.
        let mut members = catalog.members(abstract_type);
        let is_searchable = members.all(|member| member.searchable_fields().any(|own| own.name == field.name));
        field_filter(catalog, &Field { search: field.search.filter(|_| is_searchable), ..field.clone() })
    }));
    let mut keys = vec![Member::new("id", "SortDirection")];
    keys.extend(shared(catalog, abstract_type, |field| field_order(catalog, field)));
    let mut edge = edge_members(&abstract_type.name);
    let mut connection = connection_members(&abstract_type.name, &abstract_type.edge_type());
    if let Some(searched) = Searched::abstract_type(catalog, abstract_type) {
        keys.push(searched.order_key());
        search::extend_edge(&mut edge);
        connection.push(search::corrections());
    }
    keys.push(random_key());
    edge.extend(super::spatial::edge_field(catalog));
    vec![
        itself(catalog, abstract_type),
        declared(Form::Object(&[]), abstract_type.connection_type(), connection),
        declared(Form::Object(&[]), abstract_type.edge_type(), edge),
        declared(Form::Input, abstract_type.where_type(), filters),
        declared(Form::OneOf, abstract_type.order_type(), keys)
            .described("One key per list element, so the order of keys is never ambiguous."),
    ]
}

fn itself(catalog: &Catalog, abstract_type: &AbstractType) -> Definition {
    let mut definition = if abstract_type.interface {
        let mut members = vec![Member::new("id", "ID!")];
        let outputs = shared(catalog, abstract_type, |field| Some(output_field(catalog, field)));
        members.extend(outputs.into_iter().zip(&abstract_type.fields).map(|(mut member, declared)| {
            member.description.clone_from(&declared.description);
            member
        }));
        Definition::new(Form::Interface, &abstract_type.name, members).of_types(vec!["Node".to_owned()])
    } else {
        let members = catalog.members(abstract_type).map(|collection| collection.name.clone()).collect();
        Definition::new(Form::Union, &abstract_type.name, Vec::new()).of_types(members)
    };
    definition.description.clone_from(&abstract_type.description);
    definition.by(&abstract_type.name)
}

/// The members for the shared fields. Their types are taken from the first collection.
fn shared(catalog: &Catalog, abstract_type: &AbstractType, member: impl Fn(&Field) -> Option<Member>) -> Vec<Member> {
    let first = catalog.members(abstract_type).next().expect("a family has members");
    let members = abstract_type.fields.iter().filter_map(|declared| {
        let field = first.any_field_named(&declared.name).expect("all members have the family's fields");
        Some(Member { deprecated: declared.deprecated.clone(), ..member(field)? })
    });
    members.collect()
}
