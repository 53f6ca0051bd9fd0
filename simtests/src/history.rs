//! Every call of a run: its request, timing and outcome. This is the checkers' only external view.
//!
//! A call ends once. One that was cut off ends as lost: it may or may not have been applied.

use crate::workload::access::{self, Grant};
use crate::workload::{Action, Freshness, ReadOptions, Reply, Step};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A point in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Moment {
    /// Operations recorded so far, on all disks.
    pub stamp: u64,
    /// The order of all begins and ends.
    pub order: u64,
    /// Virtual microseconds.
    pub micros: u64,
}

/// How a call ended.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum End {
    /// Not yet.
    Open,
    /// Succeeded, with a response that has no errors.
    Done {
        /// Its `data`.
        reply: Reply,
        /// The version that was read or committed; absent if the run discards versions.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        version: Option<u64>,
    },
    /// Definitely not applied.
    Refused(Reply),
    /// The outcome is unknown.
    Lost(String),
}

impl End {
    fn without_version(self) -> End {
        match self {
            End::Done { reply, .. } => End::Done { reply: Reply { version: None, ..reply }, version: None },
            other => other,
        }
    }
}

/// One call.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Call {
    /// Which client; 0 is the harness itself.
    pub client: u64,
    /// The idempotency key of a mutation.
    pub key: Option<String>,
    /// The requested freshness.
    #[serde(default, skip_serializing_if = "ReadOptions::is_silent")]
    pub asked: ReadOptions,
    /// The request.
    pub action: Action,
    /// When it was sent.
    pub begun: Moment,
    /// When it ended.
    pub ended: Option<Moment>,
    /// How it ended.
    pub end: End,
}

impl Call {
    /// The version that it read or committed.
    pub fn version(&self) -> Option<u64> {
        if let End::Done { version, .. } = self.end { version } else { None }
    }

    /// The grant that it was issued, if any.
    pub fn issued_grant(&self) -> Option<Grant> {
        match (&self.action, &self.end) {
            (Action::Access(access::Task::Issue(_)), End::Done { reply, .. }) => Grant::deserialize(&reply.data).ok(),
            _ => None,
        }
    }
}

/// All calls of a run, in the order in which they were begun. A subscription's message is added when it arrives.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// The calls.
    pub calls: Vec<Call>,
    order: u64,
    forgets_versions: bool,
}

/// What must be true of a database that was opened after a crash.
#[derive(Clone, Debug, Default)]
pub struct Expectations {
    /// The mutations that were answered before the generation ended, by version.
    pub committed: BTreeMap<u64, (String, Action)>,
    /// The newest version acknowledged to any client.
    pub acknowledged: u64,
    /// Mutations that were sent and not answered: each may be fully applied or absent.
    pub open: Vec<(String, Action)>,
    /// If some calls have no versions: all calls as of that moment. In a black box, only `open` of the fields above applies.
    pub past: Option<Box<History>>,
}

impl Expectations {
    /// True when anything was answered.
    pub fn has_answers(&self) -> bool {
        let is_done = |call: &Call| matches!(call.end, End::Done { .. });
        self.acknowledged > 0 || self.past.as_ref().is_some_and(|past| past.calls.iter().any(is_done))
    }
}

impl History {
    /// The next position in the order of begins and ends.
    pub fn moment(&mut self, stamp: u64, micros: u64) -> Moment {
        self.order += 1;
        Moment { stamp, order: self.order, micros }
    }

    /// Notes that a call begins.
    pub fn begin(&mut self, client: u64, key: Option<String>, action: Action, begun: Moment) -> usize {
        self.calls.push(Call {
            client,
            key,
            asked: ReadOptions::default(),
            action,
            begun,
            ended: None,
            end: End::Open,
        });
        self.calls.len() - 1
    }

    /// Begins a client's step, whose freshness depends on what was acknowledged so far. Also returns the call's number.
    pub fn take(&mut self, client: u64, step: &Step, begun: Moment) -> (usize, ReadOptions) {
        let asked = self.read_options(step.freshness, client);
        let call = self.begin(client, step.key.clone(), step.action.clone(), begun);
        self.calls[call].asked = asked;
        (call, asked)
    }

    /// The request options of a client's read that begins now.
    pub(crate) fn read_options(&self, freshness: Freshness, client: u64) -> ReadOptions {
        let own = || self.acknowledged(|call| call.client == client);
        let (bound_ms, at_least) = match freshness {
            Freshness::Newest => return ReadOptions::default(),
            Freshness::Any => (None, None),
            Freshness::Within(bound_ms) => (Some(bound_ms), None),
            Freshness::Own => (None, own()),
            Freshness::Heard => (None, self.acknowledged(|_| true)),
            Freshness::OwnWithin(bound_ms) => (Some(bound_ms), own()),
        };
        ReadOptions { stale: true, bound_ms, at_least }
    }

    /// The versions of the acknowledged mutations of the workloads over notes, in the order of their calls.
    pub fn note_commits(&self) -> impl Iterator<Item = u64> {
        self.calls
            .iter()
            .filter(|call| call.key.is_some() && call.action.note_task().is_some())
            .filter_map(Call::version)
    }

    /// The grants that were issued, oldest first.
    pub fn grants(&self) -> impl DoubleEndedIterator<Item = Grant> {
        self.calls.iter().filter_map(Call::issued_grant)
    }

    /// The newest version acknowledged to these calls.
    pub fn acknowledged(&self, which: impl Fn(&Call) -> bool) -> Option<u64> {
        self.calls.iter().filter(|call| which(call)).filter_map(Call::version).max()
    }

    /// Notes how a call ended.
    pub fn end(&mut self, call: usize, ended: Moment, end: End) {
        let call = &mut self.calls[call];
        assert!(call.ended.is_none(), "a call ends once");
        call.ended = Some(ended);
        call.end = if self.forgets_versions || !call.action.has_version() { end.without_version() } else { end };
    }

    /// From now on only what a client sees is recorded, without the versions that the product reports.
    pub fn forget_versions(&mut self) {
        self.forgets_versions = true;
    }

    /// True if versions were discarded, so checkers that trust them cannot run.
    pub fn is_black_box(&self) -> bool {
        self.forgets_versions
    }

    /// The calls as lines of JSON.
    pub fn print(&self) -> String {
        let line = |call| serde_json::to_string(call).expect("a call is plain data") + "\n";
        self.calls.iter().map(line).collect()
    }

    /// Reads what [`History::print`] wrote.
    ///
    /// # Errors
    /// The first line that is not a valid call.
    pub fn parse(text: &str) -> Result<History, String> {
        let mut history = History::default();
        for (number, line) in text.lines().enumerate() {
            let call = serde_json::from_str(line).map_err(|error| format!("line {}: {error}", number + 1))?;
            history.calls.push(call);
        }
        let last = |call: &Call| call.ended.unwrap_or(call.begun).order;
        history.order = history.calls.iter().map(last).max().unwrap_or(0);
        let names_none = |call: &Call| call.action.has_version() && matches!(call.end, End::Done { version: None, .. });
        history.forgets_versions = history.calls.iter().any(names_none);
        Ok(history)
    }

    /// Answered calls.
    pub fn answered(&self) -> u64 {
        self.calls.iter().filter(|call| matches!(call.end, End::Done { .. }) && call.client > 0).count() as u64
    }

    /// Counts calls by kind of operation and outcome, ignoring values.
    pub fn kinds(&self) -> BTreeMap<String, u64> {
        let mut kinds = BTreeMap::new();
        for call in self.calls.iter().filter(|call| call.client > 0) {
            let ended = match &call.end {
                End::Done { .. } => "done",
                End::Refused(reply) => reply.errors.first().map_or("refused", |(code, _)| code),
                End::Lost(_) | End::Open => "lost",
            };
            *kinds.entry(format!("{}: {ended}", call.action.kind())).or_default() += 1;
        }
        kinds
    }

    /// Revokes the responses of permanently lost nodes: all that are newer than `kept`, and rejections that may depend
    /// on those. These calls then have an unknown outcome, like any unanswered call.
    pub fn give_up_after(&mut self, kept: u64) -> u64 {
        // A response without a version may be newer.
        let is_newer = |version: Option<u64>| version.is_none_or(|version| version > kept);
        let newer = |call: &&Call| matches!(call.end, End::Done { version, .. } if is_newer(version));
        let since = self.calls.iter().filter(newer).map(|call| call.begun.order).min();
        let Some(since) = since else { return 0 };
        let mut given_up = 0;
        for call in &mut self.calls {
            let rests_on_lost = match call.end {
                End::Done { version, .. } => is_newer(version),
                End::Refused(_) => call.ended.is_some_and(|ended| ended.order > since),
                End::Open | End::Lost(_) => false,
            };
            if rests_on_lost {
                given_up += u64::from(call.key.is_some() && matches!(call.end, End::Done { .. }));
                call.end = End::Lost("only the lost majority knew it".to_owned());
            }
        }
        given_up
    }

    /// What must be true of disks that lost everything after a moment, see [`crate::simfs::interpose::stamp`].
    pub fn known(&self, stamp: u64) -> Expectations {
        let lacks_versions = self.is_black_box() || self.calls.iter().any(|call| !call.action.has_version());
        let mut known =
            Expectations { past: lacks_versions.then(|| Box::new(self.until(stamp))), ..Expectations::default() };
        let mut open = BTreeMap::new();
        let mut done = BTreeSet::new();
        for call in self.calls.iter().filter(|call| call.begun.stamp <= stamp) {
            // What ended later was still open then.
            let ended = call.ended.filter(|ended| ended.stamp <= stamp);
            match (&call.end, ended, &call.key) {
                (End::Done { version, .. }, Some(_), key) => {
                    known.acknowledged = known.acknowledged.max(version.unwrap_or(0));
                    if let Some(key) = key {
                        open.remove(key);
                        done.insert(key);
                        if let Some(version) = version {
                            known.committed.insert(*version, (key.clone(), call.action.clone()));
                        }
                    }
                }
                // The harness retries after a restart, when no other attempt can still be in flight.
                (End::Refused(_), Some(_), Some(key)) if call.client == 0 => {
                    open.remove(key);
                }
                (End::Refused(_), Some(_), Some(_)) => {}
                (_, _, Some(key)) => {
                    if !done.contains(key) {
                        open.insert(key.clone(), call.action.clone());
                    }
                }
                (_, _, None) => {}
            }
        }
        known.open = open.into_iter().collect();
        known
    }

    /// The calls as of a moment: those that ended later count as open.
    fn until(&self, stamp: u64) -> History {
        let begun = self.calls.iter().filter(|call| call.begun.stamp <= stamp);
        let as_then = |call: &Call| match call.ended.filter(|ended| ended.stamp <= stamp) {
            Some(_) => call.clone(),
            None => Call { ended: None, end: End::Open, ..call.clone() },
        };
        History { calls: begun.map(as_then).collect(), order: self.order, forgets_versions: self.forgets_versions }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::task::Task;

    fn added(history: &mut History, (value, begun, ended): (u64, u64, Option<u64>)) {
        let begun = history.moment(begun, 0);
        let call = history.begin(1, Some(format!("k{value}")), Action::Task(Task::AddMember { value }), begun);
        if let Some(ended) = ended {
            let ended = history.moment(ended, 0);
            let reply = Reply { data: serde_json::Value::Null, errors: Vec::new(), version: Some(7) };
            history.end(call, ended, End::Done { reply, version: Some(7) });
        }
    }

    #[test]
    fn a_history_that_forgot_its_versions_is_known_as_one_when_it_is_read_again() {
        let mut history = History::default();
        added(&mut history, (1, 1, Some(2)));
        assert!(!History::parse(&history.print()).unwrap().is_black_box());
        let mut history = History::default();
        history.forget_versions();
        added(&mut history, (1, 1, Some(2)));
        assert!(!history.print().contains("version\":7"), "{}", history.print());
        let mut read = History::parse(&history.print()).unwrap();
        assert!(read.is_black_box());
        assert_eq!(read.moment(0, 0).order, 3, "what comes is later than what was read");
    }

    #[test]
    fn a_crash_leaves_the_calls_as_they_stood() {
        let mut history = History::default();
        history.forget_versions();
        added(&mut history, (1, 1, Some(2)));
        added(&mut history, (2, 3, Some(9)));
        added(&mut history, (3, 4, None));
        added(&mut history, (4, 6, Some(7)));
        let known = history.known(5);
        assert_eq!(known.open.iter().map(|(key, _)| key.as_str()).collect::<Vec<_>>(), ["k2", "k3"]);
        assert!(known.has_answers() && known.acknowledged == 0 && known.committed.is_empty());
        let past = known.past.expect("versions are forgotten");
        let ends: Vec<bool> = past.calls.iter().map(|call| call.ended.is_some()).collect();
        assert_eq!(ends, [true, false, false]);
        assert!(!history.known(0).has_answers());
    }

    #[test]
    fn only_commits_of_the_lost_majority_are_given_up() {
        let mut history = History::default();
        let action = || Action::CreateBox { tag: "b".into(), room: "RED".into(), shelf: 1 };
        let reply = || Reply { data: serde_json::Value::Null, errors: Vec::new(), version: None };
        let ends = [
            End::Done { reply: reply(), version: Some(10) },
            End::Refused(reply()),
            End::Done { reply: reply(), version: Some(20) },
            End::Refused(reply()),
            End::Lost("no answer".into()),
        ];
        for (nth, end) in ends.into_iter().enumerate() {
            let begun = history.moment(0, 0);
            let call = history.begin(1, Some(nth.to_string()), action(), begun);
            let ended = history.moment(0, 0);
            history.end(call, ended, end);
        }
        assert_eq!(history.give_up_after(20), 0, "all of it is kept");
        assert_eq!(history.give_up_after(15), 1);
        let lost: Vec<bool> = history.calls.iter().map(|call| matches!(call.end, End::Lost(_))).collect();
        assert_eq!(lost, [false, false, true, true, true]);
        assert_eq!(history.known(0).acknowledged, 10);
    }
}
