//! The scalars `GeoPoint` and `GeoShape`. Both accept GeoJSON, whose positions have the longitude first.

use super::{found, number};
use crate::Input;
use crate::search::point::Point;
use crate::search::polygon::Polygon;
use crate::search::region::Region;
use vivarium_storage::Value;

/// The positions of one shape. Each record is compared with all of them.
const CORNERS_MAX: usize = 10_000;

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
        (Some([Input::String(kind), coordinates]), _) if kind == "Point" => position(coordinates),
        (_, Input::Object(_)) => {
            Err("A GeoPoint has just latitude and longitude, or is a GeoJSON Point of just type and coordinates."
                .to_owned())
        }
        _ => Err(format!("A GeoPoint is an object like {{ latitude: 50.73, longitude: 7.1 }}, not {}.", found(input))),
    }
}

/// Reads a GeoJSON `Polygon` or `MultiPolygon`. As that format says, other members have no meaning.
pub(crate) fn shape(input: &Input) -> Result<Region, String> {
    let member = |name| input.source().field(name).map(Input::source);
    let polygons = match (member("type"), member("coordinates")) {
        (Some(Input::String(kind)), Some(rings)) if kind == "Polygon" => std::slice::from_ref(rings),
        (Some(Input::String(kind)), Some(polygons)) if kind == "MultiPolygon" => items(polygons)?,
        _ => return Err("A GeoShape is a GeoJSON Polygon or MultiPolygon, with type and coordinates.".to_owned()),
    };
    if polygons.is_empty() {
        return Err("A MultiPolygon has at least one polygon.".to_owned());
    }
    let mut corners = 0;
    let mut ring = |ring: &Input| {
        corners += items(ring)?.len();
        if corners > CORNERS_MAX {
            return Err(format!("A GeoShape has at most {CORNERS_MAX} positions: simplify it."));
        }
        items(ring)?.iter().map(position).collect::<Result<Vec<Point>, String>>()
    };
    let polygon = |rings: &Input| Polygon::new(items(rings)?.iter().map(&mut ring).collect::<Result<_, _>>()?);
    polygons.iter().map(polygon).collect::<Result<_, _>>().map(Region::Polygons)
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

fn position(input: &Input) -> Result<Point, String> {
    match items(input)? {
        [longitude, latitude] => Point::new(degrees(latitude)?, degrees(longitude)?),
        other => Err(format!("A position is [longitude, latitude] without a height, but has {} values.", other.len())),
    }
}

fn items(input: &Input) -> Result<&[Input], String> {
    match input.source() {
        Input::List(items) => Ok(items),
        other => Err(format!("The coordinates have {} where a list belongs.", found(other))),
    }
}

fn degrees(input: &Input) -> Result<f64, String> {
    match number::coerce_float(input.source()) {
        Ok(Value::Float(degrees)) => Ok(degrees),
        _ => Err(format!("A coordinate is a number of degrees, not {}.", found(input))),
    }
}
