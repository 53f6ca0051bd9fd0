//! Distances and regions. A place is `[longitude, latitude]`, as in GeoJSON.

/// Metres along the sphere. The operations and their order are part of the specification.
pub fn meters(one: [f64; 2], other: [f64; 2]) -> f64 {
    let [east, north] = [0, 1].map(|axis| libm::sin((one[axis] - other[axis]).abs().to_radians() / 2.0));
    let width = libm::cos(one[1].to_radians()) * libm::cos(other[1].to_radians());
    2.0 * 6_371_008.8 * libm::asin((north * north + width * (east * east)).min(1.0).sqrt())
}

/// Whether a place is in an outline or on it, and inside no hole. The rings are closed and convex.
pub fn is_within(rings: &[Vec<[f64; 2]>], [x, y]: [f64; 2]) -> bool {
    let turns = |ring: &[[f64; 2]]| {
        let turn = |([ax, ay], [bx, by]): (&[f64; 2], &[f64; 2])| (bx - ax) * (y - ay) - (by - ay) * (x - ax);
        Vec::from_iter(ring.iter().zip(&ring[1..]).map(turn))
    };
    let is_inside = |turns: Vec<f64>| turns.iter().all(|turn| *turn > 0.0) || turns.iter().all(|turn| *turn < 0.0);
    let outline = turns(&rings[0]);
    (outline.iter().all(|turn| *turn >= 0.0) || outline.iter().all(|turn| *turn <= 0.0))
        && !rings[1..].iter().any(|hole| is_inside(turns(hole)))
}

/// The distance of two vectors by the metric of this name.
pub fn between(metric: &str, one: &[f32], other: &[f32]) -> f64 {
    let dot = |one: &[f32], other: &[f32]| in_lanes(one.len(), |at| f64::from(one[at]) * f64::from(other[at]));
    let difference = |at: usize| f64::from(one[at]) - f64::from(other[at]);
    match metric {
        "COSINE" => 1.0 - (dot(one, other) / (dot(one, one) * dot(other, other)).sqrt()).clamp(-1.0, 1.0),
        "EUCLIDEAN" => in_lanes(one.len(), |at| difference(at) * difference(at)).sqrt(),
        "DOT" => 0.0 - dot(one, other),
        _ => panic!("there is no metric {metric}"),
    }
}

/// Adds every 16th term, and then these 16 sums.
fn in_lanes(count: usize, term: impl Fn(usize) -> f64) -> f64 {
    (0..16).map(|lane| (lane..count).step_by(16).map(&term).sum::<f64>()).sum()
}
