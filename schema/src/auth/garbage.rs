//! Decides which credential cells are obsolete. They already grant nothing, so they may be removed at any time.

use super::account::{Account, SessionToken};
use super::api_key::{ApiKey, RevokedKey};
use super::cells::CellKind;
use super::pending_sign_ups::{self, PendingSignUps};
use super::time::DAY;
use super::user::Directory;
use super::{Digest, sign_in_mails};
use crate::GlobalId;
use crate::catalog::Catalog;
use crate::meta::{self, CLUSTER};
use crate::stored_catalog::StoredCatalog;
use std::collections::btree_map::{BTreeMap, Entry};
use vivarium_consensus::{Error, Result, Transaction};
use vivarium_storage::engine::catalog_key;
use vivarium_storage::{DatabaseId, Space};

/// How long an expired key stays listed, a revoked key's name is remembered, and a JWT subject's sign-out is kept.
const RETENTION: u64 = 30 * DAY;

/// The catalogs that one transaction has decoded, so that it does not decode one for each cell.
#[derive(Default)]
pub(crate) struct Catalogs(BTreeMap<DatabaseId, Catalog>);

impl Catalogs {
    fn get(&mut self, transaction: &Transaction, database: DatabaseId) -> Result<Option<&Catalog>> {
        let catalog = match self.0.entry(database) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let Some(cell) = transaction.peek(&catalog_key(database))? else { return Ok(None) };
                entry.insert(StoredCatalog::of(transaction, database, cell)?.decode()?)
            }
        };
        Ok(Some(&*catalog))
    }
}

/// Whether a credential cell can be removed. One stays if only a missing master key could tell.
pub(crate) async fn is_obsolete(
    transaction: &mut Transaction,
    catalogs: &mut Catalogs,
    key: &[u8],
    value: &[u8],
    now: u64,
) -> Result<bool> {
    match grants_nothing(transaction, catalogs, key, value, now).await {
        Err(Error::KeyMissing(_)) => Ok(false),
        verdict => verdict,
    }
}

async fn grants_nothing(
    transaction: &mut Transaction,
    catalogs: &mut Catalogs,
    key: &[u8],
    value: &[u8],
    now: u64,
) -> Result<bool> {
    let Some((owner, kind, id)) = CellKind::split(key) else { return Ok(false) };
    let digest = Digest(id.try_into().unwrap_or_default());
    let retained_since = now.saturating_sub(RETENTION);
    Ok(match kind {
        CellKind::ApiKey => {
            let key: ApiKey = meta::decode(value)?;
            key.has_expired(if key.rotated { now } else { retained_since })
        }
        // A key file may hold a cluster key for any length of time.
        CellKind::RevokedKey => owner != CLUSTER && meta::decode::<RevokedKey>(value)?.revoked_at < retained_since,
        CellKind::Account => {
            let user = String::from_utf8_lossy(id);
            match Account::by_id(transaction, owner, &user).await? {
                Some(account) => account.is_empty(),
                None => !may_be_undropped(transaction, owner, &user).await?,
            }
        }
        CellKind::SessionToken => match SessionToken::resolve(transaction, owner, digest).await? {
            Some((token, account)) => account.session_expiry(transaction, token.session)? <= now,
            None => true,
        },
        CellKind::MailToken => Account::by_mail(transaction, owner, digest)
            .await?
            .is_none_or(|account| account.mail(digest, now).is_none()),
        CellKind::NotBefore => meta::decode::<u64>(value)? < retained_since,
        CellKind::LastUse => {
            transaction.peek(&CellKind::SessionToken.key(owner, id))?.is_none()
                && transaction.peek(&CellKind::ApiKey.key(owner, id))?.is_none()
        }
        CellKind::CursorKey => false,
        CellKind::Identity => {
            Account::by_identity(transaction, owner, digest).await?.is_none()
                && !may_be_undropped(transaction, owner, &meta::decode::<String>(value)?).await?
        }
        CellKind::SignInMails => {
            is_unwritten_since(transaction, key, now.saturating_sub(sign_in_mails::MEMORY)).await?
        }
        CellKind::SignUp => {
            is_unwritten_since(transaction, key, now.saturating_sub(pending_sign_ups::LIFETIME)).await?
                || is_orphaned_sign_up(transaction, catalogs, owner, key)?
        }
        CellKind::SignUpAddress | CellKind::SignUpToken => {
            is_unwritten_since(transaction, key, now.saturating_sub(pending_sign_ups::LIFETIME)).await?
        }
        // It is removed with the last sign-up.
        CellKind::SignUpBytes => false,
        CellKind::SpentFlow => meta::decode::<u64>(value)? <= now,
    })
}

fn is_orphaned_sign_up(
    transaction: &Transaction,
    catalogs: &mut Catalogs,
    database: DatabaseId,
    key: &[u8],
) -> Result<bool> {
    let Some(catalog) = catalogs.get(transaction, database)? else { return Ok(false) };
    PendingSignUps::is_orphaned(transaction, Directory { database, catalog }, &key.into())
}

/// Judges a cell by its version, which needs no key.
async fn is_unwritten_since(transaction: &mut Transaction, key: &[u8], time: u64) -> Result<bool> {
    let cell = transaction.peek_in(Space::Meta, &key.into()).await?;
    Ok(cell.is_none_or(|cell| cell.version.0 <= time))
}

/// Whether a missing user was deleted by a drop of its collection whose history is retained. An undrop needs its
/// password, its identities and its block.
async fn may_be_undropped(transaction: &mut Transaction, database: DatabaseId, user: &str) -> Result<bool> {
    let Some(GlobalId { collection, document }) = GlobalId::parse(user) else { return Ok(false) };
    let newest = transaction.version();
    if transaction.versions(database, collection, document, newest, 1).await?.is_empty() {
        return Ok(false);
    }
    let Some(cell) = transaction.peek(&catalog_key(database))? else { return Ok(false) };
    Ok(StoredCatalog::of(transaction, database, cell)?.decode()?.collection(collection).is_none())
}

/// Removes a cell if it is still obsolete.
pub(crate) async fn remove(transaction: &mut Transaction, catalogs: &mut Catalogs, key: &[u8], now: u64) -> Result<()> {
    let key = key.into();
    transaction.depend_on(Space::Meta, &key);
    // Unopened: the account of a user that is gone needs no key.
    if let Some(cell) = transaction.peek_in(Space::Meta, &key).await?
        && is_obsolete(transaction, catalogs, &key, &cell.value, now).await?
    {
        match CellKind::split(&key) {
            Some((_, CellKind::ApiKey, _)) => meta::decode::<ApiKey>(&cell.value)?.revoke(transaction, now),
            Some((database, CellKind::SignUp, id)) => PendingSignUps::remove(transaction, database, id)?,
            _ => transaction.delete(Space::Meta, key),
        }
    }
    Ok(())
}
