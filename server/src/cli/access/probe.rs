//! `vivarium access probe`: probes a schema in a temporary database, and compares the lines with the accepted ones.

use super::difference;
use crate::cli::applied_schema::AppliedSchema;
use crate::cli::backup::{offline_settings, runtime};
use crate::cli::dev::seed::Seed;
use crate::import::Destination;
use crate::module_file::{ModuleFile, render_errors};
use crate::probe::{self, Line, Report, Story, list, stand_ins};
use crate::project;
use crate::temporary_folder::TemporaryFolder;
use crate::terminal::diagnostic::{Diagnostic, Source};
use crate::terminal::{CliError, Exit, output};
use clap::Args;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use tokio::runtime::Handle;
use vivarium_consensus::Node;
use vivarium_http::config;
use vivarium_schema::database::{self, ApplyOptions, Endpoints, MAIN};
use vivarium_schema::plan::Limits;
use vivarium_schema::sdl::{self, Exemption};
use vivarium_schema::{Database, Session, counted};
use vivarium_storage::cipher::MasterKeys;

/// The file of accepted lines, beside the schema.
const ACCEPTED: &str = "access.txt";
const HEADER: &str = "# What users can do to the records of another user, Ann, and to their own. Each line is intended.\n\
                      # `vivarium access probe --accept` writes this file.\n";
/// Stands before the details of a line.
const INDENT: &str = "       ";

#[derive(Args)]
pub struct Probe {
    /// A project's root, or its directory vivarium/
    #[arg(value_name = "FOLDER", default_value = ".", conflicts_with = "schema")]
    folder: PathBuf,
    /// Probe this schema instead of a project's
    #[arg(long, value_name = "FILE")]
    schema: Option<PathBuf>,
    /// The module of the schema's functions [default: functions.js or functions.ts beside the schema]
    #[arg(long, value_name = "FILE")]
    functions: Option<PathBuf>,
    #[command(flatten)]
    applied: AppliedSchema,
    /// Accept all findings: write them to access.txt beside the schema
    #[arg(long)]
    accept: bool,
    /// Print JSON, with the mutations that reproduce each finding
    #[arg(long)]
    json: bool,
}

/// The files that are probed.
struct Sources {
    schema: PathBuf,
    sdl: String,
    /// The temporary database is new, and would reject what only a change of the applied schema may do.
    exemption: Exemption,
    module: ModuleFile,
    seed: Option<Seed>,
    endpoints: Endpoints,
}

impl Probe {
    /// Prints the lines that are not accepted.
    ///
    /// # Errors
    /// [`Exit::Found`] if there is one; [`Exit::Usage`] if a file is missing or invalid.
    pub fn run(self) -> Result<(), CliError> {
        let sources = self.read().map_err(bad_input)?;
        let file = sources.schema.with_file_name(ACCEPTED);
        let accepted = read_accepted(&file).map_err(bad_input)?;
        let mut report = sources.probe()?;
        let found = BTreeSet::from_iter(report.lines.iter().map(Line::identity));
        report.lines.iter_mut().for_each(|line| line.is_new = !accepted.contains(&line.identity()));
        let gone = Vec::from_iter(accepted.difference(&found));

        if self.json {
            let mut json = serde_json::json!(report);
            json["gone"] = serde_json::json!(gone);
            output::json(&json)?;
        } else {
            output::data(&render(&report, gone, &sources.schema))?;
        }
        if self.accept {
            let text = found.iter().fold(HEADER.to_owned(), |text, line| text + line + "\n");
            std::fs::write(&file, text).map_err(|error| CliError::file("write", &file, &error))?;
            output::print_info(&format!("{} now has {}.", file.display(), counted(found.len(), "finding")));
        } else if report.lines.iter().any(|line| line.is_new) {
            let message = format!(
                "The NEW findings are missing from {}. Fix the rules, or run `{} access probe` with --accept if each \
                 finding is intended.",
                file.display(),
                project::command()
            );
            return Err(CliError::new(Exit::Found, message));
        }
        Ok(())
    }

    fn read(&self) -> Result<Sources, CliError> {
        let schema = self.schema.clone().map_or_else(|| schema_in(&self.folder), Ok)?;
        let sdl = std::fs::read_to_string(&schema).map_err(|error| CliError::file("read", &schema, &error))?;
        let folder = schema.parent().expect("a file is in a folder");
        let module = match &self.functions {
            Some(path) => ModuleFile::read(path)?,
            None => ModuleFile::read_or_blank(&project::module_in(folder))?,
        };
        let seed = if self.schema.is_none() { Seed::find_in(folder)? } else { None };
        // An invalid configuration is for `dev` to report.
        let settings = config::functions_in(&folder.join(project::CONFIG)).unwrap_or_default();
        let endpoints = stand_ins::endpoints(settings, &module.module());

        // Closing access changes findings too, and their author may not have the server's schema at hand.
        let applied = if self.accept { sdl::declare_stored(&sdl).ok() } else { self.applied.read()? };
        let is_accepted =
            |applied| sdl::declare_with_errors(&sdl, Some(&applied)).is_ok_and(|(_, errors)| errors.is_empty());
        let exemption = if applied.is_some_and(is_accepted) { Exemption::All } else { Exemption::None };
        Ok(Sources { schema, sdl, exemption, module, seed, endpoints })
    }
}

impl Sources {
    fn probe(&self) -> Result<Report, CliError> {
        let seeded = self.probe_after(self.seed.as_ref())?;
        if self.seed.is_none() || seeded.collections_built == seeded.collections {
            return Ok(seeded);
        }

        // A seed can take all values of a unique key, such as those of an enum.
        let unseeded = self.probe_after(None)?;
        Ok(if unseeded.collections_built > seeded.collections_built {
            unseeded.with_findings_of(seeded)
        } else {
            seeded
        })
    }

    fn probe_after(&self, seed: Option<&Seed>) -> Result<Report, CliError> {
        let folder = TemporaryFolder::new("probe")?;
        let runtime = runtime()?;
        let _entered = runtime.enter();
        let node = runtime.block_on(Node::open(offline_settings(folder.path())?.node())).map_err(failed)?;
        // For `@encrypted`. The key protects nothing, since the folder gets no more than the seed.
        node.set_master_keys(MasterKeys::parse(&"0".repeat(64)).expect("it has 64 hexadecimal digits"));
        let report = self.probe_in(&node, seed, runtime.handle());
        let closed = runtime.block_on(node.close()).map_err(failed);
        report.and_then(|report| closed.map(|()| report))
    }

    fn probe_in(&self, node: &Node, seed: Option<&Seed>, runtime: &Handle) -> Result<Report, CliError> {
        let database = runtime.block_on(Database::open(node.clone(), MAIN, Limits::default())).map_err(failed)?;
        let options = ApplyOptions {
            functions: Some(self.module.module()),
            exemption: self.exemption,
            ..ApplyOptions::default()
        };
        runtime.block_on(database.apply_schema(&self.sdl, options)).map_err(|error| self.refused(error))?;
        let catalog = runtime.block_on(database.catalog()).map_err(|error| failed(error.message))?;

        // Jobs would change the records at any moment.
        database.hold_jobs_with(self.endpoints.clone());
        runtime.spawn(stand_ins::refuse_requests(database.clone()));

        if let Some(seed) = seed {
            let destination = Destination::InProcess(database.clone(), Session::admin(), runtime.clone());
            seed.write(&destination, &catalog).map_err(bad_input)?;
        }
        probe::run(&database, &catalog, runtime).map_err(|error| failed(error.message))
    }

    fn refused(&self, error: database::Error) -> CliError {
        let file = self.schema.display().to_string();
        let message = match error {
            database::Error::Schema(errors) => {
                let diagnostics = Vec::from_iter(errors.iter().map(Diagnostic::from));
                render_errors(Source { file: &file, text: &self.sdl }, Some(&self.module), &diagnostics)
            }
            database::Error::Consensus(error) => return failed(error),
            error => format!("{file}: {}.", error.to_string().trim_end_matches('.')),
        };
        CliError::new(Exit::Usage, message)
    }
}

fn schema_in(folder: &Path) -> Result<PathBuf, CliError> {
    let folder = folder.strip_prefix(".").unwrap_or(folder);
    let candidates = [folder.join(project::path(project::SCHEMA)), folder.join(project::SCHEMA)];
    candidates.iter().find(|path| path.exists()).cloned().ok_or_else(|| {
        let message =
            format!("There is no {}. Name the root of a project, or use --schema FILE.", candidates[0].display());
        CliError::new(Exit::Usage, message)
    })
}

fn read_accepted(file: &Path) -> Result<BTreeSet<String>, CliError> {
    let text = match std::fs::read_to_string(file) {
        Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
        text => text.map_err(|error| CliError::file("read", file, &error))?,
    };
    let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
    Ok(lines.filter(|line| !line.is_empty() && !line.starts_with('#')).map(str::to_owned).collect())
}

fn render(report: &Report, mut gone: Vec<&String>, schema: &Path) -> String {
    let mut rows = Vec::new();
    for line in report.lines.iter().filter(|line| line.is_new) {
        rows.push(format!("NEW  {}", line.identity()));
        rows.extend(difference::take_replaced(line, &mut gone).map(|marked| format!("{INDENT}changed: {marked}")));
        rows.extend(line.cause.iter().map(|cause| format!("{INDENT}{cause}")));
        rows.extend(line.stories.first().into_iter().flat_map(|story| story_rows(story, schema)));
    }
    rows.extend(gone.iter().map(|line| format!("GONE {line}")));

    let new = report.lines.iter().filter(|line| line.is_new).count();
    rows.push(format!(
        "Findings: {new} new, {} accepted. {} tried, with records in {} of {}.",
        report.lines.len() - new,
        counted(report.writes_tried, "write"),
        report.collections_built,
        counted(report.collections, "collection"),
    ));
    if !report.functions.is_empty() {
        let noun = if report.functions.len() == 1 { "function" } else { "functions" };
        rows.push(format!("Not tested: the {noun} {}.", list(&Vec::from_iter(report.functions.iter().cloned()))));
    }
    rows.iter().map(|row| format!("{}\n", output::escape_controls(row))).collect()
}

fn story_rows(story: &Story, schema: &Path) -> Vec<String> {
    let mut rows = Vec::new();
    let mut number = 0;
    for step in &story.steps {
        if step.is_admin {
            rows.push(format!("{INDENT}given {}", step.text));
        } else {
            number += 1;
            rows.push(format!("{INDENT}{number}. {}", step.text));
        }
    }
    let lines =
        story.steps.iter().map(|step| &step.rule_lines).chain([&story.rule_lines]).filter(|lines| !lines.is_empty());
    let places = lines.map(|lines| list(&Vec::from_iter(lines.iter().map(|line| format!(":{line}")))));
    let places = Vec::from_iter(places).join(", then by ");
    rows.extend((!places.is_empty()).then(|| format!("{INDENT}allowed by {}{places}", schema.display())));
    rows
}

fn bad_input(failure: CliError) -> CliError {
    CliError { exit: Exit::Usage, ..failure }
}

fn failed(error: impl Display) -> CliError {
    let message = format!("The temporary database of the probe failed: {}.", error.to_string().trim_end_matches('.'));
    CliError::new(Exit::Folder, message)
}
