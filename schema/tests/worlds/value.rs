//! The values that the model stores and mutations write.

use std::collections::BTreeMap;
use std::sync::Arc;
use vivarium_oracle::scalar::Scalar;

/// The `id` of a record, as the server writes it.
pub type Id = String;

/// What a field holds.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    Null,
    Scalar(Arc<Scalar>),
    List(Vec<Value>),
    Object(BTreeMap<String, Value>),
    Reference(Id),
}

pub type Document = BTreeMap<String, Value>;

impl Value {
    pub fn is_null(&self) -> bool {
        matches!(self, Value::Null)
    }

    pub fn scalar(scalar: Scalar) -> Value {
        Value::Scalar(Arc::new(scalar))
    }
}

/// A field of a record or of an embedded value.
pub fn field<'a>(of: &'a BTreeMap<String, Value>, name: &str) -> &'a Value {
    static NULL: Value = Value::Null;
    of.get(name).unwrap_or(&NULL)
}

/// Nulls are never equal.
pub fn equal(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Scalar(one), Value::Scalar(other)) => one.equals(other),
        (Value::Reference(one), Value::Reference(other)) => one == other,
        _ => false,
    }
}
