//! The kinds of trouble of a cluster: each file draws one family, and knows whom it hits in the cluster as it stands.

mod atlas;
pub mod calls;
pub mod clock;
pub mod disk;
mod fault;
pub mod membership;
pub mod partition;
pub mod process;
mod topology;

pub use atlas::Atlas;
pub use fault::{Fault, NodeFault, Shape, Target};
pub use topology::{Topology, draw_target, resolve};

use crate::rng::Rng;
use crate::simfs::image::Policy;

/// Draws one mischief of a family for a cluster of so many nodes.
pub type FaultGenerator = fn(u64, &mut Rng) -> Fault;

fn draw_policy(rng: &mut Rng) -> Policy {
    *rng.pick(&Policy::ALL)
}
