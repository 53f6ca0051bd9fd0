//! An in-process network that can isolate nodes.

use crate::node::lifecycle::NodeLifecycle;
use crate::raft::Message;
use crate::raft_loop::{DriverMessage, MessageSink};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, Weak};
use vivarium_storage::wal::GroupId;

#[derive(Clone, Default)]
pub(crate) struct TestNetwork(Arc<Mutex<Topology>>);

#[derive(Default)]
struct Topology {
    nodes: BTreeMap<u64, Weak<NodeLifecycle>>,
    cut_off: BTreeSet<u64>,
    drops_appends: bool,
}

impl TestNetwork {
    pub fn connect(&self, node: u64, lifecycle: Weak<NodeLifecycle>) {
        self.0.lock().unwrap().nodes.insert(node, lifecycle);
    }
    pub fn cut_off(&self, node: u64) {
        self.0.lock().unwrap().cut_off.insert(node);
    }
    pub fn sink(&self, from: u64) -> Arc<dyn MessageSink> {
        Arc::new(Sink { network: self.clone(), from })
    }

    /// Keeps commits in flight, while the leader stays and serves strong reads.
    pub fn drop_appends(&self) {
        self.0.lock().unwrap().drops_appends = true;
    }

    pub fn heal(&self) {
        let mut topology = self.0.lock().unwrap();
        topology.cut_off.clear();
        topology.drops_appends = false;
    }
    /// The node `to`, when `from` can reach it.
    pub fn lifecycle(&self, from: u64, to: u64) -> Option<Arc<NodeLifecycle>> {
        let topology = self.0.lock().unwrap();
        let reached = !topology.cut_off.contains(&from) && !topology.cut_off.contains(&to);
        topology.nodes.get(&to).filter(|_| reached)?.upgrade()
    }
}

struct Sink {
    network: TestNetwork,
    from: u64,
}

impl MessageSink for Sink {
    fn send(&self, group: GroupId, message: Message) {
        if message.is_append() && self.network.0.lock().unwrap().drops_appends {
            return;
        }
        if let Some(Ok(running)) = self.network.lifecycle(self.from, message.to()).map(|lifecycle| lifecycle.running())
        {
            running.notify(DriverMessage::Message(group, message));
        }
    }
}
