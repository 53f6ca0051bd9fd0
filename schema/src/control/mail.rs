//! Sign-up, and the mailed tokens that prove ownership of an address.
//!
//! Verification starts no session, because a stranger may have registered the address and chosen its password. The
//! owner then gets in by another proof, which evicts the stranger: see `proof.rs`. Where there are other ways in,
//! verification needs the password too.

use super::Accounts;
use super::proof::Proof;
use crate::auth::account::Account;
use crate::auth::unproved::Unproved;
use crate::auth::{Mail, MailKind, Secret, SignedIn, SignedUp, StoredPassword, Token, normalize_login, wrong_password};
use crate::catalog::SignInMethod;
use crate::database::account_record::new_user;
use crate::database::request::execution::Execution;
use crate::database::sign_up_data::given_fields;
use crate::database::transact::Attempt;
use crate::{ApiError, Code, GlobalId, TransactionError};
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::{DocumentId, Space};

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
                        attempt.require_method(SignInMethod::Password)?;
                        let signed_up = match attempt.account_by_login(login).await? {
                            None => {
                                let mut account = attempt.create_user(normalized, data_json).await?;
                                account.set_password(hash);
                                let written = given_fields(&attempt.catalog, data_json);
                                account.state.unproved = Some(Unproved::SignUp(written));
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
    /// `NOT_FOUND` if the schema has no `@account(login:)`, or no codes for `SignIn`; node errors.
    pub fn request_mail(self, login: &'f str, kind: MailKind) -> BoxFuture<'f, Result<Option<Mail>, TransactionError>> {
        if kind == MailKind::SignIn {
            return Box::pin(self.request_code(login));
        }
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

    /// Marks a login as verified, in a schema whose only method is the password.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` for a token that is unknown, used, expired, of another kind or for an earlier address;
    /// `BAD_USER_INPUT` in any other schema; as [`Accounts::request_mail`].
    pub fn verify_login(self, token: Token) -> BoxFuture<'f, Result<GlobalId, TransactionError>> {
        Box::pin(self.verify(token, None))
    }

    /// The password hash of the user whom a token would verify.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` as for [`Accounts::verify_login`]; node errors.
    pub fn password_of_mail(self, token: Token) -> BoxFuture<'f, Result<Option<StoredPassword>, TransactionError>> {
        Box::pin(async move {
            Ok(self.database.begin_read().await?.redeem(token, MailKind::Verify).await?.stored_password())
        })
    }

    /// As [`Accounts::verify_login`] in any schema, after the server has verified the password.
    ///
    /// # Errors
    /// The same; `UNAUTHENTICATED` if the password has changed.
    pub fn verify_login_with_password(
        self,
        token: Token,
        matched: &'f StoredPassword,
    ) -> BoxFuture<'f, Result<GlobalId, TransactionError>> {
        Box::pin(self.verify(token, Some(matched)))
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
        self.reset_password_with_data(token, new_hash, None)
    }

    /// As [`Accounts::reset_password`]. If the login had only an unproved sign-up, `data_json` replaces that sign-up's data.
    ///
    /// # Errors
    /// The same; those of creating a record.
    pub fn reset_password_with_data(
        self,
        token: Token,
        new_hash: &'f Secret,
        data_json: Option<&'f str>,
    ) -> BoxFuture<'f, Result<SignedIn, TransactionError>> {
        Box::pin(async move {
            // Marking the login enlarges the record, but a full database must not lock its users out.
            self.database
                .transact(self.database.control_options().without_quota(), |attempt| {
                    Box::pin(async move {
                        let holder = attempt.redeem(token, MailKind::Reset).await?;
                        let mut account = attempt.prove_address(holder, Proof::Mailbox { data_json }).await?.account;
                        account.set_password(new_hash);
                        account.end_sessions(&mut attempt.transaction, |_| true);
                        let signed_in = attempt.start_session(account)?;
                        Ok(signed_in)
                    })
                })
                .await
        })
    }

    async fn verify(self, token: Token, matched: Option<&StoredPassword>) -> Result<GlobalId, TransactionError> {
        // Marking the login enlarges the record, but a full database must not lock its users out.
        self.database
            .transact(self.database.control_options().without_quota(), |attempt| {
                Box::pin(async move {
                    // One click would confirm a stranger's password, and the owner would later join that account.
                    if matched.is_none() && !attempt.require_logins()?.is_default() {
                        let message = "This database has several ways to sign in: send \"password\" with the token.";
                        return Err(ApiError::new(Code::BadUserInput, message).into());
                    }
                    let mut account = attempt.redeem(token, MailKind::Verify).await?;
                    if matched.is_some_and(|matched| !account.has_password(matched)) {
                        return Err(wrong_password().into());
                    }
                    if account.user.verified(&attempt.catalog) == Some(false) {
                        let proof = if matched.is_some() { Proof::TokenAndPassword } else { Proof::Token };
                        account = attempt.prove_address(account, proof).await?.account;
                    }
                    account.save(&mut attempt.transaction);
                    Ok(account.user.id)
                })
            })
            .await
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
        let document = self.database.node().runtime().document_id();
        self.database.create_account(&mut self.transaction, document, login, data_json).await?;
        self.new_account(document).await
    }

    /// The empty account of a user that this transaction has created, who is also the caller of its triggers.
    pub(super) async fn new_account(&mut self, document: DocumentId) -> Result<Account, TransactionError> {
        let collection = self.catalog.account.expect("a user was created").collection;
        let deleted = || ApiError::new(Code::BadUserInput, "The data of a sign-up must not delete the new user.");
        let account = self.account_by_id(GlobalId { collection, document }).await?.ok_or_else(deleted)?;
        self.fire_triggers_as(document).await?;
        Ok(account)
    }

    /// Creates a user whose address is proved.
    pub(super) async fn create_verified_user(
        &mut self,
        login: &str,
        data_json: Option<&str>,
    ) -> Result<Account, TransactionError> {
        let account = self.create_user(login, data_json).await?;
        self.database.mark_verified(&mut self.transaction, account.user.id.document).await?;
        self.fire_triggers_as(account.user.id.document).await?;
        Ok(account)
    }

    /// Makes a user the caller of this commit's triggers.
    pub(super) async fn fire_triggers_as(&mut self, user: DocumentId) -> Result<(), TransactionError> {
        if !self.catalog.logic.triggers.is_empty() {
            let (database, principal) = (self.database, new_user(user));
            let user = database.user_record(&self.catalog, &principal, &mut self.transaction).await?;
            let caller = database.authorize_principal(self.schema.clone(), principal, user.as_ref());
            self.execution = Some(Box::new(Execution::new(database, caller, database.default_deadline())));
        }
        Ok(())
    }

    /// Whether a user signs in only with the JWTs of an outside issuer, whose second factor a mail must not bypass.
    pub(super) fn belongs_to_issuer(&self, account: &Account) -> bool {
        account.state.password.is_none() && account.user.subject(&self.catalog).is_some() && !self.is_unproved(account)
    }

    /// Whether a user signs in through a provider, whose second factor a first password would bypass.
    pub(super) fn belongs_to_provider(&self, account: &Account) -> bool {
        let has_only_identities = account.state.password.is_none() && !account.state.identities.is_empty();
        // The identities of an unverified account may be a stranger's.
        let is_verified = account.user.verified(&self.catalog) == Some(true);
        has_only_identities && is_verified && self.has_method(SignInMethod::Provider)
    }

    /// Whether a user may use a mailed token of this kind.
    fn may_use(&self, account: &Account, kind: MailKind) -> bool {
        let state = &account.state;
        let applies = match kind {
            MailKind::Verify => {
                let needs_password = self.catalog.account.is_some_and(|account| !account.methods.is_default());
                state.password.is_some() || !needs_password
            }
            MailKind::Reset => {
                !self.belongs_to_issuer(account)
                    && (!self.belongs_to_provider(account) || mutant("reset-bypasses-provider"))
            }
            MailKind::SignIn | MailKind::NewEmail | MailKind::EmailChanged => false,
        };
        applies && !state.blocked && self.has_method(SignInMethod::Password)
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
        account.state.contested = account.user.verified(&self.catalog) == Some(false);
        // Saved even without a mail, so that the response waits for a commit, as it does for a new login.
        account.save(&mut self.transaction);
        // The owner must not confirm the earlier sign-up's password by following the wrong mail.
        account.invalidate_mails(MailKind::Verify);
        Ok(SignedUp::Pending(self.issue_mail(&mut account, MailKind::Reset)))
    }

    /// Issues a token and saves the account, if the user may have one of this kind.
    fn issue_mail(&mut self, account: &mut Account, kind: MailKind) -> Option<Mail> {
        let is_needed = kind != MailKind::Verify || account.user.verified(&self.catalog) == Some(false);
        // A token alone would confirm the password of the first sign-up, which may be a stranger's.
        let is_token_enough = self.catalog.account.is_some_and(|account| account.methods.is_default());
        let is_unsafe = kind == MailKind::Verify && is_token_enough && account.state.contested;
        let kind = if is_unsafe { MailKind::Reset } else { kind };
        let to = account.user.recipient(&self.catalog).filter(|_| is_needed && self.may_use(account, kind))?.to_owned();
        let mail = account.issue_mail(&mut self.transaction, to, kind, self.database.node().runtime())?;
        account.save(&mut self.transaction);
        Some(mail)
    }

    /// Consumes a token that was mailed to its user's login. The caller saves the account.
    async fn redeem(&mut self, token: Token, kind: MailKind) -> Result<Account, TransactionError> {
        self.require_method(SignInMethod::Password)?;
        let found = Account::by_mail(&mut self.transaction, self.database.id(), token.digest).await?;
        let accepts = |account: &Account| {
            let sent_to = account.mail(token.digest, self.now).filter(|mail| mail.kind == kind).map(|mail| &*mail.to);
            self.catalog.account.is_some_and(|users| users.collection == account.user.id.collection)
                && self.may_use(account, kind)
                && sent_to.is_some()
                && sent_to == account.user.login(&self.catalog)
        };
        let mut account = found.filter(accepts).ok_or_else(invalid_mail)?;
        account.invalidate_mails(kind);
        Ok(account)
    }
}

/// The error for every mailed token that is not valid.
pub(super) fn invalid_mail() -> ApiError {
    ApiError::new(Code::Unauthenticated, "This token is not valid: request a new mail.")
}
