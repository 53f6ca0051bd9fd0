//! Runs the tasks of `workload/notes` on a node: calls under a viewer's session, schema changes and subscriptions.

use super::schema_edit::{self, Breaking};
use crate::workload::notes::{Revision, Task, Viewer, topic};
use crate::workload::{Reply, with_section};
use madsim::time::timeout;
use serde_json::Value;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use vivarium_consensus::Consistency;
use vivarium_schema::auth::{Digest, Jwt};
use vivarium_schema::{Database, Request, Response, Session};
use vivarium_storage::runtime::now;

/// For a schema change, including its wait for another one.
const REVISE_TIME_MAX: Duration = Duration::from_secs(35);
/// In the year 2096, in microseconds.
const JWT_EXPIRY: u64 = 4_000_000_000_000_000;

/// A client's request for the next message. A reply with errors is the last.
pub type Pull = oneshot::Sender<Reply>;

/// `request` is the task's GraphQL operation, if it has one.
pub(super) async fn run(database: &Database, task: &Task, request: Request) -> Reply {
    let Task::Revise(revision) = task else {
        return reply(&database.execute(request.into(), &session(task.viewer())).await);
    };
    match timeout(REVISE_TIME_MAX, revise(database, *revision)).await.unwrap_or_else(|elapsed| Err(elapsed.to_string()))
    {
        Ok(version) => Reply { data: Value::Null, errors: Vec::new(), version: Some(version) },
        Err(reason) => Reply { data: Value::Null, errors: vec![("UNAVAILABLE".into(), reason)], version: None },
    }
}

/// Makes one message for each pull, as a transport does, until the client disconnects.
pub(super) async fn serve(database: &Database, viewer: Viewer, request: Request, mut pulls: mpsc::Receiver<Pull>) {
    let mut subscribed = database.subscribe(request, &session(viewer)).await;
    while let Some(mut pull) = pulls.recv().await {
        let next = match &mut subscribed {
            Ok(subscription) => {
                let mut next = pin!(subscription.next());
                let next = poll_fn(|context| match pull.poll_closed(context) {
                    Poll::Ready(()) => Poll::Ready(None),
                    Poll::Pending => next.as_mut().poll(context).map(Some),
                });
                let Some(next) = next.await else { return };
                next.map_err(|end| reply(&end.response))
            }
            Err(refusal) => Err(reply(refusal)),
        };
        let next = next.map(|message| Reply::parse(&message.body, Some(message.version.0)).expect("a message is JSON"));
        let _ = pull.send(next.unwrap_or_else(|end| end));
    }
}

/// Returns a version by which the schema was applied.
async fn revise(database: &Database, revision: Revision) -> Result<u64, String> {
    let edited = |sdl: &str| with_section(sdl, "Note", &revision.apply());
    schema_edit::edit(database, Breaking::Forced, &edited).await.map_err(|error| format!("{error:?}"))?;
    let begun = database.node().begin(Consistency::Strong, now() + REVISE_TIME_MAX).await;
    begun.map(|transaction| transaction.version().0).map_err(|error| error.to_string())
}

fn session(viewer: Viewer) -> Session {
    let (subject, role, claim) = match viewer {
        Viewer::Admin => return Session::admin(),
        Viewer::Guest(number) => {
            (format!("g{number}"), Some("guest".into()), Some(("topic".into(), topic(number).into())))
        }
        Viewer::User(number) => (format!("u{number}"), None, None),
    };
    Session::jwt(Arc::new(Jwt {
        digest: Digest::of(subject.as_bytes()),
        subject,
        roles: role.into_iter().collect(),
        claims: Arc::new(claim.into_iter().collect()),
        issued_at: None,
        expires_at: JWT_EXPIRY,
    }))
}

fn reply(response: &Response) -> Reply {
    Reply::parse(&response.body, response.version.map(|version| version.0)).expect("a response is JSON")
}
