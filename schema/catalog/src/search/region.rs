//! Regions of the earth: circles and polygons.
//!
//! Invariant: the rectangles of a region hold every point that it contains.

use super::point::{Point, RADIUS_METERS};
use super::polygon::Polygon;
use std::sync::Arc;
use vivarium_storage::meter;
use vivarium_storage::runtime::mutant;

/// Radians by which the rectangles of a circle are wider than it: 64 cm, more than any rounding of a distance.
const MARGIN: f64 = 1e-7;

/// The operand of `near` or `within`.
#[derive(Clone, Debug)]
pub enum Region {
    /// The points at most so many metres from a centre.
    Circle(Point, f64),
    /// The points in any of the polygons.
    Polygons(Arc<[Polygon]>),
}

/// Inclusive ranges of degrees. What it has beyond ±180° holds no point.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rectangle {
    pub(super) latitudes: (f64, f64),
    pub(super) longitudes: (f64, f64),
}

impl Region {
    /// Whether the point is inside or on the border.
    pub fn contains(&self, point: Point) -> bool {
        match self {
            Region::Circle(centre, meters) => centre.meters(point) <= *meters,
            Region::Polygons(polygons) => {
                meter::charge(4 * polygons.len());
                polygons.iter().any(|polygon| polygon.contains(point))
            }
        }
    }

    pub(super) fn rectangles(&self) -> Vec<Rectangle> {
        match self {
            Region::Circle(centre, meters) => around(*centre, meters / RADIUS_METERS + MARGIN),
            Region::Polygons(polygons) => polygons.iter().map(Polygon::rectangle).collect(),
        }
    }
}

impl Rectangle {
    pub(super) fn contains(&self, point: Point) -> bool {
        (self.latitudes.0..=self.latitudes.1).contains(&point.latitude)
            && (self.longitudes.0..=self.longitudes.1).contains(&point.longitude)
    }
}

fn around(centre: Point, radians: f64) -> Vec<Rectangle> {
    let (south, north) = (centre.latitude - radians.to_degrees(), centre.latitude + radians.to_degrees());
    let between = |longitudes| Rectangle { latitudes: (south.max(-90.0), north.min(90.0)), longitudes };
    if south <= -90.0 || north >= 90.0 {
        return vec![between((-180.0, 180.0))];
    }
    let reach = libm::asin((libm::sin(radians) / libm::cos(centre.latitude.to_radians())).min(1.0)).to_degrees();
    let (west, east) = (centre.longitude - reach, centre.longitude + reach);
    let mut rectangles = vec![between((west.max(-180.0), east.min(180.0)))];
    if !mutant("circle-ends-at-the-antimeridian") {
        rectangles.extend((west <= -180.0).then(|| between((west + 360.0, 180.0))));
        rectangles.extend((east >= 180.0).then(|| between((-180.0, east - 360.0))));
    }
    rectangles
}
