//! `vivarium access why`: prints the server's explanation of one caller's access to one record.

use crate::cli::query::view_as_header;
use crate::cli::server_args::ServerArgs;
use crate::terminal::{CliError, output};
use clap::Args;
use serde::{Deserialize, Serialize};
use vivarium_schema::view::Decision;

#[derive(Args)]
pub struct Why {
    /// The id of the record
    #[arg(value_name = "ID")]
    id: String,
    /// The caller: user=LOGIN_OR_ID or role=ROLE[,ROLE...]
    #[arg(long = "as", value_name = "CALLER", value_parser = view_as_header)]
    view_as: String,
    #[command(flatten)]
    server: ServerArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Deserialize, Serialize)]
struct Explanation {
    read: Decision,
    update: Decision,
    delete: Decision,
    lines: Vec<String>,
}

impl Why {
    /// Prints the explanation.
    ///
    /// # Errors
    /// When the server is unreachable, or has no such record or user.
    pub fn run(self) -> Result<(), CliError> {
        let client = self.server.client()?.with_view_as(Some(self.view_as));
        let explanation: Explanation = client.explain_record(&self.id)?;
        if self.json {
            return output::json(&explanation);
        }
        output::data(&output::escape_controls(&explanation.lines.join("\n")))
    }
}
