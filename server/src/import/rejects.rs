//! The rejects file: invalid rows, one JSON object per line, written as they are found.
//!
//! Each run rewrites it, or removes it if no row is rejected.

use crate::terminal::CliError;
use serde::Serialize;
use std::fs::File;
use std::io::Write;
use std::path::PathBuf;
use vivarium_import::read::RowProblem;

/// The most rejects kept in memory: users fix the file before they need more.
const KEPT_MAX: usize = 1_000;

/// Rejected rows.
pub enum Rejects {
    /// Written to a file, which is created for the first reject.
    File(PathBuf, Option<File>),
    /// The first ones, kept for an HTTP response.
    Memory(Vec<RowProblem>),
}

#[derive(Serialize)]
struct Rejected<'a> {
    line: u64,
    field: &'a str,
    reason: &'a str,
    row: &'a str,
}

impl Rejects {
    /// Rejects in a file. Removes what an earlier run has left.
    ///
    /// # Errors
    /// A file that cannot be removed.
    pub fn to(path: PathBuf) -> Result<Rejects, CliError> {
        match std::fs::remove_file(&path) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(CliError::file("remove", &path, &error)),
            _ => Ok(Rejects::File(path, None)),
        }
    }

    /// Adds a row.
    ///
    /// # Errors
    /// A file that cannot be written.
    pub fn add(&mut self, problem: RowProblem, row: &str) -> Result<(), CliError> {
        let (path, file) = match self {
            Rejects::File(path, file) => (path, file),
            Rejects::Memory(kept) => {
                if kept.len() < KEPT_MAX {
                    kept.push(problem);
                }
                return Ok(());
            }
        };
        let failed = |error: std::io::Error| CliError::file("write", path, &error);
        let file = match file {
            Some(file) => file,
            None => file.insert(File::create(&*path).map_err(failed)?),
        };
        let rejected = Rejected { line: problem.line, field: &problem.field, reason: &problem.reason, row };
        let mut line = serde_json::to_string(&rejected).expect("strings and a number have a JSON form");
        line.push('\n');
        file.write_all(line.as_bytes()).map_err(failed)
    }
}
