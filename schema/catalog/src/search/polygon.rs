//! Polygons whose edges are straight in degrees, as in GeoJSON.

use super::point::Point;
use super::region::Rectangle;
use vivarium_storage::meter;

/// An outline and its holes. Each is a closed ring of at least four points.
#[derive(Clone, Debug)]
pub struct Polygon {
    outline: Vec<Point>,
    holes: Vec<Vec<Point>>,
    rectangle: Rectangle,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Side {
    Inside,
    Border,
    Outside,
}

impl Polygon {
    /// Takes the outline, followed by the holes.
    ///
    /// # Errors
    /// A message, unless there is an outline and all rings are closed.
    pub fn new(mut rings: Vec<Vec<Point>>) -> Result<Polygon, String> {
        if rings.is_empty() || rings.iter().any(|ring| ring.len() < 4) {
            return Err("A polygon is a list of rings, and a ring has at least 4 positions.".to_owned());
        }
        if rings.iter().any(|ring| ring.first() != ring.last()) {
            return Err("A ring of the polygon is open: repeat its first position at its end.".to_owned());
        }
        let outline = rings.remove(0);
        let span = |of: fn(Point) -> f64| {
            let degrees = outline.iter().copied().map(of);
            degrees.fold((f64::MAX, f64::MIN), |(least, most), each| (least.min(each), most.max(each)))
        };
        let rectangle = Rectangle { latitudes: span(Point::latitude), longitudes: span(Point::longitude) };
        Ok(Polygon { outline, holes: rings, rectangle })
    }

    /// The border belongs to the polygon, also that of a hole.
    pub(super) fn contains(&self, point: Point) -> bool {
        self.rectangle.contains(point)
            && side(&self.outline, point) != Side::Outside
            && self.holes.iter().all(|hole| side(hole, point) != Side::Inside)
    }

    pub(super) fn rectangle(&self) -> Rectangle {
        self.rectangle
    }
}

/// Counts the edges that a ray to the east crosses.
fn side(ring: &[Point], point: Point) -> Side {
    meter::charge(4 * ring.len());
    let mut is_inside = false;
    for (from, to) in ring.iter().zip(&ring[1..]) {
        let (low, high) = if from.latitude <= to.latitude { (from, to) } else { (to, from) };
        if !(low.latitude..=high.latitude).contains(&point.latitude) {
            continue;
        }
        // Positive west of the edge.
        let turn = (high.longitude - low.longitude) * (point.latitude - low.latitude)
            - (high.latitude - low.latitude) * (point.longitude - low.longitude);
        let longitudes = low.longitude.min(high.longitude)..=low.longitude.max(high.longitude);
        if turn == 0.0 && longitudes.contains(&point.longitude) {
            return Side::Border;
        }
        is_inside ^= turn > 0.0 && point.latitude < high.latitude;
    }
    if is_inside { Side::Inside } else { Side::Outside }
}
