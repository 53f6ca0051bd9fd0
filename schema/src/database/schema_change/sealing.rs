//! What a schema change does to the keyring: it makes the first data key, and says which collections are sealed.
//!
//! Invariant: writes are sealed from the first commit of a change that encrypts. They are plain only in a later change
//! than the one that took the last encrypted field away, so no rollback finds a record in clear.

use crate::TransactionError;
use crate::catalog::{Catalog, Collection};
use crate::database::member_keys::require_on_members;
use std::collections::BTreeSet;
use vivarium_consensus::{Error, Node, Transaction};
use vivarium_storage::cipher::Generation;
use vivarium_storage::{CollectionId, DatabaseId};

/// Chooses the generation for the successor of a catalog that seals nothing: the newest, or a new one if its master key
/// is gone.
pub(super) fn choose_generation(
    transaction: &Transaction,
    database: DatabaseId,
    catalog: &mut Catalog,
) -> Result<(), Error> {
    if let Some(keyring) = transaction.keyring(database)?.filter(|_| !catalog.is_sealed()) {
        let newest = keyring.stored().newest();
        catalog.key_generation = Some(Generation(newest.0.saturating_add(keyring.key(newest).is_err().into())));
    }
    Ok(())
}

/// Makes sure that the data key of `target` exists. If it is the first to seal, every member must be able to unwrap it.
pub(super) async fn prepare(
    (node, database): (&Node, DatabaseId),
    transaction: &mut Transaction,
    target: &Catalog,
) -> Result<(), TransactionError> {
    let keyring = transaction.keyring(database)?;
    if !target.is_sealed() || keyring.as_ref().is_some_and(|it| it.stored().required_master().is_some()) {
        return Ok(());
    }
    require_on_members(node).await?;
    transaction.rotate_keyring(database)?;
    Ok(check_readable(transaction, database, target)?)
}

/// Refuses to begin a backfill without the key. It could neither end nor be rolled back, and would hold up every drop.
pub(super) fn check_readable(transaction: &Transaction, database: DatabaseId, target: &Catalog) -> Result<(), Error> {
    if target.is_sealed() {
        transaction.keyring(database)?.unwrap_or_default().key(target.key_generation.unwrap_or_default())?;
    }
    Ok(())
}

/// The collections whose writes are sealed while a catalog is served.
pub(super) fn sealed_collections(served: &Catalog) -> BTreeSet<CollectionId> {
    let target = served.pending.as_ref().map_or(served, |pending| &pending.target);
    let is_sealed = |collection: &&Collection| collection.sealed.is_some();
    let dropped = served.collections.iter().filter(is_sealed).filter(|it| target.collection(it.id).is_none());
    target.collections.iter().filter(is_sealed).chain(dropped).map(|it| it.id).collect()
}

/// Marks the collections into which a change to `target` may have written sealed documents.
pub(super) fn with_sealed_writes(mut catalog: Catalog, target: &Catalog) -> Catalog {
    if !catalog.is_sealed() {
        catalog.key_generation = target.key_generation;
    }
    for Collection { id, sealed, .. } in &mut catalog.collections {
        *sealed = sealed.or_else(|| target.collection(*id)?.sealed);
    }
    catalog
}

/// Whether a collection is still sealed although it has no encrypted field.
pub(super) fn has_needless_seal(catalog: &Catalog) -> bool {
    catalog.collections.iter().any(|each| each.sealed.is_some() && !catalog.has_encrypted(&each.fields))
}
