//! The content of a run's report, as data: lanes, bands, calls, and the violation with its time.
//!
//! Built from the timeline and the history, never from log text. Texts are truncated to bound the page's size.

use super::application::ShownApplication;
use super::describe::{self, cut};
use crate::application::record::Blame;
use crate::check::explain::Explanation;
use crate::history::{Call, End, History};
use crate::minimise::Size;
use crate::plan::Plan;
use crate::timeline::{EventKind, State, Timeline};
use crate::verdict::{Report, Verdict};
use serde::Serialize;
use serde_json::Value;
use std::collections::BTreeMap;

/// The size budget for a page's calls; the rest of the page is small.
pub(super) const CALLS_BYTES_MAX: usize = 1_500_000;
/// Length limits for the text of a request or response, from the most generous to one that always fits.
pub(super) const TEXT_CHARS_MAX: [usize; 5] = [6_000, 1_500, 400, 100, 0];
/// The length at which a string inside a request or response is truncated.
const STRING_CHARS_MAX: usize = 80;

/// All that a page shows.
#[derive(Clone, Debug, Serialize)]
pub struct PageData {
    /// A one-line summary.
    pub title: String,
    /// The command that replays the plan.
    pub repeat: String,
    /// Facts about the run: name and value.
    pub facts: Vec<(String, String)>,
    /// How the run ended, in a word.
    pub verdict: String,
    /// The violation.
    pub violation: Option<ShownViolation>,
    /// What each checker of histories finds.
    pub explanations: Vec<Explanation>,
    /// The end of the axis, in virtual microseconds.
    pub ends: u64,
    /// The stages and when they begin.
    pub stages: Vec<(u64, String)>,
    /// The machines.
    pub nodes: Vec<Node>,
    /// The faults.
    pub faults: Vec<FaultSpan>,
    /// The cut links, from each point in time.
    pub links: Vec<(u64, Vec<(u64, u64)>)>,
    /// The documents of the requests.
    pub documents: Vec<String>,
    /// All calls.
    pub calls: Vec<ShownCall>,
    /// The last events of the trace.
    pub last: Vec<String>,
    /// The flows, invariants and story of an application.
    pub application: Option<ShownApplication>,
}

/// The violation.
#[derive(Clone, Debug, Serialize)]
pub struct ShownViolation {
    /// The checker that found it.
    pub checker: String,
    /// The class of the violation.
    pub class: String,
    /// A description for humans.
    pub detail: String,
    /// When it happened.
    pub at: u64,
    /// True if `at` is the moment of a crash image that failed its audit later.
    pub of_image: bool,
    /// The calls involved, numbered in invocation order.
    pub calls: Vec<u64>,
}

/// A node's status from a point in time: role, term, known leader, voters.
pub type StatusChange = (u64, String, u64, Option<u64>, Vec<u64>);

/// A machine.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Node {
    /// Its number.
    pub number: u64,
    /// Its state changes, each with a time and a reason.
    pub states: Vec<(u64, State, String)>,
    /// Its status changes.
    pub statuses: Vec<StatusChange>,
    /// From when it serves which version of the schema.
    pub schemas: Vec<(u64, u32)>,
}

/// A fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FaultSpan {
    /// When it begins.
    pub from: u64,
    /// When it ends; equal to `from` if it is instantaneous.
    pub until: u64,
    /// Its kind.
    pub kind: String,
    /// A description of its details.
    pub words: String,
    /// The affected nodes.
    pub nodes: Vec<u64>,
}

/// A call.
#[derive(Clone, Debug, Serialize)]
pub struct ShownCall {
    /// Its number in invocation order.
    pub order: u64,
    /// Which client made it; 0 is the harness.
    pub client: u64,
    /// The node that was called; 0 when unknown.
    pub node: u64,
    /// What it does, in a word.
    pub kind: String,
    /// True when it writes.
    pub writes: bool,
    /// When it began.
    pub from: u64,
    /// When it ended, if it did.
    pub until: Option<u64>,
    /// How: done, refused, lost, open.
    pub end: &'static str,
    /// What was read or committed.
    pub version: Option<u64>,
    /// Its idempotency key.
    pub key: Option<String>,
    /// Its document, as an index into [`PageData::documents`].
    pub document: usize,
    /// Its variables.
    pub variables: String,
    /// The response.
    pub answer: String,
}

impl PageData {
    /// The page data of a run.
    pub fn new(
        plan: &Plan,
        report: &Report,
        (timeline, history): (&Timeline, &History),
        explanations: Vec<Explanation>,
        repeat: &str,
    ) -> PageData {
        let ends = end_of_time(report, timeline, history);
        let mut page_data = PageData {
            title: title(plan, report),
            repeat: repeat.to_owned(),
            facts: facts(plan, report),
            verdict: report.verdict.word().to_owned(),
            violation: violation(report, timeline, history, ends),
            explanations,
            ends,
            stages: Vec::new(),
            nodes: Vec::new(),
            faults: Vec::new(),
            links: Vec::new(),
            documents: Vec::new(),
            calls: Vec::new(),
            last: report.last.clone(),
            application: None,
        };
        page_data.add_timeline(timeline);
        page_data.add_messages(plan);
        page_data.add_calls(timeline, history);
        if let (Some(planned), Some(record)) = (&plan.application, &report.application) {
            page_data.add_application(planned, record, &report.verdict);
        }
        page_data
    }

    fn add_timeline(&mut self, timeline: &Timeline) {
        let mut nodes: BTreeMap<u64, Node> = BTreeMap::new();
        let mut node_of = |number: u64, act: &mut dyn FnMut(&mut Node)| {
            act(nodes.entry(number).or_insert_with(|| Node { number, ..Node::default() }));
        };
        // What comes after the end of the axis is another timeline: crash images.
        for event in timeline.events.iter().filter(|event| event.micros <= self.ends) {
            let at = event.micros;
            match &event.what {
                EventKind::Stage { name } => self.stages.push((at, name.clone())),
                EventKind::Machine { node, state, why } => {
                    node_of(*node, &mut |node| node.states.push((at, *state, why.clone())));
                }
                EventKind::Status { node, role, term, leader, voters } => {
                    node_of(*node, &mut |node| {
                        node.statuses.push((at, role.clone(), *term, *leader, voters.clone()));
                    });
                }
                EventKind::Schema { node, version } => node_of(*node, &mut |node| node.schemas.push((at, *version))),
                EventKind::Fault { what, leader, until } => {
                    let (kind, words) = describe::fault(what, *leader);
                    let nodes = describe::nodes(what, *leader);
                    self.faults.push(FaultSpan { from: at, until: *until, kind, words, nodes });
                }
                EventKind::Links { cut } => self.links.push((at, cut.clone())),
                EventKind::Image { .. } => {}
            }
        }
        self.nodes = nodes.into_values().collect();
        // Whatever is still going on when the cluster is healed ends then.
        let healed = self.stages.iter().find(|(_, name)| name == "healed").map(|(at, _)| *at);
        for fault in &mut self.faults {
            fault.until = fault.until.min(healed.unwrap_or(self.ends)).max(fault.from);
        }
    }

    /// Message faults last for the whole fault phase.
    fn add_messages(&mut self, plan: &Plan) {
        let Some(cluster) = &plan.cluster else { return };
        let Ok(Value::Object(messages)) = serde_json::to_value(cluster.messages) else { return };
        let rates = messages.iter().filter(|(name, _)| !name.ends_with("_max"));
        let rates = rates.filter_map(|(name, rate)| Some((name, rate.as_u64().filter(|rate| *rate > 0)?)));
        let words: Vec<String> = rates.map(|(name, rate)| format!("{rate} ‰ {}", name.replace('_', " "))).collect();
        let begun = self.stages.iter().find(|(_, name)| name == "disturbed").map(|(at, _)| *at);
        let (Some(from), false) = (begun, words.is_empty()) else { return };
        let healed = self.stages.iter().find(|(_, name)| name == "healed").map(|(at, _)| *at);
        let until = healed.unwrap_or(self.ends);
        self.faults.push(FaultSpan {
            from,
            until,
            kind: "messages".into(),
            words: words.join(", "),
            nodes: Vec::new(),
        });
    }

    fn add_calls(&mut self, timeline: &Timeline, history: &History) {
        for chars_max in TEXT_CHARS_MAX {
            let mut documents: BTreeMap<String, usize> = BTreeMap::new();
            let calls = history.calls.iter().enumerate().filter(|(_, call)| call.begun.micros <= self.ends);
            self.calls = calls
                .map(|(place, call)| {
                    let next = documents.len();
                    let document = *documents.entry(call.asked.document(&call.action).into_owned()).or_insert(next);
                    let node = timeline.nodes_of_calls.get(&place).copied().unwrap_or(0);
                    shown_call(call, (node, document), chars_max)
                })
                .collect();
            self.documents = vec![String::new(); documents.len()];
            for (document, place) in documents {
                self.documents[place] = document;
            }
            let bytes: usize = self.calls.iter().map(|call| call.variables.len() + call.answer.len() + 200).sum();
            if bytes <= CALLS_BYTES_MAX {
                break;
            }
        }
    }
}

fn title(plan: &Plan, report: &Report) -> String {
    let what = match &report.verdict {
        Verdict::Fail { violation } if Blame::of(&violation.checker) == Blame::Application => {
            return format!("{} {}", violation.checker, violation.class);
        }
        Verdict::Fail { violation } => format!("fails: {} ({})", violation.checker, violation.class),
        verdict => verdict.word().to_owned(),
    };
    format!("seed {} {what}", plan.seed)
}

fn facts(plan: &Plan, report: &Report) -> Vec<(String, String)> {
    let stats = &report.stats;
    let nodes = plan.cluster.as_ref().map_or(1, |cluster| cluster.nodes);
    let workload = match &plan.application {
        Some(application) => describe::count(application.flows.len() as u64, "flow"),
        None => plan.knobs.workload.word(),
    };
    let mut facts = vec![
        ("profile", plan.profile.word()),
        ("workload", workload),
        ("nodes", nodes.to_string()),
        ("clients", Size::of(plan).clients.to_string()),
        ("virtual time", describe::time(i64::try_from(report.virtual_ms * 1000).unwrap_or(i64::MAX))),
        ("answered", stats.acknowledged.to_string()),
        ("terms led", stats.terms.to_string()),
        ("partitions", stats.partitions.to_string()),
        ("kills", stats.kills.to_string()),
        ("power cuts", stats.power_cuts.to_string()),
        ("disk faults", stats.faults.to_string()),
        ("message faults", stats.messages.to_string()),
        ("trace", report.trace.clone()),
    ];
    if !plan.mutants.is_empty() {
        facts.push(("planted", plan.mutants.join(", ")));
    }
    facts.retain(|(_, value)| value != "0");
    facts.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

/// The axis ends with the last call of a client or the last stage before crash images are opened.
fn end_of_time(report: &Report, timeline: &Timeline, history: &History) -> u64 {
    let images = timeline.events.iter().find_map(|event| match &event.what {
        EventKind::Stage { name } if name == "crash images" => Some(event.micros),
        _ => None,
    });
    let last = timeline.events.last().map_or(0, |event| event.micros);
    let calls = history.calls.iter().filter_map(|call| call.ended.or(Some(call.begun))).map(|moment| moment.micros);
    images.unwrap_or_else(|| last.max(report.virtual_ms * 1000)).max(calls.max().unwrap_or(0)).max(1)
}

fn violation(report: &Report, timeline: &Timeline, history: &History, ends: u64) -> Option<ShownViolation> {
    let Verdict::Fail { violation } = &report.verdict else { return None };
    let image = timeline.events.iter().rev().find_map(|event| match event.what {
        EventKind::Image { stamp } => Some(stamp),
        _ => None,
    });
    let blamed = history.calls.iter().filter(|call| violation.about.contains(&call.begun.order));
    let blamed = blamed.filter_map(|call| call.ended.or(Some(call.begun))).map(|moment| moment.micros).max();
    let at = match (blamed, image) {
        (Some(at), _) => at,
        (None, Some(stamp)) => moment_of(stamp, history),
        (None, None) => ends,
    };
    Some(ShownViolation {
        checker: violation.checker.clone(),
        class: violation.class.clone(),
        detail: violation.detail.clone(),
        at: at.min(ends),
        of_image: blamed.is_none() && image.is_some(),
        calls: violation.about.clone(),
    })
}

/// The approximate time at which `stamp` operations had been recorded.
fn moment_of(stamp: u64, history: &History) -> u64 {
    let moments = history.calls.iter().flat_map(|call| [Some(call.begun), call.ended]).flatten();
    moments.filter(|moment| moment.stamp <= stamp).map(|moment| moment.micros).max().unwrap_or(0)
}

fn shown_call(call: &Call, (node, document): (u64, usize), chars_max: usize) -> ShownCall {
    let (end, version, answer) = match &call.end {
        End::Open => ("open", None, String::new()),
        End::Done { reply, version } => ("done", *version, shortened(&reply.data, chars_max)),
        End::Refused(reply) => {
            let errors = reply.errors.iter().map(|(code, message)| format!("{code}: {message}"));
            ("refused", reply.version, cut(&errors.collect::<Vec<_>>().join("\n"), chars_max.max(200)))
        }
        End::Lost(reason) => ("lost", None, cut(reason, chars_max.max(200))),
    };
    ShownCall {
        order: call.begun.order,
        client: call.client,
        node,
        kind: kind(call),
        writes: call.action.is_mutation(),
        from: call.begun.micros,
        until: call.ended.map(|ended| ended.micros),
        end,
        version,
        key: call.key.clone(),
        document,
        variables: shortened(&call.action.variables(), chars_max),
        answer,
    }
}

/// The variant name of a call's action or, for a task, of the task.
fn kind(call: &Call) -> String {
    let mut value = serde_json::to_value(&call.action).unwrap_or(Value::Null);
    if let Some(task) = value.get_mut("task") {
        value = task.take();
    }
    let name = match &value {
        Value::String(name) => name.as_str(),
        Value::Object(fields) => fields.keys().next().map_or("", String::as_str),
        _ => "",
    };
    name.replace('-', " ")
}

/// Formats JSON within `chars_max` characters, truncating long strings.
pub(super) fn shortened(value: &Value, chars_max: usize) -> String {
    fn cut_strings(value: &mut Value) {
        match value {
            Value::String(text) => *text = cut(text, STRING_CHARS_MAX),
            Value::Array(values) => values.iter_mut().for_each(cut_strings),
            Value::Object(fields) => fields.iter_mut().for_each(|(_, value)| cut_strings(value)),
            _ => {}
        }
    }
    let mut value = value.clone();
    cut_strings(&mut value);
    cut(&value.to_string(), chars_max)
}
