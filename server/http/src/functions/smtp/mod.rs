//! The client of a mail server.
//!
//! An attempt has these steps. The first reply that is not positive ends it, and is its answer.
//! 1. Compose the message. An invalid one is refused here, and nothing is sent.
//! 2. Connect, with TLS from the start or after `STARTTLS`.
//! 3. Authenticate, if a user is configured.
//! 4. Hand over the message. The server's reply to it is the answer.
//!
//! Invariant: neither a password nor a message leaves this machine without TLS.

mod message;
mod refusal;

use super::Call;
use super::private_network::is_private;
use crate::https;
use lettre::transport::smtp::Error;
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS};
use lettre::transport::smtp::client::{AsyncSmtpConnection, Certificate, CertificateStore, TlsParameters};
use lettre::transport::smtp::commands::{Data, Mail, Rcpt};
use lettre::transport::smtp::extension::{ClientId, Extension, MailBodyParameter, MailParameter};
use lettre::transport::smtp::response::{Response, Severity};
use lettre::{Address, Message};
use message::Addresses;
use refusal::Step;
use std::error::Error as _;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;
use tokio::net::lookup_host;
use tokio::time::timeout;
use ureq::http::Uri;
use vivarium_schema::database::Reply;

/// Services limit the connections of an account, some to three or ten.
pub(super) const CONCURRENCY: usize = 4;
/// An address that does not answer within this time gives way to the next one of its host.
const CONNECT_TIME_MAX: Duration = Duration::from_secs(3);
/// The server has the message by then, so nothing depends on its reply to `QUIT`.
const QUIT_TIME_MAX: Duration = Duration::from_secs(5);
/// "Transaction failed", for a message that is not even offered to the server.
const UNSENT: u16 = 554;

/// A server that takes mail by SMTP.
pub(super) struct MailServer {
    host: String,
    port: u16,
    security: Security,
    is_private: bool,
    credentials: Option<Credentials>,
}

/// The user and the password at a mail server.
pub(super) struct Login {
    pub user: String,
    pub password: String,
}

enum Security {
    Tls(TlsParameters),
    StartTls(TlsParameters),
    /// None, so only addresses of loopback are dialled.
    Loopback,
}

/// How an attempt ends before the server has taken the message.
enum Failure {
    Refused(Box<Reply>),
    /// A message fragment.
    NoAnswer(String),
}

impl MailServer {
    /// Whether a URL has the scheme of a mail server.
    pub(super) fn is_named_by(url: &Uri) -> bool {
        matches!(url.scheme_str(), Some("smtp" | "smtps"))
    }

    /// The error is a message fragment.
    pub(super) fn new(url: &Uri, login: Option<Login>, ca_file: Option<&Path>) -> Result<MailServer, String> {
        let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
        let is_smtps = url.scheme_str() == Some("smtps");
        let security = if is_smtps {
            Security::Tls(tls_parameters(host, ca_file)?)
        } else if https::is_loopback(host) && ca_file.is_none() {
            // A local server often offers STARTTLS with a certificate that nobody has signed.
            Security::Loopback
        } else {
            Security::StartTls(tls_parameters(host, ca_file)?)
        };

        Ok(MailServer {
            host: host.to_owned(),
            port: url.port_u16().unwrap_or(if is_smtps { 465 } else { 587 }),
            security,
            is_private: false,
            credentials: login.map(|login| Credentials::new(login.user, login.password)),
        })
    }

    /// Makes it dial only the private addresses of its host.
    pub(super) fn keep_private(&mut self) {
        self.is_private = true;
    }

    /// Sends the mail in `body` once. An error means that there is no reply; the mail may have arrived.
    pub(super) async fn send(&self, call: &Call, body: &[u8]) -> Result<Reply, String> {
        self.hand_over(call, body).await.or_else(Failure::into_outcome)
    }

    /// Goes through the steps of an attempt up to naming the sender, and sends nothing. The error is as for a mail.
    pub(super) async fn check(&self, from: &str) -> Result<Reply, String> {
        let attempt = async {
            let from = message::mailbox("from", from).map_err(|reason| Failure::unsent(&reason))?.email;
            let mut connection = self.open_session(&from).await?;
            let response = connection.command(Mail::new(Some(from), Vec::new())).await;
            quit(connection);
            Ok::<Reply, Failure>(reply_of(&response?))
        };
        attempt.await.or_else(Failure::into_outcome)
    }

    /// What to try if there is no reply.
    pub(super) fn advice(&self) -> &'static str {
        match self.security {
            Security::Tls(_) => {
                "If the port expects STARTTLS, use smtp:// in place of smtps://. Some hosting providers block port 465: \
                 try smtp:// with port 587."
            }
            Security::StartTls(_) | Security::Loopback => {
                "If the port expects TLS from the start, as 465 does, use smtps:// in place of smtp://."
            }
        }
    }

    async fn hand_over(&self, call: &Call, body: &[u8]) -> Result<Reply, Failure> {
        let compose = |addresses| message::compose(call, body, addresses).map_err(|reason| Failure::unsent(&reason));
        let mut message = compose(Addresses::International)?;
        let mut connection = self.open_session(message.envelope().from().expect("it has a sender")).await?;

        if has_international_address(&message) && !connection.server_info().supports_feature(Extension::SmtpUtfEight) {
            message = compose(Addresses::Ascii)?;
        }
        let reply = transfer(&mut connection, &message).await;
        quit(connection);
        reply
    }

    /// Connects and authenticates.
    async fn open_session(&self, sender: &Address) -> Result<AsyncSmtpConnection, Failure> {
        // Relays may refuse a client that calls itself localhost, and this machine may have no public name.
        let mut connection = self.connect(&ClientId::Domain(sender.domain().to_owned())).await?;
        if let Some(credentials) = &self.credentials {
            if connection.server_info().get_auth_mechanism(DEFAULT_MECHANISMS).is_none() {
                return Err(Failure::no_answer("the server offers neither AUTH PLAIN nor AUTH LOGIN"));
            }
            connection.auth(DEFAULT_MECHANISMS, credentials).await?;
        }
        Ok(connection)
    }

    async fn connect(&self, client: &ClientId) -> Result<AsyncSmtpConnection, Failure> {
        let addresses = self.addresses().await?;
        let time_max = (addresses.len() > 1).then_some(CONNECT_TIME_MAX);
        let tls = match &self.security {
            Security::Tls(tls) => Some(tls.clone()),
            Security::StartTls(_) | Security::Loopback => None,
        };
        let mut connection = AsyncSmtpConnection::connect_tokio1(&addresses[..], time_max, client, tls, None).await?;

        if let Security::StartTls(tls) = &self.security {
            if !connection.can_starttls() {
                return Err(Failure::no_answer("the server does not offer STARTTLS"));
            }
            connection.starttls(tls.clone(), client).await?;
        }
        Ok(connection)
    }

    /// Those that may be dialled. They are checked here, so that no later answer of DNS can change them.
    async fn addresses(&self) -> Result<Vec<SocketAddr>, Failure> {
        let found = lookup_host((self.host.as_str(), self.port)).await;
        let mut addresses = Vec::from_iter(found.map_err(|error| Failure::NoAnswer(error.to_string()))?);
        if matches!(self.security, Security::Loopback) {
            addresses.retain(|address| address.ip().is_loopback());
        }
        if self.is_private {
            addresses.retain(|address| is_private(address.ip()));
        }
        if addresses.is_empty() {
            return Err(Failure::no_answer("its host has no private address"));
        }
        Ok(addresses)
    }
}

impl Failure {
    fn unsent(reason: &str) -> Failure {
        Failure::Refused(Box::new(Reply::smtp(UNSENT, format!("Vivarium did not send this email: {reason}."))))
    }

    fn no_answer(reason: &str) -> Failure {
        Failure::NoAnswer(reason.to_owned())
    }

    fn at(step: Step, error: &Error) -> Failure {
        let text = error.source().map_or_else(|| error.to_string(), ToString::to_string);
        let Some(code) = error.status().map(u16::from) else { return Failure::NoAnswer(text) };
        let scope = refusal::scope(step, code, &text);
        Failure::Refused(Box::new(Reply { scope, ..Reply::smtp(code, text) }))
    }

    fn into_outcome(self) -> Result<Reply, String> {
        match self {
            Failure::Refused(reply) => Ok(*reply),
            Failure::NoAnswer(reason) => Err(reason),
        }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        Failure::at(Step::Session, &error)
    }
}

/// lettre's `send` does not report which command has failed.
async fn transfer(connection: &mut AsyncSmtpConnection, message: &Message) -> Result<Reply, Failure> {
    let envelope = message.envelope();
    let text = message.formatted();
    let mut parameters = Vec::from_iter(has_international_address(message).then_some(MailParameter::SmtpUtfEight));
    parameters.extend((!text.is_ascii()).then_some(MailParameter::Body(MailBodyParameter::EightBitMime)));
    connection.command(Mail::new(envelope.from().cloned(), parameters)).await?;

    let recipient = Rcpt::new(envelope.to()[0].clone(), Vec::new());
    connection.command(recipient).await.map_err(|error| Failure::at(Step::Recipient, &error))?;

    let expect = |severity: Severity, response: Result<Response, Error>| match response {
        Ok(response) if response.code().severity == severity => Ok(response),
        Ok(response) => Err(Failure::NoAnswer(format!("the reply {} is for another command", response.code()))),
        Err(error) => Err(Failure::at(Step::Message, &error)),
    };
    expect(Severity::PositiveIntermediate, connection.command(Data).await)?;
    Ok(reply_of(&expect(Severity::PositiveCompletion, connection.message(&text).await)?))
}

/// Only an address is not encoded in a header.
fn has_international_address(message: &Message) -> bool {
    !message.headers().to_string().is_ascii()
}

fn reply_of(response: &Response) -> Reply {
    Reply::smtp(response.code().into(), Vec::from_iter(response.message()).join(" "))
}

fn quit(mut connection: AsyncSmtpConnection) {
    tokio::spawn(async move { timeout(QUIT_TIME_MAX, connection.quit()).await });
}

/// Trusts the certificate authorities in `ca_file`, or else those of the system.
fn tls_parameters(host: &str, ca_file: Option<&Path>) -> Result<TlsParameters, String> {
    let mut builder = TlsParameters::builder(host.to_owned());
    if let Some(path) = ca_file {
        builder = builder.certificate_store(CertificateStore::None);
        for authority in https::read_certificates(path)? {
            let authority = Certificate::from_der(authority.to_vec()).map_err(|error| error.to_string())?;
            builder = builder.add_root_certificate(authority);
        }
    }
    builder.build().map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server(url: &str) -> MailServer {
        MailServer::new(&url.parse().unwrap(), None, None).unwrap()
    }

    #[test]
    fn only_loopback_goes_without_tls() {
        for url in ["smtp://localhost", "smtp://127.0.0.2:1025", "smtp://[::1]"] {
            assert!(matches!(server(url).security, Security::Loopback), "{url}");
        }
        for url in ["smtp://mail.example.com", "smtp://10.0.0.1", "smtp://localhost.example.com"] {
            assert!(matches!(server(url), MailServer { security: Security::StartTls(_), port: 587, .. }), "{url}");
        }
        assert!(matches!(server("smtps://localhost"), MailServer { security: Security::Tls(_), port: 465, .. }));
    }

    /// Nothing is dialled, and an address needs no lookup.
    #[tokio::test]
    async fn a_server_of_a_private_network_has_no_public_address() {
        for (url, has_address) in [("smtp://10.0.0.1", true), ("smtp://192.0.2.1", false)] {
            let mut server = server(url);
            server.keep_private();
            assert_eq!(server.addresses().await.is_ok(), has_address, "{url}");
        }
    }
}
