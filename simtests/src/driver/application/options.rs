//! The options of the commands that test an application, and the files that they name.

use super::{Exit, Stop, project};
use crate::application::file::{BYTES_MAX, Source};
use crate::application::init::Traffic;
use crate::report::{is_junit, printable};
use clap::Args;
use serde::Deserialize;
use std::ffi::OsString;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};

/// JSON writes a byte as at most six, and the files come with a module and a migration.
const STDIN_BYTES_MAX: usize = 20 * BYTES_MAX;

/// Room for a schema and the statistics of dozens of nodes, each with 100 documents of 8 KiB.
const STATISTICS_BYTES_MAX: usize = 64 * BYTES_MAX;

/// The options of `run` that are about an application.
#[derive(Args)]
#[command(next_help_heading = "Applications")]
pub struct ApplicationOptions {
    /// GraphQL files: type definitions are the schema, operations the workload. With only a schema, operations are
    /// generated. In an app's root, the schema, the seed and the functions are by default those of its directory
    /// vivarium/.
    #[arg(group = "input", conflicts_with_all = ["workload", "black_box", "images"])]
    pub files: Vec<PathBuf>,
    /// Read `{"files": [{"name", "text"}], "functions": {"name", "text"}, "migrate": {"name", "text"}}` from standard input,
    /// and save no failures.
    #[arg(long, group = "input", conflicts_with_all = ["workload", "black_box", "images", "functions", "migrate"])]
    pub stdin: bool,
    /// The JavaScript or TypeScript module with the schema's functions.
    #[arg(long, value_name = "FILE", requires = "input")]
    pub functions: Option<PathBuf>,
    /// Apply this schema at a random moment of each run.
    #[arg(long, value_name = "FILE", requires = "input")]
    pub migrate: Option<PathBuf>,
    /// Write the results to this file as JUnit XML.
    #[arg(long, value_name = "FILE", value_parser = output_path, requires = "input")]
    pub junit: Option<PathBuf>,
    /// The number of nodes; 3 by default.
    #[arg(long, requires = "input")]
    pub nodes: Option<u64>,
    /// Accept a finding that is intended, such as lost-update:Buy or coverage:report.
    #[arg(long, value_name = "CHECKER:NAME", requires = "input")]
    pub allow: Vec<String>,
    /// Minimise a failure for at most this many seconds.
    #[arg(long, default_value_t = 60, value_name = "SECONDS", requires = "input")]
    pub minimise_s: u32,
}

/// Options of `init`.
#[derive(Args)]
pub struct Init {
    /// The files of the schema; `-` is standard input. In an app's root, the default is its schema.
    #[arg(required_unless_present_any = ["from", "statistics"])]
    pub files: Vec<PathBuf>,
    /// Take the operations and their weights from the statistics of a running node, and without files its schema too.
    /// Repeat it for each node. --database, --key-file and --ca-file apply as in other commands of `vivarium`.
    #[arg(long, value_name = "URL")]
    pub from: Vec<String>,
    /// Read from standard input what `vivarium sim init --from` has fetched.
    #[arg(long, hide = true)]
    pub statistics: bool,
}

/// The files of a run.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Input {
    pub files: Vec<Source>,
    pub functions: Option<Source>,
    pub migrate: Option<Source>,
}

impl ApplicationOptions {
    /// True if the run is of an application.
    pub fn is_given(&self) -> bool {
        self.stdin || !self.files.is_empty()
    }

    pub(super) fn input(&self) -> Result<Input, Stop> {
        if !self.stdin {
            let files = project::read_files(&self.files, read_defining)?;
            let module = self.functions.clone().or_else(|| project::module(&files));
            return Ok(Input {
                files,
                functions: module.as_deref().map(read_module).transpose()?,
                migrate: self.migrate.as_deref().map(read).transpose()?,
            });
        }
        let Source { name, text } = read_within(Path::new("-"), STDIN_BYTES_MAX)?;
        serde_json::from_str(&text).map_err(|error| Stop::usage(format!("{name}: {error}")))
    }
}

/// The statistics on standard input.
pub(super) fn read_traffic() -> Result<Traffic, Stop> {
    let Source { name, text } = read_within(Path::new("-"), STATISTICS_BYTES_MAX)?;
    serde_json::from_str(&text).map_err(|error| Stop::usage(format!("{name}: {error}")))
}

/// Refuses to write to a GraphQL file: `--json schema.graphql workload.graphql` would damage the schema.
pub fn output_path(text: &str) -> Result<PathBuf, String> {
    let path = PathBuf::from(text);
    match path.extension().and_then(|extension| extension.to_str()) {
        Some("graphql" | "graphqls" | "gql") => {
            Err("this option would write to it; put the option after the files".into())
        }
        _ => Ok(path),
    }
}

/// Removes the report of an earlier run from the place that `--junit` names, so that a command which ends without one
/// leaves no old verdict. The arguments may be bad usage, so they are not parsed, and any other file is left alone.
pub fn remove_old_junit() {
    let arguments: Vec<OsString> = std::env::args_os().collect();
    let apart = arguments.windows(2).filter(|pair| pair[0] == "--junit").map(|pair| Path::new(&pair[1]));
    let joined = arguments.iter().filter_map(|each| each.to_str()?.strip_prefix("--junit=")).map(Path::new);
    for path in apart.chain(joined).filter_map(|path| path.canonicalize().ok()).filter(|path| path.is_file()) {
        if std::fs::read_to_string(&path).is_ok_and(|text| is_junit(&text)) {
            // Writing the new report says why the place cannot be changed.
            let _ = std::fs::remove_file(&path).or_else(|_| std::fs::write(&path, ""));
        }
    }
}

pub(super) fn read_all(paths: &[PathBuf]) -> Result<Vec<Source>, Stop> {
    paths.iter().map(|path| read(path)).collect()
}

/// Refuses a file without definitions: an emptied workload would be replaced by generated operations, and pass.
pub(super) fn read_defining(paths: &[PathBuf]) -> Result<Vec<Source>, Stop> {
    let files = read_all(paths)?;
    match files.iter().find(|file| file.is_blank()) {
        Some(Source { name, .. }) => Err(Stop::usage(format!("{name}:1:1: the file has no definition"))),
        None => Ok(files),
    }
}

pub(super) fn read(path: &Path) -> Result<Source, Stop> {
    read_within(path, BYTES_MAX)
}

/// Bundles a file that is TypeScript or has imports.
pub(super) fn read_module(path: &Path) -> Result<Source, Stop> {
    if path == Path::new("-") {
        return read(path);
    }
    match vivarium_module::read(path) {
        Ok(bundle) => {
            if let Some(note) = bundle.note {
                let _ = writeln!(std::io::stderr(), "warning: {} It is taken as JavaScript.", printable(&note));
            }
            Ok(Source { name: path.display().to_string(), text: bundle.text })
        }
        Err(error @ vivarium_module::Error::Unreadable(..)) => {
            Err(Stop { exit: Exit::File, message: error.to_string() })
        }
        Err(error) => Err(Stop::usage(error.to_string())),
    }
}

fn read_within(path: &Path, bytes_max: usize) -> Result<Source, Stop> {
    let (mut bytes, limit) = (Vec::new(), bytes_max as u64 + 1);
    let (name, read) = match path == Path::new("-") {
        true => ("stdin".to_owned(), std::io::stdin().take(limit).read_to_end(&mut bytes)),
        false => {
            let read = std::fs::File::open(path).and_then(|file| file.take(limit).read_to_end(&mut bytes));
            (path.display().to_string(), read)
        }
    };
    read.map_err(|error| Stop { exit: Exit::File, message: format!("cannot read {name}: {error}") })?;
    if bytes.len() > bytes_max {
        return Err(Stop::usage(format!("{name}:1:1: the file is larger than {} MiB", bytes_max >> 20)));
    }
    match String::from_utf8(bytes) {
        Ok(text) => Ok(Source { name, text }),
        Err(error) => {
            let valid = String::from_utf8_lossy(&error.as_bytes()[..error.utf8_error().valid_up_to()]);
            let column = valid.chars().rev().take_while(|c| *c != '\n').count() + 1;
            Err(Stop::usage(format!("{name}:{}:{column}: the file is not UTF-8", valid.matches('\n').count() + 1)))
        }
    }
}
