//! `vivarium encryption`: shows which master keys a database needs, and rotates them.

use super::schema::instant;
use super::schema_progress;
use super::server_args::ServerArgs;
use crate::client::Client;
use crate::terminal::{CliError, Exit, output, sentence};
use clap::Subcommand;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeSet;
use std::path::Path;
use vivarium_http::config::EncryptionFlags;
use vivarium_storage::cipher::{Fingerprint, MasterKeys};

const FIELDS: &str = "collections generation oldestGeneration neededKeys members { node keys } problem";
/// The selection of a [`ClearHistory`].
pub(super) const CLEAR_HISTORY: &str = "clearHistory { database collection until }";
const LOST_RESPONSE_ADVICE: &str = "Run `vivarium encryption status` to see whether the rotation took effect.";

/// Inspect and rotate the keys of encrypted fields.
#[derive(Subcommand)]
pub enum Encryption {
    /// Show what is encrypted, which master keys it needs, and which nodes have them; exit with 1 if a key is missing
    Status {
        #[command(flatten)]
        server: ServerArgs,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Switch a database to the first configured master key, and create a new data key
    Rotate {
        #[command(flatten)]
        server: ServerArgs,
        /// Also encrypt all records and their indexes again with the new data key
        #[arg(long)]
        rewrite: bool,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Abandon a lost master key, so that the status no longer reports it as missing
    Abandon {
        /// The key's fingerprint, as the status shows it
        fingerprint: String,
        #[command(flatten)]
        server: ServerArgs,
    },
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Status {
    collections: Vec<String>,
    generation: Option<u16>,
    oldest_generation: Option<u16>,
    needed_keys: Vec<String>,
    members: Vec<Member>,
    problem: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    clear_history: Vec<ClearHistory>,
}

/// A collection whose history is older than one of its encrypted fields.
#[derive(Deserialize, Serialize)]
pub(super) struct ClearHistory {
    database: String,
    collection: String,
    until: String,
}

#[derive(Deserialize, Serialize)]
struct Member {
    node: String,
    keys: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Rotated {
    status: Status,
}

impl Encryption {
    /// Runs the subcommand.
    ///
    /// # Errors
    /// When the server is unreachable or refuses; `Exit::Found` if a key is missing.
    pub fn run(self) -> Result<(), CliError> {
        match self {
            Encryption::Status { server, json } => {
                let status = Status::fetch(&server.client()?)?;
                if json { output::json(&status) } else { output::data(&status.describe()) }?;
                status.clear_history.iter().for_each(ClearHistory::warn);
                let problems = status.problems();
                if problems.is_empty() { Ok(()) } else { Err(CliError::new(Exit::Found, problems.join(" "))) }
            }
            Encryption::Rotate { server, rewrite, json } => {
                let (client, rotate) = (
                    server.client()?,
                    format!("mutation {{ status: rotateEncryption(rewrite: {rewrite}) {{ {FIELDS} }} }}"),
                );
                let earlier = Status::fetch(&client)?.needed_keys;
                let ask = move |client: &Client| client.change(&rotate, &json!({}), LOST_RESPONSE_ADVICE);
                let Rotated { status } = schema_progress::follow(&client, ask, || client.silent(LOST_RESPONSE_ADVICE))?;
                output::print_info(if status.needed_keys == earlier {
                    "The data key is new, but the master key is the same. To change it, put a new key first among the \
                     keys of every node, and rotate again."
                } else {
                    "Rotated. The earlier master key still opens the old files of each data directory, until you run \
                     `vivarium compact` for every node. Keep that key while another database or a backup needs it."
                });
                status.problems().iter().for_each(|problem| output::print_info(problem));
                if json { output::json(&status) } else { output::data(&status.describe()) }
            }
            Encryption::Abandon { fingerprint, server } => {
                let abandon =
                    format!("mutation ($key: String!) {{ abandonMasterKey(fingerprint: $key) {{ {FIELDS} }} }}");
                let status: Status = server.client()?.admin_field(&abandon, &json!({ "key": fingerprint }))?;
                output::data(&status.describe())
            }
        }
    }
}

/// The keys for a command that opens the folder `data` itself; none unless the options name a source.
pub(super) fn master_keys(flags: &EncryptionFlags, data: &Path) -> Result<MasterKeys, CliError> {
    let keys = flags.clone().source(data)?.map(|source| source.read()).transpose();
    Ok(keys.map_err(|problem| CliError::new(Exit::File, sentence(&problem)))?.unwrap_or_default())
}

/// What to do if a command that opens a folder itself lacks a master key.
pub(super) fn key_advice(master: Fingerprint) -> String {
    format!("It needs the master key {master}: give --encryption-key-file a file that has this key.")
}

/// Names the master keys that a backup needs, if any.
pub(super) fn describe_needed(fingerprints: &BTreeSet<String>) {
    if !fingerprints.is_empty() {
        let keys = Vec::from_iter(fingerprints.iter().cloned()).join(", ");
        output::print_info(&format!(
            "\nMaster keys needed to read its encrypted data, with --encryption-key-file: {keys}"
        ));
    }
}

impl ClearHistory {
    pub(super) fn warn(&self) {
        let (ClearHistory { database, collection, .. }, until) = (self, instant(&self.until));
        output::print_info(&format!(
            "Warning: the history of {collection} in the database {database} has plaintext values from before their \
             encryption until {until}. Run `vivarium compact` for every node after that. Removing @history for a while \
             deletes that history sooner."
        ));
    }
}

impl Status {
    fn fetch(client: &Client) -> Result<Status, CliError> {
        client.admin_query(&format!("{{ encryption {{ {FIELDS} {CLEAR_HISTORY} }} }}"))
    }

    fn describe(&self) -> String {
        let list = |items: &[String]| if items.is_empty() { "none".to_owned() } else { items.join(", ") };
        let mut lines = vec![format!("Encrypted collections: {}", list(&self.collections))];
        lines.extend(self.generation.map(|newest| match self.oldest_generation.filter(|oldest| *oldest < newest) {
            Some(oldest) => {
                format!("Data key: generation {newest} for new writes; older records use {oldest} or later")
            }
            None => format!("Data key: generation {newest}"),
        }));
        lines.push(format!("Master keys needed: {}", list(&self.needed_keys)));
        lines.extend(self.members.iter().map(|Member { node, keys }| match keys {
            Some(keys) => format!("Node {node} has: {}", list(keys)),
            None => format!("Node {node} does not respond"),
        }));
        lines.join("\n")
    }

    fn problems(&self) -> Vec<String> {
        let mut problems = Vec::from_iter(self.problem.clone());
        for Member { node, keys } in &self.members {
            let missing = self.needed_keys.iter().filter(|key| keys.as_ref().is_some_and(|keys| !keys.contains(key)));
            problems.extend(missing.map(|key| format!("Node {node} is missing the master key {key}.")));
        }
        problems
    }
}
