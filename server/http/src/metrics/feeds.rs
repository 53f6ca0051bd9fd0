//! The metrics of feeds.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use std::sync::atomic::Ordering;
use vivarium_consensus::Node;

/// Sampled from the node at each scrape.
#[derive(Default)]
pub(super) struct FeedGauges {
    lag_entries: Gauge,
    fallbacks: Counter,
}

impl FeedGauges {
    pub fn register(&self, registry: &mut Registry) {
        let lag = "Committed entries that this learner's feed had not brought at the last heartbeat";
        registry.register("lag_entries", lag, self.lag_entries.clone());
        let fallbacks = "Feeds that this node closed as the leader, because they did not keep up";
        registry.register("fallbacks", fallbacks, self.fallbacks.clone());
    }

    pub fn sample(&self, node: &Node) {
        let feeds = node.feeds();
        self.lag_entries.set(feeds.lag_entries.try_into().unwrap_or(i64::MAX));
        self.fallbacks.inner().store(feeds.fallbacks, Ordering::Relaxed);
    }
}
