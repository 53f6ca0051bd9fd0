//! API keys in the control plane, and the upkeep of the data folder's `admin-key` file.

#![allow(clippy::too_many_arguments, reason = "a field of the API has its arguments one by one")]

use super::big_int::BigInt;
use super::context::{database_of, scope, session_of};
use super::error::{coded, refused};
use async_graphql::{Context, Object, Result, SimpleObject};
use std::path::PathBuf;
use std::time::Duration;
use vivarium_http::{AppState, Caller, Privilege, admin_key};
use vivarium_schema::auth::{self, Expiry, KeyInfo, NewKey, ROTATION_GRACE, Token};
use vivarium_schema::control::Keys;
use vivarium_schema::{Code, Session};
use vivarium_storage::runtime::BoxFuture;

/// An API key. Its token is not stored.
#[derive(SimpleObject)]
pub struct Key {
    /// Its name.
    name: String,
    /// The roles that it grants.
    roles: Vec<String>,
    /// Its database; null for a cluster key, which is valid in all databases.
    database: Option<String>,
    /// When it was created, in microseconds since 1970.
    created_micros: BigInt,
    /// When it expires; null if it never does.
    expires_micros: Option<BigInt>,
    /// When it was last used, accurate to a day.
    last_used_micros: Option<BigInt>,
    /// Whether this is the old token of a rotated key.
    rotated: bool,
}

/// A key with its new token.
#[derive(SimpleObject)]
pub struct IssuedKey {
    /// The bearer token. It cannot be retrieved again.
    token: String,
    /// The key.
    key: Key,
    /// Whether this is the cluster's first key, which turns access control on.
    first: bool,
    /// The file in which the server saved the token, if it did.
    file: Option<String>,
}

/// The cluster admin key `first-admin`, which a server without keys creates for its first access rule.
#[derive(SimpleObject)]
pub struct FirstKey {
    /// The bearer token.
    token: String,
    /// The file in which the server saved the token, if it did.
    file: Option<String>,
}

#[derive(Default)]
pub struct KeyQuery;

#[Object]
impl KeyQuery {
    /// The keys of this database. A cluster admin also gets the cluster keys.
    async fn keys(&self, context: &Context<'_>) -> Result<Vec<Key>> {
        let (database, caller) = (database_of(context)?, context.data::<Caller>()?);
        let mut keys = Vec::new();
        if caller.has(Privilege::ClusterAdmin) {
            keys = Keys::of(database).list(&caller.session, auth::Scope::Cluster).await.map_err(refused)?;
        }
        keys.extend(Keys::of(database).list(&caller.session, auth::Scope::Database).await.map_err(refused)?);
        Ok(keys.into_iter().map(|info| Key::of(info, caller)).collect())
    }
}

#[derive(Default)]
pub struct KeyMutation;

#[Object]
impl KeyMutation {
    /// Creates a key. The first key must be a cluster admin key.
    async fn create_key(
        &self,
        context: &Context<'_>,
        name: String,
        roles: Vec<String>,
        #[graphql(desc = "Create a cluster key. Needs a cluster admin.", default)] cluster: bool,
        #[graphql(desc = "By default 90 days, and unlimited for admin and @backup keys.")] expires_in_seconds: Option<
            BigInt,
        >,
        #[graphql(default)] never_expires: bool,
    ) -> Result<IssuedKey> {
        let expiry = match (expires_in_seconds, never_expires) {
            (None, false) => Expiry::Default,
            (None, true) => Expiry::Never,
            (Some(seconds), false) => Expiry::After(Duration::from_secs(seconds.0)),
            (Some(_), true) => {
                return Err(coded("Pass expiresInSeconds or neverExpires, not both.".into(), Code::BadUserInput));
            }
        };
        let key = NewKey { name, roles: roles.into_iter().collect(), expiry };
        let issued =
            Keys::of(database_of(context)?).create(session_of(context)?, scope(cluster), key).await.map_err(refused)?;
        let file = if issued.first { admin_key::save(context.data()?, issued.token.clone()).await } else { None };
        Ok(IssuedKey::of(issued, file, context.data()?))
    }

    /// Gives a key a new token. The old one stays valid for 24 hours, unless `grace` is false.
    async fn rotate_key(
        &self,
        context: &Context<'_>,
        name: String,
        #[graphql(default)] cluster: bool,
        #[graphql(default = true)] grace: bool,
    ) -> Result<IssuedKey> {
        let grace = if grace { ROTATION_GRACE } else { Duration::ZERO };
        let is_saved = cluster && is_saved(context, &name).await?;
        let rotated = Keys::of(database_of(context)?).rotate(session_of(context)?, scope(cluster), &name, grace).await;
        let issued = rotated.map_err(refused)?;
        let file = if is_saved { admin_key::save(context.data()?, issued.token.clone()).await } else { None };
        Ok(IssuedKey::of(issued, file, context.data()?))
    }

    /// Revokes a key on all nodes, and returns true. A cluster admin key that outlives all others cannot be revoked.
    async fn revoke_key(&self, context: &Context<'_>, name: String, #[graphql(default)] cluster: bool) -> Result<bool> {
        let is_saved = cluster && is_saved(context, &name).await?;
        Keys::of(database_of(context)?).revoke(session_of(context)?, scope(cluster), &name).await.map_err(refused)?;
        if is_saved {
            match std::fs::remove_file(key_file(context)?) {
                Ok(()) => {
                    tracing::warn!(
                        "deleted the revoked admin key from the data directory: local commands need a new key"
                    )
                }
                Err(error) => tracing::warn!(%error, "cannot delete the revoked admin key from the data directory"),
            }
        }
        Ok(true)
    }
}

impl Key {
    fn of(info: KeyInfo, caller: &Caller) -> Key {
        Key {
            name: info.name,
            roles: info.roles.into_iter().collect(),
            database: info.database.map(|_| caller.database_name.to_string()),
            created_micros: info.created_at.into(),
            expires_micros: info.expires_at.map(BigInt),
            last_used_micros: info.last_used_at.map(BigInt),
            rotated: info.rotated,
        }
    }
}

impl IssuedKey {
    fn of(issued: auth::IssuedKey, file: Option<String>, caller: &Caller) -> IssuedKey {
        IssuedKey {
            token: issued.token.expose().to_owned(),
            key: Key::of(issued.info, caller),
            first: issued.first,
            file,
        }
    }
}

/// Creates the first key if the request has given its database an access rule. Only a cluster admin gets the key.
pub(super) fn create_first<'a>(context: &'a Context<'_>) -> BoxFuture<'a, Result<Option<FirstKey>>> {
    Box::pin(async move {
        let caller = context.data::<Caller>()?;
        let database = database_of(context)?.id();
        let created =
            admin_key::create_first_after(context.data()?, &caller.session, database).await.map_err(refused)?;

        let shown = created.filter(|_| caller.has(Privilege::ClusterAdmin));
        Ok(shown.map(|key| FirstKey { token: key.token.expose().to_owned(), file: key.file }))
    })
}

fn key_file(context: &Context<'_>) -> Result<PathBuf> {
    Ok(context.data::<AppState>()?.data_dir().join(admin_key::FILE_NAME))
}

/// Whether this node's key file holds a valid token of the cluster key `name`.
fn is_saved<'a>(context: &'a Context<'_>, name: &'a str) -> BoxFuture<'a, Result<bool>> {
    Box::pin(async move {
        let Some(token) = admin_key::read(&key_file(context)?).ok().and_then(|text| Token::parse(&text)) else {
            return Ok(false);
        };
        let identity = database_of(context)?.identify_local(&Session::token(token)).await;
        Ok(identity.is_ok_and(|identity| identity.principal.name.strip_prefix("cluster-key:") == Some(name)))
    })
}
