//! What a path in an expression stands for, and the expression that reads it.

use super::{Expression, ListAggregate};
use crate::catalog::{Path, Related, Scalar, TypeId};
use vivarium_storage::FieldId;

/// A resolved field path.
pub struct ResolvedPath {
    /// The field ids within the record that has the value, outermost first.
    pub path: Vec<FieldId>,
    /// What the last field holds.
    pub holds: PathTarget,
    /// The value, or a field on the path to it, may be null.
    pub nullable: bool,
    /// The path ends at or passes through a list.
    pub listed: bool,
    /// The record that has the value.
    pub origin: Origin,
}

/// The kind of value at the end of a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PathTarget {
    /// A scalar of this type.
    Scalar(Scalar),
    /// A value of this enum.
    Enum(TypeId),
    /// An embedded value, which can be counted only.
    Embedded,
    /// A record, which can be counted only.
    Record,
    /// A JSON field. So many names at the end of the path lead into it.
    Json(usize),
}

/// Where the value of a path comes from.
pub enum Origin {
    /// The expression's own record.
    Own,
    /// Another computed field of that record, as this expression.
    Inlined(Expression),
    /// The records at the end of this path.
    Related(Path),
}

/// Resolves the names in an expression. Errors are message fragments.
pub(crate) struct Names<'n> {
    pub(crate) path: &'n dyn Fn(&[String]) -> Result<ResolvedPath, String>,
    /// The number of a value of an enum.
    pub(crate) enum_value: &'n dyn Fn(TypeId, &str) -> Result<i64, String>,
}

impl ResolvedPath {
    /// The path of no names.
    pub(crate) fn empty() -> ResolvedPath {
        let holds = PathTarget::Embedded;
        ResolvedPath { path: Vec::new(), holds, nullable: false, listed: false, origin: Origin::Own }
    }

    /// The expression for its one value, or for an aggregate of all.
    pub(super) fn read(self, aggregate: Option<ListAggregate>) -> Expression {
        match (self.origin, aggregate) {
            (Origin::Own, None) => Expression::Field(self.path),
            (Origin::Own, Some(aggregate)) => Expression::ListAggregate(aggregate, self.path),
            (Origin::Inlined(expression), _) => expression,
            (Origin::Related(path), aggregate) => {
                Expression::Related(Box::new(Related { path, value: self.path, aggregate }))
            }
        }
    }
}
