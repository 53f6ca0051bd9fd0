//! A user's change of its address. The login changes only when the new address is proved, in a session of that user.

use super::Accounts;
use super::mail::invalid_mail;
use super::proof::Proof;
use crate::auth::account::Account;
use crate::auth::sign_in_mails::SignInMails;
use crate::auth::{Mail, MailKind, Secret, Token, check_address, normalize_login};
use crate::database::transact::Attempt;
use crate::{ApiError, Code, Session, TransactionError, feature_level};
use vivarium_consensus::FeatureLevel;
use vivarium_storage::Space;
use vivarium_storage::runtime::{BoxFuture, mutant};

impl<'f> Accounts<'f> {
    /// Issues a token to mail to a new address, whether or not another user has it. `None` after too many.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` or `FORBIDDEN` without a fresh session; `NOT_FOUND` unless the schema verifies logins;
    /// `BAD_USER_INPUT` unless the address is one mailbox; those of updating the record as its user;
    /// `PRECONDITION_FAILED` during an upgrade.
    pub fn request_address(
        self,
        session: &'f Session,
        address: &'f str,
    ) -> BoxFuture<'f, Result<Option<Mail>, TransactionError>> {
        Box::pin(async move {
            let login = &check_address(address)?;
            self.rehearse_change(session, login).await?;
            self.database
                .transact(self.database.control_options(), |attempt| {
                    Box::pin(async move {
                        let (_, mut account) = attempt.fresh_session(session).await?;
                        let (node, transaction) = (self.database.node(), &mut attempt.transaction);
                        let reason = "Older releases cannot read an account that awaits a new address.";
                        feature_level::require(node, transaction, FeatureLevel::EXACT_RESULTS, reason).await?;
                        let mail = account.issue_mail(transaction, login.clone(), MailKind::NewEmail, node.runtime());
                        account.save(transaction);
                        Ok(mail)
                    })
                })
                .await
        })
    }

    /// Makes the address of a token the caller's login, and ends its other sessions and all its mailed tokens. Returns
    /// the notice for the old address.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` unless the token is valid, and was issued for the user of the session; `UNIQUE_VIOLATION` if
    /// the address has more than an unproved sign-up; `FORBIDDEN` if no sign-up could have it; those of updating the record
    /// as its user.
    pub fn change_address(
        self,
        session: &'f Session,
        token: Token,
    ) -> BoxFuture<'f, Result<Option<Mail>, TransactionError>> {
        Box::pin(async move {
            self.database
                .transact(self.database.control_options(), |attempt| Box::pin(attempt.change_address(session, token)))
                .await
        })
    }

    /// Fails if the change would fail even if the address were free. Writes nothing.
    async fn rehearse_change(self, session: &Session, login: &str) -> Result<(), TransactionError> {
        self.database
            .transact(self.database.control_options().dry_run(), |attempt| {
                Box::pin(async move {
                    attempt.require_verified_logins()?;
                    let user = attempt.fresh_session(session).await?.1.user.id;
                    if let Some(other) = attempt.account_by_login(login).await?.filter(|other| other.user.id != user) {
                        let (directory, transaction) = attempt.directory();
                        if let Some(entry) =
                            other.user.login(directory.catalog).and_then(|it| directory.login_entry(it))
                        {
                            transaction.delete(Space::Index, entry);
                        }
                    }
                    self.database.change_login(&mut attempt.transaction, user.document, login).await?;
                    attempt.fire_triggers_as(user.document).await
                })
            })
            .await
    }
}

impl Attempt<'_> {
    async fn change_address(&mut self, session: &Session, token: Token) -> Result<Option<Mail>, TransactionError> {
        self.require_verified_logins()?;
        let (own, mut account) = self.own_session(session).await?;
        // Backups omit the token's own cell.
        let holder = Account::by_mail(&mut self.transaction, self.database.id(), token.digest).await?;
        let mail =
            account.mail(token.digest, self.now).filter(|mail| mail.kind == MailKind::NewEmail && holder.is_some());
        let new = mail.ok_or_else(invalid_mail)?.to.clone();
        let old = account.user.login(&self.catalog).map(normalize_login);
        let recipient = account.user.recipient(&self.catalog).map(normalize_login);
        if let Some(holder) = self.account_by_login(&new).await?
            && self.is_unproved(&holder)
            && !holder.state.blocked
            && !mutant("unproved-address-refuses-move")
        {
            self.release_address(holder).await?;
        }
        self.database.change_login(&mut self.transaction, account.user.id.document, &new).await?;
        // The account still has its record from before the change, so this evicts if that was unverified.
        account = self.prove_address(account, Proof::NewAddress { session: own }).await?.account;
        self.end_pending_sign_ups(&new)?;
        self.fire_triggers_as(account.user.id.document).await?;
        if !mutant("token-outlives-change-of-address") {
            account.invalidate_all_mails();
            let (directory, transaction) = self.directory();
            for login in old.iter().chain([&new]) {
                SignInMails::revoke(transaction, directory, login)?;
            }
        }
        account.end_sessions(&mut self.transaction, |session| session != own);
        account.save(&mut self.transaction);
        let notice = |to| Mail { to, kind: MailKind::EmailChanged, token: Secret::new(String::new()), code: None };
        Ok(recipient.filter(|old| *old != new).map(notice))
    }

    /// Elsewhere the rules of the login's field decide, and an update changes it.
    fn require_verified_logins(&self) -> Result<(), ApiError> {
        if self.catalog.account.is_some_and(|account| account.verified.is_some()) {
            return Ok(());
        }
        let message = "This database does not verify addresses: update the record, or add verified to @account.";
        Err(ApiError::new(Code::NotFound, message))
    }
}
