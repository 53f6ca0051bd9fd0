//! The files of `--save` and `--against`, and the report on the operations of earlier releases.
//!
//! Invariant: a text is reported once, for the first file in which it fails.

use crate::terminal::{CliError, Exit, output};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use vivarium_schema::plan::{Finding, Limits, Release, ReleaseChecker, Severity};
use vivarium_schema::{Catalog, counted};

/// What `--json` prints.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// The number of different operations in the files.
    operations: usize,
    /// Those that fail or may fail.
    failures: Vec<Affected>,
    /// Those that only have notes.
    notes: Vec<Affected>,
    /// The number of those whose failure the applied schema already causes.
    already_failing: usize,
    /// The places of the documents that the files do not have.
    unsaved: BTreeSet<String>,
}

#[derive(Serialize)]
struct Affected {
    /// The file of its release.
    file: String,
    /// Its place in the sources of that release.
    place: String,
    /// The most severe one.
    #[serde(flatten)]
    finding: Finding,
    /// The number of its other findings that are as severe.
    others: usize,
}

#[derive(Deserialize)]
struct Header {
    format: u32,
}

impl Report {
    /// Checks the releases in `files` against `whole`, and leaves out what they already suffer under `applied`.
    ///
    /// # Errors
    /// When a file cannot be read, or is not one of `--save`.
    pub fn of(
        files: &[PathBuf],
        whole: &Catalog,
        applied: Option<&Catalog>,
        limits: &Limits,
    ) -> Result<Report, CliError> {
        let mut checker = ReleaseChecker::new(whole, limits);
        let mut before = applied.map(|applied| ReleaseChecker::new(applied, limits));
        let mut report = Report::default();
        let mut texts = BTreeSet::new();
        let mut failing = BTreeSet::new();
        let mut noted = BTreeSet::new();
        let mut already_failing = BTreeSet::new();

        for path in files {
            let release = read(path)?;
            report.unsaved.extend(release.unsaved.iter().cloned());
            for operation in &release.operations {
                let text = &operation.text;
                texts.insert(text.clone());
                let mut findings = checker.check(&release, operation);
                if let Some(before) = before.as_mut().filter(|_| !findings.is_empty()) {
                    let known = before.check(&release, operation);
                    let is_rejected = known.iter().any(|finding| finding.severity == Severity::Fails);
                    if known.iter().any(|finding| finding.severity != Severity::Note) {
                        already_failing.insert(text.clone());
                    }
                    findings.retain(|finding| !is_rejected && !known.contains(finding));
                }

                let Some(finding) = findings.pop_first() else { continue };
                let others = findings.iter().filter(|other| other.severity == finding.severity).count();
                let affected =
                    Affected { file: path.display().to_string(), place: operation.place.clone(), finding, others };
                match affected.finding.severity {
                    Severity::Note if noted.insert(text.clone()) => report.notes.push(affected),
                    Severity::Fails | Severity::MayFail if failing.insert(text.clone()) => {
                        report.failures.push(affected)
                    }
                    _ => {}
                }
            }
        }
        Ok(Report { operations: texts.len(), already_failing: already_failing.difference(&failing).count(), ..report })
    }

    /// Prints it for a person.
    ///
    /// # Errors
    /// When an operation fails or may fail, or there is none.
    pub fn conclude(&self, files: usize) -> Result<(), CliError> {
        for note in &self.notes {
            output::print_info(&format!("Note: {}", note.line()));
        }
        warn_of_unsaved(&Vec::from_iter(self.unsaved.iter().cloned()));
        if self.already_failing > 0 {
            let count = counted(self.already_failing, "operation");
            output::print_info(&format!("Note: The applied schema already breaks {count}."));
        }

        let checked = format!("{} of {}", counted(self.operations, "operation"), counted(files, "release"));
        if self.operations == 0 {
            return Err(CliError::new(Exit::Refused, "The files have no operation, so nothing was checked."));
        }
        if self.failures.is_empty() {
            output::print_info(&format!("Checked {checked}. This schema breaks none."));
            return Ok(());
        }
        let lines = Vec::from_iter(self.failures.iter().map(Affected::line)).join("\n  ");
        Err(CliError::new(
            Exit::Refused,
            format!("This schema breaks {} of the {checked}:\n  {lines}", self.failures.len()),
        ))
    }
}

impl Affected {
    fn line(&self) -> String {
        let verdict = match self.finding.severity {
            Severity::Fails => ", fails",
            Severity::MayFail => ", may fail",
            Severity::Note => "",
        };
        let others = if self.others > 0 {
            format!(" It has {}.", counted(self.others, "more such change"))
        } else {
            String::new()
        };
        format!("{}, in {}{verdict}. {}{others}", self.place, self.file, self.finding.message)
    }
}

/// Writes a release, and says what it has and what it is missing.
///
/// # Errors
/// When the file cannot be written.
pub fn save(path: &Path, release: &Release) -> Result<(), CliError> {
    let text = serde_json::to_string_pretty(release).expect("a release has string keys and no fallible parts");
    let folder = path.parent().map_or(Ok(()), std::fs::create_dir_all);
    folder.and_then(|()| std::fs::write(path, text + "\n")).map_err(|error| CliError::file("write", path, &error))?;

    warn_of_unsaved(&release.unsaved);
    if release.operations.is_empty() {
        output::print_info("Warning: No operation was found, so no later schema can be checked against this release.");
    }
    Ok(())
}

fn warn_of_unsaved(places: &[String]) {
    if !places.is_empty() {
        output::print_info(&format!(
            "Warning: No check covers {}. Each has ${{}}, has an ambiguous fragment, or is not valid for the app's roles: {}",
            counted(places.len(), "document"),
            places.join(", ")
        ));
    }
}

fn read(path: &Path) -> Result<Release, CliError> {
    let text = std::fs::read_to_string(path).map_err(|error| CliError::file("read", path, &error))?;
    let invalid = |error: serde_json::Error| {
        CliError::new(Exit::File, format!("{} is not a file of `schema check --save`: {error}.", path.display()))
    };
    if serde_json::from_str::<Header>(&text).map_err(invalid)?.format > Release::FORMAT {
        let message = format!("A newer version of Vivarium has saved {}. Upgrade this command.", path.display());
        return Err(CliError::new(Exit::File, message));
    }
    serde_json::from_str(&text).map_err(invalid)
}
