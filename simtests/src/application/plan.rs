//! The part of a plan that runs an application: its files, and the flows of its clients.
//!
//! A flow depends on no other entry, so the minimiser may remove any of them.

use super::destination_fault::DestinationFault;
use super::file::Source;
use crate::defaults::is_default;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The default length of an application's run, in virtual seconds.
pub const TIME_S: u64 = 30;
/// The longest one.
pub const TIME_S_MAX: u64 = 300;
/// At its end, a run with invariants waits for the expiry of a `@ttl` of up to this many seconds, and any run for
/// the jobs that are due by then. A flow may wait as long between two steps.
pub const AWAITED_TTL_S_MAX: u64 = 60;

/// What the clients of an application do.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApplicationPlan {
    /// Accepted findings: a checker, or `checker:operation`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub allow: Vec<String>,
    /// The flows of all clients, by their start.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub flows: Vec<PlannedFlow>,
    /// `None` in the plans of built-in applications and of earlier releases. Their destinations draw the fate of each
    /// request from the seed, and their runs record no events.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub destination_faults: Option<Vec<DestinationFault>>,
    /// In the order of their times. `None` in the plans of built-in applications and of earlier releases, whose runs
    /// also leave the jobs that are not due by their end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub early_runs: Option<Vec<EarlyRun>>,
    /// The schema and the workload.
    pub files: Vec<Source>,
    /// The module of `--functions`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub functions: Option<Source>,
    /// A schema change during the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migration: Option<Migration>,
}

/// The schema change of `--migrate`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Migration {
    /// Virtual milliseconds after the clients began.
    pub at_ms: u64,
    /// The next schema.
    pub schema: Source,
}

/// One run of one flow.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedFlow {
    /// Its client, from 1. A client runs one flow at a time.
    pub client: u64,
    /// The flow's name in the files.
    pub name: String,
    /// The earliest start, in virtual microseconds after the clients began.
    pub at_micros: u64,
    /// The longest pause between two steps.
    pub pause_micros: u64,
    /// Seeds its values, its choice of nodes and the fates of its calls.
    pub stream: u64,
    /// A long pause.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wait: Option<Wait>,
    /// The index of the step before which it is abandoned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leaves_before: Option<usize>,
    /// What happens to one of its webhooks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub webhook_fault: Option<WebhookFault>,
}

/// A fault that makes a schedule due, or the delayed jobs that come next.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EarlyRun {
    /// Virtual milliseconds after the clients began.
    pub at_ms: u64,
    /// The export of the schedule.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule: Option<String>,
}

/// A fault of the provider that sends a webhook.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebhookFault {
    /// The index of the step.
    pub step: usize,
    /// What happens.
    pub kind: WebhookFaultKind,
    /// The delay of the webhook, or of its repeat.
    pub ms: u64,
}

/// What happens to a webhook.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WebhookFaultKind {
    /// Its flow goes on without it, so later steps and webhooks may overtake it.
    Late,
    /// It arrives once more, even if it was accepted.
    Repeated,
}

/// A pause between two steps in which a record may expire or a job may run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wait {
    /// The index of the step that follows it.
    pub before: usize,
    /// Its length.
    pub ms: u64,
}

impl ApplicationPlan {
    /// The schema of its migration.
    pub fn next_schema(&self) -> Option<&Source> {
        self.migration.as_ref().map(|migration| &migration.schema)
    }

    /// The numbers of the clients that have a flow.
    pub fn clients(&self) -> BTreeSet<u64> {
        self.flows.iter().map(|flow| flow.client).collect()
    }
}
