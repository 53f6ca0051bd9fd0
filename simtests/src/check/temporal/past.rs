//! The checker `past`: `@asOf` repeats what was answered at that version, under today's rules; a record's history is complete;
//! and a version is refused only when it need not be kept.

use super::changes;
use super::evidence::{Evidence, Response};
use crate::check::Violation;
use crate::check::note_model::NoteState;
use crate::history::Call;
use crate::workload::notes::{Filter, Note, Query, Task, Viewer};
use serde_json::Value;

pub(super) fn check(evidence: &Evidence<'_>) -> Result<(), Violation> {
    for response in &evidence.responses {
        match *response.task {
            Task::Recall(.., version) if version != response.version => {
                return Err(response.violation("past", "wrong-version", "it was read at another version"));
            }
            Task::Recall(viewer, query, _) => check_recall(evidence, response, viewer, query)?,
            Task::Read(_, Query::Versions(number)) => check_versions(evidence, response, number)?,
            _ => {}
        }
    }
    for (call, task, version) in evidence.refusals().filter(|(_, task, _)| !matches!(task, Task::Message(..))) {
        let has_history =
            evidence.keeps_notes() && !matches!(task, Task::Recall(_, Query::Users | Query::CountLeases, _));
        // Clients also ask for the version just before one that they know.
        let is_lost = evidence.is_lost(version) && evidence.is_lost(version + 1);
        if !is_lost && (has_history || evidence.has_right_clocks(call)) {
            let detail = format!("{task:?} needs a version that must be kept, and ended as {:?}", call.end);
            return Err(Violation::new("past", "version-refused", detail).about([call]));
        }
    }
    Ok(())
}

fn check_recall(
    evidence: &Evidence<'_>,
    response: &Response<'_>,
    viewer: Viewer,
    query: Query,
) -> Result<(), Violation> {
    let (then, found) = (evidence.at(response.version), response.result());
    if viewer != Viewer::Admin {
        let is_earlier = |call: &Call| call.ended.is_some_and(|ended| ended.order < response.call.begun.order);
        let least = evidence.history.acknowledged(is_earlier).unwrap_or(0);
        let expected = |newest: &NoteState| permitted(then, newest, viewer).read(viewer, query).unwrap_or_default();
        if evidence.replay.between(least, u64::MAX).any(|newest| expected(&newest.notes) == found) {
            return Ok(());
        }
        let detail = format!("it is {found}; when the call began, the rules allowed {}", expected(evidence.at(least)));
        return Err(response.violation("past", "wrong-rights", &detail));
    }
    if let Some(expected) = then.read(viewer, query).filter(|expected| *expected != found) {
        return Err(response.violation("past", "wrong-result", &format!("it is {found}; it should be {expected}")));
    }
    // This also covers ids and the schema of that time, which the model does not know.
    let is_original =
        |other: &&Response<'_>| other.version == response.version && *other.task == Task::Read(viewer, query);
    match evidence.responses.iter().filter(is_original).find(|original| original.data != response.data) {
        Some(original) if !query.reads_leases() => Err(response.violation(
            "past",
            "changed-answer",
            &format!("it is {}; it was {}", response.data, original.data),
        )),
        _ => Ok(()),
    }
}

/// An old state with the notes whose old and newest versions both pass the rules for `READ` and `HISTORY`.
fn permitted(then: &NoteState, newest: &NoteState, viewer: Viewer) -> NoteState {
    let passes = |note: &Note| newest.shows(viewer, note) && note.rank >= 1;
    let mut state = then.clone();
    state.notes.retain(|_, note| passes(note) && newest.record(note.serial).is_some_and(passes));
    state
}

fn check_versions(evidence: &Evidence<'_>, response: &Response<'_>, number: u64) -> Result<(), Violation> {
    let holder = evidence.at(response.version).notes.get(&number).map(|note| note.serial);
    let all = changes::between(evidence.replay, (0, response.version), Viewer::Admin, Filter::All).into_iter().rev();
    let expected: Value = all.filter(|(serial, _)| Some(*serial) == holder).map(|(_, change)| change).collect();
    let found = response.result();
    if found == expected {
        return Ok(());
    }
    Err(response.violation("past", "wrong-history", &format!("it is {found}; it should be {expected}")))
}
