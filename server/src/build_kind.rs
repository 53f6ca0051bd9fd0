//! Reports builds that are not meant for production: unoptimised ones, and those in which tests can plant bugs.

use vivarium_storage::runtime::{OBEYS_PLANTED_BUG, planted_bug};

/// What `--version` prints after the program's name. Scripts parse it, so a plain build has only the number.
pub const VERSION: &str = if OBEYS_PLANTED_BUG {
    concat!(env!("CARGO_PKG_VERSION"), " (test build: obeys PLANTED_BUG)")
} else {
    env!("CARGO_PKG_VERSION")
};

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
