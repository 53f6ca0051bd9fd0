//! The mailed tokens that prove ownership of an address.
//!
//! Verification needs the password or a JWT beside the token, because a stranger may have entered the address. The
//! owner of the address then gets in by another proof: see `proof.rs`.

use super::Accounts;
use super::proof::Proof;
use crate::auth::account::Account;
use crate::auth::{Claim, Mail, MailKind, MailOrder, Secret, Sending, SignedIn, StoredPassword, Token, wrong_password};
use crate::catalog::SignInMethod;
use crate::database::transact::Attempt;
use crate::{ApiError, Code, GlobalId, Session, TransactionError};
use vivarium_storage::DocumentId;
use vivarium_storage::runtime::{BoxFuture, mutant};

/// What comes with the token of a `VERIFY` mail.
#[derive(Clone, Copy)]
enum Companion<'a> {
    /// A password that the server has verified.
    Password(&'a StoredPassword),
    Jwt(&'a Session),
}

impl<'f> Accounts<'f> {
    /// The email to queue for a login. It does not look at any user.
    ///
    /// # Errors
    /// `NOT_FOUND` if the schema has no `@account(login:)`; node errors. For `SignIn`, also `NOT_FOUND` without
    /// the method `CODE`, and `BAD_USER_INPUT` unless the login is one mailbox that its field takes.
    pub fn order_mail(self, login: &'f str, kind: MailKind) -> BoxFuture<'f, Result<MailOrder, TransactionError>> {
        Box::pin(async move {
            if kind == MailKind::SignIn {
                return Ok(MailOrder::Token { login: self.login_for_code(login).await?, kind });
            }
            self.database.begin_read().await?.require_logins()?;
            Ok(MailOrder::Token { login: login.to_owned(), kind })
        })
    }

    /// Issues the token of an email that is about to be sent. `None` if there is none to send, which the client must not
    /// learn.
    ///
    /// # Errors
    /// As [`Accounts::order_mail`].
    pub fn issue_mail(
        self,
        order: &'f MailOrder,
        sending: Sending,
    ) -> BoxFuture<'f, Result<Option<Mail>, TransactionError>> {
        Box::pin(async move {
            let options = self.database.control_options();
            self.database.transact(options, |attempt| Box::pin(attempt.issue_order(order, sending))).await
        })
    }

    /// Marks a login as verified, for a caller with a JWT of the token's user.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` without a JWT; `UNAUTHENTICATED` for the JWT of another user, and for a token that is unknown,
    /// used, expired, of another kind or for an earlier address; as [`Accounts::order_mail`].
    pub fn verify_login_as(
        self,
        session: &'f Session,
        token: Token,
    ) -> BoxFuture<'f, Result<GlobalId, TransactionError>> {
        Box::pin(async move {
            if !matches!(session.claim, Claim::Jwt(_)) {
                self.database.begin_read().await?.require_logins()?;
                let message = "The token alone does not verify an address: send \"password\" with it, or the user's \
                               JWT as the bearer token.";
                return Err(ApiError::new(Code::BadUserInput, message).into());
            }
            self.verify(token, Companion::Jwt(session)).await
        })
    }

    /// The password hash of the user or the pending sign-up that a token would verify.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` as for [`Accounts::verify_login_as`]; node errors.
    pub fn password_of_mail(self, token: Token) -> BoxFuture<'f, Result<Option<StoredPassword>, TransactionError>> {
        Box::pin(async move {
            let mut attempt = self.database.begin_read().await?;
            attempt.require_method(SignInMethod::Password)?;
            let Some(form) = attempt.pending_form(token)? else {
                return Ok(attempt.redeem(token, MailKind::Verify).await?.stored_password());
            };
            let collection = attempt.catalog.account.expect("the schema has passwords").collection;
            let user = GlobalId { collection, document: DocumentId([0; 16]) };
            Ok(Some(StoredPassword { user, hash: Secret::new(form.password_hash) }))
        })
    }

    /// Marks a login as verified, after the server has verified the password. For a pending sign-up, it creates the user.
    ///
    /// # Errors
    /// As [`Accounts::password_of_mail`]; `UNAUTHENTICATED` if the password has changed; for a pending sign-up, those of
    /// creating a record.
    pub fn verify_login_with_password(
        self,
        token: Token,
        matched: &'f StoredPassword,
    ) -> BoxFuture<'f, Result<GlobalId, TransactionError>> {
        Box::pin(async move {
            let is_pending = self.database.begin_read().await?.pending_form(token)?.is_some();
            if is_pending {
                return self.prove_sign_up(token, matched).await;
            }
            self.verify(token, Companion::Password(matched)).await
        })
    }

    /// Sets the password, marks the login as verified, and replaces all of the user's sessions by a new one.
    ///
    /// # Errors
    /// As [`Accounts::password_of_mail`].
    pub fn reset_password(
        self,
        token: Token,
        new_hash: &'f Secret,
    ) -> BoxFuture<'f, Result<SignedIn, TransactionError>> {
        self.reset_password_with_data(token, new_hash, None)
    }

    /// As [`Accounts::reset_password`]. If an unproved user has the login, the owner gets a new record with `data_json`.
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
                        attempt.require_method(SignInMethod::Password)?;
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

    async fn verify(self, token: Token, companion: Companion<'_>) -> Result<GlobalId, TransactionError> {
        // Marking the login enlarges the record, but a full database must not lock its users out.
        let options = self.database.control_options().without_quota();
        self.database.transact(options, |attempt| Box::pin(attempt.verify(token, companion))).await
    }
}

impl Attempt<'_> {
    async fn issue_order(&mut self, order: &MailOrder, sending: Sending) -> Result<Option<Mail>, TransactionError> {
        match order {
            MailOrder::Token { login, kind: MailKind::SignIn } => self.issue_code(login, sending).await,
            MailOrder::Token { login, kind } => match self.account_by_login(login).await? {
                Some(account) => Ok(self.issue_to_login(account, *kind, sending)),
                None if *kind == MailKind::Verify => self.issue_for_sign_up(login, None, sending),
                None => Ok(None),
            },
            MailOrder::SignUp { login, id } => self.issue_for_sign_up(login, Some(*id), sending),
            MailOrder::NewAddress { to, user, session } => {
                let Some(user) = GlobalId::parse(user) else { return Ok(None) };
                let account = self.account_by_id(user).await?.filter(|account| account.has_session(*session));
                Ok(account.and_then(|account| self.issue_to(account, to.clone(), MailKind::NewEmail, sending)))
            }
            MailOrder::Notice(_) => Ok(None),
        }
    }

    async fn verify(&mut self, token: Token, companion: Companion<'_>) -> Result<GlobalId, TransactionError> {
        self.require_logins()?;
        let (mut account, proof) = match companion {
            Companion::Password(matched) => {
                self.require_method(SignInMethod::Password)?;
                let account = self.redeem(token, MailKind::Verify).await?;
                if !account.has_password(matched) {
                    return Err(wrong_password().into());
                }
                (account, Proof::TokenAndPassword)
            }
            Companion::Jwt(session) => {
                let account = self.redeem(token, MailKind::Verify).await?;
                // The owner of an address would otherwise verify the record that another subject has given it to.
                if self.identify(session).await?.user != Some(account.user.id) {
                    return Err(invalid_verification().into());
                }
                (account, Proof::TokenAndJwt)
            }
        };

        if account.user.verified(&self.catalog) == Some(false) {
            account = self.prove_address(account, proof).await?.account;
        }
        account.save(&mut self.transaction);
        Ok(account.user.id)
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
        let has_passwords = self.has_method(SignInMethod::Password);
        let applies = match kind {
            MailKind::Verify => {
                let can_send_password = has_passwords && state.password.is_some();
                can_send_password || account.user.subject(&self.catalog).is_some()
            }
            MailKind::Reset => {
                has_passwords
                    && !self.belongs_to_issuer(account)
                    && (!self.belongs_to_provider(account) || mutant("reset-bypasses-provider"))
            }
            MailKind::SignIn | MailKind::NewEmail => false,
        };
        applies && !state.blocked
    }

    /// Issues a token for a user's login, if the user may have one of this kind.
    fn issue_to_login(&mut self, account: Account, kind: MailKind, sending: Sending) -> Option<Mail> {
        let is_needed = kind != MailKind::Verify || account.user.verified(&self.catalog) == Some(false);
        let to =
            account.user.recipient(&self.catalog).filter(|_| is_needed && self.may_use(&account, kind))?.to_owned();
        self.issue_to(account, to, kind, sending)
    }

    /// Issues a token and saves the account, unless too many were issued recently.
    fn issue_to(&mut self, mut account: Account, to: String, kind: MailKind, sending: Sending) -> Option<Mail> {
        let mail = account.issue_mail(&mut self.transaction, to, kind, sending, self.database.node().runtime())?;
        account.save(&mut self.transaction);
        Some(mail)
    }

    /// Consumes a token that was mailed to its user's login. The caller saves the account.
    async fn redeem(&mut self, token: Token, kind: MailKind) -> Result<Account, TransactionError> {
        let found = Account::by_mail(&mut self.transaction, self.database.id(), token.digest).await?;
        let accepts = |account: &Account| {
            let sent_to = account.mail(token.digest, self.now).filter(|mail| mail.kind == kind).map(|mail| &*mail.to);
            self.catalog.account.is_some_and(|users| users.collection == account.user.id.collection)
                && self.may_use(account, kind)
                && sent_to.is_some()
                && sent_to == account.user.login(&self.catalog)
        };
        let invalid = if kind == MailKind::Verify { invalid_verification } else { invalid_mail };
        let mut account = found.filter(accepts).ok_or_else(invalid)?;
        account.invalidate_mails(kind);
        Ok(account)
    }
}

/// The error for the token of a `VERIFY` mail. A verified address gets no further one.
pub(super) fn invalid_verification() -> ApiError {
    let message = "This token is not valid. If you have used it already, sign in. Otherwise sign up again.";
    ApiError::new(Code::Unauthenticated, message)
}

/// The error for every other mailed token that is not valid.
pub(super) fn invalid_mail() -> ApiError {
    ApiError::new(Code::Unauthenticated, "This token is not valid: request a new email.")
}
