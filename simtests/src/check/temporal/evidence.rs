//! A history and its replay, arranged for these checkers.

use crate::answer;
use crate::check::Violation;
use crate::check::certificate::Replay;
use crate::check::note_model::{NoteState, comparable};
use crate::history::{Call, End, History};
use crate::workload::notes::Task;
use serde_json::Value;

/// The longest trip of a message in the profile `clocks`.
const TRIP_MICROS_MAX: u64 = 10_000;

pub(super) struct Evidence<'h> {
    pub(super) history: &'h History,
    pub(super) replay: &'h Replay,
    pub(super) responses: Vec<Response<'h>>,
    /// The position in the call order from which clocks may be far off.
    clocks_jump_at: u64,
    /// How far the time of a node may be behind. Only that of an outvoted one is.
    pub(super) lag_micros_max: u64,
}

/// A successful call.
pub(super) struct Response<'h> {
    pub(super) call: &'h Call,
    pub(super) task: &'h Task,
    pub(super) data: &'h Value,
    pub(super) version: u64,
}

impl<'h> Evidence<'h> {
    pub(super) fn new(history: &'h History, replay: &'h Replay) -> Evidence<'h> {
        let response = |call: &'h Call| {
            let End::Done { reply, version } = &call.end else { return None };
            Some(Response { call, task: call.action.note_task()?, data: &reply.data, version: (*version)? })
        };
        let jump = history.calls.iter().find(|call| call.action.note_task() == Some(&Task::ClocksJump));
        let responses = history.calls.iter().filter_map(response).collect();
        let is_outvoted = history.calls.iter().any(|call| call.action.note_task() == Some(&Task::ClockIsOutvoted));
        let lag_micros_max = if is_outvoted { TRIP_MICROS_MAX } else { 0 };
        Evidence {
            history,
            replay,
            responses,
            lag_micros_max,
            clocks_jump_at: jump.map_or(u64::MAX, |call| call.begun.order),
        }
    }

    pub(super) fn at(&self, version: u64) -> &'h NoteState {
        &self.replay.at(version).notes
    }

    /// Whether all clocks were right until the call ended.
    pub(super) fn has_right_clocks(&self, call: &Call) -> bool {
        call.ended.is_some_and(|ended| ended.order < self.clocks_jump_at)
    }

    /// Whether a forced recovery revoked the response from which a client got this version.
    pub(super) fn is_lost(&self, version: u64) -> bool {
        !self.responses.iter().any(|response| response.version == version && !matches!(response.task, Task::Recall(..)))
    }

    /// The calls whose version was rejected as not retained, with that version.
    pub(super) fn refusals(&self) -> impl Iterator<Item = (&'h Call, &'h Task, u64)> {
        self.history.calls.iter().filter_map(|call| {
            let (End::Refused(reply), Some(task)) = (&call.end, call.action.note_task()) else { return None };
            answer::refuses_version(&call.action, reply).then_some((call, task, task.past_version()?))
        })
    }

    /// Whether notes have `@history`, which all schemas of a run agree on.
    pub(super) fn keeps_notes(&self) -> bool {
        let mut tasks = self.history.calls.iter().filter_map(|call| call.action.note_task());
        tasks.any(|task| matches!(task, Task::Revise(revision) if revision.keeps_notes))
    }
}

impl Response<'_> {
    /// The root field, as far as the model knows it.
    pub(super) fn result(&self) -> Value {
        comparable(&self.data["result"])
    }

    pub(super) fn violation(&self, checker: &str, class: &str, detail: &str) -> Violation {
        Violation::new(checker, class, format!("{:?} at version {}: {detail}", self.task, self.version))
            .about([self.call])
    }
}
