//! A request of an operator to a database of its own, and the errors after which it is sent again.

use crate::node::NodeHandle;
use serde_json::Value;
use vivarium_schema::database::Quotas;
use vivarium_schema::{Database, Request, Session};

/// The errors of faults, and of a node that has not heard of the others' levels yet.
pub(super) const TRANSIENT: [&str; 4] =
    ["UNAVAILABLE", "DEADLINE_EXCEEDED", "TRANSACTION_CONFLICT", "PRECONDITION_FAILED"];

/// Runs `work` on a node, or creates the database for the next attempt.
pub(super) async fn on_database<T: Send + 'static, F: Future<Output = Option<T>> + Send + 'static>(
    handle: &NodeHandle,
    name: &'static str,
    work: impl FnOnce(Database) -> F + Send + 'static,
) -> Option<T> {
    let answer = handle.run(move |databases| async move {
        match databases.get(name).await.ok()? {
            Some(database) => work(database).await,
            None => databases.create(&Session::admin(), name, Quotas::default()).await.ok().and(None),
        }
    });
    answer.await?
}

/// The response and its version.
pub(super) async fn execute(database: &Database, request: Request, session: &Session) -> (Value, u64) {
    let response = database.execute(request.into(), session).await;
    (serde_json::from_slice(&response.body).expect("a response is JSON"), response.version.map_or(0, |it| it.0))
}

/// The code of the first error; empty without one.
pub(super) fn code(answer: &Value) -> &str {
    answer["errors"][0]["extensions"]["code"].as_str().unwrap_or_default()
}

pub(super) fn is_fault(code: &str, handle: &NodeHandle) -> bool {
    TRANSIENT.contains(&code) || code == "INTERNAL_SERVER_ERROR" && handle.expects_errors()
}
