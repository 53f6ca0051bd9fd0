//! A client of an application: runs its flows one after the other, and retries as each step says.
//!
//! All that a flow draws comes from its own stream.

use super::network::Answer;
use super::subscriber::Subscriber;
use super::{LoggedStep, Run, Sender};
use crate::application::event::{Event, EventKind};
use crate::application::file::{self, Retry, Step, Variables};
use crate::application::planner::flow_named;
use crate::application::record::{Finding, Outcome, PROVIDER, StepKind, StepRecord};
use crate::client::{self, Shared};
use crate::client_network::{CallFate, Delivery};
use crate::client_policy::ATTEMPTS_MAX;
use crate::rng::Rng;
use crate::trace;
use madsim::task::JoinHandle;
use madsim::time::{Instant, sleep, sleep_until, timeout};
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use vivarium_schema::{OperationKind, Request};
use vivarium_storage::runtime::sometimes;

/// The least time between two steps, so that the ids of their records differ in their millisecond.
const PAUSE_MICROS_MIN: u64 = 1_000;
/// The range of a client's timeout. Without a fault, every answer comes sooner.
const PATIENCE_MS: (u64, u64) = (1_000, 8_000);
/// The longest pause before a retry.
const BACKOFF_MS_MAX: u64 = 1_000;
/// How long the subscriptions of a client's last flow stay open.
const LINGER: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(super) struct Client {
    pub(super) run: Run,
    pub(super) shared: Shared,
    number: u64,
    machines: u64,
}

/// One flow while it runs.
struct Flow<'c> {
    client: &'c Client,
    /// Its index in the plan.
    index: usize,
    sender: Sender,
    connection: client::Client,
    /// Apart, so that a retry shifts no value.
    values: Rng,
    calls: Rng,
    subscribers: Vec<JoinHandle<()>>,
}

impl Client {
    pub(super) fn new(run: Run, shared: Shared, number: u64, machines: u64) -> Client {
        Client { run, shared, number, machines }
    }

    pub(super) async fn run(self) {
        let began = Instant::now();
        let mut open: Vec<JoinHandle<()>> = Vec::new();
        for (index, planned) in self.run.plan.flows.iter().enumerate().filter(|(_, flow)| flow.client == self.number) {
            sleep(Duration::from_micros(PAUSE_MICROS_MIN)).await;
            self.shared.pause(Duration::from_micros(planned.at_micros).saturating_sub(began.elapsed())).await;
            let opened = self.run_flow(index).await;
            std::mem::replace(&mut open, opened).iter().for_each(JoinHandle::abort);
        }
        if !open.is_empty() {
            sleep(LINGER).await;
            open.iter().for_each(JoinHandle::abort);
        }
        self.shared.note_finished();
    }

    /// Returns the flow's subscriptions.
    async fn run_flow(&self, index: usize) -> Vec<JoinHandle<()>> {
        let planned = &self.run.plan.flows[index];
        let place = flow_named(&self.run.workload, &planned.name).expect("the plan was checked against its files");
        let declared = &self.run.workload.flows[place];
        let mut flow = self.flow(index, declared, planned.stream);
        let mut pauses = Rng::stream(planned.stream, "pauses");
        for (nth, step) in declared.steps.iter().enumerate() {
            if planned.leaves_before == Some(nth) {
                flow.note(EventKind::Leave { client: self.number, before: step.operation.name.clone() });
                break;
            }
            if let Some(wait) = planned.wait.filter(|wait| wait.before == nth) {
                flow.note(EventKind::Wait { client: self.number, ms: wait.ms });
                self.shared.pause(Duration::from_millis(wait.ms)).await;
            }
            if nth > 0 {
                let pause_micros = planned.pause_micros * pauses.below(1_000) / 1_000;
                sleep(Duration::from_micros(pause_micros.max(PAUSE_MICROS_MIN))).await;
            }
            if flow.step(step, (place, nth)).await.is_none() {
                break;
            }
        }
        flow.subscribers
    }

    /// Sends the request of a logged step apart from its flow, with a random stream of its own.
    pub(super) async fn send_again(&self, logged: usize) -> Answer {
        let LoggedStep { record, place, .. } = self.run.log().steps[logged].clone();
        let declared = &self.run.workload.flows[place.0];
        let step = &declared.steps[place.1];
        let name = format!("step {} after {} attempts", place.1, record.attempts.len());
        let stream = Rng::stream(self.run.plan.flows[record.flow].stream, &name).next();
        let request = Request { query: step.operation.text.clone(), ..Request::default() };
        self.flow(record.flow, declared, stream).send(step, logged, request).await
    }

    fn flow(&self, index: usize, declared: &file::Flow, stream: u64) -> Flow<'_> {
        let mut senders = self.run.log().senders(&declared.steps[0].operation);
        Flow {
            client: self,
            index,
            sender: senders.swap_remove(self.number.saturating_sub(1) as usize % senders.len()),
            connection: client::Client::of_several(self.shared.clone(), 0, self.machines, stream),
            values: Rng::stream(stream, "values"),
            calls: Rng::stream(stream, "calls"),
            subscribers: Vec::new(),
        }
    }
}

impl Flow<'_> {
    /// `None` ends the flow.
    async fn step(&mut self, step: &Step, place: (usize, usize)) -> Option<()> {
        let Client { run, .. } = self.client;
        let operation = &step.operation;
        let variables = run.values().bind(operation, &mut self.sender.scope, &mut self.values)?;
        let logged = self.log_step(step, place);
        if step.condition.as_ref().is_some_and(|condition| condition.check(&Value::Null, &self.sender.scope).is_err()) {
            run.log().steps[logged].record.outcome = Outcome::Skipped;
            return None;
        }
        if step.webhook.is_some() {
            self.client.begin_webhook(logged).await;
            return Some(());
        }
        let variables = Some(Value::Object(variables).to_string());
        let request = Request { query: operation.text.clone(), variables, ..Request::default() };
        let (outcome, body) = match operation.kind {
            OperationKind::Subscription => self.subscribe(logged, request).await,
            _ => self.send(step, logged, request).await,
        };
        let scope = &mut self.sender.scope;
        if !matches!(outcome, Outcome::Unknown { .. }) {
            run.values().learn(operation, scope, &body);
            self.client.shared.note_progress();
        }
        let has_succeeded = outcome.version().is_some();
        let goes_on = if step.must_be_refused {
            matches!(outcome, Outcome::Refused { .. })
        } else {
            has_succeeded && operation.export(&body["data"], scope)
        };
        let mut log = run.log();
        log.steps[logged].note_reason(&body);
        let record = &mut log.steps[logged].record;
        (record.ended_micros, record.outcome) = (trace::micros(), outcome);
        if has_succeeded {
            let exports = operation.exports.iter().map(|export| (export.name.clone(), export.read(&body["data"])));
            record.exports = exports.collect();
            drop(log);
            run.expect(logged, (operation.kind == OperationKind::Subscription).then_some(0), &body["data"], scope);
        }
        goes_on.then_some(())
    }

    /// Logs an event that follows the flow's last step.
    fn note(&self, kind: EventKind) {
        let mut log = self.client.run.log();
        let last = log.steps.iter().rposition(|step| step.record.flow == self.index);
        log.events.push(Event::new(trace::micros(), kind, last));
    }

    fn log_step(&self, step: &Step, place: (usize, usize)) -> usize {
        let (operation, scope, now) = (&step.operation, &self.sender.scope, trace::micros());
        let names = operation.variables.iter().map(|variable| &variable.name);
        let record = StepRecord {
            flow: self.index,
            client: self.client.number,
            operation: operation.name.clone(),
            kind: match operation.kind {
                OperationKind::Query => StepKind::Query,
                OperationKind::Mutation => StepKind::Mutation,
                OperationKind::Subscription => StepKind::Subscription,
            },
            caller: if step.webhook.is_some() { PROVIDER.to_owned() } else { self.sender.name.clone() },
            begun_micros: now,
            ended_micros: now,
            variables: names.filter_map(|name| Some((name.clone(), scope.get(name)?.clone()))).collect(),
            exports: Variables::new(),
            outcome: Outcome::Unknown { reason: "the run ended".to_owned() },
            attempts: Vec::new(),
        };
        let mut log = self.client.run.log();
        log.steps.push(LoggedStep {
            record,
            place,
            session: self.sender.session.clone(),
            calls: Vec::new(),
            reason: None,
            is_selection_refused: false,
        });
        log.steps.len() - 1
    }

    /// Sends a query or a mutation until its outcome is known, or `retry` gives up.
    async fn send(&mut self, step: &Step, logged: usize, mut request: Request) -> Answer {
        let is_mutation = step.operation.kind == OperationKind::Mutation;
        // A network may repeat only what an application has made safe to repeat.
        let may_double = is_mutation && (step.retry == Retry::Key || step.operation.has_key);
        // As behind a load balancer.
        if self.calls.chance(1, 2) {
            self.connection.move_on();
        }
        let mut attempts = 0;
        loop {
            // Without a key of the application, each attempt has a hidden one, which prevents nothing.
            let key = format!("step-{logged}-{}", if step.retry == Retry::Key { 0 } else { attempts });
            request.idempotency_key = is_mutation.then_some(key);
            let answer = self.attempt(logged, &request, may_double).await;
            attempts += 1;
            let gives_up = is_mutation && step.retry == Retry::Never || attempts > ATTEMPTS_MAX;
            if gives_up || !matches!(answer.0, Outcome::Unknown { .. }) {
                return answer;
            }
            sometimes("an application's client retries a step");
            self.connection.move_on();
            sleep(Duration::from_millis(self.calls.spread(1, BACKOFF_MS_MAX))).await;
        }
    }

    async fn attempt(&mut self, logged: usize, request: &Request, may_double: bool) -> Answer {
        let Client { run, shared, number, .. } = self.client;
        let (at, handle) = self.connection.connect().await;
        let patience = self.patience();
        let fate = shared.with_network(|network| network.fate_from(&mut self.calls, *number, at));
        let is_witnessed = request.idempotency_key.is_some() || run.log().is_action(logged);
        let witnessed = || {
            let witness = is_witnessed.then(Arc::default);
            Arc::new(Request { witness, ..request.clone() })
        };
        let attempt = run.begin_attempt(logged, handle.number, witnessed(), "the run ended");
        let answered = run.deliver(shared, handle.clone(), attempt, fate);
        if let Some(after) = fate.again.filter(|_| may_double) {
            let copy = run.begin_attempt(logged, handle.number, witnessed(), "the network sent it twice");
            drop(run.deliver(shared, handle, copy, CallFate { request: Delivery::Late(after), ..CallFate::FAULTLESS }));
        }
        let reason = match fate {
            CallFate { request: Delivery::Lost, .. } => "the request was lost",
            CallFate { answer: Delivery::Lost, .. } => "the response was lost",
            _ => "no response arrived in time",
        };
        let answer = await_answer(answered, patience, reason).await;
        run.end_attempt(attempt, &answer);
        answer
    }

    /// Opens a subscription, and waits for its first message.
    async fn subscribe(&mut self, logged: usize, request: Request) -> Answer {
        let (first, answered) = oneshot::channel();
        let Client { run, shared, machines, .. } = self.client;
        let subscriber = Subscriber {
            run: run.clone(),
            shared: shared.clone(),
            connection: client::Client::of_several(shared.clone(), 0, *machines, self.calls.next()),
            rng: Rng::stream(self.calls.next(), "messages"),
            step: logged,
            request,
            scope: self.sender.scope.clone(),
            first: Some(first),
        };
        self.subscribers.push(madsim::task::spawn(subscriber.run()));
        await_answer(answered, self.patience(), "no message came in time").await
    }

    fn patience(&mut self) -> Duration {
        Duration::from_millis(self.calls.spread(PATIENCE_MS.0, PATIENCE_MS.1))
    }
}

impl Run {
    /// Checks the `expect` of a step against an answer, or against the message that is this attempt.
    pub(super) fn expect(&self, step: usize, attempt: Option<usize>, data: &Value, scope: &Variables) {
        let mut log = self.log();
        if let Some(Err(message)) = log.declared(step).expect.as_ref().map(|expect| expect.check(data, scope)) {
            let finding = Finding { attempt, ..log.finding("expect", step, message) };
            log.findings.push(finding);
        }
    }
}

/// A client cannot tell a lost message from a late one, so it waits for either until its timeout.
async fn await_answer(answered: oneshot::Receiver<Answer>, patience: Duration, reason: &str) -> Answer {
    let deadline = Instant::now() + patience;
    if let Ok(Ok(answer)) = timeout(patience, answered).await {
        return answer;
    }
    sleep_until(deadline).await;
    (Outcome::Unknown { reason: reason.to_owned() }, Value::Null)
}
