//! The keys of points in an index: latitude and longitude as 32 bits each, interleaved.
//!
//! The keys with a common prefix of `2 * level` bits are a rectangle of the map: a square of that level's grid.

use super::point::Point;
use super::region::{Rectangle, Region};
use std::collections::BTreeSet;

/// The squares that cover one region. More would fit it better, but each is a seek.
const SQUARES_MAX: usize = 16;

/// The key of a point.
pub fn of_point(point: Point) -> [u8; 8] {
    interleave(step(point.latitude, 90.0), step(point.longitude, 180.0)).to_be_bytes()
}

/// A point within 2 cm of those with this key.
pub fn to_point(key: [u8; 8]) -> Point {
    let key = u64::from_be_bytes(key);
    let step = |first: u32| (0..32).fold(0, |step, bit| step | (key >> (2 * bit + first) & 1) << bit);
    let degrees = |step: u64, limit: f64| step as f64 / 4_294_967_296.0 * 2.0 * limit - limit;
    Point { latitude: degrees(step(1), 90.0), longitude: degrees(step(0), 180.0) }
}

/// Ascending, disjoint and inclusive ranges that hold the key of every point in the region.
pub fn cover(region: &Region) -> Vec<[[u8; 8]; 2]> {
    let rectangles = region.rectangles();
    let levels = (1..=32).map_while(|level| Some((level, squares(&rectangles, level)?)));
    let (level, squares) = levels.last().expect("the first level has four squares");
    let (mut ranges, free) = (Vec::<[u64; 2]>::new(), 64 - 2 * level);
    for square in squares {
        let (first, last) = (square << free, square << free | ((1 << free) - 1));
        match ranges.last_mut() {
            Some([_, end]) if *end + 1 == first => *end = last,
            _ => ranges.push([first, last]),
        }
    }
    ranges.into_iter().map(|range| range.map(u64::to_be_bytes)).collect()
}

/// The prefixes of the squares that the rectangles touch; `None` if they are too many.
fn squares(rectangles: &[Rectangle], level: u32) -> Option<BTreeSet<u64>> {
    let mut squares = BTreeSet::new();
    let steps = |(from, to), limit| step(from, limit) >> (32 - level)..=step(to, limit) >> (32 - level);
    for rectangle in rectangles {
        for row in steps(rectangle.latitudes, 90.0) {
            squares.extend(steps(rectangle.longitudes, 180.0).map(|column| interleave(row, column)));
            if squares.len() > SQUARES_MAX {
                return None;
            }
        }
    }
    Some(squares)
}

/// Never decreases with the degrees. The cast saturates, so the limit itself is in the last step.
fn step(degrees: f64, limit: f64) -> u32 {
    ((degrees + limit) / (2.0 * limit) * 4_294_967_296.0) as u32
}

fn interleave(row: u32, column: u32) -> u64 {
    let masks = [0x0000_ffff_0000_ffff, 0x00ff_00ff_00ff_00ff, 0x0f0f_0f0f_0f0f_0f0f, u64::MAX / 5, u64::MAX / 3];
    let spread = |bits: u32| {
        masks.iter().zip([16, 8, 4, 2, 1]).fold(u64::from(bits), |bits, (mask, shift)| (bits | bits << shift) & mask)
    };
    spread(row) << 1 | spread(column)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn keys_are_on_record() {
        let key = |latitude, longitude| u64::from_be_bytes(of_point(Point::new(latitude, longitude).unwrap()));
        assert_eq!([key(-90.0, -180.0), key(0.0, 0.0), key(90.0, 180.0)], [0, 0xc << 60, u64::MAX]);
        assert_eq!([key(90.0, -180.0), key(-90.0, 180.0)], [0xaaaa_aaaa_aaaa_aaaa, 0x5555_5555_5555_5555]);
        assert_eq!(key(45.0, -135.0), 0xa4 << 56);
    }

    /// Often at the limit, or next to it.
    fn degrees(limit: f64) -> impl Strategy<Value = f64> {
        let inward = prop_oneof![Just(0.0), (-12.0..1.0).prop_map(|power| 10f64.powf(power)), 0.0..limit];
        (inward, any::<bool>()).prop_map(move |(inward, is_high)| if is_high { limit - inward } else { inward - limit })
    }

    fn point() -> impl Strategy<Value = Point> {
        (degrees(90.0), degrees(180.0)).prop_map(|(latitude, longitude)| Point::new(latitude, longitude).unwrap())
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(4_000))]

        #[test]
        fn a_cover_holds_a_point_on_the_border(centre in point(), other in point()) {
            let ranges = cover(&Region::Circle(centre, centre.meters(other)));
            prop_assert!(ranges.len() <= SQUARES_MAX && ranges.as_flattened().is_sorted());
            prop_assert!(to_point(of_point(centre)).meters(centre) < 0.02);
            for key in [centre, other].map(of_point) {
                prop_assert!(ranges.iter().any(|[first, last]| (*first..=*last).contains(&key)));
            }
        }
    }
}
