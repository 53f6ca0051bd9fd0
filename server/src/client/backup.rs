//! The requests of a continuous backup, which must tell a gap from an outage and from a refusal.

use super::{AdminResponse, Client};
use crate::terminal::{CliError, Exit};
use std::io::Read;
use std::time::Duration;
use vivarium_backup::{Error, ErrorKind, FetchError};

/// Longer than the server waits for a leader.
const SILENCE_MAX: Duration = Duration::from_secs(60);
/// A server saves its first key right after committing it. A rejected request waits this many intervals for the file.
const KEY_POLLS_MAX: usize = 40;
const KEY_POLL_INTERVAL: Duration = Duration::from_millis(50);

impl From<CliError> for FetchError {
    fn from(failure: CliError) -> FetchError {
        let kind = match failure.exit {
            Exit::Unreachable => ErrorKind::Unreachable,
            Exit::Refused => ErrorKind::Refused,
            Exit::Usage => ErrorKind::Usage,
            Exit::Found
            | Exit::Folder
            | Exit::Address
            | Exit::Stopped
            | Exit::File
            | Exit::Damaged
            | Exit::Unrelated => ErrorKind::File,
        };
        FetchError::Failed(Error::new(kind, failure.message))
    }
}

impl Client {
    /// Streams a snapshot or a frame of the log.
    ///
    /// # Errors
    /// [`FetchError`].
    pub fn fetch_backup(&self, path: &str) -> Result<impl Read + use<>, FetchError> {
        let had_key = self.credential().is_some();
        let request = self.authorize(self.agent.get(self.target.url(path)));
        let request = request.map_err(|error| self.unreachable(&error))?.config();
        let request = request.timeout_global(None).timeout_per_read(Some(SILENCE_MAX)).build();
        let mut response = request.call().map_err(|error| self.unreachable(&error))?;
        let status = response.status().as_u16();
        if status == 200 {
            return Ok(response.into_body().into_reader());
        }
        let body = response.body_mut().read_to_vec().map_err(|error| self.unreachable(&error))?;
        let errors = serde_json::from_slice::<AdminResponse<'_>>(&body).map(|response| response.errors);
        Err(match (status, errors.unwrap_or_default().into_iter().next()) {
            (410, Some(error)) => FetchError::Gap(error.message),
            (409, Some(error)) if error.extensions["code"] == "INVALID_CURSOR" => FetchError::Diverged(error.message),
            (429 | 500.., Some(error)) => FetchError::Postponed(error.message),
            (401, Some(error)) if !had_key && self.finds_new_key() => FetchError::Postponed(error.message),
            (_, Some(error)) => self.refused(&error).into(),
            (404, None) => {
                let message = format!("{} does not offer continuous backups. Upgrade the server.", self.url());
                CliError::new(Exit::Refused, message).into()
            }
            (_, None) => self.not_vivarium(status).into(),
        })
    }

    /// Whether a local server has just created its first key. That must not end a backup which began without one.
    #[expect(clippy::disallowed_methods, reason = "the backup cannot continue without the key")]
    fn finds_new_key(&self) -> bool {
        let is_saved = |_| {
            std::thread::sleep(KEY_POLL_INTERVAL);
            self.credential().is_some()
        };
        self.local.is_some() && (0..KEY_POLLS_MAX).any(is_saved)
    }
}
