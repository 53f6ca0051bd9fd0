//! The ways in which an existing record can violate a new schema. SQL reports each with a code of its own.

use crate::catalog::{ColumnType, Field, FieldKind, Scalar};
use crate::{Code, GlobalId};
use vivarium_storage::{IndexId, ValueRef};

/// Why a record cannot be migrated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Violation {
    /// A required field is null.
    Missing,
    /// A value has no equivalent in the new type.
    Unconvertible,
    /// A text is longer than its field allows.
    TooLong,
    /// A number is larger than its field allows.
    OutOfRange,
    /// A number would have to be rounded to its field's scale.
    Inexact,
    /// A `@check` fails: the one at this position among those of the collection, or else one of an embedded type.
    Check(GlobalId, Option<usize>),
    /// Another record has the same key in this index. `None` if the target catalog does not have the index.
    Unique(GlobalId, Option<IndexId>),
    /// A key leads to no record.
    Reference(GlobalId),
    /// Anything else, with its code.
    Other(Code),
}

impl Violation {
    /// The code that GraphQL and REST report.
    pub fn code(self) -> Code {
        match self {
            Violation::Unique(..) => Code::UniqueViolation,
            Violation::Reference(_) => Code::ReferenceViolation,
            Violation::Other(code) => code,
            _ => Code::CheckViolation,
        }
    }

    /// For a value that has the type of its field, and that the field refuses.
    pub(super) fn of_value(field: &Field, value: ValueRef<'_>) -> Violation {
        let scale = field.precision.map(|it| it.scale).or_else(|| field.column_type()?.1.get(1).copied());
        match field.kind {
            _ if matches!((value, scale), (ValueRef::Decimal(number), Some(scale)) if number.normalize().scale() > scale) => {
                Violation::Inexact
            }
            _ if value.is_null() => Violation::Missing,
            _ if matches!(field.column_type(), Some((ColumnType::Inet, _))) => Violation::Unconvertible,
            FieldKind::Scalar(Scalar::String) if field.column_type().is_some() => Violation::TooLong,
            FieldKind::Scalar(Scalar::Decimal) => Violation::OutOfRange,
            FieldKind::Enum(_) => Violation::Unconvertible,
            _ => Violation::Other(Code::CheckViolation),
        }
    }
}
