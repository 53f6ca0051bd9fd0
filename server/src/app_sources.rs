//! The source files of a project's app, and the check of their GraphQL documents.

use crate::project;
use crate::terminal::diagnostic::{self, Diagnostic};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use vivarium_schema::plan::{AppSource, Limits, Release, SourceChecker};
use vivarium_schema::{Catalog, counted};

const EXTENSIONS: [&str; 11] = ["js", "jsx", "mjs", "cjs", "ts", "tsx", "mts", "cts", "vue", "svelte", "astro"];
const GRAPHQL_EXTENSIONS: [&str; 2] = ["graphql", "gql"];
/// A script with none of these words is not parsed.
const GRAPHQL_WORDS: [&str; 6] = ["graphql", "gql", "query", "mutation", "subscription", "fragment"];
/// Beside a `package.json`, these folders hold what tools have made.
const OUTPUT_FOLDERS: [&str; 5] = ["dist", "build", "out", "target", "coverage"];
/// Beside a `package.json`, these folders hold tests.
const TEST_FOLDERS: [&str; 3] = ["test", "tests", "e2e"];
/// Nobody writes a larger file by hand.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// The files in the order of their paths. Two are equal while no file has changed.
#[derive(PartialEq)]
pub struct AppSources(Vec<SourceFile>);

/// The result of a check of the app's documents.
pub struct Checked {
    /// How many there are.
    pub documents: usize,
    /// The text that shows each error, with its file and line.
    pub errors: Option<String>,
    /// One line for each list without a size.
    pub notes: Vec<String>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SourceFile {
    path: PathBuf,
    bytes: u64,
    modified: Option<SystemTime>,
}

impl AppSources {
    /// The source files among these paths, and below them. Below them it follows no link, and skips what it cannot read.
    pub fn find(paths: &[PathBuf]) -> AppSources {
        let mut files = Vec::new();
        let mut folders = Vec::new();
        for path in paths {
            if path.is_dir() {
                folders.push(path.clone());
            } else {
                files.extend(SourceFile::of(path));
            }
        }
        while let Some(folder) = folders.pop() {
            for entry in folder.read_dir().into_iter().flatten().flatten() {
                let path = entry.path();
                match entry.file_type() {
                    _ if entry.file_name().as_encoded_bytes().starts_with(b".") => {}
                    Ok(kind) if kind.is_dir() && !is_skipped(&path) => folders.push(path),
                    Ok(kind) if kind.is_file() => files.extend(SourceFile::of(&path)),
                    _ => {}
                }
            }
        }
        files.sort();
        files.dedup();
        AppSources(files)
    }

    /// Checks the documents against the API of `checker`, which is that of `roles`.
    pub fn check(&self, checker: SourceChecker<'_>, roles: &str) -> Checked {
        let sources = Vec::from_iter(self.0.iter().filter_map(SourceFile::read));
        let report = checker.app(&Vec::from_iter(sources.iter().map(|(file, text)| source_of(file, text))));
        let mut listed = String::new();
        for ((file, text), errors) in sources.iter().zip(&report.errors) {
            listed += &diagnostic::list(file, text, &Vec::from_iter(errors.iter().map(Diagnostic::from)));
        }
        let count = report.errors.iter().map(Vec::len).sum::<usize>();
        let errors = (count > 0)
            .then(|| format!("{listed}The app's operations have {} for role={roles}.", counted(count, "error")));

        let mut notes = Vec::new();
        for ((file, _), found) in sources.iter().zip(&report.notes) {
            notes.extend(found.iter().map(|note| format!("{file}:{}:{}: {}", note.line, note.column, note.message)));
        }
        Checked { documents: report.documents, errors, notes }
    }

    /// The operations of the app's pages, which are all but those of its tests.
    pub fn release(&self, whole: &Catalog, limits: &Limits, roles: BTreeSet<String>) -> Release {
        let files = Vec::from_iter(self.0.iter().filter(|file| !is_test(&file.path)).filter_map(SourceFile::read));
        let sources = Vec::from_iter(files.iter().map(|(file, text)| (file.as_str(), source_of(file, text))));
        Release::of(whole, limits, roles, &sources)
    }
}

impl SourceFile {
    fn of(path: &Path) -> Option<SourceFile> {
        path.extension().filter(|extension| is_graphql(path) || EXTENSIONS.iter().any(|each| extension == each))?;
        let metadata = path.metadata().ok().filter(|metadata| metadata.len() <= FILE_BYTES_MAX)?;
        let path = path.strip_prefix(".").unwrap_or(path).to_owned();
        Some(SourceFile { path, bytes: metadata.len(), modified: metadata.modified().ok() })
    }

    /// Its name and its text, unless it cannot have a document.
    fn read(&self) -> Option<(String, String)> {
        let bytes = std::fs::read(&self.path).ok()?;
        let text = String::from_utf8_lossy(&bytes).trim_start_matches('\u{feff}').to_owned();
        let is_wanted = is_graphql(&self.path) || GRAPHQL_WORDS.iter().any(|word| text.contains(word));
        is_wanted.then(|| (self.path.display().to_string(), text))
    }
}

fn source_of<'s>(file: &str, text: &'s str) -> AppSource<'s> {
    if is_graphql(Path::new(file)) { AppSource::Graphql(text) } else { AppSource::Script(text) }
}

fn is_test(path: &Path) -> bool {
    let kind = path.file_stem().map(Path::new).and_then(Path::extension);
    // Deeper down, such a folder may be a route of the app.
    let is_of_tests = |folder: &Path| {
        let is_named = TEST_FOLDERS.iter().any(|name| folder.ends_with(name));
        folder.ends_with("__tests__") || (is_named && folder.with_file_name("package.json").exists())
    };
    kind.is_some_and(|kind| kind == "test" || kind == "spec") || path.ancestors().any(is_of_tests)
}

fn is_graphql(path: &Path) -> bool {
    GRAPHQL_EXTENSIONS.iter().any(|each| path.extension().is_some_and(|extension| extension == *each))
}

/// Whether a folder holds packages, built files, the database's own files, or another project.
fn is_skipped(folder: &Path) -> bool {
    let is_output = OUTPUT_FOLDERS.iter().any(|name| folder.ends_with(name));
    folder.ends_with("node_modules")
        || (is_output && folder.with_file_name("package.json").exists())
        || (folder.ends_with(project::FOLDER) && folder.join(project::SCHEMA).exists())
        || folder.join(project::path(project::SCHEMA)).exists()
}
