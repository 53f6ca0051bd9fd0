//! A node's calls about disks, and the task that tells its peers what is wrong with its own.

use super::Node;
use crate::address_book::AddressBook;
use crate::disk_health::{self, ALARM_INTERVAL, DiskHealth, DiskSpace, DiskState};
use crate::options::NodeOptions;
use crate::rpc::Request;
use crate::running_node::ClusterAccess;
use futures_util::future::{join, join_all};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use vivarium_storage::DiskActivity;
use vivarium_storage::runtime::{Task, now, timeout};

impl Node {
    /// Sets how full this node's disk is. The node's owner measures that; until then there is enough space. Every node
    /// of the cluster then refuses the writes that [`DiskSpace`] names.
    pub fn set_disk_space(&self, space: DiskSpace) {
        self.handle.lifecycle.disks().update(|own| own.space = space);
    }

    /// The nodes whose disks are stalled or short of space, by id, including this one. It asks no peer.
    pub fn disk_alarms(&self) -> BTreeMap<u64, DiskState> {
        self.handle.lifecycle.disks().alarms(self.status().node)
    }

    /// The activities of the log and of the store, in this order.
    pub fn disk_activities(&self) -> [Arc<DiskActivity>; 2] {
        self.handle.lifecycle.disks().activities()
    }
}

/// Starts the watchdog and the reports, on threads that never wait for a disk. Neither keeps the folder locked.
pub(super) fn spawn_watch(access: &ClusterAccess, options: &NodeOptions) -> Task {
    let reports = report(access.disks.clone(), Arc::downgrade(&access.address_book));
    let both = join(disk_health::watch(access.disks.clone()), reports);
    options.runtime.priority_threads().spawn("disks", async move {
        both.await;
    })
}

/// Sends each change of the state, and repeats an alarm. A healthy node sends nothing.
async fn report(health: Arc<DiskHealth>, address_book: Weak<AddressBook>) {
    loop {
        if health.own() == DiskState::default() {
            health.changed().await;
        } else {
            // Either way the state is sent again.
            let _ = timeout(ALARM_INTERVAL, health.changed()).await;
        }
        let Some(transport) = address_book.upgrade().and_then(|book| book.transport().cloned()) else { return };
        let (request, deadline) = (Request::Disk(health.own()).encode(ALARM_INTERVAL), now() + ALARM_INTERVAL);
        let peers = transport.peers().into_iter().filter(|peer| peer.connected);
        let calls: Vec<_> = peers.map(|peer| transport.request(peer.node, request.clone(), deadline)).collect();
        // A lost alarm is repeated, and one that is not withdrawn expires.
        join_all(calls).await;
    }
}
