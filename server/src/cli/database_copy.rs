//! `vivarium database create --from`: begins a copy, and shows its progress until it is whole.

use super::progress::{IDLE_TIMEOUT, POLL_INTERVAL, ProgressDisplay};
use super::schema::instant;
use crate::client::Client;
use crate::terminal::{CliError, Exit, output};
use clap::Args;
use indicatif::HumanBytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::time::{Duration, Instant};
use vivarium_backup::recovery_point::{self, Target};

/// The selection for a [`CopyInfo`].
pub const COPY_FIELD: &str =
    "copy { source state version failure unencryptedFields closed progress { copiedBytes totalBytes } }";
const GOES_ON: &str = "The copy may still be running: `vivarium database list` shows it.";
/// The pause between two queries grows from this, so that a short copy is not waited for long.
const POLL_INTERVAL_MIN: Duration = Duration::from_millis(10);

#[derive(Args)]
pub struct CopyArgs {
    /// Copy this database, with its quotas unless others are given
    #[arg(long, value_name = "SOURCE")]
    from: Option<String>,
    /// Copy the source's schema and records as of this time (2026-12-01T09:00:00Z) or commit version
    #[arg(long, value_name = "TIME", requires = "from", value_parser = recovery_point::parse)]
    at: Option<Target>,
    /// Copy only the source's schema and functions
    #[arg(long, requires = "from")]
    schema_only: bool,
    /// With --schema-only: close the copy to anonymous and signed-in users until you run `vivarium database open`. A
    /// copy with data always starts closed
    #[arg(long, requires = "from")]
    closed: bool,
    /// Return as soon as the copy has started
    #[arg(long, requires = "from")]
    no_wait: bool,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct CopyInfo {
    source: String,
    state: String,
    version: Option<String>,
    failure: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    closed: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    unencrypted_fields: Vec<String>,
    progress: Option<Progress>,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Progress {
    copied_bytes: String,
    total_bytes: String,
}

/// A database that may have records of another.
#[derive(Deserialize, Serialize)]
pub struct CopyName {
    name: String,
    dropped: bool,
    unfinished: bool,
}

impl CopyArgs {
    pub fn is_given(&self) -> bool {
        self.from.is_some()
    }

    /// Returns these `fields` of the new database, and a hint.
    ///
    /// # Errors
    /// When the server is unreachable or refuses, or the copy fails or is dropped.
    pub fn run<T: DeserializeOwned>(
        &self,
        client: &Client,
        name: &str,
        quotas: &Map<String, Value>,
        fields: &str,
    ) -> Result<(T, String), CliError> {
        let mut from = json!({ "database": self.from, "schemaOnly": self.schema_only });
        match self.at {
            Some(Target::Time(time)) => from["atMicros"] = time.to_string().into(),
            Some(Target::Commit(version)) => from["atVersion"] = version.to_string().into(),
            None => {}
        }
        let closed = if self.closed { ", closed: true" } else { "" };
        let mutation = format!(
            "mutation ($name: String!, $from: CopySource!, $quotas: QuotasInput) {{ \
             copyDatabase(name: $name, from: $from, quotas: $quotas{closed}) {{ {fields} {COPY_FIELD} }} }}"
        );
        let variables = json!({ "name": name, "from": from, "quotas": quotas });
        let mut begun: Value = client.change(&mutation, &variables, GOES_ON)?;
        let mut database = begun["copyDatabase"].take();
        let mut hint =
            format!("`vivarium database list` shows its progress, and `vivarium database drop {name}` cancels it.");
        if !self.no_wait {
            database = wait(client, &database, fields)?;
            let content = if self.schema_only { "only the schema" } else { "the state" };
            let version = database["copy"]["version"].as_str().unwrap_or_default();
            hint = format!(
                "Its endpoint is /db/{name}/graphql. It has {content} of version {version} ({}), and no API key or session.",
                instant(version)
            );
            if !self.schema_only || self.closed {
                hint += &format!("\nIts queue is paused until `vivarium jobs resume --database {name}`.");
            }
        }
        if self.at.is_some() && !self.schema_only {
            hint += "\nBuckets, passwords and blocks keep no history, and are copied as they are now.";
        }
        let copy = CopyInfo::deserialize(&database["copy"]).map_err(|_| client.not_vivarium(200))?;
        warn_of_guards(name, &copy.source, copy.closed, &copy.unencrypted_fields);
        Ok((serde_json::from_value(database).map_err(|_| client.not_vivarium(200))?, hint))
    }
}

/// The entry of a copy once it is whole. It outlasts an election or a restart of the server.
fn wait(client: &Client, begun: &Value, fields: &str) -> Result<Value, CliError> {
    let query = format!("query ($name: String!) {{ databaseCopy(name: $name) {{ {fields} {COPY_FIELD} }} }}");
    let (mut shown, began, mut heard) = (ProgressDisplay::new(), Instant::now(), Instant::now());
    loop {
        #[expect(clippy::disallowed_methods, reason = "this command has no other work")]
        std::thread::sleep((began.elapsed() / 10).clamp(POLL_INTERVAL_MIN, POLL_INTERVAL));
        let variables = json!({ "name": begun["name"] });
        let database: Value = match client.admin_field(&query, &variables) {
            Ok(database) => database,
            Err(_) if heard.elapsed() < IDLE_TIMEOUT => continue,
            Err(error) => return Err(CliError { message: format!("{} {GOES_ON}", error.message), ..error }),
        };
        heard = Instant::now();
        let is_same = database["createdMicros"] == begun["createdMicros"];
        match CopyInfo::deserialize(&database["copy"]).ok().filter(|_| is_same) {
            Some(CopyInfo { failure: Some(reason), .. }) => {
                return Err(CliError::new(Exit::Refused, format!("The copy has failed, and is deleted. {reason}")));
            }
            Some(CopyInfo { version: Some(_), .. }) => return Ok(database),
            Some(copy) if database["droppedMicros"].is_null() => shown.show(copy.progress()),
            _ => return Err(CliError::new(Exit::Refused, "The copy was dropped before it was complete.")),
        }
    }
}

impl CopyInfo {
    /// Its cell in a table, given the `state` that any other database would have there.
    pub fn describe(&self, state: &str) -> String {
        match (&self.failure, &self.version) {
            (Some(reason), _) => format!("copy of {} failed: {reason}", self.source),
            (None, None) if state == "active" => self.progress(),
            (None, _) if self.closed => format!("{state}, closed copy of {}", self.source),
            (None, _) => format!("{state}, copy of {}", self.source),
        }
    }

    fn progress(&self) -> String {
        let size = |bytes: &str| HumanBytes(bytes.parse().unwrap_or(0));
        let sizes =
            self.progress.as_ref().map(|it| format!(": {} of {}", size(&it.copied_bytes), size(&it.total_bytes)));
        format!("copying {}{}", self.source, sizes.unwrap_or_default())
    }
}

/// Says how the copy `name` is guarded differently from its source.
pub fn warn_of_guards(name: &str, source: &str, is_closed: bool, unencrypted_fields: &[String]) {
    if is_closed {
        output::print_info(&format!(
            "The copy is closed: it serves only admins and its own API keys. `vivarium database open {name}` \
             opens it to anonymous and signed-in users, under the rules and roles that it has copied."
        ));
    }
    if !unencrypted_fields.is_empty() {
        output::print_info(&format!(
            "Warning: the copy stores data in plaintext that {source} now encrypts: {}. Apply a schema with @encrypted \
             to the copy, or drop and purge it when you are done.",
            unencrypted_fields.join(", ")
        ));
    }
}

/// Warns of the copies of the client's database, which an erasure does not reach, and returns them.
pub fn warn_of_copies(client: &Client) -> Vec<CopyName> {
    let copies = list_copies(client, None);
    if !copies.is_empty() {
        output::print_info(&format!(
            "Warning: copies of this database may have these records too: {}. Erase them there with --database, \
             or drop and purge the copies.",
            names(&copies)
        ));
    }
    copies
}

/// Warns of the copies that have a user, which a change of the user's account does not reach.
pub fn warn_of_copies_with_user(client: &Client, user: &str) {
    let copies = list_copies(client, Some(user));
    if !copies.is_empty() {
        output::print_info(&format!(
            "Warning: this does not reach the copies of the database that have this user: {}. Repeat the command with \
             --database, or drop and purge the copies.",
            names(&copies)
        ));
    }
}

fn list_copies(client: &Client, user: Option<&str>) -> Vec<CopyName> {
    let query = "query ($user: String) { copies(user: $user) { name dropped unfinished } }";
    client.admin_field(query, &json!({ "user": user })).unwrap_or_else(|error| {
        output::print_info(&format!("Warning: the copies of this database cannot be listed. {}", error.message));
        Vec::new()
    })
}

fn names(copies: &[CopyName]) -> String {
    let name = |copy: &CopyName| match copy {
        CopyName { name, dropped: true, .. } => format!("{name} (dropped)"),
        CopyName { name, unfinished: true, .. } => format!("{name} (unfinished)"),
        CopyName { name, .. } => name.clone(),
    };
    Vec::from_iter(copies.iter().map(name)).join(", ")
}
