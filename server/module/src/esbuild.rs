//! Runs the project's esbuild.

use crate::{Bundle, Error, folder_of, map_file, read_bytes, read_text};
use serde_json::Value;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Packages are taken in their builds for the web, since the engine has none of Node's modules.
const OPTIONS: [&str; 9] = [
    "--bundle",
    "--format=esm",
    "--platform=browser",
    "--conditions=worker",
    "--target=es2022",
    "--sourcemap=inline",
    "--sources-content=false",
    "--log-level=error",
    "--color=false",
];

/// Without its install script, esbuild runs through a launcher in Node. After esbuild's errors, that launcher prints a
/// stack trace, which begins with this text.
const LAUNCHER_TRACE: &str = "\nnode:child_process:";

/// Bundles a file with all that it imports.
pub(crate) fn bundle(path: &Path) -> Result<Bundle, Error> {
    let unreadable = |error| Error::Unreadable(path.to_owned(), error);
    let folder = folder_of(path).canonicalize().map_err(unreadable)?;
    let failure = |reason: String| Error::Bundler(format!("Cannot bundle {}: {reason}", path.display()));
    let output = tempfile::tempdir().map_err(|error| failure(format!("there is no temporary directory: {error}.")))?;
    let code = output.path().canonicalize().map_err(unreadable)?.join("bundle.js");
    let metadata = code.with_file_name("metadata.json");
    let program = program(&folder);
    let mut command = Command::new(&program);
    command.current_dir(&folder).arg(Path::new(".").join(path.file_name().unwrap_or_default())).args(OPTIONS);
    command.arg(format!("--outfile={}", code.display())).arg(format!("--metafile={}", metadata.display()));
    let ended = command.output().map_err(|error| match error.kind() {
        ErrorKind::NotFound => Error::NoBundler(format!(
            "Cannot bundle {}: TypeScript and imports need esbuild, which is neither in a node_modules above that file \
             nor on PATH. Install it with `npm install --save-dev esbuild`.",
            path.display()
        )),
        _ => failure(format!("{} does not start: {error}.", program.display())),
    })?;
    if !ended.status.success() {
        let printed = String::from_utf8_lossy(&ended.stderr);
        let errors = printed.split_once(LAUNCHER_TRACE).map_or(&*printed, |(errors, _)| errors);
        return Err(failure(format!("esbuild has failed ({}).\n\n{}", ended.status, errors.trim_end())));
    }
    let bundle = map_file::embed(&read_text(&code)?, &code, &folder);
    let bundle = bundle.ok_or_else(|| failure(format!("{} has written no source map.", program.display())))?;
    Ok(Bundle { inputs: inputs(&read_bytes(&metadata)?, &folder), ..bundle })
}

/// The nearest one that npm has installed, or else the one on `PATH`.
fn program(folder: &Path) -> PathBuf {
    let mut installed = folder.ancestors().map(|folder| folder.join("node_modules/.bin/esbuild"));
    installed.find(|program| program.exists()).unwrap_or_else(|| "esbuild".into())
}

/// The files that esbuild has read, and the places where it looks for its settings.
fn inputs(metadata: &[u8], folder: &Path) -> Vec<PathBuf> {
    let metadata: Value = serde_json::from_slice(metadata).unwrap_or_default();
    let read = metadata["inputs"].as_object().into_iter().flat_map(|inputs| inputs.keys());
    let settings = folder.ancestors().flat_map(|folder| ["tsconfig.json", "package.json"].map(|it| folder.join(it)));
    read.map(|name| folder.join(name)).chain(settings).collect()
}
