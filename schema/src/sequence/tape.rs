//! For the simulator: the numbers that one execution of a mutation drew, so that a replay can draw the same.

use super::Sequences;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Numbers in the order in which they are drawn.
#[derive(Debug, Default)]
pub(crate) struct Tape {
    numbers: Mutex<Vec<i64>>,
    is_replayed: bool,
}

impl Tape {
    /// A tape that gives out the numbers of this one.
    pub(crate) fn rewound(&self) -> Tape {
        Tape { numbers: Mutex::new(self.numbers().clone()), is_replayed: true }
    }

    fn numbers(&self) -> MutexGuard<'_, Vec<i64>> {
        self.numbers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Sequences {
    /// The same sequences, which record on `tape`, or draw from it if it was rewound.
    pub(crate) fn taped(&self, tape: Arc<Tape>) -> Sequences {
        Sequences { tape: Some(tape), ..self.clone() }
    }

    /// The next numbers of a replay, in which the stored sequences are left alone. `None` outside a replay.
    pub(crate) fn replay(&self, count: usize) -> Option<Vec<i64>> {
        let mut numbers = self.tape.as_ref().filter(|tape| tape.is_replayed)?.numbers();
        let count = count.min(numbers.len());
        Some(numbers.drain(..count).collect())
    }

    /// Notes numbers that were drawn.
    pub(crate) fn record(&self, drawn: &[i64]) {
        if let Some(tape) = &self.tape {
            tape.numbers().extend_from_slice(drawn);
        }
    }
}
