//! The setup of gql.tada for an API, with the introspection type that its own command would write, so that `tsc` needs
//! no other tool.

use super::{Direction, SHAPE, scalar};
use crate::catalog::Scalar;
use apollo_compiler::ast::{FieldDefinition, InputValueDefinition, OperationType, Type};
use apollo_compiler::schema::ExtendedType;
use apollo_compiler::{Name, Node, Schema};

const SETUP: &str = "\
/* eslint-disable */
import { initGraphQLTada } from 'gql.tada';

export type { FragmentOf, ResultOf, VariablesOf } from 'gql.tada';
export { readFragment } from 'gql.tada';

/** Parses a document, and infers the types of its result and its variables. */
export const graphql = initGraphQLTada<{ introspection: Introspection; scalars: Scalars }>();
";

/// The text of a TypeScript module that exports `graphql`.
///
/// # Panics
/// If the SDL did not come from [`crate::api::generate`].
pub fn gql_tada(generated: &str) -> String {
    let schema = crate::api::compile(generated);
    let own = || schema.types.iter().filter(|(name, _)| !name.starts_with("__"));
    let custom_scalars = own().filter(|(_, each)| each.is_scalar() && !each.is_built_in());
    let scalars = String::from_iter(custom_scalars.map(|(name, _)| format!("  {name}: {};\n", json_type(name))));
    let types = String::from_iter(own().map(|(name, each)| format!("    {name}: {};\n", definition(&schema, each))));
    let root = |operation| union(schema.root_operation(operation).into_iter());
    format!(
        "{SETUP}\n/** The scalars as JSON has them. */\nexport type Scalars = {{\n{scalars}}};\n\n\
         export type Introspection = {{\n  name: never;\n  query: {};\n  mutation: {};\n  subscription: {};\n  \
         types: {{\n{types}  }};\n}};\n",
        root(OperationType::Query),
        root(OperationType::Mutation),
        root(OperationType::Subscription)
    )
}

/// gql.tada has one type for both directions. This is the form of results, which is also valid input.
fn json_type(name: &str) -> &'static str {
    match name {
        "JSON" | "_Any" => "unknown",
        "GeoShape" => SHAPE,
        _ if super::is_upload(name) => "Blob | { name: string; type: string; base64: string } | { url: string }",
        _ => scalar(Scalar::named(name), Direction::Gets),
    }
}

fn definition(schema: &Schema, defined: &ExtendedType) -> String {
    let name = defined.name();
    let head = format!("kind: '{}'; name: '{name}'", kind(defined));
    match defined {
        // gql.tada intersects it with the entry in `Scalars`.
        ExtendedType::Scalar(_) => "unknown".to_owned(),
        ExtendedType::Enum(each) => format!("{{ name: '{name}'; enumValues: {} }}", union(each.values.keys())),
        ExtendedType::Object(each) => format!("{{ {head}; fields: {} }}", fields(schema, each.fields.values())),
        ExtendedType::Interface(each) => {
            let objects = schema.types.values().filter(|other| other.is_object()).map(ExtendedType::name);
            let possible = union(objects.filter(|object| schema.is_subtype(name, object)));
            format!("{{ {head}; fields: {}; possibleTypes: {possible} }}", fields(schema, each.fields.values()))
        }
        ExtendedType::Union(each) => {
            let possible = union(each.members.iter().map(|member| &**member));
            format!("{{ {head}; fields: {{}}; possibleTypes: {possible} }}")
        }
        ExtendedType::InputObject(each) => {
            let inputs = Vec::from_iter(each.fields.values().map(|field| input_field(schema, field))).join(", ");
            format!("{{ {head}; isOneOf: {}; inputFields: [{inputs}] }}", each.is_one_of())
        }
    }
}

fn fields<'s>(schema: &Schema, fields: impl Iterator<Item = &'s Node<FieldDefinition>>) -> String {
    let member = |field: &Node<FieldDefinition>| {
        format!("'{0}': {{ name: '{0}'; type: {1} }}; ", field.name, reference(schema, &field.ty))
    };
    format!("{{ {}}}", String::from_iter(fields.map(member)))
}

fn input_field(schema: &Schema, field: &InputValueDefinition) -> String {
    // Only the presence of a default matters.
    let default = if field.default_value.is_some() { "string" } else { "null" };
    format!("{{ name: '{}'; type: {}; defaultValue: {default} }}", field.name, reference(schema, &field.ty))
}

fn reference(schema: &Schema, of: &Type) -> String {
    let wrap = |kind: &str, inner: &str| format!("{{ kind: '{kind}'; name: never; ofType: {inner} }}");
    let nullable = match of {
        Type::Named(name) | Type::NonNullNamed(name) => {
            let named = schema.types.get(name).expect("a valid schema defines its types");
            format!("{{ kind: '{}'; name: '{name}'; ofType: null }}", kind(named))
        }
        Type::List(element) | Type::NonNullList(element) => wrap("LIST", &reference(schema, element)),
    };
    if of.is_non_null() { wrap("NON_NULL", &nullable) } else { nullable }
}

fn kind(defined: &ExtendedType) -> &'static str {
    match defined {
        ExtendedType::Scalar(_) => "SCALAR",
        ExtendedType::Enum(_) => "ENUM",
        ExtendedType::Object(_) => "OBJECT",
        ExtendedType::Interface(_) => "INTERFACE",
        ExtendedType::Union(_) => "UNION",
        ExtendedType::InputObject(_) => "INPUT_OBJECT",
    }
}

fn union<'n>(names: impl Iterator<Item = &'n Name>) -> String {
    let literals = Vec::from_iter(names.map(|name| format!("'{name}'")));
    if literals.is_empty() { "never".to_owned() } else { literals.join(" | ") }
}
