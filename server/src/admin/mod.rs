//! The control plane: a static, typed GraphQL schema for administering a database.
//!
//! Refused schema and membership changes are union members; other failures are GraphQL errors with a code.

mod audit;
mod big_int;
mod cluster;
mod collections;
mod cost;
mod databases;
mod expiry;
mod grants;
mod keys;
mod member_audit;
mod mutation;
mod privileges;
mod query;
mod shards;
mod status;
mod users;

pub use member_audit::audit_members;

use crate::auth::Caller;
use crate::query_stats::QueryStats;
use crate::state::AppState;
use async_graphql::{Context, EmptySubscription, Error, ErrorExtensions, MergedObject, Schema};
use std::sync::Arc;
use vivarium_schema::auth::Scope;
use vivarium_schema::{Abort, Code, Database, Session, database};

/// The introspection query of graphql-js is 15 deep; nothing else that this schema can be asked comes near it.
const DEPTH_MAX: usize = 20;
/// Above the complexity of any useful query of this schema.
const COMPLEXITY_MAX: usize = 1_000;
const DIRECTIVES_MAX: usize = 20;
const RECURSION_MAX: usize = 32;
/// The most users or audit rows in one response.
const PAGE_MAX: usize = 500;

/// Inspects the database and its cluster.
#[derive(Default, MergedObject)]
pub struct Query(
    query::CoreQuery,
    keys::KeyQuery,
    users::UserQuery,
    grants::GrantQuery,
    audit::AuditQuery,
    databases::DatabaseQuery,
    expiry::ExpiryQuery,
    shards::ShardQuery,
);

/// Changes the database and its cluster.
#[derive(Default, MergedObject)]
pub struct Mutation(
    mutation::CoreMutation,
    keys::KeyMutation,
    users::UserMutation,
    databases::DatabaseMutation,
    expiry::ExpiryMutation,
    shards::ShardMutation,
);

/// The executable control plane.
pub type AdminSchema = Schema<Query, Mutation, EmptySubscription>;

/// Builds the control plane over a server's state and query statistics.
pub fn schema(state: AppState, operations: Arc<QueryStats>) -> AdminSchema {
    Schema::build(Query::default(), Mutation::default(), EmptySubscription)
        .extension(privileges::PrivilegeCheck)
        .data(state)
        .data(operations)
        .limit_depth(DEPTH_MAX)
        .limit_complexity(COMPLEXITY_MAX)
        .limit_directives(DIRECTIVES_MAX)
        .limit_recursive_depth(RECURSION_MAX)
        .finish()
}

/// The request's database; an error while the node has not caught up with its cluster.
fn database_of<'a>(context: &Context<'a>) -> async_graphql::Result<&'a Database> {
    let state = context.data::<AppState>()?;
    context.data::<Caller>()?.database.as_ref().ok_or_else(|| {
        let reason = state.not_ready_reason().unwrap_or_else(|| "it is just starting".to_owned());
        coded(
            format!("This node cannot answer yet: {reason}. Ask another node, or this one again later."),
            Code::Unavailable,
        )
    })
}

fn session_of<'a>(context: &Context<'a>) -> async_graphql::Result<&'a Session> {
    Ok(&context.data::<Caller>()?.session)
}

/// The scope that a field's `cluster` argument selects.
fn scope(cluster: bool) -> Scope {
    if cluster { Scope::Cluster } else { Scope::Database }
}

fn refused(abort: Abort) -> Error {
    match abort {
        Abort::Failed(failure) => coded(failure.message, failure.code),
        Abort::Consensus(error) => unexpected_of_node(&error),
    }
}

/// Converts a failure that has no union member: the node is unavailable or corrupt.
fn unexpected(error: &database::Error) -> Error {
    match error {
        database::Error::Consensus(below) => unexpected_of_node(below),
        _ => {
            tracing::error!(%error, "control plane request failed");
            coded(error.to_string(), Code::InternalServerError)
        }
    }
}

/// As [`unexpected`], for errors of the node.
fn unexpected_of_node(error: &vivarium_consensus::Error) -> Error {
    use vivarium_consensus::Error as Node;
    let (code, message) = match error {
        Node::Unavailable { .. } => (
            Code::Unavailable,
            "No leader can be reached now. Look with `vivarium cluster status`, and try again.".into(),
        ),
        Node::ShardsUnavailable(shards) => (
            Code::Unavailable,
            format!("Too few replicas of {shards} can be reached. Look with `vivarium cluster shards`, and try again."),
        ),
        Node::Reopened => (Code::Unavailable, "This node is just being brought up to date. Try again.".into()),
        Node::Stopped(reason) => (Code::Unavailable, format!("This node has stopped: {reason}.")),
        Node::DeadlineExceeded => {
            (Code::DeadlineExceeded, "It was not done in time. Look whether it was, and try again.".into())
        }
        Node::Conflict => (Code::TransactionConflict, "Others kept changing the same. Try again.".into()),
        error => {
            tracing::error!(%error, "control plane request failed");
            (Code::InternalServerError, format!("It failed: {error}."))
        }
    };
    coded(message, code)
}

fn coded(message: String, code: Code) -> Error {
    Error::new(message).extend_with(|_, extensions| {
        let name = serde_json::to_value(code).ok().and_then(|name| name.as_str().map(str::to_owned));
        extensions.set("code", name.unwrap_or_default());
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_schema_is_as_recorded() {
        let schema = Schema::build(Query::default(), Mutation::default(), EmptySubscription).finish();
        insta::assert_snapshot!("admin", schema.sdl());
    }
}
