//! Suggestions for an unknown name: a similar one, or the same one a level deeper.

use crate::suggest::did_you_mean;
use apollo_compiler::Schema;
use apollo_compiler::ast::FieldDefinition;
use apollo_compiler::schema::{EnumType, ExtendedType, InputObjectType};

/// Maximum names to list when none resembles the given one.
const LISTED_MAX: usize = 16;

/// The hint for an output type without the field `given`.
pub(super) fn output_field(schema: &Schema, owner: &str, given: &str) -> String {
    let roots =
        [&schema.schema_definition.query, &schema.schema_definition.mutation, &schema.schema_definition.subscription];
    let [query, mutation, subscription] = roots.map(|root| root.as_ref().map_or("", |name| name.as_str()));
    let has = |owner: &str| output_fields(schema, owner).any(|field| field.name == given);
    let reads = owner == query || owner == subscription;
    if reads && has(mutation) {
        return " This field writes data: send it as a mutation.".to_owned();
    }
    if owner == mutation && has(query) {
        return " This field reads data: send it as a query.".to_owned();
    }
    if (owner == query || owner == mutation) && has(subscription) {
        return " This field is a stream: send it as a subscription.".to_owned();
    }
    // Fields that hold the records of a page, or the record that was written.
    let is_holder = |field: &&FieldDefinition| {
        !field.arguments.iter().any(|argument| argument.is_required()) && has(field.ty.inner_named_type())
    };
    if let Some(holder) = output_fields(schema, owner).find(is_holder).filter(|_| !reads) {
        return format!(" Did you mean {} {{ {given} }}?", holder.name);
    }
    if let Some(member) = members(schema, owner).into_iter().find(|member| has(member)) {
        return format!(" {member} has it: select it in ... on {member} {{ {given} }}.");
    }
    did_you_mean(given, output_fields(schema, owner).map(|field| field.name.as_str()))
}

/// The hint for an input type without the field `given`.
pub(super) fn input_field(schema: &Schema, input: &InputObjectType, given: &str) -> String {
    let holder = input.fields.values().find(|field| has_input_field(schema, field.ty.inner_named_type(), given));
    if let Some(holder) = holder {
        return format!(" Did you mean {}: {{ {given}: ... }}?", holder.name);
    }
    let names = || input.fields.keys().map(|name| name.as_str());
    let meant = did_you_mean(given, names());
    if meant.is_empty() { listed(" It has", names()) } else { meant }
}

/// The hint for an enum without the value `given`.
pub(super) fn enum_value(each: &EnumType, given: &str) -> String {
    let names = || each.values.keys().map(|name| name.as_str());
    listed(" Use one of", names()) + &did_you_mean(given, names())
}

/// The hint for a field or directive without the argument `given`. `place` is, for example, `Query.products` or
/// `@include`.
pub(super) fn argument(schema: &Schema, place: &str, given: &str) -> String {
    let arguments = match (place.strip_prefix('@'), place.split_once('.')) {
        (Some(directive), _) => schema.directive_definitions.get(directive).map(|directive| &directive.arguments),
        (None, Some((owner, name))) => {
            output_fields(schema, owner).find(|field| field.name == name).map(|field| &field.arguments)
        }
        (None, None) => None,
    };
    let Some(arguments) = arguments else { return String::new() };
    let meant = did_you_mean(given, arguments.iter().map(|argument| argument.name.as_str()));
    let holder = arguments.iter().find(|argument| has_input_field(schema, argument.ty.inner_named_type(), given));
    match holder {
        Some(holder) if meant.is_empty() => format!(" Did you mean {}: {{ {given}: ... }}?", holder.name),
        None if meant.is_empty() => listed(" Use one of", arguments.iter().map(|argument| argument.name.as_str())),
        _ => meant,
    }
}

/// The hint for a value that should be an object. `given` is its text, if it was a name.
pub(super) fn object_form(input: &InputObjectType, given: &str) -> String {
    let known = [given, "eq"].into_iter().find(|name| input.fields.contains_key(*name));
    let field = known.or_else(|| input.fields.keys().next().map(|name| name.as_str()));
    field.map_or_else(String::new, |field| format!(" Write an object, as in {{ {field}: ... }}."))
}

fn has_input_field(schema: &Schema, ty: &str, name: &str) -> bool {
    matches!(schema.types.get(ty), Some(ExtendedType::InputObject(input)) if input.fields.contains_key(name))
}

pub(super) fn output_fields<'s>(schema: &'s Schema, owner: &str) -> impl Iterator<Item = &'s FieldDefinition> {
    let fields = match schema.types.get(owner) {
        Some(ExtendedType::Object(object)) => Some(&object.fields),
        Some(ExtendedType::Interface(interface)) => Some(&interface.fields),
        _ => None,
    };
    fields.into_iter().flat_map(|fields| fields.values()).map(|field| -> &'s FieldDefinition { field })
}

/// The object types that a value of an interface or a union may have.
fn members<'s>(schema: &'s Schema, owner: &str) -> Vec<&'s str> {
    match schema.types.get(owner) {
        Some(ExtendedType::Union(union)) => union.members.iter().map(|member| member.as_str()).collect(),
        Some(ExtendedType::Interface(_)) => {
            let has_it = |each: &&'s ExtendedType| match each {
                ExtendedType::Object(object) => object.implements_interfaces.iter().any(|it| it.as_str() == owner),
                _ => false,
            };
            schema.types.values().filter(has_it).map(|each| each.name().as_str()).collect()
        }
        _ => Vec::new(),
    }
}

fn listed<'n>(before: &str, names: impl Iterator<Item = &'n str>) -> String {
    let names: Vec<&str> = names.collect();
    if names.is_empty() || names.len() > LISTED_MAX { String::new() } else { format!("{before} {}.", names.join(", ")) }
}
