//! What the page of an application's run adds: its requests as calls, its flows, its invariants and the story.

use super::page_data::{CALLS_BYTES_MAX, FaultSpan, PageData, ShownCall, TEXT_CHARS_MAX, shortened};
use super::story::{self, Line, Story};
use super::{describe, event_lines};
use crate::application::event::EventKind;
use crate::application::file::Application;
use crate::application::record::{Attempt, MigrationRecord, Outcome, Record, StepKind, StepRecord};
use crate::application::{ApplicationPlan, generated};
use crate::verdict::Verdict;
use serde::Serialize;
use serde_json::Value;

/// The changes of one invariant's verdict that a page shows.
const VERDICTS_MAX: usize = 20;
/// The length of an invariant's answer on a page.
const ANSWER_CHARS_MAX: usize = 12_000;

/// The application's part of a page.
#[derive(Clone, Debug, Serialize)]
pub struct ShownApplication {
    /// When the clients began; the axis counts from there.
    pub began: u64,
    /// The story, if the run failed.
    pub story: Option<Story>,
    /// The steps, as in the record.
    pub steps: Vec<ShownStep>,
    /// Jobs, requests to destinations, expiries and waits.
    pub events: Vec<ShownEvent>,
    /// The invariants.
    pub invariants: Vec<ShownInvariant>,
    /// The schema change.
    pub migration: Option<MigrationRecord>,
}

/// A step of a flow.
#[derive(Clone, Debug, Serialize)]
pub struct ShownStep {
    /// The index of its flow in the plan.
    pub flow: usize,
    /// The name of that flow.
    pub flow_name: String,
    /// Who sent it.
    pub caller: String,
    /// Its calls, by their numbers.
    pub calls: Vec<u64>,
}

/// An event.
#[derive(Clone, Debug, Serialize)]
pub struct ShownEvent {
    /// As a story would tell it.
    pub line: Line,
    /// The name of its lane.
    pub lane: String,
    /// When it began.
    pub from: u64,
    /// When it ended.
    pub to: u64,
    /// As [`ShownCall::end`]. `None` for one that has no mark of its own in the lane of its client.
    pub end: Option<&'static str>,
}

/// An invariant.
#[derive(Clone, Debug, Serialize)]
pub struct ShownInvariant {
    /// Its name.
    pub name: String,
    /// Where it is declared.
    pub location: String,
    /// Its expression.
    pub expression: String,
    /// Why it was false the first time.
    pub message: String,
    /// The commits that changed its verdict.
    pub verdicts: Vec<ShownVerdict>,
}

/// A commit that changed the verdict of an invariant.
#[derive(Clone, Debug, Serialize)]
pub struct ShownVerdict {
    /// When.
    pub at: u64,
    /// Whether it holds from here on.
    pub holds: bool,
    /// The caller that got these answers.
    pub caller: String,
    /// The answer before the commit.
    pub before: String,
    /// The answer after it.
    pub after: String,
}

impl PageData {
    /// Adds what a run of an application recorded. The faults must have been added.
    pub(super) fn add_application(&mut self, plan: &ApplicationPlan, record: &Record, verdict: &Verdict) {
        let files = Application::parse(&plan.files).ok();
        let steps = self.add_steps(plan, record, files.as_ref());
        let mut story = None;
        if let (Verdict::Fail { violation }, Some(shown)) = (verdict, &mut self.violation) {
            let finding = story::finding_of(violation, record);
            let step = finding.and_then(|finding| finding.step);
            let ended = finding.and_then(|finding| record.moment_of(finding));
            let refused = record.migration.as_ref().filter(|_| violation.checker == "migration");
            let broken = story::verdict_of(violation, record).map(|verdict| verdict.micros);
            shown.at = broken.or(ended).or(refused.and_then(|migration| migration.ended_micros)).unwrap_or(shown.at);
            shown.calls = step.and_then(|step| steps.get(step)).map(|step| step.calls.clone()).unwrap_or_default();
            let schema = generated::schema_lines(plan).iter().map(|line| story::printable(line)).collect();
            story = Some(Story { schema, ..Story::new(violation, record, &self.faults) });
        }
        let (invariants, migration) = (invariants(record, files.as_ref()), record.migration.clone());
        let began = record.began_micros;
        // The story tells them at the requests that they meet.
        self.faults.extend(plan.destination_faults.iter().flatten().map(|fault| FaultSpan {
            from: began + fault.at_ms * 1000,
            until: began + (fault.at_ms + fault.lasts_ms) * 1000,
            kind: "destination".to_owned(),
            words: fault.words(),
            nodes: Vec::new(),
        }));
        let events = (0..record.events.len()).filter_map(|index| event(record, index)).collect();
        self.application = Some(ShownApplication { began, story, steps, events, invariants, migration });
    }

    fn add_steps(&mut self, plan: &ApplicationPlan, record: &Record, files: Option<&Application>) -> Vec<ShownStep> {
        let operations: Vec<_> = files.iter().flat_map(|files| files.steps()).map(|step| &step.operation).collect();
        self.documents = operations.iter().map(|operation| operation.text.clone()).chain([String::new()]).collect();
        let count = record.steps.iter().map(|step| step.attempts.len()).sum::<usize>().max(1);
        let chars_max = TEXT_CHARS_MAX[0].min(CALLS_BYTES_MAX / count / 2);
        self.calls.clear();
        let mut steps = Vec::new();
        for step in &record.steps {
            let document = operations.iter().position(|one| one.name == step.operation).unwrap_or(operations.len());
            let first = self.calls.len() as u64;
            for attempt in &step.attempts {
                self.calls.push(call(step, attempt, (self.calls.len() as u64, document), chars_max));
            }
            steps.push(ShownStep {
                flow: step.flow,
                flow_name: plan.flows.get(step.flow).map(|flow| flow.name.clone()).unwrap_or_default(),
                caller: step.caller.clone(),
                calls: (first..self.calls.len() as u64).collect(),
            });
        }
        steps
    }
}

fn call(step: &StepRecord, attempt: &Attempt, (order, document): (u64, usize), chars_max: usize) -> ShownCall {
    let exports = || shortened(&Value::Object(step.exports.clone()), chars_max);
    let (end, version, answer) = match &attempt.outcome {
        Outcome::Succeeded { version } if step.exports.is_empty() => ("done", Some(*version), String::new()),
        Outcome::Succeeded { version } => ("done", Some(*version), exports()),
        Outcome::Refused { code, message } => {
            ("refused", None, describe::cut(&format!("{code}: {message}"), chars_max))
        }
        Outcome::Unknown { reason } => ("lost", attempt.committed, describe::cut(reason, chars_max)),
        Outcome::Skipped => ("open", None, String::new()),
    };
    ShownCall {
        order,
        client: step.client,
        node: attempt.node,
        kind: step.operation.clone(),
        writes: step.kind == StepKind::Mutation,
        from: attempt.begun_micros,
        until: Some(attempt.ended_micros),
        end,
        version,
        key: None,
        document,
        variables: shortened(&Value::Object(step.variables.clone()), chars_max),
        answer,
    }
}

fn event(record: &Record, index: usize) -> Option<ShownEvent> {
    let line = event_lines::line(record, index)?;
    let shown = ShownEvent { lane: line.who.clone(), from: line.micros, to: line.micros, end: Some("done"), line };
    Some(match &record.events[index].kind {
        EventKind::Commit(_) => return None,
        EventKind::Job(job) | EventKind::Call(job) => {
            let end = Some(if job.error.is_some() { "refused" } else { "done" });
            ShownEvent { lane: format!("job {}", job.name), end, ..shown }
        }
        EventKind::Request(attempt) => {
            let end =
                Some(match attempt.status.filter(|_| attempt.ended_micros.is_some() && !attempt.is_answer_lost) {
                    None => "lost",
                    Some(..300) => "done",
                    Some(_) => "refused",
                });
            ShownEvent { from: attempt.sent_micros, to: attempt.ended_micros.unwrap_or(shown.to), end, ..shown }
        }
        EventKind::EarlyRun { name, .. } => ShownEvent { lane: format!("job {name}"), ..shown },
        EventKind::Expiry { .. } => ShownEvent { lane: "expiry".to_owned(), ..shown },
        EventKind::Wait { client, .. } | EventKind::Leave { client, .. } => {
            ShownEvent { lane: format!("client {client}"), end: None, ..shown }
        }
    })
}

fn invariants(record: &Record, files: Option<&Application>) -> Vec<ShownInvariant> {
    let shown = record.invariants.iter().map(|invariant| {
        let declared =
            files.iter().flat_map(|files| &files.invariants).find(|one| one.operation.name == invariant.name);
        let finding = record.findings.iter().find(|one| one.checker == "invariant" && one.subject == invariant.name);
        let verdicts = invariant.verdicts.iter().take(VERDICTS_MAX).map(|verdict| ShownVerdict {
            at: verdict.micros,
            holds: verdict.holds,
            caller: verdict.caller.clone(),
            before: shortened(&verdict.before, ANSWER_CHARS_MAX),
            after: shortened(&verdict.after, ANSWER_CHARS_MAX),
        });
        ShownInvariant {
            name: invariant.name.clone(),
            location: invariant.location.clone(),
            expression: declared.map(|declared| declared.expression.text.clone()).unwrap_or_default(),
            message: finding.map(|finding| finding.message.clone()).unwrap_or_default(),
            verdicts: verdicts.collect(),
        }
    });
    shown.collect()
}
