//! Enum values: named in inputs, stored as numbers.

use crate::catalog::{Catalog, TypeId};
use crate::input_path::InputPath;
use crate::scalar::found;
use crate::suggest::did_you_mean;
use crate::{ApiError, Code, Input};
use vivarium_storage::Value;

/// An enum's value as it is stored.
pub fn enum_value(catalog: &Catalog, id: TypeId, input: &Input, path: &InputPath<'_>) -> Result<Value, ApiError> {
    let enum_type = catalog.enum_type(id).expect("a field's type is in the catalog");
    let named = match input {
        Input::Enum(name) | Input::String(name) => enum_type.value_named(name),
        _ => None,
    };
    named.map(|value| Value::Int(value.number)).ok_or_else(|| {
        let names: Vec<&str> = enum_type.values.iter().map(|value| value.name.as_str()).collect();
        let given = if let Input::Enum(given) | Input::String(given) = input { given } else { "" };
        let (all, meant) = (names.join(", "), did_you_mean(given, names.iter().copied()));
        let message = format!("{} is one of {all}, not {}.{meant}", enum_type.name, found(input));
        path.fail(Code::BadUserInput, message)
    })
}
