//! Queues account emails, and hands those that are due to the schema's mail function or to the application's hook.
//!
//! Invariant: a request only queues its email, so neither its response nor its timing shows whether one is sent. Only a
//! temporary server waits for that.

mod attempt;
mod draft;

use super::AuthServices;
use super::rate_limiter::{Rate, RateLimiter};
use crate::config::Settings;
use crate::functions::{Credentials, Destination, FunctionServices, read_signing_key};
use crate::https;
use attempt::Attempt;
use draft::Drafts;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use vivarium_schema::auth::MailOrder;
use vivarium_schema::control::Announcing;
use vivarium_schema::database::{DestinationLimits, MailDelivery};
use vivarium_schema::{ApiError, Code, Database, TransactionError};

/// For each attempt at the mail hook.
const HOOK_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// A temporary server responds after this time, although a test has not answered the request of an email.
const SETTLE_TIME_MAX: Duration = Duration::from_secs(30);
const NO_HOOK: &str = "no auth.mail_hook is configured, and the schema has no @account(mail:)";

/// The ways in which the databases send mail.
pub struct Mailer {
    auth: Arc<AuthServices>,
    functions: Arc<FunctionServices>,
    drafts: Drafts,
    limiter: RateLimiter,
    /// `rate_limits.mails_per_day`.
    rate: Rate,
    prints: bool,
}

impl Mailer {
    pub(super) fn new(settings: &Settings, auth: Arc<AuthServices>, functions: Arc<FunctionServices>) -> Mailer {
        Mailer {
            auth,
            functions,
            drafts: Drafts::default(),
            limiter: RateLimiter::default(),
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

    /// Which changes of a database's accounts get a notice.
    pub(crate) fn announcing(&self, name: &str, database: &Database) -> Announcing {
        if self.obstacle(name, database).is_some() {
            Announcing::Nothing
        } else if self.auth.of(name).omits_notices {
            Announcing::NewAddresses
        } else {
            Announcing::Everything
        }
    }

    /// Stores an email in the queue of its database.
    ///
    /// # Errors
    /// `UNAVAILABLE` if this node has no way to send it; as [`Database::queue_mail`].
    pub(crate) async fn queue(
        &self,
        name: &str,
        database: &Database,
        order: &MailOrder,
    ) -> Result<(), TransactionError> {
        if let Some(reason) = self.obstacle(name, database) {
            return Err(ApiError::new(Code::Unavailable, format!("This server cannot send email: {reason}.")).into());
        }
        if order.is_deliverable() { database.queue_mail(order).await } else { Ok(()) }
    }

    /// Makes one attempt at an email of `database`.
    pub(crate) async fn send(&self, database: &Database, delivery: MailDelivery) {
        let name = &delivery.database.clone();
        Attempt { mailer: self, database, name }.run(delivery).await;
    }

    /// On a temporary server, waits until each email of a database has had its first attempt. A test can then rely on
    /// having received it.
    pub async fn settle_for_tests(&self, database: &Database) {
        let settled = async {
            while self.functions.is_for_tests() && database.has_untried_mail().await.unwrap_or(false) {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        let _ = tokio::time::timeout(SETTLE_TIME_MAX, settled).await;
    }

    /// Why this node cannot send the emails of a database.
    fn obstacle(&self, name: &str, database: &Database) -> Option<&'static str> {
        if self.prints {
            None
        } else if database.has_mail_function() {
            (!self.functions.has_destinations(name)).then_some("no destination is configured for @account(mail:)")
        } else {
            (!self.auth.has_mail_hook(name)).then_some(NO_HOOK)
        }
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
