//! A rounded target, and the bounds that it gives to codes.
//!
//! The estimate of a dot product is off by the product of one factor with the other's error. By Cauchy and Schwarz that
//! is at most the product of their lengths. After the rotation the error points anywhere, so the product is about
//! normal, and `sqrt(width - 1)` times smaller: an approximate frame relies on that.

use super::kernel::{self, BLOCK_ROWS, Lanes, SIGN_WEIGHT_MAX, Table};
use super::{BYTE_ERROR_MIN, Codes, Frame, NIBBLE_ERROR_MIN, NIBBLE_ZERO, Rounded, SIGN_ERROR_MIN, square_of, step_of};
use crate::search::vector::{Metric, Target};
use vivarium_storage::runtime::mutant;

/// A normal error exceeds so many deviations in one direction 3 times in 10 million.
const SIGN_DEVIATIONS: f64 = 5.0;
/// Nibbles are so fine that a wider margin costs few records.
const NIBBLE_DEVIATIONS: f64 = 7.0;
/// The allowance for the rounding of `f32`, which stays below 1e-6 of the squares of the two offsets.
const OFFSET_SLACK: f32 = 1e-5;
/// The allowance for the rounding of sums in `f64`, which stays below 1e-12 of the squares of the two vectors.
const LENGTH_SLACK: f64 = 1e-11;

/// A target in the coordinates of a frame. Its bounds are [keys](Probe::key).
pub struct Probe {
    metric: Metric,
    length: f64,
    /// The square of its offset's length.
    square: f32,
    /// The components of its offset.
    width: usize,
    /// One byte for each.
    steps: Vec<Lanes>,
    /// For signs, if the frame is approximate.
    tables: Option<Vec<Table>>,
    scanned: Estimator,
    fine: Estimator,
}

/// Turns a sum of the kernel into twice the dot product of two offsets, or a little more.
#[derive(Clone, Copy)]
struct Estimator {
    /// The sum that stands for 0.
    zero: f32,
    /// The factor of the sum, besides the code's scale.
    unit: f32,
    /// The factor of the code's error.
    margin: f32,
}

impl Probe {
    /// `None` if the target has another length than the frame.
    pub fn new(frame: &Frame, target: &Target) -> Option<Probe> {
        let (length, offset) = frame.fits(&target.bytes).then(|| frame.split(&target.bytes))?;
        let (square, width) = (square_of(&offset), offset.len());
        // A rounded offset is at most `sqrt(1 + 1 / error_min²)` times as long as its error.
        let margin = |own_error: f64, error_min: f64, deviations: f64| {
            let own_error = own_error * (1.0 + 1.0 / (error_min * error_min)).sqrt();
            let margin = if mutant("vector-bound-omits-the-error") {
                0.0
            } else if frame.is_approximate() {
                let deviations = if mutant("approximate-bound-is-too-tight") { 0.5 } else { deviations };
                deviations * ((square + own_error * own_error) / (width - 1) as f64).sqrt()
            } else {
                square.sqrt() + own_error
            };
            2.0 * margin as f32
        };
        let (steps, step, error) = round(&offset, i8::MAX);
        let zero = (NIBBLE_ZERO * steps.iter().map(|it| f64::from(*it)).sum::<f64>()) as f32;
        let of_steps = |min| Estimator { zero, unit: 2.0 * step as f32, margin: margin(error, min, NIBBLE_DEVIATIONS) };
        let (tables, scanned, fine) = if frame.is_approximate() {
            let (weights, step, error) = round(&offset, SIGN_WEIGHT_MAX);
            // A sum has the weights whose signs agree, and the others count against them.
            let zero = weights.iter().map(|it| f32::from(it.abs())).sum::<f32>() / 2.0;
            let margin = margin(error, SIGN_ERROR_MIN, SIGN_DEVIATIONS);
            let tables = weights.as_chunks::<4>().0.iter().map(table).collect();
            (Some(tables), Estimator { zero, unit: 2.0 * step as f32, margin }, of_steps(NIBBLE_ERROR_MIN))
        } else {
            (None, of_steps(NIBBLE_ERROR_MIN), of_steps(BYTE_ERROR_MIN))
        };
        let steps = steps.as_chunks::<32>().0.iter().map(|steps| steps.map(i8::cast_unsigned)).collect();
        Some(Probe { metric: target.metric, length, square: square as f32, width, steps, tables, scanned, fine })
    }

    /// What the bounds of a distance do not exceed. It ascends with the distance, and needs no root.
    pub fn key(&self, distance: f64) -> f32 {
        (if self.metric == Metric::Euclidean { distance * distance.abs() } else { distance }) as f32
    }

    /// Appends a bound for each row, from the part that is scanned.
    pub fn push_bounds(&self, codes: &Codes, out: &mut Vec<f32>) {
        let (start, lanes) = (out.len(), &codes.scanned.lanes);
        out.resize(start + codes.lengths.len(), 0.0);
        let bounds = &mut out[start..];
        match &self.tables {
            Some(tables) => {
                for (bounds, block) in bounds.chunks_mut(BLOCK_ROWS).zip(lanes.chunks(kernel::block_lanes(self.width)))
                {
                    let sums = kernel::sign_sums(block, tables);
                    bounds.iter_mut().zip(&sums).for_each(|(bound, sum)| *bound = f32::from(*sum));
                }
            }
            None => kernel::nibble_dots(lanes, &self.steps, bounds),
        }
        self.finish(self.scanned, (codes, &codes.scanned), 0, bounds);
    }

    /// A tighter bound of one row; `None` if the codes are [coarse](Codes::is_coarse).
    pub fn fine_bound(&self, codes: &Codes, row: usize) -> Option<f32> {
        let dot = |rounded: &Rounded| {
            let mut dot = [0.0];
            kernel::nibble_dots(kernel::nibbles_of(&rounded.lanes, self.width, row), &self.steps, &mut dot);
            dot[0]
        };
        let fine = codes.fine.as_ref()?;
        let high_nibbles = if self.tables.is_some() { 0.0 } else { 16.0 * (dot(&codes.scanned) - self.fine.zero) };
        let mut bound = [high_nibbles + dot(fine)];
        self.finish(self.fine, (codes, fine), row, &mut bound);
        Some(bound[0])
    }

    /// Begins to load what [`Probe::fine_bound`] reads. That lies in several places, and would miss the cache in each.
    pub fn prefetch(&self, codes: &Codes, row: usize) {
        let Some(fine) = &codes.fine else { return };
        if self.tables.is_none() {
            kernel::prefetch(kernel::nibbles_of(&codes.scanned.lanes, self.width, row));
        }
        kernel::prefetch(kernel::nibbles_of(&fine.lanes, self.width, row));
        for factors in [&codes.squares, &fine.scales, &fine.errors] {
            kernel::prefetch(&factors[row..=row]);
        }
    }

    /// Turns the sums of the rows from `first` on into their bounds.
    #[inline]
    fn finish(&self, estimator: Estimator, (codes, rounded): (&Codes, &Rounded), first: usize, values: &mut [f32]) {
        let Estimator { zero, unit, margin } = estimator;
        let factors = codes.squares[first..].iter().zip(&rounded.scales[first..]).zip(&rounded.errors[first..]);
        // Half the square of the distance between the two directions: 1 minus their cosine.
        for (value, ((square, scale), error)) in values.iter_mut().zip(factors) {
            let products = (*value - zero) * unit * scale + margin * error;
            *value = 0.5 * ((self.square + square) * (1.0 - OFFSET_SLACK) - products) - LENGTH_SLACK as f32;
        }
        let rows = values.iter_mut().zip(&codes.lengths[first..]);
        let dot = |value: f32, length: f64| self.length * length * (1.0 - f64::from(value));
        match self.metric {
            Metric::Cosine => {}
            Metric::Dot => rows.for_each(|(value, length)| *value = -dot(*value, *length) as f32),
            Metric::Euclidean => rows.for_each(|(value, length)| {
                let squares = self.length * self.length + length * length;
                *value = (squares * (1.0 - LENGTH_SLACK) - 2.0 * dot(*value, *length)) as f32;
            }),
        }
    }
}

/// The steps of each component, of which the largest has `steps_max`; the size of a step; and the length of the error.
fn round(offset: &[f64], steps_max: i8) -> (Vec<i8>, f64, f64) {
    let step = step_of(offset, steps_max.into());
    let steps = Vec::from_iter(offset.iter().map(|it| (it / step).round() as i8));
    let errors = offset.iter().zip(&steps).map(|(exact, steps)| exact - step * f64::from(*steps));
    let error = errors.map(|error| error * error).sum::<f64>().sqrt();
    (steps, step, error)
}

/// For each pattern of four signs, the sum of the weights that have the same sign.
fn table(weights: &[i8; 4]) -> Table {
    let mut table = Table::default();
    table[0] = weights.iter().map(|weight| weight.min(&0).unsigned_abs()).sum();
    for pattern in 1..table.len() {
        let lowest = weights[pattern.trailing_zeros() as usize];
        table[pattern] = table[pattern & (pattern - 1)].wrapping_add_signed(lowest);
    }
    table
}
