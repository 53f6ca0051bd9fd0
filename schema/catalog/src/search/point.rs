//! Points on the earth, and the distance between them.
//!
//! Invariant: a distance has the same bits on every platform, and in both directions.

use vivarium_storage::{Value, ValueRef};

/// The mean radius of the earth.
pub const RADIUS_METERS: f64 = 6_371_008.8;
/// No two points are further apart.
pub const METERS_MAX: f64 = RADIUS_METERS * std::f64::consts::PI;

/// A position in degrees, within their ranges.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Point {
    pub(super) latitude: f64,
    pub(super) longitude: f64,
}

impl Point {
    /// Checks the ranges.
    ///
    /// # Errors
    /// A message that names the coordinate.
    pub fn new(latitude: f64, longitude: f64) -> Result<Point, String> {
        if !(-90.0..=90.0).contains(&latitude) {
            let fits_swapped = latitude.abs() <= 180.0 && longitude.abs() <= 90.0;
            let hint = if fits_swapped { " Are latitude and longitude swapped?" } else { "" };
            return Err(format!("A latitude is from -90 to 90, which {latitude:?} is not.{hint}"));
        }
        if !(-180.0..=180.0).contains(&longitude) {
            return Err(format!("A longitude is from -180 to 180, which {longitude:?} is not."));
        }
        // Adding zero turns -0 into 0, so that equal points are stored alike.
        Ok(Point { latitude: latitude + 0.0, longitude: longitude + 0.0 })
    }

    /// Reads a stored value; `None` for null.
    pub fn of(value: ValueRef<'_>) -> Option<Point> {
        let ValueRef::Bytes(bytes) = value else { return None };
        let (&[latitude, longitude], []) = bytes.as_chunks() else { return None };
        Point::new(f64::from_be_bytes(latitude), f64::from_be_bytes(longitude)).ok()
    }

    /// The stored form.
    pub fn to_value(self) -> Value {
        Value::Bytes(self.to_bytes())
    }

    pub(super) fn to_bytes(self) -> Vec<u8> {
        [self.latitude.to_be_bytes(), self.longitude.to_be_bytes()].concat()
    }

    /// Degrees north.
    pub fn latitude(self) -> f64 {
        self.latitude
    }

    /// Degrees east.
    pub fn longitude(self) -> f64 {
        self.longitude
    }

    /// The distance on a sphere, by the haversine formula.
    pub fn meters(self, other: Point) -> f64 {
        let haversine = |degrees: f64| {
            let sine = libm::sin(degrees.abs().to_radians() / 2.0);
            sine * sine
        };
        let cosines = libm::cos(self.latitude.to_radians()) * libm::cos(other.latitude.to_radians());
        let sum = haversine(self.latitude - other.latitude) + cosines * haversine(self.longitude - other.longitude);
        2.0 * RADIUS_METERS * libm::asin(sum.min(1.0).sqrt())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn point(latitude: f64, longitude: f64) -> Point {
        Point::new(latitude, longitude).unwrap()
    }

    #[test]
    fn distances_are_those_of_the_sphere() {
        let degree = METERS_MAX / 180.0;
        for (one, other, meters) in [
            (point(0.0, 0.0), point(0.0, 1.0), degree),
            (point(0.0, 179.5), point(0.0, -179.5), degree),
            (point(89.5, 10.0), point(89.5, -170.0), degree),
            (point(90.0, 0.0), point(-90.0, 33.0), METERS_MAX),
            (point(50.73, 7.1), point(50.73, 7.1), 0.0),
        ] {
            assert!((one.meters(other) - meters).abs() < 1e-6, "{one:?} {other:?}");
            assert_eq!(one.meters(other).to_bits(), other.meters(one).to_bits());
        }
    }

    #[test]
    fn the_stored_form_is_on_record() {
        let bytes = [0x3f, 0xf0, 0, 0, 0, 0, 0, 0, 0xc0, 0, 0, 0, 0, 0, 0, 0];
        assert_eq!(point(1.0, -2.0).to_bytes(), bytes);
        assert_eq!(Point::of(ValueRef::Bytes(&bytes)), Some(point(1.0, -2.0)));
        assert_eq!(point(-0.0, -0.0).to_bytes(), [0; 16]);
    }
}
