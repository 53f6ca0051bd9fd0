//! The settings that a running server reads again. Options and the environment override the file, as they do at a start.

use super::file::ConfigFile;
use super::{
    DEMO_LOG_FILTER_DEFAULT, LOG_FILTER_DEFAULT, PROJECT_LOG_FILTER_DEFAULT, PeerTlsFiles, ServeFlags, SettingsError,
};
use crate::auth::AuthServices;
use crate::functions::FunctionServices;
use std::path::PathBuf;
use vivarium_consensus::PeerTls;

/// Where those settings come from.
#[derive(Clone, Debug)]
pub struct ReloadSource {
    config: Option<PathBuf>,
    log_filter: Option<String>,
    peer_tls: PeerTlsFiles,
    log_filter_default: &'static str,
    /// A node without a cluster address reads no certificates.
    pub(super) has_cluster: bool,
}

/// Those settings, with the contents of the files that they name.
pub struct Reloaded {
    /// All of `[functions]` but the module.
    pub functions: FunctionServices,
    /// All of `[auth]` but the admin key.
    pub auth: AuthServices,
    /// Only its key can be replaced.
    pub backup: super::BackupSettings,
    /// It is not parsed yet.
    pub log_filter: String,
    /// Of `[cluster.tls]`.
    pub peer_tls: Option<PeerTls>,
}

impl ReloadSource {
    pub(super) fn of(flags: &ServeFlags) -> ReloadSource {
        let log_filter_default = if flags.is_project {
            PROJECT_LOG_FILTER_DEFAULT
        } else if flags.is_demo {
            DEMO_LOG_FILTER_DEFAULT
        } else {
            LOG_FILTER_DEFAULT
        };
        ReloadSource {
            config: flags.config.clone(),
            log_filter: flags.log_filter.clone(),
            peer_tls: flags.peer_tls.clone(),
            log_filter_default,
            has_cluster: false,
        }
    }

    pub(super) fn log_filter(&self, in_file: Option<String>) -> String {
        self.log_filter.clone().or(in_file).unwrap_or_else(|| self.log_filter_default.to_owned())
    }

    /// Reads the files. It blocks.
    ///
    /// # Errors
    /// When one is unreadable or invalid.
    pub fn read(&self) -> Result<Reloaded, SettingsError> {
        // A pipe would now read as an empty file, and so as a wish to remove every destination.
        if let Some(path) = self.config.as_ref().filter(|path| path.metadata().is_ok_and(|found| !found.is_file())) {
            return Err(SettingsError::invalid(format!("The configuration {} is not a regular file.", path.display())));
        }
        let file = ConfigFile::load(self.config.as_deref())?;
        Ok(Reloaded {
            functions: FunctionServices::load(&file.functions.by_database().map_err(SettingsError::invalid)?)?,
            auth: AuthServices::load(&file.auth.services().map_err(SettingsError::invalid)?)?,
            backup: file.backup,
            log_filter: self.log_filter(file.log.filter),
            peer_tls: if self.has_cluster { self.peer_tls.clone().or(file.cluster.tls).read()? } else { None },
        })
    }
}
