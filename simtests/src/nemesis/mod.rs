//! Fault types and their generators, one file for each kind.

mod atlas;
pub mod calls;
pub mod clock;
pub mod disk;
mod fault;
pub mod machine;
pub mod membership;
pub mod partition;
pub mod process;
mod topology;

pub use atlas::Atlas;
pub use fault::{Fault, IsolatedFault, NodeFault, Shape, Target};
pub use topology::{Topology, draw_target, resolve};

use crate::rng::Rng;
use crate::simfs::image::Policy;

/// Draws one fault for a cluster of the given size.
pub type FaultGenerator = fn(u64, &mut Rng) -> Fault;

fn draw_policy(rng: &mut Rng) -> Policy {
    *rng.pick(&Policy::ALL)
}
