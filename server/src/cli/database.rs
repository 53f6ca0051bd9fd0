//! `vivarium database`: create, list, open, drop and undrop databases, and set their quotas.

use super::database_copy::{COPY_FIELD, CopyArgs, CopyInfo};
use super::quantity::{self, Limit};
use super::schema::instant;
use super::server_args::ServerArgs;
use crate::client::Client;
use crate::terminal::{CliError, or_dash, output, table};
use clap::{Args, Subcommand};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

const FIELDS: &str =
    "name createdMicros droppedMicros purgeMicros quotas { bytes requestsPerSecond concurrency cost sessions }";

/// Manage the databases of a cluster.
#[derive(Subcommand)]
pub enum Database {
    /// Create an empty database, or a copy of another
    Create {
        #[command(flatten)]
        copy: CopyArgs,
        #[command(flatten)]
        create: WithQuotas,
    },
    /// List databases with their quotas
    List {
        /// List only the databases whose names match, such as 'tenant-*'
        pattern: Option<String>,
        #[command(flatten)]
        list: List,
    },
    /// Change the quotas of a database; omitted quotas stay unchanged
    Quotas(WithQuotas),
    /// Let a closed copy serve anonymous and signed-in users, under its own access rules
    Open(Selection),
    /// Take a database offline now, and delete its data after 7 days
    Drop(Selection),
    /// Restore a dropped database
    Undrop {
        /// Restore the database even if its master key is lost. No node is then ready until you remove the database's
        /// encrypted collections
        #[arg(long)]
        without_key: bool,
        #[command(flatten)]
        selection: Selection,
    },
    /// Delete the data of a dropped database now; this cannot be undone
    Purge(Selection),
}

#[derive(Args)]
#[command(mut_arg("database", |database| database.hide(true)))]
pub struct List {
    #[command(flatten)]
    server: ServerArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Args)]
pub struct Selection {
    /// The database's name
    name: String,
    #[command(flatten)]
    options: List,
}

#[derive(Args)]
pub struct WithQuotas {
    /// The maximum size of records and indexes, such as 10GiB, or `none`
    #[arg(long, value_name = "SIZE", value_parser = quantity::bytes)]
    bytes: Option<Limit>,
    /// The maximum request rate on each node, or `none`
    #[arg(long, value_name = "NUMBER", value_parser = quantity::count)]
    requests_per_second: Option<Limit>,
    /// The maximum number of concurrent operations on each node, or `none`
    #[arg(long, value_name = "NUMBER", value_parser = quantity::count)]
    concurrency: Option<Limit>,
    /// The maximum cost of one operation, or `none`
    #[arg(long, value_name = "NUMBER", value_parser = quantity::count)]
    cost: Option<Limit>,
    /// The maximum number of SQL sessions on each node, or `none`
    #[arg(long, value_name = "NUMBER", value_parser = quantity::count)]
    sessions: Option<Limit>,
    #[command(flatten)]
    selection: Selection,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct DatabaseInfo {
    name: String,
    created_micros: Option<String>,
    dropped_micros: Option<String>,
    purge_micros: Option<String>,
    quotas: Quotas,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    copy: Option<CopyInfo>,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Quotas {
    bytes: Option<String>,
    requests_per_second: Option<u32>,
    concurrency: Option<u32>,
    cost: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    sessions: Option<u32>,
}

#[derive(Deserialize)]
struct Page<T> {
    databases: Vec<T>,
    next: Option<String>,
}

/// What a mutation takes beside the name.
enum Argument {
    Quotas(Map<String, Value>),
    WithoutKey,
}

impl Database {
    /// Runs the command.
    ///
    /// # Errors
    /// When the server is unreachable or refuses.
    pub fn run(self) -> Result<(), CliError> {
        match self {
            Database::List { pattern, list } => list.run(pattern.as_deref()),
            Database::Create { copy, create } if copy.is_given() => {
                let Selection { name, options } = &create.selection;
                let (database, hint) = copy.run(&options.client()?, name, &create.quotas(), FIELDS)?;
                create.selection.print(database, Some(&hint))
            }
            Database::Create { create, .. } => {
                let name = &create.selection.name;
                let hint = format!(
                    "Its endpoint is /db/{name}/graphql. Give it a schema with `vivarium schema apply --database {name} FILE`."
                );
                create.selection.change("createDatabase", Some(Argument::Quotas(create.quotas())), Some(&hint))
            }
            Database::Quotas(update) => {
                update.selection.change("setQuotas", Some(Argument::Quotas(update.quotas())), None)
            }
            Database::Open(database) => database.change("openDatabase", None, None),
            Database::Drop(database) => {
                let hint = format!("Until then, `vivarium database undrop {}` brings it back.", database.name);
                database.change("dropDatabase", None, Some(&hint))
            }
            Database::Undrop { without_key, selection } => {
                selection.change("undropDatabase", without_key.then_some(Argument::WithoutKey), None)
            }
            Database::Purge(database) => database.change("purgeDatabase", None, None),
        }
    }
}

impl List {
    fn run(self, pattern: Option<&str>) -> Result<(), CliError> {
        let fields = format!("{FIELDS} {COPY_FIELD}");
        let databases: Vec<DatabaseInfo> = select(&self.client()?, &fields, json!({ "matching": pattern }))?;
        if self.json { output::json(&databases) } else { output::data(&render(databases)) }
    }

    /// Ignores `VIVARIUM_DATABASE`, which may name the database that is yet to be created.
    fn client(&self) -> Result<Client, CliError> {
        Ok(self.server.client()?.with_database(None))
    }
}

impl WithQuotas {
    /// The quotas that were given, as a `QuotasInput`.
    fn quotas(&self) -> Map<String, Value> {
        let limits = [
            ("bytes", self.bytes),
            ("requestsPerSecond", self.requests_per_second),
            ("concurrency", self.concurrency),
            ("cost", self.cost),
            ("sessions", self.sessions),
        ];
        limits.into_iter().filter_map(|(name, limit)| Some((name.to_owned(), json!(limit?.0)))).collect()
    }
}

impl Selection {
    fn change(&self, field: &str, argument: Option<Argument>, hint: Option<&str>) -> Result<(), CliError> {
        let (variable, argument, quotas) = match argument {
            Some(Argument::Quotas(quotas)) => ("$quotas: QuotasInput!", "quotas: $quotas", Some(quotas)),
            Some(Argument::WithoutKey) => ("", "withoutKey: true", None),
            None => ("", "", None),
        };
        let mutation =
            format!("mutation ($name: String! {variable}) {{ {field}(name: $name {argument}) {{ {FIELDS} }} }}");
        let variables = json!({ "name": self.name, "quotas": quotas });
        let database: DatabaseInfo = self.options.client()?.admin_field(&mutation, &variables)?;
        // No hint applies to an unfinished copy, whose drop deletes it.
        let is_kept = database.dropped_micros.is_none() || database.purge_micros.is_some();
        self.print(database, hint.filter(|_| is_kept))
    }

    fn print(&self, database: DatabaseInfo, hint: Option<&str>) -> Result<(), CliError> {
        if self.options.json {
            return output::json(&database);
        }
        output::data(&render(vec![database]))?;
        if let Some(hint) = hint {
            output::print_info(hint);
        }
        Ok(())
    }
}

/// These fields of all databases that the arguments `matching` and `active` select, read in pages.
pub(super) fn select<T: DeserializeOwned>(
    client: &Client,
    fields: &str,
    mut arguments: Value,
) -> Result<Vec<T>, CliError> {
    let query = format!(
        "query ($matching: String, $active: Boolean, $after: String) {{
           databasePage(first: 1000, matching: $matching, active: $active, after: $after) {{ databases {{ {fields} }} next }} }}"
    );
    let mut all = Vec::new();
    loop {
        let page: Page<T> = client.admin_field(&query, &arguments)?;
        all.extend(page.databases);
        let Some(next) = page.next else { return Ok(all) };
        arguments["after"] = next.into();
    }
}

fn render(databases: Vec<DatabaseInfo>) -> String {
    let row = |DatabaseInfo { name, dropped_micros, purge_micros, quotas, copy, .. }| {
        let state = match (dropped_micros, purge_micros) {
            (None, _) => "active".to_owned(),
            (Some(_), Some(purge)) => format!("dropped, kept until {}", instant(&purge)),
            (Some(_), None) => "being deleted".to_owned(),
        };
        let state = copy.map_or(state.clone(), |copy: CopyInfo| copy.describe(&state));
        let Quotas { bytes, requests_per_second, concurrency, cost, sessions } = quotas;
        [
            name,
            state,
            or_dash(bytes),
            or_dash(requests_per_second),
            or_dash(concurrency),
            or_dash(cost),
            or_dash(sessions),
        ]
    };
    table(
        ["name", "state", "max bytes", "requests/s", "concurrency", "max cost", "sessions"],
        databases.into_iter().map(row),
    )
}
