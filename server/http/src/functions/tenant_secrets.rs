//! The secrets that each database of a pattern has for itself, in files whose paths have the database's name.
//!
//! Invariant: the files decide which databases have a secret, so loading needs no list of the databases.

use super::settings::{expanded, read_hook_secret};
use super::{FunctionSettings, SecretFiles, invalid};
use crate::config::SettingsError;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use vivarium_schema::database::NamedSecret;
use vivarium_schema::name_pattern::{self, PLACEHOLDER};

/// Secrets by their names.
type Secrets = BTreeMap<String, NamedSecret>;

/// Whether a path of a secret has the placeholder for the database.
pub(super) fn is_per_database(files: &SecretFiles) -> bool {
    files.paths().iter().any(|path| path.to_string_lossy().contains(PLACEHOLDER))
}

/// Reads the secrets of the databases that `pattern` serves, by database name. An unusable file counts as missing.
pub(super) fn read(
    pattern: &str,
    settings: &FunctionSettings,
    is_served: impl Fn(&str) -> bool,
) -> Result<BTreeMap<String, Secrets>, SettingsError> {
    let mut databases = BTreeMap::<String, Secrets>::new();
    for (name, files) in settings.secret_files.iter().filter(|(_, files)| is_per_database(files)) {
        let refused = |reason: String| invalid(pattern, &format!("secret_files.{name}"), &reason);
        let is_readable = settings.readable_secrets.contains(name);
        for template in files.paths() {
            for (database, path) in find_files(template, &is_served).map_err(refused)? {
                // The file of one tenant, or a stray one, must not stop the others.
                let value = match read_hook_secret(&path) {
                    Ok(value) if !is_readable || str::from_utf8(&value).is_ok() => value,
                    unusable => {
                        let reason = unusable.err().unwrap_or_else(|| format!("{} is not UTF-8", path.display()));
                        tracing::warn!(database, secret = name, reason, "the file of a secret is ignored");
                        continue;
                    }
                };
                let secrets = databases.entry(database).or_default();
                let secret = secrets.entry(name.clone()).or_insert(NamedSecret { values: Vec::new(), is_readable });
                secret.values.push(value);
            }
        }
    }
    Ok(databases)
}

/// The existing files that fit a path with the placeholder, by database name. The error is a message fragment.
fn find_files(template: &Path, is_served: impl Fn(&str) -> bool) -> Result<BTreeMap<String, PathBuf>, String> {
    let template = Path::new(".").join(expanded(template)?).to_string_lossy().into_owned();
    let (before, after) =
        template.split_once(PLACEHOLDER).ok_or_else(|| format!("either all its paths have {PLACEHOLDER}, or none"))?;
    let (folder, prefix) = before.split_at(before.rfind('/').map_or(0, |slash| slash + 1));
    let suffix = after.split_once('/').map_or(after, |(suffix, _)| suffix);
    let unreadable = |error: std::io::Error| format!("cannot list the directory {folder}: {error}");
    let mut files = BTreeMap::new();
    for entry in std::fs::read_dir(folder).map_err(unreadable)? {
        let entry = entry.map_err(unreadable)?.file_name();
        let database = entry.to_str().and_then(|entry| entry.strip_prefix(prefix)?.strip_suffix(suffix));
        let Some(database) = database.filter(|database| is_name(database) && is_served(database)) else { continue };
        let path = PathBuf::from(name_pattern::fill(&template, database));
        // Reading reports a file that cannot be examined.
        if path.try_exists().unwrap_or(true) {
            files.insert(database.to_owned(), path);
        }
    }
    Ok(files)
}

/// False for other entries of the folder, such as the backup file of an editor.
fn is_name(text: &str) -> bool {
    text.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_' | b'-'))
}
