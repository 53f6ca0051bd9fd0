//! The decisions of a continuous backup: what to fetch from which node, and what to do with the answer. Its caller
//! fetches, and runs the slow work as [`Task`]s beside the log.
//!
//! The backup is a series of *generations*, each a snapshot and the log of the commits after it (`archive/`).
//!
//! 1. `resume` opens the stored log that reaches furthest. In an empty folder, the follower first stores a snapshot,
//!    and creates its log once the snapshot is durable.
//! 2. The follower asks a node for the commits after the end of the log, and appends the answer as a *frame*. It
//!    repeats this at once while the node has more, and otherwise after a pause.
//! 3. The node holds its Raft log from the requested position on. A request names only a position up to which the
//!    backup is durable, so the node may purge what lies before it. A hold expires, and gives way if the node's log
//!    grows too large.
//! 4. When a new generation is due, a task stores its snapshot while the current log goes on. The new log then catches
//!    up, and only then replaces the current one (`successor.rs`).
//! 5. An inspection checks the folder regularly. It deletes old generations only after it has found the generation with
//!    the newest moment whole (`inspection.rs`).
//!
//! Invariant: a log never skips a commit, and no generation begins before a node has answered for the end of the stored
//! log.
//!
//! When a step fails (`outage.rs`):
//!
//! - If a node cannot be reached, the follower asks the next one. If the object store is unavailable, the follower
//!   waits for it. A backup that has never begun gives up instead, because a wrong address is the likelier cause.
//! - If no node has the commits that follow the log, the backup has a *gap*. The follower warns, and begins a new
//!   generation. No moment within the gap can be restored.
//! - If the cluster lacks commits that the backup has, because its data was rolled back or is a copy, the follower ends
//!   with a refusal, and deletes nothing.
//! - If a new snapshot fails, the current log goes on, and the snapshot is tried again after a pause.
//! - Repeated refusals by the server, and a failure of a local folder while the log is written, end the backup.

mod fetch;
mod inspection;
mod outage;
mod resumption;
mod snapshot_task;
mod successor;
#[cfg(test)]
#[cfg(not(madsim))]
pub(crate) mod tests;

pub use fetch::{Fetch, FetchError};
pub use inspection::Inspection;
pub use snapshot_task::SnapshotTask;

use crate::archive::{Generation, LogWriter, Retention, Span};
use crate::frame::{Frame, FrameHeader};
use crate::recovery_point::timestamp;
use crate::{BackupStatus, Encryption, Error, ErrorKind, Location, LogRequest, Result, Step};
use fetch::{Fetched, interrupted};
use inspection::Inspections;
use outage::Outage;
use std::io::Read;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;
use successor::{Backoff, Successor};
use vivarium_storage::Version;
use vivarium_storage::runtime::{Runtime, mutant, sometimes};

/// The pause when the backup is up to date, and after a failure.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The same for an object store, where each frame is a request with a price.
const STORE_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The pause grows by that interval with each failure of the store, up to this.
const STORE_PAUSE_MAX: Duration = Duration::from_secs(10);

/// A continuous backup in progress.
pub struct Follower<E> {
    options: FollowOptions,
    dir: Location,
    retention: Option<Retention>,
    encryption: E,
    runtime: Runtime,
    /// The index of the node in use.
    node: usize,
    holder: u64,
    /// The log that has the newest moment; `None` while a snapshot is needed.
    log: Option<Log>,
    /// The log that had it, while a snapshot is needed.
    ended: Option<Span>,
    /// Whether the last request was for the end of one of those two, and showed no other history.
    is_confirmed: bool,
    /// The last commit of the log, if a writer was refused for lacking it.
    contested: Option<Version>,
    /// Why the log's generation cannot be restored whole. The log goes on until a new generation replaces it.
    damage: Option<String>,
    /// The newest generation that this follower has found or begun.
    newest: Option<Generation>,
    successor: Successor,
    snapshot_backoff: Option<Backoff>,
    inspections: Inspections,
    /// The status, but for what [`Follower::status`] adds.
    status: BackupStatus,
    outage: Outage,
    notices: Vec<Notice>,
}

/// The options of a continuous backup.
pub struct FollowOptions {
    /// Its folder. The caller has locked a local one with [`crate::archive::lock`].
    pub dir: PathBuf,
    /// The names of the nodes, for messages; at least one.
    pub nodes: Vec<String>,
    /// How often a new generation begins; `None` for never.
    pub snapshot_interval: Option<Duration>,
}

/// Slow work, which the caller runs while it goes on fetching. A later [`Follower::receive`] gets the result.
pub enum Task {
    /// Stores the snapshot of a new generation.
    Snapshot(SnapshotTask),
    /// Checks the folder, and deletes old generations.
    Inspection(Inspection),
}

/// A message for the operator.
#[derive(Debug)]
pub enum Notice {
    /// All is well.
    Progress(String),
    /// A failure, or its end.
    Warning(String),
}

/// A log that is open for appending.
struct Log {
    /// Its last frame is that of the time when the log was opened.
    opened: Span,
    writer: LogWriter,
}

/// What the next request is for.
enum Purpose<'a> {
    Append(&'a Log),
    CatchUp(&'a Log),
    /// Asks whether the cluster still has the last commit of a log that cannot be continued.
    Confirm(&'a Span),
    Snapshot,
}

impl<E: Encryption> Follower<E> {
    /// A follower that has read nothing yet: call [`Follower::resume`] first.
    pub fn new(options: FollowOptions, encryption: E, runtime: Runtime) -> Follower<E> {
        Follower {
            dir: Location::from(&options.dir),
            retention: None,
            options,
            encryption,
            holder: runtime.random(),
            runtime,
            node: 0,
            log: None,
            ended: None,
            is_confirmed: false,
            contested: None,
            damage: None,
            newest: None,
            successor: Successor::None,
            snapshot_backoff: None,
            inspections: Inspections::default(),
            status: BackupStatus::default(),
            outage: Outage::default(),
            notices: Vec::new(),
        }
    }

    /// Writes to `dir`, which may be in an object store, in place of the folder of its options.
    #[must_use]
    pub fn at(self, dir: Location) -> Follower<E> {
        Follower { dir, ..self }
    }

    /// Deletes all but so many of the newest generations; none with `None`.
    #[must_use]
    pub fn keeping(self, generations: Option<NonZeroUsize>) -> Follower<E> {
        let retention = generations.map(|count| Retention::new(count, self.options.snapshot_interval));
        Follower { retention, ..self }
    }

    /// Examines all generations at each inspection, for a simulation that cannot wait for an hour.
    #[cfg(madsim)]
    #[must_use]
    pub fn examining_all(mut self) -> Follower<E> {
        self.inspections.trust_time = Duration::ZERO;
        self
    }

    /// The index of the node to ask.
    pub fn node(&self) -> usize {
        self.node
    }

    /// The id under which nodes retain their logs for it.
    pub fn holder(&self) -> u64 {
        self.holder
    }

    /// What to ask it for. That is a snapshot only while there is no log to continue.
    pub fn next_fetch(&self) -> Fetch {
        match self.purpose() {
            Purpose::Append(log) => Fetch::Log(self.complete(log.writer.request())),
            Purpose::CatchUp(log) => Fetch::Log(log.writer.request()),
            Purpose::Confirm(ended) => Fetch::Log(self.complete(LogRequest::after(&ended.manifest, ended.last.end))),
            Purpose::Snapshot => Fetch::Snapshot { holder: self.holder },
        }
    }

    /// Stores the answer to [`Follower::next_fetch`]. Returns the pause before the next request.
    ///
    /// # Errors
    /// A refusal by the server, a cluster that lacks stored commits, or a failure of the folder. The follower must not
    /// be used afterwards.
    pub fn receive(&mut self, response: Fetched<impl Read>) -> Result<Duration> {
        let stored = match self.purpose() {
            Purpose::CatchUp(_) => return self.catch_up(response),
            Purpose::Append(_) => response.and_then(|body| self.append(body)).or_else(|error| self.accept_gap(error)),
            Purpose::Confirm(_) => response.map(drop).or_else(|error| self.accept_gap(error)),
            Purpose::Snapshot => self.save_snapshot(response),
        };
        let stored = stored.and_then(|()| self.begin_successor());
        self.is_confirmed = stored.is_ok();
        match stored {
            Ok(()) if self.log.is_some() => self.end_outage(),
            Ok(()) => {}
            Err(error) => self.recover(error)?,
        }
        self.collect_inspection()?;
        Ok(self.pause())
    }

    /// The next work that is due. Call it after each [`Follower::receive`] until it returns `None`.
    pub fn take_task(&mut self) -> Option<Task> {
        self.take_inspection().map(Task::Inspection).or_else(|| self.take_snapshot().map(Task::Snapshot))
    }

    /// Why the last attempt to store commits has failed, if it has. [`Follower::status`] has the other steps too.
    pub fn problem(&self) -> Option<&str> {
        self.outage.message.as_deref()
    }

    /// What can be restored, and what is failing.
    pub fn status(&self) -> BackupStatus {
        let mut status = self.status.clone();
        status.failures.extend(self.problem().map(|problem| (Step::Log, problem.to_owned())));
        match (&self.damage, &self.log) {
            (Some(damage), _) => {
                let message = format!("{damage} New commits cannot be restored until a new snapshot is stored.");
                status.failures.insert(Step::Check, message);
            }
            (None, Some(log)) => {
                status.restorable_until = Some(log.writer.last().through).filter(|until| *until > Version(0));
                status.newest_snapshot = Some(Version(log.opened.manifest.created));
            }
            (None, None) => {}
        }
        status.restorable_from.take_if(|from| Some(*from) > status.restorable_until);
        status
    }

    /// The request of a follower that is told to stop, and first fetches every commit acknowledged until then.
    ///
    /// # Errors
    /// When it has no log from which those can be restored.
    pub fn final_request(&self) -> Result<LogRequest> {
        let (Some(log), None) = (&self.log, &self.damage) else { return Err(stopped_without_log()) };
        Ok(self.complete(log.writer.request()))
    }

    /// Stores the answer to [`Follower::final_request`]. Returns whether the server has more.
    ///
    /// # Errors
    /// Any failure, with how far the backup reaches.
    pub fn receive_final(&mut self, response: Fetched<impl Read>) -> Result<bool> {
        // A snapshot that is stored gets its log, which the next start continues.
        let appended = response.and_then(|body| self.append(body)).and_then(|()| self.begin_successor());
        let last = self.last_frame().ok_or_else(stopped_without_log)?;
        let reach = format!("Stopped. The backup reaches {}", timestamp(last.through));
        let Error { kind, message } = match appended {
            Ok(()) if last.has_more => return Ok(true),
            Ok(()) => {
                self.inform(format!("{reach}, and has every commit that was acknowledged before the signal."));
                return Ok(false);
            }
            Err(error) => error.into_error(),
        };
        Err(Error::new(kind, format!("{reach}; later commits could not be fetched. {message}")))
    }

    /// The last frame that is durable; `None` while a snapshot is needed.
    pub fn last_frame(&self) -> Option<FrameHeader> {
        self.log.as_ref().map(|log| log.writer.last())
    }

    /// The messages since the last call.
    pub fn take_notices(&mut self) -> Vec<Notice> {
        std::mem::take(&mut self.notices)
    }

    fn purpose(&self) -> Purpose<'_> {
        match (&self.log, &self.ended, &self.successor) {
            // The two logs take turns, so no commit waits for the new one.
            (Some(_), _, Successor::CatchingUp(next)) if self.is_confirmed => Purpose::CatchUp(next),
            (Some(log), ..) => Purpose::Append(log),
            (None, Some(_), Successor::None) if self.is_confirmed => Purpose::Snapshot,
            (None, Some(ended), _) => Purpose::Confirm(ended),
            (None, None, _) => Purpose::Snapshot,
        }
    }

    /// Adds to a request for the end of the backup what the log alone does not know.
    fn complete(&self, request: LogRequest) -> LogRequest {
        let contested = self.contested == Some(Version(request.version));
        LogRequest { hold: self.successor.needs_log_after(), contested, ..request }
    }

    fn append(&mut self, body: impl Read) -> Fetched<()> {
        let frame = self.read_frame(body)?;
        let log = self.log.as_mut().ok_or_else(stopped_without_log)?;
        if matches!(self.successor, Successor::Uploading(_)) {
            // A planted bug: no commit is stored during a snapshot.
            if mutant("backup-log-waits-for-snapshot") {
                return Ok(());
            }
            sometimes("a continuous backup stores a frame during a snapshot");
        }
        Ok(log.writer.append(frame, &self.encryption)?)
    }

    fn read_frame(&self, body: impl Read) -> Result<Frame> {
        Frame::read(body, 0).map_err(|fault| interrupted(&self.options.nodes[self.node], &fault))
    }

    fn pause(&self) -> Duration {
        if self.outage.store_failures > 0 {
            return STORE_POLL_INTERVAL.saturating_mul(self.outage.store_failures).min(STORE_PAUSE_MAX);
        }
        let has_work = match self.purpose() {
            Purpose::Append(log) => log.writer.last().has_more,
            Purpose::CatchUp(_) | Purpose::Snapshot => true,
            Purpose::Confirm(_) => false,
        };
        if has_work && self.outage.failures == 0 { Duration::ZERO } else { self.poll_interval() }
    }

    fn poll_interval(&self) -> Duration {
        if self.dir.is_in_store() { STORE_POLL_INTERVAL } else { POLL_INTERVAL }
    }

    /// The log with the newest moment; `None` until the backup has begun.
    fn span(&self) -> Option<Span> {
        self.log.as_ref().map(Log::span).or_else(|| self.ended.clone())
    }

    /// The time since `micros`. A clock that was set back must not postpone what is due.
    fn elapsed(&self, micros: u64) -> Duration {
        Duration::from_micros(self.runtime.now_micros().abs_diff(micros))
    }

    fn inform(&mut self, text: String) {
        self.notices.push(Notice::Progress(text));
    }
}

impl Log {
    fn span(&self) -> Span {
        Span { last: self.writer.last(), ..self.opened.clone() }
    }
}

fn stopped_without_log() -> Error {
    Error::new(ErrorKind::Unreachable, "Stopped while a snapshot was still needed.")
}
