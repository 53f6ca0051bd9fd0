//! The sign-ins of the workload `access`. It plays the mailbox, the provider and the authenticator.

use crate::workload::access::{Grant, GrantKind};
use vivarium_schema::auth::{
    Flow, FlowPurpose, Mail, MailKind, Origin, Passkey, ProvedIdentity, Secret, Sending, SignedIn, SignedUp,
    StoredPassword, Token,
};
use vivarium_schema::control::{Accounts, ProviderOutcome, Users};
use vivarium_schema::{ApiError, Code, Database, GlobalId, Session, TransactionError};
use vivarium_storage::runtime::sometimes;

/// Signs a new user up. Returns the token of its session, and the link or the flow that is now used up.
pub(super) async fn first(
    database: &Database,
    kind: GrantKind,
    address: &str,
) -> Result<(Secret, Option<Secret>), TransactionError> {
    let accounts = Accounts::of(database);
    match kind {
        GrantKind::Code => {
            let (session, mail) = by_code(accounts, address).await?;
            Ok((session.token, Some(mail.token)))
        }
        GrantKind::Identity => {
            let flow = start(accounts, provider()).await?;
            let proved = ProvedIdentity { address: Some(address.to_owned()), ..identity(address) };
            Ok((by_provider(accounts, &flow, &proved).await?.token, Some(flow.text().clone())))
        }
        GrantKind::Passkey => {
            let (first, _) = by_code(accounts, address).await?;
            let session = Session::token(parsed(&first.token));
            let (flow, _) = accounts.start_flow(&session, FlowPurpose::CreatePasskey).await?;
            accounts.add_passkey(&session, &flow, &passkey()).await?;
            let flow = start(accounts, FlowPurpose::GetPasskey).await?;
            Ok((accounts.sign_in_by_passkey(&flow, first.user, &passkey()).await?.token, Some(flow.text().clone())))
        }
        _ => Ok((by_password(accounts, address).await?.token, None)),
    }
}

/// Signs in with a grant's identity or passkey, and out. `None` if it is denied.
pub(super) async fn again(database: &Database, grant: &Grant) -> Result<Option<GlobalId>, TransactionError> {
    let accounts = Accounts::of(database);
    let purpose = if grant.kind == GrantKind::Identity { provider() } else { FlowPurpose::GetPasskey };
    let flow = start(accounts, purpose).await?;
    // Not `UNAUTHENTICATED`, which a flow also gets when a clock jumps.
    let Some(session) = unless(Code::Forbidden, finish(database, grant, &flow).await)? else { return Ok(None) };
    // A user's sessions are bounded, and the grant's own must not be evicted.
    unless(Code::Unauthenticated, accounts.sign_out(&Session::token(parsed(&session.token))).await)?;
    Ok(Some(session.user))
}

/// Signs in with the proof that a grant has used up. `None` if that is denied, or there is none.
pub(super) async fn reuse(database: &Database, grant: &Grant) -> Result<Option<GlobalId>, TransactionError> {
    let (accounts, Some(proof)) = (Accounts::of(database), grant.proof.clone().map(Secret::new)) else {
        return Ok(None);
    };
    let signed_in = if grant.kind == GrantKind::Code {
        accounts.sign_in_by_link(&proof, None).await.map(|entered| entered.session)
    } else {
        match accounts.open_flow(&visitor(), &proof).await {
            Ok(flow) => finish(database, grant, &flow).await,
            Err(refusal) => Err(refusal),
        }
    };
    let session = unless(Code::Unauthenticated, signed_in)?;
    sometimes("a used code or flow is tried again");
    Ok(session.map(|session| session.user))
}

async fn by_password(accounts: Accounts<'_>, address: &str) -> Result<SignedIn, TransactionError> {
    let SignedUp::Pending(order) = accounts.sign_up(address, &Secret::new("hash".into()), None).await? else {
        return Err(taken());
    };
    let mail = accounts.issue_mail(&order, Sending::First).await?;
    let mail = mail.filter(|mail| mail.kind == MailKind::Verify).ok_or_else(taken)?;
    let stored = accounts.password_of_mail(parsed(&mail.token)).await?.expect("the user has signed up with one");
    let user = accounts.verify_login_with_password(parsed(&mail.token), &stored).await?;
    accounts.sign_in(&StoredPassword { user, ..stored }).await
}

async fn by_code(accounts: Accounts<'_>, address: &str) -> Result<(SignedIn, Mail), TransactionError> {
    let order = accounts.order_mail(address, MailKind::SignIn).await?;
    let mail = accounts.issue_mail(&order, Sending::First).await?.ok_or_else(taken)?;
    let code = mail.code.clone().expect("a sign-in has a code");
    Ok((accounts.sign_in_by_code(address, &code, None).await?.session, mail))
}

async fn by_provider(
    accounts: Accounts<'_>,
    flow: &Flow,
    proved: &ProvedIdentity,
) -> Result<SignedIn, TransactionError> {
    match accounts.finish_provider(&visitor(), flow, proved, None).await? {
        ProviderOutcome::Entered(entered) => Ok(entered.session),
        ProviderOutcome::Linked(_) => unreachable!("the flow began without a session"),
    }
}

/// Finishes a flow as the user of a grant.
async fn finish(database: &Database, grant: &Grant, flow: &Flow) -> Result<SignedIn, TransactionError> {
    let accounts = Accounts::of(database);
    if grant.kind == GrantKind::Identity {
        return by_provider(accounts, flow, &identity(&grant.name)).await;
    }
    // An authenticator would have kept the id.
    let users = Users::of(database).list(&Session::admin(), None, usize::MAX).await?;
    let user = users.iter().find(|user| user.login.as_deref() == Some(grant.name.as_str()));
    let user = user.ok_or_else(|| ApiError::new(Code::NotFound, "the user is gone"))?.id;
    accounts.sign_in_by_passkey(flow, user, &passkey()).await
}

async fn start(accounts: Accounts<'_>, purpose: FlowPurpose) -> Result<Flow, TransactionError> {
    Ok(accounts.start_flow(&visitor(), purpose).await?.0)
}

/// Without an address, so that it signs nobody up.
fn identity(subject: &str) -> ProvedIdentity {
    let (provider, issuer) = ("provider".to_owned(), "issuer".to_owned());
    ProvedIdentity { provider, issuer, subject: subject.to_owned(), address: None, links_by_address: false }
}

fn passkey() -> Passkey {
    Passkey {
        id: "id".to_owned(),
        public_key: "key".to_owned(),
        counter: 0,
        created_at: 0,
        name: None,
        last_used_at: None,
    }
}

fn provider() -> FlowPurpose {
    FlowPurpose::Provider { name: "provider".to_owned(), redirect: None }
}

fn visitor() -> Session {
    Session::anonymous(Origin::Remote)
}

fn parsed(token: &Secret) -> Token {
    Token::parse(token.expose()).expect("a node issued the token")
}

/// Each address is new, so only the call's own commit can have used it.
fn taken() -> TransactionError {
    ApiError::new(Code::UniqueViolation, "the address has had a mail already").into()
}

/// `None` for a refusal with this code.
fn unless<T>(code: Code, result: Result<T, TransactionError>) -> Result<Option<T>, TransactionError> {
    match result {
        Err(TransactionError::Failed(failure)) if failure.code == code => Ok(None),
        result => result.map(Some),
    }
}
