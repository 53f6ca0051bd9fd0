//! The metrics of functions and jobs, by database. They are built at each scrape, so a dropped database leaves none.

use super::databases::{self, Sampled, label};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use std::sync::atomic::Ordering::Relaxed;
use vivarium_schema::database::{Counters, JobStatus};

/// A gauge's name, its help text, its value, and how the values of databases that share a label are combined.
type Measured = (&'static str, &'static str, fn(&JobStatus) -> u64, fn(i64, i64) -> i64);

const COUNTERS: [Sampled; 5] = [
    ("actions", "Actions that have begun", |all| &all.function_actions, 1.0),
    ("calls", "Calls of the module's functions", |all| &all.function_calls, 1.0),
    ("failures", "Calls of the module's functions that failed", |all| &all.function_failures, 1.0),
    ("seconds", "The total duration of those calls", |all| &all.function_micros, 1e6),
    ("loads", "Engines that have run the module's top-level code", |all| &all.function_loads, 1.0),
];
const GAUGES: [Measured; 4] = [
    ("waiting", "Jobs and deliveries that are queued, due or not", |jobs| jobs.waiting, i64::saturating_add),
    ("failed", "Jobs and deliveries that were given up", |jobs| jobs.failed, i64::saturating_add),
    ("lag_seconds", "For how long the oldest due job has been waiting", |jobs| jobs.lag.as_secs(), i64::max),
    ("paused", "1 while jobs and deliveries are paused", |jobs| jobs.pause.is_some().into(), i64::max),
];

/// Adds the counters. The first databases get a label of their own.
pub fn register_counters(registry: &mut Registry, databases: &[(&str, &Counters)]) {
    databases::register_sampled(registry.sub_registry_with_prefix("function"), &COUNTERS, databases);
    let attempts = Family::<[(&'static str, String); 2], Counter>::default();
    for (position, (database, counters)) in databases.iter().enumerate() {
        let Counters { jobs_done, jobs_retried, jobs_given_up, .. } = counters;
        for (outcome, counter) in [("done", jobs_done), ("retried", jobs_retried), ("given_up", jobs_given_up)] {
            let labels = [label(position, database), ("outcome", outcome.to_owned())];
            attempts.get_or_create(&labels).inc_by(counter.load(Relaxed));
        }
    }
    registry.register("job_attempts", "Attempts of jobs and deliveries on this node, by outcome", attempts);
}

/// Adds the state of the queues. A database whose queue cannot be read has no series.
pub fn register_queues(registry: &mut Registry, databases: &[(&str, Option<JobStatus>)]) {
    let registry = registry.sub_registry_with_prefix("jobs");
    for (name, help, value, combine) in GAUGES {
        let family = Family::<[(&'static str, String); 1], Gauge>::default();
        for (position, (database, status)) in databases.iter().enumerate() {
            let Some(status) = status else { continue };
            let gauge = family.get_or_create_owned(&[label(position, database)]);
            gauge.set(combine(gauge.get(), value(status).try_into().unwrap_or(i64::MAX)));
        }
        registry.register(name, help, family);
    }
}
