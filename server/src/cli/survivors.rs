//! The folders of surviving nodes, as `cluster recover` and `backup` take them with a repeated `--data`.

use super::cluster;
use crate::terminal::{CliError, Exit, table};
use std::path::{Path, PathBuf};
use vivarium_consensus::{Error, RecoveryReport, SurvivorReport};
use vivarium_schema::counted;
use vivarium_storage::Error as Storage;

/// Distinct folders that exist.
pub struct Survivors<'a> {
    pub first: &'a Path,
    pub others: &'a [PathBuf],
}

impl<'a> Survivors<'a> {
    /// Checks the values of `--data`, of which there is at least one.
    ///
    /// # Errors
    /// A folder is missing, or named twice.
    pub fn of(dirs: &'a [PathBuf]) -> Result<Survivors<'a>, CliError> {
        let mut seen = Vec::new();
        for dir in dirs {
            let Some(real) = dir.canonicalize().ok().filter(|real| real.is_dir()) else {
                return Err(CliError::new(
                    Exit::Folder,
                    format!("The data directory {} does not exist.", dir.display()),
                ));
            };
            if seen.contains(&real) {
                return Err(CliError::new(Exit::Usage, format!("--data names {} twice.", dir.display())));
            }
            seen.push(real);
        }
        Ok(Survivors { first: &dirs[0], others: &dirs[1..] })
    }

    /// The failure for an error, under the name of the folder that it concerns.
    pub fn failure(&self, error: &Error) -> CliError {
        let Error::Storage(
            Storage::Io { path, .. }
            | Storage::Corrupt { path, .. }
            | Storage::Newer { path, .. }
            | Storage::Foreign { path, .. }
            | Storage::StrayFile { path, .. }
            | Storage::Locked { path },
        ) = error
        else {
            return cluster::failure(self.first, error);
        };
        let dir = self.others.iter().find(|dir| path.starts_with(dir));
        cluster::failure(dir.map_or(self.first, PathBuf::as_path), error)
    }
}

/// A table of the folders, and the damage in their logs.
pub fn describe(dirs: &[PathBuf], report: &RecoveryReport) -> String {
    let row = |(dir, survivor): (&PathBuf, &SurvivorReport)| {
        let SurvivorReport { node, applied_index, last_index, last_term, shards, .. } = survivor;
        let log = format!("entry {last_index} of term {last_term}");
        [dir.display().to_string(), node.to_string(), shards.len().to_string(), format!("entry {applied_index}"), log]
    };
    let header = ["folder", "node", "shards", "store ends at", "log ends at"];
    let mut text = table(header, dirs.iter().zip(&report.survivors).map(row)).trim_end().to_owned();
    for SurvivorReport { node, damage, .. } in &report.survivors {
        if let Some(damage) = damage {
            text += &format!("\nOnly the readable end of the log of node {node} is used: {damage}.");
        }
    }
    text
}

/// A sentence after a space, if the end of the log cannot be applied.
pub fn describe_dropped(report: &RecoveryReport) -> String {
    if report.entries_dropped == 0 {
        return String::new();
    }
    format!(
        " The log from entry {} on ({}) is left out, although it may have been acknowledged: that entry is a large \
         transaction whose values only other nodes have.",
        report.last_index + 1,
        counted(report.entries_dropped, "write")
    )
}
