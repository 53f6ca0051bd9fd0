//! The timeline of a run, for reports: machine states, leaders, faults, and the node of each call.
//!
//! It is separate from the trace and not part of its hash, and is recorded only on request.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// The most events kept for one run: far more than a readable report has.
const EVENTS_MAX: usize = 200_000;

/// All that was kept of a run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Timeline {
    /// In the order of time.
    pub events: Vec<TimelineEvent>,
    /// The node that each call went to, by the call's index in the history.
    pub nodes_of_calls: BTreeMap<usize, u64>,
}

/// Something that happened.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TimelineEvent {
    /// Virtual microseconds since the run began.
    pub micros: u64,
    /// What.
    #[serde(flatten)]
    pub what: EventKind,
}

/// What happened.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "event")]
pub enum EventKind {
    /// The next stage of the run begins.
    Stage {
        /// Which.
        name: String,
    },
    /// A machine changes state.
    Machine {
        /// Its number, from 1.
        node: u64,
        /// The state.
        state: State,
        /// The reason, if any.
        why: String,
    },
    /// A node's status changed.
    Status {
        /// Its number.
        node: u64,
        /// Its role.
        role: String,
        /// Its term.
        term: u64,
        /// The leader that it knows.
        leader: Option<u64>,
        /// The voters that it knows.
        voters: Vec<u64>,
    },
    /// A node serves another version of the schema.
    Schema {
        /// Its number.
        node: u64,
        /// The version.
        version: u32,
    },
    /// A fault.
    Fault {
        /// The fault as the plan specifies it.
        what: Value,
        /// The leader at that time, which the target may refer to.
        leader: Option<u64>,
        /// When it ends by itself; equal to its start time if it is instantaneous.
        until: u64,
    },
    /// The set of cut links changes.
    Links {
        /// From node to node, one way.
        cut: Vec<(u64, u64)>,
    },
    /// The crash images of an earlier moment are opened and audited.
    Image {
        /// The moment, as operations recorded so far.
        stamp: u64,
    },
}

/// The state of a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum State {
    /// Its node opens.
    Opening,
    /// Its node serves.
    Up,
    /// Its node closes cleanly.
    Closing,
    /// It has no node.
    Down,
    /// Its node is paused.
    Paused,
}

/// A recording in progress, with each node's last state so that only changes are stored.
#[derive(Default)]
struct Recorder {
    timeline: Timeline,
    last: BTreeMap<(u64, &'static str), EventKind>,
    /// What machines did before they were paused.
    paused: BTreeMap<u64, EventKind>,
}

static RECORDER: Mutex<Option<Recorder>> = Mutex::new(None);

/// Begins a record.
pub fn begin() {
    *RECORDER.lock().unwrap_or_else(PoisonError::into_inner) = Some(Recorder::default());
}

/// Ends the record, if one was begun.
pub fn end() -> Option<Timeline> {
    RECORDER.lock().unwrap_or_else(PoisonError::into_inner).take().map(|recorder| recorder.timeline)
}

fn with(act: impl FnOnce(&mut Recorder)) {
    if let Some(recorder) = RECORDER.lock().unwrap_or_else(PoisonError::into_inner).as_mut() {
        act(recorder);
    }
}

fn add(what: EventKind) {
    let micros = crate::trace::micros();
    with(|recorder| recorder.add(TimelineEvent { micros, what }));
}

impl Recorder {
    fn add(&mut self, event: TimelineEvent) {
        if self.timeline.events.len() < EVENTS_MAX {
            self.timeline.events.push(event);
        }
    }

    /// Adds an event about a node, unless it equals the previous one.
    fn change(&mut self, (node, aspect): (u64, &'static str), event: TimelineEvent) {
        if self.last.get(&(node, aspect)) != Some(&event.what) {
            self.last.insert((node, aspect), event.what.clone());
            self.add(event);
        }
    }
}

fn change(node: u64, aspect: &'static str, what: EventKind) {
    let micros = crate::trace::micros();
    // Crash images are opened by machines without a number.
    if node > 0 {
        with(|recorder| recorder.change((node, aspect), TimelineEvent { micros, what }));
    }
}

/// Notes that the next stage of the run begins.
pub fn stage(name: &str) {
    add(EventKind::Stage { name: name.to_owned() });
}

/// Notes what a machine does from now on.
pub fn machine(node: u64, state: State, why: &str) {
    change(node, "machine", EventKind::Machine { node, state, why: why.to_owned() });
}

/// Notes that a machine is paused.
pub fn pause(node: u64) {
    with(|recorder| {
        if let Some(before) = recorder.last.get(&(node, "machine")).cloned() {
            recorder.paused.insert(node, before);
        }
    });
    machine(node, State::Paused, "");
}

/// Records that a machine returns to its state before the pause.
pub fn resume(node: u64) {
    let micros = crate::trace::micros();
    with(|recorder| {
        if let Some(what) = recorder.paused.remove(&node) {
            recorder.change((node, "machine"), TimelineEvent { micros, what });
        }
    });
}

/// Records a node's status.
pub fn status(node: u64, (role, term): (&str, u64), leader: Option<u64>, voters: &[u64]) {
    let what = EventKind::Status { node, role: role.to_owned(), term, leader, voters: voters.to_vec() };
    change(node, "standing", what);
}

/// Notes which version of the schema a node serves.
pub fn schema(node: u64, version: u32) {
    change(node, "schema", EventKind::Schema { node, version });
}

/// Records a fault that lasts `lasts_micros` virtual microseconds, while the machine at index `leader` leads.
pub fn fault(what: &impl Serialize, leader: Option<usize>, lasts_micros: u64) {
    let until = crate::trace::micros().saturating_add(lasts_micros);
    let leader = leader.map(|place| place as u64 + 1);
    add(EventKind::Fault { what: serde_json::to_value(what).unwrap_or(Value::Null), leader, until });
}

/// Records all links that are cut from now on, by machine index.
pub fn links(cut: impl IntoIterator<Item = (usize, usize)>) {
    let cut = cut.into_iter().map(|(from, to)| (from as u64 + 1, to as u64 + 1)).collect();
    add(EventKind::Links { cut });
}

/// Notes that what the disks held at an earlier moment is opened next.
pub fn image(stamp: u64) {
    add(EventKind::Image { stamp });
}

/// Notes through which node a call goes.
pub fn call_routed(call: usize, node: u64) {
    with(|recorder| {
        recorder.timeline.nodes_of_calls.insert(call, node);
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changes_are_recorded_and_only_on_request() {
        machine(1, State::Up, "");
        assert_eq!(end(), None, "it was not requested");
        begin();
        machine(1, State::Up, "");
        machine(1, State::Up, "");
        machine(2, State::Up, "");
        machine(0, State::Up, "a crash image");
        status(1, ("leader", 3), Some(1), &[1, 2]);
        status(1, ("leader", 3), Some(1), &[1, 2]);
        status(1, ("follower", 4), None, &[1, 2]);
        fault(&serde_json::json!({ "crash": { "target": "leader" } }), Some(0), 500);
        links([(0, 1)]);
        pause(2);
        resume(2);
        call_routed(0, 2);
        let timeline = end().unwrap();
        assert_eq!(timeline.events.len(), 8);
        assert_eq!(timeline.events[5].what, EventKind::Links { cut: vec![(1, 2)] });
        assert_eq!(timeline.nodes_of_calls[&0], 2);
        let state = |what| EventKind::Machine { node: 2, state: what, why: String::new() };
        assert_eq!(timeline.events[6].what, state(State::Paused));
        assert_eq!(timeline.events[7].what, state(State::Up));
        let line = serde_json::to_string(&timeline.events[0]).unwrap();
        assert_eq!(line, r#"{"micros":0,"event":"machine","node":1,"state":"up","why":""}"#);
        assert_eq!(serde_json::from_str::<Timeline>(&serde_json::to_string(&timeline).unwrap()).unwrap(), timeline);
    }
}
