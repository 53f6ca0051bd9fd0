//! How the oracle reads a test's data.

use crate::scalar::Scalar;
use std::sync::Arc;

/// A handle to a record or an embedded value, from which relations can be followed.
pub trait Record: Copy {
    /// The record's identity. Never called on an embedded value.
    fn id(&self) -> &str;

    /// Bytes that sort as the ids do.
    fn id_sort_key(&self) -> Vec<u8>;

    /// The value of any field but `id`.
    fn field(&self, name: &str) -> FieldValue<Self>;

    /// The scale that a Decimal field declares with `@precision`.
    fn scale(&self, _name: &str) -> Option<usize> {
        None
    }
}

/// The value of a field, with relations resolved.
pub enum FieldValue<R> {
    /// No value, or no related record.
    Null,
    /// A scalar or an enum value.
    Scalar(Arc<Scalar>),
    /// A list of scalars or of embedded values.
    List(Vec<FieldValue<R>>),
    /// An embedded value, or the target of a to-one relation.
    Object(R),
    /// The targets of a to-many relation, in any order.
    ToMany(Vec<R>),
}

impl<R: Record> FieldValue<R> {
    pub(crate) fn is_null(&self) -> bool {
        matches!(self, FieldValue::Null)
    }

    pub(crate) fn scalar(&self) -> Option<&Scalar> {
        match self {
            FieldValue::Null => None,
            FieldValue::Scalar(scalar) => Some(scalar),
            _ => panic!("the field is not a scalar"),
        }
    }

    pub(crate) fn object(&self) -> Option<R> {
        match self {
            FieldValue::Null => None,
            FieldValue::Object(object) => Some(*object),
            _ => panic!("the field is not an object"),
        }
    }

    pub(crate) fn list(&self) -> Option<&[FieldValue<R>]> {
        match self {
            FieldValue::Null => None,
            FieldValue::List(items) => Some(items),
            _ => panic!("the field is not a list"),
        }
    }
}
