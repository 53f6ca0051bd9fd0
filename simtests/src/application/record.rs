//! What a run of an application recorded: its steps, the verdicts of its invariants, and what the checkers found.
//!
//! Times are virtual microseconds since the run began, as in the timeline. Steps are referred to by their index in
//! [`Record::steps`].

use super::event::Event;
use crate::check::Violation;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};

/// The checkers whose findings are the application's.
pub const APPLICATION_CHECKERS: [&str; 7] =
    ["invariant", "expect", "lost-update", "duplicate", "stale-read", EXCEPTION, "migration"];
/// The checker whose subjects are the exports of the module.
pub const EXCEPTION: &str = "exception";
/// The checker that reports files which are valid but cannot be run.
pub const INPUT: &str = "input";
/// The caller of a webhook.
pub const PROVIDER: &str = "provider";
/// Any step may be refused with these codes, because faults cause them, or because `exception` reports them.
pub const ALWAYS_ALLOWED: [&str; 7] = [
    "TRANSACTION_CONFLICT",
    "DEADLINE_EXCEEDED",
    "UNAVAILABLE",
    "CANCELLED",
    "RATE_LIMITED",
    "DISK_FULL",
    "FUNCTION_FAILED",
];

/// One run of an application.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// When the set-up was done and the clients began.
    pub began_micros: u64,
    /// For each generated setup that was refused, why, and what was done instead.
    #[serde(default)]
    pub setup_notes: BTreeMap<String, String>,
    /// Every step of the workload in file order, also those that this run did not reach.
    pub operations: Vec<OperationCounts>,
    /// The steps that clients reached, in the order in which they began.
    pub steps: Vec<StepRecord>,
    /// Every invariant, in file order.
    pub invariants: Vec<InvariantRecord>,
    /// Whether the commit of any step changed data.
    #[serde(default)]
    pub changed_data: bool,
    /// The schema change of `--migrate`, once it has begun.
    pub migration: Option<MigrationRecord>,
    /// The jobs that were not done in the end, by their function or destination, each with the reason of one.
    #[serde(default)]
    pub unfinished_jobs: BTreeMap<String, String>,
    /// The exports of the module, each with whether it was called.
    #[serde(default)]
    pub exports: BTreeMap<String, bool>,
    /// What happened beside the steps. The commits of steps are in their order.
    #[serde(default)]
    pub events: Vec<Event>,
    /// Each `@destination`, in the order of the files.
    #[serde(default)]
    pub routes: Vec<RouteRecord>,
    /// For each destination, the method and the path of a request that has matched no `@destination`.
    #[serde(default)]
    pub unmatched: BTreeMap<String, String>,
    /// The first finding of each checker and subject, the gravest first. The first that is not allowed is the verdict.
    pub findings: Vec<Finding>,
}

/// How the runs of one step of the workload ended.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperationCounts {
    /// The name of the operation.
    pub name: String,
    /// The name of its flow.
    pub flow: String,
    /// Where it is declared, as `file:line`.
    pub location: String,
    /// `refused: true`.
    #[serde(default)]
    pub must_be_refused: bool,
    /// How often it was answered without an error.
    pub succeeded: u64,
    /// How often its `if` was false.
    pub skipped: u64,
    /// Its variables that ran out of unique values, which ended its flow.
    #[serde(default)]
    pub exhausted: BTreeSet<String>,
    /// Its refusals, by error code.
    pub refusals: BTreeMap<String, Refusals>,
}

/// The refusals of an operation with one code.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refusals {
    /// How many.
    pub count: u64,
    /// The message of the first.
    pub message: String,
}

/// One step of one planned flow.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepRecord {
    /// The index of its flow in the plan.
    pub flow: usize,
    /// Its client, from 1.
    pub client: u64,
    /// The name of the operation.
    pub operation: String,
    /// What kind of operation it is.
    pub kind: StepKind,
    /// Who sent it: `admin`, a role, or one of a role's callers with the claims of its tenant, as in `user 2 org=acme`.
    pub caller: String,
    /// When the client reached it.
    pub begun_micros: u64,
    /// When the client went on.
    pub ended_micros: u64,
    /// Its variables.
    pub variables: Map<String, Value>,
    /// What it exported.
    pub exports: Map<String, Value>,
    /// How it ended for its client.
    pub outcome: Outcome,
    /// Each time that it was sent; for a subscription, each message.
    pub attempts: Vec<Attempt>,
}

/// The three kinds of GraphQL operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StepKind {
    /// A query.
    Query,
    /// A mutation.
    Mutation,
    /// A live query or a change stream.
    Subscription,
}

/// How a step or an attempt ended, as the client saw it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "outcome")]
pub enum Outcome {
    /// Answered without an error.
    Succeeded {
        /// The version that it read or committed.
        version: u64,
    },
    /// Answered with an error that says that nothing was written, or that its action has ended.
    Refused {
        /// The code of the first error.
        code: String,
        /// Its message.
        message: String,
    },
    /// The client cannot tell whether it was executed.
    Unknown {
        /// Why, as in `the answer was lost`.
        reason: String,
    },
    /// Its `if` was false, so it was not sent.
    Skipped,
}

/// One request of a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attempt {
    /// The machine that it was sent to, from 1.
    pub node: u64,
    /// When it was sent.
    pub begun_micros: u64,
    /// When it was answered, or the client gave up.
    pub ended_micros: u64,
    /// What the client saw.
    pub outcome: Outcome,
    /// The version of the commit that it made, whatever the client saw. A repeat under one key makes none.
    pub committed: Option<u64>,
}

/// What one `@destination` has met in a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RouteRecord {
    /// Where it is declared, as `file:line`.
    pub location: String,
    /// As in `tx.send`.
    pub destination: String,
    /// Where it records requests.
    pub collection: Option<String>,
    /// Whether a request has taken it.
    pub is_matched: bool,
    /// The fields of that collection for which no request had a value.
    pub unfilled: Vec<String>,
}

/// What one invariant was after the commits of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct InvariantRecord {
    /// The name of its query.
    pub name: String,
    /// Where it is declared, as `file:line`.
    pub location: String,
    /// It is checked once, at the end.
    #[serde(default)]
    pub is_final: bool,
    /// How many commits it was checked after. A commit counts only if some caller's answer was judged.
    pub commits: u64,
    /// False if every answer had nothing but nulls, empty lists and counts of 0, and a collection that it reads stayed
    /// empty.
    pub saw_data: bool,
    /// True if an answer had more than nulls, empty lists and counts of 0.
    #[serde(default)]
    pub has_matched: bool,
    /// The number of users for whom it was checked. It is 0 if its caller is no user.
    #[serde(default)]
    pub users: usize,
    /// If it held only because rules hide a reference from its filter: for whom, and which reference.
    #[serde(default)]
    pub blindness: Option<String>,
    /// The commits at which its verdict changed. It holds before the first, so the first is a failure.
    pub verdicts: Vec<InvariantVerdict>,
}

/// A commit after which an invariant became false, or true again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InvariantVerdict {
    /// Whether it holds from here on.
    pub holds: bool,
    /// The version of the commit.
    pub version: u64,
    /// When it was committed, as nearly as that is known.
    pub micros: u64,
    /// What committed.
    pub cause: Cause,
    /// The caller whose answers these are, as in [`StepRecord::caller`].
    pub caller: String,
    /// The answer before the commit.
    pub before: Value,
    /// The answer after it.
    pub after: Value,
}

/// What made a commit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    /// This step.
    Step(usize),
    /// An expiry, in these collections as far as they are known.
    Expiry(Vec<String>),
    /// The schema change of `--migrate`.
    Migration,
    /// A job, which wrote these collections.
    Job(Vec<String>),
    /// None: the run has ended, and a final invariant is false.
    End,
}

/// The schema change of `--migrate`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MigrationRecord {
    /// When it was first sent.
    pub begun_micros: u64,
    /// When it was known to be applied or refused.
    pub ended_micros: Option<u64>,
    /// Why it was refused.
    pub refusal: Option<String>,
}

/// Something that a checker of applications found.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// One of [`APPLICATION_CHECKERS`], [`INPUT`], or a checker of Vivarium.
    pub checker: String,
    /// The invariant, the operation or the function that it is about. `--allow CHECKER:SUBJECT` accepts it.
    pub subject: String,
    /// Where that is declared, as `file:line`; for [`INPUT`], `file:line:column`.
    pub location: String,
    /// What is wrong, as in `499 + 3 is not 500` or `product.stock was 498 by then`.
    pub message: String,
    /// The step that it happened at.
    pub step: Option<usize>,
    /// If that is a subscription, the index of the message among its attempts.
    #[serde(default)]
    pub attempt: Option<usize>,
    /// The commit of that step at which it happened, if that is known. An action makes several.
    #[serde(default)]
    pub version: Option<u64>,
    /// Other steps that take part: the read and the overwritten write of a lost update, the write that a read missed.
    pub related: Vec<usize>,
    /// `--allow` accepts it, so it does not fail the run.
    pub is_allowed: bool,
}

/// Whose fault a finding is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Blame {
    /// A bug of the application.
    Application,
    /// The files cannot be run as they are.
    Input,
    /// A fault of the database or of the simulator.
    Vivarium,
}

impl Record {
    /// The number of steps that are mutations and have succeeded.
    pub fn acknowledged_mutations(&self) -> u64 {
        let mutations = self.steps.iter().filter(|step| step.kind == StepKind::Mutation);
        mutations.filter(|step| step.outcome.version().is_some()).count() as u64
    }

    /// When a finding came about: at its event, as its step ended, as a message arrived, or with the migration.
    pub fn moment_of(&self, finding: &Finding) -> Option<u64> {
        if let Some(event) = self.event_of(finding) {
            return Some(self.events[event].micros);
        }
        let step = self.steps.get(finding.step?)?;
        let message = finding.attempt.and_then(|nth| step.attempts.get(nth)).map(|it| it.ended_micros);
        let migration = self.migration.as_ref().filter(|_| self.is_at_migration(finding));
        let migrated = migration.map(|it| it.ended_micros.unwrap_or(it.begun_micros).max(step.ended_micros));
        Some(message.or(migrated).unwrap_or(step.ended_micros))
    }

    /// True for a finding of `migration` whose step succeeded: it is wrong only by the next schema.
    pub fn is_at_migration(&self, finding: &Finding) -> bool {
        let step = finding.step.and_then(|step| self.steps.get(step));
        finding.checker == "migration" && step.is_some_and(|step| !matches!(step.outcome, Outcome::Refused { .. }))
    }
}

impl OperationCounts {
    /// Whether it has ended as it is meant to at least once: with a success, or with a refusal that no fault explains.
    pub fn is_exercised(&self) -> bool {
        if self.must_be_refused {
            self.refusals.keys().any(|code| !ALWAYS_ALLOWED.contains(&code.as_str()))
        } else {
            self.succeeded > 0
        }
    }

    /// Counts one run of the step.
    pub fn add(&mut self, outcome: &Outcome) {
        match outcome {
            Outcome::Succeeded { .. } => self.succeeded += 1,
            Outcome::Skipped => self.skipped += 1,
            Outcome::Refused { code, message } => {
                let first = || Refusals { count: 0, message: message.clone() };
                self.refusals.entry(code.clone()).or_insert_with(first).count += 1;
            }
            Outcome::Unknown { .. } => {}
        }
    }
}

impl StepRecord {
    /// Also true if its answer was lost.
    pub fn has_succeeded(&self) -> bool {
        self.outcome.version().is_some() || self.attempts.iter().any(|attempt| attempt.committed.is_some())
    }
}

impl Outcome {
    /// The version of a success.
    pub fn version(&self) -> Option<u64> {
        if let Outcome::Succeeded { version } = self { Some(*version) } else { None }
    }
}

impl Blame {
    /// Whose fault the findings of a checker are.
    pub fn of(checker: &str) -> Blame {
        match checker {
            INPUT => Blame::Input,
            _ if APPLICATION_CHECKERS.contains(&checker) => Blame::Application,
            _ => Blame::Vivarium,
        }
    }
}

impl Finding {
    /// The finding as the verdict of a run. Its class is the subject, so that the minimiser keeps to this finding.
    pub fn violation(&self) -> Violation {
        Violation::new(&self.checker, &self.subject, format!("{}: {}", self.location, self.message))
    }
}
