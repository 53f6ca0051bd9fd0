//! Creating, listing, rotating and revoking API keys. The first key permanently turns on authentication for all
//! databases.
//!
//! A token that rotation has replaced cannot change keys (`FORBIDDEN`): it could otherwise outlive its grace period.

use crate::access::ADMIN;
use crate::auth::api_key::{ApiKey, KeyRing, RevokedKey, Verifiers};
use crate::auth::cells::CellKind;
use crate::auth::scram::Challenge;
use crate::auth::{self, Claim, Expiry, Installed, IssuedKey, KeyInfo, NewKey, Scope, Secret, Token, TokenKind};
use crate::database::registry;
use crate::database::transact::Attempt;
use crate::meta::{self, CLUSTER, Marker};
use crate::{ApiError, Code, Database, Session, TransactionError, commit};
use std::time::Duration;
use vivarium_consensus::Consistency;
use vivarium_storage::Space;
use vivarium_storage::runtime::BoxFuture;

/// The API keys that the admins of a database reach: its own, and those of the cluster.
#[derive(Clone, Copy)]
pub struct Keys<'f> {
    database: &'f Database,
}

impl<'f> Keys<'f> {
    /// Those of `database`.
    pub fn of(database: &'f Database) -> Keys<'f> {
        Keys { database }
    }

    /// The keys of a scope, by name.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` or `FORBIDDEN` unless the caller is an admin of `scope`; node errors.
    pub fn list(self, session: &'f Session, scope: Scope) -> BoxFuture<'f, Result<Vec<KeyInfo>, TransactionError>> {
        Box::pin(async move {
            let mut attempt = self.database.begin_admin_read(session, scope).await?;
            Ok(attempt.key_ring().await?.describe(&attempt.transaction)?)
        })
    }

    /// Creates a key.
    ///
    /// # Errors
    /// As [`Keys::list`]; `BAD_USER_INPUT`; `UNIQUE_VIOLATION` if the name is taken; `PRECONDITION_FAILED` during an
    /// upgrade, at the limit of keys, and for a first key that is not a cluster admin's.
    pub fn create(
        self,
        session: &'f Session,
        scope: Scope,
        new: NewKey,
    ) -> BoxFuture<'f, Result<IssuedKey, TransactionError>> {
        Box::pin(async move {
            let (token, _) = Token::generate(TokenKind::Key, self.database.node().runtime());
            let (verifiers, new, token) = (Verifiers::of(&new.name, &token), &new, &token);
            self.database
                .transact(self.database.control_options(), |attempt| {
                    Box::pin(async move {
                        attempt.require_admin(session, scope).await?;
                        attempt.refuse_rotated_token(session)?;
                        let key = ApiKey::new(attempt.owner, verifiers, new.clone(), attempt.now)?;
                        let ring = attempt.key_ring().await?;
                        if ring.named(&key.name).is_ok() {
                            let message = format!(
                                "A key named {} exists: rotate it, revoke it, or choose another name.",
                                key.name
                            );
                            return Err(ApiError::new(Code::UniqueViolation, message).into());
                        }
                        ring.check_room()?;
                        let first = attempt.add_key(&key, "key.create").await?;
                        Ok(IssuedKey { token: token.clone(), info: key.info(), first })
                    })
                })
                .await
        })
    }

    /// Gives a key a new token and restarts its lifetime. The old token stays valid for `grace`; zero also
    /// revokes the tokens of earlier rotations.
    ///
    /// # Errors
    /// As [`Keys::list`]; `NOT_FOUND`; `PRECONDITION_FAILED` at the limit of keys.
    pub fn rotate(
        self,
        session: &'f Session,
        scope: Scope,
        name: &'f str,
        grace: Duration,
    ) -> BoxFuture<'f, Result<IssuedKey, TransactionError>> {
        Box::pin(async move {
            let (token, _) = Token::generate(TokenKind::Key, self.database.node().runtime());
            let (verifiers, token) = (Verifiers::of(name, &token), &token);
            self.database
                .transact(self.database.control_options(), |attempt| {
                    Box::pin(async move {
                        attempt.require_admin(session, scope).await?;
                        attempt.refuse_rotated_token(session)?;
                        let ring = attempt.key_ring().await?;
                        if grace.is_zero() {
                            ring.revoke(&mut attempt.transaction, name, attempt.now);
                        } else {
                            ring.check_room()?;
                        }
                        let key = ring.named(name)?.rotate(&mut attempt.transaction, verifiers, grace, attempt.now);
                        attempt.audit("key.rotate", name)?;
                        Ok(IssuedKey { token: token.clone(), info: key.info(), first: false })
                    })
                })
                .await
        })
    }

    /// Revokes a key, with its rotated tokens.
    ///
    /// # Errors
    /// As [`Keys::list`]; `NOT_FOUND`; `PRECONDITION_FAILED` for a cluster admin key that outlives all others.
    pub fn revoke(
        self,
        session: &'f Session,
        scope: Scope,
        name: &'f str,
    ) -> BoxFuture<'f, Result<(), TransactionError>> {
        Box::pin(async move {
            self.database
                .transact(self.database.control_options(), |attempt| {
                    Box::pin(async move {
                        attempt.require_admin(session, scope).await?;
                        attempt.refuse_rotated_token(session)?;
                        let (ring, now) = (attempt.key_ring().await?, attempt.now);
                        ring.check_revocable(name, now)?;
                        ring.revoke(&mut attempt.transaction, name, now);
                        attempt.audit("key.revoke", name)?;
                        Ok(())
                    })
                })
                .await
        })
    }

    /// The challenge for a client to prove that it has the token of the database or cluster key `name`.
    ///
    /// # Errors
    /// Node errors.
    pub fn challenge(
        self,
        name: &'f str,
        consistency: Consistency,
    ) -> BoxFuture<'f, Result<Challenge, TransactionError>> {
        Box::pin(async move {
            let mut transaction =
                commit::begin(self.database.node(), consistency, self.database.default_deadline()).await?;
            transaction.read_only();
            let mut keys = KeyRing::read(&mut transaction, self.database.id()).await?.0;
            keys.extend(KeyRing::read(&mut transaction, CLUSTER).await?.0);
            let now = self.database.node().runtime().now_micros();
            keys.retain(|key| key.name == name && !key.has_expired(now));
            Ok(Challenge::of(name, &keys))
        })
    }

    /// See [`crate::Databases::install_key`].
    pub(crate) async fn install(self, name: &str, secret: &Secret) -> Result<Installed, TransactionError> {
        let unsuitable =
            || ApiError::new(Code::BadUserInput, "This token cannot be an admin key: use a new vivk_ token.");
        let token =
            Token::parse(secret.expose()).filter(|token| token.kind == TokenKind::Key).ok_or_else(unsuitable)?;
        self.database
            .transact(self.database.control_options(), |attempt| {
                Box::pin(async move {
                    attempt.require_admin(&Session::admin(), Scope::Cluster).await?;
                    let ring = attempt.key_ring().await?;
                    let revoked: Option<RevokedKey> =
                        meta::get(&mut attempt.transaction, &CellKind::RevokedKey.key(CLUSTER, &token.digest.0))?;
                    match ring.0.iter().find(|key| key.digest == token.digest) {
                        Some(key) if !key.is_cluster_admin() => return Err(unsuitable().into()),
                        Some(key) if key.is_current(attempt.now) => return Ok(Installed::Unchanged),
                        None if revoked.is_none() => {}
                        _ => return Ok(Installed::Revoked),
                    }
                    let new = NewKey { name: name.to_owned(), roles: [ADMIN.to_owned()].into(), expiry: Expiry::Never };
                    let key = ApiKey::new(CLUSTER, Verifiers::of(name, secret), new, attempt.now)?;
                    ring.revoke(&mut attempt.transaction, name, attempt.now);
                    attempt.add_key(&key, "key.install").await?;
                    Ok(Installed::Created)
                })
            })
            .await
    }
}

impl Attempt<'_> {
    async fn key_ring(&mut self) -> Result<KeyRing, TransactionError> {
        Ok(KeyRing::read(&mut self.transaction, self.owner).await?)
    }

    fn refuse_rotated_token(&mut self, session: &Session) -> Result<(), TransactionError> {
        let Claim::Token(token) = &session.claim else { return Ok(()) };
        for owner in [CLUSTER, self.database.id()] {
            let key: Option<ApiKey> = meta::get(&mut self.transaction, &CellKind::ApiKey.key(owner, &token.digest.0))?;
            if key.is_some_and(|key| key.rotated) {
                let message = "The old token of a rotated key cannot create, rotate or revoke keys: use the new token.";
                return Err(ApiError::new(Code::Forbidden, message).into());
            }
        }
        Ok(())
    }

    /// Writes a new key. Returns whether it is the first.
    async fn add_key(&mut self, key: &ApiKey, action: &str) -> Result<bool, TransactionError> {
        let (node, transaction) = (self.database.node(), &mut self.transaction);
        transaction.depend_on(Space::Meta, &Marker::Closed.key());
        let first = !Marker::Closed.is_set(transaction);
        if key.is_cluster_admin() {
            // Not only with the first key: after a restore of another database alone, `main` has no cursor key.
            for database in registry::all(transaction).await?.iter().filter(|database| !database.purging) {
                auth::create_cursor_key(transaction, database.id, node.runtime())?;
            }
        } else if first {
            let message = "The first key turns authentication on for all databases, so it must be a cluster admin key: run `vivarium key \
                           create admin --role admin` first.";
            return Err(ApiError::new(Code::PreconditionFailed, message).into());
        }
        if first {
            Marker::Closed.touch(transaction);
        }
        key.save(transaction);
        let roles = Vec::from_iter(key.roles.iter().map(String::as_str)).join(", ");
        self.audit(action, &format!("{} ({roles})", key.name))?;
        Ok(first)
    }
}
