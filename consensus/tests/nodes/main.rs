//! Whole nodes and clusters through the public API.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod cluster;
mod node;
mod simulated;
