//! The operations that are running on this node, and their cancellation.

use super::big_int::BigInt;
use super::error::coded;
use async_graphql::{Context, Object, Result, SimpleObject};
use std::sync::Arc;
use vivarium_http::{Caller, Description, Privilege, RunningOperations};

/// The most operations in one response.
const OPERATIONS_MAX: usize = 500;

/// A query, a mutation or an SQL statement that has not finished.
#[derive(SimpleObject)]
pub struct RunningOperation {
    /// Identifies it for `cancelOperation`.
    id: String,
    /// `graphql`, `rest` or `sql`.
    protocol: String,
    /// The name of its database.
    database: String,
    /// The caller's name, such as `key:importer`, or `anonymous`.
    caller: String,
    /// The client's address.
    address: String,
    /// The id of its request, or of its SQL connection.
    request_id: String,
    /// A GraphQL operation's name, a REST method and path, or an SQL statement's first word. May be empty.
    name: String,
    /// The beginning of the document or statement, without strings, numbers and comments.
    text: String,
    /// How long it has run, in microseconds.
    elapsed_micros: BigInt,
    /// It was asked to stop, and has not stopped yet.
    cancelled: bool,
}

#[derive(Default)]
pub struct RunningQuery;

#[Object]
impl RunningQuery {
    /// The 500 oldest operations that have run on this node for 100 ms or more; with `cluster`, of all databases.
    async fn running_operations(
        &self,
        context: &Context<'_>,
        #[graphql(default)] cluster: bool,
    ) -> Result<Vec<RunningOperation>> {
        let (running, caller) = (context.data::<Arc<RunningOperations>>()?, context.data::<Caller>()?);
        let found = if cluster {
            caller.require(Privilege::ClusterAdmin).map_err(|failure| coded(failure.message, failure.code))?;
            running.in_all_databases(OPERATIONS_MAX)
        } else {
            running.in_database(caller, OPERATIONS_MAX)
        };
        Ok(found.into_iter().map(RunningOperation::from).collect())
    }
}

#[derive(Default)]
pub struct RunningMutation;

#[Object]
impl RunningMutation {
    /// Asks an operation on this node to stop. False if there is none with this id. A commit in flight is completed.
    async fn cancel_operation(&self, context: &Context<'_>, id: String) -> Result<bool> {
        Ok(context.data::<Arc<RunningOperations>>()?.cancel(context.data::<Caller>()?, &id))
    }
}

impl From<(String, Description)> for RunningOperation {
    fn from((id, operation): (String, Description)) -> RunningOperation {
        RunningOperation {
            id,
            protocol: operation.protocol.name().to_owned(),
            database: operation.database,
            caller: operation.caller,
            address: operation.address.to_string(),
            request_id: operation.request_id,
            name: operation.name,
            text: operation.text,
            elapsed_micros: BigInt(u64::try_from(operation.elapsed.as_micros()).unwrap_or(u64::MAX)),
            cancelled: operation.is_cancelled,
        }
    }
}
