//! Counts the required arguments and input fields that a document leaves out.
//!
//! The library keeps an error for each of them, so the two bytes `{}` can make as many errors as their type has fields.

use apollo_compiler::ast::{InputValueDefinition, Type};
use apollo_compiler::executable::{Field, Value};
use apollo_compiler::{Node, Schema};
use vivarium_storage::meter;

/// What the arguments of a field lack.
pub(super) fn missing_in_field(schema: &Schema, field: &Field) -> usize {
    let definition = &field.definition;
    meter::charge(definition.arguments.len() * (field.arguments.len() + 1));

    let is_missing = |wanted: &&Node<InputValueDefinition>| {
        wanted.is_required() && field.specified_argument_by_name(&wanted.name).is_none()
    };
    let mut missing = definition.arguments.iter().filter(is_missing).count();
    for argument in &field.arguments {
        if let Some(wanted) = definition.argument_by_name(&argument.name) {
            missing += missing_in_value(schema, &wanted.ty, &argument.value);
        }
    }
    missing
}

/// What the objects in a value of this type lack.
pub(super) fn missing_in_value(schema: &Schema, ty: &Type, value: &Value) -> usize {
    let Some(input) = schema.get_input_object(ty.inner_named_type()) else { return 0 };
    match value {
        Value::List(elements) => elements.iter().map(|element| missing_in_value(schema, ty, element)).sum(),
        Value::Object(members) => {
            meter::charge(input.fields.len() * (members.len() + 1));
            let mut missing = 0;
            for (name, wanted) in &input.fields {
                missing += match members.iter().find(|(given, _)| given == name) {
                    Some((_, member)) => missing_in_value(schema, &wanted.ty, member),
                    None => usize::from(wanted.is_required()),
                };
            }
            missing
        }
        _ => 0,
    }
}
