//! A client of real nodes: runs its steps, keeps its idempotency keys, and retries like a simulated client.

use super::harness::cluster::Cluster;
use super::harness::network::Endpoint;
use super::harness::pause;
use super::recorder::{Caller, Recorder};
use super::run::{DONE_MIN, SPAN};
use std::time::Duration;
use vivarium_simtests::answer::Disk;
use vivarium_simtests::client_policy::{ATTEMPTS_MAX, ClientPolicy};
use vivarium_simtests::history::End;
use vivarium_simtests::workload::{Sent, Step};

/// How often a client checks whether a node is back.
const RECONNECT_INTERVAL: Duration = Duration::from_millis(10);
/// Pages of one walk: more than the workload ever fills.
const PAGES_MAX: usize = 30;

/// One client.
pub struct Client<'r> {
    pub cluster: &'r Cluster,
    pub recorder: &'r Recorder,
    pub number: u64,
    /// The prefix of each key, when clients of other workloads number their steps too.
    pub prefix: String,
    pub client_policy: ClientPolicy,
    pub disk: Disk,
}

impl Client<'_> {
    /// Runs steps, with pauses that add up to `span`, until the run stops.
    pub fn run(mut self, steps: &[Step], span: Duration) {
        let pauses: u64 = steps.iter().map(|step| step.pause_micros).sum();
        for step in steps {
            // The faults wait for the first successes, and a stretched run must not delay those.
            let span = if self.recorder.done() < DONE_MIN { span.min(SPAN) } else { span };
            pause(Duration::from_micros(step.pause_micros).mul_f64(span.as_micros() as f64 / pauses.max(1) as f64));
            if self.recorder.is_stopping() {
                return;
            }
            self.take(step);
        }
    }

    fn take(&mut self, step: &Step) {
        match step.sent {
            Sent::Once => self.walk(step.clone()),
            // A repeated call must get the same response as the first, whether or not that one arrived.
            Sent::Again => {
                if self.call_any(step).is_some() {
                    self.call_any(step);
                }
            }
            Sent::Twice => {
                let mut twin = self.twin();
                std::thread::scope(|scope| {
                    scope.spawn(|| twin.call_any(step));
                    self.call_any(step);
                });
            }
        }
    }

    /// The same client once more, perhaps at another node.
    fn twin(&mut self) -> Self {
        Client { prefix: self.prefix.clone(), client_policy: self.client_policy.twin(), ..*self }
    }

    /// Makes one call and those that follow from its answer: the pages after a page, a write of what was read.
    fn walk(&mut self, mut step: Step) {
        for _ in 0..PAGES_MAX {
            let Some(End::Done { reply, .. }) = self.call_any(&step) else { return };
            match step.action.next(&reply) {
                Some((key, action)) => (step.key, step.action) = (key, action),
                None => return,
            }
        }
    }

    /// Makes one call, retrying while its outcome is unknown. `None` if it certainly had no effect.
    fn call_any(&mut self, step: &Step) -> Option<End> {
        let key = step.key.as_ref().map(|key| format!("{}{key}", self.prefix));
        let step = Step { key, ..step.clone() };
        // A read that may be stale goes to another node than the last write did.
        if !step.freshness.is_newest() {
            self.client_policy.move_on();
        }
        for attempt in 0.. {
            let endpoint = self.find()?;
            let caller = Caller { client: self.number, patience: self.client_policy.patience(), disk: self.disk };
            match self.recorder.call(&endpoint, caller, &step) {
                End::Refused(_) => return None,
                End::Lost(_) if attempt < ATTEMPTS_MAX => pause(self.client_policy.fail_over()),
                end => return Some(end),
            }
        }
        None
    }

    /// The endpoint of a running or paused node.
    fn find(&mut self) -> Option<Endpoint> {
        while !self.recorder.has_failed() {
            if let Some(endpoint) = self.cluster.endpoint(self.client_policy.choose() + 1) {
                return Some(endpoint);
            }
            pause(RECONNECT_INTERVAL);
            self.client_policy.move_on();
        }
        None
    }
}
