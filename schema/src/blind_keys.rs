//! Derives the keys of a catalog's blind indexes from its database's keyring.

use crate::catalog::{BlindKey, Catalog, Collection};
use vivarium_consensus::{Error, Result, Transaction};
use vivarium_storage::DatabaseId;
use vivarium_storage::cipher::DataKey;

/// Unlocks the indexes of a collection.
///
/// # Errors
/// `KeyMissing`, and other node errors.
pub(crate) fn unlock(transaction: &Transaction, database: DatabaseId, collection: &Collection) -> Result<()> {
    for (purpose, blind) in locked(collection) {
        match transaction.keyring(database)?.unwrap_or_default().key(blind.generation) {
            Ok(key) => blind.unlock(key.blinder(&purpose)),
            Err(Error::KeyMissing(master)) => {
                locked(collection).for_each(|(_, blind)| blind.lacks(master));
                return Err(Error::KeyMissing(master));
            }
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Unlocks what this node has the keys for, and returns whether that is everything. Using the rest fails.
///
/// # Errors
/// Node errors.
pub(crate) fn unlock_available(transaction: &Transaction, database: DatabaseId, catalog: &Catalog) -> Result<bool> {
    for collection in sealed(catalog) {
        match unlock(transaction, database, collection) {
            Ok(()) | Err(Error::KeyMissing(_)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(!is_locked(catalog))
}

/// Unlocks a collection with any key, for entries that are compared with each other and never stored.
pub(crate) fn unlock_for_trial(collection: &Collection, key: &DataKey) {
    locked(collection).for_each(|(purpose, blind)| blind.unlock(key.blinder(&purpose)));
}

/// Whether any index lacks its key.
pub(crate) fn is_locked(catalog: &Catalog) -> bool {
    sealed(catalog).any(|collection| locked(collection).next().is_some())
}

/// No other collection has an encrypted field.
fn sealed(catalog: &Catalog) -> impl Iterator<Item = &Collection> {
    catalog.collections.iter().filter(|collection| collection.sealed.is_some())
}

/// Each element has a key of its own, so that equal values in two fields do not show.
fn locked(collection: &Collection) -> impl Iterator<Item = (Vec<u8>, &BlindKey)> {
    collection.indexes.iter().flat_map(|index| {
        index.elements.iter().zip(0u8..).filter_map(|(element, position)| {
            let blind = element.blind.as_ref().filter(|blind| blind.is_locked())?;
            Some(([&b"index"[..], &index.id.0.to_be_bytes(), &[position]].concat(), blind))
        })
    })
}
