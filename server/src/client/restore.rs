//! The steps of a restore into a running database.

use super::{AdminResponse, Client};
use crate::terminal::CliError;
use vivarium_schema::reinstate::{RestoreProgress, RestoreStep};

const RESUME: &str = "Run the same command again to resume.";

impl Client {
    /// Sends one step. It has no timeout, because a step may include a schema change.
    ///
    /// # Errors
    /// When the server is unreachable or refuses.
    pub fn restore_step(&self, step: &RestoreStep) -> Result<RestoreProgress, CliError> {
        let body = serde_json::to_vec(step).expect("a step has a JSON form");
        let answer = self.send("/admin/restore", &body, None, None).map_err(|error| self.lost(&error, RESUME))?;
        // Some refusals have the status 200 too.
        if let Ok(progress) = serde_json::from_slice(&answer.body) {
            return Ok(progress);
        }
        let errors = serde_json::from_slice::<AdminResponse<'_>>(&answer.body).map(|refusal| refusal.errors);
        let refusal = errors.unwrap_or_default().first().map(|error| self.refused(error));
        let mut failure = refusal.unwrap_or_else(|| self.not_vivarium(answer.status));
        if matches!(step, RestoreStep::Page(_)) {
            failure.message = format!("{}\nThe pages before this one were restored. {RESUME}", failure.message);
        }
        Err(failure)
    }
}
