//! Dual writes: during a schema change, each transaction also migrates its writes to the target catalog.
//!
//! Invariant: a record that the backfill has migrated stays migrated, whatever is written later.

use super::kept_values::{KeptField, Writes};
use super::keys;
use super::pairs::{self, LinkState};
use super::record_migrator::{InvalidDocument, Record, RecordMigrator};
use crate::catalog::{Catalog, Conversion, PendingCatalog};
use crate::database::Database;
use crate::migrate::Migration;
use crate::view::View;
use crate::{ApiError, TransactionError};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_consensus::{Node, Transaction};
use vivarium_storage::runtime::{BoxFuture, mutant, sometimes};
use vivarium_storage::{CollectionId, DatabaseId, DocumentId, Key, Space, key};

/// Migrates a transaction's writes to the pending catalog, if there is one. Must be the last step before commit.
///
/// # Errors
/// `CHECK_VIOLATION` or `UNIQUE_VIOLATION` where a write does not fit the next schema, and node errors.
pub(in crate::database) async fn dual_write(
    database: &Database,
    transaction: &mut Transaction,
    catalog: &Catalog,
) -> Result<(), TransactionError> {
    let Some(pending) = &catalog.pending else { return Ok(()) };
    // Planted bug: writes during a schema change are not migrated.
    if transaction.is_read_only() || mutant("concurrent-writes-not-migrated") {
        return Ok(());
    }
    sometimes("a write is followed while the schema changes");
    let now_micros = i64::try_from(database.node().runtime().now_micros()).unwrap_or(i64::MAX);
    let clock = (database.node(), now_micros);
    migrate_writes(transaction, database.id(), (catalog, pending), clock).await.map_err(|invalid| match invalid {
        InvalidDocument::Consensus(error) => error.into(),
        InvalidDocument::Data(violation, sentence) => {
            let message = format!("The schema is being changed, and this write does not fit the next one: {sentence}");
            ApiError::new(violation.code(), message).into()
        }
    })
}

fn migrate_writes<'f>(
    transaction: &'f mut Transaction,
    database: DatabaseId,
    (previous, pending): (&'f Catalog, &'f PendingCatalog),
    clock: (&'f Node, i64),
) -> BoxFuture<'f, Result<(), InvalidDocument>> {
    Box::pin(async move {
        let target = &pending.target;
        let mut records = written_records(transaction, database, target);
        let mut closed = pending.closed.iter().filter(|id| records.contains_key(*id));
        if let Some(closed) = closed.find_map(|id| previous.collection(*id)) {
            return Err(InvalidDocument::data(format!(
                "{} must stay empty until the change has finished.",
                closed.name
            )));
        }
        let mut related = BTreeSet::new();
        let entries = transaction.written(Space::Index);
        for conversion in &target.conversions {
            match conversion {
                Conversion::Values { .. } | Conversion::Keys(_) => {}
                Conversion::References { holder, from, .. } => {
                    let touched = pairs::touched(transaction, from, &entries).await?;
                    related.extend(touched.iter().map(|(near, _)| (*holder, *near)));
                    records.entry(*holder).or_default().extend(touched.into_iter().map(|(near, _)| near));
                }
                Conversion::Links { from, .. } => {
                    let touched = pairs::touched(transaction, from, &entries).await?;
                    let linked = pairs::related(transaction, database, from, &touched).await?;
                    let apart: BTreeSet<_> = touched.difference(&linked).copied().collect();
                    pairs::link(transaction, database, conversion, &apart, LinkState::Unlinked);
                    pairs::link(transaction, database, conversion, &linked, LinkState::Linked);
                }
            }
        }
        let migration = Migration { previous, target, lossy: pending.lossy };
        for kept in KeptField::all(migration).filter(|_| !mutant("kept-value-misses-a-relative")) {
            let writes = Writes::read(transaction, database, previous, kept).await?;
            let view = View::new(clock.0, database, previous, transaction);
            let holders = kept.holders(view.including_expired(), &writes).await?;
            related.extend(holders.iter().map(|id| (kept.holder.id, *id)));
            records.entry(kept.holder.id).or_default().extend(holders);
        }
        let migrator = RecordMigrator::new(database, migration, clock, |id| records.contains_key(&id));
        for (id, ids) in &records {
            let Some(collection) = target.collection(*id) else { continue };
            let keys: Vec<Key> = ids.iter().map(|record| key::document(database, *id, *record)).collect();
            let before = transaction.get_stored(Space::Document, &keys).await?;
            let after = transaction.get_many(Space::Document, &keys).await?;
            let cells = before.into_iter().zip(after);
            let records: Vec<Record> =
                ids.iter().zip(cells).map(|(id, (before, after))| Record { id: *id, before, after }).collect();
            let Err(invalid) = migrator.records(transaction, collection, &records).await else { continue };
            // Records that were already invalid are exempt, unless their relations changed. All others must be valid.
            let unfit = match &invalid {
                InvalidDocument::Data(..) => migrator.invalid_before(transaction, collection, &records).await?,
                InvalidDocument::Consensus(_) => BTreeSet::new(),
            };
            let is_excused = |record: &Record| unfit.contains(&record.id) && !related.contains(&(*id, record.id));
            let (excused, others): (Vec<_>, Vec<_>) = records.into_iter().partition(is_excused);
            if excused.is_empty() {
                return Err(invalid);
            }
            migrator.records(transaction, collection, &others).await?;
        }
        keys::guard(transaction, database, migration).await
    })
}

/// The documents that a transaction has written or deleted.
pub(in crate::database) fn written_records(
    transaction: &Transaction,
    database: DatabaseId,
    target: &Catalog,
) -> BTreeMap<CollectionId, BTreeSet<DocumentId>> {
    let written = transaction.written(Space::Document);
    let mut records = BTreeMap::new();
    if written.is_empty() {
        return records;
    }
    for collection in &target.collections {
        let range = key::documents(database, collection.id);
        let of = written.iter().filter(|key| range.covers(key)).filter_map(|key| key::document_id(key).ok());
        let ids: BTreeSet<DocumentId> = of.collect();
        if !ids.is_empty() {
            records.insert(collection.id, ids);
        }
    }
    records
}
