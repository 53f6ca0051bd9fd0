//! Authentication: credentials, kept in the replicated store and checked in an operation's own snapshot.
//!
//! Everything here works within a given transaction; `database/` begins, retries and commits them. Times are
//! microseconds since 1970, by the local clock.

pub(crate) mod account;
pub(crate) mod activity;
pub(crate) mod api_key;
pub(crate) mod audit;
mod authenticator;
pub(crate) mod cells;
mod cluster;
pub(crate) mod credential;
pub(crate) mod file_token;
mod flow;
pub(crate) mod garbage;
mod identity;
pub(crate) mod links;
mod mail;
mod password_hash;
pub(crate) mod pending_sign_ups;
pub mod scram;
mod session;
pub(crate) mod session_cutoff;
pub(crate) mod sign_in_mails;
pub(crate) mod time;
mod token;
pub(crate) mod unproved;
pub(crate) mod user;

pub use crate::login::normalize_login;
pub use account::{Entered, SignedIn, SignedUp, StoredPassword};
pub use api_key::{Expiry, Installed, IssuedKey, KeyInfo, NewKey, ROTATION_GRACE, check_key_name};
pub use audit::{AuditEntry, AuditReport};
pub(crate) use authenticator::Authenticator;
pub(crate) use cluster::create_cursor_key;
pub use cluster::cursor_key;
pub use file_token::FileCredential;
pub use flow::{Flow, FlowPurpose};
pub use identity::{
    Identity, Refusal, Scope, backup_only, invalid_proof, invalid_token, single_purpose, wrong_password,
};
pub use links::{LinkedIdentity, Passkey, ProvedIdentity};
pub(crate) use mail::check_address;
pub use mail::{Mail, MailKind, MailOrder, Notice, NoticeKind, Sending};
pub use password_hash::{check_password_hash, is_bcrypt};
pub(crate) use session::Claim;
pub use session::{Jwt, Origin, Session, ViewAs};
pub use token::{Digest, Secret, Token, TokenKind};
pub use user::UserInfo;
