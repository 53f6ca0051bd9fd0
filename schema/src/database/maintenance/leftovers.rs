//! The values that a schema change leaves behind: those of removed fields in the records, and clear ones in history.
//!
//! A record keeps a removed field until an admin purges it, since a rewrite gives it a version that clients notice.

use crate::auth::{Scope, audit};
use crate::catalog::{Catalog, Collection, Field, FieldKind};
use crate::commit::{OnUnknownOutcome, TransactOptions};
use crate::database::Database;
use crate::migrate::declared_fields;
use crate::{ApiError, Code, Session, TransactionError, commit, erasure, meta};
use std::collections::BTreeMap;
use vivarium_consensus::{Consistency, HISTORY, RangeCursor};
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::{Cell, CollectionId, Document, Key, MetaKind, Space, Version, key};

/// The records that one commit of a purge reads, and the bytes after which it ends: few enough not to delay others.
const BATCH_RECORDS: usize = 200;
const BATCH_BYTES: usize = 1 << 20;
/// The audit log's action for the end of a purge. Its commit tells until when history has what was purged.
const PURGE_ENDED: &str = "schema.purge.end";

/// What a purge has done in one collection.
#[derive(Debug)]
pub struct PurgedCollection {
    /// Its name.
    pub collection: String,
    /// How many records were rewritten.
    pub records: u64,
    /// When the last old version with a removed value leaves history at the latest, in microseconds.
    pub history_until_micros: u64,
}

/// A collection whose history may have values from before their encryption.
#[derive(Debug)]
pub struct ClearHistory {
    /// Its name.
    pub collection: String,
    /// When the last of them leaves history, in microseconds.
    pub until_micros: u64,
}

/// A collection that still has values of removed fields.
#[derive(Debug)]
pub struct RemovedValues {
    /// Its name.
    pub collection: String,
    /// When they leave history at the latest, in microseconds; `None` while records have them, until a purge.
    pub until_micros: Option<u64>,
}

impl Database {
    /// Rewrites the records that still hold values of removed or converted fields, in many commits. It is safe to repeat.
    ///
    /// # Errors
    /// `PRECONDITION_FAILED` during a schema change; those of a control call.
    pub fn purge_removed_fields<'f>(
        &'f self,
        session: &'f Session,
    ) -> BoxFuture<'f, Result<Vec<PurgedCollection>, TransactionError>> {
        Box::pin(async move {
            let begun = self.transact(self.control_options().without_quota(), |attempt| {
                Box::pin(async move {
                    attempt.require_admin(session, Scope::Database).await?;
                    attempt.audit("schema.purge", &format!("version {}", attempt.catalog.version))?;
                    Ok(attempt.catalog.clone())
                })
            });
            let (catalog, mut rewritten) = (begun.await?, Vec::new());
            for collection in with_lost_fields(&catalog) {
                let all = RangeCursor::new(Space::Document, key::documents(self.id(), collection.id));
                let mut rest = Some(all.recording_rows().with_bytes_max(BATCH_BYTES));
                let mut records = 0;
                while let Some(cursor) = rest {
                    let (count, next) = self.purge_batch(collection.id, &cursor).await?;
                    records += count;
                    rest = next.filter(|next| !next.has_ended());
                    tokio::task::yield_now().await;
                }
                rewritten.push((collection, records));
            }
            let detail = &format!("version {}", catalog.version);
            let ended = self.transact(self.control_options().without_quota(), |attempt| {
                Box::pin(async move {
                    attempt.require_admin(session, Scope::Database).await?;
                    attempt.audit(PURGE_ENDED, detail)
                })
            });
            ended.await?;
            let version = self.node().store()?.snapshot().version();
            let describe = |(collection, records): (&Collection, u64)| PurgedCollection {
                collection: collection.name.clone(),
                records,
                history_until_micros: history_end(collection, version),
            };
            Ok(rewritten.into_iter().map(describe).collect())
        })
    }

    /// The collections whose records have values of removed fields, or whose history is older than the last purge. It
    /// reads the records of those that have ever lost a field.
    ///
    /// # Errors
    /// Node errors.
    pub fn removed_values(&self) -> BoxFuture<'_, Result<Vec<RemovedValues>, TransactionError>> {
        Box::pin(async move {
            let (mut transaction, schema) = self.begin_with_schema(Consistency::Stale, self.default_deadline()).await?;
            transaction.read_only();
            let oldest = transaction.oldest_database_version(self.id());
            let purged_at = audit::last_commit(&mut transaction, self.id(), PURGE_ENDED, oldest).await?;
            let mut found = Vec::new();
            for collection in with_lost_fields(&schema.catalog) {
                let kept = purged_at.filter(|version| transaction.oldest_version(self.id(), collection.id) < *version);
                let needs_purge = self.needs_purge(&schema.catalog, collection).await?;
                if needs_purge || kept.is_some() {
                    let until_micros = kept.filter(|_| !needs_purge).map(|version| history_end(collection, version));
                    found.push(RemovedValues { collection: collection.name.clone(), until_micros });
                }
            }
            Ok(found)
        })
    }

    /// The collections whose retained history is older than one of their encrypted fields. Reads the local store.
    ///
    /// # Errors
    /// Node errors.
    pub fn clear_history(&self) -> BoxFuture<'_, Result<Vec<ClearHistory>, TransactionError>> {
        Box::pin(async move {
            let (mut transaction, schema) = self.begin_with_schema(Consistency::Stale, self.default_deadline()).await?;
            transaction.read_only();
            let (today, mut encrypted_at) = (&*schema.catalog, BTreeMap::new());
            let mut note = |served: std::ops::RangeInclusive<Version>, then: &Catalog| {
                let clear = today.collections.iter().filter(|collection| was_clear(then, today, collection));
                encrypted_at.extend(clear.map(|collection| (collection.id, *served.end())));
            };
            erasure::visit_archived(&mut transaction, self.id(), &mut note).await?;
            encrypted_at.retain(|id, version| transaction.oldest_version(self.id(), *id) < *version);
            let describe = |collection: &Collection| {
                let until_micros = history_end(collection, *encrypted_at.get(&collection.id)?);
                Some(ClearHistory { collection: collection.name.clone(), until_micros })
            };
            Ok(today.collections.iter().filter_map(describe).collect())
        })
    }

    async fn needs_purge(&self, catalog: &Catalog, collection: &Collection) -> Result<bool, TransactionError> {
        let mut cursor = RangeCursor::new(Space::Document, key::documents(self.id(), collection.id));
        loop {
            let mut snapshot = commit::begin(self.node(), Consistency::Stale, self.default_deadline()).await?;
            snapshot.read_only();
            let Some(rows) = cursor.next(&mut snapshot, BATCH_RECORDS).await? else { return Ok(false) };
            for (_, cell) in &rows {
                if purged(catalog, collection, cell)?.is_some() {
                    return Ok(true);
                }
            }
            tokio::task::yield_now().await;
        }
    }

    /// Purges the next batch of a cursor. Returns how many records it has rewritten, and the cursor after them, unless
    /// the collection has been dropped.
    async fn purge_batch(
        &self,
        collection: CollectionId,
        start: &RangeCursor,
    ) -> Result<(u64, Option<RangeCursor>), TransactionError> {
        let options = TransactOptions::until(self.default_deadline()).on_unknown_outcome(OnUnknownOutcome::Retry);
        let batch = self.transact(options.without_triggers(), |attempt| {
            Box::pin(async move {
                let (catalog, transaction) = (&*attempt.catalog, &mut *attempt.transaction);
                // Its records have fields that today's catalog does not declare yet, or that a rollback needs.
                let pending = meta::key(MetaKind::PendingChange, self.id(), &[]);
                if transaction.get_many(Space::Meta, &[pending]).await?.pop().flatten().is_some() {
                    let message = "The schema is being changed: run the purge again when that is done.";
                    return Err(ApiError::new(Code::PreconditionFailed, message).into());
                }
                let Some(collection) = catalog.collection(collection) else { return Ok((0, None)) };
                let mut cursor = start.clone();
                let rows = cursor.next(transaction, BATCH_RECORDS).await?.unwrap_or_default();
                let mut rewritten = 0;
                for (key, cell) in &rows {
                    if let Some(new) = purged(catalog, collection, cell)? {
                        rewritten += 1;
                        transaction.put(Space::Document, Key::from(&**key), new);
                    }
                }
                Ok((rewritten, Some(cursor)))
            })
        });
        batch.await
    }
}

fn with_lost_fields(catalog: &Catalog) -> Vec<&Collection> {
    catalog.collections.iter().filter(|each| has_lost_fields(catalog, &each.fields, each.next_field)).collect()
}

/// A record's document without the values of removed fields, if it has any.
fn purged(catalog: &Catalog, collection: &Collection, cell: &Cell) -> Result<Option<Vec<u8>>, TransactionError> {
    let old = Document::trusted(&cell.value);
    let created = old.created().unwrap_or(cell.version);
    let new = declared_fields(catalog, collection, old).finish(old.schema(), Some(created))?;
    Ok((new.len() < cell.value.len()).then_some(new))
}

/// When the versions of a collection that ended at `version` leave its history, in microseconds.
fn history_end(collection: &Collection, version: Version) -> u64 {
    let retained = collection.history.map_or(0, |history| history.retain_micros);
    version.0.saturating_add(u64::try_from(HISTORY.as_micros()).unwrap_or(0)).saturating_add(retained)
}

/// Whether a number below `next_field`, here or in an embedded type, belongs to no field.
fn has_lost_fields(catalog: &Catalog, fields: &[Field], next_field: u16) -> bool {
    let is_lost_inside = |field: &Field| {
        let inside = members(catalog, field).filter(|_| !mutant("purge-misses-embedded-fields"));
        inside.is_some_and(|(fields, next_field)| has_lost_fields(catalog, fields, next_field))
    };
    usize::from(next_field) > fields.len() + 1 || fields.iter().any(is_lost_inside)
}

/// Whether a collection stored a value in clear that is encrypted today: in its documents, or in an index.
fn was_clear(then: &Catalog, today: &Catalog, collection: &Collection) -> bool {
    let Some(old) = then.collection(collection.id) else { return false };
    let is_indexed = |field: &Field| {
        let mut elements = old.indexes.iter().flat_map(|index| &index.elements);
        elements.any(|element| element.blind.is_none() && element.path.first() == Some(&field.id))
    };
    let is_sealed = then.has_encrypted(&old.fields);
    let mut exposed = old.fields.iter().filter(|field| !is_sealed || is_indexed(field));
    exposed.any(|field| has_gained_encryption((then, field), (today, &collection.fields)))
}

/// Whether the successor of a plain field, or of a plain member of it, is encrypted.
fn has_gained_encryption((then, old): (&Catalog, &Field), (today, fields): (&Catalog, &[Field])) -> bool {
    let by_name = || fields.iter().find(|field| field.name == old.name);
    let Some(new) = fields.iter().find(|field| field.id == old.id).or_else(by_name) else { return false };
    if old.encrypted || new.encrypted {
        return !old.encrypted;
    }
    let Some(((old, _), (new, _))) = members(then, old).zip(members(today, new)) else { return false };
    old.iter().any(|member| has_gained_encryption((then, member), (today, new)))
}

/// The fields of an embedded value, and their next number.
fn members<'c>(catalog: &'c Catalog, field: &Field) -> Option<(&'c [Field], u16)> {
    let FieldKind::Embedded(id) = field.kind else { return None };
    catalog.embedded(id).map(|embedded| (&embedded.fields[..], embedded.next_field))
}
