//! Sign-in, refresh, sign-out and password changes. The server hashes and compares passwords between two calls, so the
//! second call checks that the hash is still the stored one.

use super::Announcing;
use crate::auth::account::{Account, FRESH_MINUTES, SessionToken};
use crate::auth::{
    Claim, Secret, SignedIn, StoredPassword, Token, TokenKind, credential, invalid_token, wrong_password,
};
use crate::catalog::{SignInMethod, SignInMethods};
use crate::database::transact::Attempt;
use crate::{ApiError, Code, Database, GlobalId, Session, TransactionError};
use vivarium_storage::MetaKind;
use vivarium_storage::runtime::BoxFuture;

/// The accounts of a database, as their owners use them.
#[derive(Clone, Copy)]
pub struct Accounts<'f> {
    pub(super) database: &'f Database,
    pub(super) announcing: Announcing,
}

impl<'f> Accounts<'f> {
    /// Those of `database`.
    pub fn of(database: &'f Database) -> Accounts<'f> {
        Accounts { database, announcing: Announcing::Nothing }
    }

    /// The password hash of a login, if there is such a user and it has a password.
    ///
    /// # Errors
    /// `NOT_FOUND` if the schema has no `@account(login:)`; node errors.
    pub fn password_of_login(self, login: &'f str) -> BoxFuture<'f, Result<Option<StoredPassword>, TransactionError>> {
        Box::pin(async move {
            let mut attempt = self.database.begin_read().await?;
            attempt.require_method(SignInMethod::Password)?;
            Ok(attempt.account_by_login(login).await?.and_then(Account::stored_password))
        })
    }

    /// The password hash of a signed-in user.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` without a valid session token; node errors.
    pub fn password_of_session(
        self,
        session: &'f Session,
    ) -> BoxFuture<'f, Result<Option<StoredPassword>, TransactionError>> {
        Box::pin(async move { Ok(self.database.begin_read().await?.own_session(session).await?.1.stored_password()) })
    }

    /// Starts a session, after the server has verified the password.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` if the password has changed; `FORBIDDEN` if the user is blocked or unverified; node errors.
    pub fn sign_in(self, matched: &'f StoredPassword) -> BoxFuture<'f, Result<SignedIn, TransactionError>> {
        Box::pin(async move {
            self.database
                .transact(self.database.control_options(), |attempt| {
                    Box::pin(async move {
                        attempt.require_method(SignInMethod::Password)?;
                        let account = attempt.account_by_id(matched.user).await?;
                        let account =
                            account.filter(|account| account.has_password(matched)).ok_or_else(wrong_password)?;
                        attempt.admit(account)
                    })
                })
                .await
        })
    }

    /// Replaces an imported hash by one of the same password. It does nothing if the hash has changed meanwhile.
    ///
    /// # Errors
    /// As [`Accounts::password_of_login`].
    pub fn replace_hash(
        self,
        matched: &'f StoredPassword,
        new_hash: &'f Secret,
    ) -> BoxFuture<'f, Result<(), TransactionError>> {
        Box::pin(async move {
            self.database
                .transact(self.database.control_options(), |attempt| {
                    Box::pin(async move {
                        let account = attempt.account_by_id(matched.user).await?;
                        if let Some(mut account) = account.filter(|account| account.has_password(matched)) {
                            // The password is the same, so its user's mailed tokens stay valid.
                            account.state.password = Some(new_hash.expose().to_owned());
                            account.save(&mut attempt.transaction);
                        }
                        Ok(())
                    })
                })
                .await
        })
    }

    /// Replaces a session's token. The old one works for another 30 seconds, and a refresh of it then gives the current
    /// one. Any later use of it ends the session.
    ///
    /// # Errors
    /// As [`Accounts::password_of_session`]; `DISK_FULL` while a disk is exhausted, and the token then stays valid.
    pub fn refresh(self, token: &'f Secret) -> BoxFuture<'f, Result<SignedIn, TransactionError>> {
        Box::pin(async move {
            let session = &Session::token(Token::parse(token.expose()).ok_or_else(needs_session)?);
            self.database
                .transact(self.database.control_options(), |attempt| {
                    Box::pin(async move {
                        let (id, mut account) = attempt.own_session(session).await?;
                        attempt.transaction.check_room_for(MetaKind::Credential)?;
                        account.refresh_session(&mut attempt.transaction, (id, token), self.database.node().runtime())
                    })
                })
                .await
        })
    }

    /// Ends a session. With a JWT, invalidates all tokens that its subject was issued so far.
    ///
    /// # Errors
    /// As [`Accounts::password_of_session`].
    pub fn sign_out(self, session: &'f Session) -> BoxFuture<'f, Result<(), TransactionError>> {
        Box::pin(async move {
            self.database
                .transact(self.database.control_options(), |attempt| {
                    Box::pin(async move {
                        if let Claim::Jwt(jwt) = &session.claim {
                            attempt.identify(session).await?;
                            // The issuer's clock may be ahead.
                            let time = attempt.now.max(jwt.issued_at.unwrap_or(0));
                            return Ok(credential::sign_out_subject(
                                &mut attempt.transaction,
                                self.database.id(),
                                &jwt.subject,
                                time,
                            )?);
                        }
                        let (own, mut account) = attempt.own_session(session).await?;
                        account.end_sessions(&mut attempt.transaction, |id| id == own);
                        account.save(&mut attempt.transaction);
                        Ok(())
                    })
                })
                .await?;
            if matches!(session.claim, Claim::Jwt(_)) {
                credential::outwait_sign_out().await;
            }
            Ok(())
        })
    }

    /// Sets the password, after the server has verified the old one. Ends the user's other sessions.
    ///
    /// # Errors
    /// As [`Accounts::password_of_session`]; `UNAUTHENTICATED` if the password has changed meanwhile.
    pub fn change_password(
        self,
        session: &'f Session,
        old: &'f StoredPassword,
        new_hash: &'f Secret,
    ) -> BoxFuture<'f, Result<(), TransactionError>> {
        Box::pin(async move {
            self.database
                .transact(self.database.control_options(), |attempt| {
                    Box::pin(async move {
                        let (own, mut account) = attempt.own_session(session).await?;
                        attempt.require_method(SignInMethod::Password)?;
                        if !account.has_password(old) {
                            return Err(wrong_password().into());
                        }
                        account.set_password(new_hash);
                        account.end_sessions(&mut attempt.transaction, |id| id != own);
                        account.save(&mut attempt.transaction);
                        Ok(())
                    })
                })
                .await
        })
    }
}

impl Attempt<'_> {
    /// The schema's methods, if its users have logins.
    pub(super) fn require_logins(&mut self) -> Result<SignInMethods, ApiError> {
        let message = "This database has no password sign-in: its schema needs a collection with @account(login:).";
        self.directory().0.methods().ok_or_else(|| ApiError::new(Code::NotFound, message))
    }

    pub(super) fn require_method(&mut self, method: SignInMethod) -> Result<(), ApiError> {
        if self.has_method(method) {
            return Ok(());
        }
        if method == SignInMethod::Password {
            self.require_logins()?;
        }
        let message = format!("This way to sign in is off: the schema needs {} in @account(methods:).", method.name());
        Err(ApiError::new(Code::NotFound, message))
    }

    pub(super) fn has_method(&self, method: SignInMethod) -> bool {
        self.catalog.account.is_some_and(|account| account.login.is_some() && account.methods.has(method))
    }

    pub(super) async fn account_by_login(&mut self, login: &str) -> Result<Option<Account>, TransactionError> {
        self.require_logins()?;
        let (directory, transaction) = self.directory();
        Ok(directory.by_login(transaction, login).await?.map(|user| Account::of(transaction, user)).transpose()?)
    }

    pub(super) async fn account_by_id(&mut self, id: GlobalId) -> Result<Option<Account>, TransactionError> {
        self.require_logins()?;
        let (directory, transaction) = self.directory();
        Ok(directory.by_id(transaction, id).await?.map(|user| Account::of(transaction, user)).transpose()?)
    }

    /// As [`Attempt::start_session`], unless the user is blocked or unverified.
    pub(super) fn admit(&mut self, account: Account) -> Result<SignedIn, TransactionError> {
        refuse_blocked(&account)?;
        if account.user.verified(&self.catalog) == Some(false) {
            let message = "This email address is not verified yet: follow the link in the email, or request a new one.";
            return Err(ApiError::new(Code::Forbidden, message).into());
        }
        self.start_session(account)
    }

    /// As [`Attempt::own_session`], for a change of the ways into the account, which a stolen token must not make.
    pub(super) async fn fresh_session(&mut self, session: &Session) -> Result<(u64, Account), TransactionError> {
        let (id, account) = self.own_session(session).await?;
        if !account.is_fresh(id, self.now) {
            let message = format!("This needs a sign-in within the last {FRESH_MINUTES} minutes: sign in again.");
            return Err(ApiError::new(Code::Forbidden, message).with("reason", "SESSION_NOT_FRESH").into());
        }
        Ok((id, account))
    }

    /// Adds a session to an account, and saves the account.
    pub(super) fn start_session(&mut self, mut account: Account) -> Result<SignedIn, TransactionError> {
        let signed_in = account.start_session(&mut self.transaction, self.database.node().runtime())?;
        account.save(&mut self.transaction);
        Ok(signed_in)
    }

    /// The id of the caller's session, and its account.
    pub(super) async fn own_session(&mut self, session: &Session) -> Result<(u64, Account), TransactionError> {
        self.identify(session).await?;
        let Claim::Token(Token { kind: TokenKind::Session, digest }) = session.claim else {
            return Err(needs_session().into());
        };
        let found = SessionToken::resolve(&mut self.transaction, self.database.id(), digest).await?;
        Ok(found.map(|(token, account)| (token.session, account)).ok_or_else(invalid_token)?)
    }
}

pub(super) fn refuse_blocked(account: &Account) -> Result<(), ApiError> {
    if account.state.blocked {
        return Err(ApiError::new(Code::Forbidden, "This account is blocked: contact the administrator."));
    }
    Ok(())
}

/// Whether a caller claims to be a user with a session.
pub(super) fn has_session_token(session: &Session) -> bool {
    matches!(session.claim, Claim::Token(Token { kind: TokenKind::Session, .. }))
}

fn needs_session() -> ApiError {
    ApiError::new(Code::Unauthenticated, "This needs a session token: sign in first.")
}
