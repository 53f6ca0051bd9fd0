//! The scalar `GeoShape`: GeoJSON that has an area, or a box.

use super::place::{degrees, items, position};
use crate::Input;
use crate::search::polygon::Polygon;
use crate::search::region::Region;

/// The positions of one shape. A request's body holds about as many.
const POSITIONS_MAX: usize = 100_000;

const SIDES: [&str; 4] = ["west", "south", "east", "north"];

/// The polygons of a shape so far.
#[derive(Default)]
struct Shape {
    polygons: Vec<Polygon>,
    positions: usize,
}

/// Reads a shape. As GeoJSON says, other members have no meaning.
pub(crate) fn shape(input: &Input) -> Result<Region, String> {
    if member(input, "type").is_none() && SIDES.iter().any(|side| member(input, side).is_some()) {
        return of_box(input);
    }
    let mut shape = Shape::default();
    shape.add(input)?;
    Ok(Region::Polygons(shape.polygons.into()))
}

impl Shape {
    fn add(&mut self, input: &Input) -> Result<(), String> {
        let kind = kind(input);
        let one = |name: &str| member(input, name).ok_or_else(|| format!("A {kind} needs the member {name}."));
        let some = |name: &str, what: &str| match one(name)? {
            Input::List(parts) if !parts.is_empty() => Ok(parts.iter()),
            _ => Err(format!("A {kind} has a list of at least one {what}.")),
        };
        match kind {
            "Polygon" => self.add_polygon(one("coordinates")?),
            "MultiPolygon" => some("coordinates", "polygon")?.try_for_each(|rings| self.add_polygon(rings)),
            "Feature" => self.add(one("geometry")?),
            "FeatureCollection" => some("features", "feature")?.try_for_each(|feature| self.add(feature)),
            "GeometryCollection" => some("geometries", "geometry")?.try_for_each(|geometry| self.add(geometry)),
            _ => {
                Err("A GeoShape is a GeoJSON Polygon or MultiPolygon, a Feature or a collection of those, or a box of \
                      west, south, east and north."
                    .to_owned())
            }
        }
    }

    fn add_polygon(&mut self, input: &Input) -> Result<(), String> {
        let mut rings = Vec::new();
        for ring in items(input)? {
            let ring = items(ring)?;
            self.positions += ring.len();
            if self.positions > POSITIONS_MAX {
                return Err(format!("A GeoShape has at most {POSITIONS_MAX} positions: simplify it."));
            }
            rings.push(ring.iter().map(position).collect::<Result<Vec<_>, String>>()?);
        }
        self.polygons.extend(Polygon::wrapped(&rings)?);
        Ok(())
    }
}

/// A box reaches eastwards from `west` to `east`. A map gives any numbers, once it was moved around the earth.
fn of_box(input: &Input) -> Result<Region, String> {
    let side = |name: &str| degrees(member(input, name).ok_or_else(|| format!("The box has no {name}."))?);
    let [west, south, east, north] = SIDES.map(side);
    let (west, south, east, north) = (west?, south?, east?, north?);
    if south > north || south > 90.0 || north < -90.0 {
        return Err(format!("A box from {south:?} in the south to {north:?} in the north has no latitude."));
    }
    let (south, north) = (south.max(-90.0), north.min(90.0));
    let spans = match (wrapped(west), wrapped(east)) {
        _ if east - west >= 360.0 => vec![(-180.0, 180.0)],
        (west, east) if west > east => vec![(west, 180.0), (-180.0, east)],
        // That meridian has two numbers.
        (west, east) if west <= -180.0 => vec![(west, east), (180.0, 180.0)],
        span => vec![span],
    };
    let mut polygons = Vec::new();
    for (west, east) in spans {
        let ring = vec![[west, south], [east, south], [east, north], [west, north], [west, south]];
        polygons.extend(Polygon::wrapped(&[ring])?);
    }
    Ok(Region::Polygons(polygons.into()))
}

/// The same longitude from -180 on and below 180. No step rounds.
fn wrapped(longitude: f64) -> f64 {
    match longitude % 360.0 {
        rest if rest >= 180.0 => rest - 360.0,
        rest if rest < -180.0 => rest + 360.0,
        rest => rest,
    }
}

/// Its `type`, or else an empty text.
fn kind(input: &Input) -> &str {
    if let Some(Input::String(kind)) = member(input, "type") { kind } else { "" }
}

fn member<'i>(input: &'i Input, name: &str) -> Option<&'i Input> {
    input.source().field(name).map(Input::source)
}
