//! The state of expiry in the control plane, and the confirmation of a clock jump.

use super::big_int::BigInt;
use super::context::{database_of, session_of};
use super::error::{refused, unexpected_of_node};
use async_graphql::{Context, Object, Result, SimpleObject};

/// The deletion of expired records and key-value entries.
#[derive(SimpleObject)]
pub struct Expiry {
    /// Set while deletion is paused because the clock jumped by more than a day.
    clock_jump: Option<ClockJump>,
    /// Whether no majority of the voters has clocks within a minute of each other. Nothing expires meanwhile.
    clocks_disagree: bool,
    /// Whether expired data is hidden but not deleted yet.
    has_backlog: bool,
    /// The collections in which that data has expired or was deleted.
    backlog_collections: Vec<String>,
    /// Whether a restore keeps expired data until the jobs are resumed.
    on_hold: bool,
    /// How many records and entries this node has deleted since it started.
    deleted: BigInt,
}

/// A forward jump of the cluster's clock.
#[derive(SimpleObject)]
pub struct ClockJump {
    /// The time before it, in microseconds since 1970.
    from_micros: BigInt,
    /// The time after it.
    to_micros: BigInt,
}

#[derive(Default)]
pub struct ExpiryQuery;

#[Object]
impl ExpiryQuery {
    /// The state of expiry in this database.
    async fn expiry(&self, context: &Context<'_>) -> Result<Expiry> {
        let database = database_of(context)?;
        let status = database.expiry_status().await.map_err(refused)?;
        let agreed_time = database.node().agreed_time().await.map_err(|error| unexpected_of_node(&error))?;
        let micros = |time: i64| BigInt(time.try_into().unwrap_or(0));
        Ok(Expiry {
            clock_jump: status
                .clock_jump
                .map(|jump| ClockJump { from_micros: micros(jump.from), to_micros: micros(jump.to) }),
            clocks_disagree: agreed_time.is_none(),
            has_backlog: status.has_backlog,
            backlog_collections: status.backlog_collections,
            on_hold: status.is_on_hold,
            deleted: status.deleted.into(),
        })
    }
}

#[derive(Default)]
pub struct ExpiryMutation;

#[Object]
impl ExpiryMutation {
    /// Confirms that the clock is right after a jump, so that expired data is deleted again. False if there was no jump.
    async fn confirm_clock(&self, context: &Context<'_>) -> Result<bool> {
        database_of(context)?.confirm_clock(session_of(context)?).await.map_err(refused)
    }
}
