//! `vivarium undrop`: lists dropped collections and fields, and brings them back.

use super::schema::instant;
use super::server_args::ServerArgs;
use crate::client::Client;
use crate::terminal::{CliError, Exit, output, table};
use clap::Args;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use vivarium_schema::counted;
use vivarium_schema::reinstate::RestoreReport;

const REPORT: &str =
    "names declared records existing values links losses { coordinate reason count ids detail } incomplete notes";
/// The ids that are printed for each loss. `--json` has more.
const PRINTED_MAX: usize = 5;

/// Bring back a dropped collection or field; without a name, list those that can come back.
#[derive(Args)]
pub struct Undrop {
    /// The collections and fields to restore, by the names that they had when dropped, such as Tag or Post.title
    #[arg(value_name = "NAME")]
    names: Vec<String>,
    /// The schema version that dropped them, if a name was dropped more than once
    #[arg(long, value_name = "VERSION", requires = "names")]
    schema_version: Option<u32>,
    /// Continue even if the current access rules may show the data to more callers than before
    #[arg(long, requires = "names")]
    accept_access: bool,
    /// Cancel an unfinished undrop, or an unfinished `restore --collection`
    #[arg(long, conflicts_with = "names")]
    cancel: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Listing {
    dropped: Vec<Dropped>,
    unfinished_restore: Option<Unfinished>,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Dropped {
    name: String,
    fields: Vec<String>,
    schema_version: u32,
    dropped_micros: String,
    until_micros: String,
}

#[derive(Deserialize, Serialize)]
struct Unfinished {
    names: Vec<String>,
    records: String,
}

impl Undrop {
    /// Runs the command.
    ///
    /// # Errors
    /// When the server is unreachable or refuses, or when some data could not come back.
    pub fn run(self) -> Result<(), CliError> {
        let client = self.server.client()?;
        if self.cancel {
            let cancelled: bool = client.admin_field("mutation { cancelRestore }", &json!({}))?;
            output::print_info(if cancelled {
                "Cancelled. What was restored stays, and what was declared for it stays closed to all but admins."
            } else {
                "No undrop or restore is unfinished."
            });
            return if self.json { output::json(&json!({ "cancelled": cancelled })) } else { Ok(()) };
        }
        if self.names.is_empty() {
            return self.list(&client);
        }
        let mutation = format!(
            "mutation ($names: [String!]!, $version: Int, $accept: Boolean!) {{ \
             undrop(names: $names, schemaVersion: $version, acceptAccess: $accept) {{ {REPORT} }} }}"
        );
        let variables = json!({ "names": self.names, "version": self.schema_version, "accept": self.accept_access });
        let mut answer: Value = client.change(&mutation, &variables, "Run the same command again to resume.")?;
        let report = parse_report(answer["undrop"].take()).ok_or_else(|| client.not_vivarium(200))?;
        let printed = if self.json { output::json(&report) } else { output::data(&render(&report)) };
        printed.and_then(|()| fail_for_losses(&report))
    }

    fn list(&self, client: &Client) -> Result<(), CliError> {
        let query = "{ dropped { name fields schemaVersion droppedMicros untilMicros } \
                     unfinishedRestore { names records } }";
        let listing: Listing = client.admin(query, &json!({}))?;
        if self.json {
            return output::json(&listing);
        }
        if let Some(Unfinished { names, records }) = &listing.unfinished_restore {
            output::print_info(&format!(
                "Bringing back {} is unfinished, after {records} records. If it was interrupted, run its command \
                 again.",
                names.join(", ")
            ));
        }
        if listing.dropped.is_empty() {
            output::print_info(
                "No dropped collection or field is retained. `vivarium restore --collection` reads a backup.",
            );
            return Ok(());
        }
        let row = |each: Dropped| {
            let (dropped, until) = (instant(&each.dropped_micros), instant(&each.until_micros));
            [each.name, each.schema_version.to_string(), dropped, until, each.fields.join(", ")]
        };
        output::data(&table(
            ["name", "schema version", "dropped", "kept until", "with"],
            listing.dropped.into_iter().map(row),
        ))
    }
}

/// A report of the control plane, which writes counts as strings.
fn parse_report(mut report: Value) -> Option<RestoreReport> {
    let parse = |count: &mut Value| {
        *count = count.as_str()?.parse::<u64>().ok()?.into();
        Some(())
    };
    for name in ["records", "existing", "values", "links"] {
        parse(report.get_mut(name)?)?;
    }
    for loss in report.get_mut("losses")?.as_array_mut()? {
        parse(loss.get_mut("count")?)?;
    }
    serde_json::from_value(report).ok()
}

/// Fails if some data could not come back or stays closed, as an import does after rejected lines.
pub(super) fn fail_for_losses(report: &RestoreReport) -> Result<(), CliError> {
    let lost: u64 = report.losses.iter().map(|loss| loss.count).sum();
    let shortfall = match lost {
        0 if report.incomplete => "The result is incomplete".to_owned(),
        0 => return Ok(()),
        _ => format!("{lost} of the records, values and links could not be restored"),
    };
    Err(CliError::new(Exit::Refused, format!("{shortfall}. The report has the reasons.")))
}

/// "10 records, 190 values and 380 links".
pub(super) fn counts(report: &RestoreReport) -> String {
    let RestoreReport { records, values, links, .. } = report;
    format!("{}, {} and {}", counted(records, "record"), counted(values, "value"), counted(links, "link"))
}

/// The report as text.
pub(super) fn render(report: &RestoreReport) -> String {
    let mut lines = vec![format!("Brought back {}: {}.", report.names.join(", "), counts(report))];
    if report.existing > 0 {
        lines.push(format!("Left as they are: {}.", counted(report.existing, "existing record")));
    }
    if !report.declared.is_empty() {
        lines.push(format!(
            "Declared again: {}. `vivarium schema print` prints the schema.",
            report.declared.join(", ")
        ));
    }
    lines.extend_from_slice(&report.notes);
    if !report.losses.is_empty() {
        lines.push("\nNot brought back:".to_owned());
    }
    for loss in &report.losses {
        lines.push(format!("{}: {}, because {}.", loss.coordinate, loss.count, loss.reason));
        for (at, id) in loss.ids.iter().take(PRINTED_MAX).enumerate() {
            let detail = loss.detail.as_deref().filter(|_| at == 0).unwrap_or_default();
            lines.push(format!("  {id}  {}", detail.replace(char::is_control, " ")).trim_end().to_owned());
        }
        if loss.ids.len() > PRINTED_MAX {
            lines.push(format!("  ... --json names {}.", loss.ids.len()));
        }
    }
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_incomplete_result_fails_and_a_note_does_not() {
        let noted = RestoreReport { notes: vec!["The users are signed out.".to_owned()], ..RestoreReport::default() };
        assert!(fail_for_losses(&noted).is_ok());
        let failure = fail_for_losses(&RestoreReport { incomplete: true, ..noted });
        assert!(matches!(failure, Err(CliError { exit: Exit::Refused, .. })));
    }
}
