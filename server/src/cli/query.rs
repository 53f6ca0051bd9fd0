//! `vivarium query`: runs an operation and prints its answer.

use super::docs;
use super::server_args::ServerArgs;
use crate::terminal::{CliError, Exit, output};
use clap::Args;
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::io::Read;
use std::path::Path;
use vivarium_schema::percent_encode;

const UNAUTHORIZED: u16 = 401;

/// Run a GraphQL operation and print its result.
#[derive(Args)]
pub struct Query {
    #[command(flatten)]
    server: ServerArgs,
    /// The GraphQL operation, or the path of a file that contains it; `-` for standard input
    #[arg(value_name = "OPERATION")]
    operation: String,
    /// The operation's variables: JSON, or the path of a JSON file
    #[arg(long, value_name = "JSON")]
    variables: Option<String>,
    /// The name of the operation to run, if the document has several operations
    #[arg(long, value_name = "NAME")]
    operation_name: Option<String>,
    /// Run with another caller's access: role=ROLE[,ROLE...] or user=LOGIN_OR_ID; for admins only
    #[arg(long = "as", value_name = "CALLER", value_parser = view_as_header)]
    view_as: Option<String>,
    /// Print the full response as one line of JSON, including errors and extensions
    #[arg(long)]
    json: bool,
}

/// The response to an operation.
#[derive(Deserialize)]
pub(super) struct Response {
    data: Option<Value>,
    #[serde(default)]
    errors: Vec<ResponseError>,
    #[serde(default)]
    extensions: Value,
}

#[derive(Deserialize)]
struct ResponseError {
    message: String,
    #[serde(default)]
    locations: Vec<Location>,
    #[serde(default)]
    extensions: Value,
}

#[derive(Deserialize)]
struct Location {
    line: u32,
    column: u32,
}

impl Response {
    /// Each error with its location, and with its explanation under `--as`.
    pub(super) fn error_lines(&self) -> Vec<String> {
        let line = |error: &ResponseError| match error.locations.first() {
            Some(place) => format!("{} (line {}, column {})", error.message, place.line, place.column),
            None => error.message.clone(),
        };
        let mut lines = Vec::new();
        for error in &self.errors {
            let why = error.extensions["why"].as_array().into_iter().flatten().filter_map(Value::as_str);
            lines.push(line(error));
            lines.extend(why.map(str::to_owned));
        }
        lines
    }

    /// A line for each distinct error code, which names its page in the manual.
    pub(super) fn pointers(&self) -> Vec<String> {
        let codes = BTreeSet::from_iter(self.errors.iter().filter_map(|error| error.extensions["code"].as_str()));
        codes.into_iter().filter_map(docs::pointer).collect()
    }
}

impl Query {
    /// Runs the operation.
    ///
    /// # Errors
    /// When a file is unreadable, the server is unreachable, or the operation is refused. Partial data is still
    /// printed.
    pub fn run(self) -> Result<(), CliError> {
        let query = text(&self.operation)?;
        let variables = parse_variables(self.variables.as_deref())?;
        let body = json!({ "query": query, "variables": variables, "operationName": self.operation_name }).to_string();
        let client = self.server.client()?.with_view_as(self.view_as);
        let answer = client.graphql(body.as_bytes(), None)?;
        // A proxy's error may be JSON too.
        let read = serde_json::from_slice::<Response>(&answer.body).ok();
        let read = read.filter(|read| read.data.is_some() || !read.errors.is_empty());
        let read = read.ok_or_else(|| client.not_vivarium(answer.status))?;
        if self.json {
            output::data(&output::escape_controls(&String::from_utf8_lossy(&answer.body)))?;
        } else if let Some(data) = &read.data {
            output::data(&output::escape_controls(&serde_json::to_string_pretty(data).expect("it was JSON")))?;
            for warning in read.extensions["warnings"].as_array().into_iter().flatten().filter_map(Value::as_str) {
                output::print_info(&format!("Warning: {warning}"));
            }
        }
        if read.errors.is_empty() {
            return Ok(());
        }
        let mut lines = read.error_lines();
        if answer.status == UNAUTHORIZED {
            lines.extend(client.advice("UNAUTHENTICATED"));
        } else if client.is_public() {
            lines.push(
                "No key was sent, so the request had the role public. Set VIVARIUM_KEY or pass --key-file FILE.".into(),
            );
        }
        lines.extend(read.pointers());
        Err(CliError::new(Exit::Refused, lines.join("\n")))
    }
}

/// Reads the value of `--variables`.
pub(super) fn parse_variables(given: Option<&str>) -> Result<Value, CliError> {
    let Some(given) = given else { return Ok(Value::Null) };
    serde_json::from_str(&text(given)?).map_err(|error| {
        CliError::new(Exit::Usage, format!("--variables is not JSON: {error}. Write it as in '{{\"first\": 3}}'."))
    })
}

/// Converts the value of `--as` to that of the `Vivarium-As` header.
pub(super) fn view_as_header(text: &str) -> Result<String, &'static str> {
    match text.split_once('=').filter(|(_, value)| !value.is_empty()) {
        Some(("role", roles)) if roles.bytes().all(|byte| byte.is_ascii_graphic()) => Ok(text.to_owned()),
        Some(("user", user)) => Ok(format!("user={}", percent_encode(user.as_bytes()))),
        _ => Err("expected role=ROLE[,ROLE...] or user=LOGIN_OR_ID"),
    }
}

/// The contents of the file `given`, or `given` itself if it is not a file name.
pub(super) fn text(given: &str) -> Result<String, CliError> {
    if given == "-" {
        let mut text = String::new();
        let read = std::io::stdin().read_to_string(&mut text);
        return read.map(|_| text).map_err(|error| CliError::file("read", Path::new("-"), &error));
    }
    if given.contains('{') {
        return Ok(given.to_owned());
    }
    std::fs::read_to_string(given).map_err(|error| CliError::file("read", Path::new(given), &error))
}
