//! Selects the point in time to restore from a continuous backup, and the generation that covers it.
//!
//! Invariant: a moment whose state depends on the choice between two generations is refused.

use crate::archive::{Fork, Generation, LogEnd, LogReader, Span, intact};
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

/// The generations of a folder, oldest first; at least one. `FOLDER/000001` names only that generation.
pub fn generations(dir: impl Into<Location>) -> Result<Vec<Generation>> {
    let dir: Location = dir.into();
    let listed = Generation::list(&dir);
    if listed.as_ref().map_or_else(Error::is_of_store, |generations| !generations.is_empty()) {
        return listed;
    }
    if let Some(generation) = Generation::named(&dir)? {
        return Ok(vec![generation]);
    }
    let file = dir.list()?.into_iter().rfind(|name| name.ends_with(".backup") || name.ends_with(".backup.age"));
    let example = file.map(|name| format!(" such as {}", dir.join(&name).display())).unwrap_or_default();
    let message = format!(
        "{} is a directory without a continuous backup. Specify a backup file{example}, or the directory of `backup \
         --follow`.",
        dir.display()
    );
    Err(Error::new(ErrorKind::File, message))
}

/// A warning for each snapshot whose log is missing, which the folder's periods do not include.
pub fn missing_logs(dir: impl Into<Location>) -> Result<Vec<String>> {
    missing_logs_unless(dir, |_| false)
}

/// As [`missing_logs`], without the generations whose moments are known to be in others.
pub fn missing_logs_unless(dir: impl Into<Location>, is_covered: impl Fn(&Generation) -> bool) -> Result<Vec<String>> {
    let warning = |generation: Generation| {
        let (log, snapshot) = (generation.log(), generation.snapshot());
        format!(
            "WARNING: {} IS MISSING, and with it any commits that it had. It was lost, or the backup stopped before creating it. \
             {} is therefore not used: specify that file to restore its snapshot, or move it away.",
            log.display(),
            snapshot.display()
        )
    };
    let dir: Location = dir.into();
    match Generation::without_log(&dir) {
        Err(error) if !error.is_of_store() && Generation::named(&dir)?.is_some() => Ok(Vec::new()),
        listed => Ok(listed?.into_iter().filter(|generation| !is_covered(generation)).map(warning).collect()),
    }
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
/// When the moment is before the first snapshot, in a gap, after the end, or in a period with two histories.
pub fn locate(dir: impl Into<Location>, at: Option<Version>) -> Result<Generation> {
    let dir: Location = dir.into();
    match at {
        Some(target) => locate_moment(&dir, target),
        None => locate_end(&dir),
    }
}

/// A warning if a generation of the folder lacks commits of an earlier one.
///
/// # Errors
/// When the folder is unreadable.
pub fn fork_warning(dir: &Location, generation: &Generation) -> Result<Option<String>> {
    let mut earlier = generations(dir)?;
    earlier.retain(|each| each < generation);
    if earlier.is_empty() {
        return Ok(None);
    }
    let span = Span::of(generation, &LogEnd::read(generation)?.log);
    let forks = Fork::find(&span, &Span::reaching(&earlier, span.start.version)?)?;
    Ok(forks.first().map(|fork| format!("Warning: the state of the second history was restored. {}", fork.describe())))
}

fn locate_moment(dir: &Location, target: Version) -> Result<Generation> {
    let uncovered = |reason: String| {
        let message = format!(
            "{} does not cover {} (commit version {}): {reason}. Nothing was restored.",
            dir.display(),
            timestamp(target),
            target.0
        );
        Error::new(ErrorKind::Incomplete, message)
    };
    let mut generations = generations(dir)?;
    let mut next_start = None;
    while let Some(generation) = generations.pop() {
        let mut log = open_log(&generation)?;
        if log.start.version > target {
            next_start = Some(log.start.version);
            continue;
        }
        let earlier = Span::reaching(&generations, target)?;
        let is_open = |span: &Span| target <= span.through().max(Version(log.manifest.created));
        if earlier.iter().any(is_open) {
            let forks = Fork::find(&Span::of(&generation, &LogEnd::read(&generation)?.log), &earlier)?;
            forks.iter().find(|fork| fork.contains(target)).map_or(Ok(()), |fork| Err(forked(dir, fork)))?;
        }
        let read = log.skip_to(target).map_err(|fault| unusable_log(&generation, &log, &fault));
        let is_covered = intact(read.clone())?.is_some() && log.covered(next_start) >= target;
        if is_covered && generation.snapshot_file().exists()? {
            return Ok(generation);
        }
        // Logs overlap, so an earlier one may have the moment too.
        for span in earlier.iter().filter(|span| (span.start.version..=span.through()).contains(&target)) {
            if let Some(longer) = read_if_intact(&span.generation, target)?
                && longer.last_version() >= log.last_version().min(target)
                && longer.covered(next_start) >= target
            {
                return Ok(span.generation.clone());
            }
        }
        read?;
        let end = timestamp(log.covered(next_start));
        return match next_start.map(timestamp) {
            // The restore reports that its snapshot is missing.
            _ if is_covered => Ok(generation),
            Some(next) => Err(uncovered(format!("it has a gap between {end} and {next}. Choose one of these times"))),
            None => Err(uncovered(format!("it ends at {end}. Omit --at to restore all of it"))),
        };
    }
    Err(uncovered(format!("it begins at {}", next_start.map(timestamp).unwrap_or_default())))
}

fn locate_end(dir: &Location) -> Result<Generation> {
    let mut generations = generations(dir)?;
    let generation = generations.pop().expect("there is at least one");
    let mut log = open_log(&generation)?;
    log.skip_to(LATEST).map_err(|fault| unusable_log(&generation, &log, &fault))?;
    let newest = Span::of(&generation, &log);
    let earlier = Span::reaching(&generations, newest.through())?;
    // After a rollback, the newest state is that of the later branch. If both were written at once, neither is known to be.
    let begun = newest.through().min(Version(newest.manifest.created));
    if let Some(fork) = Fork::find(&newest, &earlier)?.iter().find(|fork| fork.earlier.through() > begun) {
        return Err(forked(dir, fork));
    }
    let mut furthest = &newest;
    for span in &earlier {
        if span.reaches_beyond(furthest) && read_if_intact(&span.generation, LATEST)?.is_some() {
            furthest = span;
        }
    }
    Ok(furthest.generation.clone())
}

fn forked(dir: &Location, fork: &Fork) -> Error {
    Error::new(ErrorKind::Incomplete, format!("Nothing was restored from {}. {}", dir.display(), fork.describe()))
}

/// The log of a generation, read up to `target`; `None` if it is damaged before, or lacks its snapshot.
fn read_if_intact(generation: &Generation, target: Version) -> Result<Option<LogReader>> {
    intact(generation.check_snapshot().and_then(|()| {
        let mut log = open_log(generation)?;
        log.skip_to(target).map_err(|fault| Error::unusable(&generation.log(), &fault))?;
        Ok(log)
    }))
}

/// The failure for a log that was read up to a fault.
pub fn unusable_log(generation: &Generation, log: &LogReader, fault: &DecodeError) -> Error {
    let mut failure = Error::unusable(&generation.log(), fault);
    if matches!(fault, DecodeError::Damaged { .. }) {
        failure.message +=
            &format!(" `restore --at {}` restores the commits before the corruption.", timestamp(log.last_version()));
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
            "Warning: {} has no commit of version {}; its last is {}. If that version identifies a commit, it is \
             missing from the restore.",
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
