//! The scalar `GeoPoint`. It accepts GeoJSON, whose positions have the longitude first.

use super::{found, number};
use crate::Input;
use crate::search::point::Point;
use vivarium_storage::Value;

pub(super) fn coerce_point(input: &Input) -> Result<Value, String> {
    point(input).map(Point::to_value)
}

/// Reads `{ latitude, longitude }` or a GeoJSON `Point`.
///
/// # Errors
/// A message that says what is wrong.
pub fn point(input: &Input) -> Result<Point, String> {
    let input = input.source();
    if let Some([latitude, longitude]) = members(input, ["latitude", "longitude"]) {
        return Point::new(degrees(latitude)?, degrees(longitude)?);
    }
    match (members(input, ["type", "coordinates"]), input) {
        (Some([Input::String(kind), coordinates]), _) if kind == "Point" => {
            let [longitude, latitude] = position(coordinates)?;
            Point::new(latitude, longitude)
        }
        (_, Input::Object(_)) => {
            Err("A GeoPoint has just latitude and longitude, or is a GeoJSON Point of just type and coordinates."
                .to_owned())
        }
        _ => Err(format!("A GeoPoint is an object like {{ latitude: 50.73, longitude: 7.1 }}, not {}.", found(input))),
    }
}

/// Whether it is a GeoJSON `Point` with a height, which a `GeoPoint` does not keep.
pub(crate) fn has_height(input: &Input) -> bool {
    input.source().field("coordinates").is_some_and(|position| items(position).is_ok_and(|values| values.len() > 2))
}

pub(super) fn write_point(point: Point, out: &mut Vec<u8>) {
    out.extend_from_slice(b"{\"latitude\":");
    number::write_float(point.latitude(), out);
    out.extend_from_slice(b",\"longitude\":");
    number::write_float(point.longitude(), out);
    out.push(b'}');
}

/// The values of an object that has exactly these members.
fn members<'i>(input: &'i Input, [first, second]: [&str; 2]) -> Option<[&'i Input; 2]> {
    let is_pair = matches!(input, Input::Object(members) if members.len() == 2);
    is_pair.then_some([input.field(first)?.source(), input.field(second)?.source()])
}

/// The longitude and the latitude, which may be out of their ranges.
pub(super) fn position(input: &Input) -> Result<[f64; 2], String> {
    match items(input)? {
        [_, _, height] if number::coerce_float(height.source()).is_err() => {
            Err(format!("A height is a number, not {}.", found(height)))
        }
        [longitude, latitude] | [longitude, latitude, _] => Ok([degrees(longitude)?, degrees(latitude)?]),
        other => {
            Err(format!("A position is [longitude, latitude] and maybe a height, but has {} values.", other.len()))
        }
    }
}

pub(super) fn items(input: &Input) -> Result<&[Input], String> {
    match input.source() {
        Input::List(items) => Ok(items),
        other => Err(format!("The coordinates have {} where a list belongs.", found(other))),
    }
}

pub(super) fn degrees(input: &Input) -> Result<f64, String> {
    match number::coerce_float(input.source()) {
        Ok(Value::Float(degrees)) => Ok(degrees),
        _ => Err(format!("A coordinate is a number of degrees, not {}.", found(input))),
    }
}
