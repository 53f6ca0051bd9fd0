//! Tells the server whether it was built for its tests.
//!
//! Only the binary depends on this crate, so `cargo run` and `cargo test` share the builds of all other libraries.

/// Whether the environment variable `PLANTED_BUG` can enable a planted bug in this build of the server.
pub const OBEYS_PLANTED_BUG: bool = cfg!(all(feature = "mutation-testing", debug_assertions));
