//! Compaction of the node that receives the request.

use super::big_int::BigInt;
use super::error::unexpected_of_node;
use super::leftovers::{ClearHistory, clear_history, removed_values};
use async_graphql::{Context, Object, Result, SimpleObject};
use vivarium_consensus::NodeCompaction;
use vivarium_http::AppState;
use vivarium_schema::{Databases, TransactionError};

/// The disk space of a node before and after a compaction.
#[derive(SimpleObject)]
pub struct Compaction {
    /// The size of the store before.
    store_bytes_before: BigInt,
    /// The size of the store afterwards, with the files that running backups and queries still read.
    store_bytes_after: BigInt,
    /// The size of the log before.
    log_bytes_before: BigInt,
    /// The size of the log afterwards.
    log_bytes_after: BigInt,
    /// False if a part of the store was left as it is, because the disk has no free space for its new copy.
    complete: bool,
    /// The version of the last erasure that this node had applied when it began; null if there was none.
    last_erasure: Option<BigInt>,
    /// Why the data directory may still hold values of erased records; empty if it holds none.
    remnants: Vec<String>,
    /// The collections of all databases whose history is older than one of their encrypted fields.
    clear_history: Vec<ClearHistory>,
}

#[derive(Default)]
pub struct CompactionMutation;

#[Object]
impl CompactionMutation {
    /// Frees the disk space of deleted data and expired history on this node, and returns when that is done.
    async fn compact(
        &self,
        context: &Context<'_>,
        #[graphql(desc = "Also delete the old log and report remnants, as after an erasure.", default)] scrub: bool,
    ) -> Result<Compaction> {
        let state = context.data::<AppState>()?;
        // First, so that history which ends meanwhile is still reported.
        let clear_history = all_clear_history(state.databases()).await;
        let removed = if scrub { all_removed_values(state.databases()).await } else { Ok(Vec::new()) };
        let compacted = if scrub { state.node().scrub() } else { state.node().compact() }.await;
        let NodeCompaction { store, log_bytes_before, log_bytes_after, remnants } =
            compacted.map_err(|error| unexpected_of_node(&error))?;
        tracing::info!(bytes_before = store.bytes_before, bytes_after = store.bytes_after, "compacted the store");
        let mut remnants = Vec::from_iter(remnants.iter().map(ToString::to_string));
        match removed {
            Ok(reasons) => remnants.extend(reasons),
            Err(error) => {
                remnants.push(format!("its records could not be examined ({})", error.into_failure().message))
            }
        }
        let clear_history = clear_history.unwrap_or_else(|error| {
            remnants.push(format!("its history could not be examined ({})", error.into_failure().message));
            Vec::new()
        });
        Ok(Compaction {
            store_bytes_before: store.bytes_before.into(),
            store_bytes_after: store.bytes_after.into(),
            log_bytes_before: log_bytes_before.into(),
            log_bytes_after: log_bytes_after.into(),
            complete: store.is_complete,
            last_erasure: (store.last_erasure.0 > 0).then(|| store.last_erasure.0.into()),
            remnants,
            clear_history,
        })
    }
}

async fn all_clear_history(databases: &Databases) -> Result<Vec<ClearHistory>, TransactionError> {
    let (node, mut all) = (databases.main().node(), Vec::new());
    for info in databases.list_local()?.iter().filter(|info| info.is_live() && node.has_keyring(info.id)) {
        if let Some(database) = databases.get(&info.name).await? {
            all.extend(clear_history(&info.name, &database).await?);
        }
    }
    Ok(all)
}

async fn all_removed_values(databases: &Databases) -> Result<Vec<String>, TransactionError> {
    let mut all = Vec::new();
    for info in databases.list_local()?.iter().filter(|info| info.is_live()) {
        if let Some(database) = databases.get(&info.name).await? {
            all.extend(removed_values(&info.name, &database).await?);
        }
    }
    Ok(all)
}
