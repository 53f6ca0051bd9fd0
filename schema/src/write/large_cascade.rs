//! Deleting records of a collection with `@largeCascade`.
//!
//! 1. A small cascade is deleted in the commit, as any other, unless its bytes do not fit.
//! 2. For a large one, the commit only gives each record a horizon. That hides the record and its cascade from all
//!    readers and writers. The schema has no relation or trigger that could refuse the rest.
//! 3. The sweeper deletes the cascade from its leaves, in many commits.
//! 4. The commit that removes the record ends its horizon, so that a later record with the same id is visible.

use super::delete::{self, Records, Size};
use super::working_set::WorkingSet;
use crate::TransactionError;
use crate::catalog::Collection;
use crate::horizon::Expiring;
use crate::input_path::InputPath;
use vivarium_storage::DocumentId;
use vivarium_storage::runtime::{buggify_setting, sometimes};

/// The most records that a small cascade changes. So many fit into the time and the memory of a request on a small node.
const SMALL_MAX: usize = 1_000;
/// The deleted records that may wait for the sweeper. Every read of their collections decodes all their horizons.
const WAITING_MAX: usize = 1_000;

/// Deletes visible records, if the caller may.
pub(super) async fn delete(
    working_set: &mut WorkingSet<'_>,
    collection: &Collection,
    ids: &[DocumentId],
    path: &InputPath<'_>,
) -> Result<(), TransactionError> {
    // The next schema may lack the directive, or a part of the cascade.
    let is_schema_changing = working_set.catalog.pending.is_some();
    let mut horizons = working_set.view.horizons().await?;
    if is_schema_changing || horizons.deleted().count() + ids.len() > WAITING_MAX {
        return delete::delete_checked(working_set, collection, ids, path).await;
    }

    let records = if buggify_setting("buggify: every cascade is large") { 0 } else { SMALL_MAX };
    if delete::delete_if_it_fits(working_set, collection, ids, Size { records, ..Size::STEP }, path).await?.is_some() {
        return Ok(());
    }

    Box::pin(working_set.check_cascade_not_held(collection.id)).await?;
    sometimes("a large cascade is left to the sweeper");
    for id in ids {
        horizons.set(Expiring::Record(collection.id, *id), Some(working_set.now_micros));
    }
    working_set.view.put_horizons(&horizons).await
}

/// Ends the horizons of records that the transaction has removed.
pub(super) async fn end_horizons(working_set: &mut WorkingSet<'_>, removed: &Records) -> Result<(), TransactionError> {
    let mut horizons = working_set.view.horizons().await?;
    let is_removed = |collection, id| removed.get(&collection).is_some_and(|ids| ids.contains(&id));
    let ended = Vec::from_iter(horizons.deleted().filter(|record| is_removed(record.collection, record.id)));
    if ended.is_empty() {
        return Ok(());
    }

    ended.into_iter().for_each(|record| horizons.set(record.data(), None));
    working_set.view.put_horizons(&horizons).await
}
