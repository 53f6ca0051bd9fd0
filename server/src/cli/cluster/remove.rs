//! `vivarium cluster remove`.

use crate::cli::server_args::ServerArgs;
use crate::terminal::{Exit, Failure, output};
use clap::Args;
use serde::Deserialize;
use serde_json::json;

/// Remove a node from the cluster permanently.
#[derive(Args)]
pub struct Remove {
    /// The node's number, as `vivarium cluster status` shows it
    #[arg(value_name = "NODE")]
    node: u64,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct RemoveResponse {
    remove_member: Outcome,
}

#[derive(Deserialize)]
struct Outcome {
    reason: Option<String>,
    #[serde(default)]
    voters: Vec<String>,
}

const REMOVE: &str = "mutation ($node: BigInt!) { removeMember(node: $node) {
  ... on RemovedMember { voters } ... on RefusedChange { reason } } }";

impl Remove {
    /// Waits until the node is removed.
    ///
    /// # Errors
    /// When the server is unreachable or refuses the removal.
    pub fn run(self) -> Result<(), Failure> {
        let node = self.node;
        let response: RemoveResponse = self.server.client()?.admin(REMOVE, &json!({ "node": node.to_string() }))?;
        let Outcome { reason, voters } = response.remove_member;
        if let Some(reason) = reason {
            return Err(Failure::new(Exit::Refused, reason));
        }
        output::print_info(&format!(
            "Node {node} is removed, and its number is never given again. Who votes now: {}. Stop its process and delete \
             its folder, unless it stopped by itself and said to keep that. To put another in its place, run `vivarium cluster join` with a new folder.",
            voters.join(", ")
        ));
        Ok(())
    }
}
