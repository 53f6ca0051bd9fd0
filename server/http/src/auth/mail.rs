//! Hands mailed tokens to the application's hook, which sends the mail.
//!
//! Invariant: delivery runs in the background, so neither a response nor its timing shows whether a mail was sent.

use crate::https;
use ring::hmac;
use serde_json::json;
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use ureq::http::Uri;
use vivarium_schema::TransactionError;
use vivarium_schema::auth::{Mail, MailKind};

/// Pending deliveries per hook; more are dropped.
const PENDING_MAX: usize = 64;
/// The timeout of one hook call.
const CALL_MAX: Duration = Duration::from_secs(10);
/// The pause before each attempt.
const BACKOFF: [Duration; 3] = [Duration::ZERO, Duration::from_secs(1), Duration::from_secs(10)];
/// 128 bits in hexadecimal.
const SECRET_BYTES_MIN: usize = 32;

/// The mail hooks, by database name.
pub struct Mailer {
    hooks: BTreeMap<String, Arc<MailHook>>,
    /// The queue for printing tokens; `None` outside development.
    printing: Option<Arc<Semaphore>>,
}

/// A URL that receives signed requests.
pub(super) struct MailHook {
    url: Uri,
    key: hmac::Key,
    agent: ureq::Agent,
    pending: Arc<Semaphore>,
}

impl Mailer {
    pub(super) fn new(hooks: BTreeMap<String, Arc<MailHook>>) -> Mailer {
        Mailer { hooks, printing: None }
    }

    /// Also prints every token on standard error, for development.
    pub fn print_tokens(&mut self) {
        self.printing = Some(Arc::new(Semaphore::new(PENDING_MAX)));
    }

    /// The databases whose tokens reach somebody; `None` for all.
    pub fn served_databases(&self) -> Option<Vec<String>> {
        self.printing.is_none().then(|| self.hooks.keys().cloned().collect())
    }

    /// Awaits `mail` in the background and delivers it, if there is one. Failures are logged.
    ///
    /// # Errors
    /// The reason why delivery was not started.
    pub fn send(
        &self,
        database: &str,
        mail: impl Future<Output = Result<Option<Mail>, TransactionError>> + Send + 'static,
    ) -> Result<(), &'static str> {
        let hook = self.hooks.get(database).cloned();
        let queue = hook.as_ref().map(|hook| &hook.pending).or(self.printing.as_ref());
        let queue = Arc::clone(queue.ok_or("no auth.mail_hook is configured")?);
        let slot = queue.try_acquire_owned().map_err(|_| "too many deliveries are in progress")?;
        let (database, prints) = (database.to_owned(), self.printing.is_some());
        tokio::spawn(async move {
            let _slot = slot;
            let Mail { to, kind, token } = match mail.await {
                Ok(Some(mail)) => mail,
                Ok(None) => return,
                Err(abort) => {
                    return tracing::warn!(database, reason = abort.into_failure().message, "cannot prepare the mail");
                }
            };
            let (kind, route) = match kind {
                MailKind::Verify => ("VERIFY", "verify"),
                MailKind::Reset => ("RESET", "password"),
            };
            if prints {
                // Not logged, because the log redacts tokens. Standard error may be closed.
                let _ = writeln!(
                    io::stderr(),
                    "{kind} mail to {to:?}, for /db/{database}/auth/{route}: {}",
                    token.expose()
                );
            }
            let body = json!({ "database": database, "to": to, "kind": kind, "token": token.expose() });
            if let Some(hook) = hook
                && let Err(reason) = hook.deliver(body.to_string()).await
            {
                tracing::error!(database, reason, "the mail hook failed: a mail was not sent");
            }
        });
        Ok(())
    }
}

impl MailHook {
    pub(super) fn new(url: &str, secret_file: &Path) -> Result<Arc<MailHook>, String> {
        let url = url
            .parse()
            .ok()
            .filter(https::is_confidential)
            .ok_or("mail_hook must be an https URL, or an http URL of localhost")?;
        let secret =
            std::fs::read(secret_file).map_err(|error| format!("cannot read {}: {error}", secret_file.display()))?;
        let secret = secret.trim_ascii();
        if secret.len() < SECRET_BYTES_MIN {
            let file = secret_file.display();
            return Err(format!(
                "{file} has fewer than {SECRET_BYTES_MIN} bytes; `openssl rand -hex 32` generates a secret"
            ));
        }
        // A redirect or a proxy from the environment would take tokens to a host that the configuration does not name.
        let config = ureq::Agent::config_builder().max_redirects(0).proxy(None).timeout_global(Some(CALL_MAX));
        let agent = config.http_status_as_error(false).tls_config(https::client_config(None)?).build().into();
        let key = hmac::Key::new(hmac::HMAC_SHA256, secret);
        Ok(Arc::new(MailHook { url, key, agent, pending: Arc::new(Semaphore::new(PENDING_MAX)) }))
    }

    async fn deliver(self: Arc<MailHook>, body: String) -> Result<(), String> {
        let mut outcome = Ok(());
        for pause in BACKOFF {
            tokio::time::sleep(pause).await;
            let (hook, body) = (Arc::clone(&self), body.clone());
            outcome = tokio::task::spawn_blocking(move || hook.call(&body)).await.map_err(|error| error.to_string())?;
            if outcome.is_ok() {
                break;
            }
        }
        outcome
    }

    fn call(&self, body: &str) -> Result<(), String> {
        let seconds = jiff::Timestamp::now().as_second();
        let tag = hmac::sign(&self.key, format!("{seconds}.{body}").as_bytes());
        let tag: String = tag.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
        let request = self.agent.post(&self.url).header("vivarium-signature", format!("t={seconds},v1={tag}"));
        let status = request.content_type("application/json").send(body).map_err(|error| error.to_string())?.status();
        if status.is_success() { Ok(()) } else { Err(format!("status {status}")) }
    }
}
