//! Calls the functions of a data migration on records, inside the transaction of a batch or of a client's write.
//!
//! Invariants: a function gets each record as its own earlier writes have left it. Its writes pass only if a second call
//! on the same records changes nothing.

use super::JSON_BYTES_MAX;
use super::call::Invocation;
use super::changes::write_field;
use super::tx::Purpose;
use crate::catalog::{Catalog, Collection, FieldKind};
use crate::database::Database;
use crate::database::lock::lock;
use crate::database::request::execution::Execution;
use crate::database::state::compiled_schema::CompiledSchema;
use crate::view::{Record, View};
use crate::{GlobalId, TransactionError, scalar};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use vivarium_consensus::Transaction;
use vivarium_script::EACH_RECORD;
use vivarium_storage::runtime::{BoxFuture, Instant};
use vivarium_storage::{CollectionId, DocumentId, Key, Space, key};

/// The records of one call, unless they are large. A call costs as much as the migration of one record.
const CALL_RECORDS: usize = 1_024;

const NOT_REPEATABLE: &str = "it is not repeatable: a second call changes the data again. Return early if the record is \
                              migrated already. To change a value in place, fill a new field, and @rename that over the \
                              old one in schema.graphql.";

/// The export of an active migration for one collection.
pub(in crate::database) struct MigrationFunction<'a> {
    execution: Execution<'a>,
    collection: CollectionId,
}

/// The records in the argument of one call. The call ends before a record that it has already written, because the
/// argument has an outdated copy of that one.
pub(super) struct CallRecords {
    keys: Vec<Key>,
    progress: Mutex<Progress>,
}

#[derive(Default)]
struct Progress {
    /// The number of records that the function has received.
    reached: usize,
    written: BTreeSet<Key>,
    has_stopped: bool,
}

/// The records, links and key-value pairs that a transaction has written so far.
#[derive(PartialEq)]
struct Writes(Vec<(Key, Option<Vec<u8>>)>);

impl<'a> MigrationFunction<'a> {
    /// `migration` is a position among the active migrations of `schema`. Its errors do not say why it has failed.
    pub(in crate::database) fn new(
        database: &'a Database,
        schema: &CompiledSchema,
        migration: usize,
        collection: CollectionId,
        deadline: Instant,
    ) -> MigrationFunction<'a> {
        let own: Arc<CompiledSchema> = schema.of_migration(migration, database.limits());
        MigrationFunction { execution: Execution::anonymous(database, own, deadline), collection }
    }

    /// Lets its errors have their reason and their stack, which may quote any record.
    pub(in crate::database) fn with_diagnostics(mut self) -> MigrationFunction<'a> {
        self.execution.has_diagnostics = true;
        self
    }

    /// Migrates those of the records that exist.
    ///
    /// # Errors
    /// The failure of the function. The transaction then has a part of its writes.
    pub(in crate::database) fn migrate<'f>(
        &'f mut self,
        transaction: &'f mut Transaction,
        ids: &'f [DocumentId],
    ) -> BoxFuture<'f, Result<(), TransactionError>> {
        Box::pin(async move {
            let catalog = self.execution.caller.schema.catalog.clone();
            let collection = catalog.collection(self.collection).expect("a catalog resolves its migrations");
            let before = Writes::of(transaction, &catalog).await?;
            self.call_on(transaction, &catalog, collection, ids).await?;
            let migrated = Writes::of(transaction, &catalog).await?;
            if migrated == before {
                return Ok(());
            }

            self.call_on(transaction, &catalog, collection, ids).await?;
            if Writes::of(transaction, &catalog).await? != migrated {
                return Err(self.execution.failed(&collection.name, NOT_REPEATABLE.to_owned(), Vec::new()).into());
            }
            Ok(())
        })
    }

    async fn call_on(
        &mut self,
        transaction: &mut Transaction,
        catalog: &Catalog,
        collection: &Collection,
        mut ids: &[DocumentId],
    ) -> Result<(), TransactionError> {
        let database = self.execution.database;
        let mut records_max = CALL_RECORDS;
        while !ids.is_empty() {
            let mut view = View::new(database.node(), database.id(), catalog, transaction);
            let records = view.records(collection.id, &ids[..ids.len().min(records_max)]).await?;
            let (argument, count) = first_argument(catalog, collection, &records);
            let existing = Vec::from_iter((0..count).filter(|at| records[*at].is_some()));
            if existing.is_empty() {
                ids = &ids[count..];
                continue;
            }

            let keys = Vec::from_iter(existing.iter().map(|at| key::document(database.id(), collection.id, ids[*at])));
            let given = Arc::new(CallRecords { keys, progress: Mutex::default() });
            self.execution.meter().allow_changes(count, argument.len());
            let purpose = Purpose::Migration(given.clone());
            // Its `tx` cannot queue anything, so there are no jobs to store.
            self.execution.call(transaction, Invocation { export: &collection.name, argument, purpose }).await?;

            let done = given.stopped_at().map_or(count, |at| existing[at]);
            ids = &ids[done..];
            // Otherwise a function that always writes the next record would have all others read again for each one.
            records_max = CALL_RECORDS.min(done * 2);
        }
        Ok(())
    }
}

impl CallRecords {
    /// Whether the function may get the next record. It always gets the first, so that each call makes progress.
    pub(super) fn advance(&self) -> bool {
        let mut progress = lock(&self.progress);
        let next = self.keys.get(progress.reached).filter(|_| progress.reached > 0);
        if next.is_some_and(|key| progress.written.contains(key)) {
            progress.has_stopped = true;
            return false;
        }
        progress.reached += 1;
        true
    }

    /// Takes the keys of the records that an operation has changed or deleted.
    pub(super) fn note_writes(&self, keys: Vec<Key>) {
        lock(&self.progress).written.extend(keys);
    }

    /// The position of the first record that the function has not received.
    fn stopped_at(&self) -> Option<usize> {
        let progress = lock(&self.progress);
        progress.has_stopped.then_some(progress.reached)
    }
}

impl Writes {
    async fn of(transaction: &mut Transaction, catalog: &Catalog) -> Result<Writes, TransactionError> {
        let fields = catalog.collections.iter().flat_map(|collection| &collection.fields);
        let links = BTreeSet::from_iter(fields.filter_map(|field| match field.kind {
            FieldKind::ManyToMany { links, .. } => Some(links),
            _ => None,
        }));

        let mut writes = Vec::new();
        for space in [Space::Document, Space::Index, Space::KeyValue] {
            let mut keys = transaction.written(space);
            // All other index entries follow from the records.
            keys.retain(|key| space != Space::Index || key::index_id(key).is_ok_and(|index| links.contains(&index)));
            if !keys.is_empty() {
                let cells = transaction.get_many(space, &keys).await?;
                writes.extend(keys.into_iter().zip(cells).map(|(key, cell)| (key, cell.map(|it| it.value.to_vec()))));
            }
        }
        Ok(Writes(writes))
    }
}

/// The argument with the first records, at least one, and their number.
fn first_argument(catalog: &Catalog, collection: &Collection, records: &[Option<Record>]) -> (String, usize) {
    let mut out = format!("{EACH_RECORD}[").into_bytes();
    let mut count = 0;
    for record in records {
        if out.len() > JSON_BYTES_MAX / 4 {
            break;
        }
        count += 1;
        let Some(record) = record else { continue };
        out.extend((out.last() != Some(&b'[')).then_some(b','));
        out.extend(format!(r#"{{"id":"{}""#, GlobalId { collection: collection.id, document: record.id }).bytes());
        for field in collection.fields.iter().filter(|field| field.is_shown_by_default()) {
            out.push(b',');
            scalar::write_string(&field.name, &mut out);
            out.push(b':');
            write_field(catalog, field, record.document().field(field.id), &mut out);
        }
        out.push(b'}');
    }
    out.push(b']');
    (String::from_utf8(out).expect("JSON is text"), count)
}
