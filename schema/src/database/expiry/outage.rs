//! Shards that the sweeper cannot reach. A read of one takes seconds to fail, so rounds leave them out, and a task of
//! its own finds out when they are back.

use crate::TransactionError;
use crate::database::Database;
use tokio::sync::oneshot;
use vivarium_consensus::Error;
use vivarium_storage::engine::ShardSet;
use vivarium_storage::runtime::{self, Task};

/// The missing shards of one database's sweeper; usually none.
#[derive(Default)]
pub(super) struct Outage {
    pub(super) shards: ShardSet,
    /// One read of the heads of all queues in all shards.
    probe: Option<(Task, oneshot::Receiver<Result<(), TransactionError>>)>,
}

impl Outage {
    /// Takes the result of a finished probe, or starts one while shards are missing. Returns whether they have changed.
    pub(super) fn refresh(&mut self, database: &Database) -> bool {
        let Some((_, result)) = &mut self.probe else {
            if !self.shards.is_empty() {
                let (database, (send, result)) = (database.clone(), oneshot::channel());
                let probe = async move { drop(send.send(database.expiry_status().await.map(drop))) };
                self.probe = Some((runtime::spawn("expiry probe", probe), result));
            }
            return false;
        };
        let missing = match result.try_recv() {
            Err(oneshot::error::TryRecvError::Empty) => return false,
            Ok(Ok(())) => ShardSet::EMPTY,
            Ok(Err(TransactionError::Consensus(Error::ShardsUnavailable(shards)))) => shards,
            _ => self.shards,
        };
        self.probe = None;
        std::mem::replace(&mut self.shards, missing) != missing
    }
}
