//! Runs the tasks of `workload/notes` on a node: calls under a viewer's session, schema changes, blocks and subscriptions.

use super::access::revocation_marker;
use super::schema_edit::{self, Breaking};
use crate::trace;
use crate::workload::notes::{Revision, Task, Viewer, topic};
use crate::workload::{Reply, with_section};
use madsim::time::timeout;
use serde_json::Value;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::task::Poll;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use vivarium_consensus::{Consistency, Transaction};
use vivarium_schema::auth::{Digest, Jwt};
use vivarium_schema::control::Users;
use vivarium_schema::{Code, Database, Request, Response, Session, TransactionError};
use vivarium_storage::Version;
use vivarium_storage::runtime::{now, sometimes};

/// For a block, or for a schema change including its wait for another one.
const TASK_TIME_MAX: Duration = Duration::from_secs(35);
/// In the year 2096, in microseconds.
const JWT_EXPIRY: u64 = 4_000_000_000_000_000;
/// The code of a sum that does not fit its type.
const OVERFLOW: &str = "BAD_USER_INPUT";

/// The results of rooms that some node still holds. A process has one run.
static DELIVERIES: Mutex<Vec<Delivery>> = Mutex::new(Vec::new());

/// A message, and the user who got it.
struct Delivery {
    body: Weak<[u8]>,
    user: Option<u64>,
}

/// A client's request for the next message. A reply with errors is the last.
pub type Pull = oneshot::Sender<Reply>;

/// `request` is the task's GraphQL operation, if it has one.
pub(super) async fn run(database: &Database, task: &Task, request: Request) -> Reply {
    let done = match *task {
        Task::Revise(revision) => timeout(TASK_TIME_MAX, revise(database, revision)).await,
        Task::Block(user) => timeout(TASK_TIME_MAX, block(database, user)).await,
        _ => return reply(&database.execute(request.into(), &session(database, task.viewer())).await),
    };
    let unknown = |reason| Reply { data: Value::Null, errors: vec![("UNAVAILABLE".into(), reason)], version: None };
    done.unwrap_or_else(|elapsed| Err(elapsed.to_string())).unwrap_or_else(unknown)
}

/// Makes one message for each pull, as a transport does, until the client disconnects.
pub(super) async fn serve(database: &Database, viewer: Viewer, request: Request, mut pulls: mpsc::Receiver<Pull>) {
    let mut subscribed = database.subscribe(request, &session(database, viewer)).await;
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
        let next = next.map(|message| {
            let reply = parse(&message.body, Some(message.version));
            mark_sharing(viewer, &message.body, &reply);
            reply
        });
        let _ = pull.send(next.unwrap_or_else(|end| end));
    }
}

/// The reply has a version by which the schema was applied.
async fn revise(database: &Database, revision: Revision) -> Result<Reply, String> {
    let edited = |sdl: &str| with_section(sdl, "Note", &revision.apply());
    schema_edit::edit(database, Breaking::Forced, &edited).await.map_err(|error| format!("{error:?}"))?;
    let version = begin(database).await?.version().0;
    Ok(Reply { data: Value::Null, errors: Vec::new(), version: Some(version) })
}

async fn block(database: &Database, user: u64) -> Result<Reply, String> {
    let admin = Session::admin();
    let name = format!("u{user}");
    let exists = match Users::of(database).block(&admin, &name).await {
        Ok(()) => true,
        Err(TransactionError::Failed(failure)) if failure.code == Code::NotFound => false,
        Err(abort) => return Err(abort.into_failure().message),
    };
    let transaction = begin(database).await?;
    // The snapshot's own version would hide a message of a commit right after the block.
    let blocked = exists.then(|| transaction.peek_catalog_version(revocation_marker(database)).0);
    Ok(Reply { data: blocked.into(), errors: Vec::new(), version: Some(transaction.version().0) })
}

async fn begin(database: &Database) -> Result<Transaction, String> {
    database.node().begin(Consistency::Strong, now() + TASK_TIME_MAX).await.map_err(|error| error.to_string())
}

fn session(database: &Database, viewer: Viewer) -> Session {
    let (subject, role, claim) = match viewer {
        Viewer::Admin => return Session::admin(),
        Viewer::Guest(number) => {
            (format!("g{number}"), Some("guest".into()), Some(("topic".into(), topic(number).into())))
        }
        Viewer::User(number) | Viewer::ExpiringUser { number, .. } => (format!("u{number}"), None, None),
    };
    // By the node's own clock, so that tokens expire within the run even if that clock is off.
    let expires_at = match viewer {
        Viewer::ExpiringUser { until_micros, .. } => {
            database.node().runtime().now_micros() + until_micros - trace::micros()
        }
        _ => JWT_EXPIRY,
    };
    Session::jwt(Arc::new(Jwt {
        digest: Digest::of(format!("{subject} {expires_at}").as_bytes()),
        subject,
        roles: role.into_iter().collect(),
        claims: Arc::new(claim.into_iter().collect()),
        issued_at: None,
        expires_at,
    }))
}

fn reply(response: &Response) -> Reply {
    parse(&response.body, response.version)
}

/// The result of a room also gets the field errors of its response, so that the model judges them.
fn parse(body: &[u8], version: Option<Version>) -> Reply {
    let mut reply = Reply::parse(body, version.map(|version| version.0)).expect("a response is JSON");
    if reply.data["result"].get("comments").is_none() || reply.errors.iter().any(|(code, _)| code != OVERFLOW) {
        return reply;
    }
    let response: Value = serde_json::from_slice(body).expect("a response is JSON");
    let paths = response["errors"].as_array().into_iter().flatten().map(|error| error["path"].clone());
    reply.data["result"]["errors"] = paths.collect();
    if !std::mem::take(&mut reply.errors).is_empty() {
        sometimes("the result of a room has a field error");
    }
    reply
}

/// Marks a result with comments that another user has got too. The subscribers of one evaluation get one allocation.
fn mark_sharing(viewer: Viewer, body: &Arc<[u8]>, reply: &Reply) {
    if reply.data["result"]["comments"]["nodes"][0].is_null() {
        return;
    }
    let body = Arc::downgrade(body);
    let mut deliveries = DELIVERIES.lock().unwrap_or_else(PoisonError::into_inner);
    deliveries.retain(|earlier| earlier.body.strong_count() > 0);
    if deliveries.iter().any(|earlier| earlier.body.ptr_eq(&body) && earlier.user != viewer.user()) {
        sometimes("two members of a room get the result of one evaluation");
    }
    deliveries.push(Delivery { body, user: viewer.user() });
}
