//! The thread of the backup that a cluster takes by itself, with its encryption.

use super::Recipients;
use crate::terminal::{CliError, Exit};
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use vivarium_backup::Location;
use vivarium_http::HttpService;
use vivarium_http::backup::{OwnBackup, S3Store, StoreKey};
use vivarium_http::config::BackupSettings;
use vivarium_storage::runtime;

/// How long a shutdown waits for the last commits to be stored. The next start stores what is missing.
const STOP_TIME_MAX: Duration = Duration::from_secs(5);

/// The running thread.
pub struct BackupThread {
    key: StoreKey,
    stop: Sender<()>,
    /// Closed when it has ended.
    ended: oneshot::Receiver<()>,
}

impl BackupThread {
    /// Checks the settings without asking the store, whose outage must not keep a node from starting.
    ///
    /// # Errors
    /// An invalid setting, or missing credentials.
    pub fn check(settings: &BackupSettings) -> Result<(), CliError> {
        let Some(target) = &settings.target else { return Ok(()) };
        if !Location::is_url(target) {
            let message = "The setting backup.target must be s3://BUCKET/PREFIX. For a directory, run `vivarium backup \
                           --follow`.";
            return Err(CliError::new(Exit::Usage, message));
        }
        Recipients::of_setting(&settings.recipients)?;
        let store = S3Store::new(settings)?;
        if let Some(warning) = store.warning() {
            tracing::warn!("{warning}");
        }
        store.at(target)?;
        Ok(())
    }

    /// Starts the backup of settings that were checked, if they have a target.
    pub fn start(settings: &BackupSettings, service: &HttpService) -> Option<BackupThread> {
        let target = settings.target.clone()?;
        service.metrics().backups.own.begin(&target);
        let ((stop, stopped), (ending, ended)) = (channel(), oneshot::channel());
        let (settings, service) = (settings.clone(), service.clone());
        let key = StoreKey::new(&settings);
        let backup =
            OwnBackup { settings, target, key: key.clone(), service, runtime: Handle::current(), stop: stopped };
        runtime::thread("own backup", move || {
            let _ending = ending;
            let recipients = Recipients::of_setting(&backup.settings.recipients).expect("the start has checked them");
            backup.run(Arc::new(recipients));
        });
        Some(BackupThread { key, stop, ended })
    }

    /// The key with which it signs its requests.
    pub fn key(&self) -> StoreKey {
        self.key.clone()
    }

    /// Lets it store the last commits of a node that serves no more.
    pub async fn finish(self) {
        drop(self.stop);
        if tokio::time::timeout(STOP_TIME_MAX, self.ended).await.is_err() {
            tracing::warn!("stopping without the backup's latest commits: its store does not respond");
        }
    }
}
