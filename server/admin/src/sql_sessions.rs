//! The sessions of this node's SQL port, and their termination.

use super::big_int::BigInt;
use super::error::coded;
use async_graphql::{Context, Object, Result, SimpleObject};
use std::sync::Arc;
use std::time::Duration;
use vivarium_http::{Caller, Privilege, SessionDescription, SqlSessions};

/// A client that has signed in at the SQL port.
#[derive(SimpleObject)]
pub struct SqlSession {
    /// Identifies it for `endSqlSession`. Its statements have this request id.
    id: String,
    /// The value of `pg_backend_pid()`.
    pid: u32,
    /// The name of its database.
    database: String,
    /// The caller's name, such as `key:reports`, or `anonymous`.
    caller: String,
    /// The client's address.
    address: String,
    /// `active`, `idle`, `idle in transaction`, or `sending` while it waits for its client to read.
    state: String,
    /// How long it has been in this state, in microseconds.
    state_micros: BigInt,
    /// How long it has been open, in microseconds.
    age_micros: BigInt,
    /// What it holds of the node's memory budget.
    memory_bytes: BigInt,
}

#[derive(Default)]
pub struct SqlSessionQuery;

#[Object]
impl SqlSessionQuery {
    /// The SQL sessions on this node, by the memory that they hold; with `cluster`, of all databases.
    async fn sql_sessions(&self, context: &Context<'_>, #[graphql(default)] cluster: bool) -> Result<Vec<SqlSession>> {
        let (sessions, caller) = (context.data::<Arc<SqlSessions>>()?, context.data::<Caller>()?);
        if cluster {
            caller.require(Privilege::ClusterAdmin).map_err(|failure| coded(failure.message, failure.code))?;
        }
        Ok(sessions.list((!cluster).then_some(caller)).into_iter().map(SqlSession::from).collect())
    }
}

#[derive(Default)]
pub struct SqlSessionMutation;

#[Object]
impl SqlSessionMutation {
    /// Terminates an SQL session on this node, and rolls back its transaction. False if there is none with this id.
    async fn end_sql_session(&self, context: &Context<'_>, id: String) -> Result<bool> {
        Ok(context.data::<Arc<SqlSessions>>()?.end(context.data::<Caller>()?, &id))
    }
}

impl From<SessionDescription> for SqlSession {
    fn from(session: SessionDescription) -> SqlSession {
        let micros = |time: Duration| BigInt(u64::try_from(time.as_micros()).unwrap_or(u64::MAX));
        SqlSession {
            id: session.id,
            pid: session.pid,
            database: session.database,
            caller: session.caller,
            address: session.address.to_string(),
            state: session.activity.0.name().to_owned(),
            state_micros: micros(session.activity.1),
            age_micros: micros(session.age),
            memory_bytes: BigInt(session.memory_bytes as u64),
        }
    }
}
