//! `vivarium session`: lists the SQL sessions of a node, and ends some.

use super::server_args::ServerArgs;
use crate::terminal::{CliError, Exit, output, table};
use clap::Subcommand;
use serde::{Deserialize, Serialize};
use serde_json::json;

const LIST: &str = "query ($cluster: Boolean!) { sqlSessions(cluster: $cluster) { \
                    id pid database caller address state stateMicros ageMicros memoryBytes } }";
const END: &str = "mutation ($id: String!) { endSqlSession(id: $id) }";

/// List and end the SQL sessions of a node.
#[derive(Subcommand)]
pub enum Session {
    /// List the sessions, sorted by memory use with the largest first
    List {
        #[command(flatten)]
        server: ServerArgs,
        /// List the sessions of all databases; needs a cluster admin
        #[arg(long)]
        cluster: bool,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Terminate sessions, and roll back their transactions
    End {
        /// The ids that `list` shows on the same node
        #[arg(required = true)]
        ids: Vec<String>,
        #[command(flatten)]
        server: ServerArgs,
    },
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Listed {
    id: String,
    pid: u32,
    database: String,
    caller: String,
    address: String,
    state: String,
    state_micros: String,
    age_micros: String,
    memory_bytes: String,
}

impl Session {
    /// Runs the subcommand.
    ///
    /// # Errors
    /// When the server is unreachable or refuses, or lacks one of the sessions. The others are ended all the same.
    pub fn run(self) -> Result<(), CliError> {
        match self {
            Session::List { server, cluster, json } => {
                let sessions: Vec<Listed> = server.client()?.admin_field(LIST, &json!({ "cluster": cluster }))?;
                if json {
                    return output::json(&sessions);
                }
                let header = ["id", "MiB", "state", "seconds", "database", "caller", "address"];
                output::data(&table(header, sessions.into_iter().map(Listed::row)))
            }
            Session::End { ids, server } => {
                let (client, mut missing) = (server.client()?, Vec::new());
                for id in ids {
                    if client.admin_field::<bool>(END, &json!({ "id": id }))? {
                        output::print_info(&format!("Asked the session {id} to terminate."));
                    } else {
                        missing.push(id);
                    }
                }
                if missing.is_empty() {
                    return Ok(());
                }
                let missing = missing.join(", ");
                let message = format!(
                    "No session {missing} is open here. It has closed, or belongs to another node or database."
                );
                Err(CliError::new(Exit::Refused, message))
            }
        }
    }
}

impl Listed {
    fn row(self) -> [String; 7] {
        let scaled = |number: &str, unit: f64| format!("{:.1}", number.parse::<f64>().unwrap_or_default() / unit);
        let (memory, seconds) = (scaled(&self.memory_bytes, f64::from(1 << 20)), scaled(&self.state_micros, 1e6));
        [self.id, memory, self.state, seconds, self.database, self.caller, self.address]
    }
}
