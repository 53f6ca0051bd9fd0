//! The lines of a story that tell events: jobs, requests to destinations, expiries, waits and overtaken commits.

use super::describe;
use super::story::{Line, SLOW_MICROS, cut, joined, value};
use crate::application::event::{Event, EventKind, JobRun, Queued, RequestAttempt};
use crate::application::record::{Finding, Record};
use std::collections::BTreeSet;

/// The events of a story, unless more follow from the steps that take part in the failure.
const EVENTS_MAX: usize = 12;
/// And of those.
const INVOLVED_EVENTS_MAX: usize = 24;

/// The latest events up to `until` that follow from the told steps or from none. Also returns how many were left out.
pub(super) fn choose(
    record: &Record,
    verdict: Option<&Finding>,
    steps: &BTreeSet<usize>,
    until: u64,
) -> (Vec<Line>, usize) {
    let flow_of = |step: &usize| record.steps.get(*step).map(|step| step.flow);
    let named = verdict.into_iter().flat_map(|verdict| verdict.step.iter().chain(&verdict.related));
    let flows = BTreeSet::from_iter(named.map(flow_of));
    let found = verdict.and_then(|verdict| record.event_of(verdict));
    let mut all = Vec::from_iter(record.events.iter().enumerate());
    all.retain(|(_, event)| event.micros <= until && !matches!(event.kind, EventKind::Commit(_)));
    all.sort_by_key(|(_, event)| std::cmp::Reverse(event.micros));
    let involved = all.iter().filter(|(_, event)| event.steps.iter().any(|step| flows.contains(&flow_of(step))));
    let mut chosen = BTreeSet::from_iter(involved.map(|(index, _)| *index).take(INVOLVED_EVENTS_MAX).chain(found));
    for (index, event) in &all {
        if chosen.len() < EVENTS_MAX && (event.steps.is_empty() || event.steps.iter().any(|it| steps.contains(it))) {
            chosen.insert(*index);
        }
    }
    let mut lines = Vec::from_iter(chosen.iter().filter_map(|index| line(record, *index)));
    let stepless = verdict.filter(|verdict| verdict.step.is_none());
    if let Some((verdict, line)) = stepless.zip(lines.iter_mut().find(|line| line.event == found)) {
        line.finding = match verdict.checker.as_str() {
            "invariant" => cut(&format!("breaks {}", verdict.subject)),
            checker => format!("fails {checker}"),
        };
    }
    (lines, all.len().saturating_sub(chosen.len()))
}

/// Says what the commits of steps have queued, and gives a line of its own to each that a later one has overtaken.
pub(super) fn add_commits(lines: &mut Vec<Line>, record: &Record) {
    for commit in &record.events {
        let EventKind::Commit(queued) = &commit.kind else { continue };
        let Some(at) = lines.iter().position(|line| line.version == commit.version) else { continue };
        let before = lines.iter().filter(|line| line.version.is_some() && line.version < commit.version);
        match before.map(|line| line.micros).max().filter(|latest| *latest > lines[at].micros) {
            Some(latest) => {
                let micros = commit.micros.max(latest + 1);
                let words = "commits only now".to_owned();
                let line = Line { micros, words, note: queues(queued), ..lines[at].clone() };
                lines[at].version = None;
                lines.push(line);
            }
            None => lines[at].note = joined([std::mem::take(&mut lines[at].note), queues(queued)], "; "),
        }
    }
}

/// `None` for the commit of a step, whose request has a line.
pub(super) fn line(record: &Record, index: usize) -> Option<Line> {
    let event = &record.events[index];
    let [who, what, words, note] = match &event.kind {
        EventKind::Commit(_) => return None,
        EventKind::Job(job) => job_words(job),
        EventKind::Call(call) => {
            let [_, export, argument, note] = job_words(call);
            let note = call.read.as_ref().map_or(note, |result| format!("only reads; returns {}", shown(result)));
            let client = event.steps.first().and_then(|step| record.steps.get(*step)).map_or(0, |step| step.client);
            [client_name(record, event, client), format!("calls {export}"), argument, note]
        }
        EventKind::Request(attempt) => request_words(attempt, event.micros),
        EventKind::Expiry { collection, records } => {
            let what = if *records == 1 { collection.clone() } else { format!("{records} of {collection}") };
            ["cluster".to_owned(), "expiry".to_owned(), what, writers(record, event)]
        }
        EventKind::EarlyRun { name, early_micros } => {
            let note = format!("it was due in {}", describe::time(*early_micros));
            ["cluster".to_owned(), "early run".to_owned(), name.clone(), note]
        }
        EventKind::Wait { client, ms } => {
            let words = format!("for {}", describe::time(ms.saturating_mul(1000).cast_signed()));
            [client_name(record, event, *client), "waits".to_owned(), words, String::new()]
        }
        EventKind::Leave { client, before } => {
            [client_name(record, event, *client), "leaves".to_owned(), format!("before {before}"), String::new()]
        }
    }
    .map(|text| cut(&text));
    let micros = event.micros;
    let version = event.version;
    Some(Line { micros, who, what, words, note, version, event: Some(index), ..Line::default() })
}

fn job_words(job: &JobRun) -> [String; 4] {
    let argument = if job.argument == "null" { String::new() } else { shown(&job.argument) };
    let request = job.request.map(|number| format!("after request {number}")).unwrap_or_default();
    let writes = if job.writes.is_empty() { String::new() } else { format!("writes {}", job.writes.join(", ")) };
    let note = match (&job.error, joined([writes, queues(&job.queues)], "; ")) {
        (Some(error), _) => format!("fails: {error}"),
        (None, effects) if effects.is_empty() => "writes no record".to_owned(),
        (None, effects) => effects,
    };
    ["job".to_owned(), job.name.clone(), joined([argument, request], " "), note]
}

fn request_words(attempt: &RequestAttempt, arrived_micros: u64) -> [String; 4] {
    let words = match attempt.earlier {
        0 => joined([attempt.target.clone(), shown(&attempt.body)], " "),
        _ => "sent again under the same key".to_owned(),
    };
    let late = |from: u64, to: u64| {
        let micros = to.saturating_sub(from);
        (micros >= SLOW_MICROS).then(|| describe::time(micros.cast_signed()))
    };
    let mut notes =
        Vec::from_iter(late(attempt.sent_micros, arrived_micros).map(|time| format!("arrives after {time}")));
    notes.push(match attempt.status {
        None if attempt.ended_micros.is_none() => "lost as its sender went down".to_owned(),
        None => "the request was lost".to_owned(),
        Some(status) if attempt.is_known => format!("repeats its response {status}"),
        Some(status) => format!("returns {status}"),
    });
    notes.extend(attempt.status.and_then(|_| match attempt.ended_micros {
        None => Some("but the sender went down".to_owned()),
        Some(_) if attempt.is_answer_lost => Some("but the response was lost".to_owned()),
        Some(ended) => late(arrived_micros, ended).map(|time| format!("which takes {time}")),
    }));
    let equals = match attempt.equals {
        Some(number) if number == attempt.number => "ignores the key".to_owned(),
        Some(number) => format!("equals request {number}"),
        None => String::new(),
    };
    let note = joined([notes.join(", "), equals], "; ");
    [attempt.destination.clone(), format!("request {}", attempt.number), words, note]
}

fn queues(queued: &[Queued]) -> String {
    let names = queued.iter().map(|queued| match queued {
        Queued::Job(name) => name.clone(),
        Queued::Request(number) => format!("request {number}"),
    });
    if queued.is_empty() { String::new() } else { cut(&format!("queues {}", Vec::from_iter(names).join(", "))) }
}

/// The steps that last wrote the records of an expiry.
fn writers(record: &Record, expiry: &Event) -> String {
    let steps = expiry.steps.iter().filter_map(|step| record.steps.get(*step));
    let steps = Vec::from_iter(steps.map(|step| format!("{} of client {}", step.operation, step.client)));
    if steps.is_empty() { String::new() } else { format!("written by {}", steps.join(", ")) }
}

fn client_name(record: &Record, event: &Event, client: u64) -> String {
    let step = event.steps.first().and_then(|step| record.steps.get(*step)).filter(|step| step.caller != "admin");
    format!("client {client}{}", step.map(|step| format!(" as {}", step.caller)).unwrap_or_default())
}

/// JSON as GraphQL writes it, and any other text as it is.
fn shown(text: &str) -> String {
    serde_json::from_str(text).map_or_else(|_| text.to_owned(), |json| value(&json))
}
