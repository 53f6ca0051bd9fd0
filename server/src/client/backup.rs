//! The requests of a continuous backup, which must tell a gap from an outage and from a refusal.

use super::{AdminResponse, Client};
use crate::terminal::{CliError, Exit};
use std::io::Read;
use std::time::Duration;

/// Longer than the server waits for a leader.
const SILENCE_MAX: Duration = Duration::from_secs(60);

/// Why a continuous backup made no progress.
pub enum FetchError {
    /// The node's log does not continue the backup, for this reason.
    Gap(String),
    /// The node is busy or has no leader.
    Postponed(String),
    /// The exit code is [`Exit::Unreachable`] if trying again may help.
    Failed(CliError),
}

impl From<CliError> for FetchError {
    fn from(failure: CliError) -> FetchError {
        FetchError::Failed(failure)
    }
}

impl Client {
    /// Streams a snapshot or a frame of the log.
    ///
    /// # Errors
    /// [`FetchError`].
    pub fn fetch_backup(&self, path: &str) -> Result<impl Read + use<>, FetchError> {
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
            (429 | 500.., Some(error)) => FetchError::Postponed(error.message),
            (_, Some(error)) => self.refused(&error).into(),
            (404, None) => {
                let message = format!("{} does not offer continuous backups. Upgrade the server.", self.url());
                CliError::new(Exit::Refused, message).into()
            }
            (_, None) => self.not_vivarium(status).into(),
        })
    }
}
