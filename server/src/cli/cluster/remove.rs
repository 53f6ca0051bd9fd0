//! `vivarium cluster remove`.

use super::shards::{Layout, MoveProgress, change};
use crate::cli::progress;
use crate::cli::server_args::ServerArgs;
use crate::client::Client;
use crate::terminal::{CliError, Exit, output};
use clap::Args;
use serde::Deserialize;
use serde_json::json;
use std::time::Instant;

/// Remove a node from the cluster permanently. A node with shards hands them over first.
#[derive(Args)]
pub struct Remove {
    /// The node's number, from `vivarium cluster status`
    #[arg(value_name = "NODE")]
    node: u64,
    /// Cancel the removal of a node that is still handing over its shards
    #[arg(long)]
    cancel: bool,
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

const ADVICE: &str = "A removal that has started continues: run `vivarium cluster shards` on another node to see it.";

impl Remove {
    /// Waits until the node is removed, and shows its drain meanwhile.
    ///
    /// # Errors
    /// When the server is unreachable or refuses the removal.
    pub fn run(self) -> Result<(), CliError> {
        let node = self.node;
        let client = self.server.client()?;
        if self.cancel {
            change(&client, &format!("cancelRemoval(node: \"{node}\")"))?;
            output::print_info(&format!(
                "Node {node} stays, and gets its share of the shards back. `vivarium cluster shards --wait` shows the progress."
            ));
            return Ok(());
        }
        let ask = move |client: &Client| client.change(REMOVE, &json!({ "node": node.to_string() }), ADVICE);
        let (mut pace, mut is_announced) = (MoveProgress::default(), false);
        let describe = || {
            let layout = Layout::fetch(&client)?;
            if !layout.is_leaving(node) {
                return Ok(format!("Removing node {node}"));
            }
            if !std::mem::replace(&mut is_announced, true) {
                output::print_info(&format!(
                    "Node {node} is handing over its shards and will then be removed. Keep it running. Ctrl-C only stops waiting; \
                     `vivarium cluster remove {node} --cancel` keeps the node."
                ));
            }
            Ok(pace.describe(&layout, Instant::now()))
        };
        let gone = || CliError::new(Exit::Unreachable, format!("{} stopped responding. {ADVICE}", client.url()));
        let response: RemoveResponse = progress::follow(&client, ask, describe, gone)?;
        let Outcome { reason, voters } = response.remove_member;
        if let Some(reason) = reason {
            return Err(CliError::new(Exit::Refused, reason));
        }
        output::print_info(&format!(
            "Node {node} is removed, and its number will not be reused. Voters: {}. Stop its process and delete its \
             directory, unless it stopped by itself and told you to keep the directory. To replace it, run `vivarium \
             cluster join` with a new directory.",
            voters.join(", ")
        ));
        Ok(())
    }
}
