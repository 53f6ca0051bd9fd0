//! Authenticates a request, and checks its rate limits and its route's privilege, before its body is read.
//!
//! Routes of apps are checked against the local store only: the database authenticates again in each operation's snapshot.

use super::context::{Limit, RequestContext};
use super::credential::{self, Credential};
use super::occupancy::{Holder, HolderSlot};
use super::response::HttpError;
use super::route::{Handler, Resource};
use crate::auth::jwt::{Issuers, Rejection};
use crate::auth::{Caller, Privilege};
use poem::Request;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use vivarium_consensus::Consistency;
use vivarium_schema::access::{ADMIN, Principal, USER};
use vivarium_schema::auth::{self, Identity, Origin, Token, TokenKind, ViewAs};
use vivarium_schema::database::MAIN_NAME;
use vivarium_schema::{Code, Database, GlobalId, Session};
use vivarium_storage::runtime::{BoxFuture, mutant};

/// How long status and metrics wait for the leader to confirm a caller. They matter most when there is no leader.
const MONITORING_WAIT_MAX: Duration = Duration::from_millis(500);

static KEYLESS_ADMIN: LazyLock<Arc<Principal>> =
    LazyLock::new(|| Arc::new(Principal { roles: [ADMIN.to_owned()].into(), ..Principal::default() }));

/// The caller of a request that may proceed.
///
/// # Errors
/// 400, 401, 403, 404 or 429; 503 when the decision needs a leader and there is none.
pub async fn admit(context: &RequestContext<'_>, request: &Request) -> Result<Caller, HttpError> {
    // The credential in a request to a hook is the provider's, and means nothing here.
    let is_hook = context.route.handler == Handler::Hook;
    let credential = if is_hook { Ok(Credential::Absent) } else { credential::read(request) };
    let credential = credential.inspect_err(|refusal| context.audit("refused", &refusal.message))?;
    let Some(database) = select(context).await? else {
        return Err(Box::pin(unknown_database(context, credential)).await);
    };
    if request.headers().contains_key(&credential::FORWARDED) {
        Box::pin(forward(context, &database, request)).await?;
    }
    let mut session = match credential {
        Credential::Absent if context.route.handler == Handler::File => {
            Box::pin(super::files::token::session(context, &database, request)).await?
        }
        _ => session(context, &database, credential).await?,
    };
    session.diagnostics = context.is_development();
    let (principal, cluster_wide) = if is_keyless_operation(context, &session) {
        (Arc::clone(&KEYLESS_ADMIN), true)
    } else if is_hook {
        (Arc::default(), false)
    } else {
        let identity = identify(context, &database, &session).await?;
        (identity.principal, identity.cluster_wide)
    };
    let mut caller = Caller {
        session,
        principal,
        cluster_wide,
        database_name: Arc::clone(&context.database_name),
        database: context.service.state().database().map(|_| database.clone()),
        confirmed: false,
    };
    authorize(context, &caller)?;
    charge(context, &caller, &database)?;
    if context.route.privilege.needs_leader() {
        context.service.database(&caller)?;
        confirm(context, &mut caller).await?;
    } else if context.route.privilege == Privilege::Monitor {
        try_confirm(context, &mut caller).await?;
    }
    if context.route.takes_view_as() { view_as(context, request, caller) } else { Ok(caller) }
}

/// Whether a caller has no role beyond `public`.
pub fn is_public(caller: &Caller) -> bool {
    caller.principal.is_public()
}

/// Checks a caller again, at the newest version. Handlers call this after reading a body, which a client can delay
/// beyond its revocation.
///
/// # Errors
/// As [`admit`].
pub fn confirm<'a>(context: &'a RequestContext<'_>, caller: &'a mut Caller) -> BoxFuture<'a, Result<(), HttpError>> {
    Box::pin(async move {
        // Only `main` can be selected before it is open.
        let database = caller.database.as_ref().unwrap_or(context.service.state().databases().main());
        let identity = database
            .identify(&caller.session, Consistency::Strong)
            .await
            .map_err(|refusal| rejected(context, refusal))?;
        (caller.principal, caller.cluster_wide, caller.confirmed) = (identity.principal, identity.cluster_wide, true);
        authorize(context, caller)
    })
}

/// As [`confirm`], but leaves the caller unconfirmed if no leader answers promptly.
///
/// # Errors
/// When the caller is no longer valid.
pub fn try_confirm<'a>(
    context: &'a RequestContext<'_>,
    caller: &'a mut Caller,
) -> BoxFuture<'a, Result<(), HttpError>> {
    Box::pin(async move {
        if context.service.state().node().status().leader.is_none() {
            return Ok(());
        }
        match tokio::time::timeout(MONITORING_WAIT_MAX, confirm(context, caller)).await {
            Ok(Err(refusal)) if !refusal.is_outage() => Err(refusal),
            _ => Ok(()),
        }
    })
}

async fn select(context: &RequestContext<'_>) -> Result<Option<Database>, HttpError> {
    let state = context.service.state();
    if &*context.database_name == MAIN_NAME {
        return Ok(Some(state.databases().main().clone()));
    }
    state.database().ok_or_else(|| context.service.not_ready())?;
    Ok(Box::pin(state.databases().get(&context.database_name)).await?)
}

/// For a token, a missing database gives the same response as a database that does not know the token.
async fn unknown_database(context: &RequestContext<'_>, credential: Credential<'_>) -> HttpError {
    let session = match credential {
        Credential::Absent => context.anonymous(),
        Credential::Token(Some(token)) => Session::token(token),
        _ => return context.reject_token("no such database"),
    };
    let identity = context.service.state().databases().main().identify_local(&session).await;
    let is_cluster_wide = identity.is_ok_and(|identity| identity.cluster_wide);
    if is_cluster_wide || (!session.is_revocable() && context.route.is_for_apps()) {
        let message =
            format!("There is no database {:?}. `vivarium database list` shows the names.", context.database_name);
        HttpError::of(Code::NotFound, message)
    } else if session.is_revocable() {
        context.reject_token("no such database")
    } else {
        missing_credential(context.route.privilege)
    }
}

/// Applies `Vivarium-Forwarded`. A wrong one counts as an invalid token of the sender. The answer is never 401, which
/// would tell a client that its user has to sign in again.
async fn forward(context: &RequestContext<'_>, database: &Database, request: &Request) -> Result<(), HttpError> {
    let reword = |refusal: HttpError, code, message: &'static str| match refusal.code {
        Code::Unauthenticated => HttpError::of(code, message),
        _ => refusal,
    };
    let Some((key, address)) = credential::forwarded(request.headers()) else {
        let message = "Send one Vivarium-Forwarded, as key=KEY; for=ADDRESS, with an IPv4 or IPv6 address that has no \
                       port and no brackets.";
        return Err(reword(context.reject_token("Vivarium-Forwarded is malformed"), Code::BadUserInput, message));
    };
    let wrong_key = |refusal| {
        let message = "The key in Vivarium-Forwarded is not a valid key of this database with the role @forward. Create \
                       one with `vivarium key create NAME --role @forward`.";
        reword(refusal, Code::Forbidden, message)
    };
    let Some(token) = Token::parse(key).filter(|token| token.kind == TokenKind::Key) else {
        return Err(wrong_key(context.reject_token("Vivarium-Forwarded has no API key")));
    };
    let principal = identify(context, database, &Session::token(token)).await.map_err(wrong_key)?.principal;
    if !principal.only_forwards() && !mutant("any-key-names-an-address") {
        return Err(wrong_key(context.reject_token(&format!("{} does not have the role @forward", principal.name))));
    }
    context.forward_for(address);
    Ok(())
}

/// The identity that a credential claims. Only a JWT is verified here.
pub(super) async fn session(
    context: &RequestContext<'_>,
    database: &Database,
    credential: Credential<'_>,
) -> Result<Session, HttpError> {
    let reason = match credential {
        Credential::Absent => return Ok(context.anonymous()),
        Credential::Token(Some(token)) => return Ok(Session::token(token)),
        Credential::Token(None) => return Err(context.reject_token("the token is malformed")),
        Credential::Bearer(token) => match &context.service.services().auth.of(&context.database_name).issuers {
            Some(issuers) => return verify_jwt(context, issuers, token).await,
            None => "the token is not Vivarium's, and the database has no issuer of JWTs",
        },
        Credential::Unsupported(reason) => reason,
    };
    // An authenticating proxy may forward its own header to a database that has neither keys nor rules. Only in such a
    // database is a cross-origin page an admin.
    let page = Box::pin(database.identify_local(&Session::anonymous(Origin::ForeignPage))).await;
    if context.origin != Origin::Remote && page.is_ok_and(|page| page.is_admin()) {
        return Ok(context.anonymous());
    }
    Err(context.reject_token(reason))
}

async fn verify_jwt(context: &RequestContext<'_>, issuers: &Issuers, token: &str) -> Result<Session, HttpError> {
    let now = context.service.state().node().runtime().now_micros();
    if let Some(jwt) = issuers.cached(token, &context.database_name, now) {
        return Ok(Session::jwt(jwt));
    }
    let lane = context.is_throttled().then(|| context.service.signature_lane());
    issuers.verify(token, &context.database_name, now, lane).await.map(Session::jwt).map_err(
        |rejection| match rejection {
            Rejection::Invalid(reason) => context.reject_token(reason),
            Rejection::KeysUnavailable => {
                HttpError::of(Code::Unavailable, "The keys of the token's issuer cannot be read now. Try again later.")
            }
        },
    )
}

/// Saves a transaction for local operations on an open database. For an operation, the guard's principal only selects
/// limits.
fn is_keyless_operation(context: &RequestContext<'_>, session: &Session) -> bool {
    matches!(context.route.handler, Handler::Graphql | Handler::Kv | Handler::Rest(Resource::Records))
        && context.origin == Origin::Local
        && !session.is_revocable()
        && context.is_open()
}

/// The limit of failures only slows the lookup down, so that clients who share an address cannot lock each other out.
async fn identify(context: &RequestContext<'_>, database: &Database, session: &Session) -> Result<Identity, HttpError> {
    if let Ok(identity) = database.identify_local(session).await {
        return Ok(identity);
    }
    // The token may be newer than this node's store.
    let lookup = database.identify(session, Consistency::Stale);
    let identified = if !context.is_throttled() {
        lookup.await
    } else if context.service.state().node().status().leader.is_some() {
        Box::pin(context.service.lookup_lane().run(lookup)).await
    } else {
        // Each would hold the lane until its deadline.
        return Err(HttpError::of(Code::Unavailable, "No leader is reachable to check this token. Try again later."));
    };
    identified.map_err(|refusal| rejected(context, refusal))
}

fn rejected(context: &RequestContext<'_>, auth::Refusal { abort, reason }: auth::Refusal) -> HttpError {
    match HttpError::from(abort) {
        refusal if refusal.code == Code::Unauthenticated => context.reject_token(&reason.unwrap_or_default()),
        refusal => refusal,
    }
}

fn authorize(context: &RequestContext<'_>, caller: &Caller) -> Result<(), HttpError> {
    let privilege = context.route.privilege;
    if caller.has(privilege) {
        return Ok(());
    }
    audit_refusal(context, caller);
    if caller.session.is_revocable() { Ok(caller.require(privilege)?) } else { Err(missing_credential(privilege)) }
}

/// Logs that a valid caller was refused.
pub fn audit_refusal(context: &RequestContext<'_>, caller: &Caller) {
    context.audit("refused", &format!("{} at {}", caller.loggable_name(), context.route.path));
}

fn missing_credential(privilege: Privilege) -> HttpError {
    HttpError::of(
        Code::Unauthenticated,
        format!("This needs {}. Send it as Authorization: Bearer KEY.", privilege.credential()),
    )
}

/// Counts a request against the rate limits.
///
/// The caller's own limit comes first, so that its refused requests do not use up the database's quota.
/// Public callers have a bucket of their own, so that they cannot lock out keys and users.
pub fn charge(context: &RequestContext<'_>, caller: &Caller, database: &Database) -> Result<(), HttpError> {
    let is_download = context.route.handler == Handler::File;
    if is_public(caller) {
        context.charge(if is_download { Limit::PublicDownloads } else { Limit::Public })?;
    } else if caller.principal.roles.contains(USER) {
        let limit = if is_download { Limit::UserDownloads } else { Limit::User };
        context.charge(limit(database.id(), &caller.principal.name))?;
    }
    // Admins must be able to revoke the key that exhausts the quota.
    match database.quotas().requests_per_second.filter(|_| context.route.is_for_apps()) {
        Some(per_second) => {
            context.charge(Limit::Database { id: database.id(), per_second, public: is_public(caller) })
        }
        None => Ok(()),
    }
}

/// Counts a socket or a subscription against its caller's limits, until the slots are dropped.
///
/// # Errors
/// 429 at a limit.
pub fn hold(context: &RequestContext<'_>, caller: &Caller, database: &Database) -> Result<Vec<HolderSlot>, HttpError> {
    let limits = &context.service.options().rate_limits;
    let hold = |holder, limit, setting: &str| {
        context.service.occupancy().hold(holder, limit).ok_or_else(|| {
            context.audit("rate-limited", setting);
            let message =
                format!("{limit} sockets and subscriptions are open (rate_limits.{setting}). Close one first.");
            HttpError::of(Code::RateLimited, message)
        })
    };
    Ok(if context.is_unlimited() {
        Vec::new()
    } else if is_public(caller) {
        vec![
            hold(Holder::Address(context.address()), limits.address_subscriptions_max, "address_subscriptions_max")?,
            hold(Holder::Public, limits.public_subscriptions_max, "public_subscriptions_max")?,
        ]
    } else if caller.principal.roles.contains(USER) {
        let user = Holder::User(database.id(), caller.principal.name.clone());
        vec![hold(user, limits.user_subscriptions_max, "user_subscriptions_max")?]
    } else {
        Vec::new()
    })
}

/// Applies `Vivarium-As` to the caller's session. [`confirm`] cannot follow, because it would check the other identity.
///
/// # Errors
/// 400 for a malformed header; 403 unless the caller is an admin.
pub fn view_as(context: &RequestContext<'_>, request: &Request, mut caller: Caller) -> Result<Caller, HttpError> {
    let Some((view_as, text)) = credential::view_as(request.headers())? else { return Ok(caller) };
    if !caller.has(Privilege::Admin) {
        audit_refusal(context, &caller);
        return Err(HttpError::of(Code::Forbidden, "Only admins may send Vivarium-As."));
    }
    // A login may be encrypted, which only the operation's catalog tells.
    let has_keys = |database: &Database| !database.node().master_keys().fingerprints().is_empty();
    let is_login = matches!(&view_as, ViewAs::User(user) if GlobalId::parse(user).is_none());
    let text = if is_login && caller.database.as_ref().is_none_or(has_keys) { "a user, by login" } else { text };
    context.audit("view-as", &format!("{} as {text}", caller.loggable_name()));
    caller.session = caller.session.view_as(view_as);
    caller.session.diagnostics = true;
    Ok(caller)
}
