//! Selects the point in time to restore from a continuous backup, and the generation that covers it.

use crate::archive::{Generation, LogReader};
use crate::{Contents, DecodeError, Error, ErrorKind, Location, Result};
use jiff::Timestamp;
use vivarium_storage::{Version, runtime};

/// Later than every commit.
pub const LATEST: Version = Version(u64::MAX);

/// The state to restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// The one after the commit of this version.
    Commit(Version),
    /// The one at this time, by the server's clock.
    Time(Version),
}

impl Target {
    /// The version up to which commits are included.
    pub fn version(self) -> Version {
        let (Target::Commit(version) | Target::Time(version)) = self;
        version
    }
}

/// Parses an RFC 3339 time, one that ends in ` UTC`, or a commit version.
pub fn parse(text: &str) -> std::result::Result<Target, &'static str> {
    let time = || u64::try_from(text.replace(" UTC", "Z").parse::<Timestamp>().ok()?.as_microsecond()).ok();
    let commit = text.parse().ok().map(Version).map(Target::Commit);
    commit
        .or_else(|| time().map(Version).map(Target::Time))
        .ok_or("expected a time with its offset, such as 2026-12-01T09:00:00Z, or a commit version")
}

/// A version as a time that [`parse`] reads back exactly.
pub fn timestamp(version: Version) -> String {
    format!("{:.6}", Timestamp::from_microsecond(runtime::micros(version)).unwrap_or(Timestamp::MAX))
}

/// The generations of a folder, oldest first; at least one.
pub fn generations(dir: impl Into<Location>) -> Result<Vec<Generation>> {
    let dir: Location = dir.into();
    let generations = Generation::list(&dir)?;
    if generations.is_empty() {
        let file = dir.list()?.into_iter().rfind(|name| name.ends_with(".backup") || name.ends_with(".backup.age"));
        let example = file.map(|name| format!(" such as {}", dir.join(&name).display())).unwrap_or_default();
        let message = format!(
            "{} is a folder without a continuous backup. Specify a backup file{example}, or the folder of `backup --follow`.",
            dir.display()
        );
        return Err(Error::new(ErrorKind::File, message));
    }
    Ok(generations)
}

/// A warning for each snapshot whose log is missing, which the folder's periods do not include.
pub fn missing_logs(dir: impl Into<Location>) -> Result<Vec<String>> {
    let warning = |generation: Generation| {
        let (log, snapshot) = (generation.log(), generation.snapshot());
        format!(
            "WARNING: {} IS MISSING, and with it any commits that it had. It was lost, or the backup stopped before creating it. \
             {} is therefore not used: specify that file to restore its snapshot, or move it away.",
            log.display(),
            snapshot.display()
        )
    };
    Ok(Generation::without_log(dir)?.into_iter().map(warning).collect())
}

/// Opens the log of a generation.
pub fn open_log(generation: &Generation) -> Result<LogReader> {
    LogReader::open(generation.log_file()).map_err(|fault| Error::unusable(&generation.log(), &fault))
}

/// The time that the newest generation reaches; `None` if the folder has none.
///
/// # Errors
/// When its log is unreadable.
pub fn newest(dir: &Location) -> Result<Option<Version>> {
    let Some(generation) = Generation::list(dir)?.pop() else { return Ok(None) };
    let mut log = open_log(&generation)?;
    log.skip_to_end().map_err(|fault| Error::unusable(&generation.log(), &fault))?;
    Ok(Some(log.through()))
}

/// The newest generation that covers `at`; without it, the one that reaches furthest.
///
/// # Errors
/// When the moment is before the first snapshot, in a gap, or after the end.
pub fn locate(dir: impl Into<Location>, at: Option<Version>) -> Result<Generation> {
    locate_in(&dir.into(), at)
}

fn locate_in(dir: &Location, at: Option<Version>) -> Result<Generation> {
    let (mut generations, target) = (generations(dir)?, at.unwrap_or(LATEST));
    let uncovered = |reason: String| {
        let message = format!(
            "{} does not cover {} (commit version {}): {reason}. Nothing was restored.",
            dir.display(),
            timestamp(target),
            target.0
        );
        Error::new(ErrorKind::Incomplete, message)
    };
    let mut next_start = None;
    while let Some(mut generation) = generations.pop() {
        let mut log = open_log(&generation)?;
        if log.start.version > target {
            next_start = Some(log.start.version);
            continue;
        }
        log.skip_to(target).map_err(|fault| unusable_log(&generation, &log, &fault))?;
        // Logs overlap, so one that was stopped while catching up may end before its predecessor.
        if log.last_version() < target
            && log.is_behind()
            && let Some(previous) = generations.pop()
            && let Some(longer) = read_if_intact(&previous, target)?
            && longer.last_version() >= log.last_version()
            && longer.through() > log.through()
            && previous.snapshot_file().exists()?
        {
            (generation, log) = (previous, longer);
        }
        let covered = log.covered(next_start);
        let end = timestamp(covered);
        return match next_start.map(timestamp) {
            _ if at.is_none_or(|at| covered >= at) => Ok(generation),
            Some(next) => Err(uncovered(format!("it has a gap between {end} and {next}. Choose one of these times"))),
            None => Err(uncovered(format!("it ends at {end}. Omit --at to restore all of it"))),
        };
    }
    Err(uncovered(format!("it begins at {}", next_start.map(timestamp).unwrap_or_default())))
}

/// The log of a generation, read up to `target`; `None` if it is damaged before.
fn read_if_intact(generation: &Generation, target: Version) -> Result<Option<LogReader>> {
    let read = open_log(generation).and_then(|mut log| {
        log.skip_to(target).map_err(|fault| Error::unusable(&generation.log(), &fault))?;
        Ok(log)
    });
    match read {
        Err(error) if error.is_of_store() => Err(error),
        read => Ok(read.ok()),
    }
}

/// The failure for a log that was read up to a fault.
pub fn unusable_log(generation: &Generation, log: &LogReader, fault: &DecodeError) -> Error {
    let mut failure = Error::unusable(&generation.log(), fault);
    if matches!(fault, DecodeError::Damaged { .. }) {
        failure.message +=
            &format!(" `restore --at {}` restores the commits before the damage.", timestamp(log.last_version()));
    }
    failure
}

/// A warning if a log that was read to its end stops inside a frame.
pub fn cut_warning(generation: &Generation, log: &LogReader) -> Option<String> {
    (log.remaining_bytes() > 0).then(|| {
        format!(
            "Warning: {} ends inside a frame: a write was interrupted, or this copy is truncated. It reaches {}; any later commits are missing.",
            generation.log().display(),
            timestamp(log.through())
        )
    })
}

/// A warning if a log that was read up to a commit ends before it. Only a clock says that there is no such commit.
pub fn missing_commit_warning(generation: &Generation, log: &LogReader, commit: Version) -> Option<String> {
    (log.last_version() < commit).then(|| {
        format!(
            "Warning: {} has no commit of version {}; its last is {}. If that version names a commit, it is missing from the restore.",
            generation.log().display(),
            commit.0,
            log.last_version().0
        )
    })
}

/// Fails unless the log continues this snapshot.
pub fn check_pair(generation: &Generation, snapshot: &Contents, log: &LogReader) -> Result<()> {
    if log.manifest.has_source_of(snapshot) && log.start == snapshot.position {
        return Ok(());
    }
    let (log, snapshot) = (generation.log(), generation.snapshot());
    Err(Error::new(
        ErrorKind::Incomplete,
        format!("{} does not continue {}: one of them is from another backup.", log.display(), snapshot.display()),
    ))
}
