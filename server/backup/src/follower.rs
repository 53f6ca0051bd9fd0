//! The decisions of a continuous backup: what to fetch from which node, and what to do with the answer. Its caller fetches.
//!
//! Invariant: a log never skips a commit. After a gap the follower warns, and begins a new generation.

use crate::archive::{Generation, LogReader, LogWriter, Manifest, Retention};
use crate::frame::{Frame, FrameHeader};
use crate::recovery_point::{missing_logs, timestamp};
use crate::store::{self, Existing};
use crate::{BackupRefusal, BackupWriter, DecodeError, Encryption, Error, ErrorKind, Location, LogRequest, Result};
use std::io::Read;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;
use vivarium_storage::engine::Position;
use vivarium_storage::runtime::{self, Instant, Runtime, mutant, sometimes};

/// The pause when the backup is up to date, and after a failure.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The same for an object store, where each frame is a request with a price.
const STORE_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The pause grows by that interval with each failure of the store, up to this.
const STORE_PAUSE_MAX: Duration = Duration::from_secs(10);
/// How often a lasting failure is reported again, a failed periodic snapshot is retried, and the folder is inspected.
const REMINDER_INTERVAL: Duration = Duration::from_secs(60);
/// Refusals per node before the follower gives up. A restarting local server's key may be briefly unavailable.
const REFUSALS_MAX: usize = 3;

/// A continuous backup in progress.
pub struct Follower<E> {
    options: FollowOptions,
    dir: Location,
    retention: Option<Retention>,
    /// When the generations were last listed; `None` if that is due.
    inspected: Option<Instant>,
    encryption: E,
    runtime: Runtime,
    /// The index of the node in use.
    node: usize,
    holder: u64,
    /// The manifest of the newest generation.
    manifest: Option<Manifest>,
    /// `None` while a snapshot is needed.
    log: Option<LogWriter>,
    /// A periodic snapshot is fetched next.
    wants_snapshot: bool,
    /// A snapshot that takes over once the current log has reached its position.
    successor: Option<(Generation, Manifest, Position)>,
    snapshot_failed: Option<Instant>,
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

/// A request to a node.
pub enum Fetch {
    /// A backup, after which the node retains its log for this holder.
    Snapshot {
        /// See [`LogRequest::holder`].
        holder: u64,
    },
    /// The next frame.
    Log(LogRequest),
}

/// Why a request got no usable answer.
#[derive(Debug)]
pub enum FetchError {
    /// The node's log does not continue the backup, for this reason.
    Gap(String),
    /// The node is busy or has no leader.
    Postponed(String),
    /// Its kind is [`ErrorKind::Unreachable`] if trying again may help.
    Failed(Error),
}

/// A message for the operator.
#[derive(Debug)]
pub enum Notice {
    /// All is well.
    Progress(String),
    /// A failure, or its end.
    Warning(String),
}

/// The failures since the last success.
#[derive(Default)]
struct Outage {
    failures: usize,
    refusals: usize,
    store_failures: u32,
    /// The last that is retried.
    message: Option<String>,
    reported: Option<Instant>,
}

type Fetched<T> = std::result::Result<T, FetchError>;

impl From<Error> for FetchError {
    fn from(failure: Error) -> FetchError {
        FetchError::Failed(failure)
    }
}

impl Fetch {
    /// The path with the query string.
    pub fn path(&self) -> String {
        match self {
            Fetch::Snapshot { holder } => format!("/admin/backup?holder={holder}"),
            Fetch::Log(request) => request.path(),
        }
    }
}

impl<E: Encryption> Follower<E> {
    /// A follower that has read nothing yet: call [`Follower::resume`] first.
    pub fn new(options: FollowOptions, encryption: E, runtime: Runtime) -> Follower<E> {
        Follower {
            dir: Location::from(&options.dir),
            retention: None,
            inspected: None,
            options,
            encryption,
            holder: runtime.random(),
            runtime,
            node: 0,
            manifest: None,
            log: None,
            wants_snapshot: false,
            successor: None,
            snapshot_failed: None,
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

    /// Opens the newest log, if there is one that can be continued.
    ///
    /// # Errors
    /// A failure of the folder, or one that was written with other encryption options.
    pub fn resume(&mut self) -> Result<()> {
        self.notices.extend(missing_logs(&self.dir)?.into_iter().map(Notice::Warning));
        let Some(generation) = Generation::list(&self.dir)?.pop() else { return Ok(()) };
        let path = generation.log();
        let mut log = LogReader::open(generation.log_file()).map_err(|fault| Error::unusable(&path, &fault))?;
        if log.manifest.recipients != self.encryption.digest() {
            let message = format!(
                "{} was started with different encryption options. Pass the same recipients as before, or choose another folder.",
                self.dir.display()
            );
            return Err(Error::new(ErrorKind::Usage, message));
        }
        (self.holder, self.manifest) = (log.manifest.holder, Some(log.manifest.clone()));
        match log.skip_to_end() {
            Ok(()) if generation.has_snapshot(log.manifest.checksum)? => {
                sometimes("a continuous backup resumes its log");
                self.inform(format!("Resuming {} after {}.", path.display(), timestamp(log.through())));
                self.log = Some(LogWriter::resume(&path, log)?);
            }
            Ok(()) => self.report_gap(
                &timestamp(log.start.version),
                &format!("{} is missing or damaged.", generation.snapshot().display()),
            ),
            Err(fault @ DecodeError::Damaged { .. }) => {
                self.report_gap(&timestamp(log.through()), &Error::unusable(&path, &fault).message)
            }
            Err(fault) => return Err(Error::unusable(&path, &fault)),
        }
        Ok(())
    }

    /// The index of the node to ask.
    pub fn node(&self) -> usize {
        self.node
    }

    /// The id under which nodes retain their logs for it.
    pub fn holder(&self) -> u64 {
        self.holder
    }

    /// What to ask it for.
    pub fn next_fetch(&self) -> Fetch {
        match self.log.as_ref().filter(|_| !self.wants_snapshot) {
            Some(log) => Fetch::Log(log.request()),
            None => Fetch::Snapshot { holder: self.holder },
        }
    }

    /// Stores the answer to [`Follower::next_fetch`]. Returns the pause before the next request.
    ///
    /// # Errors
    /// A refusal by the server, or a failure of the folder. The follower must not be used afterwards.
    pub fn receive(&mut self, response: Fetched<impl Read>) -> Result<Duration> {
        match self.store(response) {
            Ok(()) if self.wants_snapshot => return Ok(Duration::ZERO),
            Ok(()) => {
                if std::mem::take(&mut self.outage).reported.is_some() {
                    self.notices.push(Notice::Warning("The backup has resumed.".to_owned()));
                }
            }
            Err(error) => self.recover(error)?,
        }
        if self.outage.store_failures > 0 {
            return Ok(STORE_POLL_INTERVAL.saturating_mul(self.outage.store_failures).min(STORE_PAUSE_MAX));
        }
        let pauses = self.outage.failures > 0 || self.last_frame().is_some_and(|last| !last.has_more);
        let interval = if self.dir.is_in_store() { STORE_POLL_INTERVAL } else { POLL_INTERVAL };
        Ok(if pauses { interval } else { Duration::ZERO })
    }

    /// Why the last attempt has failed, if it has.
    pub fn problem(&self) -> Option<&str> {
        self.outage.message.as_deref()
    }

    /// The request of a follower that is told to stop, and first fetches every commit acknowledged until then.
    ///
    /// # Errors
    /// When it has no log.
    pub fn final_request(&self) -> Result<LogRequest> {
        self.log.as_ref().map(LogWriter::request).ok_or_else(stopped_without_log)
    }

    /// Stores the answer to [`Follower::final_request`]. Returns whether the server has more.
    ///
    /// # Errors
    /// Any failure, with how far the backup reaches.
    pub fn receive_final(&mut self, response: Fetched<impl Read>) -> Result<bool> {
        let appended = response.and_then(|body| self.append(body));
        let last = self.last_frame().ok_or_else(stopped_without_log)?;
        let reach = format!("Stopped. The backup reaches {}", timestamp(last.through));
        let Error { kind, message } = match appended {
            Ok(()) if last.has_more => return Ok(true),
            Ok(()) => {
                self.inform(format!("{reach}, and has every commit that was acknowledged before the signal."));
                return Ok(false);
            }
            Err(FetchError::Gap(reason) | FetchError::Postponed(reason)) => Error::new(ErrorKind::Refused, reason),
            Err(FetchError::Failed(failure)) => failure,
        };
        Err(Error::new(kind, format!("{reach}; later commits could not be fetched. {message}")))
    }

    /// The last frame that is durable; `None` while a snapshot is needed.
    pub fn last_frame(&self) -> Option<FrameHeader> {
        self.log.as_ref().map(LogWriter::last)
    }

    /// The messages since the last call.
    pub fn take_notices(&mut self) -> Vec<Notice> {
        std::mem::take(&mut self.notices)
    }

    fn store(&mut self, response: Fetched<impl Read>) -> Fetched<()> {
        if std::mem::take(&mut self.wants_snapshot) || self.log.is_none() {
            let saved = response.and_then(|body| self.save_snapshot(body));
            saved.inspect_err(|_| self.snapshot_failed = Some(runtime::now()))?;
        } else {
            self.append(response?)?;
            let is_due = self.is_snapshot_due();
            self.inspected.take_if(|at| is_due || at.elapsed() >= REMINDER_INTERVAL);
            self.wants_snapshot = is_due;
        }
        let reached = self.last_frame().map_or(u64::MAX, |last| last.end.index);
        if let Some((generation, manifest, start)) = self.successor.clone().filter(|(.., start)| start.index <= reached)
        {
            if self.log.is_some() {
                sometimes("a continuous backup begins a generation without a gap");
            }
            self.log = Some(LogWriter::create(generation.log_file(), manifest.clone(), start)?);
            (self.manifest, self.successor, self.inspected) = (Some(manifest), None, None);
            self.inform(format!("Appending later commits to {}.", generation.log().display()));
        }
        Ok(self.tend()?)
    }

    /// Looks for another writer in a store, and deletes old generations. Only the former ends the backup.
    fn tend(&mut self) -> Result<()> {
        let Some(log) = self.log.as_ref().filter(|_| self.successor.is_none()) else { return Ok(()) };
        // Until a new log has caught up, its predecessor has the newest moment. A planted bug: that one goes at once.
        let is_behind = log.last().has_more && !mutant("backup-prunes-before-catching-up");
        if is_behind || (self.retention.is_none() && !self.dir.is_in_store()) {
            return Ok(());
        }
        let tended = if self.inspected.is_some() {
            self.retention.as_mut().map_or(Ok(()), Retention::sweep)
        } else {
            self.inspected = Some(runtime::now());
            let generations = Generation::list(&self.dir);
            if let Ok(generations) = &generations {
                check_is_newest(log, generations)?;
            }
            generations.and_then(|generations| self.prune(&generations))
        };
        if let Err(error) = tended {
            self.notices.push(Notice::Warning(format!("Warning: old generations were not cleaned up. {error}")));
        }
        Ok(())
    }

    fn prune(&mut self, generations: &[Generation]) -> Result<()> {
        let Some(retention) = &mut self.retention else { return Ok(()) };
        let deleted = retention.prune(&self.dir, generations, self.runtime.now_micros())?;
        for generation in &generations[..deleted] {
            self.inform(format!("Deleted {} and its snapshot.", generation.log().display()));
        }
        Ok(())
    }

    fn append(&mut self, body: impl Read) -> Fetched<()> {
        let frame = Frame::read(body, 0).map_err(|fault| self.interrupted(&fault))?;
        let log = self.log.as_mut().ok_or_else(stopped_without_log)?;
        Ok(log.append(frame, &self.encryption)?)
    }

    fn is_snapshot_due(&self) -> bool {
        let Some((last, manifest)) = self.last_frame().zip(self.manifest.as_ref()) else { return true };
        let age = Duration::from_micros(self.runtime.now_micros().saturating_sub(manifest.created));
        self.options.snapshot_interval.is_some_and(|interval| age >= interval)
            && self.successor.is_none()
            && !last.has_more
            && self.snapshot_failed.is_none_or(|failed| failed.elapsed() >= REMINDER_INTERVAL)
    }

    fn save_snapshot(&mut self, body: impl Read) -> Fetched<()> {
        let generation = Generation::next(&self.dir)?;
        let mut writer = BackupWriter::begin(&generation.snapshot_file(), Existing::Keep, &self.encryption)?;
        let contents = writer.copy(body, |fault, _| self.interrupted(&fault))?;
        if self.manifest.as_ref().is_some_and(|earlier| !earlier.has_source_of(&contents)) {
            return Err(Error::new(ErrorKind::Refused, BackupRefusal::OtherSource.to_string()).into());
        }
        store::claim(&self.dir, &contents.cluster)?;
        store::check_exclusion(&self.dir, &contents.cluster)?;
        let (summary, checksum) = writer.end_with_checksum(&contents)?;
        self.inform(summary);
        let manifest = Manifest {
            cluster: contents.cluster,
            database: contents.database_id,
            holder: self.holder,
            recipients: self.encryption.digest(),
            checksum: checksum.map_or_else(|| generation.checksum(), Ok)?,
            created: self.runtime.now_micros(),
        };
        self.successor = Some((generation, manifest, contents.position));
        Ok(())
    }

    /// Prepares the next attempt, or returns the failure that ends the backup.
    fn recover(&mut self, error: FetchError) -> Result<()> {
        // No other node would help. If the backup never started, a wrong endpoint is more likely than an outage.
        if let FetchError::Failed(failure @ Error { kind: ErrorKind::StoreUnavailable, .. }) = error {
            if self.manifest.is_none() {
                return Err(failure);
            }
            sometimes("a continuous backup waits for its store");
            self.outage.store_failures = self.outage.store_failures.saturating_add(1);
            self.report_outage(failure.message);
            return Ok(());
        }
        let nodes = self.options.nodes.len();
        self.outage.failures += 1;
        let all_were_asked = self.outage.failures >= nodes;
        match error {
            FetchError::Gap(reason) if all_were_asked => {
                if let Some(log) = self.log.take() {
                    sometimes("a continuous backup has a gap, because the log was purged");
                    self.report_gap(&timestamp(log.last().through), &reason);
                }
                return Ok(());
            }
            // Another node may still have the entries.
            FetchError::Gap(_) => {}
            // If the backup never started, a wrong URL is more likely than an outage.
            FetchError::Failed(failure) if all_were_asked && self.manifest.is_none() => return Err(failure),
            FetchError::Postponed(message) | FetchError::Failed(Error { kind: ErrorKind::Unreachable, message }) => {
                self.report_outage(message);
            }
            FetchError::Failed(failure) => {
                self.outage.refusals += 1;
                if failure.kind != ErrorKind::Refused || self.outage.refusals >= REFUSALS_MAX * nodes {
                    return Err(failure);
                }
            }
        }
        sometimes("a continuous backup turns to the next node");
        self.node = (self.node + 1) % nodes;
        Ok(())
    }

    fn report_outage(&mut self, message: String) {
        if self.outage.reported.is_none_or(|reported| reported.elapsed() >= REMINDER_INTERVAL) {
            let warning = format!("Warning: the backup was interrupted and is retrying. {message}");
            self.notices.push(Notice::Warning(warning));
            self.outage.reported = Some(runtime::now());
        }
        self.outage.message = Some(message);
    }

    fn inform(&mut self, text: String) {
        self.notices.push(Notice::Progress(text));
    }

    fn report_gap(&mut self, since: &str, reason: &str) {
        self.notices.push(Notice::Warning(format!(
            "WARNING: THE BACKUP HAS A GAP. {reason}\nTaking a new snapshot. No moment between {since} and that snapshot can be restored."
        )));
    }

    fn interrupted(&self, fault: &DecodeError) -> Error {
        let node = &self.options.nodes[self.node];
        Error::new(ErrorKind::Unreachable, format!("The response of {node} is unusable: {fault}."))
    }
}

/// Fails if a restore would not use this log. Two writers that have a generation each never meet at a frame.
fn check_is_newest(log: &LogWriter, generations: &[Generation]) -> Result<()> {
    if !generations.iter().any(|generation| generation.log() == log.path()) {
        return Err(Error::new(ErrorKind::File, format!("{} was deleted.", log.path().display())));
    }
    let newest = generations.last().map(Generation::log).filter(|newest| newest != log.path());
    newest.map_or(Ok(()), |newest| Err(Error::other_writer(&newest)))
}

fn stopped_without_log() -> Error {
    Error::new(ErrorKind::Unreachable, "Stopped while a snapshot was still needed.")
}
