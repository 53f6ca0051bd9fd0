//! An application's subscription: logs each message as an attempt, and resumes at any node after a cut.

use super::network::Answer;
use super::{Run, outcome_of};
use crate::application::file::Variables;
use crate::application::record::Outcome;
use crate::client::{Client, Shared};
use crate::node::NodeHandle;
use crate::rng::Rng;
use madsim::time::sleep;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use vivarium_schema::{Database, Request, Response, ResumeToken, Session};
use vivarium_storage::runtime::sometimes;

/// The pause after a connection has failed.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// A message with the token of a change stream, or the errors that end the subscription.
type Received = Result<(Answer, Option<ResumeToken>), Response>;

/// It runs until it is aborted or refused.
pub(super) struct Subscriber {
    pub(super) run: Run,
    pub(super) shared: Shared,
    pub(super) connection: Client,
    pub(super) rng: Rng,
    /// Its index in the log.
    pub(super) step: usize,
    pub(super) request: Request,
    pub(super) scope: Variables,
    /// The flow, while it waits for the first message.
    pub(super) first: Option<oneshot::Sender<Answer>>,
}

impl Subscriber {
    pub(super) async fn run(mut self) {
        loop {
            let (at, handle) = self.connection.connect().await;
            if matches!(self.follow(at, &handle).await, Some(Outcome::Refused { .. })) {
                return;
            }
            sometimes("an application's subscription resumes");
            self.connection.move_on();
            sleep(RETRY_DELAY).await;
        }
    }

    /// Reads one connection. Returns the error that ended it; `None` if it was cut.
    async fn follow(&mut self, at: usize, handle: &NodeHandle) -> Option<Outcome> {
        let (sender, mut messages) = mpsc::channel(1);
        let (client, session) = {
            let logged = &self.run.log().steps[self.step];
            (logged.record.client, logged.session.clone())
        };
        let (node, request) = (handle.clone(), self.request.clone());
        self.shared.detach(async move {
            node.run(|databases| async move { serve(databases.main(), request, &session, sender).await }).await;
        });
        loop {
            let received = messages.recv().await?;
            let fate = self.shared.with_network(|network| network.fate_from(&mut self.rng, client, at));
            if !fate.answer.arrive().await || handle.is_off() {
                return None;
            }
            match received {
                Ok((answer, token)) => self.receive(handle, answer, token),
                Err(response) => {
                    self.run.refuse_internal_error(self.step, handle, &response);
                    let answer = outcome_of(&response);
                    if matches!(answer.0, Outcome::Refused { .. }) {
                        self.receive(handle, answer.clone(), None);
                    }
                    return Some(answer.0);
                }
            }
        }
    }

    fn receive(&mut self, handle: &NodeHandle, answer: Answer, token: Option<ResumeToken>) {
        let attempt = self.run.begin_attempt(self.step, handle.number, Arc::new(self.request.clone()), "");
        self.run.end_attempt(attempt, &answer);
        self.run.log().steps[self.step].calls[attempt.1].token = token;
        self.request.resume_after = token;
        // The flow checks the first message, unless it has given up.
        let unchecked = match self.first.take() {
            Some(first) => first.send(answer).err(),
            None => Some(answer),
        };
        if let Some((Outcome::Succeeded { .. }, body)) = unchecked {
            let declared = self.run.log().steps[self.step].place;
            self.run.workload.flows[declared.0].steps[declared.1].operation.export(&body["data"], &mut self.scope);
            self.run.expect(self.step, Some(attempt.1), &body["data"], &self.scope);
        }
    }
}

/// Forwards messages as a transport does, until the client disconnects.
async fn serve(database: &Database, request: Request, session: &Session, sender: mpsc::Sender<Received>) {
    let mut forward = pin!(async {
        let mut subscription = database.subscribe(request, session).await?;
        loop {
            let message = subscription.next().await.map_err(|end| end.response)?;
            let body = serde_json::from_slice(&message.body).expect("a message is JSON");
            let token = subscription.is_change_stream().then_some(message.event_id);
            if sender.send(Ok(((Outcome::Succeeded { version: message.version.0 }, body), token))).await.is_err() {
                return Ok::<(), Response>(());
            }
        }
    });
    let mut closed = pin!(sender.closed());
    let ended = poll_fn(|context| match closed.as_mut().poll(context) {
        Poll::Ready(()) => Poll::Ready(Ok(())),
        Poll::Pending => forward.as_mut().poll(context),
    });
    if let Err(response) = ended.await {
        // The client may be gone.
        let _ = sender.send(Err(response)).await;
    }
}
