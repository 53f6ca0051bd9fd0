//! Signing up with a password.
//!
//! If the schema verifies logins:
//! 1. The sign-up is rehearsed, so that the form gets its errors. Then only the form is stored, and the server queues
//!    its email.
//! 2. The token and the form's password create the user, and end all sign-ups of the address. If the schema refuses the
//!    form by then, nothing changes.
//!
//! Otherwise the sign-up creates the user at once, and starts a session.
//!
//! Invariant: if the schema verifies logins, a taken address gets the answer that a free one gets.

use super::Accounts;
use super::account_record::{AccountRecords, NewRecord, new_user};
use super::accounts::refuse_blocked;
use super::form_names::{self, Numbers};
use super::mail::invalid_verification;
use super::proof::Proof;
use crate::auth::account::Account;
use crate::auth::pending_sign_ups::{PendingSignUps, SignUpForm, SignUpId};
use crate::auth::user::logins_unindexed;
use crate::auth::{
    Mail, MailKind, MailOrder, Secret, Sending, SignedUp, StoredPassword, Token, normalize_login, wrong_password,
};
use crate::catalog::{ChangeKind, SignInMethod};
use crate::database::request::execution::Execution;
use crate::database::transact::Attempt;
use crate::{ApiError, Code, GlobalId, TransactionError};
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::{DocumentId, Space};

/// The longest mail address.
const LOGIN_BYTES_MAX: usize = 254;

/// How a sign-up is rehearsed.
#[derive(Clone, Copy)]
enum Rehearsal {
    /// As it will be committed.
    Whole,
    /// The user stays unverified, so its triggers read nothing by its address.
    Unverified,
}

impl<'f> Accounts<'f> {
    /// Signs a user up with a password, under the schema's CREATE rules. `data_json` holds the record's other fields.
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
            let form = &SignUpForm {
                login: check_login(login)?,
                password_hash: hash.expose().to_owned(),
                data_json: data_json.map(str::to_owned),
                numbers: Numbers::new(),
            };
            self.database
                .transact(self.database.control_options(), |attempt| Box::pin(attempt.sign_up(login, form)))
                .await
        })
    }

    /// Creates the user of a pending sign-up, after the server has verified its password.
    pub(super) async fn prove_sign_up(
        self,
        token: Token,
        matched: &StoredPassword,
    ) -> Result<GlobalId, TransactionError> {
        self.database
            .transact(self.database.control_options(), |attempt| Box::pin(attempt.prove_sign_up(token, matched)))
            .await
    }
}

impl Attempt<'_> {
    /// The form of the pending sign-up that a token was mailed for.
    pub(super) fn pending_form(&mut self, token: Token) -> Result<Option<SignUpForm>, TransactionError> {
        let now = self.now;
        let (directory, transaction) = self.directory();
        Ok(PendingSignUps::form_of_token(transaction, directory, token.digest, now)?)
    }

    /// Issues a token for a pending sign-up of a login: that with this id, or else the newest.
    pub(super) fn issue_for_sign_up(
        &mut self,
        login: &str,
        id: Option<SignUpId>,
        sending: Sending,
    ) -> Result<Option<Mail>, TransactionError> {
        if !self.has_method(SignInMethod::Password) {
            return Ok(None);
        }
        let runtime = self.database.node().runtime();
        let (directory, transaction) = self.directory();
        let Some(pending) = PendingSignUps::of(transaction, directory, &normalize_login(login))? else {
            return Ok(None);
        };
        let Some(id) = id.or(pending.newest()) else { return Ok(None) };
        Ok(pending.issue_mail(transaction, id, sending, runtime)?)
    }

    /// Removes the pending sign-ups of a login that has been proved.
    pub(super) fn end_pending_sign_ups(&mut self, login: &str) -> Result<(), TransactionError> {
        if mutant("proof-leaves-other-sign-ups") {
            return Ok(());
        }
        let (directory, transaction) = self.directory();
        Ok(PendingSignUps::end(transaction, directory, login)?)
    }

    /// Creates a user. If the schema verifies logins, the caller must have proved the address.
    pub(super) async fn create_user(&mut self, record: NewRecord<'_>) -> Result<Account, TransactionError> {
        let account = self.create_unverified_user(record).await?;
        if self.verifies_logins() {
            let document = account.user.id.document;
            AccountRecords::of(self.database).mark_verified(&mut self.transaction, document).await?;
            self.fire_triggers_as(document).await?;
        }
        Ok(account)
    }

    /// Creates a user, who is also the caller of this commit's triggers, and returns its empty account.
    async fn create_unverified_user(&mut self, record: NewRecord<'_>) -> Result<Account, TransactionError> {
        let document = self.database.node().runtime().document_id();
        AccountRecords::of(self.database).create_account(&mut self.transaction, document, record).await?;

        let collection = self.catalog.account.expect("a user was created").collection;
        let deleted = || ApiError::new(Code::BadUserInput, "The data of a sign-up must not delete the new user.");
        let account = self.account_by_id(GlobalId { collection, document }).await?.ok_or_else(deleted)?;
        self.fire_triggers_as(document).await?;
        Ok(account)
    }

    /// Makes a user the caller of this commit's triggers.
    pub(super) async fn fire_triggers_as(&mut self, user: DocumentId) -> Result<(), TransactionError> {
        if !self.catalog.logic.triggers.is_empty() {
            let database = self.database;
            let principal = new_user(user);
            let user = database.user_record(&self.catalog, &principal, &mut self.transaction).await?;
            let caller = database.authorize_principal(self.schema.clone(), principal, user.as_ref());
            self.execution = Some(Box::new(Execution::new(database, caller, database.default_deadline())));
        }
        Ok(())
    }

    /// `spelling` is the login as it was typed.
    async fn sign_up(&mut self, spelling: &str, form: &SignUpForm) -> Result<SignedUp, TransactionError> {
        self.require_method(SignInMethod::Password)?;
        let is_pending = self.verifies_logins();
        let Some(holder) = self.account_by_login(spelling).await? else {
            if is_pending && !mutant("pending-sign-up-creates-record") {
                self.rehearse(form, &form.login).await?;
                return self.add_pending(form).await;
            }
            let mut account = self.create_user(record_of(form)).await?;
            account.set_password(&Secret::new(form.password_hash.clone()));
            return self.start_session(account).map(SignedUp::SignedIn);
        };

        self.rehearse_over(form, &holder).await?;
        if self.is_unproved(&holder) && !holder.state.blocked {
            return self.add_pending(form).await;
        }
        Ok(self.offer_reset(&holder, spelling)?)
    }

    /// Whether the schema has `@account(verified:)`.
    pub(super) fn verifies_logins(&self) -> bool {
        self.catalog.account.is_some_and(|account| account.verified.is_some())
    }

    /// Whether a trigger runs for new users.
    fn has_sign_up_trigger(&self) -> bool {
        let users = self.catalog.account.map(|account| account.collection);
        let triggers = &self.catalog.logic.triggers;
        triggers.iter().any(|it| Some(it.collection) == users && it.on.contains(&ChangeKind::Created))
    }

    /// Fails if creating the user would fail even if the login were free, which may be taken in the spelling `stored`.
    /// Writes nothing.
    ///
    /// The triggers of a pending sign-up run as the address's owner, so their rejection may quote what only the owner can
    /// read. It is reported only if an unverified user gets the same one. Any other waits for the proof.
    async fn rehearse(&mut self, form: &SignUpForm, stored: &str) -> Result<(), TransactionError> {
        let is_pending = self.verifies_logins();
        let record = record_of(form);
        let rejection = match self.rehearse_record(record, stored, Rehearsal::Whole).await {
            Err(TransactionError::Failed(refusal)) if is_pending && refusal.code == Code::Rejected => refusal,
            outcome => return outcome,
        };

        match self.rehearse_record(record, stored, Rehearsal::Unverified).await {
            Err(TransactionError::Failed(refusal)) if refusal != rejection => Ok(()),
            outcome => outcome,
        }
    }

    async fn rehearse_record(
        &mut self,
        record: NewRecord<'_>,
        stored: &str,
        rehearsal: Rehearsal,
    ) -> Result<(), TransactionError> {
        self.database
            .transact(self.database.control_options().nested().dry_run(), |attempt| {
                Box::pin(async move {
                    for spelling in [record.login, stored] {
                        let (directory, transaction) = attempt.directory();
                        if let Some(entry) = directory.login_entry(spelling) {
                            transaction.delete(Space::Index, entry);
                        }
                    }
                    match rehearsal {
                        Rehearsal::Whole => attempt.create_user(record).await.map(drop),
                        Rehearsal::Unverified => attempt.create_unverified_user(record).await.map(drop),
                    }
                })
            })
            .await
    }

    /// As [`Attempt::rehearse`], for a login that `holder` has. A trigger or another index may hold that login as a unique
    /// value, and its refusal would reveal the user. So a form that a made-up login at the same domain gets through also
    /// passes, and the refusal of that login replaces one of a duplicate.
    async fn rehearse_over(&mut self, form: &SignUpForm, holder: &Account) -> Result<(), TransactionError> {
        let stored = holder.user.login(&self.catalog).unwrap_or(&form.login);
        let refusal = match self.rehearse(form, stored).await {
            Err(TransactionError::Failed(refusal)) if refusal.code != Code::Forbidden => refusal,
            outcome => return outcome,
        };
        let is_duplicate = is_duplicate(&refusal);
        if !is_duplicate && !self.has_sign_up_trigger() {
            return Err(TransactionError::Failed(refusal));
        }

        let domain = form.login.rfind('@').map_or("", |at| &form.login[at..]);
        let login = format!("{:016x}{domain}", self.database.node().runtime().random());
        let made_up = SignUpForm { login, ..form.clone() };
        match self.rehearse(&made_up, stored).await {
            Err(_) if !is_duplicate => Err(TransactionError::Failed(refusal)),
            outcome => outcome,
        }
    }

    async fn add_pending(&mut self, form: &SignUpForm) -> Result<SignedUp, TransactionError> {
        let runtime = self.database.node().runtime();
        let numbers = form_names::numbers(&self.catalog, form.data_json.as_deref());
        let (directory, transaction) = self.directory();
        let pending = PendingSignUps::of(transaction, directory, &form.login)?.ok_or_else(logins_unindexed)?;
        let id = pending.add(transaction, SignUpForm { numbers, ..form.clone() }, runtime).await?;
        Ok(SignedUp::Pending(MailOrder::SignUp { login: form.login.clone(), id }))
    }

    async fn prove_sign_up(&mut self, token: Token, matched: &StoredPassword) -> Result<GlobalId, TransactionError> {
        self.require_method(SignInMethod::Password)?;
        let mut form = self.pending_form(token)?.ok_or_else(invalid_verification)?;
        if form.password_hash != matched.hash.expose() {
            return Err(wrong_password().into());
        }

        form.data_json = form.data_json.as_ref().map(|data| form_names::renamed(&self.catalog, data, &form.numbers));
        let data_json = form.data_json.as_deref();
        let mut account = match self.account_by_login(&form.login).await? {
            None => self.create_user(record_of(&form)).await?,
            Some(holder) if self.is_unproved(&holder) => {
                refuse_blocked(&holder)?;
                self.prove_address(holder, Proof::Mailbox { data_json }).await?.account
            }
            Some(_) => {
                let message =
                    "An account was created for this email address in the meantime: sign in, or reset the password.";
                return Err(ApiError::new(Code::UniqueViolation, message).into());
            }
        };
        self.end_pending_sign_ups(&form.login)?;
        account.set_password(&matched.hash);
        account.save(&mut self.transaction);
        Ok(account.user.id)
    }

    /// Completes a sign-up with a taken login.
    fn offer_reset(&mut self, account: &Account, spelling: &str) -> Result<SignedUp, ApiError> {
        if !self.verifies_logins() {
            return Err(ApiError::new(Code::UniqueViolation, "This address has an account already: sign in instead."));
        }
        // Saved so that the response waits for a commit, as it does for a new login.
        account.save(&mut self.transaction);
        Ok(SignedUp::Pending(MailOrder::Token { login: spelling.to_owned(), kind: MailKind::Reset }))
    }
}

/// The normal form of a login that a user has chosen.
pub(super) fn check_login(spelling: &str) -> Result<String, ApiError> {
    let login = normalize_login(spelling);
    if !(1..=LOGIN_BYTES_MAX).contains(&login.len()) || login.contains(char::is_control) {
        let message = format!("A login has 1 to {LOGIN_BYTES_MAX} bytes and no control characters.");
        return Err(ApiError::new(Code::BadUserInput, message));
    }
    Ok(login)
}

fn record_of(form: &SignUpForm) -> NewRecord<'_> {
    NewRecord { login: &form.login, data_json: form.data_json.as_deref() }
}

/// Whether a unique value has caused a refusal, also one that a trigger has written.
fn is_duplicate(refusal: &ApiError) -> bool {
    let cause = refusal.extra.iter().find(|(name, _)| *name == "cause");
    let is_of_trigger = cause.is_some_and(|(_, cause)| cause["code"] == serde_json::json!(Code::UniqueViolation));
    refusal.code == Code::UniqueViolation || is_of_trigger
}
