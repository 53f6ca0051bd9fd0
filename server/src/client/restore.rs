//! The steps of a restore into a running database.

use super::{AdminResponse, Client};
use crate::terminal::CliError;
use serde::Serialize;
use serde::de::DeserializeOwned;
use vivarium_schema::reinstate::{RestoreProgress, RestoreStep};
use vivarium_schema::{UploadState, UploadStep};

const RESUME: &str = "Run the same command again to resume.";

impl Client {
    /// Sends one step. It has no timeout, because a step may include a schema change.
    ///
    /// # Errors
    /// When the server is unreachable or refuses.
    pub fn restore_step(&self, step: &RestoreStep) -> Result<RestoreProgress, CliError> {
        if !matches!(step, RestoreStep::Page(_)) {
            return self.step("/admin/restore", step, RESUME);
        }

        self.step("/admin/restore", step, "The page may have been restored.").map_err(|mut failure| {
            failure.message = format!("{}\nThe pages before this one were restored. {RESUME}", failure.message);
            failure
        })
    }

    /// Sends one step of a copy from a backup. It has no timeout, because the last one may repeat many erasures.
    ///
    /// # Errors
    /// When the server is unreachable or refuses.
    pub fn upload_step(&self, step: &UploadStep) -> Result<UploadState, CliError> {
        self.step("/admin/restore/database", step, "The step may have taken effect.")
    }

    pub(super) fn step<T: DeserializeOwned>(
        &self,
        path: &str,
        step: &impl Serialize,
        advice: &str,
    ) -> Result<T, CliError> {
        let body = serde_json::to_vec(step).expect("a step has a JSON form");
        let answer = self.send(path, &body, None, None).map_err(|error| self.lost(&error, advice))?;
        // Some refusals have the status 200 too.
        if let Ok(progress) = serde_json::from_slice(&answer.body) {
            return Ok(progress);
        }
        let errors = serde_json::from_slice::<AdminResponse<'_>>(&answer.body).map(|refusal| refusal.errors);
        let refusal = errors.unwrap_or_default().first().map(|error| self.refused(error));
        Err(refusal.unwrap_or_else(|| self.foreign_answer(answer.status, advice)))
    }
}
