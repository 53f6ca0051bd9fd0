//! `vivarium operation`: lists the operations that are running on a node, and cancels one.

use super::server_args::ServerArgs;
use crate::terminal::{CliError, Exit, output, table};
use clap::Subcommand;
use serde::{Deserialize, Serialize};
use serde_json::json;

const LIST: &str = "query ($cluster: Boolean!) { runningOperations(cluster: $cluster) { \
                    id protocol database caller address requestId name text elapsedMicros cancelled } }";
const CANCEL: &str = "mutation ($id: String!) { cancelOperation(id: $id) }";
/// The table shows this much of each text, and `--json` all of it.
const TEXT_CHARS_MAX: usize = 60;

/// List and cancel the running operations of a node.
#[derive(Subcommand)]
pub enum Operation {
    /// List the queries, mutations and SQL statements that have run for 100 ms or more, the oldest first
    List {
        #[command(flatten)]
        server: ServerArgs,
        /// List the operations of all databases; needs a cluster admin
        #[arg(long)]
        cluster: bool,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Cancel a running operation
    Cancel {
        /// The id that `list` shows on the same node
        id: String,
        #[command(flatten)]
        server: ServerArgs,
    },
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Running {
    id: String,
    protocol: String,
    database: String,
    caller: String,
    address: String,
    request_id: String,
    name: String,
    text: String,
    elapsed_micros: String,
    cancelled: bool,
}

impl Operation {
    /// Runs the subcommand.
    ///
    /// # Errors
    /// When the server is unreachable or refuses, or has no such operation.
    pub fn run(self) -> Result<(), CliError> {
        match self {
            Operation::List { server, cluster, json } => {
                let running: Vec<Running> = server.client()?.admin_field(LIST, &json!({ "cluster": cluster }))?;
                if json {
                    return output::json(&running);
                }
                let header = ["id", "seconds", "state", "database", "caller", "request", "name", "text"];
                output::data(&table(header, running.into_iter().map(Running::row)))
            }
            Operation::Cancel { id, server } => {
                let is_found: bool = server.client()?.admin_field(CANCEL, &json!({ "id": id }))?;
                if !is_found {
                    let message = format!(
                        "No operation {id} is running here. It has finished, or belongs to another node or database."
                    );
                    return Err(CliError::new(Exit::Refused, message));
                }
                output::print_info("Asked the operation to stop. A commit that it has already submitted is completed.");
                Ok(())
            }
        }
    }
}

impl Running {
    fn row(self) -> [String; 8] {
        let seconds = format!("{:.1}", self.elapsed_micros.parse::<f64>().unwrap_or_default() / 1e6);
        let state = if self.cancelled { "cancelled" } else { "running" }.to_owned();
        let text = match self.text.char_indices().nth(TEXT_CHARS_MAX) {
            Some((end, _)) => format!("{}...", &self.text[..end]),
            None => self.text,
        };
        [self.id, seconds, state, self.database, self.caller, self.request_id, self.name, text]
    }
}
