//! The values that schema changes leave behind, and their purge.

use super::big_int::BigInt;
use super::context::{database_of, session_of};
use super::error::refused;
use super::jobs::time;
use async_graphql::{Context, Object, Result, SimpleObject};
use vivarium_schema::{Database, TransactionError, database};

/// A collection whose history may have values from before their encryption.
#[derive(SimpleObject)]
pub struct ClearHistory {
    /// The name of its database.
    database: String,
    /// Its type name.
    collection: String,
    /// When the last of them leaves history, in microseconds since 1970.
    until: BigInt,
}

/// What a purge has done in one collection.
#[derive(SimpleObject)]
pub struct PurgedCollection {
    /// Its type name.
    collection: String,
    /// How many records were rewritten.
    records: BigInt,
    /// When the last removed value leaves its history at the latest, in microseconds since 1970.
    history_until: BigInt,
}

#[derive(Default)]
pub struct PurgeMutation;

#[Object]
impl PurgeMutation {
    /// Rewrites the records that still hold values of removed or converted fields. It is safe to repeat.
    async fn purge_removed_fields(&self, context: &Context<'_>) -> Result<Vec<PurgedCollection>> {
        let purged = database_of(context)?.purge_removed_fields(session_of(context)?).await.map_err(refused)?;
        let convert = |purged: database::PurgedCollection| PurgedCollection {
            collection: purged.collection,
            records: purged.records.into(),
            history_until: purged.history_until_micros.into(),
        };
        Ok(purged.into_iter().map(convert).collect())
    }
}

/// The clear history of the database `name`.
pub async fn clear_history(name: &str, database: &Database) -> Result<Vec<ClearHistory>, TransactionError> {
    let convert = |clear: database::ClearHistory| ClearHistory {
        database: name.to_owned(),
        collection: clear.collection,
        until: clear.until_micros.into(),
    };
    Ok(database.clear_history().await?.into_iter().map(convert).collect())
}

/// A reason for each collection of the database `name` that keeps values of removed fields.
pub async fn removed_values(name: &str, database: &Database) -> Result<Vec<String>, TransactionError> {
    let reason = |database::RemovedValues { collection, until_micros }| {
        let place = format!("{collection} in the database {name}");
        match until_micros {
            Some(until) => format!("the history of {place} keeps purged values until {}", time(until.cast_signed())),
            None => format!("records of {place} keep the values of removed fields until `vivarium schema purge`"),
        }
    };
    Ok(database.removed_values().await?.into_iter().map(reason).collect())
}
