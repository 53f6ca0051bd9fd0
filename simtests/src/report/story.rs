//! A failed run of an application as a few lines: who did what, and where it went wrong.
//!
//! Every text in it has passed [`printable`], so data from the run cannot move a terminal's cursor.

use super::page_data::FaultSpan;
use super::{describe, event_lines};
use crate::application::record::{
    Attempt, Blame, Cause, Finding, InvariantVerdict, Outcome, PROVIDER, Record, StepKind, StepRecord,
};
use crate::check::Violation;
use serde::Serialize;
use serde_json::{Map, Value};
use std::collections::BTreeSet;

/// The steps of a story, unless more take part in the failure. A minimised run has far fewer.
const STEPS_MAX: usize = 12;
/// The faults of a story; the latest are kept.
const FAULTS_MAX: usize = 6;
/// The length of one value. A longer one keeps its end too, which tells ids apart.
const VALUE_CHARS_MAX: usize = 24;
/// The length of a step's variables, of an error's message and of an answer.
const TEXT_CHARS_MAX: usize = 200;
/// Notes are aligned up to this column of the variables.
const WORDS_COLUMNS_MAX: usize = 48;
/// A slower request says how long it took, since others may have overtaken it.
pub(super) const SLOW_MICROS: u64 = 100_000;
/// A webhook that begins this much after its turn in the flow is told as late.
const LATE_MICROS: u64 = 10_000;
const COMMITTED_AGAIN: &str = "committed again";

/// The story of a failure.
#[derive(Clone, Debug, Serialize)]
pub struct Story {
    /// What failed, where it is declared, and why.
    pub headline: String,
    /// True if the fault is Vivarium's.
    pub of_vivarium: bool,
    /// When the clients began; the story counts from there.
    pub began: u64,
    /// The decimal places of its times.
    pub digits: usize,
    /// The number of steps, events and faults before the failure that have no line.
    pub omitted: usize,
    /// What happened, in order.
    pub lines: Vec<Line>,
    /// The answer that made an invariant false, if no other finding explains it.
    pub answer: Option<String>,
    /// The lines of the schema, if the run has drawn it.
    pub schema: Vec<String>,
}

/// A request, an event or a fault.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Line {
    /// When it began.
    pub micros: u64,
    /// The client, or the nodes.
    pub who: String,
    /// The operation, or the kind of fault.
    pub what: String,
    /// Its variables and exports, or the details of the fault.
    pub words: String,
    /// How it ended, unless it simply succeeded.
    pub note: String,
    /// What a checker found here.
    pub finding: String,
    /// The indexes of its step and of the attempt.
    pub attempt: Option<(usize, usize)>,
    /// The index of its event.
    pub event: Option<usize>,
    /// The commit that it tells.
    pub version: Option<u64>,
}

impl Story {
    /// Tells why a run ended with this violation.
    pub fn new(violation: &Violation, record: &Record, faults: &[FaultSpan]) -> Story {
        let finding = finding_of(violation, record);
        let broken = verdict_of(violation, record);
        let stepless = broken.filter(|_| finding.is_none_or(|finding| record.event_of(finding).is_none()));
        let stepless = stepless.and_then(|verdict| stepless_line(verdict, &violation.class));
        let until = finding.and_then(|finding| record.moment_of(finding));
        let until = until.max(broken.map(|verdict| verdict.micros)).unwrap_or(u64::MAX);
        let (steps, omitted) = choose_steps(record, finding, until);
        let mut lines: Vec<Line> = steps.iter().flat_map(|step| step_lines(record, *step)).collect();
        if finding.is_some_and(|finding| finding.step.is_some() && record.event_of(finding).is_some()) {
            // The client may send the action again after the call that failed.
            lines.retain(|line| line.micros <= until);
        }
        lines.extend(finding.and_then(|finding| message_line(record, finding)));
        let (events, omitted_events) = event_lines::choose(record, finding, &steps, until);
        lines.extend(events);
        event_lines::add_commits(&mut lines, record);
        lines.sort_by_key(|line| line.micros);
        let is_explained = annotate(&mut lines, record, finding, broken.map(|verdict| verdict.version));
        let faults: Vec<&FaultSpan> = faults.iter().filter(|fault| fault.from <= until).collect();
        let omitted_faults = faults.len().saturating_sub(FAULTS_MAX);
        lines.extend(faults.into_iter().skip(omitted_faults).map(fault_line));
        lines.extend(migration_line(record, finding).filter(|line| line.micros <= until));
        lines.extend(stepless);
        lines.sort_by_key(|line| line.micros);
        let verdict = broken.filter(|_| !is_explained);
        Story {
            headline: printable(&headline(violation, finding)),
            of_vivarium: Blame::of(&violation.checker) == Blame::Vivarium,
            began: record.began_micros,
            digits: if lines.windows(2).any(|pair| pair[1].micros - pair[0].micros < 1000) { 4 } else { 3 },
            omitted: omitted + omitted_events + omitted_faults,
            lines,
            answer: verdict.map(|verdict| cut(&format!("to {}: {}", verdict.caller, value(&verdict.after)))),
            schema: Vec::new(),
        }
    }

    /// The story for a terminal. `origin` names the run, as in `Seed 1, minimised to 2 flows and no fault`.
    pub fn text(&self, origin: &str) -> String {
        let word = if self.of_vivarium { "ERROR" } else { "FAIL" };
        let mut rows = vec![format!("{word} {}. {origin}", self.headline.trim_end_matches('.'))];
        if self.omitted > 0 {
            rows.push(format!("  ({} not shown)", describe::count(self.omitted as u64, "other event")));
        }
        let time = |line: &Line| format!("{:.*} s", self.digits, line.micros.saturating_sub(self.began) as f64 / 1e6);
        let times = self.lines.iter().map(|line| time(line).len()).max().unwrap_or(0);
        let width = |lines: &[&Line], of: fn(&Line) -> &String| {
            lines.iter().map(|line| of(line).chars().count()).max().unwrap_or(0)
        };
        let all: Vec<&Line> = self.lines.iter().collect();
        let noted: Vec<&Line> = self.lines.iter().filter(|line| line.note.len() + line.finding.len() > 0).collect();
        let (whos, whats) = (width(&all, |line| &line.who), width(&all, |line| &line.what));
        let columns = width(&noted, |line| &line.words).min(WORDS_COLUMNS_MAX);
        for line in &self.lines {
            let Line { who, what, words, note, finding, .. } = line;
            let (time, remark) = (time(line), joined([note.clone(), finding.clone()], "; "));
            let row = format!("  {time:>times$}  {who:whos$}  {what:whats$}  {words:columns$}   {remark}");
            rows.push(row.trim_end().to_owned());
        }
        rows.extend(self.answer.iter().map(|answer| format!("  response  {answer}")));
        rows.extend(self.schema.first().map(|_| "  The generated schema:".to_owned()));
        rows.extend(self.schema.iter().map(|line| format!("    {line}")));
        if self.of_vivarium {
            rows.push("  This is a fault of Vivarium: please report this plan.".into());
        }
        rows.join("\n")
    }
}

/// The finding that is the verdict of a run. Most checkers of Vivarium leave none.
pub fn finding_of<'a>(violation: &Violation, record: &'a Record) -> Option<&'a Finding> {
    record.findings.iter().find(|finding| finding.checker == violation.checker && finding.subject == violation.class)
}

/// The commit that broke the invariant, if the violation is of one.
pub(super) fn verdict_of<'a>(violation: &Violation, record: &'a Record) -> Option<&'a InvariantVerdict> {
    let invariant = record.invariants.iter().find(|invariant| invariant.name == violation.class);
    invariant.filter(|_| violation.checker == "invariant")?.verdicts.first()
}

/// Escapes control characters, and those that reorder text or that XML forbids.
pub fn printable(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for c in text.chars() {
        match c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{fffe}' | '\u{ffff}')
        {
            true => shown.extend(c.escape_default()),
            false => shown.push(c),
        }
    }
    shown
}

fn headline(violation: &Violation, finding: Option<&Finding>) -> String {
    let Some(Finding { checker, subject, location, message, .. }) = finding else { return violation.to_string() };
    match checker.as_str() {
        "invariant" => format!("{subject} ({location}): {message}"),
        _ => format!("{checker}:{subject} ({location}): {message}"),
    }
}

/// The steps of the flows that take part, and the latest others up to `until`. Also returns how many were left out.
fn choose_steps(record: &Record, finding: Option<&Finding>, until: u64) -> (BTreeSet<usize>, usize) {
    let at_failure = record.findings.iter().filter(|other| finding.is_some_and(|finding| finding.step == other.step));
    let named: BTreeSet<usize> = at_failure.flat_map(|one| one.step.iter().chain(&one.related)).copied().collect();
    let flows: BTreeSet<usize> =
        named.iter().filter_map(|step| record.steps.get(*step)).map(|step| step.flow).collect();
    let is_told = |index: &usize| {
        let step = &record.steps[*index];
        named.contains(index) || (step.begun_micros < until && !step.attempts.is_empty())
    };
    let told: Vec<usize> = (0..record.steps.len()).filter(is_told).collect();
    let mut chosen: BTreeSet<usize> =
        told.iter().copied().filter(|at| flows.contains(&record.steps[*at].flow)).collect();
    for index in told.iter().rev() {
        if chosen.len() < STEPS_MAX {
            chosen.insert(*index);
        }
    }
    let omitted = told.len() - chosen.len();
    (chosen, omitted)
}

/// A line for the first and the last request of a step, and for each that committed.
fn step_lines(record: &Record, index: usize) -> Vec<Line> {
    let step = &record.steps[index];
    let caller = if step.caller == "admin" { String::new() } else { format!(" as {}", step.caller) };
    let first = Line {
        micros: step.begun_micros,
        who: printable(&format!("client {}{caller}", step.client)),
        what: printable(&step.operation),
        words: cut(&joined([pairs(&step.variables), pairs(&step.exports)], " -> ")),
        attempt: Some((index, 0)),
        ..Line::default()
    };
    if step.kind == StepKind::Subscription || step.attempts.is_empty() {
        return vec![first];
    }
    let is_told =
        |(nth, attempt): &(usize, &Attempt)| *nth == 0 || nth + 1 == step.attempts.len() || attempt.committed.is_some();
    let line = |(nth, attempt): (usize, &Attempt)| Line {
        micros: attempt.begun_micros,
        words: match nth {
            0 => first.words.clone(),
            1 => "sent again".into(),
            _ => format!("sent again, attempt {}", nth + 1),
        },
        note: cut(&note(step, nth)),
        attempt: Some((index, nth)),
        version: attempt.committed,
        ..first.clone()
    };
    step.attempts.iter().enumerate().filter(is_told).map(line).collect()
}

/// The line of the message of a subscription that a finding is about.
fn message_line(record: &Record, finding: &Finding) -> Option<Line> {
    let (step, nth) = (finding.step?, finding.attempt?);
    let micros = record.steps.get(step)?.attempts.get(nth)?.ended_micros;
    let words = format!("message {}", nth + 1);
    Some(Line { micros, words, attempt: Some((step, nth)), ..step_lines(record, step).pop()? })
}

fn note(step: &StepRecord, nth: usize) -> String {
    let attempt = &step.attempts[nth];
    let is_repeat = step.attempts[..nth].iter().any(|earlier| earlier.committed.is_some());
    let committed = if is_repeat { COMMITTED_AGAIN } else { "committed" };
    let took = attempt.ended_micros.saturating_sub(attempt.begun_micros);
    let delay = attempt.begun_micros.saturating_sub(step.begun_micros);
    match (&attempt.outcome, attempt.committed) {
        (Outcome::Unknown { reason }, Some(_)) => format!("{committed}, but {reason}"),
        (Outcome::Unknown { reason }, None) => reason.clone(),
        (Outcome::Refused { code, message }, _) => format!("rejected with {code}: {message}"),
        (Outcome::Succeeded { .. }, Some(_)) if is_repeat => committed.into(),
        (Outcome::Succeeded { .. }, None) if is_repeat => "got the response to the first".into(),
        _ if nth == 0 && step.caller == PROVIDER && delay >= LATE_MICROS => {
            format!("arrives {} late", describe::time(delay.cast_signed()))
        }
        _ if took >= SLOW_MICROS => format!("took {}", describe::time(took.cast_signed())),
        _ => String::new(),
    }
}

/// Writes each finding at its step or at the call of its action, and a broken invariant at the commit `broken`. Returns true if another finding is at the step of the verdict.
fn annotate(lines: &mut [Line], record: &Record, verdict: Option<&Finding>, broken: Option<u64>) -> bool {
    let verdict = verdict.filter(|verdict| !record.is_at_migration(verdict));
    // The story has a line only for the message of its verdict.
    let at_steps = || record.findings.iter().filter(|one| !record.is_at_migration(one) && one.attempt.is_none());
    let events = BTreeSet::from_iter(lines.iter().filter_map(|line| line.event));
    let has_line = |one: &&Finding| record.event_of(one).is_none_or(|event| events.contains(&event));
    let others = || at_steps().filter(|one| Some(*one) != verdict && one.checker != "invariant").filter(has_line);
    let is_explained =
        verdict.is_some_and(|verdict| others().any(|one| one.step.is_some() && one.step == verdict.step));
    for finding in others().chain(verdict.filter(|_| !is_explained)) {
        let words = match finding.checker.as_str() {
            "invariant" => format!("breaks {}", finding.subject),
            // The headline has the message.
            checker if Some(finding) == verdict => format!("fails {checker}"),
            checker => format!("{}: {}", checker.replace('-', " "), finding.message),
        };
        let call = finding.step.and_then(|_| record.event_of(finding));
        let is_its = |line: &&mut Line| match call {
            Some(_) => line.event == call,
            None => line.attempt.is_some_and(|(step, _)| Some(step) == finding.step),
        };
        let is_breaking = |line: &Line| finding.checker == "invariant" && broken.is_some() && line.version == broken;
        if let Some(line) = lines.iter_mut().filter(is_its).max_by_key(|line| is_breaking(line)) {
            if finding.checker == "duplicate" && Some(finding) != verdict && line.note == COMMITTED_AGAIN {
                line.note.clear();
            }
            line.finding = joined([std::mem::take(&mut line.finding), cut(&words)], "; ");
        }
    }
    is_explained
}

/// The line of a commit that broke an invariant, unless it is a step's.
fn stepless_line(verdict: &InvariantVerdict, invariant: &str) -> Option<Line> {
    let (who, what, words) = match &verdict.cause {
        Cause::Step(_) => return None,
        Cause::Expiry(collections) => ("cluster", "expiry", collections.join(", ")),
        Cause::Job(collections) => ("cluster", "job", format!("writes {}", collections.join(", "))),
        Cause::End => ("run", "ends", String::new()),
        Cause::Migration => ("admin", "migration", "takes effect".to_owned()),
    };
    let (who, what, finding) = (who.to_owned(), what.to_owned(), cut(&format!("breaks {invariant}")));
    Some(Line { micros: verdict.micros, who, what, words: cut(&words), finding, ..Line::default() })
}

fn fault_line(fault: &FaultSpan) -> Line {
    let nodes: Vec<String> = fault.nodes.iter().map(|node| format!("n{node}")).collect();
    let lasts = fault.until.saturating_sub(fault.from).cast_signed();
    let lasts = if lasts > 0 { format!("for {}", describe::time(lasts)) } else { String::new() };
    let who = if nodes.is_empty() { "cluster".to_owned() } else { nodes.join(" ") };
    // How a crash tears the disk is on the page.
    let details = fault.words.split(", ").take(if fault.kind == "crash" { 1 } else { usize::MAX });
    let details = details.filter(|detail| *detail != who).collect::<Vec<_>>().join(", ");
    Line {
        micros: fault.from,
        who,
        what: fault.kind.clone(),
        words: cut(&joined([details, lasts], ", ")),
        ..Line::default()
    }
}

fn migration_line(record: &Record, verdict: Option<&Finding>) -> Option<Line> {
    let migration = record.migration.as_ref()?;
    let (note, finding) = match (&migration.refusal, migration.ended_micros) {
        (Some(_), _) => (String::new(), "refused".to_owned()),
        (None, None) => (String::new(), "never finished".to_owned()),
        (None, Some(ended)) => {
            let took = ended.saturating_sub(migration.begun_micros).cast_signed();
            let broken =
                verdict.filter(|it| it.checker == "migration" && (it.step.is_none() || record.is_at_migration(it)));
            let finding = broken.map(|it| cut(&format!("breaks {}", it.subject))).unwrap_or_default();
            (format!("applied within {}", describe::time(took.max(1))), finding)
        }
    };
    let (who, what) = ("admin".to_owned(), "migration".to_owned());
    Some(Line { micros: migration.begun_micros, who, what, note, finding, ..Line::default() })
}

fn pairs(values: &Map<String, Value>) -> String {
    values.iter().map(|(name, one)| format!("{name} = {}", value(one))).collect::<Vec<_>>().join(", ")
}

/// A value as GraphQL writes it, with long strings shortened.
pub(super) fn value(json: &Value) -> String {
    match json {
        Value::String(text) if text.chars().count() > VALUE_CHARS_MAX => {
            let chars: Vec<char> = text.chars().collect();
            let (start, end) = (&chars[..VALUE_CHARS_MAX / 3], &chars[chars.len() - VALUE_CHARS_MAX / 4..]);
            Value::String(start.iter().chain(&['…']).chain(end).collect()).to_string()
        }
        Value::Array(items) => format!("[{}]", items.iter().map(value).collect::<Vec<_>>().join(", ")),
        Value::Object(fields) => {
            let fields: Vec<String> = fields.iter().map(|(name, one)| format!("{name}: {}", value(one))).collect();
            format!("{{ {} }}", fields.join(", "))
        }
        other => other.to_string(),
    }
}

pub(super) fn joined(parts: [String; 2], separator: &str) -> String {
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(separator)
}

pub(super) fn cut(text: &str) -> String {
    printable(&describe::cut(text, TEXT_CHARS_MAX))
}

#[cfg(test)]
#[path = "story_test.rs"]
mod tests;
