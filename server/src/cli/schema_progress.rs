//! Waits for a schema change and shows its progress.

use super::progress;
use crate::client::Client;
use crate::terminal::CliError;
use serde::Deserialize;
use serde_json::json;

const PROGRESS: &str = "{ progress: schemaProgress { collection step records of { rows whole } } }";

/// Runs `ask`, which requests the schema change, and shows progress until it returns.
///
/// # Errors
/// Those of `ask`, and that of `gone` when the server is silent for a minute.
pub fn follow<T: Send + 'static>(
    client: &Client,
    ask: impl FnOnce(&Client) -> Result<T, CliError> + Send + 'static,
    gone: impl FnOnce() -> CliError,
) -> Result<T, CliError> {
    let describe = || {
        let ProgressResponse { progress } = client.admin(PROGRESS, &json!({}))?;
        Ok(progress.as_ref().map_or_else(|| "Changing the schema".to_owned(), Progress::sentence))
    };
    progress::follow(client, ask, describe, gone)
}

#[derive(Deserialize)]
struct ProgressResponse {
    progress: Option<Progress>,
}

#[derive(Deserialize)]
struct Progress {
    collection: String,
    step: Step,
    records: String,
    of: Size,
}

#[derive(Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
enum Step {
    Check,
    Fill,
}

#[derive(Deserialize)]
struct Size {
    rows: u32,
    whole: bool,
}

impl Progress {
    fn sentence(&self) -> String {
        let Progress { collection, step, records, of } = self;
        let done = match step {
            Step::Check => "read",
            Step::Fill => "written",
        };
        let more = if of.whole { "" } else { "more than " };
        format!("{collection}: {records} of {more}{} {done}", vivarium_schema::counted(of.rows, "record"))
    }
}
