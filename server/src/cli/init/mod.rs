//! `vivarium init`: writes a new app, or adds a database and the client to an app that exists.
//!
//! Invariant: no file of the user is replaced. Only the two packages that an earlier `init` has written are.

mod package_manager;
mod packages;
mod template;

use crate::project;
use crate::terminal::{CliError, Exit, output};
use clap::Args;
use package_manager::PackageManager;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use template::File;

/// The name in the template's `package.json`.
const TEMPLATE_NAME: &str = "vivarium-app";

/// Create a new app, add Vivarium to an existing app, or update an app's client library.
#[derive(Args)]
pub struct Init {
    /// The app's directory. A new or empty directory gets a small React app. An existing app, which has a package.json,
    /// gets only the directory vivarium/
    folder: PathBuf,
}

impl Init {
    /// Writes the files, and prints the next commands.
    ///
    /// # Errors
    /// When the folder holds something else than an app, or cannot be written.
    pub fn run(self) -> Result<(), CliError> {
        let root = self.folder.as_path();
        packages::refuse_foreign(root)?;
        let next_steps = if root.join("package.json").exists() { add_to_app(root)? } else { create_app(root)? };
        output::print_info(&next_steps);
        Ok(())
    }
}

fn create_app(root: &Path) -> Result<String, CliError> {
    refuse_used(root)?;
    packages::renew(root)?;
    write_missing(&root.join(project::FOLDER), template::DATABASE)?;
    write_missing(root, template::APP)?;
    Ok(format!(
        "The app is in {}. Start it, with Node 26 or later:\n\n{}    npm install\n    npm run dev\n\n\
         You can use pnpm or yarn in place of npm.\n",
        root.display(),
        change_to(root)
    ))
}

fn add_to_app(root: &Path) -> Result<String, CliError> {
    let had_client = packages::has_client(root);
    packages::renew(root)?;
    let folder = root.join(project::FOLDER);
    if !folder.join(project::SCHEMA).exists() {
        write_missing(&folder, template::DATABASE)?;
    }
    let manager = PackageManager::of(root);
    if had_client {
        return Ok(format!(
            "The app now has the client of Vivarium {}, and runs this binary. Update its lock file:\n\n{}    {}\n",
            env!("CARGO_PKG_VERSION"),
            change_to(root),
            manager.renewal_command()
        ));
    }
    Ok(format!(
        "The app now has the client in {}, beside its schema. Install it, and start the database with your \
         app:\n\n{}    {}\n\n\
         vivarium/.dev/ will hold the data and an admin key. Do not let your development server serve that \
         directory.\n",
        folder.display(),
        change_to(root),
        manager.first_commands().join("\n    ")
    ))
}

/// A new repository counts as empty, with its hidden files, its README and its licence.
fn refuse_used(root: &Path) -> Result<(), CliError> {
    let entries = match root.read_dir() {
        Ok(entries) => entries,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(CliError::file("read the directory", root, &error)),
    };
    for entry in entries {
        let name = entry.map_err(|error| CliError::file("read the directory", root, &error))?.file_name();
        let name = name.to_string_lossy().to_uppercase();
        if ![".", "README", "LICENSE"].iter().any(|start| name.starts_with(start)) {
            let message = format!(
                "The directory {} is not empty, and has no package.json. Nothing was changed. Specify a new directory, \
                 or the root of an app.",
                root.display()
            );
            return Err(CliError::new(Exit::Usage, message));
        }
    }
    Ok(())
}

fn write_missing(folder: &Path, files: &[File]) -> Result<(), CliError> {
    for file in files {
        let path = folder.join(file.path);
        if path.symlink_metadata().is_ok() {
            output::print_info(&format!("{} exists, and stays as it is.", path.display()));
        } else if file.path == "package.json" {
            write(&path, &file.text.replace(TEMPLATE_NAME, &package_name(folder)))?;
        } else {
            write(&path, file.text)?;
        }
    }
    Ok(())
}

fn write(path: &Path, text: &str) -> Result<(), CliError> {
    let written = path.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::write(path, text));
    written.map_err(|error| CliError::file("write", path, &error))
}

/// The folder's name, in the characters that npm allows.
fn package_name(root: &Path) -> String {
    let absolute = root.canonicalize().unwrap_or_default();
    let name = absolute.file_name().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
    let words = name.split(|character: char| !character.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let name = Vec::from_iter(words).join("-");
    if name.is_empty() { TEMPLATE_NAME.to_owned() } else { name }
}

/// The line of a shell that enters the folder, unless that is the working directory.
fn change_to(root: &Path) -> String {
    if root == Path::new(".") {
        return String::new();
    }
    let path = root.display().to_string();
    let start = if path.starts_with('-') { "./" } else { "" };
    if path.chars().all(|character| character.is_alphanumeric() || "_./-".contains(character)) {
        return format!("    cd {start}{path}\n");
    }
    format!("    cd '{start}{}'\n", path.replace('\'', "'\\''"))
}
