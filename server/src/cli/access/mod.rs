//! `vivarium access`: what the schema's rules allow each role.

mod difference;
mod probe;
mod why;

use super::server_args::ServerArgs;
use crate::terminal::{CliError, output, table};
use clap::{Args, Subcommand};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;
use vivarium_schema::access::PUBLIC;

/// Show what each role may do with each collection, explain one decision, or try to break the rules.
#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Access {
    #[command(subcommand)]
    command: Option<Command>,
    /// Show only the grants of this role and of public; may be repeated
    #[arg(long = "role", value_name = "ROLE", value_delimiter = ',')]
    roles: Vec<String>,
    #[command(flatten)]
    server: ServerArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Subcommand)]
enum Command {
    /// Explain why a user or a role may or may not read, update and delete a record
    ///
    /// The command prints each rule with its line number. If a condition fails, it prints that condition and the
    /// record's values.
    Why(why::Why),
    /// Find out which of another user's records a user can read, gain access to or write; needs no server
    ///
    /// The command creates records for two users in a temporary database. One user then tries to access the other's.
    /// If there are findings that access.txt does not list, the command prints them and exits with 1.
    Probe(probe::Probe),
}

#[derive(Deserialize, Serialize)]
struct Grant {
    role: String,
    collection: String,
    field: Option<String>,
    operation: String,
    #[serde(rename = "where")]
    filter: Option<String>,
    check: Option<String>,
    obstacle: Option<String>,
}

impl Access {
    /// Prints the grants.
    ///
    /// # Errors
    /// When the server is unreachable or refuses.
    pub fn run(self) -> Result<(), CliError> {
        match self.command {
            Some(Command::Why(why)) => return why.run(),
            Some(Command::Probe(probe)) => return probe.run(),
            None => {}
        }

        let query = "{ grants { role collection field operation where check obstacle } }";
        let mut grants: Vec<Grant> = self.server.client()?.admin_field(query, &json!({}))?;
        grants.retain(|grant| self.roles.is_empty() || grant.role == PUBLIC || self.roles.contains(&grant.role));
        if self.json {
            return output::json(&grants);
        }
        if grants.is_empty() {
            output::print_info("No @access rule applies: only admins can read and write.");
            return Ok(());
        }
        output::data(&render(&grants))?;
        output::print_info(
            "Every caller has the role public; admin bypasses all rules. A field's grants apply only within its collection's.",
        );
        Ok(())
    }
}

/// One row for all operations that share a target, role and condition.
fn render(grants: &[Grant]) -> String {
    let mut rows: BTreeMap<[String; 3], Vec<&str>> = BTreeMap::new();
    for Grant { role, collection, field, operation, filter, check, obstacle } in grants {
        let target = field.as_ref().map_or_else(|| collection.clone(), |field| format!("{collection}.{field}"));
        let condition = match (filter, check) {
            (None, None) => "always".to_owned(),
            (None, Some(check)) => format!("check {check}"),
            (Some(filter), Some(check)) if filter != check => format!("where {filter} check {check}"),
            (Some(filter), _) => format!("where {filter}"),
        };
        let condition = match obstacle {
            Some(obstacle) => format!("no effect: {obstacle}; otherwise {condition}"),
            None => condition,
        };
        rows.entry([target, role.clone(), condition]).or_default().push(operation);
    }
    let rows =
        rows.into_iter().map(|([target, role, condition], operations)| [target, role, operations.join(" "), condition]);
    table(["collection", "role", "operations", "condition"], rows)
}
