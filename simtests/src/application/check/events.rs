//! The events of a run: its commits, jobs and expiries, each with the steps that led to it.
//!
//! It runs after the other checkers, and ties each broken invariant to its event.

use super::past::{Made, Past, epoch, unreadable};
use super::requests::{self, Origin};
use crate::application::event::{Event, EventKind, JobRun, Queued};
use crate::application::record::StepKind;
use crate::application::run::Log;
use crate::check::Violation;
use crate::trace;
use std::collections::{BTreeMap, BTreeSet};
use vivarium_schema::database::{JobKind, QueueRow, QueueWrites, WitnessedCall};
use vivarium_storage::engine::{Change, ChangeKind};
use vivarium_storage::runtime::{Instant, now};
use vivarium_storage::{DocumentId, Version};

/// For each version, the records that it wrote in each collection.
type Writes = BTreeMap<u64, BTreeMap<String, Vec<Change>>>;

/// Follows the commits in their order.
#[derive(Default)]
struct Chronicle {
    events: Vec<Event>,
    /// By the id of a job or a request.
    origins: BTreeMap<String, Origin>,
    requests: usize,
}

/// Adds the events to the log, and the findings about requests.
pub(super) async fn note(past: &Past<'_>, log: &mut Log) -> Result<(), Violation> {
    if log.plan.destination_faults.is_none() {
        return Ok(());
    }
    let mut snapshot = past.begin(past.last_version).await?;
    let journal = past.database.queue_journal(&mut snapshot).await.map_err(unreadable)?;
    let journal = BTreeMap::from_iter(journal.into_iter().map(|(version, writes)| (version.0, writes)));
    let steps = BTreeMap::from_iter(past.step_commits().map(|(commit, step)| (commit.version, (step, commit.micros))));
    let made = BTreeMap::from_iter(past.step_commits().map(|(commit, _)| (commit.version, &commit.made)));
    let writes = writes(past, log).await?;
    let mut chronicle = Chronicle::default();
    for version in BTreeSet::from_iter(journal.keys().chain(steps.keys()).copied()) {
        match (steps.get(&version), journal.get(&version)) {
            (Some((step, micros)), queue) => {
                let queues = chronicle.queue(queue, version, Some((*step, version)));
                let kind = match made[&version] {
                    Made::Whole(_) => EventKind::Commit(queues),
                    Made::Call(call, _) => EventKind::Call(JobRun {
                        name: call.export.clone(),
                        argument: call.argument.clone(),
                        writes: writes.get(&version).into_iter().flat_map(BTreeMap::keys).cloned().collect(),
                        queues,
                        ..JobRun::default()
                    }),
                };
                // The leader's clock may be behind, and a call must follow those that its action made before.
                let submitted = queue.filter(|_| matches!(kind, EventKind::Call(_))).map(|queue| queue.submitted);
                let event = Event::new(submitted.map_or(0, micros_at).max(*micros), kind, [*step]);
                chronicle.events.push(Event { version: Some(version), ..event });
            }
            (None, Some(queue)) => chronicle.job(queue, version, &writes),
            (None, None) => {}
        }
    }
    chronicle.fetches(log);
    chronicle.reads(log);
    chronicle.expiries(log, &writes, &steps);
    log.events.extend(chronicle.events);
    requests::note(log, &chronicle.origins);
    tie_invariants(log);
    Ok(())
}

/// Only the commits of jobs and expiries need them.
async fn writes(past: &Past<'_>, log: &Log) -> Result<Writes, Violation> {
    let catalog = &log.workload.catalog;
    let mut writes = Writes::new();
    let expiring = log.workload.expiring(log.plan.next_schema());
    let of_first_schema = catalog.collections.iter().filter(|each| log.has_jobs() || catalog.may_expire(each.id));
    for collection in of_first_schema.chain(expiring.iter().map(|(collection, _)| collection)) {
        let mut snapshot = past.begin(past.last_version).await?;
        let page = snapshot.changes(past.database.id(), collection.id, Version(log.first_version), usize::MAX).await;
        // A migration may have dropped the collection.
        for commit in page.into_iter().flat_map(|page| page.commits) {
            writes.entry(commit.version.0).or_default().insert(collection.name.clone(), commit.changes);
        }
    }
    Ok(writes)
}

impl Chronicle {
    /// Notes the origin of the rows that a commit has added.
    fn queue(&mut self, writes: Option<&QueueWrites>, version: u64, commit: Option<(usize, u64)>) -> Vec<Queued> {
        let mut queues = Vec::new();
        for QueueRow { job, then } in writes.into_iter().flat_map(|writes| &writes.put) {
            if job.kind == JobKind::Schedule || self.origins.contains_key(&job.id) {
                continue;
            }
            let is_request = job.kind == JobKind::Delivery;
            self.requests += usize::from(is_request);
            queues.push(if is_request { Queued::Request(self.requests) } else { Queued::Job(job.name.clone()) });
            let number = is_request.then_some(self.requests);
            self.origins
                .insert(job.id.clone(), Origin { commit, number, queued: version, done: None, then: then.clone() });
        }
        queues
    }

    /// Notes the origin of the requests of actions. Each run of a mutation stands for a commit; a query may be repeated.
    fn fetches(&mut self, log: &Log) {
        for (index, step) in log.steps.iter().enumerate() {
            for (nth, call) in (0..).zip(&step.calls) {
                let run = if step.record.kind == StepKind::Mutation { nth } else { 0 };
                for id in call.request.witness.iter().flat_map(|witness| witness.requests()) {
                    self.requests += 1;
                    let (commit, number) = (Some((index, run)), Some(self.requests));
                    self.origins.insert(id, Origin { commit, number, queued: run, done: None, then: None });
                }
            }
        }
    }

    /// The calls of actions that only read. Each stands before the first commit that it did not see.
    fn reads(&mut self, log: &Log) {
        let commits = BTreeMap::from_iter(self.events.iter().filter_map(|event| Some((event.version?, event.micros))));
        for (index, step) in log.steps.iter().enumerate() {
            for (sent, attempt) in step.calls.iter().zip(&step.record.attempts) {
                for read in sent.request.witness.iter().flat_map(|witness| witness.reads()) {
                    let unseen = commits.range(read.version.0 + 1..).next().map_or(u64::MAX, |(_, micros)| *micros);
                    let micros = micros_at(read.ended).min(unseen.saturating_sub(1)).max(attempt.begun_micros);
                    let WitnessedCall { export: name, argument } = read.call;
                    let call = JobRun { name, argument, read: Some(read.result), ..JobRun::default() };
                    self.events.push(Event::new(micros, EventKind::Call(call), [index]));
                }
            }
        }
    }

    /// A commit of the queue that is no step's. Most only move the row of a request.
    fn job(&mut self, queue: &QueueWrites, version: u64, writes: &Writes) {
        let origin = queue.taken.as_ref().and_then(|taken| self.origins.get(&taken.job.id));
        let (commit, request) = origin.map_or((None, None), |origin| (origin.commit, origin.number));
        let queues = self.queue(Some(queue), version, commit);
        let Some(taken) = &queue.taken else { return };
        let moved = queue.put.iter().map(|row| &row.job).find(|job| job.id == taken.job.id);
        let (name, argument) = match (&taken.then, taken.job.kind) {
            _ if moved.is_some_and(|job| job.kind == JobKind::Delivery) => return,
            (Some(then), _) => then.clone(),
            (None, JobKind::Delivery) => return,
            (None, _) => (taken.job.name.clone(), taken.job.detail.clone()),
        };
        if let Some(origin) = self.origins.get_mut(&taken.job.id) {
            origin.done.get_or_insert(version);
        }
        let writes = Vec::from_iter(writes.get(&version).into_iter().flat_map(|written| written.keys().cloned()));
        let error = moved.and_then(|job| job.error.clone());
        // A schedule with nothing to do, or a job that has only moved with the clock.
        if moved.is_some() && error.is_none() && writes.is_empty() && queues.is_empty() {
            return;
        }
        let micros = micros_at(queue.submitted);
        let kind = EventKind::Job(JobRun { name, argument, request, writes, queues, error, read: None });
        self.events.push(Event { version: Some(version), ..Event::new(micros, kind, commit.map(|(step, _)| step)) });
    }

    /// Each deletion that is neither a step's nor a job's, with the steps that last wrote its records.
    fn expiries(&mut self, log: &Log, writes: &Writes, steps: &BTreeMap<u64, (usize, u64)>) {
        let known = self.events.iter().filter_map(|event| Some((event.version?, event.steps.first().copied())));
        let known = BTreeMap::from_iter(known);
        let mut writers: BTreeMap<DocumentId, Option<usize>> = BTreeMap::new();
        for (&version, written) in writes {
            if let Some(step) = known.get(&version) {
                writers.extend(written.values().flatten().map(|change| (change.id, *step)));
                continue;
            }
            // The leader's clock may be off.
            let earliest = steps.range(..version).next_back().map_or(log.began_micros, |(_, (_, micros))| *micros);
            let latest = steps.range(version..).next().map_or(trace::micros(), |(_, (_, micros))| *micros);
            let micros = version.saturating_sub(epoch()).min(latest.saturating_sub(1)).max(earliest);
            for (collection, changes) in written {
                let deleted = Vec::from_iter(changes.iter().filter(|change| change.kind == ChangeKind::Deleted));
                let steps = BTreeSet::from_iter(deleted.iter().filter_map(|change| *writers.get(&change.id)?));
                let kind = EventKind::Expiry { collection: collection.clone(), records: deleted.len() as u64 };
                if !deleted.is_empty() {
                    self.events.push(Event { version: Some(version), ..Event::new(micros, kind, steps) });
                }
            }
        }
    }
}

/// The time of the run at an earlier instant.
fn micros_at(instant: Instant) -> u64 {
    trace::micros().saturating_sub((now() - instant).as_micros() as u64)
}

fn tie_invariants(Log { findings, invariants, events, .. }: &mut Log) {
    for invariant in invariants.iter_mut().filter(|invariant| !invariant.is_final) {
        let Some(verdict) = invariant.verdicts.first_mut() else { continue };
        let finding = findings.iter_mut().find(|it| it.checker == "invariant" && it.subject == invariant.name);
        let event = events.iter_mut().find(|event| event.version == Some(verdict.version));
        let Some((finding, event)) = finding.zip(event) else { continue };
        finding.version = event.version;
        verdict.micros = event.micros;
        if finding.step.is_none() {
            event.findings.push(finding.name());
            finding.related.clone_from(&event.steps);
        }
    }
}
