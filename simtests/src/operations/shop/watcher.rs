//! The customers' live queries of a function. All are on one node, where they must not share a result.

use super::super::request::on_database;
use super::super::{Nodes, RETRY_DELAY};
use super::{CUSTOMERS, NAME, session};
use crate::check::Violation;
use crate::check::shop::{Books, violation};
use crate::node::NodeHandle;
use madsim::task::spawn_local;
use madsim::time::sleep;
use serde_json::Value;
use std::cell::RefCell;
use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Poll;
use tokio::sync::watch;
use vivarium_schema::{Database, Request};
use vivarium_storage::runtime::BoxFuture;

/// A customer, a version, and the keys of the orders.
type Message = (&'static str, u64, Value);

/// Subscribes again whenever a subscription ends.
#[derive(Default)]
pub(super) struct Watcher {
    inbox: Inbox,
    /// The subscriptions end when it is dropped.
    running: RefCell<Option<watch::Sender<()>>>,
}

#[derive(Clone, Default)]
struct Inbox(Arc<Mutex<Vec<Message>>>);

impl Watcher {
    pub fn start(&self, nodes: Nodes) {
        let ((running, stopped), inbox) = (watch::channel(()), self.inbox.clone());
        self.running.replace(Some(running));
        spawn_local(async move {
            while stopped.has_changed().is_ok() {
                let (handle, inbox, mut stopped) = (nodes.any().await, inbox.clone(), stopped.clone());
                let watched = handle.clone();
                let watch = |database: Database| async move {
                    let fill = |customer| Box::pin(inbox.fill(&database, &watched, customer)) as BoxFuture<'_, _>;
                    let mut ends = Vec::from(CUSTOMERS.map(fill));
                    ends.push(Box::pin(async move { stopped.changed().await.ok() }));
                    poll_fn(|context| {
                        ends.iter_mut()
                            .map(|end| end.as_mut().poll(context))
                            .find(Poll::is_ready)
                            .unwrap_or(Poll::Pending)
                    })
                    .await
                };
                on_database(&handle, NAME, watch).await;
                sleep(RETRY_DELAY).await;
            }
        });
    }

    pub fn stop(&self) {
        self.running.take();
    }

    /// Judges all messages so far. No checkout or cancellation may be under way.
    pub fn check(&self, books: &Books) -> Result<(), Violation> {
        self.inbox
            .messages()
            .iter()
            .try_for_each(|(customer, version, keys)| books.check_message(customer, *version, keys))
    }

    /// Fails unless the last message of each customer has the orders of now.
    pub fn check_current(&self, books: &Books) -> Result<(), Violation> {
        for customer in CUSTOMERS {
            let last = self.inbox.messages().iter().rfind(|message| message.0 == customer).cloned();
            let right = Value::from(books.keys_at(customer, u64::MAX));
            if last.as_ref().is_none_or(|(_, _, keys)| *keys != right) {
                return Err(violation("live-stale", format!("{customer} has {right}, and was last sent {last:?}")));
            }
        }
        Ok(())
    }
}

impl Inbox {
    /// Returns when the subscription ends.
    async fn fill(&self, database: &Database, handle: &NodeHandle, customer: &'static str) -> Option<()> {
        let request = Request { query: "subscription { myOrders }".to_owned(), ..Request::default() };
        let mut subscription = database.subscribe(request, &session(customer)).await.ok()?;
        loop {
            let message = subscription.next().await.ok().filter(|_| !handle.is_off())?;
            let mut body: Value = serde_json::from_slice(&message.body).expect("a message is JSON");
            self.messages().push((customer, message.version.0, body["data"]["myOrders"].take()));
        }
    }

    fn messages(&self) -> MutexGuard<'_, Vec<Message>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
