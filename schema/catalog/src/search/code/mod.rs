//! Vectors rounded to a few bits a component, and the least distance that such a code allows.
//!
//! A vector is its length and its direction. What is rounded is the direction's *offset* from the mean direction, after
//! a rotation that makes its components alike. Every metric follows from the lengths and the distance of two offsets,
//! so one code serves all three. Invariant: in a field that is not approximate, no bound exceeds its distance.

mod frame;
mod kernel;
mod probe;
#[cfg(test)]
mod tests;

pub use frame::{Frame, Sample};
pub use probe::Probe;

use kernel::{BLOCK_ROWS, Lanes};

/// The nibble that would stand for 0.
const NIBBLE_ZERO: f64 = 7.5;
/// An error counts as at least this share of its offset's length, which is a little less than is usual. One product then
/// also bounds the error of the rounded target.
const SIGN_ERROR_MIN: f64 = 0.6;
const NIBBLE_ERROR_MIN: f64 = 0.09;
const BYTE_ERROR_MIN: f64 = 0.006;

/// The codes of some vectors in one [`Frame`], column by column. A search scans one part, and looks at the other only
/// for the rows that the first cannot rule out.
pub struct Codes {
    lengths: Vec<f64>,
    /// The square of each offset's length.
    squares: Vec<f32>,
    /// The high nibble of each component's byte; in an approximate frame its sign.
    scanned: Rounded,
    /// The low nibble, with the factors of the whole byte; in an approximate frame the high nibble.
    fine: Option<Rounded>,
}

/// The offsets at one precision.
struct Rounded {
    /// In the layout of the [`kernel`].
    lanes: Vec<Lanes>,
    /// The factor that makes the rounded offset differ from the exact one at a right angle. Estimates then have no bias.
    scales: Vec<f32>,
    /// The length of that difference.
    errors: Vec<f32>,
}

impl Codes {
    /// Without rows, and with the memory for so many.
    pub fn with_capacity(frame: &Frame, rows: usize) -> Codes {
        let rounded = |lanes| Rounded {
            lanes: Vec::with_capacity(lanes),
            scales: Vec::with_capacity(rows),
            errors: Vec::with_capacity(rows),
        };
        let signs = rows.div_ceil(BLOCK_ROWS) * kernel::block_lanes(frame.width());
        let nibbles = rows * kernel::row_lanes(frame.width());
        Codes {
            lengths: Vec::with_capacity(rows),
            squares: Vec::with_capacity(rows),
            scanned: rounded(if frame.is_approximate() { signs } else { nibbles }),
            fine: Some(rounded(nibbles)),
        }
    }

    /// Rounds a stored vector that [fits](Frame::fits) the frame.
    pub fn push(&mut self, frame: &Frame, vector: &[u8]) {
        let (length, offset) = frame.split(vector);
        let (row, square) = (self.lengths.len(), square_of(&offset));
        self.lengths.push(length);
        self.squares.push(square as f32);
        let steps_in_one = 1.0 / step_of(&offset, 128.0);
        let bytes = Vec::from_iter(offset.iter().map(|it| (it * steps_in_one + 128.0) as u8));
        let push_high_nibbles = |to: &mut Rounded| {
            kernel::push_nibbles(&mut to.lanes, &bytes, 4);
            to.push_fit(&offset, bytes.iter().map(|byte| f64::from(byte >> 4) - NIBBLE_ZERO), NIBBLE_ERROR_MIN);
        };
        if frame.is_approximate() {
            let signs = |eight: &[u8]| eight.iter().fold(0, |signs, byte| signs >> 1 | byte & 128);
            kernel::push_signs(&mut self.scanned.lanes, row, bytes.chunks(8).map(signs));
            self.scanned.push_fit(&offset, bytes.iter().map(|byte| f64::from(byte >> 7) - 0.5), SIGN_ERROR_MIN);
            self.fine.iter_mut().for_each(push_high_nibbles);
        } else {
            push_high_nibbles(&mut self.scanned);
            if let Some(fine) = &mut self.fine {
                kernel::push_nibbles(&mut fine.lanes, &bytes, 0);
                fine.push_fit(&offset, bytes.iter().map(|byte| f64::from(*byte) - 127.5), BYTE_ERROR_MIN);
            }
        }
    }

    /// Copies a row of the same frame. If that is coarse, these codes become so too.
    pub fn push_row(&mut self, frame: &Frame, from: &Codes, row: usize) {
        let (width, scanned) = (frame.width(), &from.scanned.lanes);
        if frame.is_approximate() {
            kernel::push_signs(&mut self.scanned.lanes, self.lengths.len(), kernel::signs_of(scanned, width, row));
        } else {
            self.scanned.lanes.extend_from_slice(kernel::nibbles_of(scanned, width, row));
        }
        self.scanned.push_factors(from.scanned.scales[row], from.scanned.errors[row]);
        self.fine.take_if(|_| from.is_coarse());
        if let Some((fine, from)) = self.fine.as_mut().zip(from.fine.as_ref()) {
            fine.lanes.extend_from_slice(kernel::nibbles_of(&from.lanes, width, row));
            fine.push_factors(from.scales[row], from.errors[row]);
        }
        self.lengths.push(from.lengths[row]);
        self.squares.push(from.squares[row]);
    }

    /// Whether it has only the part that is scanned.
    pub fn is_coarse(&self) -> bool {
        self.fine.is_none()
    }

    /// Frees the other part, four bits a component, at the price of wider bounds.
    pub fn coarsen(&mut self) {
        self.fine = None;
    }

    /// Frees the memory for rows that have not come.
    pub fn shrink_to_fit(&mut self) {
        self.lengths.shrink_to_fit();
        self.squares.shrink_to_fit();
        for Rounded { lanes, scales, errors } in self.fine.iter_mut().chain([&mut self.scanned]) {
            lanes.shrink_to_fit();
            scales.shrink_to_fit();
            errors.shrink_to_fit();
        }
    }

    /// The memory of its rows.
    pub fn heap_bytes(&self) -> usize {
        let of_rounded = |it: &Rounded| size_of_val(&*it.lanes) + size_of_val(&*it.scales) + size_of_val(&*it.errors);
        let rounded = of_rounded(&self.scanned) + self.fine.as_ref().map_or(0, of_rounded);
        size_of_val(&*self.lengths) + size_of_val(&*self.squares) + rounded
    }
}

impl Rounded {
    /// Adds the factors of an offset, given its rounded components.
    fn push_fit(&mut self, offset: &[f64], rounded: impl Iterator<Item = f64>, error_min: f64) {
        let (mut square, mut product, mut rounded_square) = (0.0, 0.0, 0.0);
        for (exact, rounded) in offset.iter().zip(rounded) {
            square += exact * exact;
            product += exact * rounded;
            rounded_square += rounded * rounded;
        }
        let scale = if product > 0.0 { square / product } else { 0.0 };
        let error_square = (scale * scale * rounded_square - square).max(error_min * error_min * square);
        self.push_factors(scale as f32, error_square.sqrt() as f32);
    }

    fn push_factors(&mut self, scale: f32, error: f32) {
        self.scales.push(scale);
        self.errors.push(error);
    }
}

fn square_of(components: &[f64]) -> f64 {
    components.iter().map(|it| it * it).sum()
}

/// The step of which the largest component has so many. Never 0.
fn step_of(components: &[f64], steps_max: f64) -> f64 {
    let largest = components.iter().fold(0.0, |largest, it| if it.abs() > largest { it.abs() } else { largest });
    (largest / steps_max).max(f64::MIN_POSITIVE)
}
