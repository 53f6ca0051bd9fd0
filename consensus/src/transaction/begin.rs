//! Beginning a transaction: waits until the local store satisfies the requested consistency level.

use super::Transaction;
use crate::progress::Target;
use crate::running_node::RunningNode;
use crate::{Error, Result};
use std::sync::Arc;
use std::time::Duration;
use vivarium_storage::Version;
use vivarium_storage::runtime::{Instant, mutant};

/// Which snapshot a transaction reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Consistency {
    /// No older than any commit acknowledged before the transaction began.
    Strong,
    /// The newest local version, without waiting.
    Stale,
    /// The newest local version, if it is at most this stale; otherwise the node catches up first. Staleness is
    /// measured on the local clock, from the start of the last read index request.
    Within(Duration),
    /// Exactly this version; waits until it is applied.
    At(Version),
    /// This version or a newer one; waits until it is applied.
    AtLeast(Version),
}

impl Transaction {
    /// Begins a transaction, see [`crate::Node::begin`].
    ///
    /// # Errors
    /// As [`crate::Node::begin`].
    pub(crate) async fn begin(
        node: Arc<RunningNode>,
        consistency: Consistency,
        deadline: Instant,
    ) -> Result<Transaction> {
        match consistency {
            Consistency::Strong => node.leader.linearizable_barrier(deadline).await?,
            Consistency::Stale => return Transaction::begin_stale(node),
            Consistency::Within(age) if node.progress.is_fresh(age) || mutant("staleness-bound-ignored") => {
                node.progress.check()?
            }
            Consistency::Within(_) => node.leader.linearizable_barrier(deadline).await?,
            Consistency::At(version) => return Transaction::begin_at(node, version, deadline).await,
            Consistency::AtLeast(_) if mutant("read-does-not-wait-for-version") => node.progress.check()?,
            Consistency::AtLeast(version) => node.progress.wait_or_refuse(Target::Version(version), deadline).await?,
        }
        Ok(Transaction::at_local_version(node, consistency == Consistency::Strong))
    }

    /// Begins a transaction with [`Consistency::Stale`].
    pub(crate) fn begin_stale(node: Arc<RunningNode>) -> Result<Transaction> {
        node.progress.check()?;
        let is_newest = node.progress.is_sole_leader();
        Ok(Transaction::at_local_version(node, is_newest))
    }

    fn at_local_version(node: Arc<RunningNode>, is_newest: bool) -> Transaction {
        let snapshot = node.store.snapshot();
        let version = snapshot.version();
        Transaction::new(node, snapshot, version, is_newest)
    }

    async fn begin_at(node: Arc<RunningNode>, version: Version, deadline: Instant) -> Result<Transaction> {
        node.leader.reach_version(version, deadline).await?;
        let snapshot = node.store.snapshot();
        let oldest = snapshot.watermark();
        if version < oldest {
            return Err(Error::VersionGone { version, oldest });
        }
        Ok(Transaction::new(node, snapshot, version, false))
    }
}
