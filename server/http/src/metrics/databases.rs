//! The metrics that have a label for the database. They are built at each scrape, so a dropped database leaves none.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use vivarium_schema::database::Counters;

/// Bounds the number of series. Further databases are added up under [`OTHERS`].
pub(super) const LABELS_MAX: usize = 100;
/// No database can have this name.
pub(super) const OTHERS: &str = "(others)";

type Labels = [(&'static str, String); 1];
/// A metric's name, its help text, its counter, and how many of the counter's units make one of the metric's.
pub(super) type Sampled = (&'static str, &'static str, fn(&Counters) -> &AtomicU64, f64);

const COUNTERS: [Sampled; 5] = [
    ("operations", "Operations and SQL statements that have finished", |all| &all.operations, 1.0),
    ("failed_operations", "Operations and SQL statements that failed with an error", |all| &all.failures, 1.0),
    ("operation_seconds", "The total duration of operations and SQL statements", |all| &all.operation_micros, 1e6),
    ("conflicts", "Attempts of transactions that ended in a conflict", |all| &all.conflicts, 1.0),
    ("retries", "Attempts that the server began after an earlier one had failed", |all| &all.retries, 1.0),
];

/// Adds the metrics with the prefix `vivarium_database`. The first databases get a label of their own.
pub fn register(registry: &mut Registry, databases: &[(&str, &Counters)]) {
    register_sampled(registry.sub_registry_with_prefix("database"), &COUNTERS, databases);
}

/// The value of a counter for each label.
pub(super) fn totals(
    databases: &[(&str, &Counters)],
    counter: fn(&Counters) -> &AtomicU64,
) -> impl Iterator<Item = ((&'static str, String), u64)> {
    let mut values = databases.iter().map(|(name, counters)| (*name, counter(counters).load(Relaxed)));
    let mut totals = Vec::from_iter(values.by_ref().take(LABELS_MAX));
    totals.extend(values.map(|(_, value)| value).reduce(u64::saturating_add).map(|sum| (OTHERS, sum)));
    totals.into_iter().map(|(name, total)| (("database", name.to_owned()), total))
}

pub(super) fn register_sampled(registry: &mut Registry, metrics: &[Sampled], databases: &[(&str, &Counters)]) {
    for &(name, help, counter, unit) in metrics {
        let family = Family::<Labels, Counter<f64, AtomicU64>>::default();
        for (label, total) in totals(databases, counter) {
            family.get_or_create(&[label]).inc_by(total as f64 / unit);
        }
        registry.register(name, help, family);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use prometheus_client::encoding::text::encode;
    use std::time::Duration;

    #[test]
    fn databases_beyond_the_bound_share_one_label() {
        let counters = Counters::default();
        counters.count_operation(Duration::from_millis(500), false);
        let names: Vec<String> = (0..LABELS_MAX + 3).map(|number| format!("d{number}")).collect();
        let (mut registry, mut text) = (Registry::default(), String::new());
        register(&mut registry, &Vec::from_iter(names.iter().map(|name| (name.as_str(), &counters))));
        encode(&mut text, &registry).unwrap();
        assert_eq!(text.lines().filter(|line| line.starts_with("database_operations_total")).count(), LABELS_MAX + 1);
        assert!(text.contains("database_operation_seconds_total{database=\"d0\"} 0.5\n"), "{text}");
        assert!(text.contains("database_operation_seconds_total{database=\"(others)\"} 1.5\n"), "{text}");
    }
}
