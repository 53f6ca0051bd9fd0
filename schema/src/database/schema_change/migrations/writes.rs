//! Runs the active functions of migrations on the records that a transaction has created or changed.
//!
//! Invariant: the writes of a function reach only later functions, and no trigger.

use crate::TransactionError;
use crate::catalog::{Catalog, Collection, FieldKind, Pairs};
use crate::database::Database;
use crate::database::functions::MigrationFunction;
use crate::database::schema_change::{catalog_store, pairs, written_records};
use vivarium_consensus::Transaction;
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::{DocumentId, Space};

/// The step of a commit between its triggers and its dual write. `catalog` is that of the transaction's snapshot.
///
/// # Errors
/// The failure of a function, without its reason, which is in the log of functions.
pub(in crate::database) fn migrate_writes<'f>(
    database: &'f Database,
    transaction: &'f mut Transaction,
    catalog: &'f Catalog,
) -> BoxFuture<'f, Result<(), TransactionError>> {
    Box::pin(async move {
        // Only a batch of the scan stores a position, and it has called the last function itself.
        if transaction.is_read_only() || catalog_store::writes_resume_point(transaction, database.id()) {
            return Ok(());
        }

        if mutant("migration-skips-concurrent-write") {
            return Ok(());
        }

        let schema = database.compiled_schema(transaction).await?;
        let deadline = database.default_deadline();
        for (migration, active) in schema.catalog.migrations.active().iter().enumerate() {
            for collection in active.collections.iter().filter_map(|id| catalog.collection(*id)) {
                let ids = changed_records(database, transaction, catalog, collection).await?;
                if !ids.is_empty() {
                    let mut function = MigrationFunction::new(database, &schema, migration, collection.id, deadline);
                    function.migrate(transaction, &ids).await?;
                }
            }
        }
        Ok(())
    })
}

/// The records of a collection that the transaction has written, or whose many-to-many links it has changed.
async fn changed_records(
    database: &Database,
    transaction: &mut Transaction,
    catalog: &Catalog,
    collection: &Collection,
) -> Result<Vec<DocumentId>, TransactionError> {
    let mut ids = written_records(transaction, database.id(), catalog).remove(&collection.id).unwrap_or_default();
    let links = Vec::from_iter(collection.fields.iter().filter_map(|field| match field.kind {
        FieldKind::ManyToMany { links, .. } => Some(Pairs { index: links, unique: false, held: None }),
        _ => None,
    }));
    if !links.is_empty() {
        let entries = transaction.written(Space::Index);
        ids.extend(pairs::touched(transaction, &links, &entries).await?.into_iter().map(|(near, _)| near));
    }
    Ok(Vec::from_iter(ids))
}
