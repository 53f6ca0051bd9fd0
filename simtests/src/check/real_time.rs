//! Real-time order: each response must include the acknowledged writes that its consistency level requires.
//!
//! Strong reads and mutations must include all of them. This checker trusts the versions in responses.

use super::Violation;
use crate::history::{Call, End, History};
use crate::workload::notes::Task;
use std::collections::BTreeSet;
use vivarium_storage::runtime::sometimes;

/// The newest version acknowledged by each point in time, and the call that received it.
struct Acknowledged<'h> {
    by: Vec<(u64, u64, &'h Call)>,
}

impl<'h> Acknowledged<'h> {
    /// The versions acknowledged to these calls; `time` gives the end of a call.
    fn new(calls: impl Iterator<Item = (u64, u64, &'h Call)>) -> Acknowledged<'h> {
        let mut by: Vec<(u64, u64, &Call)> = calls.collect();
        by.sort_by_key(|(time, _, _)| *time);
        for at in 1..by.len() {
            let ((_, before, teller), (_, version, _)) = (by[at - 1], by[at]);
            if before >= version {
                (by[at].1, by[at].2) = (before, teller);
            }
        }
        Acknowledged { by }
    }

    /// What had been acknowledged before a time.
    fn before(&self, time: u64) -> Option<(u64, &'h Call)> {
        let next = self.by.partition_point(|(ended, _, _)| *ended < time);
        next.checked_sub(1).map(|last| (self.by[last].1, self.by[last].2))
    }
}

fn done(history: &History) -> impl Iterator<Item = (&Call, u64)> {
    history.calls.iter().filter_map(|call| match call.end {
        End::Done { version: Some(version), .. } => Some((call, version)),
        _ => None,
    })
}

/// Checks each response against the writes acknowledged before its invocation.
///
/// # Errors
/// A response that is staler than allowed.
pub fn check(history: &History) -> Result<(), Violation> {
    let ended = || done(history).filter_map(|(call, version)| Some((call.ended?, version, call)));
    let in_order = Acknowledged::new(ended().map(|(at, version, call)| (at.order, version, call)));
    let in_time = Acknowledged::new(ended().map(|(at, version, call)| (at.micros, version, call)));
    let writes = ended().filter(|(_, _, call)| call.key.is_some());
    let written = Acknowledged::new(writes.map(|(at, version, call)| (at.order, version, call)));
    let repetitions = repetitions(history);
    for (call, version) in done(history) {
        // A repetition returns the first answer, which may be older. A later page is read with the first one.
        if repetitions.contains(&call.begun.order) || call.action.pinned_at().is_some() {
            continue;
        }
        if let Some(Task::Recall(..)) = call.action.note_task() {
            continue;
        }
        let acknowledged = in_order.before(call.begun.order);
        if call.key.is_some() {
            not_before(call, version - 1, acknowledged)?;
        } else if call.asked.is_strong() {
            not_before(call, version, acknowledged)?;
        } else {
            if let Some(bound_ms) = call.asked.bound_ms {
                let long_before = call.begun.micros.saturating_sub(bound_ms * 1000);
                older_than_asked(call, version, in_time.before(long_before))?;
            }
            at_least(call, version)?;
            if written.before(call.begun.order).is_some_and(|(newest, _)| version < newest) {
                sometimes("a stale read misses an acknowledged write");
            }
        }
    }
    Ok(())
}

/// The indexes of calls that reuse an earlier key.
fn repetitions(history: &History) -> BTreeSet<u64> {
    let mut calls: Vec<&Call> = history.calls.iter().collect();
    calls.sort_by_key(|call| call.begun.order);
    let mut sent = BTreeSet::new();
    let mut again = BTreeSet::new();
    for call in calls {
        if call.key.as_deref().is_some_and(|key| !sent.insert(key)) {
            again.insert(call.begun.order);
        }
    }
    again
}

fn not_before(call: &Call, seen: u64, acknowledged: Option<(u64, &Call)>) -> Result<(), Violation> {
    let Some((acknowledged, teller)) = acknowledged.filter(|(acknowledged, _)| seen < *acknowledged) else {
        return Ok(());
    };
    let detail = format!("{:?} has seen {seen}, but {acknowledged} had been acknowledged before it began", call.action);
    Err(Violation::new("certificate", "stale", detail).about([teller, call]))
}

fn older_than_asked(call: &Call, version: u64, acknowledged: Option<(u64, &Call)>) -> Result<(), Violation> {
    let Some((acknowledged, teller)) = acknowledged.filter(|(acknowledged, _)| version < *acknowledged) else {
        return Ok(());
    };
    let bound_ms = call.asked.bound_ms.unwrap_or(0);
    let detail = format!(
        "{:?} was read at {version}, but {acknowledged} had been acknowledged {bound_ms} ms before it began",
        call.action
    );
    Err(Violation::new("certificate", "older-than-bound", detail).about([teller, call]))
}

fn at_least(call: &Call, version: u64) -> Result<(), Violation> {
    let Some(wanted) = call.asked.at_least.filter(|wanted| version < *wanted) else { return Ok(()) };
    let detail = format!("{:?} was read at {version}, and asked for {wanted} or newer", call.action);
    Err(Violation::new("certificate", "older-than-version", detail).about([call]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::{Action, ReadOptions, Reply};
    use serde_json::Value;

    /// A call of a client: its key, what it asks for, when it begins and ends in milliseconds, and its version.
    type Acknowledged = (Option<&'static str>, ReadOptions, [u64; 2], u64);

    fn class(calls: &[Acknowledged]) -> String {
        let mut history = History::default();
        for (key, asked, [begun, ended], version) in calls {
            let begun = history.moment(0, begun * 1000);
            let call = history.begin(1, key.map(str::to_owned), Action::CountItems, begun);
            history.calls[call].asked = *asked;
            let ended = history.moment(0, ended * 1000);
            let reply = Reply { data: Value::Null, errors: Vec::new(), version: Some(*version) };
            history.end(call, ended, End::Done { reply, version: Some(*version) });
        }
        check(&history).map_or_else(|violation| violation.class, |()| "pass".into())
    }

    fn asked(bound_ms: Option<u64>, at_least: Option<u64>) -> ReadOptions {
        ReadOptions { stale: true, bound_ms, at_least }
    }

    const STRONG: ReadOptions = ReadOptions { stale: false, bound_ms: None, at_least: None };

    /// The verdict on a read of version 10, 100 ms after 20 was acknowledged.
    fn late(read: ReadOptions) -> String {
        class(&[(Some("a"), STRONG, [0, 1], 10), (Some("b"), STRONG, [2, 100], 20), (None, read, [200, 300], 10)])
    }

    #[test]
    fn a_strong_read_misses_nothing() {
        assert_eq!(late(STRONG), "stale");
        assert_eq!(class(&[(Some("a"), STRONG, [0, 1], 10), (None, STRONG, [2, 3], 10)]), "pass");
        assert_eq!(class(&[(Some("a"), STRONG, [0, 1], 10), (Some("b"), STRONG, [2, 3], 10)]), "stale");
        assert_eq!(class(&[(None, asked(None, None), [0, 1], 10), (None, STRONG, [2, 3], 9)]), "stale");
        let again = [(Some("a"), STRONG, [0, 1], 10), (Some("b"), STRONG, [2, 3], 20), (Some("a"), STRONG, [4, 5], 10)];
        assert_eq!(class(&again), "pass", "a repetition is answered as the first one was");
    }

    #[test]
    fn a_stale_read_may_miss_what_it_did_not_ask_for() {
        assert_eq!(late(asked(None, None)), "pass");
    }

    #[test]
    fn a_bounded_read_misses_only_writes_within_its_bound() {
        assert_eq!(late(asked(Some(100), None)), "pass");
        assert_eq!(late(asked(Some(99), None)), "older-than-bound");
        assert_eq!(late(asked(Some(0), None)), "older-than-bound");
    }

    #[test]
    fn a_read_that_names_a_version_has_it() {
        assert_eq!(late(asked(None, Some(10))), "pass");
        assert_eq!(late(asked(None, Some(11))), "older-than-version");
        assert_eq!(late(asked(Some(5000), Some(10))), "pass");
        assert_eq!(late(asked(Some(5000), Some(11))), "older-than-version");
        assert_eq!(late(asked(Some(99), Some(10))), "older-than-bound");
    }
}
