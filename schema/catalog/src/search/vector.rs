//! Vectors, stored as little-endian `f32`, and the distances between them.
//!
//! Invariant: a sum runs in 16 fixed lanes of `f64` without fused operations. So the compiler may use the processor's
//! vector instructions, every processor gives the same bits, and no finite components overflow.

use serde::{Deserialize, Serialize};

/// More than common models produce. It keeps a vector within 16 KiB.
pub const DIMENSIONS_MAX: usize = 4_096;
const LANES: usize = 16;

/// How the distance of two vectors is measured. Smaller is nearer in each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Metric {
    /// One minus the cosine of their angle, from 0 to 2.
    Cosine,
    /// The length of their difference.
    Euclidean,
    /// The negative of their dot product.
    Dot,
}

/// `@vector`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VectorSpace {
    /// The length of every vector.
    pub dimensions: usize,
    /// The metric of its orders.
    pub metric: Metric,
    /// Whether a search may skip the vectors that are almost certainly too far, and not only those that provably are.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub approximate: bool,
}

/// A vector that many others are compared with.
#[derive(Clone, Debug, PartialEq)]
pub struct Target {
    pub(super) metric: Metric,
    pub(super) bytes: Vec<u8>,
    /// The square of its length.
    pub(super) square: f64,
}

/// The vectors within a distance of a target.
#[derive(Clone, Debug)]
pub struct Ball {
    /// Its centre and metric.
    pub target: Target,
    /// Inclusive. [`f64::next_down`] makes a strict bound of it.
    pub distance_max: f64,
}

impl Metric {
    /// Each with its name in the SDL.
    pub const ALL: [(Metric, &str); 3] =
        [(Metric::Cosine, "COSINE"), (Metric::Euclidean, "EUCLIDEAN"), (Metric::Dot, "DOT")];
}

impl VectorSpace {
    /// Checks a stored vector.
    ///
    /// # Errors
    /// A message, if it has another length or no distances.
    pub fn check(self, bytes: &[u8]) -> Result<(), String> {
        let (found, wanted) = (components(bytes).len(), self.dimensions);
        if found != wanted {
            return Err(format!("The vector has {found} dimensions, but the field has {wanted}."));
        }
        if self.metric == Metric::Cosine && components(bytes).all(|component| component == 0.0) {
            return Err("A vector of zeros has no direction, which the metric COSINE needs.".to_owned());
        }
        Ok(())
    }

    /// Whether it refuses vectors that a field with `old` may hold.
    pub fn narrows(self, old: Option<VectorSpace>) -> bool {
        let needs_direction = |space: VectorSpace| space.metric == Metric::Cosine;
        old.is_none_or(|old| old.dimensions != self.dimensions || needs_direction(self) && !needs_direction(old))
    }
}

impl Target {
    /// Takes a vector in its stored form.
    pub fn new(metric: Metric, bytes: Vec<u8>) -> Target {
        Target { metric, square: dot(&bytes, &bytes), bytes }
    }

    /// Its stored form.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The distance of a stored vector; `None` if it has another length. NaN if a cosine meets a vector of zeros.
    pub fn distance(&self, other: &[u8]) -> Option<f64> {
        (other.len() == self.bytes.len()).then(|| match self.metric {
            Metric::Cosine => match self.square * dot(other, other) {
                0.0 => f64::NAN,
                squares => 1.0 - (dot(&self.bytes, other) / squares.sqrt()).clamp(-1.0, 1.0),
            },
            Metric::Euclidean => sum(&self.bytes, other, |one, other| (one - other) * (one - other)).sqrt(),
            Metric::Dot => 0.0 - dot(&self.bytes, other),
        })
    }

    /// What a stored vector is sorted and filtered by. One of another length, which only a field without `@vector` can
    /// hold, is nearer than all others: SQL then meets it, and reports the error.
    pub fn rank(&self, other: &[u8]) -> f64 {
        self.distance(other).unwrap_or(f64::NEG_INFINITY)
    }
}

impl Ball {
    /// Whether the [`Target::rank`] of a stored vector is within the bound. NaN is not.
    pub fn contains(&self, vector: &[u8]) -> bool {
        self.target.rank(vector) <= self.distance_max
    }

    /// The memory that it points to.
    pub(crate) fn heap_bytes(&self) -> usize {
        self.target.bytes.len()
    }
}

/// The components of a stored vector.
pub fn components(bytes: &[u8]) -> impl ExactSizeIterator<Item = f32> + Clone {
    bytes.as_chunks().0.iter().map(|bytes| f32::from_le_bytes(*bytes))
}

/// The stored form of components.
pub fn to_bytes(components: impl Iterator<Item = f32>) -> Vec<u8> {
    components.flat_map(f32::to_le_bytes).collect()
}

/// Whether bytes are a stored vector.
pub(crate) fn is_valid(bytes: &[u8]) -> bool {
    bytes.len().is_multiple_of(4)
        && (1..=DIMENSIONS_MAX).contains(&components(bytes).len())
        && components(bytes).all(f32::is_finite)
}

pub(super) fn dot(one: &[u8], other: &[u8]) -> f64 {
    sum(one, other, |one, other| one * other)
}

/// Component `i` is added to lane `i % 16`, and the lanes are added in their order.
fn sum(one: &[u8], other: &[u8], term: impl Fn(f64, f64) -> f64) -> f64 {
    let term = |one: [u8; 4], other: [u8; 4]| term(f32::from_le_bytes(one).into(), f32::from_le_bytes(other).into());
    let ((blocks, rest), (other_blocks, other_rest)) =
        (one.as_chunks().0.as_chunks::<LANES>(), other.as_chunks().0.as_chunks::<LANES>());
    let mut lanes = [0.0; LANES];
    for (one, other) in blocks.iter().zip(other_blocks) {
        for lane in 0..LANES {
            lanes[lane] += term(one[lane], other[lane]);
        }
    }
    for (lane, (one, other)) in lanes.iter_mut().zip(rest.iter().zip(other_rest)) {
        *lane += term(*one, *other);
    }
    lanes.iter().fold(0.0, |sum, lane| sum + lane)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn distances(one: &[f32], other: &[f32]) -> [f64; 3] {
        let [one, other] = [one, other].map(|vector| to_bytes(vector.iter().copied()));
        Metric::ALL.map(|(metric, _)| Target::new(metric, one.clone()).distance(&other).unwrap())
    }

    #[test]
    fn each_metric_has_its_distance() {
        assert_eq!(distances(&[3.0, 0.0], &[0.0, 4.0]), [1.0, 5.0, 0.0]);
        assert_eq!(distances(&[1.0; 25], &[-1.0; 25]), [2.0, 10.0, 25.0]);
        assert!(distances(&[1.0], &[0.0])[0].is_nan());
        assert_eq!(to_bytes([1.0, -2.0].into_iter()), [0, 0, 0x80, 0x3f, 0, 0, 0, 0xc0]);
    }

    #[test]
    fn the_largest_and_the_smallest_components_have_finite_distances() {
        for size in [f32::MAX, f32::from_bits(1)] {
            let [cosine, euclidean, dot] = distances(&[size; DIMENSIONS_MAX], &[-size; DIMENSIONS_MAX]);
            assert!(cosine > 1.999 && euclidean.is_normal() && dot.is_normal(), "{size}");
        }
    }
}
