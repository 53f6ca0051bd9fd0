//! Reads an operation's results as newline-delimited JSON.
//!
//! Invariant: a failure has [`Exit::Unreachable`] exactly when trying again may help.

use super::{ANSWER_BYTES_MAX, AdminResponse, Client};
use crate::terminal::{CliError, Exit};
use serde_json::Value;
use std::io::{BufRead, BufReader, Read};
use std::time::Duration;

/// Three of the server's keep-alive intervals.
const SILENCE_MAX: Duration = Duration::from_secs(45);

/// The results of one request.
pub struct ResultStream<'a> {
    client: &'a Client,
    status: u16,
    lines: BufReader<ureq::BodyReader<'static>>,
}

impl Client {
    /// Starts an operation. A change stream resumes after the version `after`.
    ///
    /// # Errors
    /// When the server is unreachable.
    pub fn subscribe(&self, body: &Value, after: Option<u64>) -> Result<ResultStream<'_>, CliError> {
        let request = self.authorize(self.agent.post(self.target.url("/graphql")));
        let request = request.map_err(|error| self.unreachable(&error))?.config().timeout_global(None);
        let request = request.timeout_per_read(Some(SILENCE_MAX)).build();
        let mut request = request.content_type("application/json").header("accept", "application/x-ndjson");
        if let Some(version) = after {
            request = request.header("last-event-id", version);
        }
        let response = request.send(body.to_string()).map_err(|error| self.unreachable(&error))?;
        let status = response.status().as_u16();
        Ok(ResultStream { client: self, status, lines: BufReader::new(response.into_body().into_reader()) })
    }
}

impl ResultStream<'_> {
    /// The next result: a line of JSON that has `data`.
    ///
    /// # Errors
    /// Why the stream ended.
    pub fn next_result(&mut self) -> Result<String, CliError> {
        let mut line = String::new();
        while line.trim().is_empty() {
            line.clear();
            if !matches!(self.lines.by_ref().take(ANSWER_BYTES_MAX).read_line(&mut line), Ok(1..)) {
                return Err(CliError::new(
                    Exit::Unreachable,
                    format!("The connection to {} closed.", self.client.url()),
                ));
            }
        }
        let result: AdminResponse<'_> =
            serde_json::from_str(&line).map_err(|_| self.client.not_vivarium(self.status))?;
        match (result.data, result.errors.first()) {
            (Some(_), _) => Ok(line),
            (None, Some(error)) if error.extensions["retryable"] == true => {
                Err(CliError::new(Exit::Unreachable, &error.message))
            }
            (None, Some(error)) => Err(self.client.refused(error)),
            (None, None) => Err(self.client.not_vivarium(self.status)),
        }
    }
}
