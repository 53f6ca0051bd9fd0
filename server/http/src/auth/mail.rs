//! Hands mails and notices to the schema's mail function or to the application's hook, which have them sent.
//!
//! Invariant: delivery runs in the background, so neither a response nor its timing shows whether a mail was sent.

use super::AuthServices;
use super::rate_limiter::{Rate, RateLimiter};
use crate::config::Settings;
use crate::functions::{Call, Credentials, Destination, FunctionServices, read_signing_key};
use crate::https;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use vivarium_schema::auth::{Mail, MailKind, Notice};
use vivarium_schema::control::Accounts;
use vivarium_schema::database::{DestinationLimits, Outgoing};
use vivarium_schema::{Database, TransactionError};

/// Pending deliveries in each queue of a database; more are dropped.
const PENDING_MAX: usize = 64;
/// The pause before each attempt.
const BACKOFF: [Duration; 3] = [Duration::ZERO, Duration::from_secs(1), Duration::from_secs(10)];
/// For each attempt at the mail hook.
const HOOK_TIMEOUT: Duration = Duration::from_secs(10);
/// Notices of one kind to one recipient. A stranger can ask for some of them, and must not flood a mailbox.
const NOTICES_PER_HOUR_MAX: u32 = 5;
const NO_HOOK: &str = "no auth.mail_hook is configured, and the schema has no @account(mail:)";

/// The ways in which the databases send mail.
pub struct Mailer {
    auth: Arc<AuthServices>,
    functions: Arc<FunctionServices>,
    /// The queues that have pending deliveries, by database name.
    queues: Mutex<BTreeMap<(String, Queue), Arc<Semaphore>>>,
    limiter: Arc<RateLimiter>,
    /// For each [`Allowance`] of a database.
    rate: Rate,
    prints: bool,
}

/// Where a delivery waits. A full queue holds up no delivery of another queue.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Queue {
    Mails,
    Notices,
    Retries,
}

/// What a delivery counts against. Anybody can use up the first, and that must not keep a mail from a user.
#[derive(Clone, Copy, Hash)]
enum Allowance {
    UnverifiedAddresses,
    VerifiedAddresses,
    Notices,
}

enum Message {
    Mail(Mail),
    Notice(Notice),
}

/// The delivery of one message.
struct Errand {
    database_name: String,
    database: Database,
    hook: Option<Arc<Destination>>,
    functions: Arc<FunctionServices>,
    limiter: Arc<RateLimiter>,
    rate: Rate,
    prints: bool,
    /// Its place in a queue.
    _slot: OwnedSemaphorePermit,
    /// The queue to which it moves before its first retry.
    retries: Option<Arc<Semaphore>>,
}

impl Mailer {
    pub(super) fn new(settings: &Settings, auth: Arc<AuthServices>, functions: Arc<FunctionServices>) -> Mailer {
        Mailer {
            auth,
            functions,
            queues: Mutex::default(),
            limiter: Arc::default(),
            rate: Rate::per_day(settings.rate_limits.mails_per_day),
            prints: false,
        }
    }

    /// Also prints every token on standard error, for development.
    pub fn print_tokens(&mut self) {
        self.prints = true;
    }

    /// Whether it prints every token, so that no database needs a mail hook.
    pub fn prints_tokens(&self) -> bool {
        self.prints
    }

    /// The names and patterns of the databases whose tokens reach somebody without a function; `None` for all.
    #[deprecated = "use `AuthServices::has_mail_hook` and `Mailer::prints_tokens`"]
    pub fn served_databases(&self) -> Option<Vec<String>> {
        (!self.prints).then(|| self.auth.keys().into_iter().filter(|key| self.auth.has_mail_hook(key)).collect())
    }

    /// Whether a database has `mail_notices`.
    pub fn sends_notices(&self, name: &str) -> bool {
        self.auth.of(name).mail_notices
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
        let errand = self.errand(name, database, Queue::Mails)?;
        tokio::spawn(async move { errand.finish(mail.await.map(|mail| mail.map(Message::Mail))).await });
        Ok(())
    }

    /// As [`Mailer::send`], for a notice. It does nothing unless the database has `mail_notices`.
    ///
    /// # Errors
    /// The same.
    pub fn notify(
        &self,
        name: &str,
        database: &Database,
        notice: impl Future<Output = Result<Option<Notice>, TransactionError>> + Send + 'static,
    ) -> Result<(), &'static str> {
        if self.sends_notices(name) {
            let errand = self.errand(name, database, Queue::Notices)?;
            tokio::spawn(async move { errand.finish(notice.await.map(|notice| notice.map(Message::Notice))).await });
        }
        Ok(())
    }

    fn errand(&self, name: &str, database: &Database, queue: Queue) -> Result<Errand, &'static str> {
        let hook = self.auth.of(name).mail_hook.clone();
        if hook.is_none() && !self.prints && !self.functions.has_destinations(name) {
            return Err(if database.has_mail_function() { "no destination is configured" } else { NO_HOOK });
        }
        Ok(Errand {
            database_name: name.to_owned(),
            database: database.clone(),
            hook,
            functions: Arc::clone(&self.functions),
            limiter: Arc::clone(&self.limiter),
            rate: self.rate,
            prints: self.prints,
            _slot: self.queue(name, queue).try_acquire_owned().map_err(|_| "too many deliveries are in progress")?,
            retries: Some(self.queue(name, Queue::Retries)),
        })
    }

    fn queue(&self, database: &str, queue: Queue) -> Arc<Semaphore> {
        let mut queues = self.queues.lock().unwrap_or_else(PoisonError::into_inner);
        queues.retain(|_, places| Arc::strong_count(places) > 1);
        let places = queues.entry((database.to_owned(), queue));
        Arc::clone(places.or_insert_with(|| Arc::new(Semaphore::new(PENDING_MAX))))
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
    async fn finish(mut self, message: Result<Option<Message>, TransactionError>) {
        match message {
            Ok(Some(message)) => match self.count(&message).await {
                Ok(()) => self.run(&message).await,
                Err(reason) => tracing::warn!(database = self.database_name, reason, "a mail was not sent"),
            },
            Ok(None) => {}
            Err(abort) => {
                let reason = abort.into_failure().message;
                let reason = self.database.loggable(&reason);
                tracing::warn!(database = self.database_name, reason, "cannot prepare the mail");
            }
        }
    }

    /// Counts a message against its limits. The error says which one it exceeds.
    async fn count(&self, message: &Message) -> Result<(), &'static str> {
        let database = &self.database_name;
        let allowance = match message {
            Message::Notice(notice) => {
                let key = (database, &notice.to, notice.kind.name());
                let taken = self.limiter.take(key, Rate::per_hour(NOTICES_PER_HOUR_MAX), Instant::now());
                taken.map_err(|_| "its recipient has had too many notices of this kind")?;
                Allowance::Notices
            }
            Message::Mail(mail) if mail.kind == MailKind::EmailChanged => Allowance::Notices,
            Message::Mail(mail) => match Accounts::of(&self.database).is_verified(&mail.to).await {
                Ok(true) => Allowance::VerifiedAddresses,
                Ok(false) | Err(_) => Allowance::UnverifiedAddresses,
            },
        };
        let taken = self.limiter.take((database, allowance), self.rate, Instant::now());
        taken.map_err(|_| "the database has reached rate_limits.mails_per_day")
    }

    async fn run(&mut self, message: &Message) {
        let database = &self.database_name.clone();
        if self.prints {
            // Not logged, because the log redacts tokens. Standard error may be closed.
            let _ = writeln!(io::stderr(), "{}", printed(database, message));
        }
        let (composed, members) = match message {
            Message::Mail(mail) => (self.database.compose_mail(mail).await, mail.members()),
            Message::Notice(notice) => (self.database.compose_notice(notice).await, notice.members()),
        };
        match (composed, self.hook.clone()) {
            (Ok(Some(requests)), _) if requests.is_empty() && !self.prints => {
                let kind = members.get("kind").and_then(Value::as_str);
                tracing::warn!(database, kind, reason = "the mail function made no request", "a mail was not sent");
            }
            (Ok(Some(requests)), _) => self.send_composed(requests).await,
            (Ok(None), Some(hook)) => {
                let mut body = Map::from_iter([("database".to_owned(), Value::from(database.as_str()))]);
                body.extend(members);
                let request = Outgoing {
                    method: "POST".to_owned(),
                    headers: vec![("content-type".to_owned(), "application/json".to_owned())],
                    body: Some(Value::Object(body).to_string()),
                    ..Outgoing::default()
                };
                if let Err(reason) = self.deliver(&hook, request).await {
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
    async fn send_composed(&mut self, requests: Vec<Outgoing>) {
        let database = &self.database_name.clone();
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

    async fn deliver(&mut self, destination: &Arc<Destination>, request: Outgoing) -> Result<(), String> {
        let runtime = self.database.node().runtime();
        let idempotency_key = format!("{:016x}{:016x}", runtime.random(), runtime.random());
        let memory = self.database.request_memory().clone();
        let mut call = Call {
            request: Arc::new(request),
            files: Vec::new(),
            idempotency_key,
            wants_body: false,
            now_micros: 0,
            memory,
        };
        let mut failure = String::new();
        for pause in BACKOFF {
            if !pause.is_zero()
                && let Some(retries) = self.retries.take()
            {
                let slot = retries.try_acquire_owned();
                self._slot = slot.map_err(|_| format!("{failure}, and too many deliveries await a retry"))?;
            }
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
fn printed(database: &str, message: &Message) -> String {
    let mail = match message {
        Message::Mail(mail) => mail,
        Message::Notice(notice) => return format!("{} mail to {:?}", notice.kind.name(), notice.to),
    };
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
