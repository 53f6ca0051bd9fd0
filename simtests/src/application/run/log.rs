//! All that the clients of an application sent and received, and what the checkers make of it.

use super::SentRequest;
use crate::application::event::Event;
use crate::application::file::{self, Caller, Operation, Step, Variables};
use crate::application::module::Module;
use crate::application::plan::ApplicationPlan;
use crate::application::record::{
    APPLICATION_CHECKERS, Blame, Finding, InvariantRecord, MigrationRecord, OperationCounts, Outcome, Record,
    RouteRecord, StepKind, StepRecord,
};
use crate::application::selection;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use vivarium_schema::{Request, ResumeToken, Session};

/// The log of one run.
#[derive(Clone)]
pub struct Log {
    pub plan: Arc<ApplicationPlan>,
    pub workload: Arc<file::Application>,
    pub module: Option<Arc<Module>>,
    /// The mutations of the setup, including those that create users.
    pub setup: Vec<Arc<Request>>,
    /// As [`Record::setup_notes`].
    pub setup_notes: BTreeMap<String, String>,
    /// The ids of the users that each caller has after the setup.
    pub users: BTreeMap<Caller, Vec<String>>,
    /// The drawn claims of each of a role's callers, by their paths.
    pub claims: BTreeMap<Caller, Vec<Variables>>,
    /// Further claims, for the users who get a role after the setup.
    pub spare_claims: BTreeMap<Caller, Vec<Variables>>,
    /// The newest version after the setup.
    pub first_version: u64,
    pub began_micros: u64,
    pub steps: Vec<LoggedStep>,
    pub migration: Option<MigrationRecord>,
    /// A forced recovery took place, so answers may rest on commits that are gone.
    pub has_lost_commits: bool,
    pub changed_data: bool,
    pub unfinished_jobs: BTreeMap<String, String>,
    /// As [`Record::exports`].
    pub exports: BTreeMap<String, bool>,
    /// In the order of their sending, until the checkers have run.
    pub requests: Vec<SentRequest>,
    /// The status and the body that a destination answers to each key.
    pub decisions: BTreeMap<String, super::destination::Decision>,
    pub events: Vec<Event>,
    pub invariants: Vec<InvariantRecord>,
    pub findings: Vec<Finding>,
}

/// A step that a client reached.
#[derive(Clone)]
pub struct LoggedStep {
    pub record: StepRecord,
    /// The index of its flow in the workload, and its own in that flow.
    pub place: (usize, usize),
    pub session: Session,
    /// One for each attempt of the record.
    pub calls: Vec<Call>,
    /// The reason that `tx.fail` has given for its refusal.
    pub reason: Option<String>,
    /// It is a mutation, and was refused for what it selects.
    pub is_selection_refused: bool,
}

/// What the record leaves out of an attempt.
#[derive(Clone)]
pub struct Call {
    pub request: Arc<Request>,
    /// The `data` that the client received.
    pub data: Value,
    /// Where a change stream resumes after this message.
    pub token: Option<ResumeToken>,
}

impl Log {
    pub fn new(plan: Arc<ApplicationPlan>, workload: Arc<file::Application>) -> Log {
        let invariant = |invariant: &file::Invariant| InvariantRecord {
            name: invariant.operation.name.clone(),
            location: location(&invariant.operation),
            is_final: invariant.is_final,
            ..InvariantRecord::default()
        };
        Log {
            invariants: workload.invariants.iter().map(invariant).collect(),
            module: plan.functions.as_ref().map(|source| Arc::new(Module::of(source, &workload))),
            plan,
            workload,
            setup: Vec::new(),
            setup_notes: BTreeMap::new(),
            users: BTreeMap::new(),
            claims: BTreeMap::new(),
            spare_claims: BTreeMap::new(),
            first_version: 0,
            began_micros: 0,
            steps: Vec::new(),
            migration: None,
            has_lost_commits: false,
            changed_data: false,
            unfinished_jobs: BTreeMap::new(),
            exports: BTreeMap::new(),
            requests: Vec::new(),
            decisions: BTreeMap::new(),
            events: Vec::new(),
            findings: Vec::new(),
        }
    }

    /// True if jobs may commit beside the steps.
    pub fn has_jobs(&self) -> bool {
        self.module.as_ref().is_some_and(|module| module.has_jobs)
    }

    /// True if a logged step is an action.
    pub fn is_action(&self, step: usize) -> bool {
        self.module.as_ref().is_some_and(|module| module.is_action(&self.declared(step).operation))
    }

    /// True if a logged step is no transaction, but commits by calls of exports: an action, or a webhook.
    pub fn commits_by_calls(&self, step: usize) -> bool {
        self.is_action(step) || self.declared(step).webhook.is_some()
    }

    /// The declaration of a logged step.
    pub fn declared(&self, step: usize) -> &Step {
        let (flow, step) = self.steps[step].place;
        &self.workload.flows[flow].steps[step]
    }

    /// A finding at a step, about its operation.
    pub fn finding(&self, checker: &str, step: usize, message: String) -> Finding {
        Finding { step: Some(step), ..Finding::about(checker, &self.declared(step).operation, message) }
    }

    /// Revokes the answers that are newer than `kept`.
    pub fn give_up_after(&mut self, kept: u64) {
        self.has_lost_commits = true;
        for StepRecord { outcome, attempts, .. } in self.steps.iter_mut().map(|step| &mut step.record) {
            for outcome in attempts.iter_mut().map(|attempt| &mut attempt.outcome).chain([outcome]) {
                if outcome.version().is_some_and(|version| version > kept) {
                    *outcome = Outcome::Unknown { reason: "only the lost majority knew it".to_owned() };
                }
            }
        }
    }

    /// The first finding of each checker and subject: Vivarium's, then bad input, then the application's.
    pub fn ranked_findings(&self) -> Vec<Finding> {
        let mut seen = BTreeSet::new();
        let first = self.findings.iter().filter(|finding| seen.insert((&finding.checker, &finding.subject)));
        let mut findings: Vec<Finding> = first.cloned().collect();
        for finding in &mut findings {
            let names = [finding.checker.clone(), finding.name()];
            finding.is_allowed |= Blame::of(&finding.checker) == Blame::Application
                && self.plan.allow.iter().any(|allowed| names.contains(allowed));
        }
        findings.sort_by_key(|finding| {
            let is_input = Blame::of(&finding.checker) == Blame::Input;
            (APPLICATION_CHECKERS.iter().position(|checker| *checker == finding.checker), is_input)
        });
        findings
    }

    pub fn record(&self) -> Record {
        let places = self.workload.flows.iter().enumerate();
        let places = places.flat_map(|(index, flow)| (0..flow.steps.len()).map(move |step| (index, step)));
        Record {
            began_micros: self.began_micros,
            setup_notes: self.setup_notes.clone(),
            operations: places.map(|place| self.counts(place)).collect(),
            steps: self.steps.iter().map(|step| step.record.clone()).collect(),
            invariants: self.invariants.clone(),
            changed_data: self.changed_data,
            migration: self.migration.clone(),
            unfinished_jobs: self.unfinished_jobs.clone(),
            exports: self.exports.clone(),
            events: self.events.clone(),
            routes: (0..self.workload.routes.len()).map(|index| self.route_record(index)).collect(),
            unmatched: self.unmatched_requests(),
            findings: self.ranked_findings(),
        }
    }

    fn route_record(&self, index: usize) -> RouteRecord {
        let route = &self.workload.routes[index];
        let matched = self.requests.iter().filter(|sent| sent.route == Some(index));
        let values = Vec::from_iter(matched.filter_map(|sent| route.values(&sent.request)));
        let unfilled = route.expected_fields().filter(|name| values.iter().all(|given| !given.contains_key(*name)));
        RouteRecord {
            location: route.location(),
            destination: route.destination.clone(),
            collection: route.collection.as_ref().map(|collection| collection.name.clone()),
            is_matched: !values.is_empty(),
            unfilled: unfilled.map(str::to_owned).collect(),
        }
    }

    fn unmatched_requests(&self) -> BTreeMap<String, String> {
        let unmatched = self.requests.iter().filter(|sent| sent.route.is_none());
        unmatched.map(|sent| (sent.attempt.destination.clone(), sent.attempt.target.clone())).collect()
    }

    fn counts(&self, place: (usize, usize)) -> OperationCounts {
        let flow = &self.workload.flows[place.0];
        let declared = &flow.steps[place.1];
        let mut counts = OperationCounts {
            name: declared.operation.name.clone(),
            flow: flow.name.clone(),
            location: location(&declared.operation),
            must_be_refused: declared.must_be_refused,
            ..OperationCounts::default()
        };
        for step in self.steps.iter().filter(|step| step.place == place) {
            counts.add(&step.record.outcome);
        }
        counts
    }
}

impl LoggedStep {
    /// Keeps the reason in the body of its last answer.
    pub fn note_reason(&mut self, body: &Value) {
        self.reason = body["errors"][0]["extensions"]["reason"].as_str().map(str::to_owned);
        self.is_selection_refused = self.record.kind == StepKind::Mutation && selection::is_refused(body);
    }

    /// The attempts that were answered without an error, each with its version.
    pub fn answers(&self) -> impl Iterator<Item = (&Call, u64)> {
        let attempts = self.calls.iter().zip(&self.record.attempts);
        attempts.filter_map(|(call, attempt)| Some((call, attempt.outcome.version()?)))
    }
}

impl Finding {
    /// A finding about an operation, at no step.
    pub(in crate::application) fn about(checker: &str, operation: &Operation, message: String) -> Finding {
        let (checker, subject, location) = (checker.to_owned(), operation.name.clone(), location(operation));
        Finding {
            checker,
            subject,
            location,
            message,
            step: None,
            attempt: None,
            version: None,
            related: Vec::new(),
            is_allowed: false,
        }
    }
}

/// Where an operation is declared, as `file:line`.
pub fn location(operation: &Operation) -> String {
    format!("{}:{}", operation.position.file, operation.position.line)
}
