//! `vivarium status`: the status of a node.

use super::server_args::ServerArgs;
use crate::terminal::{CliError, Exit, output};
use clap::Args;
use serde::Deserialize;
use serde_json::{Map, Value, json};

/// Show the status of a node.
#[derive(Args)]
pub struct Status {
    #[command(flatten)]
    server: ServerArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
    /// Only check readiness, without a key: exit with 0 if the node is ready, 1 if it is not, 3 if it does not respond
    #[arg(long, conflicts_with = "json")]
    ready: bool,
}

#[derive(Deserialize)]
struct StatusResponse {
    status: Map<String, Value>,
}

#[derive(Deserialize)]
struct SchemaResponse {
    schema: Map<String, Value>,
}

#[derive(Deserialize)]
struct BackupResponse {
    backup: Option<Map<String, Value>>,
}

const BACKUP: &str =
    "{ backup { backupTarget: target restorableFrom restorableUntil newestSnapshot backupHasGap: hasGap
  backupFailing: failingSteps backupProblem: problem } }";
const STATUS: &str = "{ status { release cluster node role term leader voters learners lastIndex committedIndex
  appliedIndex version logBytes storeBytes documents stopped } }";

impl Status {
    /// Prints the status.
    ///
    /// # Errors
    /// When the server is unreachable.
    pub fn run(self) -> Result<(), CliError> {
        let client = self.server.client()?;
        if self.ready {
            return match client.not_ready_reason()? {
                None => output::data("ready"),
                Some(reason) => Err(CliError::new(Exit::Found, format!("{} is not ready: {reason}", client.url()))),
            };
        }
        let mut response: StatusResponse = client.admin(STATUS, &json!({}))?;
        // Without a leader a node can report its status, but not the current schema version.
        let (version, unknown) = match client.admin::<SchemaResponse>("{ schema { version } }", &json!({})) {
            Ok(mut declared) => (declared.schema.remove("version").unwrap_or_default(), None),
            Err(failure) => (Value::Null, Some(failure)),
        };
        response.status.insert("schemaVersion".to_owned(), version);
        if let Ok(BackupResponse { backup: Some(backup) }) = client.admin(BACKUP, &json!({})) {
            response.status.extend(backup);
        }
        if self.json {
            output::json(&response.status)?;
        } else {
            let line = |(name, value): (&String, &Value)| format!("{name:<16}{}\n", plain(value));
            output::data(&response.status.iter().map(line).collect::<String>())?;
        }
        if let Some(failure) = unknown {
            output::print_info(&format!("The schema version is unknown: {failure}"));
        } else if let Ok(Some(reason)) = client.not_ready_reason() {
            output::print_info(&format!("The node is not ready: {reason}"));
        }
        Ok(())
    }
}

fn plain(value: &Value) -> String {
    match value {
        Value::Null => "-".to_owned(),
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().map(plain).collect::<Vec<_>>().join(" "),
        other => other.to_string(),
    }
}
