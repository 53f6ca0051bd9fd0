//! The root fields of functions, and the input types of their arguments.

use super::definition::{Definition, Form, Member};
use super::literal;
use crate::catalog::{Argument, ArgumentKind, Catalog, Field, FieldKind, List, RootFunction};

/// The fields of `Query`.
pub(super) fn queries(catalog: &Catalog) -> impl Iterator<Item = Member> {
    catalog.logic.functions.iter().filter(|each| !each.is_mutation).map(|each| root(catalog, each))
}

/// The fields of `Mutation`.
pub(super) fn mutations(catalog: &Catalog) -> impl Iterator<Item = Member> {
    catalog.logic.functions.iter().filter(|each| each.is_mutation).map(|each| root(catalog, each))
}

pub(super) fn inputs(catalog: &Catalog) -> impl Iterator<Item = Definition> {
    catalog.logic.inputs.iter().map(|input| {
        let members = input.fields.iter().map(|field| member(catalog, field)).collect();
        Definition { description: input.description.clone(), ..Definition::new(Form::Input, &input.name, members) }
    })
}

/// The type of an argument in SDL syntax.
pub fn argument_type(catalog: &Catalog, argument: &Argument) -> String {
    let name = match &argument.kind {
        ArgumentKind::Scalar(scalar) => scalar.name(),
        ArgumentKind::Enum(id) => &catalog.enum_type(*id).expect("a catalog resolves its own types").name,
        ArgumentKind::Input(name) => name,
        ArgumentKind::Upload => catalog.upload_name(),
    };
    wrapped(name, argument.list, argument.required)
}

/// The type of a function's result in SDL syntax.
pub fn result_type(catalog: &Catalog, field: &Field) -> String {
    let name = match field.kind {
        FieldKind::Scalar(scalar) => Some(scalar.name()),
        FieldKind::Enum(id) => catalog.enum_type(id).map(|each| each.name.as_str()),
        FieldKind::Embedded(id) => catalog.embedded(id).map(|each| each.name.as_str()),
        _ => field.relation().and_then(|(target, _)| catalog.collection(target)).map(|each| each.name.as_str()),
    };
    wrapped(name.expect("a catalog resolves its own types"), field.list, field.required)
}

fn root(catalog: &Catalog, RootFunction { field, arguments, .. }: &RootFunction) -> Member {
    let arguments = arguments.iter().map(|argument| member(catalog, argument)).collect();
    Member { description: field.description.clone(), ..Member::of_field(field, result_type(catalog, field)) }
        .with(arguments)
}

fn member(catalog: &Catalog, argument: &Argument) -> Member {
    let (description, default) = (argument.description.clone(), argument.default.as_ref().map(literal));
    Member { description, default, ..Member::new(&argument.name, argument_type(catalog, argument)) }
}

fn wrapped(name: &str, list: Option<List>, required: bool) -> String {
    let mark = |is_required| if is_required { "!" } else { "" };
    match list {
        Some(list) => format!("[{name}{}]{}", mark(list.element_required), mark(required)),
        None => format!("{name}{}", mark(required)),
    }
}
