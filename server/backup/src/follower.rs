//! The decisions of a continuous backup: what to fetch from which node, and what to do with the answer. Its caller fetches.
//!
//! Invariant: a log never skips a commit. After a gap the follower warns, and begins a new generation.

use crate::archive::{Generation, LogReader, LogWriter, Manifest};
use crate::frame::{Frame, FrameHeader};
use crate::recovery_point::{LATEST, missing_logs, timestamp};
use crate::{BackupRefusal, BackupWriter, DecodeError, Encryption, Error, ErrorKind, LogRequest, Result};
use std::io::Read;
use std::path::PathBuf;
use std::time::Duration;
use vivarium_storage::engine::Position;
use vivarium_storage::runtime::{self, Instant, Runtime, sometimes};

/// The pause when the backup is up to date, and after a failure.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How often a lasting failure is reported again, and a failed periodic snapshot is retried.
const REMINDER_INTERVAL: Duration = Duration::from_secs(60);
/// Refusals per node before the follower gives up. A restarting local server's key may be briefly unavailable.
const REFUSALS_MAX: usize = 3;

/// A continuous backup in progress.
pub struct Follower<E> {
    options: FollowOptions,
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
    /// Its folder, which the caller has locked with [`crate::archive::lock`].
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

    /// Opens the newest log, if there is one that can be continued.
    ///
    /// # Errors
    /// A failure of the folder, or one that was written with other encryption options.
    pub fn resume(&mut self) -> Result<()> {
        self.notices.extend(missing_logs(&self.options.dir)?.into_iter().map(Notice::Warning));
        let Some(generation) = Generation::list(&self.options.dir)?.pop() else { return Ok(()) };
        let path = generation.log();
        let mut log = LogReader::open(&path).map_err(|fault| Error::unusable(&path, &fault))?;
        if log.manifest.recipients != self.encryption.digest() {
            let message = format!(
                "{} was started with different encryption options. Pass the same recipients as before, or choose another folder.",
                self.options.dir.display()
            );
            return Err(Error::new(ErrorKind::Usage, message));
        }
        (self.holder, self.manifest) = (log.manifest.holder, Some(log.manifest.clone()));
        match log.skip_to(LATEST) {
            Ok(()) if generation.snapshot().exists() && generation.checksum()? == log.manifest.checksum => {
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
        let pauses = self.outage.failures > 0 || self.last_frame().is_some_and(|last| !last.has_more);
        Ok(if pauses { POLL_INTERVAL } else { Duration::ZERO })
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
            self.wants_snapshot = self.is_snapshot_due();
        }
        let reached = self.last_frame().map_or(u64::MAX, |last| last.end.index);
        if let Some((generation, manifest, start)) = self.successor.take_if(|(.., start)| start.index <= reached) {
            if self.log.is_some() {
                sometimes("a continuous backup begins a generation without a gap");
            }
            self.log = Some(LogWriter::create(&generation.log(), manifest.clone(), start)?);
            self.manifest = Some(manifest);
            self.inform(format!("Appending later commits to {}.", generation.log().display()));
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
        let generation = Generation::next(&self.options.dir)?;
        let path = generation.snapshot();
        let mut writer = BackupWriter::to_file(&path, &self.encryption)?;
        let contents = writer.copy(body, |fault, _| self.interrupted(&fault))?;
        if self.manifest.as_ref().is_some_and(|earlier| !earlier.has_source_of(&contents)) {
            return Err(Error::new(ErrorKind::Refused, BackupRefusal::OtherSource.to_string()).into());
        }
        self.inform(writer.end(&contents)?);
        let manifest = Manifest {
            cluster: contents.cluster,
            database: contents.database_id,
            holder: self.holder,
            recipients: self.encryption.digest(),
            checksum: generation.checksum()?,
            created: self.runtime.now_micros(),
        };
        self.successor = Some((generation, manifest, contents.position));
        Ok(())
    }

    /// Prepares the next attempt, or returns the failure that ends the backup.
    fn recover(&mut self, error: FetchError) -> Result<()> {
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
                if self.outage.reported.is_none_or(|reported| reported.elapsed() >= REMINDER_INTERVAL) {
                    let warning = format!("Warning: the backup was interrupted and is retrying. {message}");
                    self.notices.push(Notice::Warning(warning));
                    self.outage.reported = Some(runtime::now());
                }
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

fn stopped_without_log() -> Error {
    Error::new(ErrorKind::Unreachable, "Stopped while a snapshot was still needed.")
}
