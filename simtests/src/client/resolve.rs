//! Completes the planned steps that refer to earlier responses or to the time.

use crate::history::{Call, End, History};
use crate::workload::Action;
use crate::workload::notes::{Condition, Feed, Filter, Query, Task, Viewer, Write};
use serde_json::Value;
use vivarium_storage::runtime::Runtime;

/// A read or live result: its caller, query, root field and version.
type Read<'h> = (Viewer, Query, &'h Value, u64);

/// While there is nothing to refer to, a step becomes a plain read or write.
pub(super) fn resolve(action: &mut Action, history: &History) {
    let task = match action {
        Action::Access(task) => return task.resolve(history.grants().rev()),
        Action::Notes(task) => task,
        _ => return,
    };
    let mut reads = history.calls.iter().rev().filter_map(read);
    let write = |write: Option<Write>| Task::Write(vec![write.unwrap_or(Write::Probe(0))]);
    match *task {
        Task::RecallRecent(back, earlier) => {
            // Before the first write there may be no schema.
            let first = history.note_commits().next().unwrap_or(u64::MAX);
            let recalls = reads.filter(|(.., version)| *version > first).filter_map(|read| recall(read, earlier));
            *task = recalls.take(back + 1).last().unwrap_or(Task::Read(Viewer::Admin, Query::Notes(Filter::All)));
        }
        Task::RestoreRecent(back) => *task = write(reads.filter_map(restore).take(back + 1).last()),
        Task::SwapRecent(value) => *task = write(reads.find_map(|read| swap(read, value))),
        Task::Write(ref mut writes) => {
            if let [Write::Lease { since, .. }] = &mut writes[..] {
                *since = Runtime::seeded(0).now_micros();
            }
        }
        _ => {}
    }
}

fn read(call: &Call) -> Option<Read<'_>> {
    let End::Done { reply, version } = &call.end else { return None };
    let (Task::Read(viewer, query) | Task::Message(viewer, Feed::Live(query), _)) = call.action.note_task()? else {
        return None;
    };
    Some((*viewer, *query, &reply.data["result"], (*version)?))
}

fn recall((viewer, query, _, version): Read<'_>, earlier: u64) -> Option<Task> {
    let query = match query {
        // Users have no right to the past, and key-value pairs have none.
        _ if viewer.user().is_some() => return None,
        Query::Versions(_) | Query::Pair(_) | Query::Bucket(_) | Query::Page(_) | Query::LeasePairs => return None,
        Query::Leases => Query::CountLeases,
        other => other,
    };
    Some(Task::Recall(viewer, query, version - earlier))
}

fn restore((.., result, version): Read<'_>) -> Option<Write> {
    let notes = result["nodes"].as_array()?;
    let note = &notes[(version as usize).checked_rem(notes.len())?];
    Some(Write::Restore { id: note["id"].as_str()?.into(), serial: note["serial"].as_u64()?, version })
}

fn swap((_, query, result, _): Read<'_>, value: u64) -> Option<Write> {
    let Query::Pair(pair) = query else { return None };
    Some(Write::Put(pair, value, Condition::Version(result["version"].as_str()?.parse().ok()?)))
}
