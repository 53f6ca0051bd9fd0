//! For the simulator: the requests that an action has sent, and the calls of it that have committed or only read.

use super::Asked;
use crate::database::Witness;
use crate::database::jobs::id_text;
use crate::{Database, Request};
use vivarium_consensus::{Result, Transaction};
use vivarium_storage::runtime::{Instant, now};
use vivarium_storage::{DocumentId, Version};

/// A `ctx.call`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WitnessedCall {
    /// The export.
    pub export: String,
    /// As JSON.
    pub argument: String,
}

/// A `ctx.call` that has written nothing.
#[derive(Clone, Debug)]
pub struct WitnessedRead {
    /// The export and its argument.
    pub call: WitnessedCall,
    /// What it has returned, as JSON.
    pub result: String,
    /// The version of its snapshot.
    pub version: Version,
    /// When it has returned.
    pub ended: Instant,
}

impl Asked {
    pub(super) fn witness_request(&self, id: DocumentId) {
        if let Some(witness) = &self.request.witness {
            witness.seen().requests.push(id_text(id));
        }
    }

    /// Call it after the last write of the export.
    pub(super) fn witness_call(&self, call: WitnessedCall, result: &str, transaction: &mut Transaction) {
        if let Some(witness) = &self.request.witness {
            witness.note_call(&self.database, call, result, transaction);
        }
    }
}

impl Witness {
    /// Notes a call of an action, or the function of a hook, after its last write.
    pub(in crate::database) fn note_call(
        &self,
        database: &Database,
        call: WitnessedCall,
        result: &str,
        transaction: &mut Transaction,
    ) {
        if transaction.is_read_only() {
            let read = WitnessedRead { call, result: result.to_owned(), version: transaction.version(), ended: now() };
            self.seen().reads.push(read);
        } else if let Some(mark) = database.mark_commit(transaction) {
            self.seen().calls.push((mark, call));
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
