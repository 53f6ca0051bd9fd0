//! Hands mailed tokens to the schema's mail function or to the application's hook, which have the mail sent.
//!
//! Invariant: delivery runs in the background, so neither a response nor its timing shows whether a mail was sent.

use crate::functions::{Call, Credentials, Destination, FunctionServices, read_signing_key};
use crate::https;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::Semaphore;
use vivarium_schema::auth::{Mail, MailKind};
use vivarium_schema::database::{DestinationLimits, Outgoing};
use vivarium_schema::{Database, TransactionError};

/// Pending deliveries per database; more are dropped.
const PENDING_MAX: usize = 64;
/// The pause before each attempt.
const BACKOFF: [Duration; 3] = [Duration::ZERO, Duration::from_secs(1), Duration::from_secs(10)];
/// For each attempt at the mail hook.
const HOOK_TIMEOUT: Duration = Duration::from_secs(10);
const NO_HOOK: &str = "no auth.mail_hook is configured, and the schema has no @account(mail:)";

/// The ways in which the databases send mail.
pub struct Mailer {
    /// By database name.
    hooks: BTreeMap<String, Arc<Destination>>,
    functions: Arc<FunctionServices>,
    /// The queues of the databases with pending deliveries.
    queues: Mutex<BTreeMap<String, Arc<Semaphore>>>,
    prints: bool,
}

/// The delivery of one mail.
struct Errand {
    database_name: String,
    database: Database,
    hook: Option<Arc<Destination>>,
    functions: Arc<FunctionServices>,
    prints: bool,
}

impl Mailer {
    pub(super) fn new(hooks: BTreeMap<String, Arc<Destination>>, functions: Arc<FunctionServices>) -> Mailer {
        Mailer { hooks, functions, queues: Mutex::default(), prints: false }
    }

    /// Also prints every token on standard error, for development.
    pub fn print_tokens(&mut self) {
        self.prints = true;
    }

    /// The databases whose tokens reach somebody without a function; `None` for all.
    pub fn served_databases(&self) -> Option<Vec<String>> {
        (!self.prints).then(|| self.hooks.keys().cloned().collect())
    }

    /// Awaits `mail` in the background and delivers it, if there is one. Failures are logged.
    ///
    /// # Errors
    /// The reason why delivery was not started.
    pub fn send(
        &self,
        name: &str,
        database: &Database,
        mail: impl Future<Output = Result<Option<Mail>, TransactionError>> + Send + 'static,
    ) -> Result<(), &'static str> {
        let hook = self.hooks.get(name).cloned();
        if hook.is_none() && !self.prints && !self.functions.has_destinations(name) {
            return Err(if database.has_mail_function() { "no destination is configured" } else { NO_HOOK });
        }
        let slot = self.queue(name).try_acquire_owned().map_err(|_| "too many deliveries are in progress")?;
        let (functions, prints) = (Arc::clone(&self.functions), self.prints);
        let errand = Errand { database_name: name.to_owned(), database: database.clone(), hook, functions, prints };
        tokio::spawn(async move {
            let (_slot, database) = (slot, &errand.database_name);
            match mail.await {
                Ok(Some(mail)) => errand.run(&mail).await,
                Ok(None) => {}
                Err(abort) => {
                    let reason = abort.into_failure().message;
                    tracing::warn!(database, reason = errand.database.loggable(&reason), "cannot prepare the mail");
                }
            }
        });
        Ok(())
    }

    fn queue(&self, database: &str) -> Arc<Semaphore> {
        let mut queues = self.queues.lock().unwrap_or_else(PoisonError::into_inner);
        queues.retain(|_, queue| Arc::strong_count(queue) > 1);
        Arc::clone(queues.entry(database.to_owned()).or_insert_with(|| Arc::new(Semaphore::new(PENDING_MAX))))
    }
}

/// The client of `auth.mail_hook`. The error is a message fragment.
pub(super) fn hook(url: &str, secret_file: &Path) -> Result<Arc<Destination>, String> {
    let url = (url.parse().ok())
        .filter(https::is_confidential)
        .ok_or("mail_hook must be an https URL, or an http URL of localhost")?;
    let credentials = Credentials { key: Some(read_signing_key(secret_file)?), ..Credentials::default() };
    let limits = DestinationLimits { timeout: HOOK_TIMEOUT, ..DestinationLimits::default() };
    Destination::new(url, credentials, limits, None).map(Arc::new)
}

impl Errand {
    async fn run(&self, mail: &Mail) {
        let database = &self.database_name;
        if self.prints {
            // Not logged, because the log redacts tokens. Standard error may be closed.
            let _ = writeln!(io::stderr(), "{}", printed(database, mail));
        }
        match (self.database.compose_mail(mail).await, &self.hook) {
            (Ok(Some(requests)), _) => self.send_composed(requests).await,
            (Ok(None), Some(hook)) => {
                let mut body = Map::from_iter([("database".to_owned(), Value::from(database.as_str()))]);
                body.extend(mail.members());
                let request = Outgoing {
                    method: "POST".to_owned(),
                    headers: vec![("content-type".to_owned(), "application/json".to_owned())],
                    body: Some(Value::Object(body).to_string()),
                    ..Outgoing::default()
                };
                if let Err(reason) = self.deliver(hook, request).await {
                    tracing::error!(database, reason, "the mail hook failed: a mail was not sent");
                }
            }
            (Ok(None), None) if self.prints => {}
            (Ok(None), None) => tracing::warn!(database, reason = NO_HOOK, "a mail was not sent"),
            (Err(abort), _) => {
                let reason = abort.into_failure().message;
                let reason = self.database.loggable(&reason);
                tracing::error!(database, reason, "the mail function failed: a mail was not sent");
            }
        }
    }

    /// One request after another, so that a mail holds at most one thread.
    async fn send_composed(&self, requests: Vec<Outgoing>) {
        let database = &self.database_name;
        for request in requests {
            let destination = request.destination.clone();
            let delivered = match self.functions.destination(database, &destination) {
                Ok(client) => self.deliver(&client, request).await,
                Err(reason) => Err(reason),
            };
            if let Err(reason) = delivered {
                tracing::error!(database, destination, reason, "the destination failed: a mail was not sent");
            }
        }
    }

    async fn deliver(&self, destination: &Arc<Destination>, request: Outgoing) -> Result<(), String> {
        let runtime = self.database.node().runtime();
        let idempotency_key = format!("{:016x}{:016x}", runtime.random(), runtime.random());
        let memory = self.database.request_memory().clone();
        let mut call = Call { request: Arc::new(request), idempotency_key, wants_body: false, now_micros: 0, memory };
        let mut failure = String::new();
        for pause in BACKOFF {
            tokio::time::sleep(pause).await;
            call.now_micros = runtime.now_micros();
            failure = match Arc::clone(destination).send(call.clone()).await {
                Ok(reply) if (200..300).contains(&reply.status) => return Ok(()),
                Ok(reply) => format!("status {}", reply.status),
                Err(reason) => reason,
            };
        }
        Err(failure)
    }
}

/// The line that stands for a mail during development.
fn printed(database: &str, mail: &Mail) -> String {
    let heading = format!("{} mail to {:?}", mail.kind.name(), mail.to);
    let route = match mail.kind {
        MailKind::Verify => "verify",
        MailKind::Reset => "password",
        MailKind::SignIn => "sign-in",
        MailKind::NewEmail => "email",
        MailKind::EmailChanged => return heading,
    };
    let code = mail.code.as_ref().map(|code| format!(", with the code {}", code.expose())).unwrap_or_default();
    format!("{heading}{code}, for /db/{database}/auth/{route}: {}", mail.token.expose())
}
