//! Erasing records: an ordinary delete, and in the same commit a marker for each record that it names or takes along.
//! Cascades also lead to the records that were deleted earlier, through the history of their references.
//!
//! An erasure that does not fit into a commit is refused with the step to take before it: records to erase, or a record
//! to detach.

use super::Writer;
use super::delete::{self, CASCADE_MAX, Size};
use super::dependents::{self, Portion};
use super::working_set::WorkingSet;
use crate::catalog::{Collection, ForeignKey, OnDelete, foreign_keys};
use crate::erasure::Erasure;
use crate::input_path::InputPath;
use crate::{ApiError, Code, GlobalId, PathItem, TransactionError};
use std::collections::BTreeSet;
use vivarium_storage::runtime::{BoxFuture, mutant, sometimes};
use vivarium_storage::{CollectionId, DocumentId};

/// How many ids the refusal of too large an erasure lists: as many as one call accepts.
const LISTED_MAX: usize = 1_000;
/// The member of that refusal which names a record to detach.
const DETACH: &str = "detach";

impl Writer<'_> {
    /// Erases records, whether or not they or their collection exist. Returns them and their cascades, ascending.
    ///
    /// # Errors
    /// As [`Writer::delete`].
    pub(crate) fn erase<'f>(
        &'f mut self,
        collection: CollectionId,
        ids: &'f [DocumentId],
        actor: &'f str,
    ) -> BoxFuture<'f, Result<Vec<GlobalId>, TransactionError>> {
        Box::pin(async move {
            if ids.is_empty() {
                return Ok(Vec::new());
            }
            let ids = BTreeSet::from_iter(ids.iter().copied());
            let mut erased = self.delete_existing(collection, &ids).await?;
            if erased.len() > 1 {
                sometimes("an erasure cascades");
            }
            erased.entry(collection).or_default().extend(&ids);
            self.add_deleted_holders(&mut erased).await?;
            if mutant("erasure-misses-cascade") {
                erased = delete::Records::from([(collection, ids)]);
            }
            // Also the absent ones: transactions and live queries that have read their history must notice.
            for (collection, ids) in &erased {
                ids.iter().for_each(|id| self.view.delete_document(*collection, *id));
            }
            let mut records = Vec::new();
            for (collection, ids) in erased {
                records.extend(ids.into_iter().map(|document| GlobalId { collection, document }));
            }
            self.deferred.erased.extend(records.iter().map(|id| (id.collection, id.document)));
            let time = u64::try_from(self.now_micros).unwrap_or(0);
            self.view.put_erasure(Erasure { records: &records, actor, time }).await?;
            Ok(records)
        })
    }

    /// As [`Writer::erase`]. If that asks to detach the record first, it clears some references to it instead, and returns
    /// `None`: commit that, and call it again.
    pub(crate) async fn erase_or_detach(
        &mut self,
        collection: CollectionId,
        ids: &[DocumentId],
        actor: &str,
    ) -> Result<Option<Vec<GlobalId>>, TransactionError> {
        match self.erase(collection, ids, actor).await {
            Err(TransactionError::Failed(failure)) if failure.extra.iter().any(|(name, _)| *name == DETACH) => {}
            erased => return erased.map(Some),
        }

        // That refusal is of the one record that still exists.
        for id in ids {
            self.detach(collection, *id).await?;
        }
        Ok(None)
    }

    /// An entry that a commit removes and writes again keeps its version, so the marker would cover the new record's.
    pub(super) async fn refuse_recreated(&mut self) -> Result<(), TransactionError> {
        if self.view.stored_documents(&self.deferred.erased).await?.iter().all(Option::is_none) {
            return Ok(());
        }
        let message = "One mutation cannot erase a record and create another with its id: send two mutations.";
        Err(ApiError::new(Code::BadUserInput, message).into())
    }

    /// Adds the deleted records that referred to one of `erased` through a cascade, and in turn theirs.
    async fn add_deleted_holders(&mut self, erased: &mut delete::Records) -> Result<(), TransactionError> {
        if mutant("erasure-ignores-deleted-holders") {
            return Ok(());
        }
        let cascades = self.view.cascades().await?;
        let mut targets = Vec::from_iter(erased.iter().flat_map(|(of, ids)| ids.iter().map(|id| (*of, *id))));
        let (mut count, limit) = (0, targets.len() + CASCADE_MAX + 1);
        while let Some((collection, target)) = targets.pop() {
            for (index, cascade) in cascades.iter().filter(|(_, cascade)| cascade.target == collection) {
                let mut found = self.view.deleted_holders((*index, cascade), target, limit).await?;
                found.retain(|id| erased.entry(cascade.holder).or_default().insert(*id));
                count += found.len();
                if count > CASCADE_MAX {
                    let excess = format!("more than {CASCADE_MAX} deleted records");
                    return Err(erase_first(&excess, self.view.collection(cascade.holder), &found).into());
                }
                targets.extend(found.into_iter().map(|id| (cascade.holder, id)));
            }
        }
        Ok(())
    }

    async fn delete_existing(
        &mut self,
        collection: CollectionId,
        ids: &BTreeSet<DocumentId>,
    ) -> Result<delete::Records, TransactionError> {
        let Some(collection) = self.view.catalog().collection(collection) else { return Ok(delete::Records::new()) };
        let mut working_set = self.working_set();
        working_set.is_erasing = true;
        let mut existing = Vec::from_iter(ids.iter().copied());
        let argument = [PathItem::Name("ids".to_owned())];
        let path = InputPath::Whole(&argument);
        if delete::load_within(&mut working_set, collection.id, &existing, Size::ERASURE).await? {
            existing.retain(|id| working_set.exists(collection.id, *id));
            let deleted =
                delete::delete_if_it_fits(&mut working_set, collection, &existing, Size::ERASURE, &path).await;
            if let Some(deleted) = deleted.map_err(with_advice)? {
                return Ok(deleted);
            }
        }

        // Steps cannot be undone, so none is named if the last one would be refused.
        let mut working_set = self.working_set();
        Box::pin(delete::refuse_restricted(&mut working_set, collection, &existing, &path))
            .await
            .map_err(with_advice)?;
        Err(Box::pin(first_step(&mut working_set, collection, &existing)).await?.into())
    }
}

/// The refusal of an erasure whose existing records do not fit into a commit. A record that restricts others must go
/// before them, so newer records come first, and so do the collections that nothing restricts.
async fn first_step(
    working_set: &mut WorkingSet<'_>,
    collection: &Collection,
    ids: &[DocumentId],
) -> Result<ApiError, TransactionError> {
    let excess = "more records than fit into a commit";
    if ids.len() > 1 {
        return Ok(erase_first(excess, collection, &ids[ids.len() / 2..]));
    }

    let catalog = working_set.catalog;
    let all = foreign_keys(catalog);
    let is_restricted = |key: &ForeignKey<'_>| {
        let mut restricting = all.iter().filter(|other| other.on_delete == OnDelete::Restrict);
        restricting.any(|other| catalog.cascades_from(other.target, |each| each.id == key.collection.id))
    };
    let mut references = Vec::from_iter(all.iter().filter(|key| key.on_delete != OnDelete::Restrict));
    references.sort_by_key(|key| (key.on_delete == OnDelete::SetNull, is_restricted(key)));

    let too_large = || ApiError::new(Code::QueryTooComplex, "The erasure writes more than fits into a commit.");
    let id = *ids.first().ok_or_else(too_large)?;
    let found = dependents::find(
        &mut working_set.view,
        &references,
        (collection.id, id),
        Portion::Last { limit: LISTED_MAX },
        &[],
    );
    let found = found.await?.ok_or_else(too_large)?;
    if found.reference.on_delete == OnDelete::Cascade {
        return Ok(erase_first(excess, found.reference.collection, &found.ids));
    }

    let message = "The erasure would clear more references than fit into a commit: clear them first with `detachRecord` \
                   of the admin API, and try again. `vivarium erase` does that in steps.";
    let record = GlobalId { collection: collection.id, document: id };
    Ok(ApiError::new(Code::AffectedLimitExceeded, message).with("limit", CASCADE_MAX).with(DETACH, record.to_string()))
}

fn erase_first(excess: &str, collection: &Collection, ids: &[DocumentId]) -> ApiError {
    let message = format!(
        "The erasure would cascade to {excess}: erase those of {} in `records` first, \
         and try again. `vivarium erase` does that in steps.",
        collection.name
    );
    let global = |id: &DocumentId| GlobalId { collection: collection.id, document: *id }.to_string();
    ApiError::new(Code::AffectedLimitExceeded, message)
        .with("limit", CASCADE_MAX)
        .with("collection", collection.name.as_str())
        .with("records", Vec::from_iter(ids.iter().take(LISTED_MAX).map(global)))
}

/// The advice for a delete alone would leave the person's data in the history of the referring records.
fn with_advice(mut error: TransactionError) -> TransactionError {
    if let TransactionError::Failed(failure) = &mut error
        && failure.code == Code::ReferenceViolation
    {
        failure.message += " If it has data of the same person, erase that too: a delete leaves it in history.";
    }
    error
}
