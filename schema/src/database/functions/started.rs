//! For the simulator: the exports that any node of this process has called.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

static STARTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// The exports that have been called so far, however their calls have ended.
pub fn started_exports() -> BTreeSet<String> {
    STARTED.lock().unwrap_or_else(PoisonError::into_inner).clone()
}

pub(super) fn note(export: &str) {
    STARTED.lock().unwrap_or_else(PoisonError::into_inner).insert(export.to_owned());
}
