//! The part of a plan that lets only three nodes vote, so that the others stay learners.

use super::{BrokenMinority, Plan};
use crate::nemesis::Target;
use crate::rng::Rng;

const VOTERS: usize = 3;

/// Limits the voters of the plan's cluster. A small cluster stays as it is.
pub(super) fn adopt(plan: &mut Plan) {
    let Some(cluster) = plan.cluster.as_mut().filter(|cluster| cluster.nodes > VOTERS as u64) else { return };
    // Any two nodes may be a majority of the voters.
    if let Some(BrokenMinority { broken: Target::Nodes(nodes), .. }) = &mut cluster.broken_minority {
        nodes.truncate(1);
    }
    plan.knobs.voters_max = Some(VOTERS);
    if Rng::stream(plan.seed, "feeds").chance(3, 4) {
        plan.sites.push("buggify: four nodes have feeds".to_owned());
    }
}
