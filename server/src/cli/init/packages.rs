//! `vivarium/client/` and `vivarium/cli/`: the two packages that an app would otherwise get from a registry.
//!
//! Invariant: a folder that `vivarium init` did not write is not changed.

use super::template::{self, File};
use super::write;
use crate::project;
use crate::terminal::{CliError, Exit};
use std::fs::{self, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;

const CLIENT: &str = "client";
const COMMAND: &str = "cli";
/// The manifest of each package has these words.
const MARK: &str = "Written by `vivarium init`";
/// The client's sources are checked where they are developed. An app's own compiler options must not apply to them.
const SOURCE_HEADER: &str = "/* eslint-disable */\n// @ts-nocheck\n";

/// Whether the app has the client already.
pub fn has_client(root: &Path) -> bool {
    is_ours(&root.join(project::path(CLIENT)))
}

/// Checks that the names of both folders are free, or hold what an earlier `init` has written.
///
/// # Errors
/// When one is somebody else's.
pub fn refuse_foreign(root: &Path) -> Result<(), CliError> {
    for name in [CLIENT, COMMAND] {
        let folder = root.join(project::path(name));
        if folder.symlink_metadata().is_ok() && !is_ours(&folder) {
            let message = format!(
                "`vivarium init` did not write {}, and needs that name. Nothing was changed. Move it elsewhere.",
                folder.display()
            );
            return Err(CliError::new(Exit::Usage, message));
        }
    }
    Ok(())
}

/// Writes both packages, in place of those of an earlier `init`.
///
/// # Errors
/// When a file cannot be written, or this program's own path is unknown.
pub fn renew(root: &Path) -> Result<(), CliError> {
    renew_client(&root.join(project::path(CLIENT)))?;
    renew_command(&root.join(project::path(COMMAND)))
}

fn is_ours(folder: &Path) -> bool {
    fs::read_to_string(folder.join("package.json")).is_ok_and(|manifest| manifest.contains(MARK))
}

fn renew_client(folder: &Path) -> Result<(), CliError> {
    write_versioned(folder, template::CLIENT)?;
    write(&folder.join("LICENSE"), template::LICENSE)?;
    let sources = folder.join("src");
    unless_missing(fs::remove_dir_all(&sources)).map_err(|error| CliError::file("delete", &sources, &error))?;
    for source in template::CLIENT_SOURCES {
        write(&sources.join(source.path), &uncompiled(source.text))?;
    }
    Ok(())
}

fn renew_command(folder: &Path) -> Result<(), CliError> {
    write_versioned(folder, template::COMMAND)?;
    for script in ["vivarium.sh", "launcher/vivarium.js"].map(|name| folder.join(name)) {
        let executable = Permissions::from_mode(0o755);
        fs::set_permissions(&script, executable).map_err(|error| CliError::file("write", &script, &error))?;
    }
    let link = folder.join("binary");
    let linked = std::env::current_exe().and_then(fs::canonicalize).and_then(|binary| {
        unless_missing(fs::remove_file(&link))?;
        symlink(binary, &link)
    });
    linked.map_err(|error| CliError::file("write", &link, &error))
}

fn write_versioned(folder: &Path, files: &[File]) -> Result<(), CliError> {
    let version = concat!("\"", env!("CARGO_PKG_VERSION"), "\"");
    files.iter().try_for_each(|file| write(&folder.join(file.path), &file.text.replace("\"0.0.0\"", version)))
}

/// A source imports the others by the names that they have once they are compiled, which only some bundlers resolve.
fn uncompiled(source: &str) -> String {
    let mut text = SOURCE_HEADER.to_owned();
    for line in source.split_inclusive('\n') {
        if line.contains("'./") {
            text.push_str(&line.replace(".js'", ".ts'"));
        } else {
            text.push_str(line);
        }
    }
    text
}

fn unless_missing(removed: io::Result<()>) -> io::Result<()> {
    match removed {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        other => other,
    }
}
