//! The Prometheus metrics of disks. A scrape waits for no disk, and asks no other node.

use super::sampled_histogram::SampledHistogram;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use vivarium_consensus::{DiskSpace, Node};

type DiskLabel = [(&'static str, &'static str); 1];

/// The metrics with the prefix `vivarium_disk`.
#[derive(Clone, Default)]
pub struct DiskGauges {
    /// Free bytes on the data folder's disk.
    pub free_bytes: Gauge,
    /// The free bytes below which writes are refused.
    pub reserve_bytes: Gauge,
    full_nodes: Gauge,
    stalled: Family<DiskLabel, Gauge>,
    sync_seconds: Family<DiskLabel, SampledHistogram>,
}

impl DiskGauges {
    /// The free space above the reserve, once it is measured.
    pub fn spare_bytes(&self) -> Option<u64> {
        let free = self.free_bytes.get();
        (free > 0).then(|| u64::try_from(free - self.reserve_bytes.get()).unwrap_or(0))
    }

    /// Adds them to a registry.
    pub fn register(&self, registry: &mut Registry) {
        let registry = registry.sub_registry_with_prefix("disk");
        registry.register("free_bytes", "Free bytes on the data directory's disk", self.free_bytes.clone());
        let help = "Free bytes below which writes that add data are rejected";
        registry.register("reserve_bytes", help, self.reserve_bytes.clone());
        let help = "Nodes, including this one, that are known to be below their reserve";
        registry.register("full_nodes", help, self.full_nodes.clone());
        registry.register("stalled", "1 while the log or the store makes no progress", self.stalled.clone());
        registry.register("sync_seconds", "Time of the syncs of the log and of the store", self.sync_seconds.clone());
    }

    /// Copies the node's state.
    pub fn sample(&self, node: &Node) {
        let own = node.status().disk;
        let disks = [("log", own.is_log_stalled), ("store", own.is_store_stalled)];
        for ((disk, is_stalled), activity) in disks.into_iter().zip(node.disk_activities()) {
            self.stalled.get_or_create(&[("disk", disk)]).set(is_stalled.into());
            let times = activity.sync_times();
            self.sync_seconds.get_or_create(&[("disk", disk)]).set(times.total.as_secs_f64(), times.buckets());
        }
        let full = node.disk_alarms().into_values().filter(|state| state.space != DiskSpace::Enough);
        self.full_nodes.set(full.count() as i64);
    }
}
