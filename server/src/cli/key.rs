//! `vivarium key`: create, list, rotate and revoke API keys.

use super::quantity::{self, Limit};
use super::schema::instant;
use super::server_args::ServerArgs;
use crate::client::Client;
use crate::serve::folder_failure;
use crate::terminal::{CliError, Exit, or_dash, output, table};
use clap::{Args, Subcommand};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::path::{Path, PathBuf};
use vivarium_http::admin_key;
use vivarium_schema::access::{ADMIN, BACKUP, FORWARD, MONITOR};
use vivarium_schema::auth::{Token, TokenKind, check_key_name};
use vivarium_storage::runtime::Runtime;
use vivarium_storage::{DataFolder, Error as Storage};

const FIELDS: &str = "name roles database createdMicros expiresMicros lastUsedMicros rotated";

/// Manage API keys.
#[derive(Subcommand)]
pub enum Key {
    /// Create a key and print its token; the first key turns access control on permanently
    Create(Create),
    /// List the keys of the cluster and of one database, without their tokens
    List(List),
    /// Give a key a new token; the old token stays valid for 24 hours
    Rotate(Rotate),
    /// Revoke a key on all nodes
    Revoke(Selection),
}

#[derive(Args)]
#[command(mut_arg("database", |database| database.help(
    "The key's database [default: the whole cluster for the roles admin, monitor and @backup, otherwise main]"
)))]
pub struct Create {
    /// The key's name
    name: String,
    /// A role: admin, monitor, @backup, @forward, or a role from the schema's rules; may be repeated
    #[arg(long = "role", value_name = "ROLE", required = true, value_delimiter = ',')]
    roles: Vec<String>,
    /// The key's lifetime, such as 12h or 30d, or `never` [default: never for admin and @backup keys, otherwise 90d]
    #[arg(long, value_name = "DURATION", value_parser = quantity::seconds)]
    expires: Option<Limit>,
    /// Create a cluster admin key in the data directory of a stopped server, for example to replace a lost one
    #[arg(long, value_name = "DIR", conflicts_with_all = ["expires", "database"])]
    data: Option<PathBuf>,
    #[command(flatten)]
    server: ServerArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Args)]
pub struct List {
    #[command(flatten)]
    server: ServerArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Args)]
pub struct Rotate {
    #[command(flatten)]
    key: Selection,
    /// Revoke the key's old tokens immediately, for example after a leak
    #[arg(long)]
    no_grace: bool,
}

#[derive(Args)]
pub struct Selection {
    /// The key's name
    name: String,
    /// Select a cluster key instead of a database key
    #[arg(long)]
    cluster: bool,
    #[command(flatten)]
    server: ServerArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct KeyInfo {
    name: String,
    roles: Vec<String>,
    database: Option<String>,
    created_micros: String,
    expires_micros: Option<String>,
    last_used_micros: Option<String>,
    rotated: bool,
}

#[derive(Deserialize, Serialize)]
struct IssuedKey {
    token: String,
    key: KeyInfo,
    first: bool,
    file: Option<String>,
}

impl Key {
    /// Runs the command.
    ///
    /// # Errors
    /// When the server is unreachable or refuses, or the data folder is unusable.
    pub fn run(self) -> Result<(), CliError> {
        match self {
            Key::Create(create) => create.run(),
            Key::List(list) => list.run(),
            Key::Rotate(Rotate { key, no_grace }) => key.rotate(!no_grace),
            Key::Revoke(key) => key.revoke(),
        }
    }
}

impl Create {
    fn run(self) -> Result<(), CliError> {
        if let Some(dir) = &self.data {
            return self.run_offline(dir);
        }
        let client = self.server.client()?;
        let mutation = format!(
            "mutation ($name: String!, $roles: [String!]!, $cluster: Boolean!, $seconds: BigInt, $never: Boolean!) {{
               createKey(name: $name, roles: $roles, cluster: $cluster, expiresInSeconds: $seconds, neverExpires: $never)
               {{ token first file key {{ {FIELDS} }} }} }}"
        );
        let is_built_in = self.roles.iter().any(|role| [ADMIN, BACKUP, MONITOR].contains(&role.as_str()));
        let variables = json!({
            "name": self.name,
            "roles": self.roles,
            "cluster": client.database().is_none() && is_built_in,
            "seconds": self.expires.and_then(|limit| limit.0).map(|seconds| seconds.to_string()),
            "never": self.expires == Some(Limit(None)),
        });
        let issued: IssuedKey = client.admin_field(&mutation, &variables)?;
        if self.json {
            return output::json(&issued);
        }
        issued.print("Created")?;
        if issued.key.roles.iter().any(|role| role == BACKUP) {
            output::print_info("It can take backups, which contain all data, and do nothing else.");
        } else if issued.key.roles.iter().any(|role| role == FORWARD) {
            output::print_info("It can name a client's address in the header Vivarium-Forwarded, and do nothing else.");
        } else if issued.key.roles.iter().any(|role| role == "backup") {
            output::print_info(&format!(
                "The role backup has only what the schema's rules grant it. To take backups, use --role {BACKUP}."
            ));
        }
        if issued.first {
            output::print_info(&format!(
                "This is the first key: from now on a request without a key has the role public, except under `demo` and \
                 --dev.\nOpen the playground with it:\n\n    {}/#key={}\n",
                client.url(),
                issued.token
            ));
        }
        Ok(())
    }

    /// Leaves the key for the next start to commit, because a cluster member cannot commit alone.
    fn run_offline(&self, dir: &Path) -> Result<(), CliError> {
        if self.roles != [ADMIN] {
            let message = "--data only creates a key with --role admin. Create other keys on the running server.";
            return Err(CliError::new(Exit::Usage, message));
        }
        check_key_name(&self.name).map_err(|failure| CliError::new(Exit::Usage, failure.message))?;
        let is_new = DataFolder::is_vacant(dir).unwrap_or(false);
        let _lock = DataFolder::open(dir).map_err(|error| match error {
            Storage::Locked { .. } => CliError::new(
                Exit::Folder,
                format!(
                    "The data directory {} is in use. Stop its server, or use --url instead of --data.",
                    dir.display()
                ),
            ),
            error => folder_failure(dir, &error.into()),
        })?;
        let (token, _) = Token::generate(TokenKind::Key, &Runtime::system());
        let file = dir.join(admin_key::FILE_NAME);
        for (path, line) in [(&file, token.expose()), (&dir.join(admin_key::PENDING_FILE_NAME), &self.name)] {
            admin_key::write(path, line).map_err(|error| CliError::file("write", path, &error))?;
        }
        if is_new {
            output::print_info(&format!("Created the new data directory {}.", dir.display()));
        }
        if self.json {
            let key = json!({ "name": self.name, "roles": self.roles, "database": null });
            return output::json(&json!({ "token": token.expose(), "key": key, "file": file.display().to_string() }));
        }
        output::print_info(&format!(
            "Saved the cluster admin key {} in {}. It becomes valid when the server starts, and then replaces any cluster \
             key of that name.",
            self.name,
            file.display()
        ));
        output::data(token.expose())
    }
}

impl List {
    fn run(self) -> Result<(), CliError> {
        let keys = fetch_keys(&self.server.client()?)?;
        if self.json {
            return output::json(&keys);
        }
        if keys.is_empty() {
            output::print_info("There are no keys. Create the first with `vivarium key create admin --role admin`.");
            return Ok(());
        }
        let day = |micros: &str| instant(micros).split('T').next().map(str::to_owned);
        let row = |key: KeyInfo| {
            [
                if key.rotated { format!("{} (old token)", key.name) } else { key.name },
                key.database.unwrap_or_else(|| "(cluster)".to_owned()),
                key.roles.join(","),
                instant(&key.created_micros),
                key.expires_micros.as_deref().map_or_else(|| "never".to_owned(), instant),
                or_dash(key.last_used_micros.as_deref().and_then(day)),
            ]
        };
        output::data(&table(
            ["name", "database", "roles", "created", "expires", "last used"],
            keys.into_iter().map(row),
        ))
    }
}

impl Selection {
    fn rotate(self, grace: bool) -> Result<(), CliError> {
        let client = self.server.client()?;
        let mutation = format!(
            "mutation ($name: String!, $cluster: Boolean!, $grace: Boolean!) {{
               rotateKey(name: $name, cluster: $cluster, grace: $grace) {{ token first file key {{ {FIELDS} }} }} }}"
        );
        let variables = json!({ "name": self.name, "cluster": self.is_cluster_key(&client)?, "grace": grace });
        let issued: IssuedKey = client.admin_field(&mutation, &variables)?;
        if self.json {
            return output::json(&issued);
        }
        issued.print("Rotated")?;
        output::print_info(if grace {
            "The old token stays valid for up to 24 hours. If it has leaked, rotate again with --no-grace."
        } else {
            "The key's old tokens are revoked."
        });
        output::print_info("Update every copy of the old token, such as the files of --key-file and --admin-key-file.");
        Ok(())
    }

    fn revoke(self) -> Result<(), CliError> {
        let client = self.server.client()?;
        let mutation = "mutation ($name: String!, $cluster: Boolean!) { revokeKey(name: $name, cluster: $cluster) }";
        let key = json!({ "name": self.name, "cluster": self.is_cluster_key(&client)? });
        let saved = client.local_key_file().filter(|file| file.exists());
        client.admin_field::<bool>(mutation, &key)?;
        if let Some(file) = saved.filter(|file| !file.exists()) {
            output::print_info(&format!(
                "Warning: the server deleted {}, which held this key. Commands that relied on it, such as scheduled \
                 backups, now fail. Save another cluster admin key in that file with mode 600, or pass them --key-file.",
                file.display()
            ));
        }
        if self.json {
            return output::json(&key);
        }
        output::print_info(&format!("Revoked the key {}.", self.name));
        Ok(())
    }

    /// Without `--cluster` or `--database`, the name must be unique among the keys of the cluster and of `main`.
    fn is_cluster_key(&self, client: &Client) -> Result<bool, CliError> {
        if self.cluster || client.database().is_some() {
            return Ok(self.cluster);
        }
        let named = fetch_keys(client)?.into_iter().filter(|key| key.name == self.name);
        let (of_cluster, of_main): (Vec<_>, Vec<_>) = named.partition(|key| key.database.is_none());
        if !of_cluster.is_empty() && !of_main.is_empty() {
            let message = format!("Two keys are named {}. Select one with --cluster or --database main.", self.name);
            return Err(CliError::new(Exit::Usage, message));
        }
        Ok(!of_cluster.is_empty())
    }
}

impl IssuedKey {
    /// Only the token goes to standard output, so that it can be redirected to a key file.
    fn print(&self, verb: &str) -> Result<(), CliError> {
        let KeyInfo { name, roles, database, expires_micros, .. } = &self.key;
        output::print_info(&format!(
            "{verb} the key {name} for {} (roles: {}; expires: {}). Its token is shown only once.",
            database.as_ref().map_or_else(|| "the cluster".to_owned(), |name| format!("the database {name}")),
            roles.join(", "),
            expires_micros.as_deref().map_or_else(|| "never".to_owned(), instant),
        ));
        output::data(&self.token)?;
        if let Some(file) = &self.file {
            output::print_info(&format!("The server saved it in {file}, where commands on its machine find it."));
        }
        Ok(())
    }
}

/// Runs a command that may add access rules, and tells the user if a local server has created its first key for them.
///
/// # Errors
/// Those of `command`.
pub(super) fn mentioning_first_key(
    client: &Client,
    command: impl FnOnce() -> Result<(), CliError>,
) -> Result<(), CliError> {
    let missing = client.local_key_file().filter(|file| !file.exists());
    let outcome = command();

    if let Some(file) = missing.filter(|file| file.exists()) {
        output::print_info(&format!(
            "The schema has access rules, so the server has created the admin key first-admin in {}. Commands on this \
             machine find it there. Give it to the playground and to your scripts: a request without a key now has the \
             role public.",
            file.display()
        ));
    }
    outcome
}

fn fetch_keys(client: &Client) -> Result<Vec<KeyInfo>, CliError> {
    client.admin_field(&format!("{{ keys {{ {FIELDS} }} }}"), &json!({}))
}
