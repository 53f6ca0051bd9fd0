//! Refuses a schema change that would interrupt a large cascade: its hidden records would come back, or be counted
//! in values that stay, or others would go.

use super::Error;
use super::kept_values::KeptField;
use crate::catalog::{Catalog, ForeignKey, foreign_keys};
use crate::horizon::Horizons;
use crate::migrate::Migration;
use std::collections::BTreeMap;
use vivarium_consensus::Transaction;
use vivarium_storage::{CollectionId, DatabaseId};

/// Checks each of the catalogs that follow `previous`. The transaction conflicts with a delete that commits before it.
pub(super) async fn check(
    transaction: &mut Transaction,
    database: DatabaseId,
    previous: &Catalog,
    later: &[&Catalog],
) -> Result<(), Error> {
    let mut interrupted = Vec::from_iter(previous.collections.iter().filter(|each| each.has_large_cascade));
    let stores_computed = later.iter().any(|target| stores_computed_values(previous, target));
    interrupted.retain(|each| stores_computed || later.iter().any(|next| !keeps_cascade(previous, next, each.id)));
    if interrupted.is_empty() {
        return Ok(());
    }

    let horizons = Horizons::read(transaction, database).await?.of_deleted();
    let Some(collection) = interrupted.iter().find(|collection| horizons.concerns(collection.id)) else {
        return Ok(());
    };
    Err(Error::Refused(format!(
        "The large cascade of a deleted {} is still being removed, and this change would interrupt that. Try again when \
         `vivarium expiry status` reports that deletion is up to date.",
        collection.name
    )))
}

/// Whether `next` has the directive of `source`, and a delete of its records follows the same references.
fn keeps_cascade(previous: &Catalog, next: &Catalog, source: CollectionId) -> bool {
    let followed = |catalog: &Catalog| {
        let mut keys = foreign_keys(catalog);
        keys.retain(|key| catalog.cascades_from(key.target, |each| each.id == source));
        let essence = |key: ForeignKey<'_>| ((key.collection.id, key.path), (key.target, key.on_delete));
        BTreeMap::from_iter(keys.into_iter().map(essence))
    };
    next.collection(source).is_some_and(|each| each.has_large_cascade) && followed(previous) == followed(next)
}

/// Whether a field that is computed from relations becomes a plain one. Its values would include the hidden records.
fn stores_computed_values(previous: &Catalog, target: &Catalog) -> bool {
    KeptField::all(Migration { previous, target, lossy: false }).next().is_some()
}
