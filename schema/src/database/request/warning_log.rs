//! Logs the warnings of responses for a developer, whose app does not show them.
//!
//! Invariant: it is off unless the process asks for it. Like the log, it belongs to the whole process.

use super::Request;
use std::collections::BTreeSet;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::{Mutex, OnceLock, PoisonError};

/// Far more than an app has. With that many, all are forgotten.
const LOGGED_MAX: usize = 1_000;
/// Enough of a document to recognise it.
const EXCERPT_CHARS_MAX: usize = 60;

/// The hashes of the operations and warnings that were logged. A live query would repeat its own with each result.
static LOGGED: OnceLock<Mutex<BTreeSet<u64>>> = OnceLock::new();

/// From now on, this process logs each warning of a response, once for each operation.
pub fn log_response_warnings() {
    LOGGED.get_or_init(Mutex::default);
}

/// Logs the warnings that are new.
pub(super) fn log(request: &Request, warnings: &[String]) {
    let Some(logged) = LOGGED.get().filter(|_| !warnings.is_empty()) else { return };
    let words = request.query.split_whitespace().flat_map(|word| word.chars().chain([' ']));
    let excerpt = String::from_iter(words.take(EXCERPT_CHARS_MAX));
    let operation = request.operation_name.as_deref().unwrap_or(excerpt.trim_end());
    let mut logged = logged.lock().unwrap_or_else(PoisonError::into_inner);
    if logged.len() >= LOGGED_MAX {
        logged.clear();
    }
    for warning in warnings {
        if logged.insert(BuildHasherDefault::<DefaultHasher>::default().hash_one((operation, warning))) {
            tracing::warn!(target: "vivarium::response", operation, "{warning}");
        }
    }
}
