//! The state of encryption in the control plane, and the rotation of keys.

use super::big_int::BigInt;
use super::context::{database_of, session_of};
use super::error::{coded, refused, unexpected};
use super::leftovers::{ClearHistory, clear_history};
use async_graphql::{Context, Object, Result, SimpleObject};
use vivarium_http::{AppState, Caller, sentence};
use vivarium_schema::{Code, database};

/// What a database encrypts, and under which keys. Keys are named by their fingerprints.
#[derive(SimpleObject)]
pub struct Encryption {
    /// The collections whose records are encrypted.
    collections: Vec<String>,
    /// The generation of the data key for new writes; null if nothing was ever encrypted.
    generation: Option<u16>,
    /// The oldest generation that current records and indexes may use.
    oldest_generation: Option<u16>,
    /// The master keys that the records and their history need.
    needed_keys: Vec<String>,
    /// The master keys of each node.
    members: Vec<MemberKeys>,
    /// What is wrong with this node's keys, also for another database.
    problem: Option<String>,
    /// The collections whose history is older than one of their encrypted fields.
    clear_history: Vec<ClearHistory>,
}

/// The master keys of a node.
#[derive(SimpleObject)]
pub struct MemberKeys {
    /// Its number.
    node: BigInt,
    /// Its configured keys, of which the first encrypts; null if it does not respond.
    keys: Option<Vec<String>>,
}

#[derive(Default)]
pub struct EncryptionQuery;

#[Object]
impl EncryptionQuery {
    /// The state of encryption in this database.
    async fn encryption(&self, context: &Context<'_>) -> Result<Encryption> {
        status(context).await
    }
}

#[derive(Default)]
pub struct EncryptionMutation;

#[Object]
impl EncryptionMutation {
    /// Wraps the data keys with the first master key, which every node must have, and makes one for new writes.
    async fn rotate_encryption(
        &self,
        context: &Context<'_>,
        #[graphql(desc = "Also encrypt all records and their indexes again, as a schema change.", default)]
        rewrite: bool,
    ) -> Result<Encryption> {
        let database = database_of(context)?;
        // The operator may have added the new key a moment ago.
        let loaded = context.data::<AppState>()?.keys().load(database.node()).await;
        loaded.map_err(|problem| coded(sentence(&problem), Code::PreconditionFailed))?;
        let session = session_of(context)?;
        let rotation = if rewrite {
            database.rotate_encryption_with_rewrite(session)
        } else {
            database.rotate_encryption(session)
        };
        let generation = rotation.await.map_err(refused)?;
        if rewrite {
            let actor = context.data::<Caller>()?.principal.name.clone();
            database.rewrite_encrypted(generation, actor).await.map_err(|error| match error {
                database::Error::Refused(reason) => coded(
                    format!("The keys were rotated, but the records were not rewritten. {reason}"),
                    Code::PreconditionFailed,
                ),
                error => unexpected(&error),
            })?;
        }
        status(context).await
    }

    /// Abandons a lost master key that no current record needs, so that it leaves `neededKeys`. It destroys nothing.
    async fn abandon_master_key(
        &self,
        context: &Context<'_>,
        #[graphql(desc = "As in `neededKeys`.")] fingerprint: String,
    ) -> Result<Encryption> {
        database_of(context)?.abandon_master_key(session_of(context)?, &fingerprint).await.map_err(refused)?;
        status(context).await
    }
}

async fn status(context: &Context<'_>) -> Result<Encryption> {
    let state = context.data::<AppState>()?;
    // A command may give other keys by now, and a rotation may have made a kept one needless. An error is the `problem`.
    state.keys().refresh(state.node()).await;
    let status = database_of(context)?.encryption_status(session_of(context)?).await.map_err(refused)?;
    let problem = state.keys().shortfall(state.databases()).or_else(|| state.keys().problem());
    let name = &context.data::<Caller>()?.database_name;
    Ok(Encryption {
        collections: status.collections,
        generation: status.generation.map(|generation| generation.0),
        oldest_generation: status.oldest_generation.map(|generation| generation.0),
        needed_keys: texts(status.needed),
        members: status
            .members
            .into_iter()
            .map(|(node, keys)| MemberKeys { node: node.into(), keys: keys.map(texts) })
            .collect(),
        problem: problem.map(|problem| sentence(&problem)),
        clear_history: clear_history(name, database_of(context)?).await.map_err(refused)?,
    })
}

fn texts(keys: impl IntoIterator<Item: ToString>) -> Vec<String> {
    keys.into_iter().map(|key| key.to_string()).collect()
}
