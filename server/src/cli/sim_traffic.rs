//! `vivarium sim init --from URL`: fetches a schema and query statistics for the simulator, which has no network.

use super::environment;
use super::server_args::ServerArgs;
use crate::client::Client;
use crate::terminal::{CliError, Exit, output};
use clap::{CommandFactory, FromArgMatches, Parser};
use serde_json::{Value, json};
use std::ffi::OsString;
use std::path::PathBuf;
use vivarium_http::redact;

/// The most operations that a node lists.
const OPERATIONS_MAX: usize = 100;
const OPERATIONS: &str =
    "query ($limit: Int!) { costliestOperations(limit: $limit) { document name: operationName cut calls failures } }";

/// Print a workload of the operations that clients have sent to a server, without their values.
#[derive(Parser)]
#[command(name = "vivarium sim init", mut_arg("url", |url| url.hide(true)))]
pub struct Init {
    /// The files of the schema [default: the server's schema, which is then printed too]
    pub files: Vec<PathBuf>,
    /// The URL of a node. Each node has its own statistics, so repeat the option for each node of a cluster
    #[arg(long, value_name = "URL", required = true)]
    from: Vec<String>,
    #[command(flatten)]
    server: ServerArgs,
}

impl Init {
    /// `None` unless these are the arguments of `init --from`. Exits after `--help`.
    ///
    /// # Errors
    /// They are invalid.
    pub fn parse(arguments: &[OsString]) -> Result<Option<Init>, CliError> {
        let is_from = |argument: &OsString| argument == "--from" || argument.as_encoded_bytes().starts_with(b"--from=");
        if arguments.first().is_none_or(|command| command != "init") || !arguments.iter().any(is_from) {
            return Ok(None);
        }
        let command = environment::without_empty(Init::command()).bin_name("vivarium sim init");
        match command.try_get_matches_from(arguments).and_then(|matches| Init::from_arg_matches(&matches)) {
            Ok(init) => Ok(Some(init)),
            Err(error) if error.use_stderr() => {
                let message = redact::secrets(&error.to_string()).trim_start_matches("error: ").trim_end().to_owned();
                Err(CliError::new(Exit::Usage, message))
            }
            Err(help) => help.exit(),
        }
    }

    /// The schema, and the statistics of all nodes, as the simulator reads them.
    ///
    /// # Errors
    /// A node is unreachable or refuses.
    pub fn fetch(&self) -> Result<Value, CliError> {
        let mut schema = Value::Null;
        let mut operations = Vec::new();
        for url in &self.from {
            let client = self.server.client_at(url, self.server.database.as_deref())?;
            schema = client.admin_field::<Value>("{ schema { sdl } }", &json!({}))?["sdl"].clone();
            operations.extend(statistics(&client)?);
        }
        Ok(json!({ "schema": schema, "operations": operations }))
    }
}

fn statistics(client: &Client) -> Result<Vec<Value>, CliError> {
    let mut operations: Vec<Value> = client.admin_field(OPERATIONS, &json!({ "limit": OPERATIONS_MAX }))?;
    if operations.len() == OPERATIONS_MAX {
        output::print_info(&format!(
            "{} lists only the {OPERATIONS_MAX} operations that took the most time.",
            client.url()
        ));
    }
    for operation in &mut operations {
        for name in ["calls", "failures"] {
            // A BigInt is a string.
            let count = operation[name].as_str().and_then(|digits| digits.parse::<u64>().ok());
            operation[name] = count.ok_or_else(|| client.not_vivarium(200))?.into();
        }
    }
    Ok(operations)
}
