//! The values that a schema change leaves behind: those of removed fields in the records, and clear ones in history.
//!
//! A record keeps a removed field until an admin purges it, since a rewrite gives it a version that clients notice.

use super::Database;
use crate::auth::Scope;
use crate::catalog::{Catalog, Collection, Field, FieldKind};
use crate::commit::{OnUnknownOutcome, TransactOptions};
use crate::migrate::declared_fields;
use crate::{ApiError, Code, Session, TransactionError, erasure, meta};
use std::collections::BTreeMap;
use vivarium_consensus::{Consistency, HISTORY};
use vivarium_storage::engine::Scan;
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::{CollectionId, Document, Key, KeyRange, MetaKind, Space, Version, key};

/// The records that one commit of a purge reads, and the bytes after which it ends: few enough not to delay others.
const BATCH_RECORDS: usize = 200;
const BATCH_BYTES: usize = 1 << 20;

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
            let (catalog, mut purged) = (begun.await?, Vec::new());
            for collection in
                catalog.collections.iter().filter(|it| has_lost_fields(&catalog, &it.fields, it.next_field))
            {
                let (mut range, mut records) = (key::documents(self.id(), collection.id), 0);
                while !range.is_empty() {
                    let (rewritten, next) = self.purge_batch(collection.id, &range).await?;
                    (records, range.start) = (records + rewritten, next);
                    tokio::task::yield_now().await;
                }
                let history_until_micros = history_end(collection, self.node().store()?.snapshot().version());
                purged.push(PurgedCollection { collection: collection.name.clone(), records, history_until_micros });
            }
            Ok(purged)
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

    /// Returns how many of the first records of a range it has rewritten, and where the rest begins.
    async fn purge_batch(&self, collection: CollectionId, range: &KeyRange) -> Result<(u64, Key), TransactionError> {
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
                let Some(collection) = catalog.collection(collection) else { return Ok((0, range.end.clone())) };
                let scan = Scan { range: range.clone(), reverse: false, limit: BATCH_RECORDS };
                let rows = transaction.scan_rows(Space::Document, &scan).await?;
                let (mut rewritten, mut bytes) = (0, 0);
                for (key, cell) in &rows {
                    if bytes >= BATCH_BYTES {
                        return Ok((rewritten, Key::from(&**key)));
                    }
                    let old = Document::trusted(&cell.value);
                    let created = old.created().unwrap_or(cell.version);
                    let new = declared_fields(catalog, collection, old).finish(old.schema(), Some(created))?;
                    if new.len() < cell.value.len() {
                        (rewritten, bytes) = (rewritten + 1, bytes + new.len());
                        transaction.put(Space::Document, Key::from(&**key), new);
                    }
                }
                let last = rows.last().filter(|_| rows.len() == BATCH_RECORDS);
                Ok((rewritten, last.map_or_else(|| range.end.clone(), |(last, _)| key::successor(last))))
            })
        });
        batch.await
    }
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
