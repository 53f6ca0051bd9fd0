//! The checker `stream`: each message holds exactly the changes between the token before it and its own, in commit order.
//!
//! A subscriber resumes from its last token, so all its messages together hold every change once.

use super::changes;
use super::evidence::{Evidence, Response};
use crate::check::Violation;
use crate::workload::notes::{Feed, Task};
use serde_json::Value;

pub(super) fn check(evidence: &Evidence<'_>) -> Result<(), Violation> {
    for response in &evidence.responses {
        let (viewer, filter, after) = match *response.task {
            Task::Message(viewer, Feed::Changes(filter), Some(after))
            | Task::Silence(viewer, Feed::Changes(filter), after) => (viewer, filter, after),
            // A stream without a token starts at some version during the call.
            Task::Message(viewer, Feed::Changes(filter), None) => {
                (viewer, filter, commit_of(&response.data["result"][0]).map_or(response.version, |first| first - 1))
            }
            _ => continue,
        };
        if response.version < after {
            return Err(response.violation("stream", "out-of-order", "the token went back"));
        }
        if response.task.past_version().is_some_and(|token| evidence.is_lost(token)) {
            return Err(response.violation(
                "stream",
                "lost-token-accepted",
                "a forced recovery discarded the token's commit",
            ));
        }
        let expected = changes::between(evidence.replay, (after, response.version), viewer, filter);
        compare(response, expected.into_iter().map(|(_, change)| change).collect())?;
    }
    for (call, task, token) in evidence.refusals().filter(|(_, task, _)| matches!(task, Task::Message(..))) {
        if !evidence.is_lost(token) && (evidence.has_right_clocks(call) || evidence.keeps_notes()) {
            let detail = format!("{task:?} has a token that must be kept, and ended as {:?}", call.end);
            return Err(Violation::new("stream", "token-refused", detail).about([call]));
        }
    }
    Ok(())
}

/// The order within one commit is unspecified.
fn compare(response: &Response<'_>, mut expected: Vec<Value>) -> Result<(), Violation> {
    let Value::Array(found) = response.result() else {
        return Err(response.violation("stream", "malformed-answer", &response.data.to_string()));
    };
    if !found.is_sorted_by_key(commit_of) {
        return Err(response.violation("stream", "out-of-order", "its commits do not ascend"));
    }
    for change in &found {
        let Some(at) = expected.iter().position(|other| other == change) else {
            expected.retain(|other| commit_of(other) == commit_of(change));
            let detail = format!("it has {change}; the changes due for that commit are {}", Value::Array(expected));
            return Err(response.violation("stream", "wrong-change", &detail));
        };
        expected.remove(at);
    }
    expected
        .first()
        .map_or(Ok(()), |change| Err(response.violation("stream", "missed-change", &format!("it lacks {change}"))))
}

fn commit_of(change: &Value) -> Option<u64> {
    change["commit"]["version"].as_str()?.parse().ok()
}
