//! What a file token holds: a reference to a credential, sealed with the database's cursor key.
//!
//! Invariant: a token has no rights of its own. It becomes a session that is authenticated like any other.

use super::account::{Account, SessionToken};
use super::time::{DAY, HOUR};
use super::{Claim, Digest, Jwt, Secret, Session, Token, TokenKind, invalid_token};
use crate::access::Claims;
use crate::{ApiError, Code, TransactionError};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;
use vivarium_consensus::{Error, Transaction};
use vivarium_storage::DatabaseId;
use vivarium_storage::cipher::{DataKey, Sealed};

const PURPOSE: &[u8] = b"file token";
/// Within one such period a credential gets the same token, so that a browser finds its URLs in its cache.
const PERIOD: u64 = 12 * HOUR;

#[derive(Serialize, Deserialize)]
pub(crate) struct Grant {
    pub(crate) expires_at: u64,
    holder: Holder,
}

#[derive(Serialize, Deserialize)]
enum Holder {
    /// By its id, which outlasts the refreshes of its token.
    Session {
        user: String,
        id: u64,
    },
    Key(Digest),
    /// The text of a JWT, which the server verifies again for each download.
    Bearer(String),
    /// The contents of a JWT, for callers within the process.
    Jwt {
        digest: Digest,
        subject: String,
        roles: BTreeSet<String>,
        claims: Claims,
        issued_at: Option<u64>,
        expires_at: u64,
    },
}

/// What a file token stands for. It has yet to be authenticated.
pub enum FileCredential {
    /// A session, or a key.
    Session(Session),
    /// The text of a JWT, which must pass the current settings and keys of its issuer.
    Jwt(Secret),
}

impl Grant {
    /// For a session that has been authenticated in this transaction. `jwt_text` is the text of its JWT, if it has one.
    pub(crate) async fn of(
        session: &Session,
        jwt_text: Option<&Secret>,
        transaction: &mut Transaction,
        database: DatabaseId,
        now: u64,
    ) -> Result<Grant, TransactionError> {
        let mut expires_at = now - now % PERIOD + DAY;
        let holder = match &session.claim {
            Claim::Token(Token { kind: TokenKind::Key, digest }) => Holder::Key(*digest),
            Claim::Token(token) => {
                let resolved = SessionToken::resolve(transaction, database, token.digest).await?;
                let (token, account) = resolved.ok_or_else(invalid_token)?;
                Holder::Session { user: account.user.id.to_string(), id: token.session }
            }
            Claim::Jwt(jwt) => {
                expires_at = expires_at.min(jwt.expires_at);
                match jwt_text {
                    Some(text) => Holder::Bearer(text.expose().to_owned()),
                    None => Holder::Jwt {
                        digest: jwt.digest,
                        subject: jwt.subject.clone(),
                        roles: jwt.roles.clone(),
                        claims: Claims::clone(&jwt.claims),
                        issued_at: jwt.issued_at,
                        expires_at: jwt.expires_at,
                    },
                }
            }
            Claim::Assumed(_) | Claim::Anonymous(_) | Claim::Development(_) => {
                let message =
                    "A file token stands for a session, a key or a JWT: send one as Authorization: Bearer TOKEN.";
                return Err(ApiError::new(Code::Unauthenticated, message).into());
            }
        };
        Ok(Grant { expires_at, holder })
    }

    pub(crate) fn seal(&self, cursor_key: [u8; 32]) -> Secret {
        let plain = serde_json::to_vec(self).expect("a grant is JSON");
        let sealed = DataKey::derived(cursor_key, PURPOSE).seal_repeatably(&plain);
        Secret::new(BASE64_URL_SAFE_NO_PAD.encode(sealed))
    }

    pub(crate) fn open(token: &str, cursor_key: [u8; 32]) -> Option<Grant> {
        let sealed = BASE64_URL_SAFE_NO_PAD.decode(token).ok()?;
        let plain = Sealed::value(&sealed)?.open_value(&DataKey::derived(cursor_key, PURPOSE), &[]).ok()?;
        serde_json::from_slice(&plain).ok()
    }

    /// `None` if it stands for a session that has ended.
    pub(crate) async fn into_credential(
        self,
        transaction: &mut Transaction,
        database: DatabaseId,
    ) -> Result<Option<FileCredential>, Error> {
        let session = match self.holder {
            Holder::Bearer(text) => return Ok(Some(FileCredential::Jwt(Secret::new(text)))),
            Holder::Key(digest) => Some(Session::token(Token { kind: TokenKind::Key, digest })),
            Holder::Session { user, id } => {
                let account = Account::by_id(transaction, database, &user).await?;
                let digest = account.and_then(|account| account.session_digest(id));
                digest.map(|digest| Session::token(Token { kind: TokenKind::Session, digest }).established())
            }
            Holder::Jwt { digest, subject, roles, claims, issued_at, expires_at } => {
                let claims = Arc::new(claims);
                Some(Session::jwt(Arc::new(Jwt { digest, subject, roles, claims, issued_at, expires_at })))
            }
        };
        Ok(session.map(FileCredential::Session))
    }
}
