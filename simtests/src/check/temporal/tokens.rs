//! The part of the checker `live` about tokens: a subscription shows nothing that was committed after its user was blocked
//! or its token had expired, it ends even if it is idle, and it does not end earlier.

use super::evidence::{Evidence, Response};
use crate::answer;
use crate::check::Violation;
use crate::history::{Call, End};
use crate::workload::notes::{Task, Viewer};
use std::collections::BTreeMap;
use vivarium_storage::runtime::sometimes;

/// The wall clock and virtual time are rounded separately.
const ROUNDING_MICROS: u64 = 10;
/// A healthy node ends an idle subscription within this time of its token's expiry.
const END_MICROS_MAX: u64 = 5_000_000;

pub(super) fn check(evidence: &Evidence<'_>) -> Result<(), Violation> {
    let blocks = Vec::from_iter(evidence.responses.iter().filter(|it| matches!(it.task, Task::Block(_))));
    let sent = first_sent(evidence);
    for response in &evidence.responses {
        let (Task::Message(viewer, ..) | Task::Silence(viewer, ..)) = *response.task else { continue };
        check_blocks(response, viewer, &blocks)?;
        if let Viewer::ExpiringUser { until_micros, .. } = viewer
            && has_steady_clocks(evidence, response.call)
        {
            check_expiry(response, until_micros, &sent)?;
        }
    }
    for call in &evidence.history.calls {
        if let (End::Refused(reply), Some(task)) = (&call.end, call.action.note_task())
            && answer::refuses_token(&call.action, reply)
        {
            check_end(evidence, call, task.viewer())?;
        }
    }
    Ok(())
}

fn check_blocks(response: &Response<'_>, viewer: Viewer, blocks: &[&Response<'_>]) -> Result<(), Violation> {
    let Some(user) = viewer.user() else { return Ok(()) };
    for block in blocks.iter().filter(|block| *block.task == Task::Block(user)) {
        if let Some(blocked) = block.data.as_u64().filter(|blocked| *blocked <= response.version) {
            let detail = format!("its user was blocked by version {blocked}");
            return Err(response.violation("live", "outlives-block", &detail).about([block.call, response.call]));
        }
    }
    Ok(())
}

fn check_expiry(response: &Response<'_>, until_micros: u64, sent: &BTreeMap<u64, u64>) -> Result<(), Violation> {
    let detail = if let Task::Silence(..) = response.task {
        let is_overdue = response.call.begun.micros > until_micros + END_MICROS_MAX;
        is_overdue.then(|| format!("it is still open at {} microseconds", response.call.begun.micros))
    } else {
        let late = sent.range(..=response.version).find(|(_, sent)| **sent > until_micros + ROUNDING_MICROS);
        late.map(|(version, sent)| format!("it includes commit {version}, which was first sent at {sent} microseconds"))
    };
    detail.map_or(Ok(()), |detail| Err(response.violation("live", "outlives-token", &detail)))
}

fn check_end(evidence: &Evidence<'_>, call: &Call, viewer: Viewer) -> Result<(), Violation> {
    let ended = call.ended.expect("a refused call has ended");
    if let Viewer::ExpiringUser { until_micros, .. } = viewer
        && (ended.micros + ROUNDING_MICROS >= until_micros || !has_steady_clocks(evidence, call))
    {
        sometimes("an expired token ends a subscription");
        return Ok(());
    }
    let block = viewer.user().map(Task::Block);
    let mut earlier = evidence.history.calls.iter().filter(|other| other.begun.order < ended.order);
    if earlier.any(|other| other.action.note_task() == block.as_ref()) {
        sometimes("the subscription of a blocked user ends");
        return Ok(());
    }
    let detail = format!("{viewer:?} has a valid token and is not blocked, and got {:?}", call.end);
    Err(Violation::new("live", "wrongly-ended", detail).about([call]))
}

/// For the version of each mutation, when its first attempt was sent. It cannot have been committed earlier.
fn first_sent(evidence: &Evidence<'_>) -> BTreeMap<u64, u64> {
    let mut by_key = BTreeMap::new();
    let mut by_version = BTreeMap::new();
    for call in &evidence.history.calls {
        let Some(key) = &call.key else { continue };
        let sent = *by_key.entry(key).or_insert(call.begun.micros);
        by_version.extend(call.version().map(|version| (version, sent)));
    }
    by_version
}

/// Whether the time of every node has kept pace with virtual time.
fn has_steady_clocks(evidence: &Evidence<'_>, call: &Call) -> bool {
    evidence.has_right_clocks(call) && evidence.lag_micros_max == 0
}
