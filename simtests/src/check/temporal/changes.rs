//! The changes between the model's states, by the table of kinds in docs/guide/live.md.

use crate::check::certificate::Replay;
use crate::check::note_model::NoteState;
use crate::workload::notes::{Filter, Note, Viewer};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// The changes of the commits in `(after, through]`, oldest first, each with its note's serial.
pub(super) fn between(
    replay: &Replay,
    (after, through): (u64, u64),
    viewer: Viewer,
    filter: Filter,
) -> Vec<(u64, Value)> {
    let mut changes = Vec::new();
    for version in replay.versions().filter(|version| after < *version && *version <= through) {
        let states = [version - 1, version].map(|version| &replay.at(version).notes);
        let serials: BTreeSet<u64> =
            states.iter().flat_map(|state| state.notes.values()).map(|note| note.serial).collect();
        for serial in serials {
            if let Some(mut change) = change(states, serial, viewer, filter) {
                change["commit"] = json!({ "version": version.to_string() });
                changes.push((serial, change));
            }
        }
    }
    changes
}

fn change([before, after]: [&NoteState; 2], serial: u64, viewer: Viewer, filter: Filter) -> Option<Value> {
    let matches = |state: &NoteState| state.record(serial).map(|note| state.matches(filter, note));
    // The write of a folder can move its notes into or out of a filter.
    if before.record(serial) == after.record(serial) && matches(before) == matches(after) {
        return None;
    }
    let [old, new] = [before, after].map(|state| state.record(serial).filter(|note| state.shows(viewer, note)));
    let kind = match (old.map(|note| before.matches(filter, note)), new.map(|note| after.matches(filter, note))) {
        (None, Some(true)) => "CREATED",
        (Some(false), Some(true)) => "ENTERED",
        (Some(true), Some(true)) => "UPDATED",
        (Some(true), Some(false)) => "LEFT",
        (Some(true), None) => "DELETED",
        _ => return None,
    };
    let is_hidden = new.is_none() && after.record(serial).is_some();
    Some(json!({
        "kind": kind,
        "changedFields": old.zip(new).map(changed_fields).unwrap_or_default(),
        "note": new.map(|note| after.show(note)),
        "previous": old.filter(|_| !is_hidden).map(|note| before.show(note)),
    }))
}

fn changed_fields((old, new): (&Note, &Note)) -> Vec<&'static str> {
    let (old, new) = (json!(old), json!(new));
    ["stamp", "topic", "rank", "folder"].into_iter().filter(|name| old[name] != new[name]).collect()
}
