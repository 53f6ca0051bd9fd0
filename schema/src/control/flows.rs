//! Starting and finishing the flows of providers and passkeys. The server checks tokens and signatures in between.
//!
//! Invariant: a flow that adds a way into an account begins in a fresh session, and only that session finishes it.

use super::Accounts;
use super::accounts::{has_session_token, refuse_blocked};
use super::proof::{Proof, Proved};
use crate::auth::account::Account;
use crate::auth::{
    self, Entered, Flow, FlowPurpose, NoticeKind, Passkey, ProvedIdentity, Secret, SignedIn, check_address,
    invalid_proof, normalize_login,
};
use crate::catalog::SignInMethod;
use crate::database::transact::Attempt;
use crate::{ApiError, Code, GlobalId, Session, TransactionError};
use vivarium_storage::runtime::{BoxFuture, mutant};

/// The user in whose session a flow begins, as an authenticator needs it.
pub struct PasskeyOwner {
    /// The record.
    pub user: GlobalId,
    /// Its login.
    pub login: String,
    /// The passkeys that it has.
    pub passkeys: Vec<Passkey>,
}

/// How the flow of a provider has ended.
pub enum ProviderOutcome {
    /// With a new session.
    Entered(Entered),
    /// The identity now belongs to the user in whose session the flow began.
    Linked(GlobalId),
}

impl<'f> Accounts<'f> {
    /// Starts a flow. With a session, that of a provider links an identity. Only a database's first flow may write.
    ///
    /// # Errors
    /// `NOT_FOUND` without the method; `UNAUTHENTICATED` or `FORBIDDEN` without a fresh session, where one is needed;
    /// node errors.
    pub fn start_flow(
        self,
        session: &'f Session,
        purpose: FlowPurpose,
    ) -> BoxFuture<'f, Result<(Flow, Option<PasskeyOwner>), TransactionError>> {
        Box::pin(async move {
            let (database, purpose) = (self.database, &purpose);
            database
                .transact(database.control_options(), |attempt| {
                    Box::pin(async move {
                        attempt.require_method(method_of(purpose))?;
                        let adds_a_way = match purpose {
                            FlowPurpose::Provider { .. } => has_session_token(session),
                            FlowPurpose::CreatePasskey => true,
                            FlowPurpose::GetPasskey => false,
                        };
                        let own = if adds_a_way { Some(attempt.fresh_session(session).await?) } else { None };
                        let runtime = database.node().runtime();
                        auth::create_cursor_key(&mut attempt.transaction, database.id(), runtime)?;
                        let key = auth::cursor_key(&mut attempt.transaction, database.id()).await?;
                        let key = key.expect("the key was just created");
                        let (cluster, began_in) = (attempt.transaction.cluster(), own.as_ref().map(|(id, _)| *id));
                        let flow = Flow::start(&key, cluster.as_bytes(), purpose.clone(), began_in, runtime);
                        let owner = own.map(|(_, Account { user, state })| PasskeyOwner {
                            user: user.id,
                            login: user.login(&attempt.catalog).unwrap_or_default().to_owned(),
                            passkeys: state.passkeys,
                        });
                        Ok((flow, owner))
                    })
                })
                .await
        })
    }

    /// The flow of a text, if this caller can still finish it.
    ///
    /// # Errors
    /// [`invalid_proof`]; `NOT_FOUND` without the method; node errors.
    pub fn open_flow(self, session: &'f Session, text: &'f Secret) -> BoxFuture<'f, Result<Flow, TransactionError>> {
        Box::pin(async move {
            let mut attempt = self.database.begin_read().await?;
            let key = auth::cursor_key(&mut attempt.transaction, self.database.id()).await?;
            let key = key.ok_or_else(|| invalid_proof("the database has started no flow"))?;
            let flow = Flow::open(&key, attempt.transaction.cluster().as_bytes(), text)?;
            attempt.require_method(method_of(flow.purpose()))?;
            flow.check(&mut attempt.transaction, self.database.id(), attempt.now)?;
            attempt.owner_of_flow(&flow, session).await?;
            Ok(flow)
        })
    }

    /// Finishes the flow of a provider. `data_json` has the other fields of a new user.
    ///
    /// # Errors
    /// As [`Accounts::open_flow`]; `UNIQUE_VIOLATION` if the identity or its address is another user's; `FORBIDDEN` for
    /// a blocked user, or a new one without an address; those of creating a record.
    pub fn finish_provider(
        self,
        session: &'f Session,
        flow: &'f Flow,
        proved: &'f ProvedIdentity,
        data_json: Option<&'f str>,
    ) -> BoxFuture<'f, Result<ProviderOutcome, TransactionError>> {
        Box::pin(async move {
            let options = match login_of(proved) {
                Some(login) => self.proof_options(&login).await?,
                None => self.database.control_options(),
            };
            self.database
                .transact(options, |attempt| {
                    Box::pin(async move {
                        attempt.spend_flow(flow, SignInMethod::Provider)?;
                        let holder = attempt.account_by_identity(proved).await?;
                        let is_new = holder.is_none();
                        let outcome = match (attempt.owner_of_flow(flow, session).await?, holder) {
                            (Some(own), holder) => ProviderOutcome::Linked(attempt.link(own, holder, proved)?),
                            (None, Some(holder)) => {
                                ProviderOutcome::Entered(attempt.enter_linked(holder, proved).await?)
                            }
                            (None, None) => ProviderOutcome::Entered(attempt.enter_unlinked(proved, data_json).await?),
                        };

                        let existing = match &outcome {
                            ProviderOutcome::Entered(entered) => (!entered.is_created).then_some(entered.session.user),
                            ProviderOutcome::Linked(user) => Some(*user),
                        };
                        if let Some(user) = existing.filter(|_| is_new) {
                            self.announce(attempt, user, NoticeKind::IdentityAdded(proved.provider.clone())).await?;
                        }
                        Ok(outcome)
                    })
                })
                .await
        })
    }

    /// Finishes a flow that adds a passkey, and returns its user.
    ///
    /// # Errors
    /// As [`Accounts::open_flow`]; `PRECONDITION_FAILED` if the user has too many, or for a name during an upgrade;
    /// `BAD_USER_INPUT` for an invalid name.
    pub fn add_passkey(
        self,
        session: &'f Session,
        flow: &'f Flow,
        passkey: &'f Passkey,
    ) -> BoxFuture<'f, Result<GlobalId, TransactionError>> {
        Box::pin(async move {
            self.database
                .transact(self.database.control_options(), |attempt| {
                    Box::pin(async move {
                        attempt.spend_flow(flow, SignInMethod::Passkey)?;
                        let owner = attempt.owner_of_flow(flow, session).await?;
                        let mut account = owner.ok_or_else(|| invalid_proof("the flow began without a session"))?;
                        account.add_passkey(passkey.clone())?;
                        account.save(&mut attempt.transaction);
                        self.announce(attempt, account.user.id, NoticeKind::PasskeyAdded).await?;
                        Ok(account.user.id)
                    })
                })
                .await
        })
    }

    /// A user's passkey, for the server to check a signature.
    ///
    /// # Errors
    /// [`invalid_proof`] if there is none; node errors.
    pub fn passkey(self, user: GlobalId, id: &'f str) -> BoxFuture<'f, Result<Passkey, TransactionError>> {
        Box::pin(async move {
            let account = self.database.begin_read().await?.account_by_id(user).await?;
            let passkey = account.and_then(|account| account.state.passkeys.into_iter().find(|it| it.id == id));
            Ok(passkey.ok_or_else(unknown_passkey)?)
        })
    }

    /// Finishes a flow with a session, after the server has verified a signature of `signed`, which has the new counter.
    ///
    /// # Errors
    /// As [`Accounts::open_flow`]; `FORBIDDEN` if the user is blocked or unverified.
    pub fn sign_in_by_passkey(
        self,
        flow: &'f Flow,
        user: GlobalId,
        signed: &'f Passkey,
    ) -> BoxFuture<'f, Result<SignedIn, TransactionError>> {
        Box::pin(async move {
            self.database
                .transact(self.database.control_options(), |attempt| {
                    Box::pin(async move {
                        attempt.spend_flow(flow, SignInMethod::Passkey)?;
                        let mut account = attempt.account_by_id(user).await?.ok_or_else(unknown_passkey)?;
                        let is_signer = |it: &&mut Passkey| it.id == signed.id && it.public_key == signed.public_key;
                        let stored = account.state.passkeys.iter_mut().find(is_signer).ok_or_else(unknown_passkey)?;
                        if stored.counter != 0 && signed.counter <= stored.counter {
                            let reason =
                                format!("user:{user}: the counter of a passkey has not grown, as in a copy of it");
                            return Err(invalid_proof(reason).into());
                        }
                        stored.counter = signed.counter;
                        stored.last_used_at = Some(attempt.now);
                        attempt.admit(account)
                    })
                })
                .await
        })
    }
}

impl Attempt<'_> {
    fn spend_flow(&mut self, flow: &Flow, method: SignInMethod) -> Result<(), TransactionError> {
        self.require_method(method)?;
        if method_of(flow.purpose()) != method {
            return Err(invalid_proof("the flow is for another method").into());
        }
        flow.spend(&mut self.transaction, self.database.id(), self.now)
    }

    /// The account in whose session a flow began, if it did. That must be the caller's session.
    async fn owner_of_flow(&mut self, flow: &Flow, session: &Session) -> Result<Option<Account>, TransactionError> {
        let Some(began_in) = flow.session() else { return Ok(None) };
        match self.own_session(session).await? {
            (own, account) if own == began_in => Ok(Some(account)),
            _ => Err(invalid_proof("the flow began in another session").into()),
        }
    }

    async fn account_by_identity(&mut self, proved: &ProvedIdentity) -> Result<Option<Account>, TransactionError> {
        let (directory, transaction) = self.directory();
        let account = Account::by_identity(transaction, directory.database, proved.id()).await?;
        Ok(account.filter(|account| directory.covers(account.user.id)))
    }

    fn link(
        &mut self,
        mut own: Account,
        holder: Option<Account>,
        proved: &ProvedIdentity,
    ) -> Result<GlobalId, ApiError> {
        match holder {
            Some(holder) if holder.user.id == own.user.id => {}
            Some(_) => {
                let message = "This identity belongs to another account: sign in with it, and unlink it there.";
                return Err(ApiError::new(Code::UniqueViolation, message));
            }
            None => {
                own.link(&mut self.transaction, proved, self.now)?;
                own.save(&mut self.transaction);
            }
        }
        Ok(own.user.id)
    }

    async fn enter_linked(&mut self, account: Account, proved: &ProvedIdentity) -> Result<Entered, TransactionError> {
        let is_its_address =
            account.user.login(&self.catalog).is_some_and(|it| Some(normalize_login(it)) == login_of(proved));
        if !is_its_address || account.user.verified(&self.catalog) != Some(false) {
            return Ok(Entered { session: self.admit(account)?, is_created: false });
        }
        // An admin has changed the login to the provider's address.
        refuse_blocked(&account)?;
        let mut account = self.prove_address(account, Proof::Mailbox { data_json: None }).await?.account;
        account.link(&mut self.transaction, proved, self.now)?;
        Ok(Entered { session: self.start_session(account)?, is_created: false })
    }

    async fn enter_unlinked(
        &mut self,
        proved: &ProvedIdentity,
        data_json: Option<&str>,
    ) -> Result<Entered, TransactionError> {
        let Some(login) = login_of(proved) else {
            let message = "The provider has no verified address for you. Verify it there, or sign in another way and \
                           link the provider.";
            return Err(ApiError::new(Code::Forbidden, message).into());
        };
        let holder = self.account_by_login(&login).await?;
        if !proved.links_by_address && holder.as_ref().is_some_and(|holder| self.resists_provider(holder)) {
            let message = "This address has an account already: sign in another way, and then link the provider.";
            return Err(ApiError::new(Code::UniqueViolation, message).into());
        }
        let Proved { mut account, is_created } = self.enter_by_address(&login, holder, data_json).await?;
        account.link(&mut self.transaction, proved, self.now)?;
        Ok(Entered { session: self.start_session(account)?, is_created })
    }

    /// Whether an account keeps out a provider that has only proved its address. An unverified account does not, nor one
    /// without any way in, such as that of an imported or a restored user.
    fn resists_provider(&self, account: &Account) -> bool {
        if account.user.verified(&self.catalog) == Some(false) && !mutant("unproved-address-keeps-provider-out") {
            return self.belongs_to_issuer(account);
        }
        self.has_way_in(account) || account.user.subject(&self.catalog).is_some()
    }
}

/// The login that an identity has proved. The lower case of a capital beyond ASCII may be another mailbox: that of the
/// Kelvin sign is k.
fn login_of(proved: &ProvedIdentity) -> Option<String> {
    let address = proved.address.as_deref()?;
    check_address(address).ok().filter(|login| login.eq_ignore_ascii_case(address))
}

fn method_of(purpose: &FlowPurpose) -> SignInMethod {
    match purpose {
        FlowPurpose::Provider { .. } => SignInMethod::Provider,
        FlowPurpose::CreatePasskey | FlowPurpose::GetPasskey => SignInMethod::Passkey,
    }
}

fn unknown_passkey() -> ApiError {
    invalid_proof("the passkey is unknown")
}
