//! The Prometheus metrics of shards. A scrape reads the local store only; a background task asks the other nodes.

use crate::state::AppState;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use std::sync::atomic::Ordering;
use std::time::Duration;
use vivarium_consensus::Node;
use vivarium_consensus::shards::ShardMap;
use vivarium_storage::runtime::{BoxFuture, sleep};

/// The pause between two polls of all nodes: well below a scrape interval.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// The metrics with the prefix `vivarium_shards`.
#[derive(Default)]
pub struct ShardGauges {
    held: Gauge,
    target: Gauge,
    copying: Gauge,
    copied_bytes: Gauge,
    deleting: Gauge,
    replicas: Gauge,
    paused: Gauge,
    unavailable: Gauge,
    under_replicated: Gauge,
    calls: Counter,
    written_rows: Counter,
}

impl ShardGauges {
    /// Adds them to a registry.
    pub fn register(&self, registry: &mut Registry) {
        let registry = registry.sub_registry_with_prefix("shards");
        registry.register("calls", "Requests about shards that this node has sent to others", self.calls.clone());
        let help = "Documents, index entries and pairs that commits have written to this node's shards";
        registry.register("written_rows", help, self.written_rows.clone());
        let gauges = [
            ("held", "Shards that are complete in this node's store, of 64", &self.held),
            ("target", "Shards that this node holds once all moves are done", &self.target),
            ("copying", "Shards that this node is copying from another", &self.copying),
            (
                "copied_bytes",
                "Bytes of the current or last copy that have arrived, before compression",
                &self.copied_bytes,
            ),
            ("deleting", "Shards whose rows this node is deleting", &self.deleting),
            ("replicas", "The target number of replicas of each shard; 0 for all nodes", &self.replicas),
            ("paused", "1 when moves are paused", &self.paused),
            ("unavailable", "Shards that no node serves, of those that this node reaches", &self.unavailable),
            ("under_replicated", "Shards that fewer reachable nodes serve than are wanted", &self.under_replicated),
        ];
        for (name, help, gauge) in gauges {
            registry.register(name, help, gauge.clone());
        }
    }

    /// Keeps the gauges about all shards current, until it is dropped. They stay 0 without a shard map.
    pub fn watch(&self, state: AppState) -> BoxFuture<'static, ()> {
        let (unavailable, under_replicated) = (self.unavailable.clone(), self.under_replicated.clone());
        Box::pin(async move {
            loop {
                // A node becomes complete when it is first seen to be, and that must not depend on a probe.
                state.shortfall();
                let node = state.node();
                if node.is_sharded()
                    && let Ok(status) = node.shard_status().await
                {
                    unavailable.set(status.unavailable.len() as i64);
                    under_replicated.set(status.under_replicated.len() as i64);
                }
                sleep(POLL_INTERVAL).await;
            }
        })
    }

    /// Copies the node's state. While it reopens, the last values stay.
    pub fn sample(&self, node: &Node) {
        let (Ok(store), Ok(report), Ok(calls)) = (node.store(), node.shard_report(), node.shard_calls()) else {
            return;
        };
        let Ok(map) = ShardMap::read(&store.snapshot()) else { return };
        let id = node.status().node;
        let map = map.unwrap_or_else(|| ShardMap::fully_replicated([id]));
        self.calls.inner().store(calls, Ordering::Relaxed);
        self.written_rows.inner().store(report.written_rows, Ordering::Relaxed);
        self.held.set(report.held.len() as i64);
        self.target.set(map.assignment(id).target.len() as i64);
        self.copying.set(report.copying.len() as i64);
        self.copied_bytes.set(report.copied_bytes.try_into().unwrap_or(i64::MAX));
        self.deleting.set(report.released.len() as i64);
        self.replicas.set(map.replicas as i64);
        self.paused.set(map.is_paused.into());
    }
}
