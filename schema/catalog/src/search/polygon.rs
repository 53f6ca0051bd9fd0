//! Polygons whose edges are straight in degrees, as in GeoJSON.

use super::point::Point;
use super::region::Rectangle;
use vivarium_storage::meter;

/// The edges of a run, and the runs of a stretch. A point is compared only with those that reach its latitude.
const RUN: usize = 32;
/// A polygon may reach once around the earth in either direction.
const LONGITUDE_MAX: f64 = 540.0;

/// An outline and its holes.
#[derive(Clone, Debug)]
pub struct Polygon {
    outline: Ring,
    holes: Vec<Ring>,
    rectangle: Rectangle,
}

/// At least four corners, of which the last is the first. Their longitudes may be beyond ±180°.
#[derive(Clone, Debug)]
struct Ring {
    corners: Vec<Point>,
    /// The least and the greatest latitude of each run, and of each stretch.
    runs: Vec<(f64, f64)>,
    stretches: Vec<(f64, f64)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Side {
    Inside,
    Border,
    Outside,
}

impl Polygon {
    /// Takes the outline, followed by the holes, as longitudes and latitudes. Returns the polygon, and a copy that is
    /// moved by 360° for each side on which it reaches beyond ±180°.
    ///
    /// # Errors
    /// A message, unless there is an outline, all rings are closed and their positions in range.
    pub fn wrapped(rings: &[Vec<[f64; 2]>]) -> Result<Vec<Polygon>, String> {
        for &[longitude, latitude] in rings.iter().flatten() {
            if latitude.abs() > 90.0 {
                Point::new(latitude, longitude)?;
            }
            if longitude.abs() > LONGITUDE_MAX {
                return Err(format!("A longitude of a polygon is from -540 to 540, which {longitude:?} is not."));
            }
        }
        if rings.is_empty() || rings.iter().any(|ring| ring.len() < 4) {
            return Err("A polygon is a list of rings, and a ring has at least 4 positions.".to_owned());
        }
        if rings.iter().any(|ring| ring.first() != ring.last()) {
            return Err("A ring of the polygon is open: repeat its first position at its end.".to_owned());
        }
        let mut polygons = vec![Polygon::moved(rings, 0.0)];
        let (west, east) = polygons[0].rectangle.longitudes;
        polygons.extend((west < -180.0).then(|| Polygon::moved(rings, 360.0)));
        polygons.extend((east > 180.0).then(|| Polygon::moved(rings, -360.0)));
        Ok(polygons)
    }

    fn moved(rings: &[Vec<[f64; 2]>], degrees: f64) -> Polygon {
        let corner = |&[longitude, latitude]: &[f64; 2]| Point { latitude, longitude: longitude + degrees };
        let mut holes = Vec::from_iter(rings.iter().map(|ring| Ring::new(ring.iter().map(corner).collect())));
        let outline = holes.remove(0);
        let latitudes = span(outline.stretches.iter().copied());
        let longitudes = span(outline.corners.iter().map(|corner| (corner.longitude, corner.longitude)));
        Polygon { outline, holes, rectangle: Rectangle { latitudes, longitudes } }
    }

    /// The border belongs to the polygon, also that of a hole.
    pub(super) fn contains(&self, point: Point) -> bool {
        self.rectangle.contains(point)
            && self.outline.side(point) != Side::Outside
            && self.holes.iter().all(|hole| hole.side(point) != Side::Inside)
    }

    pub(super) fn rectangle(&self) -> Rectangle {
        self.rectangle
    }
}

impl Ring {
    fn new(corners: Vec<Point>) -> Ring {
        let latitudes = |run: usize| span(run_of(&corners, run).iter().map(|it| (it.latitude, it.latitude)));
        let runs = Vec::from_iter((0..(corners.len() - 1).div_ceil(RUN)).map(latitudes));
        let stretches = runs.chunks(RUN).map(|runs| span(runs.iter().copied())).collect();
        Ring { corners, runs, stretches }
    }

    /// Counts the edges that a ray to the east crosses.
    fn side(&self, point: Point) -> Side {
        meter::charge(4 * self.stretches.len());
        let reaches = |(least, most): (f64, f64)| (least..=most).contains(&point.latitude);
        let mut is_inside = false;
        for stretch in (0..self.stretches.len()).filter(|stretch| reaches(self.stretches[*stretch])) {
            let runs = stretch * RUN..self.runs.len().min((stretch + 1) * RUN);
            meter::charge(4 * runs.len());
            for run in runs.filter(|run| reaches(self.runs[*run])) {
                match crosses_oddly(run_of(&self.corners, run), point) {
                    Some(is_odd) => is_inside ^= is_odd,
                    None => return Side::Border,
                }
            }
        }
        if is_inside { Side::Inside } else { Side::Outside }
    }
}

/// The corners of a run. Its last is the first of the next.
fn run_of(corners: &[Point], run: usize) -> &[Point] {
    &corners[run * RUN..corners.len().min((run + 1) * RUN + 1)]
}

fn span(parts: impl Iterator<Item = (f64, f64)>) -> (f64, f64) {
    parts.fold((f64::MAX, f64::MIN), |(least, most), (from, to)| (least.min(from), most.max(to)))
}

/// Whether a ray to the east crosses an odd number of these edges; `None` if the point is on one.
fn crosses_oddly(corners: &[Point], point: Point) -> Option<bool> {
    meter::charge(4 * corners.len());
    let mut is_odd = false;
    for (from, to) in corners.iter().zip(&corners[1..]) {
        let (low, high) = if from.latitude <= to.latitude { (from, to) } else { (to, from) };
        if !(low.latitude..=high.latitude).contains(&point.latitude) {
            continue;
        }
        // Positive west of the edge.
        let turn = (high.longitude - low.longitude) * (point.latitude - low.latitude)
            - (high.latitude - low.latitude) * (point.longitude - low.longitude);
        let longitudes = low.longitude.min(high.longitude)..=low.longitude.max(high.longitude);
        if turn == 0.0 && longitudes.contains(&point.longitude) {
            return None;
        }
        is_odd ^= turn > 0.0 && point.latitude < high.latitude;
    }
    Some(is_odd)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_and_stretches_skip_no_edge_that_counts() {
        for count in [3, RUN, RUN + 1, RUN * RUN, RUN * RUN + 1, 2_500] {
            let corner = |at: usize| {
                let angle = (at % count) as f64 / count as f64 * std::f64::consts::TAU;
                let radius = 30.0 + (at % count % 7) as f64 * 3.0;
                Point { latitude: radius * libm::sin(angle), longitude: radius * libm::cos(angle) }
            };
            let ring = Ring::new((0..=count).map(corner).collect());
            assert!(ring.corners.iter().step_by(RUN / 2).all(|corner| ring.side(*corner) == Side::Border));
            for step in 0..400 {
                let (row, column) = (f64::from(step / 20), f64::from(step % 20));
                let point = Point { latitude: row * 5.0 - 50.0, longitude: column * 5.0 - 49.9 };
                assert_eq!(Some(ring.side(point) == Side::Inside), crosses_oddly(&ring.corners, point), "{point:?}");
            }
        }
    }
}
