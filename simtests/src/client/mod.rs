//! A client on its own machine: runs its steps, keeps its idempotency keys, and retries as the documentation
//! recommends.
//!
//! A response counts only if the node's power was still on when it arrived.

mod epilogue;
mod progress;
mod resolve;
mod subscriber;

pub use epilogue::{AGE_MICROS, Epilogue};

use crate::answer::{self, Circumstances};
use crate::application::Run;
use crate::audit::Answered;
use crate::check::{Violation, muted_checkers};
use crate::client_network::{CallFate, ClientNetwork};
use crate::client_policy::{ATTEMPTS_MAX, ClientPolicy};
use crate::history::{End, History, Moment};
use crate::node::NodeHandle;
use crate::simfs::interpose;
use crate::timeline;
use crate::trace;
use crate::workload::{Action, ReadOptions, Reply, Sent, Step, notes};
use madsim::time::{sleep, timeout};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use subscriber::{Subscriber, Subscribers};
use tokio::sync::oneshot;
use vivarium_storage::runtime::sometimes;

/// The initial delay before a client checks again whether a node is back. It backs off from there.
const RECONNECT_DELAY: Duration = Duration::from_millis(1);
/// The maximum reconnect delay.
const RECONNECT_DELAY_MAX: Duration = Duration::from_millis(32);
/// The timeout of a request that no client waits for.
const DETACHED_TIME_MAX: Duration = Duration::from_secs(40);
/// How long a client waits for a schema declaration: longer than a node's own timeout.
const DECLARE_TIME_MAX: Duration = Duration::from_secs(50);
/// The longest calls, those of `ledger`, take fewer. A client that gives up sooner queues behind its own attempts.
const CALL_ROUND_TRIPS: u32 = 40;
/// Pages of one walk: more than the workload ever fills.
const PAGES_MAX: usize = 30;

/// What clients and supervisor share.
#[derive(Clone, Default)]
pub struct Shared {
    inner: Arc<Mutex<Inner>>,
}

#[derive(Default)]
struct Inner {
    history: History,
    /// The handle of each machine's node, while it serves.
    handles: BTreeMap<usize, NodeHandle>,
    violation: Option<Violation>,
    finished: usize,
    network: ClientNetwork,
    /// In-flight requests that no client waits for.
    detached_requests: usize,
    /// The longest round trip between regions, once the cluster is healed.
    round_trip: Duration,
    /// The time of the last progress, or the end of a planned pause.
    progress_micros: u64,
    circumstances: Circumstances,
    subscribers: Subscribers,
    application: Option<Run>,
}

impl Shared {
    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Acts on the history.
    pub fn with_history<R>(&self, act: impl FnOnce(&mut History) -> R) -> R {
        act(&mut self.inner().history)
    }

    /// The current moment of the history.
    pub fn moment(&self) -> Moment {
        self.inner().history.moment(interpose::stamp(), trace::micros())
    }

    /// Opens a machine to clients or, with `None`, closes it to them.
    pub fn set_handle(&self, machine: usize, handle: Option<NodeHandle>) {
        let handles = &mut self.inner().handles;
        match handle {
            Some(handle) => handles.insert(machine, handle),
            None => handles.remove(&machine),
        };
    }

    /// The handle of a machine's node, while it serves.
    pub fn handle(&self, machine: usize) -> Option<NodeHandle> {
        self.inner().handles.get(&machine).cloned()
    }

    /// Records an audit's calls: its retries of unanswered mutations, and its reads.
    pub fn note_audited(&self, handle: &NodeHandle, answered: Answered) {
        for (key, action, reply) in answered {
            let begun = self.moment();
            let end = judge(self, handle, &action, reply);
            let ended = self.moment();
            self.with_history(|history| {
                let call = history.begin(0, key, action, begun);
                timeline::call_routed(call, handle.number);
                history.end(call, ended, end);
            });
        }
    }

    /// Acts on the network between clients and nodes.
    pub fn with_network<R>(&self, act: impl FnOnce(&mut ClientNetwork) -> R) -> R {
        act(&mut self.inner().network)
    }

    /// From now on, clients and subscribers allow for this distance between nodes.
    pub fn set_round_trip(&self, round_trip: Duration) {
        self.inner().round_trip = round_trip;
    }

    /// Requests that may still arrive though no client waits for them.
    pub fn detached_requests(&self) -> usize {
        self.inner().detached_requests
    }

    /// Lets a request proceed, whether or not its client still waits.
    pub fn detach(&self, way: impl Future<Output = ()> + Send + 'static) {
        self.inner().detached_requests += 1;
        let shared = self.clone();
        madsim::task::spawn(async move {
            way.await;
            shared.inner().detached_requests -= 1;
        });
    }

    /// Clients that have done all their steps.
    pub fn finished(&self) -> usize {
        self.inner().finished
    }

    /// Notes that a client has done all its steps.
    pub fn note_finished(&self) {
        self.inner().finished += 1;
    }

    /// Notes that the run is an application's.
    pub fn set_application(&self, run: Run) {
        self.inner().application = Some(run);
    }

    /// The run of the plan's application, once it has begun.
    pub fn application(&self) -> Option<Run> {
        self.inner().application.clone()
    }

    /// A violation that a client found.
    pub fn violation(&self) -> Option<Violation> {
        self.inner().violation.clone()
    }

    /// Accepts the refusals that these explain.
    pub fn set_circumstances(&self, circumstances: Circumstances) {
        self.inner().circumstances = circumstances;
    }

    /// Whether the plan lets a majority of the clocks jump.
    pub fn clocks_jump(&self) -> bool {
        self.inner().circumstances.clocks_jump
    }

    /// Records in the history that clocks may be far off from now on.
    pub fn record_clock_jump(&self) {
        self.record_marker(notes::Task::ClocksJump);
    }

    /// Records in the history that one clock is far off.
    pub fn record_clock_step(&self) {
        self.record_marker(notes::Task::ClockIsOutvoted);
    }

    fn record_marker(&self, marker: notes::Task) {
        self.with_history(|history| {
            let (stamp, micros) = history.calls.last().map_or((0, 0), |call| (call.begun.stamp, call.begun.micros));
            let moment = history.moment(stamp, micros);
            let call = history.begin(0, None, Action::Notes(marker), moment);
            history.end(call, moment, End::Lost("a marker, which is sent to no node".into()));
        });
    }

    /// From now on the versions in responses are discarded, so only externally visible behaviour is checked.
    pub fn forget_versions(&self) {
        sometimes("a run is checked without versions");
        self.with_history(History::forget_versions);
    }

    /// Keeps the first violation that a task beside the supervisor finds, unless its checker is muted.
    pub fn report(&self, violation: Violation) {
        if !muted_checkers::note(&violation) {
            self.inner().violation.get_or_insert(violation);
        }
    }
}

/// One client.
#[derive(Clone)]
pub struct Client {
    shared: Shared,
    number: u64,
    /// Its timeouts and failover; none for a single node.
    client_policy: Option<ClientPolicy>,
}

impl Client {
    /// A client of a single node.
    pub fn of_one(shared: Shared, number: u64) -> Client {
        Client { shared, number, client_policy: None }
    }

    /// A client of `nodes` nodes.
    pub fn of_several(shared: Shared, number: u64, nodes: u64, seed: u64) -> Client {
        Client { shared, number, client_policy: Some(ClientPolicy::new(number, nodes, seed)) }
    }

    /// Runs the steps of one client.
    pub async fn run(mut self, steps: Vec<Step>) {
        let begun = Duration::from_micros(trace::micros());
        for mut step in steps {
            let worked = Duration::from_micros(trace::micros()) - begun;
            let quiet = Duration::from_millis(step.at_ms).saturating_sub(worked);
            if !quiet.is_zero() {
                self.shared.pause(quiet).await;
            }
            sleep(Duration::from_micros(step.pause_micros)).await;
            if let Action::Notes(notes::Task::Subscribe(subscription)) = step.action {
                Subscriber::start(self.twin(), subscription, None);
                continue;
            }
            self.shared.with_history(|history| resolve::resolve(&mut step.action, history));
            match step.sent {
                Sent::Once => self.walk(step).await,
                // A retry must get the same response as the original, whether or not that response arrived.
                Sent::Again => {
                    if self.call_any(&step).await.is_some() {
                        self.call_any(&step).await;
                    }
                }
                Sent::Twice => {
                    let (mut twin, twins_step) = (self.twin(), step.clone());
                    let twin = madsim::task::spawn(async move { twin.call_any(&twins_step).await });
                    self.call_any(&step).await;
                    let _ = twin.await;
                }
            }
        }
        self.shared.note_finished();
    }

    /// A second instance of the same client, possibly at another node.
    fn twin(&mut self) -> Client {
        let client_policy = self.client_policy.as_mut().map(ClientPolicy::twin);
        Client { shared: self.shared.clone(), number: self.number, client_policy }
    }

    /// Makes one call and its follow-ups: the next pages, or a write based on what was read.
    async fn walk(&mut self, mut step: Step) {
        for _ in 0..PAGES_MAX {
            let Some(number) = self.call_any(&step).await else { return };
            let next = self.shared.with_history(|history| match &history.calls[number].end {
                End::Done { reply, .. } => step.action.next(reply),
                _ => None,
            });
            match next {
                Some((key, action)) => (step.key, step.action) = (key, action),
                None => return,
            }
        }
    }

    /// Makes one call through any serving node. `None` when it definitely had no effect.
    ///
    /// With several nodes it retries at another one, under the same key, while the outcome is unknown.
    async fn call_any(&mut self, step: &Step) -> Option<usize> {
        // Stale reads move to a random node, so that they often hit one that is behind.
        if let Some(client_policy) = self.client_policy.as_mut().filter(|_| !step.freshness.is_newest()) {
            client_policy.move_on();
        }
        for attempt in 0.. {
            let (at, handle) = self.connect().await;
            let declares = step.action.declares().is_some();
            let fate = match &self.client_policy {
                // Declarations get no network faults: a late one would undo later ones.
                Some(_) if !declares => self.shared.with_network(|network| network.fate(self.number, at)),
                _ => CallFate::FAULTLESS,
            };
            if let Some(after) = fate.again.filter(|_| step.key.is_some()) {
                self.send_again(&handle, step.clone(), after);
            }
            let patience = self.client_policy.as_mut().map(ClientPolicy::patience);
            let least = self.shared.inner().round_trip * CALL_ROUND_TRIPS;
            let patience = patience.map(|patience| if declares { DECLARE_TIME_MAX } else { patience.max(least) });
            let call = send(&self.shared, handle, (self.number, step), patience, fate).await;
            match self.shared.with_history(|history| history.calls[call].end.clone()) {
                End::Refused(_) => return None,
                // A schema change is retried until its outcome is known, since the next one builds on it.
                End::Lost(_) if declares => sleep(RECONNECT_DELAY).await,
                End::Lost(_) if attempt < ATTEMPTS_MAX && self.client_policy.is_some() => {
                    if let Some(client_policy) = &mut self.client_policy {
                        sleep(client_policy.fail_over()).await;
                    }
                }
                _ => return Some(call),
            }
        }
        None
    }

    /// Lets the network send a request once more.
    fn send_again(&self, handle: &NodeHandle, step: Step, after: Duration) {
        let (shared, handle, number) = (self.shared.clone(), handle.clone(), self.number);
        self.shared.detach(async move {
            sleep(after).await;
            if !handle.is_off() {
                send(&shared, handle, (number, &step), Some(DETACHED_TIME_MAX), CallFate::FAULTLESS).await;
            }
        });
    }

    /// Switches to a random node, possibly the same.
    pub fn move_on(&mut self) {
        if let Some(client_policy) = &mut self.client_policy {
            client_policy.move_on();
        }
    }

    /// Waits for a node that serves, and returns it with the index of its machine.
    pub async fn connect(&mut self) -> (usize, NodeHandle) {
        let mut delay = RECONNECT_DELAY;
        loop {
            let at = self.client_policy.as_mut().map_or(0, ClientPolicy::choose);
            let handle = self.shared.inner().handles.get(&at).cloned();
            match handle {
                Some(handle) if !handle.is_off() && handle.stopped().is_none() => return (at, handle),
                _ => sleep(delay).await,
            }
            delay = (delay * 2).min(RECONNECT_DELAY_MAX);
            self.move_on();
        }
    }
}

/// Makes one call, and returns its number in the history.
pub async fn call(shared: &Shared, handle: NodeHandle, client: u64, step: &Step, patience: Option<Duration>) -> usize {
    send(shared, handle, (client, step), patience, CallFate::FAULTLESS).await
}

/// Delivers a request to a node and its response back. Never completes if either is lost.
async fn deliver(
    shared: &Shared,
    handle: &NodeHandle,
    (step, asked): (&Step, ReadOptions),
    fate: CallFate,
) -> Option<Result<Reply, String>> {
    if (CallFate { again: None, ..fate }) == CallFate::FAULTLESS {
        return handle.act_as_asked(&step.action, step.key.as_deref(), asked).await;
    }
    let (answer, answered) = oneshot::channel();
    let (handle, step) = (handle.clone(), step.clone());
    shared.detach(async move {
        if fate.request.arrive().await {
            let reply = handle.act_as_asked(&step.action, step.key.as_deref(), asked).await;
            if fate.answer.arrive().await {
                let _ = answer.send(reply);
            }
        }
    });
    match answered.await {
        Ok(reply) => reply,
        Err(_) => std::future::pending().await,
    }
}

async fn send(
    shared: &Shared,
    handle: NodeHandle,
    (client, step): (u64, &Step),
    patience: Option<Duration>,
    fate: CallFate,
) -> usize {
    let begun = shared.moment();
    let (call, asked) = shared.with_history(|history| history.take(client, step, begun));
    let said = if asked.is_silent() { String::new() } else { format!(" {asked:?}") };
    trace::event(&format!("c{client}"), &format!("call {call} {:?}{said}", step.action), &[]);
    timeline::call_routed(call, handle.number);
    let asked = deliver(shared, &handle, (step, asked), fate);
    let (reply, gave_up) = match patience {
        Some(patience) => timeout(patience, asked).await.map_or((None, true), |reply| (reply, false)),
        None => (asked.await, false),
    };
    if reply.is_some() {
        shared.note_progress();
    }
    let still_on = !handle.is_off();
    let end = match reply {
        Some(Ok(reply)) if still_on => judge(shared, &handle, &step.action, reply),
        Some(Err(malformed)) => {
            shared.report(Violation::new("certificate", "malformed-answer", malformed.clone()));
            End::Lost(malformed)
        }
        Some(Ok(_)) => End::Lost("the power was off".into()),
        None => {
            if still_on && !gave_up && handle.stopped().is_none() && !handle.expects_errors() {
                let detail = format!("{:?} was not answered", step.action);
                shared.report(Violation::new("liveness", "hangs", detail));
            }
            End::Lost("no answer".into())
        }
    };
    let what = match &end {
        End::Done { version: Some(version), .. } => format!("call {call} done at {version}"),
        End::Done { version: None, .. } => format!("call {call} done"),
        End::Refused(reply) => format!("call {call} refused: {:?}", reply.errors),
        End::Lost(reason) => format!("call {call} lost: {reason}"),
        End::Open => unreachable!("it has ended"),
    };
    let bytes = match &end {
        End::Done { reply, .. } => reply.data.to_string(),
        _ => String::new(),
    };
    trace::event(&format!("c{client}"), &what, bytes.as_bytes());
    let ended = shared.moment();
    shared.with_history(|history| history.end(call, ended, end));
    call
}

/// Classifies a response; an incorrect one is a violation.
fn judge(shared: &Shared, handle: &NodeHandle, action: &Action, reply: Reply) -> End {
    let disk = if handle.expects_errors() { answer::Disk::Faulty } else { answer::Disk::Sound };
    let is_explained = shared.inner().circumstances.explain(&reply);
    let meaning = answer::judge(action, reply, disk);
    if let Some(violation) = meaning.violation.filter(|_| !is_explained) {
        shared.report(violation);
    }
    meaning.end
}
