//! `vivarium schema purge`: takes the values of removed fields out of the records.

use super::schema::instant;
use super::server_args::ServerArgs;
use crate::terminal::{CliError, output, table};
use clap::Args;
use serde::{Deserialize, Serialize};
use serde_json::json;

const PURGE: &str = "mutation { purged: purgeRemovedFields { collection records historyUntil } }";

#[derive(Args)]
pub struct Purge {
    #[command(flatten)]
    server: ServerArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Deserialize)]
struct Answer {
    purged: Vec<Purged>,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Purged {
    collection: String,
    records: String,
    history_until: String,
}

impl Purge {
    /// Rewrites the records, and says until when history keeps their old versions.
    ///
    /// # Errors
    /// When the server is unreachable or refuses.
    pub fn run(self) -> Result<(), CliError> {
        let advice = "A part of the records may have been rewritten. It is safe to run the command again.";
        let Answer { purged } = self.server.client()?.change(PURGE, &json!({}), advice)?;
        if self.json {
            return output::json(&purged);
        }
        if purged.is_empty() {
            output::print_info("No collection has lost a field.");
            return Ok(());
        }
        let row = |each: &Purged| [each.collection.clone(), each.records.clone(), instant(&each.history_until)];
        output::data(&table(["collection", "rewritten", "in history until"], purged.iter().map(row)))?;
        output::print_info(
            "No record holds a removed value now. Old versions keep theirs in history, and with @history in new backups, \
             until that time at the latest. Then run `vivarium compact --scrub` for every node.",
        );
        Ok(())
    }
}
