//! `vivarium backup --follow`: takes a snapshot, then polls for the commits after it.
//!
//! Invariant: a log never skips a commit. After a gap the command warns, and begins a new generation.

use super::recovery_point::{LATEST, timestamp, warn_of_missing_logs};
use super::{save, unusable};
use crate::atomic_file::defer_signal;
use crate::backup::archive::{self, Generation, LogReader, LogWriter, Manifest};
use crate::backup::{BackupWriter, Recipients};
use crate::client::{Client, FetchError};
use crate::terminal::{CliError, Exit, output};
use std::path::PathBuf;
use std::time::Duration;
use vivarium_http::backup::{BackupRefusal, DecodeError, frame::Frame};
use vivarium_storage::engine::Position;
use vivarium_storage::runtime::{self, Instant, Runtime};

/// The pause when the backup is up to date, and after a failure.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How often a lasting failure is reported again, and a failed periodic snapshot is retried.
const REMINDER_INTERVAL: Duration = Duration::from_secs(60);
/// Refusals per node before the command gives up. A restarting local server's key may be briefly unavailable.
const REFUSALS_MAX: usize = 3;

/// How long the last fetch after a signal may take.
const STOP_TIME_MAX: Duration = Duration::from_secs(10);

/// The options of a continuous backup.
pub struct Follow {
    pub dir: PathBuf,
    /// The nodes; the first is in use.
    pub clients: Vec<Client>,
    pub recipients: Recipients,
    pub snapshot_interval: Option<Duration>,
    pub quiet: bool,
}

struct Follower {
    options: Follow,
    runtime: Runtime,
    holder: u64,
    /// The manifest of the newest generation.
    manifest: Option<Manifest>,
    /// `None` while a snapshot is needed.
    log: Option<LogWriter>,
    /// A snapshot that takes over once the current log has reached its position.
    successor: Option<(Generation, Manifest, Position)>,
    snapshot_failed: Option<Instant>,
    outage: Outage,
}

/// The failures since the last success.
#[derive(Default)]
struct Outage {
    failures: usize,
    refusals: usize,
    reported: Option<Instant>,
}

impl Follow {
    /// Runs until a signal arrives, then catches up once more.
    ///
    /// # Errors
    /// A refusal by the server, or a failure of the folder.
    pub fn run(self) -> Result<(), CliError> {
        let _lock = archive::lock(&self.dir)?;
        let signal = defer_signal(STOP_TIME_MAX)?;
        let runtime = Runtime::system();
        let mut follower = Follower {
            options: self,
            holder: runtime.random(),
            runtime,
            manifest: None,
            log: None,
            successor: None,
            snapshot_failed: None,
            outage: Outage::default(),
        };
        follower.resume()?;
        loop {
            match follower.step() {
                Ok(()) => {
                    if std::mem::take(&mut follower.outage).reported.is_some() {
                        output::print_info("The backup has resumed.");
                    }
                }
                Err(error) => follower.recover(error)?,
            }
            let pauses = follower.outage.failures > 0 || follower.log.as_ref().is_some_and(|log| !log.last().has_more);
            if signal.recv_timeout(if pauses { POLL_INTERVAL } else { Duration::ZERO }).is_ok() {
                return follower.stop();
            }
        }
    }
}

impl Follower {
    /// Opens the newest log, if there is one that can be continued.
    fn resume(&mut self) -> Result<(), CliError> {
        warn_of_missing_logs(&self.options.dir)?;
        let Some(generation) = Generation::list(&self.options.dir)?.pop() else { return Ok(()) };
        let path = generation.log();
        let mut log = LogReader::open(&path).map_err(|fault| unusable(&path, &fault))?;
        if log.manifest.recipients != self.options.recipients.digest() {
            let message = format!(
                "{} was started with different encryption options. Pass the same recipients as before, or choose another folder.",
                self.options.dir.display()
            );
            return Err(CliError::new(Exit::Usage, message));
        }
        (self.holder, self.manifest) = (log.manifest.holder, Some(log.manifest.clone()));
        match log.skip_to(LATEST) {
            Ok(()) if generation.snapshot().exists() && generation.checksum()? == log.manifest.checksum => {
                self.inform(&format!("Resuming {} after {}.", path.display(), timestamp(log.through())));
                self.log = Some(LogWriter::resume(&path, log)?);
            }
            Ok(()) => report_gap(
                &timestamp(log.start.version),
                &format!("{} is missing or damaged.", generation.snapshot().display()),
            ),
            Err(fault @ DecodeError::Damaged { .. }) => {
                report_gap(&timestamp(log.through()), &unusable(&path, &fault).message)
            }
            Err(fault) => return Err(unusable(&path, &fault)),
        }
        Ok(())
    }

    /// Appends the next frame, if there is a log. Returns whether the server has more.
    fn fetch(&mut self) -> Result<bool, FetchError> {
        let Some(log) = &mut self.log else { return Ok(false) };
        let client = &self.options.clients[0];
        let frame = Frame::read(client.fetch_backup(&log.request().path())?, 0);
        log.append(frame.map_err(|fault| interrupted(client, &fault))?, &self.options.recipients)?;
        Ok(log.last().has_more)
    }

    /// Fetches every commit acknowledged before the signal, and reports how far the backup reaches.
    fn stop(mut self) -> Result<(), CliError> {
        let error = loop {
            match self.fetch() {
                Ok(true) => {}
                last => break last.err(),
            }
        };
        let log = self
            .log
            .as_ref()
            .ok_or_else(|| CliError::new(Exit::Unreachable, "Stopped while a snapshot was still needed."))?;
        let reach = format!("Stopped. The backup reaches {}", timestamp(log.last().through));
        let CliError { exit, message } = match error {
            None => {
                self.inform(&format!("{reach}, and has every commit that was acknowledged before the signal."));
                return Ok(());
            }
            Some(FetchError::Gap(reason) | FetchError::Postponed(reason)) => CliError::new(Exit::Refused, reason),
            Some(FetchError::Failed(failure)) => failure,
        };
        Err(CliError::new(exit, format!("{reach}; later commits could not be fetched. {message}")))
    }

    fn step(&mut self) -> Result<(), FetchError> {
        self.fetch()?;
        if self.is_snapshot_due() {
            self.take_snapshot().inspect_err(|_| self.snapshot_failed = Some(runtime::now()))?;
        }
        let reached = self.log.as_ref().map_or(u64::MAX, |log| log.last().end.index);
        if let Some((generation, manifest, start)) = self.successor.take_if(|(.., start)| start.index <= reached) {
            self.log = Some(LogWriter::create(&generation.log(), manifest.clone(), start)?);
            self.manifest = Some(manifest);
            self.inform(&format!("Appending later commits to {}.", generation.log().display()));
        }
        Ok(())
    }

    fn is_snapshot_due(&self) -> bool {
        let Some((log, manifest)) = self.log.as_ref().zip(self.manifest.as_ref()) else { return true };
        let age = Duration::from_micros(self.runtime.now_micros().saturating_sub(manifest.created));
        self.options.snapshot_interval.is_some_and(|interval| age >= interval)
            && self.successor.is_none()
            && !log.last().has_more
            && self.snapshot_failed.is_none_or(|failed| failed.elapsed() >= REMINDER_INTERVAL)
    }

    fn take_snapshot(&mut self) -> Result<(), FetchError> {
        let Follow { dir, clients, recipients, .. } = &self.options;
        let generation = Generation::next(dir)?;
        let path = generation.snapshot();
        let stream = clients[0].fetch_backup(&format!("/admin/backup?holder={}", self.holder))?;
        let writer = BackupWriter::open(Some(&path), recipients)?;
        let (contents, summary) = save(stream, writer, None, |fault, _| interrupted(&clients[0], &fault))?;
        if self.manifest.as_ref().is_some_and(|earlier| !earlier.has_source_of(&contents)) {
            std::fs::remove_file(&path).map_err(|error| CliError::file("delete", &path, &error))?;
            return Err(CliError::new(Exit::Refused, BackupRefusal::OtherSource.to_string()).into());
        }
        self.inform(&summary);
        let manifest = Manifest {
            cluster: contents.cluster,
            database: contents.database_id,
            holder: self.holder,
            recipients: recipients.digest(),
            checksum: generation.checksum()?,
            created: self.runtime.now_micros(),
        };
        self.successor = Some((generation, manifest, contents.position));
        Ok(())
    }

    /// Prepares the next attempt, or returns the failure that ends the command.
    fn recover(&mut self, error: FetchError) -> Result<(), CliError> {
        let nodes = self.options.clients.len();
        self.outage.failures += 1;
        let all_were_asked = self.outage.failures >= nodes;
        match error {
            FetchError::Gap(reason) if all_were_asked => {
                if let Some(log) = self.log.take() {
                    report_gap(&timestamp(log.last().through), &reason);
                }
                return Ok(());
            }
            // Another node may still have the entries.
            FetchError::Gap(_) => {}
            // If the backup never started, a wrong URL is more likely than an outage.
            FetchError::Failed(failure) if all_were_asked && self.manifest.is_none() => return Err(failure),
            FetchError::Postponed(message) | FetchError::Failed(CliError { exit: Exit::Unreachable, message }) => {
                if self.outage.reported.is_none_or(|reported| reported.elapsed() >= REMINDER_INTERVAL) {
                    output::print_info(&format!("Warning: the backup was interrupted and is retrying. {message}"));
                    self.outage.reported = Some(runtime::now());
                }
            }
            FetchError::Failed(failure) => {
                self.outage.refusals += 1;
                if failure.exit != Exit::Refused || self.outage.refusals >= REFUSALS_MAX * nodes {
                    return Err(failure);
                }
            }
        }
        self.options.clients.rotate_left(1);
        Ok(())
    }

    fn inform(&self, text: &str) {
        if !self.options.quiet {
            output::print_info(text);
        }
    }
}

fn report_gap(since: &str, reason: &str) {
    output::print_info(&format!(
        "WARNING: THE BACKUP HAS A GAP. {reason}\nTaking a new snapshot. No moment between {since} and that snapshot can be restored."
    ));
}

fn interrupted(client: &Client, fault: &DecodeError) -> CliError {
    CliError::new(Exit::Unreachable, format!("The response of {} is unusable: {fault}.", client.url()))
}
