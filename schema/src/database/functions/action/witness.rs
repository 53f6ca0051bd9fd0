//! For the simulator: the requests that an action has sent, and the calls of it that have committed.

use super::Asked;
use crate::database::jobs::id_text;
use crate::{Database, Request};
use vivarium_consensus::{Result, Transaction};
use vivarium_storage::{DocumentId, Version};

/// A `ctx.call` that has written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WitnessedCall {
    /// The export.
    pub export: String,
    /// As JSON.
    pub argument: String,
}

impl Asked {
    pub(super) fn witness_request(&self, id: DocumentId) {
        if let Some(witness) = &self.request.witness {
            witness.seen().requests.push(id_text(id));
        }
    }

    /// Call it after the last write of the export.
    pub(super) fn witness_call(&self, call: WitnessedCall, transaction: &mut Transaction) {
        if let Some(witness) = self.request.witness.as_ref().filter(|_| !transaction.is_read_only())
            && let Some(mark) = self.database.mark_commit(transaction)
        {
            witness.seen().calls.push((mark, call));
        }
    }
}

impl Database {
    /// The calls of this very delivery of an action that have committed, in their order. It needs the queue's journal.
    ///
    /// # Errors
    /// Those of reading the snapshot.
    pub async fn calls_of(
        &self,
        request: &Request,
        snapshot: &mut Transaction,
    ) -> Result<Vec<(Version, WitnessedCall)>> {
        let attempts = request.witness.as_ref().map(|witness| witness.seen().calls.clone()).unwrap_or_default();
        let mut committed = Vec::new();
        for (mark, call) in attempts {
            committed.extend(self.marked_version(snapshot, mark).await?.map(|version| (version, call)));
        }
        Ok(committed)
    }
}
