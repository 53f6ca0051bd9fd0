//! What all seeds together sent to destinations and to hooks, and how often their jobs ran, records expired and flows waited.

use crate::application::Record;
use crate::application::event::{Event, EventKind, RequestAttempt};
use crate::application::record::PROVIDER;
use crate::report::count;
use serde::Serialize;
use std::collections::BTreeMap;

/// The sums over the seeds.
#[derive(Default)]
pub struct EventCounts {
    destinations: BTreeMap<String, Requests>,
    /// By the name of the step.
    webhooks: BTreeMap<String, Webhooks>,
    /// How often each ran, and how often it failed.
    jobs: BTreeMap<String, (u64, u64)>,
    expiries: BTreeMap<String, u64>,
    waits: u64,
    abandoned: u64,
}

/// Those of one destination.
#[derive(Default, Serialize)]
struct Requests {
    requests: u64,
    attempts: u64,
    /// Without the repeats of an answer.
    answers: BTreeMap<u16, u64>,
    /// Those that it accepted after an equal one.
    equal: u64,
    /// The repeats of accepted requests on which it did not act, because it knew their keys.
    dropped: u64,
}

/// The webhooks of one step.
#[derive(Default)]
struct Webhooks {
    events: u64,
    deliveries: u64,
    /// How often the hook has written something.
    commits: u64,
}

impl EventCounts {
    /// Adds one seed.
    pub fn add(&mut self, record: &Record) {
        self.add_webhooks(record);
        for event in &record.events {
            match &event.kind {
                EventKind::Commit(_) | EventKind::Call(_) | EventKind::EarlyRun { .. } => {}
                EventKind::Job(job) => {
                    let (runs, failures) = self.jobs.entry(job.name.clone()).or_default();
                    *runs += 1;
                    *failures += u64::from(job.error.is_some());
                }
                EventKind::Request(sent) => self.destinations.entry(sent.destination.clone()).or_default().add(sent),
                EventKind::Expiry { collection, records } => {
                    *self.expiries.entry(collection.clone()).or_default() += records;
                }
                EventKind::Wait { .. } => self.waits += 1,
                EventKind::Leave { .. } => self.abandoned += 1,
            }
        }
    }

    fn add_webhooks(&mut self, record: &Record) {
        for step in record.steps.iter().filter(|step| step.caller == PROVIDER && !step.attempts.is_empty()) {
            let webhooks = self.webhooks.entry(step.operation.clone()).or_default();
            webhooks.events += 1;
            webhooks.deliveries += step.attempts.len() as u64;
        }
        let is_commit = |event: &&Event| matches!(event.kind, EventKind::Call(_)) && event.version.is_some();
        for step in record.events.iter().filter(is_commit).flat_map(|event| &event.steps) {
            if let Some(webhooks) = self.webhooks.get_mut(&record.steps[*step].operation) {
                webhooks.commits += 1;
            }
        }
    }

    /// Its rows of the last table.
    pub fn rows(&self) -> Vec<String> {
        let mut rows = Vec::new();
        for (name, Webhooks { events, deliveries, commits }) in &self.webhooks {
            let advice = if *commits == 0 { "; if it should write, check the body and the signature" } else { "" };
            let events = count(*events, "webhook");
            let attempts = count(*deliveries, "attempt");
            let commits = count(*commits, "commit");
            rows.push(format!("  {name} sent {events} in {attempts}, and the hook made {commits}{advice}"));
        }
        for (name, Requests { requests, attempts, answers, equal, dropped }) in &self.destinations {
            let answers = Vec::from_iter(answers.iter().map(|(status, times)| format!("{times} with HTTP {status}")));
            let answers = if answers.is_empty() { "none".to_owned() } else { answers.join(", ") };
            let requests = count(*requests, "request");
            let attempts = count(*attempts, "attempt");
            rows.push(format!("  {name} got {requests} in {attempts}, and returned {answers}"));
            if *dropped > 0 {
                let dropped = count(*dropped, "repeat");
                rows.push(format!(
                    "  {name} dropped {dropped} only by the idempotency key; if the real service ignores keys, declare \
                     @destination(name: \"{name}\", keys: false)"
                ));
            }
            if *equal > 0 {
                let equal = count(*equal, "request");
                rows.push(format!(
                    "  {name} accepted {equal} after an equal one; if that is wrong, write an invariant"
                ));
            }
        }
        for (name, &(runs, failures)) in &self.jobs {
            let failed = if failures > 0 { format!(", and failed {}", count(failures, "time")) } else { String::new() };
            rows.push(format!("  the job {name} ran {}{failed}", count(runs, "time")));
        }
        rows.extend(self.expiries.iter().map(|(name, n)| format!("  {} of {name} expired", count(*n, "record"))));
        if self.waits + self.abandoned > 0 {
            rows.push(format!("  {} waited, and {} left early", count(self.waits, "flow"), self.abandoned));
        }
        rows
    }

    /// The destinations, for `--json`.
    pub fn json(&self) -> serde_json::Value {
        serde_json::json!(self.destinations)
    }
}

impl Requests {
    fn add(&mut self, attempt: &RequestAttempt) {
        self.requests += u64::from(attempt.earlier == 0);
        self.attempts += 1;
        self.equal += u64::from(attempt.equals.is_some());
        let is_accepted = attempt.status.is_some_and(|status| status < 300);
        self.dropped += u64::from(attempt.is_known && is_accepted && !attempt.target.starts_with("GET"));
        if let Some(status) = attempt.status.filter(|_| !attempt.is_known) {
            *self.answers.entry(status).or_default() += 1;
        }
    }
}
