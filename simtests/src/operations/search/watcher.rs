//! A live search, which subscribes again at a drawn node whenever its subscription ends.

use super::super::request::on_database;
use super::super::{Nodes, RETRY_DELAY};
use super::{NAME, VARIABLES, session};
use crate::check::search::{Answer, LIST, Question};
use crate::node::NodeHandle;
use madsim::task::spawn_local;
use madsim::time::sleep;
use serde_json::Value;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::Poll;
use tokio::sync::watch;
use vivarium_schema::{Database, Request};

/// Its subscription ends when it is dropped.
pub(super) struct Watcher {
    inbox: Inbox,
    _running: watch::Sender<()>,
}

#[derive(Clone)]
struct Inbox {
    question: Question,
    answers: Arc<Mutex<Vec<Answer>>>,
}

impl Watcher {
    pub fn start(nodes: Nodes, question: Question) -> Watcher {
        let ((running, stopped), inbox) = (watch::channel(()), Inbox { question, answers: Arc::default() });
        let watcher = Watcher { inbox: inbox.clone(), _running: running };
        spawn_local(async move {
            while stopped.has_changed().is_ok() {
                let (handle, inbox, mut stopped) = (nodes.any().await, inbox.clone(), stopped.clone());
                let watched = handle.clone();
                let watch = |database: Database| async move {
                    let (mut filled, mut stop) = (Box::pin(inbox.fill(&database, &watched)), pin!(stopped.changed()));
                    poll_fn(|context| match stop.as_mut().poll(context) {
                        Poll::Ready(_) => Poll::Ready(None),
                        Poll::Pending => filled.as_mut().poll(context),
                    })
                    .await
                };
                on_database(&handle, NAME, watch).await;
                sleep(RETRY_DELAY).await;
            }
        });
        watcher
    }

    /// All results so far, in the order of their arrival.
    pub fn answers(&self) -> Vec<Answer> {
        self.inbox.answers.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl Inbox {
    /// Returns when the subscription ends.
    async fn fill(&self, database: &Database, handle: &NodeHandle) -> Option<()> {
        let (query, variables) = (format!("subscription ({VARIABLES}) {{ {LIST} }}"), self.question.variables());
        let request = Request { query, variables: Some(variables.to_string()), ..Request::default() };
        let mut subscription = database.subscribe(request, &session(self.question.caller)).await.ok()?;
        loop {
            let message = subscription.next().await.ok().filter(|_| !handle.is_off())?;
            let mut body: Value = serde_json::from_slice(&message.body).expect("a message is JSON");
            let (question, list) = (self.question.clone(), body["data"]["posts"].take());
            let answer = Answer { question, version: message.version.0, present_min: None, list };
            self.answers.lock().unwrap_or_else(PoisonError::into_inner).push(answer);
        }
    }
}
