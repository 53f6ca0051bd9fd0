//! What a scan is told about distances: a bound on one, and that a sort wants the nearest rows first.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering::Relaxed},
};

use crate::Value;

/// The distance of a column's positions from a fixed one.
#[derive(Clone, Debug, PartialEq)]
pub struct Distance {
    /// The column of positions.
    pub column: usize,
    /// The function that measures: see [`crate::is_distance`]. It is not `inner_product`, which is no distance.
    pub function: String,
    /// Its other argument, which is not null.
    pub origin: Value,
}

/// A bound on the distance of vectors. It is a little wider than its condition, so it never comes with a limit.
#[derive(Clone, Debug, PartialEq)]
pub struct Threshold {
    /// What is bounded.
    pub distance: Distance,
    /// Inclusive.
    pub distance_max: f64,
    /// Whether a distance of NaN passes, which SQL takes for greater than all numbers.
    pub admits_nan: bool,
}

/// A request to return all rows of a scan, but by ascending distance for as long as that is cheap.
#[derive(Clone, Debug, PartialEq)]
pub struct Nearest {
    /// What they are ordered by.
    pub distance: Distance,
    /// Whether nulls come before all other rows, and not after them.
    pub nulls_first: bool,
    /// Whether a distance of NaN comes before the numbers, and not after them.
    pub nans_first: bool,
    /// How far the engine is likely to read.
    pub demand: Demand,
}

/// What a sort under a limit takes from rows that come in the order of its first key.
#[derive(Clone, Debug, PartialEq)]
pub struct Demand {
    /// The rows that it returns.
    pub count: u64,
    /// What it reads beyond those.
    pub surplus: Surplus,
    /// Where the source tells whether they do come in that order.
    pub ascent: Ascent,
}

/// The rows that a sort reads beyond its limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Surplus {
    /// None.
    Nothing,
    /// Those that tie with the last in the first key, and one more.
    Ties,
    /// Any number: conditions that the source does not know drop rows.
    Unknown,
}

/// While it is set, the rows that a scan has returned are the first in the requested order, and have come in it.
#[derive(Clone, Debug, Default)]
pub struct Ascent(Arc<AtomicBool>);

impl Ascent {
    /// Promises the order, before the first row.
    pub fn begin(&self) {
        self.0.store(true, Relaxed);
    }

    /// Takes the promise back for good, before the first row that may break it.
    pub fn end(&self) {
        self.0.store(false, Relaxed);
    }

    pub(crate) fn holds(&self) -> bool {
        self.0.load(Relaxed)
    }
}

impl PartialEq for Ascent {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}
