//! The structure of the TOML configuration file.

use super::auth::AuthFile;
use super::environment;
use super::functions::FunctionsFile;
use super::memory::ExplicitMemory;
use super::{
    BackupSettings, EncryptionFlags, HttpSettings, LogFormat, PeerTlsFiles, RateLimitSettings, SettingsError,
    SqlSettings, StorageSettings,
};
use crate::functions::FunctionSettings;
use serde::Deserialize;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use vivarium_schema::database::MAIN_NAME;
use vivarium_schema::plan::Limits;

/// The configuration file. Unknown keys are errors, so that a typo does not silently select a default.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct ConfigFile {
    pub data: Option<PathBuf>,
    pub listen: Option<String>,
    pub schema: Option<PathBuf>,
    pub dev: Option<bool>,
    pub cluster: ClusterFile,
    pub log: LogFile,
    pub http: HttpSettings,
    pub sql: SqlSettings,
    pub auth: AuthFile,
    pub functions: FunctionsFile,
    pub encryption: EncryptionFlags,
    pub rate_limits: RateLimitSettings,
    pub limits: Limits,
    pub storage: StorageSettings,
    pub backup: BackupSettings,
    #[serde(skip)]
    pub explicit_memory: ExplicitMemory,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct ClusterFile {
    pub listen: Option<String>,
    pub advertise: Option<String>,
    pub zone: Option<String>,
    pub region: Option<String>,
    pub voters_max: Option<usize>,
    pub join: Vec<String>,
    pub token_file: Option<PathBuf>,
    pub checkpoint_bytes_per_second_max: Option<u64>,
    pub tls: PeerTlsFiles,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct LogFile {
    pub format: Option<LogFormat>,
    pub filter: Option<String>,
}

impl ConfigFile {
    /// Reads the file, if there is one, and overrides it with the environment's settings.
    pub(super) fn load(path: Option<&Path>) -> Result<ConfigFile, SettingsError> {
        let mut table = path.map(ConfigFile::read).transpose()?.unwrap_or_default();
        for name in environment::overlay(&mut table, std::env::vars_os())? {
            // The log is not installed yet, and standard error may be closed.
            let _ = writeln!(io::stderr(), "Warning: ignoring unknown setting {name}.");
        }
        let explicit_memory = ExplicitMemory::of(&table);
        let invalid = |error: toml::de::Error| SettingsError::invalid(format!("The configuration is invalid: {error}"));
        let file: ConfigFile = table.try_into().map_err(invalid)?;
        Ok(ConfigFile { explicit_memory, ..file })
    }

    fn read(path: &Path) -> Result<toml::Table, SettingsError> {
        let text = std::fs::read_to_string(path).map_err(|error| SettingsError::unreadable(path, &error))?;
        // Only an error in the text has a line and a column.
        toml::from_str::<ConfigFile>(&text).and_then(|_| toml::from_str(&text)).map_err(|error| {
            let reason = describe(error, &text);
            SettingsError::invalid(format!("The configuration file {} is invalid: {reason}", path.display()))
        })
    }
}

/// The place and the reason of an error. A secret may have been written there by mistake, so it quotes neither the line
/// nor a string of the wrong type.
fn describe(mut error: toml::de::Error, text: &str) -> String {
    let line = error.span().map(|span| text.bytes().take(span.start).filter(|byte| *byte == b'\n').count() + 1);
    // Without its input, an error shows its keys after its message.
    error.set_input(None);
    let (shown, message) = (error.to_string(), error.message());
    let keys = shown.strip_prefix(message).map(str::trim).filter(|keys| !keys.is_empty());
    let mut parts = Vec::from_iter(line.map(|line| format!("line {line}")));
    parts.extend(keys.map(str::to_owned));
    parts.push(match message.strip_prefix("invalid type: string ").and_then(|rest| rest.rsplit_once(", expected ")) {
        Some((_, expected)) => format!("invalid type: string, expected {expected}"),
        None => message.to_owned(),
    });
    parts.join(": ")
}

/// The limits that a configuration file sets. Unlike the other settings, they need no secret and no folder.
///
/// # Errors
/// When the file is unreadable or invalid.
pub fn limits_in(path: &Path) -> Result<Limits, SettingsError> {
    Ok(ConfigFile::load(Some(path))?.limits)
}

/// The `[functions]` of the database `main` in a configuration file. The files that they name are not read.
///
/// # Errors
/// When the file is unreadable or invalid.
pub fn functions_in(path: &Path) -> Result<FunctionSettings, SettingsError> {
    let mut by_database = ConfigFile::load(Some(path))?.functions.by_database().map_err(SettingsError::invalid)?;
    Ok(by_database.remove(MAIN_NAME).unwrap_or_default())
}
