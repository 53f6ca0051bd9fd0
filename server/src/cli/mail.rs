//! `vivarium mail`: tries the way on which a node sends mail.

use super::server_args::ServerArgs;
use crate::terminal::{CliError, Exit, output, printable};
use clap::Subcommand;
use serde::Deserialize;
use serde_json::json;

const SEND: &str = "mutation ($destination: String!, $from: String!, $to: String) { \
                    sendTestMail(destination: $destination, from: $from, to: $to) { accepted answer } }";

/// Test the mail settings of a node.
#[derive(Subcommand)]
pub enum Mail {
    /// Send a test email from the node, and print the mail server's response; needs a cluster admin
    Test {
        /// The sender
        #[arg(long, value_name = "ADDRESS")]
        from: String,
        /// The recipient; without it, no email is sent, and only the connection and the credentials are checked
        #[arg(long, value_name = "ADDRESS")]
        to: Option<String>,
        /// The destination in the node's configuration
        #[arg(long, value_name = "NAME", default_value = "mail")]
        destination: String,
        #[command(flatten)]
        server: ServerArgs,
    },
}

#[derive(Deserialize)]
struct Outcome {
    accepted: bool,
    answer: String,
}

impl Mail {
    /// Runs the subcommand.
    ///
    /// # Errors
    /// When the server is unreachable or refuses, or the destination does not accept the mail.
    pub fn run(self) -> Result<(), CliError> {
        let Mail::Test { from, to, destination, server } = self;
        let variables = json!({ "destination": destination, "from": from, "to": to });
        let outcome: Outcome = server.client()?.admin_field(SEND, &variables)?;

        let subject = if to.is_some() { "the email" } else { "the connection" };
        let answer = printable(&outcome.answer);
        if !outcome.accepted {
            let message = format!("The destination {destination} has not accepted {subject}. {answer}");
            return Err(CliError::new(Exit::Refused, message));
        }
        output::data(&format!("The destination {destination} has accepted {subject}. {answer}"))
    }
}
