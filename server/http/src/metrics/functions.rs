//! The metrics of functions, jobs and account mail, by database. They are built at each scrape, so a dropped database
//! leaves none.

use super::databases::{self, LABELS_MAX, OTHERS, Sampled};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use std::sync::atomic::AtomicU64;
use vivarium_schema::database::{Counters, JobStatus};

/// A gauge's name, its help text, its value, and how the values of databases that share a label are combined.
type Measured = (&'static str, &'static str, fn(&JobStatus) -> u64, fn(i64, i64) -> i64);

/// The value of the label `outcome`, and its counter.
type Outcome = (&'static str, fn(&Counters) -> &AtomicU64);

const JOB_OUTCOMES: [Outcome; 3] =
    [("done", |all| &all.jobs_done), ("retried", |all| &all.jobs_retried), ("given_up", |all| &all.jobs_given_up)];
const MAIL_OUTCOMES: [Outcome; 3] =
    [("sent", |all| &all.mails_sent), ("retried", |all| &all.mails_retried), ("given_up", |all| &all.mails_given_up)];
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

/// The conditions of the alerts on queues. Under a shared label, a paused queue would hide another's lag.
const TROUBLES: [fn(&JobStatus) -> bool; 3] =
    [|jobs| jobs.lag.as_secs() > 300 && jobs.pause.is_none(), |jobs| jobs.failed > 0, |jobs| jobs.pause.is_some()];
/// For each of them, so many further databases get a label of their own.
const TROUBLED_LABELS_MAX: usize = 20;

/// Adds the counters. The first databases get a label of their own.
pub fn register_counters(registry: &mut Registry, databases: &[(&str, &Counters)]) {
    databases::register_sampled(registry.sub_registry_with_prefix("function"), &COUNTERS, databases);
    let attempts = by_outcome(&JOB_OUTCOMES, databases);
    registry.register("job_attempts", "Attempts of jobs and deliveries on this node, by outcome", attempts);
    let mails = by_outcome(&MAIL_OUTCOMES, databases);
    registry.register("account_mails", "Account emails and notices on this node, by outcome", mails);
}

fn by_outcome(outcomes: &[Outcome], databases: &[(&str, &Counters)]) -> Family<[(&'static str, String); 2], Counter> {
    let family = Family::<[(&'static str, String); 2], Counter>::default();
    for &(outcome, counter) in outcomes {
        for (label, total) in databases::totals(databases, counter) {
            family.get_or_create(&[label, ("outcome", outcome.to_owned())]).inc_by(total);
        }
    }
    family
}

/// Adds the state of the queues. A database whose queue cannot be read has no series.
pub fn register_queues(registry: &mut Registry, databases: &[(&str, Option<JobStatus>)]) {
    let registry = registry.sub_registry_with_prefix("jobs");
    let (first, rest) = databases.split_at(databases.len().min(LABELS_MAX));
    let [mut named, mut others] =
        [first, rest].map(|part| Vec::from_iter(part.iter().filter_map(|(name, status)| Some((*name, (*status)?)))));
    for has_trouble in TROUBLES {
        named.extend(others.extract_if(.., |(_, status)| has_trouble(status)).take(TROUBLED_LABELS_MAX));
    }
    for (name, help, value, combine) in GAUGES {
        let family = Family::<[(&'static str, String); 1], Gauge>::default();
        let value = |status: &JobStatus| i64::try_from(value(status)).unwrap_or(i64::MAX);
        let combined = others.iter().map(|(_, status)| value(status)).reduce(combine).map(|all| (OTHERS, all));
        for (database, value) in named.iter().map(|(database, status)| (*database, value(status))).chain(combined) {
            family.get_or_create(&[("database", database.to_owned())]).set(value);
        }
        registry.register(name, help, family);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use prometheus_client::encoding::text::encode;
    use std::time::Duration;
    use vivarium_schema::database::Pause;

    #[test]
    fn a_lagging_queue_is_named_among_a_thousand_paused_ones() {
        let paused = JobStatus { pause: Some(Pause::ByAdmin), waiting: 1, failed: 0, lag: Duration::from_secs(400) };
        let names = Vec::from_iter((0..1_000).map(|number| format!("d{number}")));
        let mut queues = Vec::from_iter(names.iter().map(|name| (name.as_str(), Some(paused))));
        queues.push(("late", Some(JobStatus { pause: None, ..paused })));
        let (mut registry, mut text) = (Registry::default(), String::new());
        register_queues(&mut registry, &queues);
        encode(&mut text, &registry).unwrap();
        assert_eq!(text.lines().filter(|line| line.starts_with("jobs_waiting")).count(), 122);
        assert!(text.contains("jobs_lag_seconds{database=\"late\"} 400\n"), "{text}");
        assert!(text.contains("jobs_waiting{database=\"(others)\"} 880\n"), "{text}");
    }
}
