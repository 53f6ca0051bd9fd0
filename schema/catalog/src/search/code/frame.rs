//! The coordinates in which the vectors of one field are rounded.
//!
//! Invariant: the rotation keeps lengths and angles, and is the same on every node.

use super::kernel::WIDTH_STEP;
use crate::search::vector::{VectorSpace, components, dot};
use std::f64::consts::FRAC_1_SQRT_2;

/// The centre of a field's directions, and what its codes hold.
pub struct Frame {
    /// As long as the vectors that fit.
    centre: Vec<f64>,
    is_approximate: bool,
}

/// The vectors from which a frame takes its centre. Any centre gives right bounds; the mean gives the tightest.
pub struct Sample {
    sum: Vec<f64>,
    count: usize,
    is_approximate: bool,
}

impl Sample {
    /// An empty one. Without `@vector`, its first vector decides which length fits.
    pub fn new(space: Option<VectorSpace>) -> Sample {
        let sum = vec![0.0; space.map_or(0, |space| space.dimensions)];
        Sample { sum, count: 0, is_approximate: space.is_some_and(|space| space.approximate) }
    }

    /// Adds a stored vector.
    pub fn add(&mut self, vector: &[u8]) {
        let (_, direction) = direction(vector);
        if self.sum.is_empty() {
            self.sum.resize(direction.len(), 0.0);
        }
        if self.sum.len() == direction.len() {
            self.sum.iter_mut().zip(direction).for_each(|(sum, component)| *sum += component);
            self.count += 1;
        }
    }

    /// The frame around its mean.
    pub fn into_frame(self) -> Frame {
        let centre = self.sum.iter().map(|sum| sum / self.count.max(1) as f64).collect();
        Frame { centre, is_approximate: self.is_approximate }
    }
}

impl Frame {
    /// Whether a stored vector has its length.
    pub fn fits(&self, vector: &[u8]) -> bool {
        components(vector).len() == self.centre.len()
    }

    /// The memory that it points to.
    pub fn heap_bytes(&self) -> usize {
        size_of_val(self.centre.as_slice())
    }

    /// Whether its codes have signs, and its bounds hold only almost certainly.
    pub fn is_approximate(&self) -> bool {
        self.is_approximate
    }

    /// The components of an offset: those of a vector, and zeros up to the kernel's step.
    pub(super) fn width(&self) -> usize {
        self.centre.len().next_multiple_of(WIDTH_STEP)
    }

    /// The length of a stored vector that fits, and its rotated offset.
    pub(super) fn split(&self, vector: &[u8]) -> (f64, Vec<f64>) {
        let (length, direction) = direction(vector);
        let mut offset = Vec::with_capacity(self.width());
        offset.extend(direction.zip(&self.centre).map(|(component, centre)| component - centre));
        offset.resize(self.width(), 0.0);
        rotate(&mut offset);
        (length, offset)
    }
}

/// A vector's length, and the vector of length 1 in its direction. That of zeros stays as it is.
fn direction(vector: &[u8]) -> (f64, impl ExactSizeIterator<Item = f64>) {
    let length = dot(vector, vector).sqrt();
    let factor = if length > 0.0 { 1.0 / length } else { 0.0 };
    (length, components(vector).map(move |component| f64::from(component) * factor))
}

/// Random signs and Hadamard transforms, which cost `n log n` where a matrix costs `n²`. A transform needs a power of two,
/// so one covers the head and one the tail, and a step between two such rounds gives both halves equal shares.
fn rotate(values: &mut [f64]) {
    let (width, mut state) = (values.len(), 0);
    let span = 1 << width.ilog2();
    for round in 0..2 {
        for start in [0, width - span] {
            let part = &mut values[start..start + span];
            scale_with_random_signs(part, 1.0 / (span as f64).sqrt(), &mut state);
            hadamard(part);
        }
        if round == 0 && span < width {
            scale_with_random_signs(values, FRAC_1_SQRT_2, &mut state);
            butterflies(values);
        }
    }
}

/// The signs are the bits of SplitMix64.
fn scale_with_random_signs(values: &mut [f64], factor: f64, state: &mut u64) {
    for values in values.chunks_mut(u64::BITS as usize) {
        *state = state.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let bits = (*state ^ (*state >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let mut bits = (bits ^ (bits >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        bits ^= bits >> 31;
        for value in values {
            *value *= f64::from_bits(factor.to_bits() | bits << 63);
            bits >>= 1;
        }
    }
}

/// Multiplies lengths by the root of the number of values.
fn hadamard(values: &mut [f64]) {
    for four in values.as_chunks_mut::<4>().0 {
        let [a, b, c, d] = *four;
        *four = [(a + b) + (c + d), (a - b) + (c - d), (a + b) - (c + d), (a - b) - (c - d)];
    }
    for level in 3..=values.len().ilog2() {
        values.chunks_mut(1 << level).for_each(butterflies);
    }
}

/// Replaces the two halves by their sum and their difference.
fn butterflies(values: &mut [f64]) {
    let (low, high) = values.split_at_mut(values.len() / 2);
    for (low, high) in low.iter_mut().zip(high) {
        (*low, *high) = (*low + *high, *low - *high);
    }
}
