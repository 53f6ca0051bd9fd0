//! `vivarium watch`: prints changes as JSON lines, and resumes after any break.
//!
//! Invariant: the resume token advances only after a whole message is printed, so no change is lost or repeated.

mod introspection;

use super::query::{parse_variables, text, view_as_header};
use super::server_args::ServerArgs;
use crate::client::Client;
use crate::terminal::{CliError, Exit, output};
use clap::Args;
use introspection::ChangeStream;
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use std::time::Duration;

/// The pause before a reconnect doubles between these bounds.
const BACKOFF_MIN: Duration = Duration::from_millis(100);
const BACKOFF_MAX: Duration = Duration::from_secs(5);
const KINDS: [&str; 6] = ["created", "updated", "deleted", "entered", "left", "expired"];

/// Print the changes of a collection, or the results of a subscription, as JSON lines.
#[derive(Args)]
pub struct Watch {
    #[command(flatten)]
    server: ServerArgs,
    /// A collection's type name, a GraphQL subscription, or the path of a file with one
    #[arg(value_name = "COLLECTION")]
    target: String,
    /// Only records that match this GraphQL filter, such as '{ status: { eq: PAID } }'
    #[arg(long = "where", value_name = "FILTER", value_parser = parse_filter)]
    filter: Option<String>,
    /// Only these kinds of change
    #[arg(long, value_name = "KIND,...", value_delimiter = ',', value_parser = KINDS, ignore_case = true)]
    kinds: Vec<String>,
    /// The fields to print, as a GraphQL selection [default: all but to-many relations]
    #[arg(long, value_name = "SELECTION")]
    fields: Option<String>,
    /// Also print each record as it was before the change
    #[arg(long)]
    previous: bool,
    /// Start after this commit version [default: now]
    #[arg(long, value_name = "VERSION", value_parser = parse_version)]
    after: Option<u64>,
    /// The subscription's variables: JSON, or the path of a JSON file
    #[arg(long, value_name = "JSON")]
    variables: Option<String>,
    /// Other nodes to try if the connection is lost
    #[arg(long, value_name = "URL,...", value_delimiter = ',')]
    fallback: Vec<String>,
    /// Watch with another caller's access: role=ROLE[,ROLE...] or user=LOGIN_OR_ID; for admins only
    #[arg(long = "as", value_name = "CALLER", value_parser = view_as_header)]
    view_as: Option<String>,
}

/// The state that is kept across reconnects.
#[derive(Default)]
struct Progress {
    request: Option<Value>,
    /// The version of the last message printed.
    version: Option<u64>,
    /// Failed connections since that message.
    failures: u32,
}

#[derive(Deserialize)]
struct Message<'a> {
    #[serde(borrow)]
    data: &'a RawValue,
    #[serde(default)]
    errors: Vec<Value>,
    extensions: Value,
}

#[derive(Deserialize)]
struct Changes<'a> {
    #[serde(borrow)]
    changes: Vec<&'a RawValue>,
}

impl Watch {
    /// Prints until standard output is closed.
    ///
    /// # Errors
    /// When no server answers at the start, or the subscription is refused.
    pub fn run(self) -> Result<(), CliError> {
        let mut progress = Progress { request: self.given_request()?, ..Progress::default() };
        let mut clients = self.server.clients(&self.fallback)?;
        clients = clients.into_iter().map(|client| client.with_view_as(self.view_as.clone())).collect();
        while let Err(failure) = self.follow(&clients[0], &mut progress) {
            if failure.exit == Exit::Refused && self.adapt_to_schema(&clients[0], &mut progress) {
                output::print_info("The schema has changed. Continuing with its fields.");
                continue;
            }
            progress.failures += 1;
            let never_started = progress.version.is_none() && progress.failures as usize == clients.len();
            if failure.exit != Exit::Unreachable || never_started {
                let position =
                    progress.version.map(|version| format!("\nThe output is complete up to version {version}."));
                let pointer = failure.code.as_deref().and_then(super::docs::pointer).map(|line| format!("\n{line}"));
                let message = failure.message + &pointer.unwrap_or_default() + &position.unwrap_or_default();
                return Err(CliError::new(failure.exit, message));
            }
            if progress.failures == 1 {
                output::print_info(&format!("{failure} Reconnecting."));
            }
            clients.rotate_left(1);
            #[expect(clippy::disallowed_methods, reason = "this command has no other work")]
            std::thread::sleep((BACKOFF_MIN * 2_u32.saturating_pow(progress.failures - 1)).min(BACKOFF_MAX));
        }
        Ok(())
    }

    /// Prints the messages of one connection.
    fn follow(&self, client: &Client, progress: &mut Progress) -> Result<(), CliError> {
        let request = match &mut progress.request {
            Some(request) => request,
            absent => absent.insert(self.stream_request(&ChangeStream::find(client, &self.target)?)),
        };
        let mut results = client.subscribe(request, progress.version.or(self.after))?;
        loop {
            let (lines, version) = self.render(&results.next_result()?).ok_or_else(|| {
                CliError::new(Exit::Refused, format!("{} sent a message that this release cannot read.", client.url()))
            })?;
            if progress.version.is_none() || progress.failures > 0 {
                let after = progress.version.or(self.after).unwrap_or(version);
                output::print_info(&format!("Watching {} after version {after}.", client.url()));
            }
            if output::stream(&output::escape_controls(&lines))?.is_break() {
                return Ok(());
            }
            (progress.version, progress.failures) = (Some(version), 0);
        }
    }

    /// Generates the request for a collection again, and returns whether it has changed.
    fn adapt_to_schema(&self, client: &Client, progress: &mut Progress) -> bool {
        let Some(request) = progress.request.as_mut().filter(|_| self.names_collection()) else { return false };
        ChangeStream::find(client, &self.target)
            .is_ok_and(|stream| std::mem::replace(request, self.stream_request(&stream)) != *request)
    }

    /// The lines to print for a result, and its version.
    fn render(&self, result: &str) -> Option<(String, u64)> {
        let message: Message<'_> = serde_json::from_str(result).ok()?;
        let version = message.extensions["version"].as_str()?.parse().ok()?;
        if !self.names_collection() {
            return Some((result.to_owned(), version));
        }
        for error in &message.errors {
            output::print_info(&format!("Warning: {}", error["message"].as_str()?));
        }
        let Changes { changes } = serde_json::from_str(message.data.get()).ok()?;
        Some((changes.iter().flat_map(|change| [change.get(), "\n"]).collect(), version))
    }

    fn names_collection(&self) -> bool {
        self.target.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
    }

    /// The request for a subscription that the user wrote; `None` for a collection.
    fn given_request(&self) -> Result<Option<Value>, CliError> {
        let usage = |message| Err(CliError::new(Exit::Usage, message));
        if self.names_collection() {
            return if self.variables.is_some() {
                usage("--variables needs a subscription, not a collection.")
            } else {
                Ok(None)
            };
        }
        if self.filter.is_some() || self.fields.is_some() || self.previous || !self.kinds.is_empty() {
            return usage("--where, --kinds, --fields and --previous need a collection, not a subscription.");
        }
        let request = vivarium_schema::Request { query: text(&self.target)?, ..Default::default() };
        // A mutation would run again at every reconnect.
        if !request.is_subscription() {
            return usage(
                "Expected a collection's name or one well-formed subscription. Run other operations with `vivarium query`.",
            );
        }
        Ok(Some(json!({ "query": request.query, "variables": parse_variables(self.variables.as_deref())? })))
    }

    fn stream_request(&self, ChangeStream { field, record_field, selection }: &ChangeStream) -> Value {
        let kinds = if self.kinds.is_empty() { KINDS.join(" ") } else { self.kinds.join(" ") }.to_uppercase();
        let filter = self.filter.as_ref().map(|filter| format!("where: {filter}")).unwrap_or_default();
        let fields = self.fields.as_ref().unwrap_or(selection);
        let previous = if self.previous { format!("previous {{ {fields} }}") } else { String::new() };
        let change =
            format!("kind id record: {record_field} {{ {fields} }} {previous} changedFields commit {{ version time }}");
        json!({ "query": format!("subscription Watch {{ changes: {field}(kinds: [{kinds}] {filter}) {{ {change} }} }}") })
    }
}

fn parse_filter(text: &str) -> Result<String, &'static str> {
    match text.trim_start().strip_prefix('{') {
        Some(rest) if !rest.trim_start().starts_with('"') => Ok(text.to_owned()),
        _ => Err(r#"expected a GraphQL object, whose keys have no quotes: '{ name: { eq: "Ann" } }'"#),
    }
}

fn parse_version(text: &str) -> Result<u64, String> {
    text.parse().map_err(|_| {
        let time = text.parse::<jiff::Timestamp>().ok();
        let hint = time.map(|time| format!("; the version for this time is {}", time.as_microsecond()));
        format!("expected a number, as in commit.version of a printed change{}", hint.unwrap_or_default())
    })
}
