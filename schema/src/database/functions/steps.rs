//! The steps of one call, in an engine from the pool.
//!
//! Invariant: a call cannot tell whether its engine is new, has served others, or was taken away while it waited. The work
//! of loading a module, and of replaying a call, does not count against the call's limits.

use super::Meter;
use super::engine::{Claim, Engine};
use super::pool::{Lease, Parked, Program};
use crate::catalog::Module;
use crate::{ApiError, Code, Database, TransactionError};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use vivarium_script::{Host, Instance, Step, Thrown};
use vivarium_storage::runtime::{self, Instant};

/// A call that has a permit.
pub(super) struct Call {
    /// Between steps, while it waits for an answer. Declared first, so that the heap goes before its permit.
    lease: Option<Lease>,
    pub(super) engine: Engine,
    /// How long it has waited for the module to be compiled, and for its top-level code.
    pub(super) loading: Duration,
    database: Database,
    program: Arc<Program>,
    /// What its steps have got so far, if it may be suspended.
    inputs: Option<Vec<Input>>,
}

/// A call that waits without a permit, a thread or a heap of its own.
pub(super) struct Suspended {
    call: Call,
    parked: Parked,
}

#[derive(Clone)]
enum Input {
    Start { export: Arc<str>, argument: Arc<str> },
    Resume { answer: Arc<str> },
}

impl Call {
    /// Waits until it is the claim's turn for an engine.
    pub(super) async fn admit(
        database: &Database,
        module: &Module,
        claim: Claim,
        meter: Arc<Meter>,
        deadline: Instant,
    ) -> Result<Call, TransactionError> {
        let began = runtime::now();
        let compiled = database.compiled(module, claim.party(), deadline).await?;
        let loading = runtime::now() - began;
        let engine = Engine::admit(claim, meter, deadline).await?;
        let program = database.program(&module.digest, compiled);
        Ok(Call { lease: None, engine, loading, database: database.clone(), program, inputs: None })
    }

    /// Records what the call gets from now on, so that it can be replayed. For a call that has not started.
    pub(super) fn allow_suspension(&mut self) {
        self.inputs = Some(Vec::new());
        self.engine.record_answers();
    }

    /// Calls an export with a JSON value.
    ///
    /// # Errors
    /// Those of [`Engine::step`].
    pub(super) async fn start(&mut self, export: &str, argument: String) -> Result<Step, TransactionError> {
        #[cfg(madsim)]
        super::started::note(export);
        let input = Input::Start { export: export.into(), argument: argument.into() };
        self.record(&input);
        let (program, first) = (self.program.clone(), input.clone());
        // Taken with the core, so that calls without operations all use the same engine.
        let started = self.engine.step(move |host| program.take().map(|lease| run(lease, host, &first))).await?;
        if let Some((step, lease)) = started {
            self.lease = lease;
            return Ok(step);
        }
        match self.load().await? {
            Ok(lease) => self.step(lease, input).await,
            Err(thrown) => Ok(Step::Threw(thrown)),
        }
    }

    /// Continues after [`Step::Ask`].
    pub(super) async fn resume(&mut self, answer: String) -> Result<Step, TransactionError> {
        let input = Input::Resume { answer: answer.into() };
        self.record(&input);
        let lease = self.lease.take().expect("a call that asks has an engine");
        self.step(lease, input).await
    }

    /// Gives the engine and the permit back, after [`Step::Ask`].
    pub(super) fn suspend(mut self) -> Suspended {
        assert!(self.inputs.is_some(), "a call that is suspended has a record");
        let parked = self.lease.take().expect("a call that asks has an engine").park();
        self.engine.release();
        Suspended { call: self, parked }
    }

    async fn step(&mut self, lease: Lease, input: Input) -> Result<Step, TransactionError> {
        let (step, lease) = self.engine.step(move |host| run(lease, host, &input)).await?;
        self.lease = lease;
        Ok(step)
    }

    fn record(&mut self, input: &Input) {
        let Some(inputs) = &mut self.inputs else { return };
        let (Input::Start { argument: text, .. } | Input::Resume { answer: text }) = input;
        inputs.push(input.clone());
        self.engine.count_recorded(text.len());
    }

    /// An engine from the pool if one has come back by now, or else a new one.
    async fn load(&mut self) -> Result<Result<Lease, Thrown>, TransactionError> {
        let (database, program) = (self.database.clone(), self.program.clone());
        let load = move |host: &Arc<dyn Host>| {
            if let Some(lease) = program.take() {
                return Ok(lease);
            }
            database.counters().function_loads.fetch_add(1, Relaxed);
            Ok(program.lease(Instance::new(&program.module, host, database.limits().function_heap_bytes_max)?))
        };
        let began = runtime::now();
        let _turn = self.engine.wait(self.program.loads.acquire()).await?;
        let loaded = self.engine.step_aside(Meter::new(self.database.limits(), false), load).await;
        self.loading += runtime::now() - began;
        loaded
    }
}

impl Suspended {
    /// Waits for a permit, and brings the call back to where it was.
    ///
    /// # Errors
    /// The deadline, or a lack of memory.
    pub(super) async fn wake(self) -> Result<Call, TransactionError> {
        let Suspended { mut call, parked } = self;
        call.engine.readmit().await?;
        if let Some(lease) = parked.take() {
            call.lease = Some(lease);
            return Ok(call);
        }
        let mut lease = call.load().await?.map_err(|thrown| not_replayed(&Step::Threw(thrown)))?;
        let inputs = call.inputs.take().unwrap_or_default();
        let replayed = call.engine.replay(Meter::new(call.database.limits(), false), move |host| {
            lease.instance().attach(host);
            let ended =
                inputs.iter().map(|input| input.enter(lease.instance())).find(|step| !matches!(step, Step::Ask(_)));
            ended.map_or(Ok((lease, inputs)), Err)
        });
        let (lease, inputs) = replayed.await?.map_err(|step| not_replayed(&step))?;
        call.lease = Some(lease);
        call.inputs = Some(inputs);
        Ok(call)
    }
}

impl Input {
    fn enter(&self, instance: &mut Instance) -> Step {
        match self {
            Input::Start { export, argument } => instance.start(export, argument),
            Input::Resume { answer } => instance.resume(answer),
        }
    }
}

/// Gives back the engine of a call that has ended, on the engine's thread.
fn run(mut lease: Lease, host: &Arc<dyn Host>, input: &Input) -> (Step, Option<Lease>) {
    lease.instance().attach(host);
    let step = input.enter(lease.instance());
    let goes_on = matches!(step, Step::Ask(_));
    (step, goes_on.then_some(lease))
}

fn not_replayed(step: &Step) -> ApiError {
    let reason = if let Step::Threw(thrown) = step { thrown.message.as_str() } else { "it has returned" };
    ApiError::new(Code::FunctionFailed, format!("it cannot continue in another engine: {reason}"))
}
