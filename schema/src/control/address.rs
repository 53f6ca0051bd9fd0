//! A user's change of its address. A session alone never changes the login: the user also proves the new address,
//! or gives their password if the schema does not verify logins.

use super::Accounts;
use super::account_record::AccountRecords;
use super::mail::invalid_mail;
use super::proof::Proof;
use super::sign_up::check_login;
use crate::auth::account::Account;
use crate::auth::sign_in_mails::SignInMails;
use crate::auth::{MailKind, MailOrder, StoredPassword, Token, check_address, normalize_login, wrong_password};
use crate::database::transact::Attempt;
use crate::{ApiError, Code, Session, TransactionError};
use vivarium_storage::Space;
use vivarium_storage::runtime::{BoxFuture, mutant};

impl<'f> Accounts<'f> {
    /// The email to queue for a new address, whether or not another user has it.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` or `FORBIDDEN` without a fresh session; `BAD_USER_INPUT` unless the schema verifies logins
    /// and the address is one mailbox; those of updating the record as its user.
    pub fn request_address(
        self,
        session: &'f Session,
        address: &'f str,
    ) -> BoxFuture<'f, Result<MailOrder, TransactionError>> {
        Box::pin(async move {
            self.database.begin_read().await?.require_verified_logins()?;
            let login = &check_address(address)?;
            self.rehearse_change(session, login).await?;

            let (session, account) = self.database.begin_read().await?.fresh_session(session).await?;
            Ok(MailOrder::NewAddress { to: login.clone(), user: account.user.id.to_string(), session })
        })
    }

    /// Makes the address of a token the caller's login, and ends its other sessions and all its mailed tokens.
    /// The old address gets a notice.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` unless the token is valid, and was issued for the user of the session; `UNIQUE_VIOLATION` if
    /// the address has more than an unproved sign-up; `FORBIDDEN` if no sign-up could have it; those of updating the record
    /// as its user.
    pub fn change_address(self, session: &'f Session, token: Token) -> BoxFuture<'f, Result<(), TransactionError>> {
        Box::pin(async move {
            self.database
                .transact(self.database.control_options(), |attempt| {
                    Box::pin(async move {
                        let old = attempt.change_address(session, token).await?;
                        self.announce_new_address(attempt, old).await
                    })
                })
                .await
        })
    }

    /// Changes the caller's login in a schema that does not verify logins, after the server has verified the password.
    /// It ends the same tokens and queues the same notice as [`Accounts::change_address`].
    ///
    /// # Errors
    /// `UNAUTHENTICATED` without a session, or if the password has changed; `BAD_USER_INPUT` if the schema verifies
    /// logins; `FORBIDDEN` if rights depend on the login, or no sign-up could have it; those of updating the record as
    /// its user.
    pub fn change_login(
        self,
        session: &'f Session,
        matched: &'f StoredPassword,
        login: &'f str,
    ) -> BoxFuture<'f, Result<(), TransactionError>> {
        Box::pin(async move {
            let login = &check_login(login)?;
            self.database
                .transact(self.database.control_options(), |attempt| {
                    Box::pin(async move {
                        let old = attempt.change_login(session, matched, login).await?;
                        self.announce_new_address(attempt, old).await
                    })
                })
                .await
        })
    }

    /// Fails if the change would fail even if the address were free. Writes nothing.
    async fn rehearse_change(self, session: &Session, login: &str) -> Result<(), TransactionError> {
        self.database
            .transact(self.database.control_options().dry_run(), |attempt| {
                Box::pin(async move {
                    let user = attempt.fresh_session(session).await?.1.user.id;
                    if let Some(other) = attempt.account_by_login(login).await?.filter(|other| other.user.id != user) {
                        let (directory, transaction) = attempt.directory();
                        if let Some(entry) =
                            other.user.login(directory.catalog).and_then(|it| directory.login_entry(it))
                        {
                            transaction.delete(Space::Index, entry);
                        }
                    }
                    AccountRecords::of(self.database)
                        .change_login(&mut attempt.transaction, user.document, login)
                        .await?;
                    attempt.fire_triggers_as(user.document).await
                })
            })
            .await
    }
}

impl Attempt<'_> {
    async fn change_address(&mut self, session: &Session, token: Token) -> Result<Option<String>, TransactionError> {
        self.require_verified_logins()?;
        let (own, mut account) = self.own_session(session).await?;
        // Backups omit the token's own cell.
        let holder = Account::by_mail(&mut self.transaction, self.database.id(), token.digest).await?;
        let mail =
            account.mail(token.digest, self.now).filter(|mail| mail.kind == MailKind::NewEmail && holder.is_some());
        let new = mail.ok_or_else(invalid_mail)?.to.clone();
        if let Some(holder) = self.account_by_login(&new).await?
            && self.is_unproved(&holder)
            && !holder.state.blocked
            && !mutant("unproved-address-refuses-move")
        {
            self.release_address(holder).await?;
        }
        AccountRecords::of(self.database).change_login(&mut self.transaction, account.user.id.document, &new).await?;
        // The account still has its record from before the change, so this evicts if that was unverified.
        account = self.prove_address(account, Proof::NewAddress { session: own }).await?.account;
        self.finish_change(account, own, &new).await
    }

    async fn change_login(
        &mut self,
        session: &Session,
        matched: &StoredPassword,
        new: &str,
    ) -> Result<Option<String>, TransactionError> {
        let (own, account) = self.own_session(session).await?;
        if !account.has_password(matched) {
            return Err(wrong_password().into());
        }
        if self.verifies_logins() {
            let message = "This database verifies addresses: send \"email\" without \"password\", and then the token \
                           from the email.";
            return Err(ApiError::new(Code::BadUserInput, message).into());
        }
        if self.catalog.trusts_login() {
            let message = "Access rights depend on the login, and nothing verifies a new one: ask an admin to change \
                           it, or add verified: \"FIELD\" to @account.";
            return Err(ApiError::new(Code::Forbidden, message).into());
        }

        AccountRecords::of(self.database).change_login(&mut self.transaction, account.user.id.document, new).await?;
        self.finish_change(account, own, new).await
    }

    /// Ends all tokens of a user whose login has changed, except the session `own`. Returns the old login, which
    /// `account` still has, if it is to get a notice.
    async fn finish_change(
        &mut self,
        mut account: Account,
        own: u64,
        new: &str,
    ) -> Result<Option<String>, TransactionError> {
        let old = account.user.login(&self.catalog).map(normalize_login);
        let recipient = account.user.recipient(&self.catalog).map(normalize_login);

        self.end_pending_sign_ups(new)?;
        self.fire_triggers_as(account.user.id.document).await?;
        if !mutant("token-outlives-change-of-address") {
            account.invalidate_all_mails();
            let (directory, transaction) = self.directory();
            for login in old.as_deref().into_iter().chain([new]) {
                SignInMails::revoke(transaction, directory, login)?;
            }
        }
        account.end_sessions(&mut self.transaction, |session| session != own);
        account.save(&mut self.transaction);
        Ok(recipient.filter(|old| old != new))
    }

    fn require_verified_logins(&mut self) -> Result<(), ApiError> {
        self.require_logins()?;
        if self.verifies_logins() {
            return Ok(());
        }
        let message = "This database does not verify addresses: send \"email\" together with the user's \"password\".";
        Err(ApiError::new(Code::BadUserInput, message))
    }
}
