//! Vectors rounded to 8 bits a component, and the least distance that such a code allows.
//!
//! Invariant: a bound never exceeds [`Target::distance`]. By Cauchy and Schwarz, rounding one factor moves a dot product
//! by at most the length of the error times the length of the other factor.

use super::vector::{DIMENSIONS_MAX, Metric, Target, components, dot};
use std::sync::Arc;
use vivarium_storage::runtime::mutant;

/// A target is rounded as finely as keeps its dot product with a code within `i32`.
const TARGET_STEPS: i32 = i32::MAX / (i8::MAX as i32 * DIMENSIONS_MAX as i32);
/// The relative allowance for the rounding of sums in `f64`, which stays below 1e-12.
const SLACK: f64 = 1e-9;

/// A rounded stored vector. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Code {
    steps: Arc<[i8]>,
    rounding: Rounding,
}

/// A rounded target.
pub struct TargetCode {
    metric: Metric,
    steps: Vec<i16>,
    rounding: Rounding,
}

#[derive(Clone, Copy, Debug)]
struct Rounding {
    /// The size of a step.
    scale: f64,
    /// The length of the exact vector.
    length: f64,
    /// The distance between the exact vector and the rounded one.
    error: f64,
}

impl Code {
    /// Rounds a stored vector.
    pub fn of(bytes: &[u8]) -> Code {
        let (steps, rounding) = round(bytes, i8::MAX.into());
        Code { steps: steps.into_iter().map(|step| step as i8).collect(), rounding }
    }

    /// The memory that it points to.
    pub fn heap_bytes(&self) -> usize {
        self.steps.len() + 2 * size_of::<usize>()
    }
}

impl TargetCode {
    /// Rounds a target.
    pub fn of(target: &Target) -> TargetCode {
        let (steps, rounding) = round(&target.bytes, TARGET_STEPS);
        TargetCode { metric: target.metric, steps, rounding }
    }

    /// No vector with this code is nearer. Infinite if its distance is no number.
    pub fn bound(&self, code: &Code) -> f64 {
        let (target, stored) = (self.rounding, code.rounding);
        let lengths = target.length * stored.length;
        if code.steps.len() != self.steps.len() || self.metric == Metric::Cosine && lengths == 0.0 {
            return f64::INFINITY;
        }
        let rounded = f64::from(dot_of_steps(&code.steps, &self.steps)) * stored.scale * target.scale;
        let error = stored.error * target.length + (stored.length + stored.error) * target.error;
        let most = rounded + if mutant("vector-bound-omits-the-error") { 0.0 } else { error } + SLACK * lengths;
        match self.metric {
            Metric::Cosine => 1.0 - most / lengths,
            Metric::Dot => -most,
            Metric::Euclidean => {
                let squares = target.length * target.length + stored.length * stored.length;
                (squares * (1.0 - SLACK) - 2.0 * most).max(0.0).sqrt()
            }
        }
    }
}

/// In blocks of a fixed size and without checks for overflow, so that the compiler uses its best vector instructions.
fn dot_of_steps(code: &[i8], target: &[i16]) -> i32 {
    let dot = |code: &[i8], target: &[i16]| {
        code.iter().zip(target).fold(0, |sum: i32, (one, other)| sum.wrapping_add(i32::from(*one) * i32::from(*other)))
    };
    let ((blocks, rest), (target_blocks, target_rest)) = (code.as_chunks::<32>(), target.as_chunks::<32>());
    blocks.iter().zip(target_blocks).fold(dot(rest, target_rest), |sum, (one, other)| sum.wrapping_add(dot(one, other)))
}

/// The largest component becomes `steps_max` steps.
fn round(bytes: &[u8], steps_max: i32) -> (Vec<i16>, Rounding) {
    let exact = components(bytes).map(f64::from);
    let scale = exact.clone().fold(f64::MIN_POSITIVE, |most, it| most.max(it.abs() / f64::from(steps_max)));
    let steps = Vec::from_iter(exact.clone().map(|it| (it / scale).round() as i16));
    let errors = exact.zip(&steps).map(|(it, step)| it - scale * f64::from(*step));
    let error = errors.map(|error| error * error).sum::<f64>().sqrt();
    (steps, Rounding { scale, length: dot(bytes, bytes).sqrt(), error })
}

#[cfg(test)]
mod tests {
    use super::super::vector::to_bytes;
    use super::*;

    #[test]
    fn no_bound_exceeds_its_distance() {
        for dimensions in [1, 3, 37, DIMENSIONS_MAX] {
            let mut vectors = Vec::new();
            for size in [0.0, f32::from_bits(1), 1e-20, 1.0, -1.0, 1.000_001, f32::MAX] {
                for pace in [0.0, 0.001, 1.7] {
                    vectors.push(to_bytes((0..dimensions).map(|at| size * libm::cosf(pace * at as f32))));
                }
            }
            let codes = Vec::from_iter(vectors.iter().map(|vector| Code::of(vector)));
            for target in Metric::ALL.iter().flat_map(|(it, _)| vectors.iter().map(|at| Target::new(*it, at.clone()))) {
                let rounded = TargetCode::of(&target);
                for (vector, code) in vectors.iter().zip(&codes) {
                    let (bound, distance) = (rounded.bound(code), target.distance(vector).unwrap());
                    assert!(bound <= distance || distance.is_nan() && bound == f64::INFINITY, "{bound} {distance}");
                    assert!(target.metric != Metric::Cosine || distance.is_nan() || distance - bound < 0.01);
                }
            }
        }
    }
}
