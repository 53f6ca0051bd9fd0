//! A user's own ways to sign in: listing them, removing one, and a first password.
//!
//! Invariant: a user cannot remove the last one.

use super::Accounts;
use super::accounts::has_session_token;
use crate::auth::account::Account;
use crate::auth::{LinkedIdentity, Passkey, Secret};
use crate::catalog::{SignInMethod, SignInMethods};
use crate::database::transact::Attempt;
use crate::{ApiError, Code, Session, TransactionError};
use vivarium_storage::runtime::BoxFuture;

/// The ways into a caller's account. A caller without a session has none.
#[derive(Default)]
pub struct OwnMethods {
    /// The methods of the schema.
    pub allowed: SignInMethods,
    /// Whether it has a password.
    pub has_password: bool,
    /// Its identities at providers.
    pub identities: Vec<LinkedIdentity>,
    /// Its passkeys.
    pub passkeys: Vec<Passkey>,
}

impl<'f> Accounts<'f> {
    /// The caller's ways to sign in.
    ///
    /// # Errors
    /// `NOT_FOUND` if the schema has no `@account(login:)`; `UNAUTHENTICATED` for a session that has ended; node errors.
    pub fn methods(self, session: &'f Session) -> BoxFuture<'f, Result<OwnMethods, TransactionError>> {
        Box::pin(async move {
            let mut attempt = self.database.begin_read().await?;
            let allowed = attempt.require_logins()?;
            if !has_session_token(session) {
                return Ok(OwnMethods { allowed, ..OwnMethods::default() });
            }
            let (_, Account { state, .. }) = attempt.own_session(session).await?;
            let has_password = state.password.is_some();
            Ok(OwnMethods { allowed, has_password, identities: state.identities, passkeys: state.passkeys })
        })
    }

    /// Removes an identity or a passkey of the caller, and ends its other sessions, which may have come from that.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` or `FORBIDDEN` without a fresh session; `NOT_FOUND`; `PRECONDITION_FAILED` for the last way in.
    pub fn unlink(self, session: &'f Session, id: &'f str) -> BoxFuture<'f, Result<(), TransactionError>> {
        Box::pin(async move {
            self.database
                .transact(self.database.control_options(), |attempt| {
                    Box::pin(async move {
                        let (own, mut account) = attempt.fresh_session(session).await?;
                        if account.remove_link(&mut attempt.transaction, id)?.is_none() {
                            let message = "You have no identity or passkey with this id: /auth/methods lists them.";
                            return Err(ApiError::new(Code::NotFound, message).into());
                        }
                        if !attempt.has_way_in(&account) {
                            let message = "This is your last way to sign in: add another one first.";
                            return Err(ApiError::new(Code::PreconditionFailed, message).into());
                        }
                        account.end_sessions(&mut attempt.transaction, |session| session != own);
                        account.save(&mut attempt.transaction);
                        Ok(())
                    })
                })
                .await
        })
    }

    /// Gives a password to a user who has none.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` or `FORBIDDEN` without a fresh session; `NOT_FOUND` without the method; `BAD_USER_INPUT` if the
    /// user has one.
    pub fn set_first_password(
        self,
        session: &'f Session,
        hash: &'f Secret,
    ) -> BoxFuture<'f, Result<(), TransactionError>> {
        Box::pin(async move {
            self.database
                .transact(self.database.control_options(), |attempt| {
                    Box::pin(async move {
                        attempt.require_method(SignInMethod::Password)?;
                        let (_, mut account) = attempt.fresh_session(session).await?;
                        if account.state.password.is_some() {
                            let message = "You have a password already: send it as \"old\".";
                            return Err(ApiError::new(Code::BadUserInput, message).into());
                        }
                        account.set_password(hash);
                        account.save(&mut attempt.transaction);
                        Ok(())
                    })
                })
                .await
        })
    }
}

impl Attempt<'_> {
    pub(super) fn has_way_in(&self, account: &Account) -> bool {
        let is_set_up = |method: SignInMethod| match method {
            SignInMethod::Password => account.state.password.is_some(),
            SignInMethod::Code => !self.belongs_to_issuer(account),
            SignInMethod::Provider => !account.state.identities.is_empty(),
            SignInMethod::Passkey => !account.state.passkeys.is_empty(),
        };
        SignInMethod::ALL.into_iter().any(|method| self.has_method(method) && is_set_up(method))
    }
}
