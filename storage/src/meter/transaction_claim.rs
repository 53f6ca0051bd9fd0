//! The memory claim that every transaction has, so that no read can be without one.
//!
//! A transaction that a request runs uses the claim of that request: a task with two claims could wait for itself.
//! Any other transaction, such as one of background work, has a claim of its own with the same limit.

use super::Exceeded;
use super::claim::{self, Claim, Holding, RequestMemory, UNCOUNTED_BYTES};
use crate::runtime::mutant;
use std::sync::Arc;

/// A batch takes this part of the limit, because rules and filters read further batches while it is held.
const BATCH_PARTS: usize = 8;

/// Where the transactions of a node get claims of their own.
pub struct ClaimSource {
    /// The memory that those claims count in.
    pub memory: Arc<RequestMemory>,
    /// The limit of each claim.
    pub bytes_max: usize,
}

/// The memory claim of one transaction. What the transaction has claimed for itself is released on drop.
#[derive(Default)]
pub struct TransactionClaim {
    /// `None` on a node that serves no database, and in the transactions that manage the cluster.
    source: Option<Arc<ClaimSource>>,
    own: Option<Box<Claim>>,
}

impl TransactionClaim {
    /// An empty claim.
    pub fn new(source: Option<Arc<ClaimSource>>) -> TransactionClaim {
        TransactionClaim { source, own: None }
    }

    /// An empty claim from the same source, for a fork or a copy of the transaction.
    pub fn fork(&self) -> TransactionClaim {
        TransactionClaim::new(self.source.clone())
    }

    /// Whether so much is more than one operation may take.
    pub fn exceeds_limit(&self, bytes: usize) -> bool {
        bytes > UNCOUNTED_BYTES && bytes > self.bytes_max()
    }

    /// The size at which a batch of documents should end, if its reader needs only one batch at a time.
    pub fn batch_bytes_max(&self) -> usize {
        (self.bytes_max() / BATCH_PARTS).max(UNCOUNTED_BYTES)
    }

    /// Claims so much for one purpose. A request waits until the node has the memory. A transaction with a claim of its
    /// own takes the memory at once: it may later wait for a slow client, and so must not hold a place in the queue.
    ///
    /// # Errors
    /// [`Exceeded::Deadline`].
    pub async fn hold(&mut self, holding: Holding, bytes: usize) -> Result<(), Exceeded> {
        if claim::is_in_scope() {
            return claim::hold(holding, bytes).await;
        }
        if self.own.is_none() && bytes >= UNCOUNTED_BYTES {
            self.own = self.source().map(|source| Box::new(source.memory.untimed_claim(source.bytes_max)));
        }
        if let Some(own) = &mut self.own {
            own.take_at_once(holding, bytes);
        }
        Ok(())
    }

    fn bytes_max(&self) -> usize {
        claim::bytes_max().or_else(|| self.source().map(|source| source.bytes_max)).unwrap_or(usize::MAX)
    }

    fn source(&self) -> Option<&ClaimSource> {
        if mutant("background-reads-have-no-claim") { None } else { self.source.as_deref() }
    }
}
