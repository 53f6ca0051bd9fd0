//! A change stream: a position in a collection's changes, which advances with every batch.
//!
//! Invariant: all changes up to the position have been delivered, and none beyond it.

use super::change_batch::Batch;
use super::message::{Interruption, Message};
use super::subscriber::{Subscriber, retrying};
use crate::{ApiError, Code, ResumeToken};
use std::sync::Arc;
use std::time::Duration;
use vivarium_consensus::{Node, ReadSet};
use vivarium_storage::Version;
use vivarium_storage::fair_queue::Party;
use vivarium_storage::runtime::{self, Instant, mutant, sometimes};

/// An idle stream sends its position this often, so that the subscriber's token does not grow too old.
const HEARTBEAT: Duration = Duration::from_secs(10);
/// The minimum interval between two batches of a stream that has caught up. Under load it gathers several commits.
const PAUSE: Duration = Duration::from_millis(10);
/// How old the token of a stream that has caught up may be when it is sent.
const TOKEN_AGE_MICROS_MAX: u64 = 60_000_000;
const REFRESH_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) struct ChangeStream {
    position: ResumeToken,
    /// The read set to watch; `None` while there are more changes to read.
    reads: Option<ReadSet>,
    recheck_after: Option<Duration>,
    read_at: Instant,
    took: Duration,
}

impl ChangeStream {
    /// Starts after the token, or else after the newest commit.
    pub(super) async fn start(
        subscriber: &Arc<Subscriber>,
        token: Option<ResumeToken>,
        newest: Version,
    ) -> Result<(ChangeStream, Message), Interruption> {
        if let Some(token) = token.filter(|token| token.version > newest) {
            let message =
                format!("The token {token} is beyond the newest commit: use `extensions.token` of a message.");
            return Err(ApiError::new(Code::InvalidCursor, message).into());
        }
        let after = match token {
            Some(token) if mutant("feed-repeats-commit-of-token") => Version(token.version.0.saturating_sub(1)).into(),
            token => token.unwrap_or(newest.into()),
        };
        refresh_idle_version(subscriber.database.node(), newest).await;
        Ok(ChangeStream::after(read(subscriber.clone(), after).await?))
    }

    /// Waits for changes, or for the heartbeat.
    pub(super) async fn next(&mut self, subscriber: &Arc<Subscriber>, party: &Party) -> Result<Message, Interruption> {
        let (database, heartbeat) = (&subscriber.database, self.read_at + HEARTBEAT);
        loop {
            if let Some(reads) = self.reads.take() {
                let due = self.recheck_after.map_or(heartbeat, |wait| heartbeat.min(self.read_at + wait));
                let changed = Box::pin(database.node().changed(reads, self.position.version));
                runtime::timeout(due.saturating_duration_since(runtime::now()), changed).await.unwrap_or(());
                if let Some(left) = (self.read_at + PAUSE).checked_duration_since(runtime::now()) {
                    runtime::sleep(left).await;
                }
            }
            if runtime::now() >= heartbeat {
                Box::pin(refresh_idle_version(database.node(), self.position.version)).await;
            }
            let batch = retrying(|| {
                let claim = database.claim_for(&subscriber.request);
                let batch = read(subscriber.clone(), self.position);
                database.inner.shared.subscriptions.evaluate(party, claim, self.took, batch)
            })
            .await?;
            let is_empty = batch.is_empty;
            let (advanced, message) = ChangeStream::after(batch);
            *self = advanced;
            if !is_empty {
                return Ok(message);
            }
            if self.read_at >= heartbeat {
                sometimes("a quiet change stream sends a heartbeat");
                return Ok(message);
            }
        }
    }

    fn after(batch: Batch) -> (ChangeStream, Message) {
        let Batch { message, token, reads, recheck_after, took, .. } = batch;
        (ChangeStream { position: token, reads, recheck_after, read_at: runtime::now(), took }, message)
    }
}

async fn read(subscriber: Arc<Subscriber>, after: ResumeToken) -> Result<Batch, Interruption> {
    Batch::read(&subscriber, subscriber.authorize(after.version).await?, after).await
}

/// Makes the leader of an idle database write an empty commit. A new leader judges a token's age by its version, and
/// would otherwise refuse one that was issued seconds ago.
async fn refresh_idle_version(node: &Node, newest: Version) {
    let recent = Version(node.runtime().now_micros().saturating_sub(TOKEN_AGE_MICROS_MAX));
    if newest < recent {
        // The next heartbeat tries again.
        let _ = node.close_version(recent, runtime::now() + REFRESH_TIMEOUT).await;
    }
}
