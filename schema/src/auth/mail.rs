//! The mails that Vivarium hands to an application, and the addresses that they may go to.

use super::Secret;
use super::pending_sign_ups::SignUpId;
use crate::login::normalize_login;
use crate::{ApiError, Code};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// The longest mail address.
const ADDRESS_BYTES_MAX: usize = 254;
/// With these a header can name a second mailbox, or another one.
const SEPARATORS: &str = ",;:<>()[]\\\"";

/// What a mail is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum MailKind {
    /// Verifying the address, for a day.
    Verify,
    /// Setting the password, for an hour.
    Reset,
    /// Signing in or up, for ten minutes.
    SignIn,
    /// Making the address a user's login, for an hour.
    NewEmail,
}

/// An email that waits in the queue. Its token is issued only when it is sent.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum MailOrder {
    /// What anybody can ask for. The login may have no user.
    Token {
        /// As it was typed.
        login: String,
        /// What the token allows.
        kind: MailKind,
    },
    /// The verification of one pending sign-up.
    SignUp {
        /// In its normal form.
        login: String,
        /// Which of the login's sign-ups.
        id: SignUpId,
    },
    /// The verification of a user's new address.
    NewAddress {
        /// The new address.
        to: String,
        /// The id of the user's record.
        user: String,
        /// The session that has asked for it. Nothing is sent once that is revoked.
        session: u64,
    },
    /// An email without a token.
    Notice(Notice),
}

/// Which attempt at an order issues a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sending {
    /// The limits of the address apply.
    First,
    /// The order has passed those limits, and its earlier token may not have arrived.
    Repeated,
}

/// A token to send to a user.
pub struct Mail {
    /// The address, as a login is stored.
    pub to: String,
    /// What the token allows.
    pub kind: MailKind,
    /// The token.
    pub token: Secret,
    /// The digits that do what the token of a sign-in does.
    pub code: Option<Secret>,
}

/// A mail without a token, which tells a user about their ways to sign in.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Notice {
    /// The address, as a login is stored.
    pub to: String,
    /// What it says.
    pub kind: NoticeKind,
}

/// What a notice says.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum NoticeKind {
    /// The address is no longer its user's login.
    EmailChanged,
    /// A passkey was added to the account.
    PasskeyAdded,
    /// An identity at this provider was linked to the account.
    IdentityAdded(String),
    /// The account has no password to reset, and its user signs in through this provider.
    UseProvider(String),
}

impl MailOrder {
    /// The name of its kind for hooks and functions.
    pub fn kind_name(&self) -> &'static str {
        match self {
            MailOrder::Token { kind, .. } => kind.name(),
            MailOrder::SignUp { .. } => MailKind::Verify.name(),
            MailOrder::NewAddress { .. } => MailKind::NewEmail.name(),
            MailOrder::Notice(notice) => notice.kind.name(),
        }
    }

    /// The login or the address that it is for.
    pub fn recipient(&self) -> &str {
        match self {
            MailOrder::Token { login, .. } | MailOrder::SignUp { login, .. } => login,
            MailOrder::NewAddress { to, .. } | MailOrder::Notice(Notice { to, .. }) => to,
        }
    }

    /// Whether its recipient has a form that an email can be sent to. Any other text may be a misplaced password, and is
    /// not stored.
    pub fn is_deliverable(&self) -> bool {
        let login = normalize_login(self.recipient());
        self.recipient().len() <= 2 * ADDRESS_BYTES_MAX && is_one_recipient(&login)
    }
}

impl NoticeKind {
    /// Its name for hooks and functions.
    pub fn name(&self) -> &'static str {
        match self {
            NoticeKind::EmailChanged => "EMAIL_CHANGED",
            NoticeKind::PasskeyAdded => "PASSKEY_ADDED",
            NoticeKind::IdentityAdded(_) => "IDENTITY_ADDED",
            NoticeKind::UseProvider(_) => "USE_PROVIDER",
        }
    }
}

impl Notice {
    /// What a hook or a function gets of it.
    pub fn members(&self) -> Map<String, Value> {
        let mut members = vec![("to", self.to.as_str()), ("kind", self.kind.name()), ("token", "")];
        if let NoticeKind::IdentityAdded(provider) | NoticeKind::UseProvider(provider) = &self.kind {
            members.push(("provider", provider.as_str()));
        }
        members.into_iter().map(|(name, text)| (name.into(), text.into())).collect()
    }
}

impl MailKind {
    /// Its name for hooks and functions.
    pub fn name(self) -> &'static str {
        match self {
            MailKind::Verify => "VERIFY",
            MailKind::Reset => "RESET",
            MailKind::SignIn => "SIGN_IN",
            MailKind::NewEmail => "NEW_EMAIL",
        }
    }
}

impl Mail {
    /// What a hook or a function gets of it.
    pub fn members(&self) -> Map<String, Value> {
        let members = [("to", self.to.as_str()), ("kind", self.kind.name()), ("token", self.token.expose())];
        let code = self.code.as_ref().map(|code| ("code", code.expose()));
        members.into_iter().chain(code).map(|(name, text)| (name.into(), text.into())).collect()
    }
}

/// The address as a login, if it names exactly one mailbox.
///
/// # Errors
/// `BAD_USER_INPUT`, with nothing of the address.
pub(crate) fn check_address(address: &str) -> Result<String, ApiError> {
    let login = normalize_login(address);
    let is_mailbox = login.split_once('@').is_some_and(|(name, domain)| is_plain(name) && is_plain(domain));
    if is_mailbox && login.len() <= ADDRESS_BYTES_MAX && !address.contains(char::is_control) {
        return Ok(login);
    }
    let message = format!("email must be one address of at most {ADDRESS_BYTES_MAX} bytes, such as ada@example.com.");
    Err(ApiError::new(Code::BadUserInput, message))
}

/// Whether a mailer can read a login only as one recipient: a mailbox, or a plain word such as a phone number.
pub(super) fn is_one_recipient(login: &str) -> bool {
    is_plain(login) || check_address(login).is_ok()
}

fn is_plain(part: &str) -> bool {
    let is_special = |letter: char| letter == '@' || letter.is_whitespace() || letter.is_control();
    !part.is_empty() && !part.contains(|letter: char| is_special(letter) || SEPARATORS.contains(letter))
}
