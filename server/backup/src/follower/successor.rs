//! Begins a new generation: its snapshot is stored, its log catches up, and only then does it replace the current log.
//!
//! Invariant: until then the current log gets every commit, and the node holds its log from the snapshot's position.

use super::snapshot_task::{Saved, SnapshotPlan, SnapshotTask};
use super::{FetchError, Fetched, Follower, Log, Notice};
use crate::archive::{Generation, LogWriter, Span, are_of_one_history};
use crate::{Encryption, Error, ErrorKind, Result, Step};
use std::io::Read;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, TryRecvError, channel};
use std::time::Duration;
use vivarium_storage::Version;
use vivarium_storage::runtime::{mutant, sometimes};

/// The pause after a snapshot has failed.
const RETRY_PAUSE: Duration = Duration::from_secs(60);
/// The same while no new commit can be restored without it.
const URGENT_RETRY_PAUSE: Duration = Duration::from_secs(10);
/// The pause after a snapshot whose log could not be fetched. Each such attempt leaves a whole snapshot behind.
const ABANDONED_RETRY_PAUSE: Duration = Duration::from_secs(15 * 60);

/// The generation that is to replace the current one.
pub(super) enum Successor {
    None,
    Uploading(Upload),
    /// Its snapshot waits for the current log to reach its position.
    Saved(Box<Span>),
    CatchingUp(Box<Log>),
}

/// A [`SnapshotTask`] that is running.
pub(super) struct Upload {
    /// The end of the current log when the task was given out. The snapshot is no older.
    after: u64,
    result: Receiver<Fetched<Saved>>,
    _interest: Arc<()>,
}

/// A pause before the next snapshot.
pub(super) struct Backoff {
    since_micros: u64,
    pause: Duration,
}

impl Successor {
    /// The index after which it needs the node's log.
    pub fn needs_log_after(&self) -> Option<u64> {
        match self {
            Successor::None => None,
            Successor::Uploading(upload) => Some(upload.after),
            Successor::Saved(span) => Some(span.start.index),
            Successor::CatchingUp(log) => Some(log.writer.last().end.index),
        }
    }

    /// Its generation, while the creation of its log is not confirmed.
    pub fn unconfirmed_generation(&self) -> Option<&Generation> {
        match self {
            Successor::Saved(span) => Some(&span.generation),
            Successor::None | Successor::Uploading(_) | Successor::CatchingUp(_) => None,
        }
    }
}

impl<E: Encryption> Follower<E> {
    /// The task of a snapshot, if one is due.
    pub(super) fn take_snapshot(&mut self) -> Option<SnapshotTask> {
        if !self.is_confirmed || !matches!(self.successor, Successor::None) {
            return None;
        }
        let log = self.log.as_ref()?;
        let last = log.writer.last();
        let age = self.elapsed(log.opened.manifest.created);
        let is_old = self.options.snapshot_interval.is_some_and(|interval| age >= interval) && !last.has_more;
        let is_urgent = self.damage.is_some();
        let waits = self.snapshot_backoff.as_ref().is_some_and(|backoff| {
            self.elapsed(backoff.since_micros) < if is_urgent { URGENT_RETRY_PAUSE } else { backoff.pause }
        });
        if waits || !(is_old || is_urgent) {
            return None;
        }
        let (sender, result) = channel();
        let interest = Arc::new(());
        let task = SnapshotTask {
            plan: self.plan_snapshot(),
            node: self.node,
            result: sender,
            interest: Arc::downgrade(&interest),
        };
        self.successor = Successor::Uploading(Upload { after: last.end.index, result, _interest: interest });
        Some(task)
    }

    /// Stores a snapshot while there is no log, which could go on meanwhile.
    pub(super) fn save_snapshot(&mut self, response: Fetched<impl Read>) -> Fetched<()> {
        let Saved { span, summary } = self.plan_snapshot().save(response?, &self.encryption)?;
        // The gap may be a rollback of the server.
        if self.is_before_end(&span) {
            self.discard(&span);
            return Err(FetchError::Diverged("The snapshot is older than the backup.".to_owned()));
        }
        self.inform(summary);
        self.successor = Successor::Saved(Box::new(span));
        Ok(())
    }

    /// Creates the log of a stored snapshot, once the current log has reached its position or has ended.
    pub(super) fn begin_successor(&mut self) -> Fetched<()> {
        self.collect_snapshot();
        let Successor::Saved(span) = &self.successor else { return Ok(()) };
        let span = Span::clone(span);
        let end = self.last_frame().map(|last| last.end);
        if self.is_before_end(&span) || end.is_some_and(|end| !are_of_one_history(end, span.start)) {
            self.discard(&span);
            self.fail_snapshot("It does not continue the log.", RETRY_PAUSE);
            return Ok(());
        }
        if end.is_some_and(|end| end.index < span.start.index) {
            return Ok(());
        }
        let writer = match LogWriter::create(span.generation.log_file(), span.manifest.clone(), span.start) {
            Err(error) if error.is_of_store() && self.log.is_some() => {
                self.fail(Step::Snapshot, format!("The log of the new snapshot was not begun. {error}"));
                return Ok(());
            }
            created => created?,
        };
        self.newest = Some(span.generation.clone());
        let log = Log { opened: span, writer };
        if self.log.is_none() {
            self.hand_over(log);
        } else {
            self.successor = Successor::CatchingUp(Box::new(log));
        }
        Ok(())
    }

    /// Stores a frame of the new log. Returns the pause before the next request, which is for the current log.
    pub(super) fn catch_up(&mut self, response: Fetched<impl Read>) -> Result<Duration> {
        self.is_confirmed = false;
        let frame = response.and_then(|body| Ok(self.read_frame(body)?));
        let Successor::CatchingUp(mut log) = std::mem::replace(&mut self.successor, Successor::None) else {
            unreachable!("only such a successor asks for frames")
        };
        match frame.and_then(|frame| Ok(log.writer.append(frame, &self.encryption)?)) {
            Ok(()) => {}
            Err(FetchError::Gap(reason) | FetchError::Diverged(reason)) => {
                self.fail_snapshot(&format!("Its log could not catch up. {reason}"), ABANDONED_RETRY_PAUSE);
                return Ok(Duration::ZERO);
            }
            Err(FetchError::Failed(failure @ Error { kind: ErrorKind::File, .. })) => return Err(failure),
            Err(error) => {
                self.fail(Step::Snapshot, format!("The log of the new snapshot is behind. {}", error.into_error()));
                self.successor = Successor::CatchingUp(log);
                return Ok(self.poll_interval());
            }
        }
        let last = log.writer.last();
        let end = self.last_frame().map_or(0, |current| current.end.index);
        if last.end.index < end || (last.end.index == end && last.has_more) {
            self.successor = Successor::CatchingUp(log);
            return Ok(Duration::ZERO);
        }
        sometimes("a continuous backup begins a generation without a gap");
        self.hand_over(*log);
        self.is_confirmed = true;
        Ok(self.pause())
    }

    fn hand_over(&mut self, log: Log) {
        let is_damaged = self.damage.take().is_some();
        let adjoins = self.ended.as_ref().is_some_and(|ended| ended.last.end.version == log.opened.start.version);
        if adjoins && !is_damaged {
            let relief = "The backup has no gap after all: nothing was committed before the new snapshot.";
            self.notices.push(Notice::Warning(relief.to_owned()));
        } else if is_damaged || self.log.is_none() {
            let Span { start, manifest, .. } = &log.opened;
            let from = if start.version == Version(0) { Version(manifest.created) } else { start.version };
            self.status.restorable_from = Some(from);
            self.status.has_gap = is_damaged || self.ended.is_some();
        }
        self.inform(format!("Appending later commits to {}.", log.opened.generation.log().display()));
        self.log = Some(log);
        self.ended = None;
        self.contested = None;
        self.successor = Successor::None;
        self.snapshot_backoff = None;
        self.inspections.make_due();
        self.succeed(Step::Snapshot);
    }

    fn plan_snapshot(&self) -> SnapshotPlan {
        SnapshotPlan {
            dir: self.dir.clone(),
            node_name: self.options.nodes[self.node].clone(),
            holder: self.holder,
            after: self.newest.clone(),
            source: self.span().map(|span| span.manifest),
            overlaps: self.log.is_some(),
            runtime: self.runtime.clone(),
        }
    }

    /// Takes the result of a task that has ended.
    fn collect_snapshot(&mut self) {
        let Successor::Uploading(upload) = &self.successor else { return };
        match upload.result.try_recv() {
            Ok(Ok(Saved { span, summary })) => {
                self.inform(summary);
                self.successor = Successor::Saved(Box::new(span));
            }
            Ok(Err(error)) => self.fail_snapshot(&error.into_error().message, RETRY_PAUSE),
            Err(TryRecvError::Disconnected) => self.fail_snapshot("Its task stopped early.", RETRY_PAUSE),
            Err(TryRecvError::Empty) => {}
        }
    }

    /// Whether a generation with this snapshot would claim moments of the log that has ended, without their commits.
    fn is_before_end(&self, snapshot: &Span) -> bool {
        self.ended.as_ref().is_some_and(|ended| snapshot.start.version < ended.last.end.version)
            && !mutant("backup-follows-diverged-writer")
    }

    /// Deletes a snapshot that gets no log.
    fn discard(&mut self, snapshot: &Span) {
        self.successor = Successor::None;
        if let Err(error) = snapshot.generation.snapshot_file().delete() {
            tracing::debug!(%error, "an unused snapshot stays until it is pruned");
        }
    }

    fn fail_snapshot(&mut self, reason: &str, pause: Duration) {
        self.successor = Successor::None;
        self.snapshot_backoff = Some(Backoff { since_micros: self.runtime.now_micros(), pause });
        self.fail(Step::Snapshot, format!("A new snapshot has failed. {reason}"));
    }
}
