//! An application's run: its setup, its clients and its migration, which all write to one [`Log`].
//!
//! Every mutation is sent under an idempotency key and with a witness, so that its commit can be found afterwards.

mod client;
mod destination;
mod early_run;
mod jobs;
mod log;
mod migration;
mod network;
mod seed;
mod sender;
mod setup;
mod subscriber;
mod webhook;

pub(super) use destination::SentRequest;
pub(super) use log::{Call, Log, LoggedStep, location};
pub(super) use network::{data_of, outcome_of};
pub(super) use sender::Sender;
pub(super) use setup::input;

use super::plan::{AWAITED_TTL_S_MAX, ApplicationPlan};
use super::planner::flow_named;
use super::record::{INPUT, Record};
use super::values::Values;
use super::{check, file};
use crate::check::{Violation, canary};
use crate::client::Shared;
use crate::destinations;
use crate::node::NodeHandle;
use crate::trace;
use client::Client;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use vivarium_schema::database::{MAIN_NAME, begin_queue_journal};

/// A record that is due has expired this much later, even by a clock that is off.
const EXPIRY_LAG_MICROS: u64 = 3_000_000;

/// One run. Cheap to clone.
#[derive(Clone)]
pub struct Run {
    plan: Arc<ApplicationPlan>,
    workload: Arc<file::Application>,
    /// The SDL of the plan's migration.
    next_schema: Option<Arc<str>>,
    values: Arc<Mutex<Values>>,
    log: Arc<Mutex<Log>>,
    seed: u64,
}

impl Run {
    /// Parses the plan's files. From now on, nodes drop no versions.
    ///
    /// # Errors
    /// The files are invalid, or lack a flow of the plan.
    pub fn new(plan: &ApplicationPlan, seed: u64) -> Result<Run, Violation> {
        let invalid = |message: String| Violation::new(INPUT, "files", message);
        let workload = Arc::new(file::Application::parse(&plan.files).map_err(|errors| invalid(errors.to_string()))?);
        let next_schema = plan.migration.as_ref().map(|migration| workload.migration(&migration.schema)).transpose();
        let next_schema = next_schema.map_err(|errors| invalid(errors.to_string()))?.map(Arc::from);
        plan.flows.iter().try_for_each(|flow| flow_named(&workload, &flow.name).map(drop)).map_err(invalid)?;
        vivarium_consensus::KEEPS_ALL_VERSIONS.store(true, Ordering::Relaxed);
        check::collect_exceptions();
        if plan.files.iter().any(|file| file.text.contains(canary::CANARY)) {
            canary::arm();
        }
        let values = Values::new(&workload, seed);
        // Any function that adds to a number would throw at the largest. A migration must take such data all the same.
        let is_ordinary = workload.is_guessed && plan.migration.is_none();
        let values = Arc::new(Mutex::new(if is_ordinary { values.without_edges() } else { values }));
        let plan = Arc::new(plan.clone());
        let log = Log::new(plan.clone(), workload.clone());
        if let Some(module) = &log.module {
            destinations::begin(seed, MAIN_NAME, module.endpoints.clone());
        }
        let run = Run { plan, workload, next_schema, values, log: Arc::new(Mutex::new(log)), seed };
        if run.plan.functions.is_some() && run.plan.destination_faults.is_some() {
            begin_queue_journal();
            destinations::leave_to(run.clone());
        }
        Ok(run)
    }

    /// Starts the clients of `machines` machines, the early runs of jobs, and the migration.
    pub fn start(&self, shared: &Shared, machines: u64) {
        self.log().began_micros = trace::micros();
        for number in self.plan.clients() {
            madsim::task::spawn(Client::new(self.clone(), shared.clone(), number, machines).run());
        }
        if self.plan.early_runs.as_ref().is_some_and(|runs| !runs.is_empty()) {
            shared.detach(self.clone().run_jobs_early(shared.clone(), machines));
        }
        if self.plan.migration.is_some() {
            madsim::task::spawn(self.clone().migrate_on_time(shared.clone(), machines));
        }
    }

    /// Notes that a forced recovery has kept only the commits up to `kept`.
    pub fn give_up_after(&self, kept: u64) {
        self.log().give_up_after(kept);
    }

    /// Runs the checkers on a node of the healed cluster. The replay keeps its data in `dir`.
    ///
    /// # Errors
    /// The node does not answer. Findings are not errors: see [`Run::verdict`].
    pub async fn check(&self, handle: &NodeHandle, dir: PathBuf) -> Result<(), Violation> {
        let log = self.log().clone();
        let checked = handle.run(|databases| async move { check::all(databases.main(), log, &dir).await }).await;
        *self.log() = checked.ok_or_else(|| Violation::new("liveness", "down", "the node went down"))??;
        Ok(())
    }

    /// The gravest finding that is not allowed.
    ///
    /// # Errors
    /// That finding.
    pub fn verdict(&self) -> Result<(), Violation> {
        let findings = self.log().ranked_findings();
        let mut violations = findings.iter().filter(|finding| !finding.is_allowed).map(super::Finding::violation);
        violations.find(|violation| !crate::check::muted_checkers::note(violation)).map_or(Ok(()), Err)
    }

    /// What was recorded so far.
    pub fn record(&self) -> Record {
        let mut record = self.log().record();
        for counts in &mut record.operations {
            counts.exhausted = self.values().exhausted(&counts.name);
        }
        record
    }

    /// Lets the records of the last step expire. Otherwise the invariants would see that only in a run that a fault
    /// has prolonged, and the fault would be blamed. A run whose flows wait has spent its idle time on that,
    /// but a final invariant needs the expiry in any run.
    pub async fn await_expiry(&self) {
        if self.plan.flows.iter().any(|flow| flow.wait.is_some()) && !self.workload.has_final_invariants() {
            return;
        }
        let lives = self.workload.expiring(self.plan.next_schema()).into_iter().map(|(_, micros)| micros);
        let longest = lives.filter(|micros| *micros <= AWAITED_TTL_S_MAX * 1_000_000).max();
        let Some(life) = longest.filter(|_| !self.workload.invariants.is_empty()) else { return };
        let began = self.log().began_micros;
        let ended = self.log().steps.iter().map(|step| step.record.ended_micros).fold(began, u64::max);
        let left = (ended + life + EXPIRY_LAG_MICROS).saturating_sub(trace::micros());
        if left > 0 {
            madsim::time::sleep(Duration::from_micros(left)).await;
        }
    }

    fn log(&self) -> MutexGuard<'_, Log> {
        self.log.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn values(&self) -> MutexGuard<'_, Values> {
        self.values.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
