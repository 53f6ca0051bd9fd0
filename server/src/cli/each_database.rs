//! `--databases`: one command for many databases, one after the other.
//!
//! A refusal in one database does not stop the others. Running the command again changes only those that still differ.

use super::database;
use super::server_args::ServerArgs;
use crate::client::Client;
use crate::terminal::{CliError, Exit, output};
use clap::Args;
use serde::Deserialize;
use serde_json::{Value, json};
use vivarium_schema::counted;

/// One database, or all that match a pattern.
#[derive(Args)]
pub struct Targets {
    /// Act on each database whose name matches this pattern, such as 'tenant-*', instead of --database
    #[arg(long, value_name = "PATTERN")]
    pub databases: Option<String>,
    #[command(flatten)]
    pub server: ServerArgs,
}

/// What a command has done in one database.
pub(super) struct Report {
    pub has_changes: bool,
    pub text: String,
    /// An object.
    pub json: Value,
}

/// Each report is printed at once, so an interrupted run has told all that it did.
#[derive(Clone, Copy)]
pub(super) enum Format {
    Text,
    JsonLines,
}

#[derive(Deserialize)]
struct Named {
    name: String,
}

impl Targets {
    /// Sends a mutation that returns whether it has changed anything, and prints the text for that.
    pub(super) fn switch(&self, field: &str, changed: &str, unchanged: &str) -> Result<(), CliError> {
        self.switch_and_report(field, &|_, has_changes| Ok(if has_changes { changed } else { unchanged }.to_owned()))
    }

    /// As [`Targets::switch`], for a text that also depends on the state afterwards.
    pub(super) fn switch_and_report(
        &self,
        field: &str,
        describe: &dyn Fn(&Client, bool) -> Result<String, CliError>,
    ) -> Result<(), CliError> {
        let send = |client: &Client| {
            let has_changes: bool = client.admin_field(&format!("mutation {{ {field} }}"), &json!({}))?;
            Ok(Report { has_changes, text: describe(client, has_changes)?, json: json!({}) })
        };
        match &self.databases {
            Some(pattern) => run(&self.server.client()?, pattern, Format::Text, &send),
            None => send(&self.server.client()?).map(|report| output::print_info(&report.text)),
        }
    }
}

/// Calls `send` with a client of each active database that matches.
pub(super) fn run(
    client: &Client,
    pattern: &str,
    format: Format,
    send: &dyn Fn(&Client) -> Result<Report, CliError>,
) -> Result<(), CliError> {
    if let Some(name) = client.database() {
        let message = format!(
            "--databases selects the databases, but --database, VIVARIUM_DATABASE or the URL names {name}: leave one out."
        );
        return Err(CliError::new(Exit::Usage, message));
    }
    let all: Vec<Named> = database::select(client, "name", json!({ "matching": pattern, "active": true }))?;
    if all.is_empty() {
        let message = format!("No database matches {pattern}: `vivarium database list` shows all databases.");
        return Err(CliError::new(Exit::Refused, message));
    }
    let (mut changed, mut failed) = (0, 0);
    for (done, Named { name }) in all.iter().enumerate() {
        let report = send(&client.clone().with_database(Some(name)));
        output::data(&format.render(name, &report))?;
        match report {
            Ok(report) => changed += usize::from(report.has_changes),
            Err(error) if error.exit == Exit::Refused => failed += 1,
            Err(error) => {
                let left = counted(all.len() - done, "database");
                return Err(CliError::new(error.exit, format!("Stopped with {left} left. Run the command again.")));
            }
        }
    }
    let (total, unchanged) = (counted(all.len(), "database"), all.len() - changed - failed);
    let summary = format!("{total}: {changed} with changes, {unchanged} without, {failed} failed.");
    if failed > 0 {
        return Err(CliError::new(Exit::Refused, summary));
    }
    output::print_info(&summary);
    Ok(())
}

impl Format {
    fn render(self, name: &str, report: &Result<Report, CliError>) -> String {
        match (self, report) {
            (Format::Text, Ok(report)) => format!("{name}: {}\n", report.text),
            (Format::Text, Err(error)) => {
                let lines = error.message.lines().filter(|line| !line.is_empty());
                lines.fold(format!("{name}: failed\n"), |text, line| text + "  " + line + "\n")
            }
            (Format::JsonLines, _) => {
                let mut line =
                    report.as_ref().map_or_else(|error| json!({ "error": error.message }), |it| it.json.clone());
                line["database"] = name.into();
                format!("{line}\n")
            }
        }
    }
}
