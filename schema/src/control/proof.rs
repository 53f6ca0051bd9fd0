//! The first proof of an address. Anybody can type an address, so until then it grants nothing and holds nothing.
//!
//! Invariant: every first proof goes through [`Attempt::prove_address`], which leaves nobody else a way into the account.
//! It drops data only from an account that is marked as [`Unproved`].

use super::Accounts;
use super::accounts::refuse_blocked;
use crate::auth::account::{Account, Kept};
use crate::auth::normalize_login;
use crate::auth::sign_in_mails::SignInMails;
use crate::auth::unproved::Unproved;
use crate::auth::user::User;
use crate::catalog::ChangeKind;
use crate::commit::TransactOptions;
use crate::database::account_record::NewRecord;
use crate::database::sign_up_data::{self, given_fields, with_required_values};
use crate::database::transact::Attempt;
use crate::{ApiError, Code, TransactionError};
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::{Document, FieldId};

/// How the caller has shown that an address is theirs.
#[derive(Clone, Copy)]
pub(super) enum Proof<'a> {
    /// With the token of a `VERIFY` mail alone, which confirms the account's password and JWT subject.
    Token,
    /// With that token and the account's password.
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
            let merged = with_required_values(&self.catalog, Document::trusted(&account.user.cell.value), data_json);
            let record = NewRecord { login: &login, data_json: merged.as_deref(), is_proved: true };
            return Ok(Proved { account: Box::pin(self.replace_user(account, record)).await?, is_created: true });
        }
        let (kept, confirms_subject) = match proof {
            Proof::Token => (Kept::Password, true),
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
        self.database.mark_verified(&mut self.transaction, account.user.id.document).await?;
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
            let account = self.create_user(NewRecord { login, data_json, is_proved: true }).await?;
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

    /// Takes the login from an unproved user. A sign-up is deleted if nothing refers to it and nobody has changed it,
    /// and any other record stays.
    pub(super) async fn release_address(&mut self, mut holder: Account) -> Result<(), TransactionError> {
        let is_sign_up = matches!(holder.state.unproved, Some(Unproved::SignUp(_)));
        holder.evict(&mut self.transaction, Kept::Nothing)?;
        holder.save(&mut self.transaction);
        let is_disposable = is_sign_up && (!holder.user.was_changed() || mutant("first-proof-deletes-changed-record"));
        if is_disposable && self.database.delete_unreferenced_user(&mut self.transaction, &holder.user).await? {
            return Ok(());
        }
        let login = self.catalog.account.and_then(|account| account.login).expect("the user has a login");
        self.database.clear_unique_field(&mut self.transaction, &holder.user, login).await
    }

    /// Signs somebody up in place of the unproved user that has the address.
    pub(super) async fn replace_user(
        &mut self,
        mut holder: Account,
        record: NewRecord<'_>,
    ) -> Result<Account, TransactionError> {
        let written = match holder.state.unproved.clone() {
            Some(Unproved::SignUp(written)) if self.sets_no_relation(&written) => Some(written),
            _ => None,
        };
        let is_same_data = holder.has_sign_up_data(sign_up_data::digest(record.data_json))
            || (written.as_ref().is_some_and(Vec::is_empty) && sign_up_data::is_empty(record.data_json));
        let Some(mut replaced) = written.filter(|_| is_same_data || !self.has_met_trigger(&holder)) else {
            self.release_address(holder).await?;
            return self.create_user(record).await;
        };

        let id = holder.user.id.document;
        holder.evict(&mut self.transaction, Kept::Nothing)?;
        if !is_same_data {
            replaced.extend(given_fields(&self.catalog, record.data_json));
            self.database.recreate_account(&mut self.transaction, &holder.user, record, &replaced).await?;
            holder = self.new_account(id).await?;
        }
        if record.is_proved {
            self.evict_subject(&holder.user).await?;
            self.database.mark_verified(&mut self.transaction, id).await?;
            self.fire_triggers_as(id).await?;
        }
        Ok(holder)
    }

    /// Through a relation, a stranger may have written other records that refer to the user, so the owner then needs
    /// another id.
    fn sets_no_relation(&self, written: &[FieldId]) -> bool {
        let users = self.catalog.users().expect("the schema has users");
        let is_plain = |id: &FieldId| users.field(*id).is_some_and(|field| field.relation().is_none());
        written.iter().all(is_plain) || mutant("first-proof-keeps-strangers-records")
    }

    /// Whether a trigger has seen the data of a sign-up. Nothing says what it has made of them, so an owner with other
    /// data needs another id.
    fn has_met_trigger(&self, holder: &Account) -> bool {
        let at_creation = match holder.state.sign_up_data {
            Some(data) => data.has_met_trigger,
            None => self.has_user_trigger(ChangeKind::Created),
        };
        let later = holder.user.was_changed() && self.has_user_trigger(ChangeKind::Updated);
        (at_creation || later) && !mutant("first-proof-keeps-what-trigger-made")
    }

    /// Removes a user's JWT subject, which is a way into the account like an identity.
    async fn evict_subject(&mut self, user: &User) -> Result<(), TransactionError> {
        match self.catalog.account.and_then(|account| account.subject) {
            Some(subject) if user.subject(&self.catalog).is_some() => {
                self.database.clear_unique_field(&mut self.transaction, user, subject).await
            }
            _ => Ok(()),
        }
    }
}
