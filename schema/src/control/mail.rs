//! Sign-up, and the mailed tokens that prove ownership of an address.
//!
//! Verification starts no session, because a stranger may have registered the address and chosen its password. The
//! owner then gets in only by a reset, which replaces that password and ends all sessions.

use super::Accounts;
use crate::auth::account::Account;
use crate::auth::{Mail, MailKind, Secret, SignedIn, SignedUp, Token, normalize_login};
use crate::database::account_record::new_user;
use crate::database::request::execution::Execution;
use crate::database::transact::Attempt;
use crate::{ApiError, Code, GlobalId, TransactionError};
use vivarium_storage::Space;
use vivarium_storage::runtime::BoxFuture;

/// The longest mail address.
const LOGIN_BYTES_MAX: usize = 254;

impl<'f> Accounts<'f> {
    /// Creates a user with a password, under the schema's CREATE rules. `data_json` holds the record's other fields.
    ///
    /// # Errors
    /// `NOT_FOUND` if the schema has no `@account(login:)`; `UNIQUE_VIOLATION` for a taken login, unless the schema
    /// verifies logins; those of creating a record.
    pub fn sign_up(
        self,
        login: &'f str,
        hash: &'f Secret,
        data_json: Option<&'f str>,
    ) -> BoxFuture<'f, Result<SignedUp, TransactionError>> {
        Box::pin(async move {
            let normalized = &normalize_login(login);
            if !(1..=LOGIN_BYTES_MAX).contains(&normalized.len()) || normalized.contains(char::is_control) {
                let message = format!("A login has 1 to {LOGIN_BYTES_MAX} bytes and no control characters.");
                return Err(ApiError::new(Code::BadUserInput, message).into());
            }
            self.database
                .transact(self.database.control_options(), |attempt| {
                    Box::pin(async move {
                        let signed_up = match attempt.account_by_login(login).await? {
                            None => {
                                let mut account = attempt.create_user(normalized, data_json).await?;
                                account.set_password(hash);
                                attempt.welcome(account)?
                            }
                            Some(account) => {
                                // Dry-run the sign-up as if the login were free, so that its errors reveal nothing about the login.
                                let stored = account.user.login(&attempt.catalog).unwrap_or(normalized);
                                self.rehearse_sign_up((normalized, stored), data_json).await?;
                                attempt.offer_reset(account)?
                            }
                        };
                        Ok(signed_up)
                    })
                })
                .await
        })
    }

    /// Issues a token to mail to a user. `None` if there is nothing to send, which the client must not learn.
    ///
    /// # Errors
    /// `NOT_FOUND` if the schema has no `@account(login:)`; node errors.
    pub fn request_mail(self, login: &'f str, kind: MailKind) -> BoxFuture<'f, Result<Option<Mail>, TransactionError>> {
        Box::pin(async move {
            self.database
                .transact(self.database.control_options(), |attempt| {
                    Box::pin(async move {
                        Ok(attempt
                            .account_by_login(login)
                            .await?
                            .and_then(|mut account| attempt.issue_mail(&mut account, kind)))
                    })
                })
                .await
        })
    }

    /// Marks a login as verified.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` for a token that is unknown, used, expired, of another kind or for an earlier address; as
    /// [`Accounts::request_mail`].
    pub fn verify_login(self, token: Token) -> BoxFuture<'f, Result<GlobalId, TransactionError>> {
        Box::pin(async move {
            // Marking the login enlarges the record, but a full database must not lock its users out.
            self.database
                .transact(self.database.control_options().without_quota(), |attempt| {
                    Box::pin(async move {
                        let account = attempt.redeem(token, MailKind::Verify).await?;
                        account.save(&mut attempt.transaction);
                        Ok(account.user.id)
                    })
                })
                .await
        })
    }

    /// Sets the password, marks the login as verified, and replaces all of the user's sessions by a new one.
    ///
    /// # Errors
    /// As [`Accounts::verify_login`].
    pub fn reset_password(
        self,
        token: Token,
        new_hash: &'f Secret,
    ) -> BoxFuture<'f, Result<SignedIn, TransactionError>> {
        Box::pin(async move {
            // Marking the login enlarges the record, but a full database must not lock its users out.
            self.database
                .transact(self.database.control_options().without_quota(), |attempt| {
                    Box::pin(async move {
                        let mut account = attempt.redeem(token, MailKind::Reset).await?;
                        account.set_password(new_hash);
                        account.end_sessions(&mut attempt.transaction, |_| true);
                        let signed_in = attempt.start_session(account)?;
                        Ok(signed_in)
                    })
                })
                .await
        })
    }

    /// Fails if a sign-up would fail even if the login were free, which is taken in the spelling `stored`. Writes
    /// nothing.
    async fn rehearse_sign_up(
        self,
        (login, stored): (&str, &str),
        data_json: Option<&str>,
    ) -> Result<(), TransactionError> {
        self.database
            .transact(self.database.control_options().nested().dry_run(), |attempt| {
                Box::pin(async move {
                    for entry in
                        [login, stored].map(|login| attempt.directory().0.login_entry(login)).into_iter().flatten()
                    {
                        attempt.transaction.delete(Space::Index, entry);
                    }
                    attempt.create_user(login, data_json).await.map(drop)
                })
            })
            .await
    }
}

impl Attempt<'_> {
    async fn create_user(&mut self, login: &str, data_json: Option<&str>) -> Result<Account, TransactionError> {
        let document = self.database.create_account(&mut self.transaction, login, data_json).await?;
        let collection = self.catalog.account.expect("a user was created").collection;
        let deleted = || ApiError::new(Code::BadUserInput, "The data of a sign-up must not delete the new user.");
        let account = self.account_by_id(GlobalId { collection, document }).await?.ok_or_else(deleted)?;
        if !self.catalog.logic.triggers.is_empty() {
            let (database, principal) = (self.database, new_user(document));
            let user = database.user_record(&self.catalog, &principal, &mut self.transaction).await?;
            let caller = database.authorize_principal(self.schema.clone(), principal, user.as_ref());
            self.execution = Some(Box::new(Execution::new(database, caller, database.default_deadline())));
        }
        Ok(account)
    }

    /// Completes the sign-up of a new user.
    fn welcome(&mut self, mut account: Account) -> Result<SignedUp, TransactionError> {
        if account.user.verified(&self.catalog).is_none() {
            return self.start_session(account).map(SignedUp::SignedIn);
        }
        account.save(&mut self.transaction);
        Ok(SignedUp::Pending(self.issue_mail(&mut account, MailKind::Verify)))
    }

    /// Completes a sign-up with a taken login.
    fn offer_reset(&mut self, mut account: Account) -> Result<SignedUp, ApiError> {
        if account.user.verified(&self.catalog).is_none() {
            return Err(ApiError::new(Code::UniqueViolation, "This address has an account already: sign in instead."));
        }
        // Saved even without a mail, so that the response waits for a commit, as it does for a new login.
        account.save(&mut self.transaction);
        // The owner must not confirm the earlier sign-up's password by following the wrong mail.
        account.invalidate_mails(MailKind::Verify);
        Ok(SignedUp::Pending(self.issue_mail(&mut account, MailKind::Reset)))
    }

    /// Issues a token and saves the account, if the user may have one of this kind.
    fn issue_mail(&mut self, account: &mut Account, kind: MailKind) -> Option<Mail> {
        let Account { user, state } = &*account;
        let applies = match kind {
            MailKind::Verify => user.verified(&self.catalog) == Some(false),
            // A first password would let the user of an outside issuer bypass that issuer's second factor.
            MailKind::Reset => state.password.is_some() || user.subject(&self.catalog).is_none(),
        };
        let to = user.login(&self.catalog).filter(|_| applies && !state.blocked)?.to_owned();
        let mail = account.issue_mail(&mut self.transaction, to, kind, self.database.node().runtime())?;
        account.save(&mut self.transaction);
        Some(mail)
    }

    /// Consumes a token, which proves the address. The caller saves the account.
    async fn redeem(&mut self, token: Token, kind: MailKind) -> Result<Account, TransactionError> {
        self.require_passwords()?;
        let now = self.now;
        let (directory, transaction) = self.directory();
        let accepts = |account: &Account| {
            let sent_to = account.mail(token.digest, now).filter(|mail| mail.kind == kind).map(|mail| &*mail.to);
            directory.covers(account.user.id)
                && !account.state.blocked
                && sent_to.is_some()
                && sent_to == account.user.login(directory.catalog)
        };
        let mut account = Account::by_mail(transaction, directory.database, token.digest)
            .await?
            .filter(accepts)
            .ok_or_else(|| ApiError::new(Code::Unauthenticated, "This token is not valid: request a new mail."))?;
        account.invalidate_mails(kind);
        if account.user.verified(&self.catalog) == Some(false) {
            self.database.mark_verified(&mut self.transaction, account.user.id.document).await?;
        }
        Ok(account)
    }
}
