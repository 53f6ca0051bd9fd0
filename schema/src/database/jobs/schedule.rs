//! The row of a schedule, which moves from one run to the next.
//!
//! Invariant: no time runs twice. The row lists the times that are done, so that a clock that is set back passes them.

use super::row::{Job, Work};
use crate::catalog::{Run, Schedule, Times};
use crate::database::hash::hash;
use serde::{Deserialize, Serialize};
use std::iter::successors;
use vivarium_consensus::Transaction;
use vivarium_storage::{DatabaseId, DocumentId};

/// A span ends where times were missed: in an outage, or when the clock has jumped.
const SPANS_MAX: usize = 8;

/// The times of a schedule that have run or were dropped: the first and the last of each span, ascending.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Done(Vec<(i64, i64)>);

impl Done {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Beyond [`SPANS_MAX`], the shortest gap counts as done.
    pub(super) fn add(&mut self, schedule: &Schedule, time_micros: i64) {
        let spans = &mut self.0;
        spans.push((time_micros, time_micros));
        spans.sort_unstable();
        spans.dedup_by(|later, earlier| {
            let is_joined = later.0 <= schedule.next_after(earlier.1);
            if is_joined {
                earlier.1 = earlier.1.max(later.1);
            }
            is_joined
        });
        if spans.len() > SPANS_MAX
            && let Some(at) = (1..spans.len()).min_by_key(|at| spans[*at].0 - spans[at - 1].1)
        {
            let (_, last) = spans.remove(at);
            spans[at - 1].1 = last;
        }
    }

    /// The first run after `micros` that is not done.
    pub(super) fn first_run(&self, schedule: &Schedule, micros: i64) -> Run {
        self.pass(schedule, schedule.first_run(micros))
    }

    fn pass(&self, schedule: &Schedule, mut run: Run) -> Run {
        for &(first, last) in &self.0 {
            if (first..=last).contains(&run.due_micros) {
                run = schedule.first_run(last);
            }
        }
        run
    }
}

impl Job {
    /// The first run of a schedule that starts at `now`.
    pub(super) fn first_of(schedule: &Schedule, now: i64) -> Job {
        Job::of_run(schedule, now, schedule.first_run(now))
    }

    /// The run that a row at this time is for, without reading it. The row of a retry is later than its run.
    pub(super) fn at_place(schedule: &Schedule, time_micros: i64) -> Job {
        // From a second to six days earlier: retries end after three.
        let mut earlier = (20..40).map(|bits| schedule.first_run(time_micros - (1 << bits)));
        let has_begun = |run: &Run| run.due_micros <= time_micros;
        let runs =
            successors(earlier.find(has_begun), |run| Some(schedule.first_run(run.due_micros)).filter(has_begun));
        let run = runs.last().unwrap_or(Run { due_micros: time_micros, local_seconds: None });
        Job::of_run(schedule, run.due_micros, run)
    }

    /// The run that the row of a schedule is for.
    pub(super) fn planned_run(&self) -> Run {
        Run { due_micros: self.since_micros, local_seconds: self.local_seconds }
    }

    /// The run that follows this one of `schedule`, planned at `now`.
    pub(super) fn next_run(&self, schedule: &Schedule, now: i64) -> Job {
        let next = self.done.pass(schedule, schedule.run_after(self.planned_run(), now));
        Job { cluster: self.cluster.clone(), done: self.done.clone(), ..Job::of_run(schedule, now, next) }
    }

    /// Writes the row of a run that has had no attempt.
    pub(super) fn put_run(mut self, transaction: &mut Transaction, database: DatabaseId, id: DocumentId) {
        self.cluster.get_or_insert_with(|| transaction.cluster().to_string());
        let place = self.put_waiting(transaction, database, id, self.since_micros);
        transaction.exempt(place.key(database));
    }

    fn of_run(schedule: &Schedule, created_micros: i64, Run { due_micros, local_seconds }: Run) -> Job {
        Job { local_seconds, ..Job::new(Work::Schedule(schedule.clone()), created_micros, due_micros) }
    }
}

/// The same for all runs, so two rows for one time are one.
pub(super) fn schedule_id(Schedule { run, times }: &Schedule) -> DocumentId {
    let digest = match times {
        Times::Every { every_micros, offset_micros } => {
            let times = [*every_micros, *offset_micros].map(i64::to_be_bytes).concat();
            hash([run.as_bytes(), &times].into_iter())
        }
        Times::Cron { cron, time_zone } => hash([run, cron, time_zone].into_iter().map(String::as_bytes)),
    };
    DocumentId(*digest.first_chunk().expect("a digest has 32 bytes"))
}
