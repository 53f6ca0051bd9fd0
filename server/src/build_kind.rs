//! Reports builds that are not meant for production: unoptimised ones, and those in which tests can plant bugs.

use vivarium_storage::runtime::mutation_testing::{ignore_planted_bug, planted_bug};
use vivarium_test_build::OBEYS_PLANTED_BUG;

/// What `--version` prints after the program's name. Scripts parse it, so a plain build has only the number.
pub const VERSION: &str = if OBEYS_PLANTED_BUG {
    concat!(env!("CARGO_PKG_VERSION"), " (test build: obeys PLANTED_BUG)")
} else {
    env!("CARGO_PKG_VERSION")
};

/// Disables all planted bugs, unless this is a test build. It must run before any other code.
pub fn disable_planted_bugs() {
    if !OBEYS_PLANTED_BUG {
        ignore_planted_bug();
    }
}

/// Logs one warning for each reason not to use this binary in production.
pub fn warn() {
    // Every optimised profile of the server turns debug assertions off.
    if cfg!(debug_assertions) {
        tracing::warn!("this build is unoptimised and slow: use `cargo run --release` for benchmarks and production");
    }
    if OBEYS_PLANTED_BUG {
        tracing::warn!(
            planted_bug = planted_bug(),
            "this is a test build: PLANTED_BUG can disable its checks, so do not use it for real data"
        );
    }
}
