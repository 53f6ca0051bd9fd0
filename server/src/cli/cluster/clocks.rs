//! The clocks of a cluster's members, for the commands that list them.

use vivarium_storage::runtime::CLOCK_TOLERANCE_MICROS;

/// A sentence about a node whose clock is far from the cluster's time.
pub(super) fn wrong_clock(node: &str, offset_seconds: Option<f64>) -> Option<String> {
    let offset = offset_seconds.filter(|seconds| seconds.abs() * 1e6 > CLOCK_TOLERANCE_MICROS as f64)?;
    let side = if offset > 0.0 { "ahead of" } else { "behind" };
    Some(format!("The clock of node {node} is {:.0} s {side} the cluster's time.", offset.abs()))
}
