//! Input values after variables are bound, and before they are coerced to a stored type.

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::sync::Arc;
use vivarium_storage::Value;

/// A GraphQL input value. An absent field is one that an object does not list; null is [`Input::Null`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Input {
    /// An explicit null.
    Null,
    /// `true` or `false`.
    Bool(bool),
    /// An integer that fits in 64 bits.
    Int(i64),
    /// Any other number, by its digits, so that a Decimal keeps them.
    Number(String),
    /// A string.
    String(String),
    /// The name of an enum's value (a string, when it came in a variable).
    Enum(String),
    /// A list.
    List(Vec<Input>),
    /// An input object, its fields in the order given.
    Object(Vec<(String, Input)>),
    /// A custom scalar in a variable, which was parsed when the variable was validated. Never part of a catalog.
    #[serde(skip)]
    Coerced(Arc<CoercedScalar>),
}

/// A scalar with the result of its coercion.
#[derive(Debug, PartialEq)]
pub struct CoercedScalar {
    /// The name of the type that it was coerced to.
    pub scalar: &'static str,
    /// The stored value.
    pub value: Value,
    /// What the client sent, for messages and for uses as another type.
    pub source: Input,
}

impl Input {
    /// JSON as an untyped input. Its strings are moved out.
    pub fn from_json(json: &mut Json) -> Input {
        match json {
            Json::Null => Input::Null,
            Json::Bool(value) => Input::Bool(*value),
            Json::Number(number) => number.as_i64().map_or_else(|| Input::Number(number.to_string()), Input::Int),
            Json::String(text) => Input::String(std::mem::take(text)),
            Json::Array(elements) => Input::List(elements.iter_mut().map(Input::from_json).collect()),
            Json::Object(fields) => {
                Input::Object(fields.iter_mut().map(|(name, value)| (name.clone(), Input::from_json(value))).collect())
            }
        }
    }

    /// The input as the client sent it.
    pub fn source(&self) -> &Input {
        if let Input::Coerced(coerced) = self { &coerced.source } else { self }
    }

    /// An estimate of the memory of a copy, or of what is compiled from it.
    pub fn bytes(&self) -> usize {
        size_of::<Input>()
            + match self {
                Input::Null | Input::Bool(_) | Input::Int(_) => 0,
                Input::Number(text) | Input::String(text) | Input::Enum(text) => text.len(),
                Input::List(elements) => elements.iter().map(Input::bytes).sum(),
                Input::Object(fields) => {
                    fields.iter().map(|(name, value)| size_of::<String>() + name.len() + value.bytes()).sum()
                }
                Input::Coerced(coerced) => coerced.source.bytes(),
            }
    }

    /// Whether an object at any depth has a field of this name.
    pub fn names(&self, name: &str) -> bool {
        match self {
            Input::List(items) => items.iter().any(|item| item.names(name)),
            Input::Object(fields) => fields.iter().any(|(field, value)| field == name || value.names(name)),
            _ => false,
        }
    }

    /// A field of an object: `None` when it is absent or this is not an object.
    pub fn field(&self, name: &str) -> Option<&Input> {
        match self {
            Input::Object(fields) => fields.iter().find(|(field, _)| field == name).map(|(_, value)| value),
            _ => None,
        }
    }
}
