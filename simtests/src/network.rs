//! The network between the machines of a cluster: which links are cut, and the faults of Raft messages on the others.

use crate::nemesis::partition::Link;
use crate::plan::Messages;
use crate::rng::Rng;
use crate::timeline;
use crate::trace;
use madsim::net::NetSim;
use madsim::task::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use vivarium_storage::runtime::{MessageFault, set_network, set_wiretap};

/// The network.
pub struct Network {
    machines: Vec<NodeId>,
    partitions: BTreeMap<u64, BTreeSet<Link>>,
    /// Partitions so far.
    pub split: u64,
    cut: BTreeSet<Link>,
    message_faults: Arc<Mutex<MessageFaults>>,
}

struct MessageFaults {
    messages: Messages,
    rng: Rng,
    /// Messages that were lost, delayed or duplicated.
    faulted: u64,
}

impl Network {
    /// The network of these machines. Node numbers are their indexes plus one.
    pub fn new(machines: Vec<NodeId>, seed: u64) -> Network {
        let rng = Rng::stream(seed, "net");
        let message_faults = Arc::new(Mutex::new(MessageFaults { messages: Messages::default(), rng, faulted: 0 }));
        let (fates, resets) = (Arc::clone(&message_faults), Arc::clone(&message_faults));
        set_network(move |_, _| locked(&fates).fate(), move |_, _| locked(&resets).reset_due());
        set_wiretap(|bytes| crate::check::canary::inspect("a peer", bytes));
        Network { machines, partitions: BTreeMap::new(), split: 0, cut: BTreeSet::new(), message_faults }
    }

    /// Sets the message fault rates from now on.
    pub fn set_messages(&self, messages: Messages) {
        locked(&self.message_faults).messages = messages;
    }

    /// Messages that were lost, delayed or duplicated.
    pub fn faulted(&self) -> u64 {
        locked(&self.message_faults).faulted
    }

    /// Cuts links until the partition of this number is healed.
    pub fn split(&mut self, links: BTreeSet<Link>) -> u64 {
        self.split += 1;
        trace::event("nemesis", &format!("partition {} cuts {links:?}", self.split), &[]);
        self.partitions.insert(self.split, links);
        self.apply();
        self.split
    }

    /// True if no message from another machine reaches this one.
    pub fn is_deaf(&self, index: usize) -> bool {
        (0..self.machines.len()).filter(|from| *from != index).all(|from| self.cut.contains(&(from, index)))
    }

    /// Ends a partition. Links that another one cuts stay cut.
    pub fn end_partition(&mut self, partition: u64) {
        if self.partitions.remove(&partition).is_some() {
            trace::event("nemesis", &format!("partition {partition} ends"), &[]);
            self.apply();
        }
    }

    /// Ends all partitions and all message faults.
    pub fn heal(&mut self) {
        self.partitions.clear();
        self.apply();
        self.set_messages(Messages::default());
    }

    fn apply(&mut self) {
        let wanted: BTreeSet<Link> = self.partitions.values().flatten().copied().collect();
        let simulated = NetSim::current();
        for (from, to) in wanted.difference(&self.cut) {
            simulated.clog_link(self.machines[*from], self.machines[*to]);
        }
        for (from, to) in self.cut.difference(&wanted) {
            simulated.unclog_link(self.machines[*from], self.machines[*to]);
        }
        if wanted != self.cut {
            timeline::links(wanted.iter().copied());
        }
        self.cut = wanted;
    }
}

fn locked(message_faults: &Mutex<MessageFaults>) -> MutexGuard<'_, MessageFaults> {
    message_faults.lock().unwrap_or_else(PoisonError::into_inner)
}

impl MessageFaults {
    fn fate(&mut self) -> MessageFault {
        let Messages { lost, doubled, late, late_ms_max, .. } = self.messages;
        if lost + doubled + late == 0 {
            return MessageFault::Deliver;
        }
        let drawn = self.rng.below(1000);
        let fate = if drawn < lost {
            MessageFault::Drop
        } else if drawn < lost + doubled {
            MessageFault::Duplicate
        } else if drawn < lost + doubled + late {
            MessageFault::Delay(Duration::from_millis(self.rng.between(1, late_ms_max.max(1))))
        } else {
            return MessageFault::Deliver;
        };
        self.faulted += 1;
        fate
    }

    fn reset_due(&mut self) -> bool {
        let due = self.messages.resets > 0 && self.rng.chance(self.messages.resets, 1000);
        self.faulted += u64::from(due);
        due
    }
}
