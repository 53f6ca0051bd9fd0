//! The files of a project's folder `vivarium/`: its schema, its seed and its module, as `vivarium dev` reads them.
//!
//! A command that names its own schema and nothing else of the folder gets no seed, so its invariants meet no other data.

use super::Stop;
use super::options::{read, read_defining};
use crate::application::file::{Application, SEED_OPERATIONS, Source};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// The folder, in the project's root.
pub const FOLDER: &str = "vivarium";
const SCHEMA: &str = "schema.graphql";
/// The generated API, which is neither a schema nor a workload.
const API: &str = "api.graphql";
const SEED_RECORDS: &str = "seed";
/// The JavaScript file wins, since it may be built from the other.
const MODULES: [&str; 2] = ["functions.js", "functions.ts"];

/// How a command reads the files that it is given.
type Reader = fn(&[PathBuf]) -> Result<Vec<Source>, Stop>;

/// Whether the working directory is the root of a project.
pub fn is_here() -> bool {
    Path::new(FOLDER).join(SCHEMA).is_file()
}

/// Reads the files. The project's schema and seed come first if the paths name its folder or its API, or have no types.
pub(super) fn read_files(paths: &[PathBuf], read_named: Reader) -> Result<Vec<Source>, Stop> {
    let named = paths.iter().find_map(|path| folder_of(path));
    let is_own = |path: &Path, folder: &Path| {
        path == folder || [SCHEMA, API, SEED_OPERATIONS].iter().any(|name| path == folder.join(name))
    };
    let others = paths.iter().filter(|path| named.is_none_or(|folder| !is_own(path, folder)));
    let others = read_named(&Vec::from_iter(others.cloned()))?;

    let implied = (is_here() && !paths.is_empty() && Application::lacks_schema(&others)).then(|| Path::new(FOLDER));
    let Some(folder) = named.or(implied) else { return Ok(others) };
    let mut files = read_defining(&[folder.join(SCHEMA)])?;
    let seed = seed(folder)?;
    let is_seed = |file: &Source| seed.iter().any(|own| own.name == file.name);
    let others = Vec::from_iter(others.into_iter().filter(|file| !is_seed(file)));
    files.extend(seed.into_iter().chain(others));
    Ok(files)
}

/// The module beside a project's schema, if that is among the files and names a function.
pub(super) fn module(files: &[Source]) -> Option<PathBuf> {
    let mut paths = files.iter().map(|file| Path::new(&file.name));
    let schema = paths.find(|path| path.ends_with(SCHEMA))?;
    let module = MODULES.iter().map(|name| schema.with_file_name(name)).find(|path| path.exists())?;
    Application::needs_module(files).then_some(module)
}

/// The project's folder that a path is, or whose generated API it is.
fn folder_of(path: &Path) -> Option<&Path> {
    let folder = if path.ends_with(Path::new(FOLDER).join(API)) { path.parent()? } else { path };
    folder.join(SCHEMA).is_file().then_some(folder)
}

fn seed(folder: &Path) -> Result<Vec<Source>, Stop> {
    let records = folder.join(SEED_RECORDS);
    let listed = match records.read_dir() {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        entries => entries.and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect()),
    };
    let mut paths: Vec<PathBuf> =
        listed.map_err(|error| Stop::file(format!("cannot read {}: {error}", records.display())))?;
    // Editors keep their locks in hidden files.
    paths.retain(|path| !path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b".")));
    paths.sort();

    let mut files = Vec::new();
    for path in paths {
        let file = read(&path)?;
        if !file.has_records() {
            return Err(Stop::usage(format!("{}:1:1: a seed's records must be in .jsonl files", file.name)));
        }
        files.push(file);
    }

    let operations = folder.join(SEED_OPERATIONS);
    if operations.exists() {
        files.push(read(&operations)?.as_setup());
    }
    Ok(files)
}
