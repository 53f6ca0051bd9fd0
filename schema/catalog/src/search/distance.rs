//! What an order by distance measures from.

use super::point::Point;
use crate::catalog::{Field, FieldKind, Scalar};
use crate::{Input, scalar};
use vivarium_storage::ValueRef;

/// The value that distances are measured from.
#[derive(Clone, Debug, PartialEq)]
pub enum Origin {
    /// In metres.
    Place(Point),
}

impl Origin {
    /// Reads the origin for the values of a field.
    ///
    /// # Errors
    /// A message, if the field has no distances or the input does not fit it.
    pub fn of(field: &Field, input: &Input) -> Result<Origin, String> {
        match field.kind {
            FieldKind::Scalar(Scalar::GeoPoint) => scalar::point(input).map(Origin::Place),
            _ => Err(format!("{} has no distances.", field.name)),
        }
    }

    /// The distance of a stored value; `None` for null.
    pub fn distance(&self, value: ValueRef<'_>) -> Option<f64> {
        match self {
            Origin::Place(origin) => Some(origin.meters(Point::of(value)?)),
        }
    }

    /// Bytes that identify it, for the hash in a cursor.
    pub fn to_bytes(&self) -> Vec<u8> {
        match self {
            Origin::Place(point) => point.to_bytes(),
        }
    }
}
