//! Verifies an API key, a session token or a JWT against a snapshot, and determines how long the result may be cached.

use super::account::{Account, SessionToken};
use super::activity::{self, Activity, ActivityQueue};
use super::api_key::{ApiKey, RevokedKey};
use super::cells::CellKind;
use super::time::{DAY, MINUTE};
use super::user::{Directory, User};
use super::{Digest, Jwt, Refusal, Session};
use crate::GlobalId;
use crate::access::{ADMIN, BACKUP, FORWARD, MONITOR, Principal, USER};
use crate::meta::{self, CLUSTER, Marker};
use std::sync::Arc;
use std::time::Duration;
use vivarium_consensus::{Error, Transaction};
use vivarium_storage::runtime::{self, mutant, sometimes};
use vivarium_storage::{DatabaseId, Key, Space, Version};

/// The longest validity of a JWT, with clock tolerance. A token without `iat` is assumed to be this much older than its
/// expiry.
const JWT_LIFETIME_MAX: u64 = DAY + MINUTE;

/// A verified credential, with everything that the verification depended on.
pub(super) struct Credential {
    pub principal: Arc<Principal>,
    pub owner: DatabaseId,
    /// The cells that a revocation would write.
    cells: Vec<Key>,
    /// The user's record and its version. Ordinary mutations change it without moving the revocation marker.
    pub user: Option<(GlobalId, Version)>,
    /// A JWT as the server has read it. With other settings of its issuer, the same text has other contents.
    jwt: Option<Arc<Jwt>>,
    revocation: Version,
    schema: u32,
    /// When to verify again: at the expiry, or when another day's use has to be recorded.
    pub fresh_until: u64,
}

/// One verification.
pub(super) struct Verifier<'a> {
    pub transaction: &'a mut Transaction,
    pub directory: Directory<'a>,
    pub activity: &'a ActivityQueue,
    pub now: u64,
}

impl Credential {
    /// Makes the transaction's commit conflict with a revocation of this credential.
    pub(super) fn guard(&self, transaction: &mut Transaction) {
        if !mutant("commit-ignores-revocation") {
            self.cells.iter().for_each(|key| transaction.depend_on(Space::Meta, key));
        }
    }
}

impl Verifier<'_> {
    /// Whether the result of a verification in another snapshot, older or newer, is valid in this one.
    pub(super) async fn still_holds(&mut self, cached: &Credential, jwt: Option<&Arc<Jwt>>) -> Result<bool, Error> {
        if cached.revocation != Marker::Revocation(cached.owner).version(self.transaction)
            && !mutant("cached-credential-survives-revoke")
        {
            sometimes("a revocation invalidates a cached credential");
            return Ok(false);
        }
        if self.now >= cached.fresh_until || cached.schema != self.directory.catalog.version {
            return Ok(false);
        }
        if cached.jwt.as_ref() != jwt && !mutant("cached-jwt-keeps-roles") {
            return Ok(false);
        }
        let user = match (cached.user, jwt) {
            (Some((id, _)), _) => self.directory.by_id(self.transaction, id).await?,
            (None, Some(jwt)) => self.directory.by_subject(self.transaction, &jwt.subject).await?,
            (None, None) => None,
        };
        Ok(user.map(|user| (user.id, user.cell.version)) == cached.user)
    }

    pub(super) fn api_key(&mut self, digest: Digest) -> Result<Credential, Refusal> {
        // A planted bug: the keys of the first database open all others.
        let database = if mutant("key-opens-other-databases") { DatabaseId(1) } else { self.directory.database };
        for (owner, prefix) in [(database, "key"), (CLUSTER, "cluster-key")] {
            let cell = CellKind::ApiKey.key(owner, &digest.0);
            if let Some(key) = meta::peek::<ApiKey>(self.transaction, &cell)? {
                if key.has_expired(self.now) {
                    return Err(Refusal::invalid(format!("key {} has expired", key.name)));
                }
                let fresh_until = self.record_use(owner, digest)?.min(key.expires_at.unwrap_or(u64::MAX));
                let principal =
                    Principal { name: format!("{prefix}:{}", key.name), roles: key.roles, ..Principal::default() };
                return Ok(Credential { cells: vec![cell], ..self.credential(owner, principal, None, fresh_until) });
            }
            if let Some(key) = meta::peek::<RevokedKey>(self.transaction, &CellKind::RevokedKey.key(owner, &digest.0))?
            {
                return Err(Refusal::invalid(format!("key {} was revoked", key.name)));
            }
        }
        Err(Refusal::invalid("the key is unknown in this database"))
    }

    pub(super) async fn session(&mut self, digest: Digest, claimed: &Session) -> Result<Credential, Refusal> {
        let Directory { database, .. } = self.directory;
        let (token, account) = SessionToken::resolve(self.transaction, database, digest)
            .await?
            .filter(|(_, account)| self.directory.methods().is_some() && self.directory.covers(account.user.id))
            .ok_or_else(|| Refusal::invalid("the session is unknown or no longer valid"))?;
        let (user, grace_until) = (account.user.id, token.grace_until.unwrap_or(u64::MAX));
        if self.now >= grace_until {
            if claimed.is_established {
                return Err(Refusal::invalid(format!("the token of an open connection of user {user} was replaced")));
            }
            self.activity.push(Activity::Reused(database, digest));
            return Err(Refusal::invalid(format!(
                "a replaced token of user {user} was reused, which revokes its session"
            )));
        }
        let expires_at = account.session_expiry(self.transaction, token.session)?;
        if self.now >= expires_at {
            return Err(Refusal::invalid(format!("the session of user {user} has expired")));
        }
        let fresh_until = self.record_use(database, digest)?.min(expires_at).min(grace_until);
        Ok(self.credential(database, user_principal(&account.user), Some(&account), fresh_until))
    }

    pub(super) async fn jwt(&mut self, jwt: &Arc<Jwt>) -> Result<Credential, Refusal> {
        if self.now >= jwt.expires_at {
            return Err(Refusal::invalid("the JWT has expired"));
        }
        let cell = not_before_key(self.directory.database, &jwt.subject);
        let issued_at = jwt.issued_at.unwrap_or(jwt.expires_at.saturating_sub(JWT_LIFETIME_MAX));
        if meta::peek::<u64>(self.transaction, &cell)?.is_some_and(|signed_out_at| issued_at <= signed_out_at) {
            return Err(Refusal::invalid("the JWT was issued before its subject was signed out"));
        }
        let user = self.directory.by_subject(self.transaction, &jwt.subject).await?;
        let account = user.map(|user| Account::of(self.transaction, user)).transpose()?;
        if let Some(account) = account.as_ref().filter(|account| account.state.blocked) {
            return Err(Refusal::invalid(format!("user {} is blocked", account.user.id)));
        }
        let roles =
            jwt.roles.iter().map(String::as_str).filter(|role| ![ADMIN, BACKUP, FORWARD, MONITOR].contains(role));
        let principal = Principal {
            roles: roles.chain([USER]).map(str::to_owned).collect(),
            user: account.as_ref().map(|account| account.user.id.document),
            claims: Some(jwt.claims.clone()),
            name: format!("jwt:{}", jwt.subject),
        };
        let mut credential = self.credential(self.directory.database, principal, account.as_ref(), jwt.expires_at);
        credential.cells.push(cell);
        credential.jwt = Some(jwt.clone());
        Ok(credential)
    }

    fn credential(
        &self,
        owner: DatabaseId,
        principal: Principal,
        account: Option<&Account>,
        fresh_until: u64,
    ) -> Credential {
        Credential {
            principal: Arc::new(principal),
            owner,
            cells: account.map(Account::key).into_iter().collect(),
            user: account.map(|account| (account.user.id, account.user.cell.version)),
            jwt: None,
            revocation: Marker::Revocation(owner).version(self.transaction),
            schema: self.directory.catalog.version,
            fresh_until,
        }
    }

    /// Queues a token's first use of the day. Returns when the next use has to be recorded.
    fn record_use(&self, owner: DatabaseId, digest: Digest) -> Result<u64, Error> {
        let today = self.now / DAY;
        let is_recorded = activity::last_use(self.transaction, owner, digest)?.is_some_and(|time| time / DAY >= today)
            || self.activity.push(Activity::Used(owner, digest));
        Ok(if is_recorded { (today + 1) * DAY } else { self.now })
    }
}

/// Invalidates the JWTs of a subject that were issued at or before `time`.
pub(crate) fn sign_out_subject(
    transaction: &mut Transaction,
    database: DatabaseId,
    subject: &str,
    time: u64,
) -> Result<(), Error> {
    let key = not_before_key(database, subject);
    let time = meta::get::<u64>(transaction, &key)?.unwrap_or(0).max(time);
    meta::put(transaction, key, &time);
    Marker::Revocation(database).touch(transaction);
    Ok(())
}

/// Waits until new JWTs are newer than a sign-out. `iat` counts whole seconds, so a token that was issued just after
/// the answer could not be told from those before it.
pub(crate) async fn outwait_sign_out() {
    runtime::sleep(Duration::from_secs(1)).await;
}

pub(super) fn user_principal(user: &User) -> Principal {
    Principal {
        roles: [USER.to_owned()].into(),
        user: Some(user.id.document),
        claims: None,
        name: format!("user:{}", user.id),
    }
}

fn not_before_key(database: DatabaseId, subject: &str) -> Key {
    CellKind::NotBefore.key(database, &Digest::of(subject.as_bytes()).0)
}
