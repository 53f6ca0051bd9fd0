//! `vivarium query`: runs an operation and prints its answer.

use super::server_args::ServerArgs;
use crate::client::Client;
use crate::terminal::{Exit, Failure, output};
use clap::Args;
use serde::Deserialize;
use serde_json::{Value, json};
use std::io::Read;
use std::path::Path;

/// Run a GraphQL operation and print its result.
#[derive(Args)]
pub struct Query {
    #[command(flatten)]
    server: ServerArgs,
    /// The operation, or a file that holds it; - reads standard input
    #[arg(value_name = "OPERATION")]
    operation: String,
    /// Its variables, as JSON, or a file that holds them
    #[arg(long, value_name = "JSON")]
    variables: Option<String>,
    /// The operation to run, if there are several
    #[arg(long, value_name = "NAME")]
    operation_name: Option<String>,
    /// Print the whole response as one line of JSON, errors and extensions included
    #[arg(long)]
    json: bool,
}

#[derive(Deserialize)]
struct Response {
    data: Option<Value>,
    #[serde(default)]
    errors: Vec<ResponseError>,
}

#[derive(Deserialize)]
struct ResponseError {
    message: String,
    #[serde(default)]
    locations: Vec<Location>,
}

#[derive(Deserialize)]
struct Location {
    line: u32,
    column: u32,
}

impl Query {
    /// Runs the operation.
    ///
    /// # Errors
    /// A file, the server, or an operation that is refused. Data that came beside errors is printed.
    pub fn run(self) -> Result<(), Failure> {
        let query = text(&self.operation)?;
        let variables: Value = match &self.variables {
            None => Value::Null,
            Some(given) => serde_json::from_str(&text(given)?)
                .map_err(|error| Failure::new(Exit::Usage, format!("--variables is not JSON: {error}.")))?,
        };
        let body = json!({ "query": query, "variables": variables, "operationName": self.operation_name }).to_string();
        let client = Client::new(&self.server.url)?;
        let answer = client.graphql(body.as_bytes(), None)?;
        let read: Response = serde_json::from_slice(&answer.body).map_err(|_| {
            let message =
                format!("{} did not answer as a GraphQL server does (status {}).", client.url(), answer.status);
            Failure::new(Exit::Unreachable, message)
        })?;
        if self.json {
            output::data(&String::from_utf8_lossy(&answer.body))?;
        } else if let Some(data) = &read.data {
            output::data(&serde_json::to_string_pretty(data).expect("it was JSON"))?;
        }
        if read.errors.is_empty() {
            return Ok(());
        }
        let line = |error: &ResponseError| match error.locations.first() {
            Some(place) => format!("{} (line {}, column {})", error.message, place.line, place.column),
            None => error.message.clone(),
        };
        Err(Failure::new(Exit::Refused, read.errors.iter().map(line).collect::<Vec<_>>().join("\n")))
    }
}

/// The contents of the file `given`, or `given` itself if it is not a file name.
fn text(given: &str) -> Result<String, Failure> {
    if given == "-" {
        let mut text = String::new();
        let read = std::io::stdin().read_to_string(&mut text);
        return read.map(|_| text).map_err(|error| Failure::file("read", Path::new("-"), &error));
    }
    if given.contains('{') {
        return Ok(given.to_owned());
    }
    std::fs::read_to_string(given).map_err(|error| Failure::file("read", Path::new(given), &error))
}
