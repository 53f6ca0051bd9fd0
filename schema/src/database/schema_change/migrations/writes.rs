//! Runs the active functions of migrations on the records that a transaction has created or changed, and on those
//! that its written records refer to.
//!
//! Invariant: the writes of a function reach only later functions, and no trigger.

use crate::TransactionError;
use crate::catalog::{Catalog, Collection, FieldKind, Pairs, foreign_keys};
use crate::database::Database;
use crate::database::functions::MigrationFunction;
use crate::database::schema_change::{catalog_store, pairs, written_records};
use crate::field_path::referenced_ids;
use vivarium_consensus::Transaction;
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::{Document, DocumentId, Space, key};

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

/// The records of a collection that the transaction has written, or whose children or many-to-many links it has changed.
async fn changed_records(
    database: &Database,
    transaction: &mut Transaction,
    catalog: &Catalog,
    collection: &Collection,
) -> Result<Vec<DocumentId>, TransactionError> {
    let written = written_records(transaction, database.id(), catalog);
    let mut ids = written.get(&collection.id).cloned().unwrap_or_default();

    // The function may count or sum its children, and one that is deleted or moved has a parent only in its old version.
    for reference in foreign_keys(catalog) {
        let holder = reference.collection.id;
        let Some(children) = written.get(&holder).filter(|_| reference.target == collection.id) else { continue };
        let keys = Vec::from_iter(children.iter().map(|id| key::document(database.id(), holder, *id)));
        let before = transaction.get_stored(Space::Document, &keys).await?;
        let after = transaction.get_many(Space::Document, &keys).await?;
        for cell in before.iter().chain(&after).flatten() {
            ids.extend(referenced_ids(Document::trusted(&cell.value), &reference.path));
        }
    }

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
