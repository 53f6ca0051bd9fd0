//! Where the master keys come from.

use super::{SettingsError, expand_home};
use crate::master_keys::KeySource;
use serde::Deserialize;
use std::path::{Path, PathBuf};

/// The section `[encryption]`, and its options.
#[derive(Clone, Debug, Default, Deserialize, clap::Args)]
#[serde(deny_unknown_fields, default)]
pub struct EncryptionFlags {
    /// The master keys of @encrypted fields, one per line; new values are encrypted with the first key
    #[arg(long = "encryption-key-file", env = "VIVARIUM_ENCRYPTION_KEY_FILE", hide_env_values = true)]
    #[arg(id = "encryption_key_file", value_name = "FILE", help_heading = "Encryption")]
    key_file: Option<PathBuf>,
    /// A shell command that prints the master keys
    #[arg(long = "encryption-key-command", env = "VIVARIUM_ENCRYPTION_KEY_COMMAND", hide_env_values = true)]
    #[arg(value_name = "COMMAND", help_heading = "Encryption")]
    key_command: Option<String>,
}

impl EncryptionFlags {
    /// These, unless none is set.
    pub(super) fn or(self, file: EncryptionFlags) -> EncryptionFlags {
        if self.key_file.is_some() || self.key_command.is_some() { self } else { file }
    }

    /// The source of the keys for the folder `data`.
    ///
    /// # Errors
    /// When both are set, or the file is inside that folder.
    pub fn source(self, data: &Path) -> Result<Option<KeySource>, SettingsError> {
        let path = match (self.key_file, self.key_command) {
            (None, command) => return Ok(command.map(KeySource::Command)),
            (Some(path), None) => expand_home(path)?,
            (Some(_), Some(_)) => {
                return Err(SettingsError::invalid(
                    "Set either encryption.key_file or encryption.key_command, not both.",
                ));
            }
        };
        let is_key = |word: &str| word.len() >= 32 && word.chars().all(|digit| digit.is_ascii_hexdigit());
        if path.to_string_lossy().split([' ', ',', '\n', '\r']).any(is_key) && !path.exists() {
            let message =
                "--encryption-key-file (encryption.key_file) takes a path, not a key. Save the key in a file.";
            return Err(SettingsError::invalid(message));
        }
        if resolved(&path).starts_with(resolved(data)) {
            return Err(SettingsError::invalid(format!(
                "The key file {} is inside the data directory, so every copy of the data would have its key. Move it \
                 elsewhere.",
                path.display()
            )));
        }
        Ok(Some(KeySource::File(path)))
    }
}

/// An absolute path without links, as far as it exists.
fn resolved(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let through = |ancestor: &Path| Some(ancestor.canonicalize().ok()?.join(path.strip_prefix(ancestor).ok()?));
    path.ancestors().find_map(through).unwrap_or_else(|| path.clone())
}
