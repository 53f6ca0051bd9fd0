//! What an order by distance measures from.

use super::point::Point;
use super::vector::Target;
use crate::catalog::{Field, FieldKind, Scalar};
use crate::error::bad_input;
use crate::{ApiError, Input, PathItem, scalar};
use vivarium_storage::{FieldId, Value, ValueRef};

/// The value that distances are measured from.
#[derive(Clone, Debug, PartialEq)]
pub enum Origin {
    /// In metres.
    Place(Point),
    /// By its metric.
    Vector(Target),
}

impl Origin {
    /// Reads the origin for the values of a field.
    ///
    /// # Errors
    /// A message, if the field has no distances or the input does not fit it.
    pub fn of(field: &Field, input: &Input) -> Result<Origin, String> {
        match (field.kind, field.vector) {
            (FieldKind::Scalar(Scalar::GeoPoint), _) => scalar::point(input).map(Origin::Place),
            (_, Some(space)) => match field.coerce(Scalar::Vector, input)? {
                Value::Bytes(bytes) => Ok(Origin::Vector(Target::new(space.metric, bytes))),
                _ => unreachable!("a vector is stored as bytes"),
            },
            _ => Err(format!("{} has no distances.", field.name)),
        }
    }

    /// Reads an input such as `PostDistanceOrder`, which stands at `path`: one of `fields`, and its origin.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` with `inputPath`.
    pub fn with_field(fields: &[Field], input: &Input, path: &[PathItem]) -> Result<(FieldId, Origin), ApiError> {
        let members = if let Input::Object(members) = input { members.as_slice() } else { &[] };
        let [(name, origin)] = members else {
            return Err(bad_input("Give one field, with the value to measure from.", path));
        };
        let failure = |message: String| bad_input(&message, &[path, &[PathItem::Name(name.clone())]].concat());
        let Some(field) = fields.iter().find(|field| field.name == *name && field.has_distances()) else {
            return Err(failure(format!("There is no field \"{name}\" with distances.")));
        };
        Ok((field.id, Origin::of(field, origin).map_err(failure)?))
    }

    /// The distance of a stored value; `None` for null.
    pub fn distance(&self, value: ValueRef<'_>) -> Option<f64> {
        match (self, value) {
            (Origin::Place(origin), _) => Some(origin.meters(Point::of(value)?)),
            (Origin::Vector(target), ValueRef::Bytes(bytes)) => Some(target.rank(bytes)),
            (Origin::Vector(_), _) => None,
        }
    }

    /// Bytes that identify it, for the hash in a cursor.
    pub fn to_bytes(&self) -> Vec<u8> {
        match self {
            Origin::Place(point) => point.to_bytes(),
            Origin::Vector(target) => [&[target.metric as u8], &target.bytes[..]].concat(),
        }
    }
}
