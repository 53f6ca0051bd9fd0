//! What happens in a run beside the requests of its clients: commits, jobs, requests to destinations, expiries and waits.

use super::record::{Finding, Record};
use serde::{Deserialize, Serialize};

/// One thing that happened.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// When, on the time of [`Record`].
    pub micros: u64,
    /// What it is.
    pub kind: EventKind,
    /// The version of its commit.
    pub version: Option<u64>,
    /// The steps that led to it, through any chain of jobs.
    pub steps: Vec<usize>,
    /// What was found here, as `checker:subject`.
    pub findings: Vec<String>,
}

/// The kinds of events.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EventKind {
    /// A step commits, and queues these.
    Commit(Vec<Queued>),
    /// A job, a schedule or a `then` runs.
    Job(JobRun),
    /// A `ctx.call` of a step's action commits, or only reads.
    Call(JobRun),
    /// One attempt of a request.
    Request(RequestAttempt),
    /// Expired records are deleted.
    Expiry {
        /// Their collection.
        collection: String,
        /// How many.
        records: u64,
    },
    /// Jobs or a schedule are made due.
    EarlyRun {
        /// Their export, or the destination of requests that wait for a retry.
        name: String,
        /// How long the first of them had still to wait.
        early_micros: i64,
    },
    /// A flow waits between two steps.
    Wait {
        /// Its client.
        client: u64,
        /// For how long.
        ms: u64,
    },
    /// A flow is abandoned.
    Leave {
        /// Its client.
        client: u64,
        /// The first step that it leaves out.
        before: String,
    },
}

/// What a commit has added to the queue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Queued {
    /// A job of this export.
    Job(String),
    /// The request with this number.
    Request(usize),
}

/// A run of an export that no client has called.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobRun {
    /// The export.
    pub name: String,
    /// The JSON of its argument, or of the context of a `then`.
    pub argument: String,
    /// Of a `then`, the number of its request.
    pub request: Option<usize>,
    /// The collections that it wrote.
    pub writes: Vec<String>,
    /// What it queued.
    pub queues: Vec<Queued>,
    /// Why it failed.
    pub error: Option<String>,
    /// Of a call that only read, the JSON of its result.
    #[serde(default)]
    pub read: Option<String>,
}

/// One attempt to send a request. Its event has the time of its arrival, unless it was lost.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestAttempt {
    /// As in `tx.send`.
    pub destination: String,
    /// Stands for its `Idempotency-Key`: the requests of a run are numbered from 1 as they are queued.
    pub number: usize,
    /// The attempts before this one.
    pub earlier: usize,
    /// Its method and its path.
    pub target: String,
    /// Its body.
    pub body: String,
    /// When it was sent.
    pub sent_micros: u64,
    /// When the sender got the answer or gave up. `None` if its node went down.
    pub ended_micros: Option<u64>,
    /// What the destination answered. `None` if the request did not arrive.
    pub status: Option<u16>,
    /// The sender did not get the answer.
    pub is_answer_lost: bool,
    /// The destination had decided on this key before, and only repeated its answer.
    pub is_known: bool,
    /// The number of an equal request that the destination had accepted before it accepted this one.
    pub equals: Option<usize>,
}

impl Event {
    /// One without a commit or findings.
    pub fn new(micros: u64, kind: EventKind, steps: impl IntoIterator<Item = usize>) -> Event {
        Event { micros, kind, version: None, steps: Vec::from_iter(steps), findings: Vec::new() }
    }
}

impl Finding {
    /// As `--allow` takes it.
    pub fn name(&self) -> String {
        format!("{}:{}", self.checker, self.subject)
    }
}

impl Record {
    /// The index of the event at which something was found that is at no step, or at one call of a step's action.
    pub fn event_of(&self, finding: &Finding) -> Option<usize> {
        let name = finding.name();
        self.events.iter().position(|event| match finding.step {
            None => event.findings.contains(&name),
            Some(_) => {
                matches!(event.kind, EventKind::Call(_)) && event.version.is_some() && event.version == finding.version
            }
        })
    }
}
