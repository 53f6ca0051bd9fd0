//! What an order by distance measures from.

use super::point::Point;
use super::vector::Target;
use crate::catalog::{Field, FieldKind, Scalar};
use crate::{Input, scalar};
use vivarium_storage::{Value, ValueRef};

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

    /// The distance of a stored value; `None` for null.
    pub fn distance(&self, value: ValueRef<'_>) -> Option<f64> {
        match (self, value) {
            (Origin::Place(origin), _) => Some(origin.meters(Point::of(value)?)),
            (Origin::Vector(target), ValueRef::Bytes(bytes)) => target.distance(bytes),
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
