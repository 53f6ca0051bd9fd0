//! The Prometheus metrics of subscriptions and their transports.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use std::sync::atomic::Ordering;
use vivarium_schema::LiveMetrics;

/// A metric that the database counts: its name, help text and value.
type Sampled = (&'static str, &'static str, fn(&LiveMetrics) -> u64);

const GAUGES: [Sampled; 4] = [
    ("queries", "Subscriptions to live queries", |live| live.live_queries),
    ("distinct_queries", "Live queries that are evaluated separately", |live| live.sources),
    ("change_streams", "Subscriptions to change streams", |live| live.change_streams),
    ("memory_bytes", "Memory of subscriptions: their connections, requests and latest results", |live| {
        live.memory_bytes
    }),
];
const COUNTERS: [Sampled; 5] = [
    ("evaluations", "Evaluations of live queries", |live| live.evaluations),
    ("stream_batches", "Batches that change streams have read", |live| live.stream_batches),
    ("messages", "Messages for subscribers", |live| live.messages),
    ("refused", "Subscriptions that a limit of the node rejected or closed", |live| live.refused),
    ("cut_offs", "Times that the node closed its subscriptions because it had no leader", |live| live.cut_offs),
];

/// The metrics with the prefix `vivarium_live`.
#[derive(Default)]
pub struct LiveGauges {
    /// Open WebSockets.
    pub websockets: Gauge,
    /// Open SSE and NDJSON responses.
    pub http_streams: Gauge,
    closes: Family<[(&'static str, u16); 1], Counter>,
    gauges: [Gauge; GAUGES.len()],
    counters: [Counter; COUNTERS.len()],
}

impl LiveGauges {
    /// Adds them to a registry.
    pub fn register(&self, registry: &mut Registry) {
        let registry = registry.sub_registry_with_prefix("live");
        registry.register("websockets", "Open WebSockets", self.websockets.clone());
        registry.register("http_streams", "Open SSE and NDJSON responses", self.http_streams.clone());
        registry.register("websocket_closes", "Closed WebSockets, by close code", self.closes.clone());
        for ((name, help, _), gauge) in GAUGES.into_iter().zip(&self.gauges) {
            registry.register(name, help, gauge.clone());
        }
        for ((name, help, _), counter) in COUNTERS.into_iter().zip(&self.counters) {
            registry.register(name, help, counter.clone());
        }
    }

    /// Counts a closed WebSocket.
    pub fn closed(&self, code: u16) {
        self.closes.get_or_create(&[("code", code)]).inc();
    }

    /// Copies the database's counts.
    pub fn sample(&self, live: &LiveMetrics) {
        for ((.., value), gauge) in GAUGES.into_iter().zip(&self.gauges) {
            gauge.set(value(live).try_into().unwrap_or(i64::MAX));
        }
        for ((.., value), counter) in COUNTERS.into_iter().zip(&self.counters) {
            counter.inner().store(value(live), Ordering::Relaxed);
        }
    }
}
