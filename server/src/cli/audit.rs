//! `vivarium audit`: prints or verifies an audit log.

use super::schema::instant;
use super::server_args::ServerArgs;
use crate::client::Client;
use crate::terminal::{CliError, Exit, or_dash, output, table};
use clap::Args;
use serde::{Deserialize, Serialize};
use serde_json::json;

const ROWS: &str = "query ($first: Int!, $before: BigInt, $cluster: Boolean!) {
  audit(first: $first, before: $before, cluster: $cluster) { sequence atMicros actor action detail hash } }";
const VERIFY: &str = "query ($cluster: Boolean!) { verifyAudit(cluster: $cluster) { rows newestHash brokenAt } }";

/// Show or verify the audit log.
#[derive(Args)]
pub struct Audit {
    /// Use the cluster's log (cluster keys, databases, members) instead of a database's
    #[arg(long)]
    cluster: bool,
    /// The maximum number of entries, newest first
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(i32).range(1..))]
    limit: i32,
    /// Show only entries before this sequence number
    #[arg(long, value_name = "NUMBER")]
    before: Option<u64>,
    /// Verify the whole hash chain; exit with 1 if it is broken
    #[arg(long, conflicts_with_all = ["limit", "before"])]
    verify: bool,
    #[command(flatten)]
    server: ServerArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    sequence: String,
    at_micros: String,
    actor: String,
    action: String,
    detail: String,
    hash: String,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Verification {
    rows: String,
    newest_hash: Option<String>,
    broken_at: Option<String>,
}

impl Audit {
    /// Runs the command.
    ///
    /// # Errors
    /// When the server is unreachable or refuses; `Exit::Found` for a broken chain.
    pub fn run(self) -> Result<(), CliError> {
        let client = self.server.client()?;
        if self.verify { self.verify_chain(&client) } else { self.list(&client) }
    }

    fn list(&self, client: &Client) -> Result<(), CliError> {
        let (mut rows, limit) = (Vec::new(), self.limit as usize);
        let mut before = self.before.map(|sequence| sequence.to_string());
        while rows.len() < limit {
            let variables = json!({ "first": limit - rows.len(), "before": before, "cluster": self.cluster });
            let page: Vec<Row> = client.admin_field(ROWS, &variables)?;
            let Some(oldest) = page.last() else { break };
            before = Some(oldest.sequence.clone());
            rows.extend(page);
        }
        output::mention_limit(rows.len(), limit);
        if self.json {
            return output::json(&rows);
        }
        let cells = |row: Row| [row.sequence, instant(&row.at_micros), row.actor, row.action, row.detail];
        output::data(&table(["row", "time", "actor", "action", "detail"], rows.into_iter().map(cells)))?;
        if !self.cluster && client.database().is_none() {
            output::print_info(
                "This is the log of the database main. --cluster shows cluster keys, databases and members.",
            );
        }
        Ok(())
    }

    fn verify_chain(&self, client: &Client) -> Result<(), CliError> {
        let report: Verification = client.admin_field(VERIFY, &json!({ "cluster": self.cluster }))?;
        if self.json {
            output::json(&report)?;
        }
        if let Some(row) = report.broken_at {
            let message = format!("The audit log's hash chain is broken at row {row}. Compare the log with a backup.");
            return Err(CliError::new(Exit::Found, message));
        }
        let (rows, hash) = (report.rows, or_dash(report.newest_hash));
        output::print_info(&format!("The hash chain is intact (rows: {rows}; newest hash: {hash})."));
        Ok(())
    }
}
