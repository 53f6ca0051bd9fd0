//! `vivarium expiry`: shows whether expired data is being deleted, and resumes that after a clock jump.

use super::each_database::Targets;
use super::schema::instant;
use super::server_args::ServerArgs;
use crate::terminal::{CliError, output};
use clap::Subcommand;
use serde::{Deserialize, Serialize};

const STATUS: &str =
    "{ expiry { clockJump { fromMicros toMicros } clocksDisagree hasBacklog backlogCollections onHold deleted } }";
const ON_HOLD: &str = "This database was restored, so deletion waits up to a day for `vivarium jobs resume`.";
const STUCK: &str =
    "If it stays behind, search the leader's log for `stays hidden` and `a background task keeps failing`.";

/// Inspect and resume the deletion of expired data.
#[derive(Subcommand)]
pub enum Expiry {
    /// Show whether expired data is being deleted
    Status {
        #[command(flatten)]
        server: ServerArgs,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Confirm that the clock is correct after a jump; all data that has expired by the new time is then deleted
    ConfirmClock(Targets),
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Status {
    clock_jump: Option<ClockJump>,
    clocks_disagree: bool,
    has_backlog: bool,
    backlog_collections: Vec<String>,
    on_hold: bool,
    deleted: String,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct ClockJump {
    from_micros: String,
    to_micros: String,
}

impl Expiry {
    /// Runs the subcommand.
    ///
    /// # Errors
    /// When the server is unreachable or refuses.
    pub fn run(self) -> Result<(), CliError> {
        match self {
            Expiry::Status { server, json } => {
                let status: Status = server.client()?.admin_query(STATUS)?;
                if json { output::json(&status) } else { output::data(&status.describe()) }
            }
            Expiry::ConfirmClock(targets) => targets.switch_and_report("confirmClock", &|client, has_changes| {
                if !has_changes {
                    return Ok("There is no clock jump to confirm.".to_owned());
                }
                let confirmed = "Confirmed the clock. Expired data is being deleted again.";
                Ok(match super::jobs::obstacle(client) {
                    Ok(Some(obstacle)) => format!("{confirmed}\n{obstacle}"),
                    // The clock is confirmed, whether or not the jobs can be read.
                    Ok(None) | Err(_) => confirmed.to_owned(),
                })
            }),
        }
    }
}

impl Status {
    fn describe(&self) -> String {
        let state = match &self.clock_jump {
            _ if self.clocks_disagree => {
                "Nothing expires: the clocks of the voters differ by more than a minute. Correct them.".to_owned()
            }
            Some(jump) => format!(
                "Deletion is paused: the clock jumped from {} to {}.\nIf the new time is right, run `vivarium expiry \
                 confirm-clock`. Otherwise correct the clock.",
                instant(&jump.from_micros),
                instant(&jump.to_micros)
            ),
            None if self.has_backlog => {
                let collections = self.backlog_collections.join(", ");
                let place = if collections.is_empty() { collections } else { format!(" in {collections}") };
                let advice = if self.on_hold { ON_HOLD } else { STUCK };
                format!("Deletion is behind{place}. Expired data and large cascades are already hidden.\n{advice}")
            }
            None => "Deletion is up to date.".to_owned(),
        };
        format!("{state}\nDeleted by this node since its start: {}", self.deleted)
    }
}
