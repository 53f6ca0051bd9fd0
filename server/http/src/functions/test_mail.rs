//! The mail with which an operator tries a destination. It takes the way of a function's mail, but is tried only once.

use super::{Call, Destination, FunctionServices};
use serde_json::json;
use std::time::Duration;
use tokio::time::timeout;
use vivarium_schema::Database;
use vivarium_schema::database::{Outgoing, Reply};
use vivarium_storage::runtime::BoxFuture;

/// A person waits for the answer.
const TIME_MAX: Duration = Duration::from_secs(20);

/// A test mail.
pub struct TestMail {
    /// The name of its destination in the configuration.
    pub destination: String,
    /// Its sender.
    pub from: String,
    /// Its recipient. Without one, only the connection and the credentials are checked.
    pub to: Option<String>,
}

/// What became of a test.
pub struct TestOutcome {
    /// Whether the destination has accepted it.
    pub is_accepted: bool,
    /// Its response, or why there was none.
    pub answer: String,
}

impl FunctionServices {
    /// Sends a test mail to a destination of the database with this name.
    pub fn send_test_mail<'f>(
        &'f self,
        name: &'f str,
        database: &'f Database,
        mail: TestMail,
    ) -> BoxFuture<'f, TestOutcome> {
        Box::pin(async move {
            let destination = self.destination(name, &mail.destination).ok();
            let server = destination.as_deref().and_then(Destination::mail_server);
            let attempt = async {
                match (server, &mail.to) {
                    (Some(server), None) => server.check(&mail.from).await,
                    _ => self.send(name, &mail.destination, mail.call(name, database)).await,
                }
            };

            let too_slow = |_| Err(format!("no reply within {} s", TIME_MAX.as_secs()));
            match timeout(TIME_MAX, attempt).await.unwrap_or_else(too_slow) {
                Ok(reply) => TestOutcome { is_accepted: mail.is_accepted_by(&reply), answer: reply.describe() },
                Err(reason) => {
                    let advice = server.map(|server| format!(". {}", server.advice())).unwrap_or_default();
                    TestOutcome { is_accepted: false, answer: format!("No response: {reason}{advice}") }
                }
            }
        })
    }
}

impl TestMail {
    fn call(&self, name: &str, database: &Database) -> Call {
        let text = format!("The database {name} can send email through its destination {}.", self.destination);
        let body = match &self.to {
            Some(to) => json!({ "from": self.from, "to": to, "subject": "A test email from Vivarium", "text": text }),
            None => json!({}),
        };
        Call { wants_body: true, ..Call::new(database, Outgoing::post_json(&body)) }
    }

    /// An API that complains of an empty mail has accepted the credentials.
    fn is_accepted_by(&self, reply: &Reply) -> bool {
        reply.is_success() || (self.to.is_none() && !reply.is_smtp && matches!(reply.status, 400 | 422 | 429))
    }
}
