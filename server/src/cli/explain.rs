//! `vivarium explain`: the plan of an operation, without running it.

use super::server_args::ServerArgs;
use crate::terminal::{CliError, Exit, output};
use clap::Args;
use serde::Deserialize;
use serde_json::{Value, json};
use std::io::Read;
use std::path::{Path, PathBuf};

/// Show how an operation would be executed.
#[derive(Args)]
pub struct Explain {
    #[command(flatten)]
    server: ServerArgs,
    /// The file with the operation; `-` for standard input
    file: PathBuf,
    /// The operation's variables, as JSON
    #[arg(long, value_name = "JSON")]
    variables: Option<String>,
    /// The operation to explain, if the file has several
    #[arg(long, value_name = "NAME")]
    operation_name: Option<String>,
}

#[derive(Deserialize)]
struct ExplainResponse {
    explain: Outcome,
}

#[derive(Deserialize)]
#[serde(tag = "__typename")]
enum Outcome {
    Explanation { plan: String },
    RefusedOperation { errors: Vec<RefusedError> },
}

#[derive(Deserialize)]
struct RefusedError {
    message: String,
    #[serde(default)]
    locations: Vec<Location>,
}

#[derive(Deserialize)]
struct Location {
    line: u32,
    column: u32,
}

const EXPLAIN: &str = "query ($query: String!, $variables: JSON, $operationName: String) {
  explain(query: $query, variables: $variables, operationName: $operationName) { __typename
    ... on Explanation { plan } ... on RefusedOperation { errors { message locations { line column } } } } }";

impl Explain {
    /// Prints the plan.
    ///
    /// # Errors
    /// When a file is unreadable, the server is unreachable, or the operation would be refused.
    pub fn run(self) -> Result<(), CliError> {
        let query = if self.file == Path::new("-") {
            let mut text = String::new();
            std::io::stdin().read_to_string(&mut text).map(|_| text)
        } else {
            std::fs::read_to_string(&self.file)
        };
        let query = query.map_err(|error| CliError::file("read", &self.file, &error))?;
        let variables: Value = match &self.variables {
            None => Value::Null,
            Some(text) => serde_json::from_str(text).map_err(|error| {
                CliError::new(
                    Exit::Usage,
                    format!("--variables is not JSON: {error}. Write it as in '{{\"first\": 3}}'."),
                )
            })?,
        };
        let asked = json!({ "query": query, "variables": variables, "operationName": self.operation_name });
        let explained: ExplainResponse = self.server.client()?.admin(EXPLAIN, &asked)?;
        match explained.explain {
            Outcome::Explanation { plan } => output::data(&plan),
            Outcome::RefusedOperation { errors } => {
                let line = |error: &RefusedError| match error.locations.first() {
                    Some(place) => format!("{} (line {}, column {})\n", error.message, place.line, place.column),
                    None => format!("{}\n", error.message),
                };
                let message: String = errors.iter().map(line).collect();
                Err(CliError::new(Exit::Refused, message.trim_end()))
            }
        }
    }
}
