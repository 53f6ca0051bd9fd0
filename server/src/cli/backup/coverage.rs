//! Verifies a continuous backup, and lists the periods that it covers.

use super::warn;
use crate::backup::Identities;
use crate::terminal::{self, CliError, Exit};
use serde::{Serialize, Serializer};
use std::collections::BTreeSet;
use vivarium_backup::archive::{Commits, Fork, Generation, Span};
use vivarium_backup::recovery_point::{
    LATEST, check_pair, cut_warning, generations, missing_logs, missing_logs_unless, open_log, timestamp, unusable_log,
};
use vivarium_backup::{Contents, Location};
use vivarium_storage::Version;

/// What can be restored from a folder.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Coverage {
    generations: Vec<Verified>,
    gaps: Vec<Period>,
    forks: Vec<Forked>,
    unusable: Vec<Unusable>,
    /// The fingerprints of the master keys that any moment needs.
    pub master_keys: BTreeSet<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Verified {
    log: String,
    #[serde(flatten)]
    period: Period,
    commits: u64,
    /// The size of a last frame that is torn or still being written.
    incomplete_bytes: u64,
    master_keys: BTreeSet<String>,
    snapshot: Contents,
    #[serde(skip)]
    span: Span,
}

/// A generation with a file that is missing or damaged.
#[derive(Serialize)]
struct Unusable {
    log: String,
    problem: String,
    #[serde(skip)]
    exit: Exit,
}

/// A period with two histories.
#[derive(Serialize)]
struct Forked {
    #[serde(flatten)]
    period: Period,
    /// The paths by which `restore` names them.
    branches: [String; 2],
    #[serde(skip)]
    description: String,
}

#[derive(Serialize)]
struct Period {
    #[serde(serialize_with = "as_timestamp")]
    from: Version,
    #[serde(serialize_with = "as_timestamp")]
    to: Version,
}

impl Coverage {
    /// Reads every snapshot and every commit.
    ///
    /// # Errors
    /// When no generation is usable, or a failure says nothing about the backup's files.
    pub fn verify(dir: &Location, identities: &Identities) -> Result<Coverage, CliError> {
        let all = generations(dir).inspect_err(|_| warn(missing_logs(dir).unwrap_or_default()))?;
        // A log that cannot be opened is reported in its turn.
        let start = |next: &Generation| open_log(next).ok().map(|log| log.start.version);
        let mut generations = Vec::new();
        let mut unusable = Vec::new();
        for (nth, generation) in all.iter().enumerate() {
            match verify(generation, all.get(nth + 1).and_then(start), identities) {
                Ok(verified) => generations.push(verified),
                Err(CliError { exit: exit @ (Exit::Found | Exit::File), message, .. }) => {
                    unusable.push(Unusable { log: generation.log().display().to_string(), problem: message, exit });
                }
                Err(error) => return Err(error),
            }
        }
        // A backup that is killed just after a snapshot goes on with the earlier log.
        let is_bridged = |lacking: &Generation| {
            generations.iter().zip(generations.iter().skip(1)).any(
                |(Verified { span: earlier, .. }, Verified { span: later, .. })| {
                    (&earlier.generation..&later.generation).contains(&lacking)
                        && earlier.last.end.version >= later.start.version
                },
            )
        };
        warn(missing_logs_unless(dir, is_bridged)?);
        if generations.is_empty() {
            let first = unusable.swap_remove(0);
            return Err(CliError::new(first.exit, first.problem));
        }
        warn(vivarium_backup::clock_steps::warnings(&all));
        let mut forks = Vec::new();
        for (nth, later) in generations.iter().enumerate() {
            let earlier = generations[..nth].iter().rev().map(|each| &each.span);
            forks.extend(Fork::find(&later.span, earlier)?.iter().map(Forked::of));
        }
        let master_keys = generations.iter().flat_map(|each| each.master_keys.clone()).collect();
        Ok(Coverage { gaps: gaps(&generations), forks, unusable, generations, master_keys })
    }

    /// A line for each generation.
    pub fn table(&self) -> String {
        let row = |Verified { log, period, commits, incomplete_bytes, .. }: &Verified| {
            [
                log.clone(),
                timestamp(period.from),
                timestamp(period.to),
                commits.to_string(),
                incomplete_bytes.to_string(),
            ]
        };
        terminal::table(["log", "from", "to", "commits", "incomplete bytes"], self.generations.iter().map(row))
    }

    /// Fails if there is an unusable generation, a gap or a fork.
    pub fn check_whole(&self) -> Result<(), CliError> {
        if let Some(first) = self.unusable.first() {
            let problems: String = self.unusable.iter().map(|each| format!("{}\n", each.problem)).collect();
            let advice = "The other generations are intact. To clear this error, put the files back, or move the rest \
                          of the unusable generations to another directory.";
            return Err(CliError::new(first.exit, problems + &self.describe_breaks() + advice));
        }
        if self.gaps.is_empty() && self.forks.is_empty() {
            return Ok(());
        }
        let advice = "All other points in time can be restored. To clear this error, move the earlier generations to \
                      another directory.";
        Err(CliError::new(Exit::Found, self.describe_breaks() + advice))
    }

    /// A line for each gap and each fork.
    fn describe_breaks(&self) -> String {
        let describe =
            |gap: &Period| format!("The backup has a gap between {} and {}.\n", timestamp(gap.from), timestamp(gap.to));
        let gaps: String = self.gaps.iter().map(describe).collect();
        let forks: String = self.forks.iter().map(|fork| format!("{}\n", fork.description)).collect();
        gaps + &forks
    }
}

impl Forked {
    fn of(fork: &Fork) -> Forked {
        Forked {
            period: Period { from: fork.later.begins(), to: fork.until },
            branches: [&fork.earlier, &fork.later].map(|span| span.generation.name_as_branch().display().to_string()),
            description: fork.describe(),
        }
    }
}

/// The periods between generations that none of them covers. A log may reach beyond the whole of a later one.
fn gaps(generations: &[Verified]) -> Vec<Period> {
    let mut gaps = Vec::new();
    let mut reached = Version(0);
    for (earlier, later) in generations.iter().zip(&generations[1..]) {
        reached = reached.max(earlier.period.to);
        if reached < later.span.start.version {
            gaps.push(Period { from: reached, to: later.span.start.version });
        }
    }
    gaps
}

fn verify(generation: &Generation, next_start: Option<Version>, identities: &Identities) -> Result<Verified, CliError> {
    let snapshot = Contents::of_file(generation.snapshot_file(), identities)?;
    let mut log = open_log(generation)?;
    check_pair(generation, &snapshot, &log)?;
    let mut master_keys = snapshot.master_keys.clone();
    let counted = Commits::new(&mut log, identities, LATEST).try_fold(0, |count, commit| {
        commit
            .map(|commit| master_keys.extend(commit.master_keys().iter().map(ToString::to_string)))
            .map(|()| count + 1)
    });
    let commits = counted.map_err(|fault| unusable_log(generation, &log, &fault))?;
    warn(cut_warning(generation, &log));
    let span = Span::of(generation, &log);
    let to = log.covered(next_start);
    Ok(Verified {
        log: generation.log().display().to_string(),
        commits,
        period: Period { from: span.begins().min(to), to },
        incomplete_bytes: log.remaining_bytes(),
        master_keys,
        snapshot,
        span,
    })
}

fn as_timestamp<S: Serializer>(version: &Version, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&timestamp(*version))
}
