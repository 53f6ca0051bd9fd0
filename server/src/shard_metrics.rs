//! The Prometheus metrics of this node's shards. A scrape reads the local store only, and asks no other node.

use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use vivarium_consensus::Node;
use vivarium_consensus::shards::ShardMap;

/// The metrics with the prefix `vivarium_shards`.
#[derive(Default)]
pub struct ShardGauges {
    held: Gauge,
    target: Gauge,
    copying: Gauge,
    deleting: Gauge,
    replicas: Gauge,
    paused: Gauge,
}

impl ShardGauges {
    /// Adds them to a registry.
    pub fn register(&self, registry: &mut Registry) {
        let registry = registry.sub_registry_with_prefix("shards");
        let gauges = [
            ("held", "Shards that are complete in this node's store, of 64", &self.held),
            ("target", "Shards that this node holds once all moves are done", &self.target),
            ("copying", "Shards that this node copies from another", &self.copying),
            ("deleting", "Shards whose rows this node deletes", &self.deleting),
            ("replicas", "The wanted number of replicas of each shard; 0 for all nodes", &self.replicas),
            ("paused", "1 when moves are paused", &self.paused),
        ];
        for (name, help, gauge) in gauges {
            registry.register(name, help, gauge.clone());
        }
    }

    /// Copies the node's state. While it reopens, the last values stay.
    pub fn sample(&self, node: &Node) {
        let Ok(snapshot) = node.store().map(|store| store.snapshot()) else { return };
        let Ok(map) = ShardMap::read(&snapshot) else { return };
        let (id, holdings) = (node.status().node, snapshot.holdings());
        let map = map.unwrap_or_else(|| ShardMap::fully_replicated([id]));
        self.held.set(holdings.held.len() as i64);
        self.target.set(map.assignment(id).target.len() as i64);
        self.copying.set(holdings.copying.len() as i64);
        self.deleting.set(holdings.released.len() as i64);
        self.replicas.set(map.replicas as i64);
        self.paused.set(map.is_paused.into());
    }
}
