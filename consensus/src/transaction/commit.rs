//! Committing a transaction: checks its limits, encodes its writes and submits them to the leader.

use super::Transaction;
use crate::conflict_check::Contender;
use crate::raft_loop::CommitRequest;
use crate::rpc::RowLocks;
use crate::running_node::RunningNode;
use crate::state_machine::{CommitOutcome, EncodedCommit, IdempotencyKey, Write, idempotency};
use crate::{Error, Result};
use std::sync::{Arc, Weak};
use std::time::Duration;
use vivarium_storage::Space;
use vivarium_storage::engine::Quoted;
use vivarium_storage::key::KEY_BYTES_MAX;
use vivarium_storage::meter;
use vivarium_storage::runtime::{BoxFuture, Instant, mutant, sleep, sometimes, spawn};

/// Delays a conflict that no retry queue delays. Retries fail until the winner is applied, and would spin for as long as its fsync takes.
const CONFLICT_PAUSE: Duration = Duration::from_millis(1);

/// The options of a commit.
#[derive(Clone, Debug, Default)]
pub struct CommitOptions {
    /// Makes a second commit under the same key return the first one's outcome.
    pub idempotency: Option<IdempotencyKey>,
    /// Opaque bytes that are stored with the key for [`crate::IDEMPOTENCY_MINUTES`]. They may end with
    /// [`Quoted::append`], which outcomes omit.
    pub answer: Vec<u8>,
}

impl Transaction {
    /// Commits all writes or none, and returns when they are durable on a majority and applied here. If this node
    /// stops or reopens, or the deadline passes, after the leader has answered, it returns before they are applied.
    /// Without writes and without an idempotency key it validates only its locks and returns the snapshot's version.
    /// With a key that has an outcome already it writes nothing and returns that outcome.
    /// Waits up to two seconds for a leader that is unknown or whose log has no room.
    ///
    /// # Errors
    /// `Conflict` and `Reopened` (nothing written: retry), `Unavailable` and `DeadlineExceeded` (nothing written),
    /// `UnknownOutcome` (the deadline passed or the node stopped after the log had taken the commit over: ask
    /// [`crate::Node::outcome`]), `TooLarge`, `DiskFull`, `KeyMissing`, `Lock`, `Stopped` (nothing written), `Storage` for a
    /// key that is too long.
    pub fn commit(self, options: CommitOptions, deadline: Instant) -> BoxFuture<'static, Result<CommitOutcome>> {
        Box::pin(async move {
            let outcome = self.commit_as(None, &mut None, options, deadline).await;
            if matches!(outcome, Err(Error::Conflict)) {
                sleep(CONFLICT_PAUSE).await;
            }
            outcome
        })
    }

    /// As [`Transaction::commit`], for an operation that retries until it succeeds. `Conflict` is returned once the
    /// operation is at the front of the retry queue; a retry with the same `turn` then precedes all other queued
    /// operations.
    ///
    /// # Errors
    /// As [`Transaction::commit`].
    pub fn commit_with_ticket(
        self,
        options: CommitOptions,
        turn: &mut RetryTicket,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<CommitOutcome>> {
        Box::pin(async move {
            let contender = turn.at(&self.node);
            self.commit_as(Some(contender), &mut turn.row, options, deadline).await
        })
    }

    async fn commit_as(
        mut self,
        contender: Option<Contender>,
        place: &mut Option<Arc<RowLocks>>,
        options: CommitOptions,
        deadline: Instant,
    ) -> Result<CommitOutcome> {
        let CommitOptions { idempotency, answer } = options;
        if self.writes.is_empty() && idempotency.is_none() && !self.is_always_validated {
            if self.locks.is_some() {
                self.confirm_locks(deadline).await?;
            }
            return Ok(CommitOutcome { version: self.version, answer });
        }
        self.node.progress.check()?;
        // At an older snapshot the leader has to validate the reads first: they may include a credential.
        if let Some(key) = &idempotency
            && self.is_newest
            && let Some(earlier) = self.earlier_outcome(key)?
        {
            sometimes("a retry finds its first outcome");
            return Ok(earlier);
        }
        self.seal_writes()?;
        let bytes = self.writes.bytes() + answer.len();
        let limit = self.node.transaction_bytes_max;
        if bytes > limit {
            return Err(Error::TooLarge { bytes, limit });
        }
        self.check_not_stalled()?;
        self.check_not_exhausted()?;
        self.node.leader.check_disk()?;
        self.node.progress.check_checkpoint()?;
        if !self.relinked.is_empty() {
            Box::pin(self.revive_links()).await?;
        }
        let updates = self.field_updates();
        let remembered = idempotency.as_ref().map(|key| (key, &answer[..]));
        let encoded = self.encode(remembered)?;
        let two_phase = self.split(remembered)?;
        let Transaction {
            node,
            version: snapshot,
            writes,
            mut read_set,
            snapshot: read,
            mut locks,
            lock_timeout,
            reads_existence,
            ..
        } = self;
        if mutant("commit-leaks-task") {
            spawn("leak", std::future::pending()).detach();
        }
        if mutant("commit-leaks-snapshot") {
            std::mem::forget(Arc::clone(&read));
        }
        // Release the snapshot: the commit may wait for a long time.
        drop(read);
        let keyed = idempotency.is_some();
        let written = writes.into_keys();
        if mutant("write-conflicts-not-checked") {
            read_set.forget(&written);
        }
        let commit = CommitRequest {
            snapshot,
            read_set,
            written,
            updates,
            encoded,
            keyed,
            contender,
            claim: None,
            lock_timeout,
            reads_existence,
        };
        let holder = if locks.is_some() { &mut locks } else { place };
        meter::begin_commit();
        let submitted = match two_phase {
            Some(two_phase) => two_phase.commit(&node, commit, holder, deadline).await,
            None => node.leader.commit(commit, holder, deadline).await,
        };
        if matches!(submitted, Err(Error::Conflict)) {
            meter::abandon_commit();
        }
        let mut outcome = submitted?;
        Quoted::strip(&mut outcome.answer);
        // Without a key the answer is not stored, so return the caller's own.
        Ok(if keyed { outcome } else { CommitOutcome { answer, ..outcome } })
    }

    /// Refuses data writes while the log is full. Metadata writes are allowed, so that members can still join and
    /// leave.
    fn check_not_stalled(&self) -> Result<()> {
        let stalled = self.node.shards.stalled();
        let is_metadata = || self.writes.iter().all(|(space, ..)| space == Space::Meta);
        if stalled.is_empty() || is_metadata() { Ok(()) } else { Err(Error::ShardsUnavailable(stalled)) }
    }

    fn earlier_outcome(&self, key: &IdempotencyKey) -> Result<Option<CommitOutcome>> {
        if mutant("repeated-mutation-applied-twice") {
            return Ok(None);
        }
        // The newest snapshot, not this transaction's: the first attempt may have committed since.
        let newest = self.node.store.snapshot();
        let record = idempotency::find(&newest, key)?;
        Ok(record.filter(|record| record.expiry > newest.version()).map(|record| record.outcome))
    }

    fn encode(&self, idempotency: Option<(&IdempotencyKey, &[u8])>) -> Result<EncodedCommit> {
        let mut writes = Vec::new();
        for (space, key, value) in self.writes.iter() {
            if key.len() > KEY_BYTES_MAX {
                return Err(vivarium_storage::Error::KeyTooLong { bytes: key.len(), limit: KEY_BYTES_MAX }.into());
            }
            writes.push(Write { space, key, value });
        }
        Ok(EncodedCommit::commit(self.version, &writes, idempotency))
    }
}

/// An operation's position in the retry queues. It persists across attempts, and is released on drop.
#[derive(Default)]
pub struct RetryTicket {
    contender: Option<(Weak<RunningNode>, Contender)>,
    /// Holds a row that the last attempt has waited for.
    row: Option<Arc<RowLocks>>,
    keeps_locks: bool,
}

impl RetryTicket {
    /// Says, before its first attempt, that all its attempts share the row locks of one transaction.
    pub fn keep_locks(&mut self) {
        self.keeps_locks = true;
    }

    /// Gives up the row that it keeps, so that an attempt which takes locks of its own does not wait for it.
    pub fn leave_row(&mut self) {
        self.row = None;
    }

    /// The operation's identity on `node`; a new one after the node has reopened.
    fn at(&mut self, node: &Arc<RunningNode>) -> Contender {
        let here = Arc::downgrade(node);
        match &self.contender {
            Some((there, contender)) if there.ptr_eq(&here) => *contender,
            _ => {
                let contender = match node.leader.retry_queues.contender() {
                    Contender::Local(id) if self.keeps_locks => Contender::Locking(id),
                    contender => contender,
                };
                (self.contender, self.row) = (Some((here, contender)), None);
                contender
            }
        }
    }
}

impl Drop for RetryTicket {
    fn drop(&mut self) {
        if let Some((node, contender)) = &self.contender
            && let Some(node) = node.upgrade()
        {
            node.leader.retry_queues.leave(*contender);
        }
    }
}
