//! Seeks the text that only encrypted fields hold in all that is written to a disk, a peer or a backup.

use super::Violation;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

/// Part of every value that must never be stored in clear. It has no letters, so `upper` keeps it.
pub const CANARY: &str = "7#31%08~55^2";

static IS_ARMED: AtomicBool = AtomicBool::new(false);
static FIRST: OnceLock<String> = OnceLock::new();

/// Begins the search. Call it before the first canary is written.
pub fn arm() {
    IS_ARMED.store(true, Ordering::Relaxed);
}

/// Searches bytes that go to `place`.
pub fn inspect(place: &str, bytes: &[u8]) {
    if IS_ARMED.load(Ordering::Relaxed)
        && bytes.contains(&b'#')
        && let Some(at) = bytes.windows(CANARY.len()).position(|it| it[1] == b'#' && it == CANARY.as_bytes())
    {
        let around = &bytes[at.saturating_sub(40)..bytes.len().min(at + 40)];
        FIRST.get_or_init(|| format!("an encrypted value reaches {place} in clear: {}", around.escape_ascii()));
    }
}

/// # Errors
/// The first canary that was found.
pub fn check() -> Result<(), Violation> {
    FIRST.get().map_or(Ok(()), |found| Err(Violation::new("encryption", "canary", found.clone())))
}
