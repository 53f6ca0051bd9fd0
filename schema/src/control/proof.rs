//! The first proof of an address. Anybody can type an address, so until then it grants nothing and holds nothing.
//!
//! Invariant: every first proof goes through [`Attempt::prove_address`], which leaves nobody else a way into the account.
//! It deletes no record. An account that is marked as unproved loses only its address, and the owner gets a new one.

use super::Accounts;
use super::account_record::{AccountRecords, NewRecord};
use super::accounts::refuse_blocked;
use crate::auth::account::{Account, Kept};
use crate::auth::normalize_login;
use crate::auth::sign_in_mails::SignInMails;
use crate::auth::user::User;
use crate::commit::TransactOptions;
use crate::database::transact::Attempt;
use crate::{ApiError, Code, TransactionError};
use vivarium_storage::runtime::{BoxFuture, mutant};

/// How the caller has shown that an address is theirs.
#[derive(Clone, Copy)]
pub(super) enum Proof<'a> {
    /// With the token of a `VERIFY` mail and the account's password.
    TokenAndPassword,
    /// With that token and a JWT of the account's subject.
    TokenAndJwt,
    /// With a code, a reset or a provider, which say nothing about who has created the account.
    Mailbox { data_json: Option<&'a str> },
    /// With the token of a `NEW_EMAIL` mail, in this session of the account.
    NewAddress { session: u64 },
}

/// The account of an address that its owner has proved. The caller saves it.
pub(super) struct Proved {
    pub account: Account,
    /// Whether the owner has signed up by this proof.
    pub is_created: bool,
}

impl<'f> Accounts<'f> {
    /// Whether a user has this login, and has verified it.
    ///
    /// # Errors
    /// `NOT_FOUND` if the schema has no `@account(login:)`; node errors.
    pub fn is_verified(self, login: &'f str) -> BoxFuture<'f, Result<bool, TransactionError>> {
        Box::pin(async move { Ok(self.verified(login).await? == Some(true)) })
    }

    /// The options of a sign-in that proves an address. A first proof enlarges the record, but a full database must not
    /// lock its users out.
    pub(super) async fn proof_options(self, login: &str) -> Result<TransactOptions, TransactionError> {
        let options = self.database.control_options();
        Ok(if self.verified(login).await? == Some(false) { options.without_quota() } else { options })
    }

    /// `None` if no user has the login, or the schema does not verify logins.
    async fn verified(self, login: &str) -> Result<Option<bool>, TransactionError> {
        let mut attempt = self.database.begin_read().await?;
        let account = attempt.account_by_login(login).await?;
        Ok(account.and_then(|account| account.user.verified(&attempt.catalog)))
    }
}

impl Attempt<'_> {
    /// Notes that the caller has proved a user's address. Only the first proof changes anything.
    pub(super) async fn prove_address(
        &mut self,
        mut account: Account,
        proof: Proof<'_>,
    ) -> Result<Proved, TransactionError> {
        // Without `verified`, any proof may be the first.
        let verified = account.user.verified(&self.catalog);
        if verified == Some(true) {
            return Ok(Proved { account, is_created: false });
        }
        let login = account.user.login(&self.catalog).map(normalize_login).unwrap_or_default();
        let (directory, transaction) = self.directory();
        SignInMails::revoke(transaction, directory, &login)?;
        if !matches!(proof, Proof::NewAddress { .. }) {
            self.end_pending_sign_ups(&login)?;
        }
        let is_marked = account.state.unproved.is_some();
        if let Proof::Mailbox { data_json } = proof
            && is_marked
            && !mutant("first-proof-keeps-strangers-data")
        {
            Box::pin(self.release_address(account)).await?;
            let account = Box::pin(self.create_user(NewRecord { login: &login, data_json })).await?;
            return Ok(Proved { account, is_created: true });
        }
        let (kept, confirms_subject) = match proof {
            Proof::TokenAndPassword => (Kept::Password, is_marked),
            Proof::TokenAndJwt => (Kept::Nothing, true),
            Proof::Mailbox { .. } => (Kept::Nothing, false),
            Proof::NewAddress { session } => (Kept::Session(session), false),
        };
        if verified.is_some() && !confirms_subject {
            self.evict_subject(&account.user).await?;
        }
        if kept != Kept::Password || !mutant("verification-evicts-nobody") {
            account.evict(&mut self.transaction, kept)?;
        }
        AccountRecords::of(self.database).mark_verified(&mut self.transaction, account.user.id.document).await?;
        Ok(Proved { account, is_created: false })
    }

    /// Lets the owner of an address in, after a code or a provider has proved it. `holder` has it as its login.
    pub(super) async fn enter_by_address(
        &mut self,
        login: &str,
        holder: Option<Account>,
        data_json: Option<&str>,
    ) -> Result<Proved, TransactionError> {
        let Some(account) = holder else {
            self.end_pending_sign_ups(login)?;
            let account = self.create_user(NewRecord { login, data_json }).await?;
            return Ok(Proved { account, is_created: true });
        };
        refuse_blocked(&account)?;
        if self.belongs_to_issuer(&account) {
            let message = "This account belongs to an outside issuer: sign in there.";
            return Err(ApiError::new(Code::Forbidden, message).into());
        }
        self.prove_address(account, Proof::Mailbox { data_json }).await
    }

    /// Whether a user has only typed their address, so that its owner can take it away.
    pub(super) fn is_unproved(&self, account: &Account) -> bool {
        account.state.unproved.is_some() && account.user.verified(&self.catalog) == Some(false)
    }

    /// Takes the login and all credentials from an unproved user. Its record stays.
    pub(super) async fn release_address(&mut self, mut holder: Account) -> Result<(), TransactionError> {
        holder.evict(&mut self.transaction, Kept::Nothing)?;
        holder.save(&mut self.transaction);

        let login = self.catalog.account.and_then(|account| account.login).expect("the user has a login");
        AccountRecords::of(self.database).clear_unique_field(&mut self.transaction, &holder.user, login).await
    }

    /// Removes a user's JWT subject, which is a way into the account like an identity.
    async fn evict_subject(&mut self, user: &User) -> Result<(), TransactionError> {
        match self.catalog.account.and_then(|account| account.subject) {
            Some(subject) if user.subject(&self.catalog).is_some() => {
                AccountRecords::of(self.database).clear_unique_field(&mut self.transaction, user, subject).await
            }
            _ => Ok(()),
        }
    }
}
