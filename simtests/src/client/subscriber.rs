//! A subscriber: pulls messages, disconnects, resumes at any node, and records each message as a call.

use super::{Client, judge};
use crate::client_network::Delivery;
use crate::history::{End, Moment};
use crate::node::{NodeHandle, Pull};
use crate::workload::notes::{Feed, Subscription, Task, Viewer};
use crate::workload::{Action, Reply};
use crate::{answer, timeline, trace};
use madsim::task::JoinHandle;
use madsim::time::{sleep, timeout};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use vivarium_storage::runtime::sometimes;

/// A healthy node delivers a message that is due well within this time.
const SILENCE: Duration = Duration::from_millis(500);
/// Between regions it has so many round trips more, for its reads from distant replicas.
const MESSAGE_ROUND_TRIPS: u32 = 16;
/// The pause after a connection has failed.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The subscribers of a run.
#[derive(Default)]
pub(super) struct Subscribers {
    pub(super) tasks: Vec<JoinHandle<()>>,
    /// A version that was committed long ago. Each subscriber records its silence about it once.
    pub(super) settled: u64,
    /// The last such version that each has recorded, by its place in `tasks`. One that has given up has no entry.
    pub(super) recorded: BTreeMap<usize, u64>,
}

pub(super) struct Subscriber {
    client: Client,
    subscription: Subscription,
    /// The version of the last message.
    token: Option<u64>,
    /// What silence means: the last result, or no changes. `None` before a connection's first message.
    implied: Option<Value>,
    /// Its place in [`Subscribers::tasks`].
    place: usize,
    /// The caller of its present connection.
    viewer: Viewer,
    /// Its user was refused although the token had not expired, so it does not connect again.
    has_given_up: bool,
}

impl Subscriber {
    /// Runs a subscriber in the background. A stream starts after `token`.
    pub(super) fn start(client: Client, subscription: Subscription, token: Option<u64>) {
        let shared = client.shared.clone();
        let subscribers = &mut shared.inner().subscribers;
        let place = subscribers.tasks.len();
        let viewer = subscription.viewer;
        let subscriber = Subscriber { client, subscription, token, implied: None, place, viewer, has_given_up: false };
        subscribers.recorded.insert(place, subscribers.settled);
        subscribers.tasks.push(madsim::task::spawn(subscriber.run()));
    }

    async fn run(mut self) {
        loop {
            if self.follow().await.is_none() {
                sleep(RETRY_DELAY).await;
            }
            if self.has_given_up {
                self.client.shared.inner().subscribers.recorded.remove(&self.place);
                return;
            }
            self.implied = None;
            self.token.take_if(|_| matches!(self.subscription.feed, Feed::Live(_)));
            if let Some(client_policy) = &mut self.client.client_policy {
                client_policy.move_on();
            }
            sometimes("a subscriber reconnects");
        }
    }

    /// Reads one connection. `None` when it failed.
    async fn follow(&mut self) -> Option<()> {
        let Subscription { feed, messages_max, pause_ms, .. } = self.subscription;
        let (at, handle) = self.client.connect().await;
        self.renew_credential();
        let viewer = self.viewer;
        let mut begun = self.client.shared.moment();
        let pulls = handle.subscribe(&Task::Message(viewer, feed, self.token));
        for _ in 0..messages_max {
            let reply = self.pull(&handle, &pulls).await?;
            let fate = self.client.shared.with_network(|network| network.fate(self.client.number, at));
            if fate.answer == Delivery::Lost || handle.is_off() {
                return None;
            }
            let task = Task::Message(viewer, feed, self.token);
            self.has_given_up = answer::refuses_token(&Action::Notes(task.clone()), &reply) && !self.has_expired();
            match self.record(&handle, task, begun, reply) {
                End::Done { reply, version } => {
                    let settled = self.client.shared.inner().subscribers.settled;
                    if self.token.is_some_and(|token| token < settled && Some(token) < version) {
                        self.client.shared.note_progress();
                    }
                    self.token = version;
                    self.implied = Some(if let Feed::Live(_) = feed { reply.data } else { json!({ "result": [] }) });
                }
                end => {
                    self.token.take_if(|_| matches!(end, End::Refused(_)));
                    return None;
                }
            }
            sleep(Duration::from_millis(pause_ms)).await;
            begun = self.client.shared.moment();
        }
        Some(())
    }

    /// Gets a user's first expiring token, or the next one. They live ever longer, so that the subscriber comes to rest.
    fn renew_credential(&mut self) {
        let life_ms = self.subscription.token_life_ms;
        let Some(number) = self.viewer.user().filter(|_| life_ms > 0) else { return };
        if self.viewer == self.subscription.viewer || self.has_expired() {
            self.viewer = Viewer::ExpiringUser { number, until_micros: trace::micros() + life_ms * 1000 };
            self.subscription.token_life_ms *= 2;
        }
    }

    fn has_expired(&self) -> bool {
        matches!(self.viewer, Viewer::ExpiringUser { until_micros, .. } if until_micros <= trace::micros())
    }

    async fn pull(&mut self, handle: &NodeHandle, pulls: &mpsc::Sender<Pull>) -> Option<Reply> {
        let (pull, mut pulled) = oneshot::channel();
        pulls.try_send(pull).ok()?;
        loop {
            let silence = SILENCE + self.client.shared.inner().round_trip * MESSAGE_ROUND_TRIPS;
            match timeout(silence, &mut pulled).await {
                Ok(reply) => return reply.ok(),
                Err(_) if handle.is_off() => return None,
                Err(_) => self.record_silence(handle),
            }
        }
    }

    fn record_silence(&mut self, handle: &NodeHandle) {
        let settled = self.client.shared.inner().subscribers.settled;
        let is_due = self.client.shared.inner().subscribers.recorded[&self.place] < settled;
        let (Some(data), Some(token), true) = (&self.implied, self.token, is_due) else { return };
        let reply = Reply { data: data.clone(), errors: Vec::new(), version: Some(settled.max(token)) };
        let task = Task::Silence(self.viewer, self.subscription.feed, token);
        self.record(handle, task, self.client.shared.moment(), reply);
        self.client.shared.inner().subscribers.recorded.insert(self.place, settled);
        self.client.shared.note_progress();
    }

    /// Only the first message of a subscription without a token is a strong read.
    fn record(&self, handle: &NodeHandle, task: Task, begun: Moment, reply: Reply) -> End {
        let Client { shared, number, .. } = &self.client;
        let what = format!("{task:?} from n{} at {:?} {:?}", handle.number, reply.version, reply.errors);
        trace::event(&format!("c{number}"), &what, reply.data.to_string().as_bytes());
        let action = Action::Notes(task);
        let (end, ended) = (judge(shared, handle, &action, reply), shared.moment());
        shared.with_history(|history| {
            let call = history.begin(*number, None, action, begun);
            history.calls[call].asked.stale = self.token.is_some();
            timeline::call_routed(call, handle.number);
            history.end(call, ended, end.clone());
        });
        end
    }
}
