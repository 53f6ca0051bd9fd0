//! The gauges of every cache and buffer, from the store up to this service. A scrape reads their own counts, so
//! requests do nothing for them.

use super::service::HttpService;
use crate::metrics::process::anonymous_bytes;
use prometheus_client::encoding::text::encode_registry;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use vivarium_consensus::NodeMemory;
use vivarium_schema::database::{CacheEntries, SharedMemory};
use vivarium_storage::engine::StoreMemory;

/// The values of a label, each with its figure. A value that is repeated has the sum.
type Series = Vec<(&'static str, usize)>;

/// Encodes `vivarium_memory_bytes` and `vivarium_cache_entries`, to be put before the other metrics.
pub fn encode(service: &HttpService) -> String {
    // Zero while the node reopens.
    let node = service.state().node().memory().unwrap_or_default();
    let shared = service.state().databases().main().shared_memory();
    let mut bytes =
        [store_bytes(node.store), node_bytes(node), database_bytes(shared), service_bytes(service)].concat();
    let counted_bytes: usize = bytes.iter().map(|(_, bytes)| bytes).sum();
    bytes.push(("other", anonymous_bytes().unwrap_or(0).saturating_sub(counted_bytes)));

    let mut registry = Registry::with_prefix("vivarium");
    registry.register("memory_bytes", "Memory of caches and buffers, by part", family("part", bytes));
    let help = "Entries of the caches that are limited by their number";
    registry.register("cache_entries", help, family("cache", entries(service)));
    let mut text = String::new();
    encode_registry(&mut text, &registry).expect("a string takes everything");
    text
}

fn store_bytes(store: StoreMemory) -> Series {
    vec![
        ("blocks", store.blocks),
        ("documents", store.documents),
        ("unique_entries", store.unique_entries),
        ("index_scans", store.index_scans),
        ("posting_lists", store.posting_lists),
        ("columns", store.columns),
        ("memtables", store.memtables),
        ("file_indexes", store.file_indexes),
        ("pair_history", store.pair_history),
        ("skipped_writes", store.skipped_writes),
        ("erasure_markers", store.erasure_markers),
    ]
}

fn node_bytes(node: NodeMemory) -> Series {
    vec![
        ("log_cache", node.log_cache),
        ("log_queue", node.log_queue),
        ("apply_queue", node.apply_queue),
        ("peer_queues", node.peer_queues),
        ("conflict_window", node.conflict_window),
        ("recent_writes", node.recent_writes),
    ]
}

fn database_bytes(shared: SharedMemory) -> Series {
    vec![
        ("requests", shared.requests),
        ("bodies", shared.bodies),
        ("vectors", shared.vectors),
        ("functions", shared.functions),
        ("kept_engines", shared.kept_engines),
        ("subscriptions", shared.subscriptions),
    ]
}

fn service_bytes(service: &HttpService) -> Series {
    let databases = service.state().databases().opened();
    vec![
        ("policies", databases.into_iter().map(|(_, database)| database.policy_bytes()).sum()),
        ("plans", service.state().databases().main().plan_bytes()),
        ("responses", service.response_memory().bytes()),
        ("sql_sessions", service.metrics().sessions.memory_bytes()),
        ("sql_compiler", service.sql_console().spare_compiler_bytes()),
        ("persisted_queries", service.persisted_queries().bytes()),
        ("jwts", service.services().auth.cached_bytes()),
        ("password_hashes", service.passwords().bytes()),
    ]
}

fn entries(service: &HttpService) -> Series {
    let mut series = vec![
        ("sql_schemas", service.sql_console().cached_schemas()),
        ("operation_statistics", service.operations().count()),
        ("rate_limits", service.limiter().key_count()),
    ];
    for (_, database) in service.state().databases().opened() {
        let CacheEntries { role_apis, plans, policies, credentials, past_schemas } = database.cache_entries();
        series.extend([
            ("role_apis", role_apis),
            ("plans", plans),
            ("policies", policies),
            ("credentials", credentials),
            ("past_schemas", past_schemas),
        ]);
    }
    series
}

fn family(label: &'static str, series: Series) -> Family<[(&'static str, &'static str); 1], Gauge> {
    let family = Family::<_, Gauge>::default();
    for (value, figure) in series {
        family.get_or_create(&[(label, value)]).inc_by(i64::try_from(figure).unwrap_or(i64::MAX));
    }
    family
}
