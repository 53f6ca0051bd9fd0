//! Turns a session into an identity, with a cache of verified credentials.
//!
//! The revocation marker validates the cache but never joins a read set: only the caller's own cells do. Invalid
//! credentials are not cached, so they cannot evict valid ones.

use super::activity::ActivityQueue;
use super::credential::{Credential, Verifier, user_principal};
use super::session::admin_principal;
use super::user::Directory;
use super::{Claim, Digest, Identity, Jwt, Origin, Refusal, Session, Token, TokenKind, ViewAs};
use crate::access::{ADMIN, MONITOR, PUBLIC, Principal, USER};
use crate::cache::{BoundedCache, bounded_cache};
use crate::catalog::{Catalog, FieldKind, SignInMethod};
use crate::meta::{CLUSTER, Marker};
use crate::suggest::did_you_mean;
use crate::{ApiError, Code, GlobalId, TransactionError};
use quick_cache::Weighter;
use std::sync::Arc;
use vivarium_consensus::Transaction;
use vivarium_storage::runtime::Runtime;
use vivarium_storage::{Key, Space};

/// The memory of the cached credentials of one database, in KiB. A credential takes under one, beside its JWT.
const CACHED_KIB_MAX: usize = 16 << 10;

/// Authenticates the callers of one database.
pub(crate) struct Authenticator {
    pub activity: ActivityQueue,
    cache: BoundedCache<Digest, CachedCredential, CredentialWeighter>,
    runtime: Runtime,
    admin: Arc<Principal>,
    public: Arc<Principal>,
    closed_key: Key,
}

#[derive(Clone, Copy)]
enum Bearer<'a> {
    Token(&'a Token),
    Jwt(&'a Arc<Jwt>),
}

/// A principal, and whether its roles apply to the whole cluster.
type Caller = (Arc<Principal>, bool);

#[derive(Clone)]
struct CachedCredential {
    credential: Arc<Credential>,
    kib: u64,
}

#[derive(Clone)]
struct CredentialWeighter;

impl Weighter<Digest, CachedCredential> for CredentialWeighter {
    fn weight(&self, _: &Digest, cached: &CachedCredential) -> u64 {
        cached.kib
    }
}

impl Authenticator {
    pub(crate) fn new(runtime: Runtime) -> Authenticator {
        Authenticator {
            activity: ActivityQueue::default(),
            cache: bounded_cache(CACHED_KIB_MAX, CredentialWeighter),
            runtime,
            admin: Arc::new(admin_principal()),
            public: Arc::default(),
            closed_key: Marker::Closed.key(),
        }
    }

    pub(crate) fn cached_count(&self) -> usize {
        self.cache.len()
    }

    /// The caller as of the transaction's snapshot. Every cell that could revoke it is added to the read set.
    pub(crate) async fn identify(
        &self,
        session: &Session,
        directory: Directory<'_>,
        transaction: &mut Transaction,
    ) -> Result<Identity, Refusal> {
        let open = matches!(session.claim, Claim::Development(_)) || !Marker::Closed.is_set(transaction);
        let credential = match &session.claim {
            Claim::Token(token) => Some(self.verify(session, Bearer::Token(token), directory, transaction).await?),
            Claim::Jwt(jwt) => Some(self.verify(session, Bearer::Jwt(jwt), directory, transaction).await?),
            Claim::Assumed(_) | Claim::Anonymous(_) | Claim::Development(_) => None,
        };
        let (principal, cluster_wide) = match (&credential, &session.claim) {
            (Some(credential), _) => (credential.principal.clone(), credential.owner == CLUSTER),
            (None, Claim::Assumed(principal)) => (principal.clone(), true),
            (None, Claim::Anonymous(origin) | Claim::Development(origin)) if open => {
                self.while_open(*origin, directory, transaction)
            }
            (None, _) => (self.public.clone(), false),
        };
        let (principal, cluster_wide) = match &session.view_as {
            Some(target) => (Arc::new(Box::pin(impersonate(&principal, target, directory, transaction)).await?), false),
            None => (principal, cluster_wide),
        };
        let user = directory.catalog.account.zip(principal.user);
        let user = user.map(|(account, document)| GlobalId { collection: account.collection, document });
        let user_version = match (user, credential.as_ref().and_then(|credential| credential.user)) {
            (Some(id), Some((verified, version))) if id == verified => Some(version),
            (Some(id), _) => directory.by_id(transaction, id).await?.map(|user| user.cell.version),
            (None, _) => None,
        };
        Ok(Identity {
            principal,
            cluster_wide,
            open,
            accounts: directory.methods().is_some_and(|methods| methods.has(SignInMethod::Password)),
            user,
            user_version,
            fresh_until: credential.map(|credential| credential.fresh_until),
        })
    }

    fn while_open(&self, origin: Origin, directory: Directory<'_>, transaction: &mut Transaction) -> Caller {
        transaction.depend_on(Space::Meta, &self.closed_key);
        match origin {
            Origin::Local => (self.admin.clone(), true),
            // Another database may have rules, which a web page could bypass by creating a cluster key.
            Origin::ForeignPage if !directory.catalog.has_rules() => {
                (self.admin.clone(), !Marker::Registry.is_set(transaction))
            }
            Origin::ForeignPage | Origin::Remote => (self.public.clone(), false),
        }
    }

    async fn verify(
        &self,
        session: &Session,
        bearer: Bearer<'_>,
        directory: Directory<'_>,
        transaction: &mut Transaction,
    ) -> Result<Arc<Credential>, Refusal> {
        let mut verifier =
            Verifier { transaction, directory, activity: &self.activity, now: self.runtime.now_micros() };
        let (digest, jwt) = match bearer {
            Bearer::Token(token) => (token.digest, None),
            Bearer::Jwt(jwt) => (jwt.digest, Some(jwt)),
        };
        let credential = match self.cache.get(&digest) {
            Some(cached) if verifier.still_holds(&cached.credential, jwt).await? => cached.credential,
            _ => {
                let verified = Arc::new(match bearer {
                    Bearer::Token(token) => match token.kind {
                        TokenKind::Key => verifier.api_key(digest)?,
                        TokenKind::Session => Box::pin(verifier.session(digest, session)).await?,
                        TokenKind::Mail => return Err(Refusal::invalid("an emailed token is not a bearer token")),
                    },
                    Bearer::Jwt(jwt) => Box::pin(verifier.jwt(jwt)).await?,
                });
                let kib = 1 + jwt.map_or(0, |jwt| jwt.bytes().div_ceil(1 << 10)) as u64;
                self.cache.insert(digest, CachedCredential { credential: verified.clone(), kib });
                verified
            }
        };
        credential.guard(transaction);
        Ok(credential)
    }
}

async fn impersonate(
    caller: &Principal,
    target: &ViewAs,
    directory: Directory<'_>,
    transaction: &mut Transaction,
) -> Result<Principal, TransactionError> {
    if !caller.is_admin() {
        return Err(ApiError::new(Code::Forbidden, "Only an admin can view the database as another caller.").into());
    }
    let principal = match target {
        ViewAs::User(name) => user_principal(&directory.find(transaction, name).await?),
        ViewAs::Roles(roles) => {
            roles.iter().try_for_each(|role| check_role(directory.catalog, role))?;
            let name = format!("role={}", Vec::from_iter(roles.iter().map(String::as_str)).join(","));
            Principal { roles: roles.clone(), name, ..Principal::default() }
        }
    };
    let name = format!("{} as {}", super::audit::actor(&caller.name), principal.name);
    // No JWT is an admin's, so only a caller within the process has claims to pass on.
    Ok(Principal { name, claims: caller.claims.clone(), ..principal })
}

/// Refuses a role that the schema does not know, since a typo would silently show what `public` sees.
fn check_role(catalog: &Catalog, role: &str) -> Result<(), ApiError> {
    let account_roles = || match catalog.users()?.field(catalog.account?.role?)?.kind {
        FieldKind::Enum(id) => Some(&catalog.enum_type(id)?.values),
        _ => None,
    };
    let stored = account_roles().into_iter().flatten().map(|value| &value.name);
    let declared = catalog.rules().flat_map(|rule| &rule.roles).chain(stored).map(String::as_str);
    let known: Vec<&str> = declared.chain([ADMIN, MONITOR, USER, PUBLIC]).collect();
    if known.contains(&role) {
        return Ok(());
    }
    Err(ApiError::new(Code::BadUserInput, format!("The schema has no role {role:?}.{}", did_you_mean(role, known))))
}
