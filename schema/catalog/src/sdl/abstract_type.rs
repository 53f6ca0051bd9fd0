//! Interfaces and unions: which collections belong to each, and which fields these share.

use super::directive::Directives;
use super::document::{Document, Interface};
use super::report::Report;
use super::shape::{ObjectAt, Shapes, root_names};
use crate::catalog::SharedField;
use apollo_compiler::Name;
use apollo_compiler::ast::Type;

/// An interface or a union, with at least one member.
pub(super) struct AbstractTypeShape<'a> {
    pub(super) name: &'a Name,
    pub(super) plural: String,
    pub(super) description: Option<String>,
    pub(super) interface: bool,
    pub(super) fields: Vec<SharedField>,
    /// In source order.
    pub(super) members: Vec<ObjectAt>,
}

/// Resolves all interfaces and unions. Invalid ones are reported and omitted.
pub(super) fn resolve<'a>(
    document: &Document<'a>,
    shapes: &Shapes<'_>,
    report: &mut Report<'_>,
) -> Vec<AbstractTypeShape<'a>> {
    check_implemented(document, report);
    let mut abstract_types = Vec::new();
    for each in &document.interfaces {
        abstract_types.extend(interface(each, document, report));
    }
    for each in &document.unions {
        let definition = each.definition;
        let mut members: Vec<ObjectAt> = Vec::new();
        for name in &definition.members {
            let found = document.objects.iter().position(|object| object.definition.name == *name);
            match found.filter(|at| document.objects[*at].is_collection()) {
                Some(at) if members.contains(&at) => {
                    let message = format!("{} names {name} twice: remove one of them.", definition.name);
                    report.add(name.location(), "union", message);
                }
                Some(at) => members.push(at),
                None => {
                    let message = format!(
                        "{name} is not a collection, as union members must be: remove it from {}.",
                        definition.name
                    );
                    report.add(name.location(), "union", message);
                }
            }
        }
        if definition.members.is_empty() {
            report.add(
                definition.name.location(),
                "union",
                format!("{} has no members: name at least one collection.", definition.name),
            );
        }
        if members.is_empty() {
            continue;
        }
        let description = definition.description.as_ref().map(|text| text.to_string());
        let fields = common(shapes, &members);
        abstract_types.push(abstract_type(
            (&definition.name, description),
            &each.uses,
            false,
            (fields, members),
            report,
        ));
    }
    abstract_types
}

fn abstract_type<'a>(
    (name, description): (&'a Name, Option<String>),
    uses: &Directives<'_>,
    interface: bool,
    (fields, members): (Vec<SharedField>, Vec<ObjectAt>),
    report: &mut Report<'_>,
) -> AbstractTypeShape<'a> {
    let collection = uses.one("collection");
    if let Some(given) = collection.filter(|each| each.value("operations").is_some()) {
        let message = format!("{name} can only be listed: remove \"operations\".");
        report.add(given.place("operations"), "collection-name", message);
    }
    let (_, plural) = root_names(name, collection, report);
    AbstractTypeShape { name, plural, description, interface, fields, members }
}

/// Checks that only collections implement interfaces, and only interfaces of this document.
fn check_implemented(document: &Document<'_>, report: &mut Report<'_>) {
    for object in &document.objects {
        let name = &object.definition.name;
        for (at, interface) in object.definition.implements_interfaces.iter().enumerate() {
            let message = if !document.interfaces.iter().any(|each| each.definition.name == *interface) {
                format!("There is no interface {interface} for {name} to implement: declare it.")
            } else if !object.is_collection() {
                format!(
                    "{name} is an embedded value, and only collections implement interfaces: remove \"implements {interface}\"."
                )
            } else if object.definition.implements_interfaces[..at].contains(interface) {
                format!("{name} implements {interface} twice: remove one of them.")
            } else {
                continue;
            };
            report.add(interface.location(), "interface", message);
        }
    }
}

fn interface<'a>(
    each: &Interface<'a>,
    document: &Document<'_>,
    report: &mut Report<'_>,
) -> Option<AbstractTypeShape<'a>> {
    let definition = each.definition;
    let name = &definition.name;
    let implements = |at: &ObjectAt| {
        let object = &document.objects[*at];
        object.is_collection() && object.definition.implements_interfaces.contains(name)
    };
    let members: Vec<ObjectAt> = (0..document.objects.len()).filter(implements).collect();
    if members.is_empty() {
        let message =
            format!("No collection implements {name}: write \"type ... implements {name} @collection\", or remove it.");
        report.add(name.location(), "interface", message);
        return None;
    }
    let id = definition.fields.iter().find(|field| field.name == "id");
    if !id.is_some_and(|id| matches!(&id.ty, Type::NonNullNamed(of) if of == "ID")) {
        let message = format!("{name} describes records, which need an id: add \"id: ID!\".");
        report.add(id.map_or(name, |id| &id.name).location(), "interface", message);
    }
    let mut fields = Vec::new();
    for (field, uses) in definition.fields.iter().zip(&each.field_uses).filter(|(field, _)| field.name != "id") {
        let deprecated = uses.deprecation();
        let mut fits = true;
        for member in &members {
            let object = &document.objects[*member];
            let own = object.fields.iter().find(|own| own.definition.name == field.name);
            let place = object.definition.name.location();
            let owner = &object.definition.name;
            let message = match own {
                None => {
                    format!(
                        "{owner} implements {name} but is missing its field \"{}: {}\": add it.",
                        field.name, field.ty
                    )
                }
                Some(own) if own.definition.ty != field.ty => {
                    format!(
                        "{owner}.{} has the type {}, and {name} has {}: make them the same.",
                        field.name, own.definition.ty, field.ty
                    )
                }
                Some(own) if own.uses.one("hidden").is_some() => {
                    format!("{owner}.{} is @hidden, and {name} shows it: remove one of them.", field.name)
                }
                Some(own) if own.uses.one("deprecated").is_some() && deprecated.is_none() => {
                    format!("{owner}.{0} is @deprecated, and {name}.{0} is not: deprecate it there too.", field.name)
                }
                Some(_) => continue,
            };
            report.add(own.map_or(place, |own| own.definition.name.location()), "interface", message);
            fits = false;
        }
        if fits {
            let description = field.description.as_ref().map(|text| text.to_string());
            fields.push(SharedField { name: field.name.to_string(), description, deprecated });
        }
    }
    let description = definition.description.as_ref().map(|text| text.to_string());
    Some(abstract_type((name, description), &each.uses, true, (fields, members), report))
}

/// The visible fields that all members of a union have with the same type.
fn common(shapes: &Shapes<'_>, members: &[ObjectAt]) -> Vec<SharedField> {
    let (first, others) = members.split_first().expect("a union has members");
    let fields = shapes.objects[*first].fields.iter();
    let shared = fields.filter(|field| field.uses.one("hidden").is_none()).filter(|field| {
        others.iter().all(|other| {
            let fields = &shapes.objects[*other].fields;
            let same = fields.iter().find(|each| each.name == field.name);
            same.is_some_and(|same| same.definition.ty == field.definition.ty && same.uses.one("hidden").is_none())
        })
    });
    shared.map(|field| SharedField { name: field.name.to_string(), description: None, deprecated: None }).collect()
}
