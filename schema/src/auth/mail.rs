//! The mails that Vivarium hands to an application, and the addresses that they may go to.

use super::Secret;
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
    /// Tells an address that it is no longer its user's login.
    EmailChanged,
}

/// A token or a notice to send to a user.
pub struct Mail {
    /// The address, as a login is stored.
    pub to: String,
    /// What the token allows.
    pub kind: MailKind,
    /// The token. Empty in a notice.
    pub token: Secret,
    /// The digits that do what the token of a sign-in does.
    pub code: Option<Secret>,
}

impl MailKind {
    /// Its name for hooks and functions.
    pub fn name(self) -> &'static str {
        match self {
            MailKind::Verify => "VERIFY",
            MailKind::Reset => "RESET",
            MailKind::SignIn => "SIGN_IN",
            MailKind::NewEmail => "NEW_EMAIL",
            MailKind::EmailChanged => "EMAIL_CHANGED",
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
    let is_plain = |part: &str| {
        let is_special = |letter: char| letter == '@' || letter.is_whitespace() || SEPARATORS.contains(letter);
        !part.is_empty() && !part.contains(is_special)
    };
    let is_mailbox = login.split_once('@').is_some_and(|(name, domain)| is_plain(name) && is_plain(domain));
    if is_mailbox && login.len() <= ADDRESS_BYTES_MAX && !address.contains(char::is_control) {
        return Ok(login);
    }
    let message = format!("email must be one address of at most {ADDRESS_BYTES_MAX} bytes, such as ada@example.com.");
    Err(ApiError::new(Code::BadUserInput, message))
}
