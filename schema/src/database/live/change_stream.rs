//! A change stream: a position in a collection's changes, which advances with every batch.
//!
//! Invariant: all changes up to the position have been delivered, and none beyond it.

use super::change_batch::Batch;
use super::continuity::Position;
use super::heartbeat::Heartbeat;
use super::message::{Interruption, Message};
use super::race::race;
use super::stream_routes::{Quiet, Routes};
use super::subscriber::{Subscriber, retrying};
use crate::{ApiError, Code, Database, ResumeToken};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use vivarium_consensus::{Node, ReadSet, WatchProbe};
use vivarium_storage::Version;
use vivarium_storage::fair_queue::Party;
use vivarium_storage::runtime::{self, BoxFuture, Instant, mutant, sometimes};

/// An idle stream sends its position this often, so that the subscriber's token does not grow too old.
const HEARTBEAT: Duration = Duration::from_secs(10);
/// An idle stream reads at least this often. Only a read finds a missing shard, or members that have been upgraded.
const READ_INTERVAL_MAX: Duration = Duration::from_secs(60);
/// The minimum interval between two batches of a stream that has caught up. Under load it gathers several commits.
const PAUSE: Duration = Duration::from_millis(10);
/// How old the token of a stream that has caught up may be when it is sent.
const TOKEN_AGE_MICROS_MAX: u64 = 60_000_000;
const REFRESH_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) struct ChangeStream {
    position: Position,
    routes: Routes,
    /// The read set to watch; `None` while there are more changes to read, and once it is watched.
    reads: Option<ReadSet>,
    /// It outlasts the heartbeats that need no read.
    watch: Option<(WatchProbe, BoxFuture<'static, ()>)>,
    heartbeat: Option<Box<Heartbeat>>,
    heartbeat_at: Instant,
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
        // The caller was checked against the token's digest, which may be another origin's. The stream makes its own.
        let after = match token {
            Some(token) if mutant("feed-repeats-commit-of-token") => Version(token.version.0.saturating_sub(1)),
            token => token.map_or(newest, |token| token.version),
        };
        refresh_idle_version(subscriber.database.node(), newest).await;
        let batch = read(subscriber.clone(), Position { token: after.into(), origin: None }, Quiet::default()).await?;
        Ok(ChangeStream::after(batch, Routes::default(), &subscriber.database))
    }

    /// Waits for changes, or for the heartbeat.
    pub(super) async fn next(&mut self, subscriber: &Arc<Subscriber>, party: &Party) -> Result<Message, Interruption> {
        let database = &subscriber.database;
        let heartbeat_at = self.heartbeat_at;
        loop {
            self.wait(database.node(), heartbeat_at).await;
            if runtime::now() >= heartbeat_at {
                Box::pin(refresh_idle_version(database.node(), self.position.token.version)).await;
                if let Some(message) = self.advance_idly(subscriber) {
                    sometimes("a quiet change stream sends a heartbeat");
                    return Ok(message);
                }
            }
            self.watch = None;
            let ChangeStream { position, ref routes, took, .. } = *self;
            let batch = Box::pin(retrying(|| {
                let claim = database.claim_for(&subscriber.request);
                let batch = read(subscriber.clone(), position, routes.quiet());
                database.inner.shared.subscriptions.evaluate(party, claim, took, batch)
            }))
            .await?;
            let is_empty = batch.is_empty;
            let (advanced, message) = ChangeStream::after(batch, std::mem::take(&mut self.routes), database);
            *self = advanced;
            if !is_empty || self.read_at >= heartbeat_at {
                return Ok(message);
            }
        }
    }

    /// Waits until a commit may concern the stream, its credential has to be verified, or the heartbeat is due.
    async fn wait(&mut self, node: &Node, heartbeat_at: Instant) {
        if let Some(reads) = self.reads.take() {
            // If the node is reopening, the next read waits for it.
            self.watch = node.probed_watch(reads, self.position.token.version).ok();
        } else if self.watch.is_none() {
            return;
        }
        if let Some((_, written)) = &mut self.watch {
            let due = self.recheck_after.map_or(heartbeat_at, |wait| heartbeat_at.min(self.read_at + wait));
            let routes = &self.routes;
            let changed = Box::pin(async move { race(pin!(written), pin!(routes.due())).await });
            runtime::timeout(due.saturating_duration_since(runtime::now()), changed).await.unwrap_or(());
        }
        if let Some(left) = (self.read_at + PAUSE).checked_duration_since(runtime::now()) {
            runtime::sleep(left).await;
        }
    }

    /// Moves as far as the watch and the readers have been quiet, and returns the empty message of that position.
    /// `None` if the stream has to read.
    fn advance_idly(&mut self, subscriber: &Subscriber) -> Option<Message> {
        let interval = self.recheck_after.map_or(READ_INTERVAL_MAX, |wait| wait.min(READ_INTERVAL_MAX));
        if runtime::now() >= self.read_at + interval {
            return None;
        }
        let (probe, _) = self.watch.as_ref()?;
        let quiet = self.routes.quiet_through(probe.quiet_through()?)?;
        let mut position = self.position;
        position.token.version = quiet.max(position.token.version);
        let now_micros = subscriber.database.node().runtime().now_micros();
        // The watches may not have reached the commit that has refreshed the version.
        if position.token.version.0 < now_micros.saturating_sub(TOKEN_AGE_MICROS_MAX) {
            return None;
        }
        let message = self.heartbeat.as_ref()?.message(&subscriber.request, position, now_micros)?;
        self.position = position;
        self.heartbeat_at = runtime::now() + HEARTBEAT;
        Some(message)
    }

    fn after(batch: Batch, mut routes: Routes, database: &Database) -> (ChangeStream, Message) {
        let Batch { message, position, reads, keys, heartbeat, recheck_after, took, .. } = batch;
        if reads.is_some() {
            routes.follow(database, keys, position.token.version);
        }
        let read_at = runtime::now();
        let heartbeat_at = read_at + HEARTBEAT;
        let stream = ChangeStream {
            position,
            routes,
            reads,
            watch: None,
            heartbeat,
            heartbeat_at,
            recheck_after,
            read_at,
            took,
        };
        (stream, message)
    }
}

async fn read(subscriber: Arc<Subscriber>, after: Position, quiet: Quiet) -> Result<Batch, Interruption> {
    Batch::read(&subscriber, subscriber.authorize(after.token.version).await?, after, quiet).await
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
