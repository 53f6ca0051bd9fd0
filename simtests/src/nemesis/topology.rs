//! The machines, members and leader at the moment of a fault.

use super::Target;
use crate::rng::Rng;
use std::collections::BTreeSet;

/// The current cluster. Machines are identified by their index, from 0.
#[derive(Clone, Debug)]
pub struct Topology {
    /// The number of machines, including non-members.
    pub machines: usize,
    /// Those whose nodes belong to the cluster.
    pub members: BTreeSet<usize>,
    /// The one that leads.
    pub leader: Option<usize>,
}

impl Topology {
    /// The one that leads, or the first member when none does.
    pub fn leader_or_first(&self) -> usize {
        self.leader.or(self.members.first().copied()).unwrap_or(0)
    }
}

/// The machines that a target selects.
pub fn resolve(target: &Target, topology: &Topology) -> Vec<usize> {
    match target {
        Target::Leader => vec![topology.leader_or_first()],
        Target::All => topology.members.iter().copied().collect(),
        Target::Nodes(numbers) => {
            let places = numbers.iter().filter_map(|number| usize::try_from(number.checked_sub(1)?).ok());
            places.filter(|index| *index < topology.machines).collect()
        }
    }
}

/// A random target among `nodes` nodes.
pub fn draw_target(nodes: u64, rng: &mut Rng) -> Target {
    match rng.below(4) {
        0 => Target::Leader,
        1 => Target::Nodes(vec![rng.between(1, nodes)]),
        _ => {
            let mut some: Vec<u64> = (1..=nodes).filter(|_| rng.chance(1, 2)).collect();
            if some.is_empty() {
                some.push(rng.between(1, nodes));
            }
            Target::Nodes(some)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_node_numbers_are_ignored() {
        let topology = Topology { machines: 3, members: BTreeSet::from([0, 1, 2]), leader: None };
        assert_eq!(resolve(&Target::Nodes(vec![0, 3, 9]), &topology), [2]);
        assert_eq!(resolve(&Target::Leader, &topology), [0]);
    }

    #[test]
    fn all_are_the_members() {
        let topology = Topology { machines: 4, members: BTreeSet::from([1, 3]), leader: None };
        assert_eq!(resolve(&Target::All, &topology), [1, 3]);
        assert_eq!(resolve(&Target::Leader, &topology), [1]);
    }
}
