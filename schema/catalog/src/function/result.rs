//! What a function has returned, as the value that a stored field of its type would have.

use crate::catalog::{Catalog, Field, FieldKind};
use crate::enum_value::enum_value;
use crate::input_path::InputPath;
use crate::{GlobalId, Input, scalar};
use vivarium_storage::{CollectionId, Value};

/// Coerces the result of the function that `field` declares. Members that an embedded type lacks are ignored.
///
/// # Errors
/// A sentence for the function's author, which begins with the place in the result.
pub fn result_value(catalog: &Catalog, field: &Field, result: &Input) -> Result<Value, String> {
    of_field(catalog, field, result, "the result")
}

fn of_field(catalog: &Catalog, field: &Field, given: &Input, place: &str) -> Result<Value, String> {
    match (field.list, given) {
        (None, _) | (_, Input::Null) => one(catalog, (field, field.required), given, place),
        (Some(list), Input::List(elements)) => {
            let element = |(at, each)| one(catalog, (field, list.element_required), each, &format!("{place}[{at}]"));
            elements.iter().enumerate().map(element).collect::<Result<_, _>>().map(Value::List)
        }
        (Some(_), other) => Err(format!("{place} must be an array, not {}.", scalar::found(other))),
    }
}

fn one(catalog: &Catalog, (field, required): (&Field, bool), given: &Input, place: &str) -> Result<Value, String> {
    let misfit = |reason: String| format!("{place} does not fit its type. {reason}");
    match (field.kind, given) {
        (_, Input::Null) if required => Err(format!("{place} is null or undefined, but its type is not nullable.")),
        (_, Input::Null) => Ok(Value::Null),
        (FieldKind::Scalar(kind), _) => scalar::coerce(kind, field.precision, given).map_err(misfit),
        (FieldKind::Enum(id), _) => {
            enum_value(catalog, id, given, &InputPath::Root(&[])).map_err(|failure| misfit(failure.message))
        }
        (FieldKind::Embedded(id), Input::Object(_)) => {
            let embedded = catalog.embedded(id).expect("a catalog resolves its own types");
            let mut members = Vec::new();
            for member in embedded.fields.iter().filter(|member| !member.hidden) {
                let given = given.field(&member.name).unwrap_or(&Input::Null);
                members.push((member.id, of_field(catalog, member, given, &format!("{place}.{}", member.name))?));
            }
            members.retain(|(_, value)| *value != Value::Null);
            members.sort_by_key(|(id, _)| *id);
            Ok(Value::Record(members))
        }
        (FieldKind::Embedded(_), other) => Err(format!("{place} must be an object, not {}.", scalar::found(other))),
        (FieldKind::ToOne { target, .. }, _) => reference(target, given).ok_or_else(|| {
            let name = &catalog.collection(target).expect("a catalog resolves its own relations").name;
            format!("{place} must be the id of a record of {name}, or an object with that id.")
        }),
        _ => unreachable!("results and embedded values have no other relations"),
    }
}

fn reference(target: CollectionId, given: &Input) -> Option<Value> {
    let Input::String(text) = given.field("id").unwrap_or(given) else { return None };
    GlobalId::parse(text).filter(|id| id.collection == target).map(|id| Value::Uuid(id.document))
}
