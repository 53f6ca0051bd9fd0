//! `vivarium cluster transfer-leader`.

use crate::cli::server_args::ServerArgs;
use crate::terminal::{CliError, Exit, output};
use clap::Args;
use serde::Deserialize;
use serde_json::json;

/// Transfer leadership to another node.
#[derive(Args)]
pub struct Transfer {
    /// The new leader [default: the most up-to-date voter]
    #[arg(value_name = "NODE")]
    node: Option<u64>,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct TransferResponse {
    transfer_leadership: Outcome,
}

#[derive(Deserialize)]
struct Outcome {
    reason: Option<String>,
    leader: Option<String>,
}

const TRANSFER: &str = "mutation ($to: BigInt) { transferLeadership(to: $to) {
  ... on TransferredLeadership { leader } ... on RefusedChange { reason } } }";

impl Transfer {
    /// Waits until another node leads.
    ///
    /// # Errors
    /// When the server is unreachable or the target node does not take over.
    pub fn run(self) -> Result<(), CliError> {
        let to = self.node.map(|node| node.to_string());
        let response: TransferResponse = self.server.client()?.admin(TRANSFER, &json!({ "to": to }))?;
        let Outcome { reason, leader } = response.transfer_leadership;
        if let Some(reason) = reason {
            return Err(CliError::new(Exit::Refused, reason));
        }
        output::print_info(&match leader {
            Some(leader) => format!("Node {leader} is now the leader."),
            None => {
                "Leadership was transferred, but the connected node has not heard from the new leader yet.".to_owned()
            }
        });
        Ok(())
    }
}
