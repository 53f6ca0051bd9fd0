//! API keys. Within its owner a name has one current key, and the keys that rotation replaced until their grace period
//! ends.

use super::cells::CellKind;
use super::scram::ScramKeys;
use super::time::{self, DAY};
use super::{Digest, Secret, Token, activity};
use crate::access::{ADMIN, BACKUP, FORWARD, MONITOR, USER};
use crate::meta::{self, CLUSTER, Marker};
use crate::{ApiError, Code};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::time::Duration;
use vivarium_consensus::{Error, Transaction};
use vivarium_storage::{DatabaseId, Space};

/// How long a rotated key stays valid by default.
pub const ROTATION_GRACE: Duration = Duration::from_micros(DAY);

const DEFAULT_LIFETIME: u64 = 90 * DAY;
/// Maximum keys per owner, because every change reads them all.
const KEYS_MAX: usize = 1_000;
const ROLES_MAX: usize = 32;
const NAME_BYTES_MAX: usize = 64;
/// A key with one of these roles has no other.
const SINGLE_PURPOSE: [&str; 2] = [BACKUP, FORWARD];

/// When a new key expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expiry {
    /// After 90 days; never for a key with the role `admin` or `@backup`.
    Default,
    /// It is valid until revoked.
    Never,
    /// After this time.
    After(Duration),
}

/// A key to create.
#[derive(Clone, Debug)]
pub struct NewKey {
    /// Unique within its scope.
    pub name: String,
    /// The roles that it grants.
    pub roles: BTreeSet<String>,
    /// When it expires.
    pub expiry: Expiry,
}

/// A key, without its token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyInfo {
    /// Its name.
    pub name: String,
    /// Its database; `None` for a cluster key.
    pub database: Option<DatabaseId>,
    /// The roles that it grants.
    pub roles: BTreeSet<String>,
    /// When it was created.
    pub created_at: u64,
    /// When it expires.
    pub expires_at: Option<u64>,
    /// A time on the last UTC day on which it was used.
    pub last_used_at: Option<u64>,
    /// Whether rotation has replaced it.
    pub rotated: bool,
}

/// A new key with its token, which cannot be read again.
pub struct IssuedKey {
    /// The token.
    pub token: Secret,
    /// The key.
    pub info: KeyInfo,
    /// Whether this is the first key, which turns on authentication for the cluster.
    pub first: bool,
}

/// The result of installing a given token as a cluster admin key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Installed {
    /// The token is now a key.
    Created,
    /// The token was already a key.
    Unchanged,
    /// It was revoked, rotated or replaced earlier, or has expired. Nothing was changed.
    Revoked,
}

/// The stored form of a key.
#[derive(Clone, Serialize, Deserialize)]
pub struct ApiKey {
    pub owner: DatabaseId,
    pub digest: Digest,
    pub name: String,
    pub roles: BTreeSet<String>,
    pub created_at: u64,
    pub expires_at: Option<u64>,
    pub rotated: bool,
    /// Absent from keys created by earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scram: Option<ScramKeys>,
}

/// The stored verifiers of a key's token.
#[derive(Clone, Copy)]
pub(crate) struct Verifiers {
    digest: Digest,
    scram: ScramKeys,
}

/// The tombstone of a revoked key. It names the key in the log, and keeps a key file from installing it again.
#[derive(Serialize, Deserialize)]
pub(crate) struct RevokedKey {
    pub name: String,
    pub revoked_at: u64,
}

/// All keys of one owner, by name and age.
pub(crate) struct KeyRing(pub Vec<ApiKey>);

impl KeyInfo {
    /// The key that a cell of the meta space holds, if any. For reading backups; the last use is omitted.
    pub fn from_cell(key: &[u8], value: &[u8]) -> Option<KeyInfo> {
        let (_, CellKind::ApiKey, _) = CellKind::split(key)? else { return None };
        Some(meta::decode::<ApiKey>(value).ok()?.info())
    }
}

impl Verifiers {
    pub(crate) fn of(name: &str, token: &Secret) -> Verifiers {
        Verifiers { digest: Digest::of(token.expose().as_bytes()), scram: ScramKeys::derive(name, token) }
    }
}

impl ApiKey {
    pub(crate) fn new(owner: DatabaseId, token: Verifiers, new: NewKey, now: u64) -> Result<ApiKey, ApiError> {
        let declared = new.roles.iter().filter(|role| !SINGLE_PURPOSE.contains(&role.as_str()));
        declared.chain([&new.name]).try_for_each(|name| check_key_name(name))?;
        validate(owner, &new).map_err(|message| ApiError::new(Code::BadUserInput, message))?;
        let NewKey { name, roles, expiry } = new;
        let expires_at = match expiry {
            Expiry::Default if !roles.contains(ADMIN) && !roles.contains(BACKUP) => Some(now + DEFAULT_LIFETIME),
            Expiry::Default | Expiry::Never => None,
            Expiry::After(lifetime) => Some(now + time::micros(lifetime)),
        };
        let Verifiers { digest, scram } = token;
        Ok(ApiKey { owner, digest, name, roles, created_at: now, expires_at, rotated: false, scram: Some(scram) })
    }

    pub(crate) fn is_cluster_admin(&self) -> bool {
        self.owner == CLUSTER && self.roles.contains(ADMIN)
    }

    pub(crate) fn has_expired(&self, now: u64) -> bool {
        self.expires_at.is_some_and(|expiry| expiry <= now)
    }

    pub(crate) fn is_current(&self, now: u64) -> bool {
        !self.rotated && !self.has_expired(now)
    }

    pub(crate) fn info(&self) -> KeyInfo {
        let ApiKey { owner, name, roles, created_at, expires_at, rotated, .. } = self.clone();
        let database = (owner != CLUSTER).then_some(owner);
        KeyInfo { name, database, roles, created_at, expires_at, last_used_at: None, rotated }
    }

    pub(crate) fn save(&self, transaction: &mut Transaction) {
        meta::put(transaction, CellKind::ApiKey.key(self.owner, &self.digest.0), self);
    }

    /// Writes a successor with the same lifetime, and lets this key expire after `grace`.
    pub(crate) fn rotate(&self, transaction: &mut Transaction, token: Verifiers, grace: Duration, now: u64) -> ApiKey {
        if grace.is_zero() {
            // Unlike an expiry, a revocation does not depend on the clocks of other nodes.
            self.revoke(transaction, now);
        } else {
            let expiry = self.expires_at.unwrap_or(u64::MAX).min(now + time::micros(grace));
            ApiKey { expires_at: Some(expiry), rotated: true, ..self.clone() }.save(transaction);
            Marker::Revocation(self.owner).touch(transaction);
        }
        let expires_at = self.expires_at.map(|expiry| now + expiry.saturating_sub(self.created_at));
        let successor =
            ApiKey { digest: token.digest, scram: Some(token.scram), created_at: now, expires_at, ..self.clone() };
        successor.save(transaction);
        successor
    }

    pub(crate) fn revoke(&self, transaction: &mut Transaction, now: u64) {
        transaction.delete(Space::Meta, CellKind::ApiKey.key(self.owner, &self.digest.0));
        let revoked = RevokedKey { name: self.name.clone(), revoked_at: now };
        meta::put(transaction, CellKind::RevokedKey.key(self.owner, &self.digest.0), &revoked);
        Marker::Revocation(self.owner).touch(transaction);
    }
}

impl KeyRing {
    pub(crate) async fn read(transaction: &mut Transaction, owner: DatabaseId) -> Result<KeyRing, Error> {
        let mut keys: Vec<ApiKey> = meta::get_all(transaction, CellKind::ApiKey.range(owner)).await?;
        keys.sort_by(|one, other| (&one.name, one.created_at).cmp(&(&other.name, other.created_at)));
        Ok(KeyRing(keys))
    }

    /// The newest key of a name. It may have expired.
    pub(crate) fn named(&self, name: &str) -> Result<&ApiKey, ApiError> {
        self.0.iter().find(|key| key.name == name && !key.rotated).ok_or_else(|| {
            ApiError::new(Code::NotFound, format!("There is no key named {name}: `vivarium key list` shows all keys."))
        })
    }

    pub(crate) fn check_room(&self) -> Result<(), ApiError> {
        if self.0.len() < KEYS_MAX {
            return Ok(());
        }
        Err(ApiError::new(
            Code::PreconditionFailed,
            format!("The limit of {KEYS_MAX} keys is reached: revoke one first."),
        ))
    }

    /// Revoking a cluster admin key must leave another that is valid for at least as long.
    pub(crate) fn check_revocable(&self, name: &str, now: u64) -> Result<(), ApiError> {
        let is_admin = |key: &ApiKey| key.is_cluster_admin() && key.is_current(now);
        let end = |key: &ApiKey| key.expires_at.unwrap_or(u64::MAX);
        let key = self.named(name)?;
        if !is_admin(key) || self.0.iter().any(|other| other.name != name && is_admin(other) && end(other) >= end(key))
        {
            return Ok(());
        }
        let message = format!(
            "No other cluster admin key is valid for as long as {name}: create one first. If its token has leaked, run \
             `vivarium key rotate {name} --cluster --no-grace`."
        );
        Err(ApiError::new(Code::PreconditionFailed, message))
    }

    /// Revokes all keys of a name, rotated ones included.
    pub(crate) fn revoke(&self, transaction: &mut Transaction, name: &str, now: u64) {
        self.0.iter().filter(|key| key.name == name).for_each(|key| key.revoke(transaction, now));
    }

    pub(crate) fn describe(&self, transaction: &Transaction) -> Result<Vec<KeyInfo>, Error> {
        let describe = |key: &ApiKey| {
            Ok(KeyInfo { last_used_at: activity::last_use(transaction, key.owner, key.digest)?, ..key.info() })
        };
        self.0.iter().map(describe).collect()
    }
}

/// Checks the name of a key, or of one of its roles.
///
/// # Errors
/// `BAD_USER_INPUT`.
pub fn check_key_name(name: &str) -> Result<(), ApiError> {
    if Token::parse(name).is_some() {
        return Err(ApiError::new(Code::BadUserInput, "A token cannot name a key or a role: choose another name."));
    }
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_-.:".contains(&byte);
    if (1..=NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_allowed) {
        return Ok(());
    }
    let message =
        format!("Names of keys and roles have 1 to {NAME_BYTES_MAX} ASCII letters, digits, `_`, `-`, `.` or `:`.");
    Err(ApiError::new(Code::BadUserInput, message))
}

fn validate(owner: DatabaseId, NewKey { roles, expiry, .. }: &NewKey) -> Result<(), String> {
    if !(1..=ROLES_MAX).contains(&roles.len()) {
        return Err(format!("A key has 1 to {ROLES_MAX} roles."));
    }
    if roles.contains(USER) {
        return Err("The role user is reserved for signed-in users: give the key a role of its own.".into());
    }
    if roles.contains(MONITOR) && owner != CLUSTER {
        return Err("The role monitor covers all databases: create a cluster key for it.".into());
    }
    if roles.len() > 1
        && let Some(role) = SINGLE_PURPOSE.into_iter().find(|role| roles.contains(*role))
    {
        return Err(format!("A key with the role {role} can do nothing else: create another key for the other roles."));
    }
    if *expiry == Expiry::After(Duration::ZERO) {
        return Err("The key would expire immediately: choose a longer lifetime.".into());
    }
    Ok(())
}
