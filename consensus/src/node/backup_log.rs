//! Reads applied commits from the Raft log, for continuous backups.
//!
//! Invariant: a page continues exactly the history that led to the requested position, or the read reports a gap.

use super::Node;
use crate::log_holds::LogHolder;
use crate::membership::LoggedCommit;
use crate::progress::RETRY_WITHOUT_LEADER;
use crate::raft::{self, Payload};
use crate::raft_loop::LogEnd;
use crate::rpc::{Request, Response};
use crate::running_node::RunningNode;
use crate::state_machine::command::{Command, Commit};
use crate::state_machine::{Decision, FeatureLevel, idempotency};
use crate::{Error, Result};
use bytes::Bytes;
use std::sync::Arc;
use vivarium_storage::engine::Position;
use vivarium_storage::runtime::{BoxFuture, Instant, mutant, sometimes};
use vivarium_storage::wal::GROUP;
use vivarium_storage::{Error as StorageError, Snapshot, Space, Version, Wal};

/// The log bytes that one page covers, unless a single entry is larger.
const PAGE_BYTES_MAX: u64 = 4 << 20;

/// The commits of consecutive log entries.
#[derive(Debug)]
pub struct LogPage {
    /// In commit order.
    pub commits: Vec<LoggedCommit>,
    /// The position after which the next page begins.
    pub end: Position,
    /// Whether further entries are applied already.
    pub has_more: bool,
}

/// Why a node's log does not continue from a position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LogGap {
    /// The entries after it are deleted.
    #[error("the node has purged the log entries that follow the backup")]
    Purged,
    /// It is not part of this node's history, and nothing records why.
    #[error("the cluster is missing the backup's last commits, because its data was rolled back or is a copy")]
    Diverged,
    /// A forced recovery has discarded it, or what followed it.
    #[error("the cluster was recovered, and may no longer have the backup's last commits")]
    Lost,
    /// The node has its last commit, but other entries after that, such as those of elections.
    #[error("the cluster has all commits of the backup, but it was rolled back since, or a copy of it was started")]
    Rewound,
}

impl Node {
    /// Renews a hold on the log, or begins one at the last applied entry.
    ///
    /// # Errors
    /// `Reopened`, `Stopped`.
    pub fn hold_log(&self, holder: LogHolder) -> Result<()> {
        let running = self.running()?;
        let index = running.log_holds.get(holder).unwrap_or_else(|| running.progress.applied());
        hold(&running, holder, index);
        Ok(())
    }

    /// Ends a hold on the log, for a backup that goes on at another node.
    pub fn release_log(&self, holder: LogHolder) {
        // A node that is not open has no holds.
        if let Ok(running) = self.running() {
            running.log_holds.release(holder);
        }
    }

    /// Asks the leader where its log ends, and writes nothing.
    ///
    /// # Errors
    /// `Unavailable`, `DeadlineExceeded`, `Reopened`, `Stopped`.
    pub fn log_end(&self, deadline: Instant) -> BoxFuture<'_, Result<LogEnd>> {
        Box::pin(async move {
            match self.running()?.leader.call_leader(&Request::LogEnd, deadline).await? {
                Response::LogEnd(end) => Ok(end),
                _ => Err(Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER }),
            }
        })
    }

    /// Sets what this node tells others about its cluster's own backup. The bytes mean nothing to this crate.
    pub fn set_backup_status(&self, status: Vec<u8>) {
        // A node that is not open answers nobody.
        if let Ok(running) = self.running() {
            running.leader.backup_status.store(Arc::new(status));
        }
    }

    /// What the leader has set with [`Node::set_backup_status`]. Empty if it has set nothing.
    ///
    /// # Errors
    /// `Unavailable`, `DeadlineExceeded`, `Reopened`, `Stopped`.
    pub fn leaders_backup_status(&self, deadline: Instant) -> BoxFuture<'_, Result<Vec<u8>>> {
        Box::pin(async move {
            match self.running()?.leader.call_leader(&Request::BackupStatus, deadline).await? {
                Response::Bytes(status) => Ok(status),
                _ => Err(Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER }),
            }
        })
    }

    /// The next commits between `after` and `snapshot`, reduced to the writes that `keep` accepts. Moves the hold to
    /// `after`. The snapshot must follow a linearizable read, or a lagging node appears to have diverged.
    ///
    /// # Errors
    /// `Reopened`, `Stopped`, `ShardsUnavailable`, storage errors.
    pub async fn read_log(
        &self,
        snapshot: &Snapshot,
        holder: LogHolder,
        after: Position,
        keep: impl Fn(Space, &[u8]) -> bool,
    ) -> Result<std::result::Result<LogPage, LogGap>> {
        self.read_log_holding(snapshot, holder, after.index, after, keep).await
    }

    /// As [`Node::read_log`], but holds the entries after the earlier index `held`, unless they are purged.
    ///
    /// # Errors
    /// As [`Node::read_log`].
    pub async fn read_log_holding(
        &self,
        snapshot: &Snapshot,
        holder: LogHolder,
        held: u64,
        after: Position,
        keep: impl Fn(Space, &[u8]) -> bool,
    ) -> Result<std::result::Result<LogPage, LogGap>> {
        let running = self.running()?;
        if let Some(gap) = find_gap(&running.wal, snapshot, after)? {
            running.log_holds.release(holder);
            return Ok(Err(gap));
        }
        let is_holdable = held < after.index && running.wal.term(GROUP, held).is_some();
        hold(&running, holder, if is_holdable { held } else { after.index });
        let applied = snapshot.position().index;
        let (mut commits, mut end, mut bytes) = (Vec::<LoggedCommit>::new(), after, 0);
        // After a concurrent purge this page is empty, and the next read reports the gap.
        for (index, term, payload) in running.wal.entries(GROUP, after.index + 1..applied + 1, PAGE_BYTES_MAX)? {
            (end.index, end.term) = (index, term);
            let commit = match decode(payload)? {
                Some(Command::Commit(commit)) => commit,
                // A planted bug: only the entries that carry their values are backed up.
                Some(Command::Decision(decision)) if mutant("backup-omits-two-phase-commits") => {
                    end.version = decision.commit.version;
                    continue;
                }
                Some(Command::Decision(decision)) => match complete(&running, decision).await? {
                    Some(commit) => commit,
                    None => return Ok(Err(LogGap::Purged)),
                },
                Some(Command::Watermark { .. }) | None => continue,
            };
            if commit.version <= end.version {
                return Ok(Err(LogGap::Diverged));
            }
            end.version = commit.version;
            if !is_duplicate(snapshot, &commit)? {
                commits.extend(reduce(commit, &keep));
            }
            // A decision is far smaller than its commit.
            bytes += commits.last().filter(|last| last.version() == end.version).map_or(0, |last| last.bytes().len());
            if bytes as u64 >= PAGE_BYTES_MAX {
                break;
            }
        }
        Ok(Ok(LogPage { commits, end, has_more: end.index < applied }))
    }
}

/// Holds the entries after `index`, and lengthens a short log. A hold ends after an hour or with a restart, and then
/// only the segments that are always kept let the backup resume.
fn hold(running: &RunningNode, holder: LogHolder, index: u64) {
    running.log_holds.set(holder, index);
    // A log that cannot create its segment stops the node.
    if running.wal.lengthen() && running.store.room() >= running.wal.sizes().segment_bytes {
        // The next append reports a failure.
        running.wal.roll(Box::new(drop));
    }
}

fn find_gap(wal: &Wal, snapshot: &Snapshot, after: Position) -> Result<Option<LogGap>> {
    if snapshot.lost_around(after.version)?.is_some() {
        return Ok(Some(LogGap::Lost));
    }
    let applied = snapshot.position();
    if after.index <= applied.index && after.term <= applied.term && after.version <= applied.version {
        let Some(term) = wal.term(GROUP, after.index) else { return Ok(Some(LogGap::Purged)) };
        // Nodes whose disks were rolled back repeat indexes and terms, but not versions.
        let version =
            if applied.version == after.version { None } else { last_version(wal, after.index, Version(u64::MAX))? };
        if term == after.term && version.is_none_or(|version| version == after.version) {
            return Ok(None);
        }
    }
    // A recovery may have kept the last commit, and discarded only the entries after it.
    if snapshot.lost_around(Version(after.version.0.saturating_add(1)))?.is_some() {
        return Ok(Some(LogGap::Lost));
    }
    // A planted bug: histories are judged by their entries, and not by their commits.
    let is_rewound = has_last_commit(wal, applied, after)? && !mutant("backup-refuses-undone-start");
    Ok(Some(if is_rewound { LogGap::Rewound } else { LogGap::Diverged }))
}

/// Whether the last commit of `position` is in the node's history. False if only purged entries could tell.
fn has_last_commit(wal: &Wal, applied: Position, position: Position) -> Result<bool> {
    if applied.version == position.version || position.version == Version(0) {
        return Ok(true);
    }
    Ok(applied.version > position.version
        && last_version(wal, position.index.min(applied.index), position.version)? == Some(position.version))
}

/// The version of the last commit at or before `index` that is no later than `latest`; `None` if the log has none.
fn last_version(wal: &Wal, index: u64, latest: Version) -> Result<Option<Version>> {
    for index in (1..=index).rev() {
        let Some((.., payload)) = wal.entries(GROUP, index..index + 1, 0)?.pop() else { break };
        if let Some(Command::Commit(commit) | Command::Decision(Decision { commit, .. })) = decode(payload)?
            && commit.version <= latest
        {
            return Ok(Some(commit.version));
        }
    }
    Ok(None)
}

fn decode(payload: Bytes) -> Result<Option<Command>> {
    let Payload::Command(bytes) = raft::payload(payload) else { return Ok(None) };
    let corrupt = |detail| StorageError::Corrupt { what: "log entry", path: "log".into(), detail };
    Ok(Some(Command::decode(&bytes).map_err(corrupt)?))
}

/// Rebuilds a decision's commit with the values of all shards; `None` if no node still has them.
async fn complete(running: &RunningNode, decision: Decision) -> Result<Option<Commit>> {
    sometimes("a continuous backup gathers a two-phase commit");
    let shards = decision.shards();
    let mut part = running.shards.parts.find(decision.prepared, shards)?;
    let (fetched, have_all_responded) = running.shards.fetch_part(decision.prepared, shards - part.shards).await;
    part.merge(&fetched);
    match part.shards == shards {
        false if !have_all_responded => Err(Error::ShardsUnavailable(shards - part.shards)),
        is_whole => Ok(is_whole.then(|| decision.complete(&part))),
    }
}

/// Whether the state machine skipped the commit. A replay cannot always tell: the snapshot of a single database has no
/// idempotency records.
fn is_duplicate(snapshot: &Snapshot, commit: &Commit) -> Result<bool> {
    let Some((key, _)) = &commit.idempotency else { return Ok(false) };
    Ok(idempotency::find(snapshot, key)?.is_some_and(|first| first.outcome.version < commit.version))
}

/// The part of a commit that belongs in the backup, if there is one.
fn reduce(mut commit: Commit, keep: impl Fn(Space, &[u8]) -> bool) -> Option<LoggedCommit> {
    let (written, required_level) = (commit.mutations.len(), FeatureLevel::required_key());
    commit
        .mutations
        .retain(|write| keep(write.space, &write.key) || (write.space == Space::Meta && write.key == required_level));
    // Otherwise the stored answer may belong to another database.
    let is_whole = written > 0 && commit.mutations.len() == written;
    commit.idempotency.take_if(|(key, _)| !is_whole && !keep(Space::Meta, &idempotency::key_of(key)));
    (!commit.mutations.is_empty() || commit.idempotency.is_some()).then(|| LoggedCommit::encode(&commit))
}
