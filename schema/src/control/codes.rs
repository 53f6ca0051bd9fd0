//! Signing in and up with a mailed code or link. Known and unknown addresses act alike until one is redeemed.

use super::Accounts;
use super::account_record::AccountRecords;
use super::proof::Proved;
use crate::auth::sign_in_mails::SignInMails;
use crate::auth::{Digest, Entered, Mail, Secret, Sending, check_address, invalid_proof};
use crate::catalog::SignInMethod;
use crate::database::transact::Attempt;
use crate::{ApiError, TransactionError};
use vivarium_storage::MetaKind;
use vivarium_storage::runtime::BoxFuture;

impl<'f> Accounts<'f> {
    /// Starts a session with the token of a `SignIn` mail. For a new address it creates the user, as a sign-up does.
    ///
    /// # Errors
    /// `NOT_FOUND` without the method `CODE`; [`invalid_proof`]; `FORBIDDEN` for a blocked user; those of creating a
    /// record, after which the token is still valid.
    pub fn sign_in_by_link(
        self,
        token: &'f Secret,
        data_json: Option<&'f str>,
    ) -> BoxFuture<'f, Result<Entered, TransactionError>> {
        Box::pin(async move {
            let link = SignInMails::parse_link(token).filter(|(login, _)| check_address(login).as_ref() == Ok(login));
            let (login, token) = link.ok_or_else(|| invalid_proof("the emailed token is malformed"))?;
            self.redeem_mail(&login, token, data_json).await
        })
    }

    /// The same with the mail's code. A wrong one is counted before this returns.
    ///
    /// # Errors
    /// As [`Accounts::sign_in_by_link`]; `BAD_USER_INPUT` unless the address is one mailbox.
    pub fn sign_in_by_code(
        self,
        address: &'f str,
        code: &'f Secret,
        data_json: Option<&'f str>,
    ) -> BoxFuture<'f, Result<Entered, TransactionError>> {
        Box::pin(async move {
            let login = &check_address(address)?;
            // A commit of its own: the failure of a sign-up would show that a code is right, and count nothing.
            let token = self
                .database
                .transact(self.database.control_options().without_quota(), |attempt| {
                    Box::pin(async move {
                        let mails = attempt.sign_in_mails(login)?;
                        Ok(mails.guess(&mut attempt.transaction, code, attempt.now)?)
                    })
                })
                .await?;
            self.redeem_mail(login, token.ok_or_else(|| invalid_proof("wrong code"))?, data_json).await
        })
    }

    /// The login that a code for this address would sign in. It does not look at any user.
    ///
    /// # Errors
    /// `NOT_FOUND` without the method `CODE`; `BAD_USER_INPUT` unless the address is one mailbox that the login's field
    /// takes; node errors.
    pub(super) fn login_for_code(self, address: &'f str) -> BoxFuture<'f, Result<String, TransactionError>> {
        Box::pin(async move { Ok(self.database.begin_read().await?.login_for_code(address)?) })
    }

    async fn redeem_mail(
        self,
        login: &str,
        token: Digest,
        data_json: Option<&str>,
    ) -> Result<Entered, TransactionError> {
        self.database
            .transact(self.proof_options(login).await?, |attempt| {
                Box::pin(async move {
                    attempt.sign_in_mails(login)?.redeem(&mut attempt.transaction, token)?;
                    let holder = attempt.account_by_login(login).await?;
                    let Proved { account, is_created } = attempt.enter_by_address(login, holder, data_json).await?;
                    Ok(Entered { session: attempt.start_session(account)?, is_created })
                })
            })
            .await
    }
}

impl Attempt<'_> {
    /// Issues a link and a code. `None` after too many, and for an address that cannot sign in with them.
    pub(super) async fn issue_code(
        &mut self,
        address: &str,
        sending: Sending,
    ) -> Result<Option<Mail>, TransactionError> {
        let login = &self.login_for_code(address)?;
        let mails = self.sign_in_mails(login)?;
        self.transaction.check_room_for(MetaKind::Credential)?;
        let is_barred = match self.account_by_login(login).await? {
            Some(account) => account.state.blocked || self.belongs_to_issuer(&account),
            None => !AccountRecords::of(self.database).is_sign_up_open(self.schema.clone()),
        };

        // Issued for a barred user too, so that wrong codes take as long as for any other.
        let mail = mails.issue(&mut self.transaction, login, sending, self.database.node().runtime());
        Ok(mail.filter(|_| !is_barred))
    }

    fn login_for_code(&mut self, address: &str) -> Result<String, ApiError> {
        self.require_method(SignInMethod::Code)?;
        self.directory().0.login_for(address)
    }

    pub(super) fn sign_in_mails(&mut self, login: &str) -> Result<SignInMails, TransactionError> {
        self.require_method(SignInMethod::Code)?;
        let now = self.now;
        let (directory, transaction) = self.directory();
        SignInMails::of(transaction, directory, login, now)
    }
}
