//! `vivarium compact`: frees the disk space of deleted data on a running node.

use super::encryption::{CLEAR_HISTORY, ClearHistory};
use super::schema::instant;
use super::server_args::ServerArgs;
use crate::terminal::{CliError, Exit, output, table};
use clap::Args;
use indicatif::HumanBytes;
use serde::{Deserialize, Serialize};
use serde_json::json;

const SIZES: &str = "storeBytesBefore storeBytesAfter logBytesBefore logBytesAfter complete";

/// Free the disk space of deleted data on a running node, and remove the bytes of erased records.
#[derive(Args)]
pub struct Compact {
    #[command(flatten)]
    server: ServerArgs,
    /// Also remove all old bytes of deleted data and removed fields from the log; exit with 4 if some may remain
    #[arg(long)]
    scrub: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Deserialize)]
struct Answer {
    compact: Compaction,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Compaction {
    store_bytes_before: String,
    store_bytes_after: String,
    log_bytes_before: String,
    log_bytes_after: String,
    complete: bool,
    last_erasure: Option<String>,
    remnants: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    clear_history: Vec<ClearHistory>,
}

impl Compact {
    /// Runs the command.
    ///
    /// # Errors
    /// When the server is unreachable or refuses, its disk has no room for a part of the work, or erased values remain.
    pub fn run(self) -> Result<(), CliError> {
        let advice = "The compaction may still be running. It is safe to run the command again.";
        let client = self.server.client()?;
        let field = if self.scrub { "compact(scrub: true)" } else { "compact" };
        let mutation = format!("mutation {{ {field} {{ {SIZES} {CLEAR_HISTORY} lastErasure remnants }} }}");
        let Answer { compact } = client.change(&mutation, &json!({}), advice)?;
        if self.json { output::json(&compact) } else { output::data(&compact.describe()) }?;
        compact.clear_history.iter().for_each(ClearHistory::warn);
        if !compact.remnants.is_empty() {
            let message = format!(
                "The data directory may still hold values that were erased, removed or encrypted, or retired keys: {}. \
                 Run the command again once that has changed.",
                compact.remnants.join("; ")
            );
            return Err(CliError::new(Exit::Refused, message));
        }
        if let Some(time) = compact.last_erasure.as_deref().map(instant) {
            output::print_info(&format!("This node holds no value of the records that were erased up to {time}."));
        }
        if compact.complete {
            return Ok(());
        }
        let message = "A part of the store was not compacted: the disk has no free space for its new copy. Delete more \
                       data or enlarge the disk, and run the command again.";
        Err(CliError::new(Exit::Refused, message))
    }
}

impl Compaction {
    fn describe(&self) -> String {
        let size = |bytes: &str| bytes.parse().map_or_else(|_| bytes.to_owned(), |bytes| HumanBytes(bytes).to_string());
        let row = |part: &str, before: &str, after: &str| [part.to_owned(), size(before), size(after)];
        let store = row("store", &self.store_bytes_before, &self.store_bytes_after);
        table(["part", "before", "after"], [store, row("log", &self.log_bytes_before, &self.log_bytes_after)])
    }
}
