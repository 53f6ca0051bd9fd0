//! What resolvers read from a request: its database, session and scope.

use crate::error::coded;
use async_graphql::Context;
use vivarium_http::{AppState, Caller};
use vivarium_schema::auth::Scope;
use vivarium_schema::{Code, Database, Session};

/// The most users or audit rows in one response.
pub const PAGE_MAX: usize = 500;

/// The request's database; an error while the node has not caught up with its cluster.
pub fn database_of<'a>(context: &Context<'a>) -> async_graphql::Result<&'a Database> {
    let state = context.data::<AppState>()?;
    context.data::<Caller>()?.database.as_ref().ok_or_else(|| {
        let reason = state.not_ready_reason().unwrap_or_else(|| "it is still starting".to_owned());
        coded(format!("This node is not ready: {reason}. Try another node, or retry later."), Code::Unavailable)
    })
}

pub fn session_of<'a>(context: &Context<'a>) -> async_graphql::Result<&'a Session> {
    Ok(&context.data::<Caller>()?.session)
}

/// The scope that a field's `cluster` argument selects.
pub fn scope(cluster: bool) -> Scope {
    if cluster { Scope::Cluster } else { Scope::Database }
}
