//! The master keys of simulated nodes, and the fields of the workload that a run encrypts.

use std::sync::atomic::{AtomicU64, Ordering};
use vivarium_oracle::encrypted::{MARK, with_drawn_fields};
use vivarium_storage::cipher::MasterKeys;

/// The numbers of the keys that every node starts with. The workload's database uses the first.
pub const MASTER_KEYS: [u8; 3] = [1, 2, 3];

/// [`crate::plan::Knobs::encrypted`]. A process has one run.
static DRAW: AtomicU64 = AtomicU64::new(0);

/// The keys with these numbers.
pub fn master_keys(numbers: impl IntoIterator<Item = u8>) -> MasterKeys {
    let lines: String = numbers.into_iter().map(|number| format!("{number:064x}\n")).collect();
    MasterKeys::parse(&lines).expect("each line has 64 digits")
}

pub(super) fn set_draw(draw: u64) {
    DRAW.store(draw, Ordering::Relaxed);
}

/// A workload's schema as it is applied.
pub(super) fn marked(sdl: &str) -> String {
    with_drawn_fields(sdl, DRAW.load(Ordering::Relaxed))
}

/// The reverse.
pub(super) fn unmarked(sdl: &str) -> String {
    sdl.replace(MARK, "")
}
