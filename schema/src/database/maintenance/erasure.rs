//! Erasures outside of GraphQL: their preview, the step that detaches a record, and their repetition in a database that
//! was restored from a backup.

use crate::auth::Scope;
use crate::commit::TransactOptions;
use crate::database::Database;
use crate::database::transact::Attempt;
use crate::plan::Limits;
use crate::plan::bind::IDS_MAX;
use crate::view::View;
use crate::write::{Deferred, Origin, Writer};
use crate::{ApiError, Code, GlobalId, Session, TransactionError};
use std::collections::BTreeSet;
use vivarium_consensus::{Error, Node};
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{DatabaseId, Space, key};

/// Records per commit.
const BATCH: usize = 500;

/// What an erasure reaches in one collection.
#[derive(Debug)]
pub struct ErasureCount {
    /// The collection's name.
    pub collection: String,
    /// How many records get a marker.
    pub records: usize,
    /// Those of them that do not exist now: they were deleted earlier, or their ids are wrong.
    pub absent: Vec<GlobalId>,
}

impl Database {
    /// How many records of each collection an admin's erasure of these would erase. Writes nothing.
    ///
    /// # Errors
    /// Those of `eraseXs`; `NOT_FOUND` for an unknown collection.
    pub fn preview_erasure<'f>(
        &'f self,
        collection: &'f str,
        ids: &'f [String],
    ) -> BoxFuture<'f, Result<Vec<ErasureCount>, TransactionError>> {
        Box::pin(async move {
            if ids.len() > IDS_MAX {
                let message = format!("At most {IDS_MAX} records can be erased in one request.");
                return Err(ApiError::new(Code::PageTooLarge, message).with("limit", IDS_MAX).into());
            }
            let Attempt { catalog, mut transaction, .. } = Attempt::begin(self, self.default_deadline()).await?;
            let unknown = || ApiError::new(Code::NotFound, format!("There is no collection {collection}."));
            let own = catalog.collection_named(collection).ok_or_else(unknown)?.id;
            let parse = |text: &String| {
                let message =
                    || format!("{text:.40} is not an id of {collection}: give the whole field `id`, not a key.");
                let id = GlobalId::parse(text).filter(|id| id.collection == own);
                id.ok_or_else(|| ApiError::new(Code::BadUserInput, message()))
            };
            let records = Vec::from_iter(ids.iter().map(parse).collect::<Result<BTreeSet<_>, _>>()?);
            let keys = Vec::from_iter(records.iter().map(|id| key::document(self.id(), own, id.document)));
            let stored = transaction.get_many(Space::Document, &keys).await?;
            drop(transaction);
            let absent = |collection| {
                let all = records.iter().zip(&stored);
                all.filter(|(id, cell)| id.collection == collection && cell.is_none()).map(|(id, _)| *id).collect()
            };
            let erased = self.try_erasure(&records).await?;
            let count = |ids: &[GlobalId]| {
                let collection = catalog.collection(ids[0].collection)?;
                Some(ErasureCount {
                    collection: collection.name.clone(),
                    records: ids.len(),
                    absent: absent(collection.id),
                })
            };
            Ok(erased.chunk_by(|one, next| one.collection == next.collection).filter_map(count).collect())
        })
    }

    /// Clears some of the references that the deletion of a record would set to null, in one commit. Returns how many
    /// records it has changed, which is 0 once none is left.
    ///
    /// # Errors
    /// `FORBIDDEN` unless the caller is an admin; `NOT_FOUND` for an invalid id; those of an update.
    pub fn detach_record<'f>(
        &'f self,
        session: &'f Session,
        id: &'f str,
    ) -> BoxFuture<'f, Result<usize, TransactionError>> {
        Box::pin(async move {
            let invalid = || ApiError::new(Code::NotFound, format!("{id:.40} is not the id of a record."));
            let record = GlobalId::parse(id).ok_or_else(invalid)?;

            let detached = self.transact(self.control_options().without_quota(), |attempt| {
                Box::pin(async move {
                    attempt.require_admin(session, Scope::Database).await?;
                    let mut deferred = Deferred::default();
                    let mut writer = self.erasing_writer(attempt, &mut deferred);
                    let count = writer.detach(record.collection, record.document).await?;
                    writer.check_deferred().await?;
                    if count > 0 {
                        attempt.audit("record.detach", id)?;
                    }
                    Ok(count)
                })
            });
            detached.await
        })
    }

    /// Erases records of any collections, in several commits. A record may restrict another of them.
    /// Returns them with their cascades.
    ///
    /// # Errors
    /// Those of `eraseXs`, if a record cannot be erased even after all others.
    pub fn repeat_erasures(
        node: Node,
        id: DatabaseId,
        records: &[GlobalId],
    ) -> BoxFuture<'_, Result<BTreeSet<GlobalId>, TransactionError>> {
        Box::pin(async move {
            // Without its background work, which would delete what has expired since the backup.
            let database = Database::first(node, id, Limits::default());
            erase_in_batches(records, &|batch| Box::pin(database.erase_or_detach(batch))).await
        })
    }

    /// One commit towards the erasure of records of one collection.
    async fn erase_or_detach(&self, records: &[GlobalId]) -> Result<Option<Vec<GlobalId>>, TransactionError> {
        let ids = &Vec::from_iter(records.iter().map(|record| record.document));
        let options = TransactOptions::until(self.default_deadline()).without_quota().without_triggers();
        let erased = self.transact(options, |attempt| {
            Box::pin(async move {
                let mut deferred = Deferred::default();
                let mut writer = self.erasing_writer(attempt, &mut deferred);
                let erased = writer.erase_or_detach(records[0].collection, ids, "").await?;
                writer.check_deferred().await.map(|()| erased)
            })
        });
        erased.await
    }

    fn erasing_writer<'w>(&'w self, attempt: &'w mut Attempt<'_>, deferred: &'w mut Deferred) -> Writer<'w> {
        Writer {
            view: View::new(self.node(), self.id(), &attempt.catalog, &mut attempt.transaction),
            runtime: self.node().runtime(),
            sequences: &self.inner.lasting.sequences,
            now_micros: i64::try_from(attempt.now).unwrap_or(i64::MAX),
            deferred,
            origin: Origin::Application,
        }
    }

    /// What the erasure of records of one collection would erase.
    async fn try_erasure(&self, records: &[GlobalId]) -> Result<Vec<GlobalId>, TransactionError> {
        let Some(first) = records.first() else { return Ok(Vec::new()) };
        let ids = &Vec::from_iter(records.iter().map(|record| record.document));
        let options = TransactOptions::until(self.default_deadline()).dry_run();
        let erased = self.transact(options.without_quota().without_triggers(), |attempt| {
            Box::pin(async move {
                let mut deferred = Deferred::default();
                let mut writer = self.erasing_writer(attempt, &mut deferred);
                let erased = writer.erase(first.collection, ids, "").await?;
                writer.check_deferred().await.map(|()| erased)
            })
        });
        erased.await
    }
}

/// One commit that erases records of one collection, and returns them with their cascades. `None` if it has only
/// prepared that, and must be repeated.
type Erased<'f> = BoxFuture<'f, Result<Option<Vec<GlobalId>>, TransactionError>>;

/// Erases records in batches. Those that are refused are tried again after the others, and then in halves.
pub(crate) async fn erase_in_batches<'f>(
    records: &'f [GlobalId],
    erase: &(dyn Fn(&'f [GlobalId]) -> Erased<'f> + Sync),
) -> Result<BTreeSet<GlobalId>, TransactionError> {
    let collections = records.chunk_by(|one, next| one.collection == next.collection);
    let mut batches = Vec::from_iter(collections.flat_map(|ids| ids.chunks(BATCH)));
    let mut erased = BTreeSet::new();
    loop {
        let (tried, mut refusal) = (std::mem::take(&mut batches), None);
        for batch in &tried {
            let mut outcome = erase(batch).await;
            while matches!(outcome, Ok(None)) {
                outcome = erase(batch).await;
            }
            match outcome {
                Ok(ids) => erased.extend(ids.into_iter().flatten()),
                Err(error @ (TransactionError::Failed(_) | TransactionError::Consensus(Error::TooLarge { .. }))) => {
                    refusal = Some(error);
                    batches.push(*batch);
                }
                Err(error) => return Err(error),
            }
        }
        let Some(refusal) = refusal else { return Ok(erased) };
        if batches.len() < tried.len() {
            continue;
        }
        batches = tried.iter().flat_map(|batch| batch.chunks(batch.len().div_ceil(2))).collect();
        if batches.len() == tried.len() {
            return Err(refusal);
        }
    }
}
