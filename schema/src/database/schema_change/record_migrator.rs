//! Migrates records and their index entries to the target catalog, for the backfill and for dual writes. Idempotent.

use super::checks::Checks;
use super::kept_values::KeptField;
use super::{keys, pairs, transition};
use crate::auth::account::Account;
use crate::auth::user::User;
use crate::catalog::{Catalog, Collection, Conversion, Index};
use crate::login::normalize_login;
use crate::migrate::{DocumentMigrator, LostValues, Migration, Violation, record_name};
use crate::view::{KeyReader, View};
use crate::write::entries::{self, Entries, Entry};
use crate::write::sequence_key;
use crate::{ApiError, Code, GlobalId, TransactionError, blind_keys, compute};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_consensus::{Error, Node, TRANSACTION_BYTES_MAX, Transaction};
use vivarium_storage::meter::Exceeded;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{
    Cell, CollectionId, DatabaseId, Document, DocumentBuilder, DocumentId, FieldId, Key, Space, Value, ValueRef, key,
};

/// Why a record cannot be migrated.
#[derive(Debug)]
pub(super) enum InvalidDocument {
    /// It violates the target schema; the message names the record.
    Data(Violation, String),
    /// A node error.
    Consensus(Error),
}

impl InvalidDocument {
    pub(super) fn data(sentence: String) -> InvalidDocument {
        InvalidDocument::Data(Violation::Other(Code::CheckViolation), sentence)
    }
}

impl From<Error> for InvalidDocument {
    fn from(error: Error) -> InvalidDocument {
        InvalidDocument::Consensus(error)
    }
}

impl From<vivarium_storage::Error> for InvalidDocument {
    fn from(error: vivarium_storage::Error) -> InvalidDocument {
        InvalidDocument::Consensus(error.into())
    }
}

impl From<Exceeded> for InvalidDocument {
    fn from(exceeded: Exceeded) -> InvalidDocument {
        TransactionError::from(exceeded).into()
    }
}

impl From<ApiError> for InvalidDocument {
    fn from(failure: ApiError) -> InvalidDocument {
        InvalidDocument::Data(Violation::Other(failure.code), failure.message)
    }
}

impl From<TransactionError> for InvalidDocument {
    fn from(error: TransactionError) -> InvalidDocument {
        match error {
            TransactionError::Failed(failure) => (*failure).into(),
            TransactionError::Consensus(error) => error.into(),
        }
    }
}

/// A record before and after a transaction's writes.
pub(super) struct Record {
    pub(super) id: DocumentId,
    pub(super) before: Option<Cell>,
    pub(super) after: Option<Cell>,
}

impl Record {
    /// Whether the transaction has not written it.
    fn is_unmodified(&self) -> bool {
        let version = |cell: &Option<Cell>| cell.as_ref().map(|cell| cell.version);
        version(&self.before) == version(&self.after)
    }
}

/// Migrates records from one catalog to the next.
pub(super) struct RecordMigrator<'a> {
    node: &'a Node,
    pub(super) database: DatabaseId,
    migration: Migration<'a>,
    documents: DocumentMigrator<'a>,
    checks: Checks<'a>,
    /// A call leaves the remaining records to the next once it has built so much.
    built_bytes_max: Option<usize>,
}

/// What a call has done.
#[derive(Clone, Copy)]
pub(super) struct Migrated {
    /// The number of records, from the first.
    pub(super) records: usize,
    /// How many of them were rewritten or indexed.
    pub(super) changed: u64,
}

/// Buffered writes of documents and index entries.
#[derive(Default)]
struct WriteBatch {
    documents: Vec<(Key, Vec<u8>)>,
    /// The entries of indexes that are not unique.
    plain_puts: Vec<Entry>,
    unique_puts: BTreeMap<Key, Put>,
    /// With the owning record, for unique entries.
    deletes: BTreeMap<Key, Option<DocumentId>>,
    /// The size of the documents and of the entries' keys.
    bytes: usize,
}

struct Put {
    value: Vec<u8>,
    id: DocumentId,
    /// The name of its index.
    index: String,
}

impl<'a> RecordMigrator<'a> {
    /// Creates a migrator for the `wanted` collections.
    pub(super) fn new(
        database: DatabaseId,
        migration: Migration<'a>,
        (node, now_micros): (&'a Node, i64),
        wanted: impl Fn(CollectionId) -> bool,
    ) -> RecordMigrator<'a> {
        RecordMigrator {
            node,
            database,
            migration,
            documents: DocumentMigrator::new(migration, now_micros).drawing(node.runtime()),
            checks: Checks::new(migration.target, wanted),
            built_bytes_max: None,
        }
    }

    /// Makes each call end after the record at which it has built so much. Otherwise a call covers all its records, and
    /// fails once they exceed a commit.
    pub(super) fn building_at_most(self, bytes: usize) -> RecordMigrator<'a> {
        RecordMigrator { built_bytes_max: Some(bytes), ..self }
    }

    /// Whether a call that has built so much leaves its remaining records.
    fn is_full(&self, bytes: usize) -> Result<bool, Error> {
        match self.built_bytes_max {
            Some(bytes_max) => Ok(bytes >= bytes_max),
            None if bytes > TRANSACTION_BYTES_MAX => Err(Error::TooLarge { bytes, limit: TRANSACTION_BYTES_MAX }),
            None => Ok(false),
        }
    }

    /// Migrates records of one collection.
    pub(super) async fn records(
        &self,
        transaction: &mut Transaction,
        collection: &Collection,
        records: &[Record],
    ) -> Result<Migrated, InvalidDocument> {
        let migrated = self.documents(transaction, collection, records).await?;
        self.advance_sequences(transaction, collection, records, &migrated)?;
        let written = self.write(transaction, collection, records, migrated).await?;
        self.reseal_accounts(transaction, collection, &records[..written.records])?;
        Ok(written)
    }

    /// Adds records that need no migration to every index that is not ready.
    pub(super) async fn entries(
        &self,
        transaction: &mut Transaction,
        collection: &Collection,
        records: &[Record],
    ) -> Result<Migrated, InvalidDocument> {
        self.write(transaction, collection, records, vec![None; records.len()]).await
    }

    async fn write(
        &self,
        transaction: &mut Transaction,
        collection: &Collection,
        records: &[Record],
        migrated: Vec<Option<Vec<u8>>>,
    ) -> Result<Migrated, InvalidDocument> {
        self.unlock(transaction, collection)?;
        let mut changes = WriteBatch::default();
        let mut done = Migrated { records: 0, changed: 0 };
        for (record, document) in records.iter().zip(migrated) {
            done.changed += u64::from(self.record(collection, record, document, &mut changes)?);
            done.records += 1;
            if self.is_full(changes.bytes)? {
                break;
            }
        }
        let unique_owners = changes.unique_owners(transaction).await?;
        if let Some((name, id, holder)) = changes.collisions(&unique_owners).next() {
            return Err(duplicate_key(collection, name, id, holder));
        }
        changes.write(transaction, &unique_owners);
        Ok(done)
    }

    /// A missing key is an error of the node. A locked index would report it as one of the record.
    fn unlock(&self, transaction: &Transaction, collection: &Collection) -> Result<(), Error> {
        let mut both = self.migration.previous.collection(collection.id).into_iter().chain([collection]);
        both.try_for_each(|collection| blind_keys::unlock(transaction, self.database, collection))
    }

    fn reseal_accounts(
        &self,
        transaction: &mut Transaction,
        collection: &Collection,
        records: &[Record],
    ) -> Result<(), Error> {
        if self.migration.target.users().is_some_and(|users| users.id == collection.id && self.migration.reseals(users))
        {
            for Record { id, after, .. } in records {
                let (Some(cell), id) = (after.clone(), GlobalId { collection: collection.id, document: *id }) else {
                    continue;
                };
                Account::reseal(transaction, User { database: self.database, id, cell })?;
            }
        }
        Ok(())
    }

    /// A blind index cannot find the other spellings of a login, so there must be none.
    fn check_login(
        &self,
        collection: &Collection,
        id: DocumentId,
        document: Document<'_>,
    ) -> Result<(), InvalidDocument> {
        let Some(field) = self.migration.target.encrypted_login(collection) else { return Ok(()) };
        match document.field(field.id) {
            ValueRef::String(login) if login != normalize_login(login) => Err(InvalidDocument::data(format!(
                "{} has capitals or outer spaces in {}, which an encrypted login cannot have: update it first.",
                record_name(collection, id),
                field.name
            ))),
            _ => Ok(()),
        }
    }

    /// Whether the collection's records migrate independently of each other, apart from unique keys.
    pub(super) fn has_independent_records(&self, collection: &Collection) -> bool {
        let Migration { previous, target, .. } = self.migration;
        let is_related = |conversion: &Conversion| match conversion {
            Conversion::References { holder, .. } => *holder == collection.id,
            Conversion::Keys(keys) => keys.holder == collection.id,
            Conversion::Values { .. } | Conversion::Links { .. } => false,
        };
        !target.conversions.iter().any(is_related)
            && KeptField::all(self.migration).all(|kept| kept.holder.id != collection.id)
            && collection.checked_references().is_empty()
            && transition::gaining_sequences(previous, target, collection).next().is_none()
    }

    /// Advances new sequences past the numbers that the records hold.
    fn advance_sequences(
        &self,
        transaction: &mut Transaction,
        collection: &Collection,
        records: &[Record],
        migrated: &[Option<Vec<u8>>],
    ) -> Result<(), InvalidDocument> {
        for field in transition::gaining_sequences(self.migration.previous, self.migration.target, collection) {
            let held = records.iter().zip(migrated).filter_map(|(record, migrated)| {
                let document = migrated.as_deref().or(record.after.as_ref().map(|cell| &*cell.value))?;
                if let ValueRef::Int(number) = Document::trusted(document).field(field.id) {
                    Some(number)
                } else {
                    None
                }
            });
            let Some(greatest) = held.max() else { continue };
            crate::sequence::move_past(transaction, sequence_key(self.database, collection.id, field.id), greatest)?;
        }
        Ok(())
    }

    /// The values discarded so far.
    pub(super) fn lost(self) -> LostValues {
        self.documents.lost()
    }

    /// The records that were invalid even before this transaction. The backfill will report them.
    pub(super) async fn invalid_before(
        &self,
        transaction: &mut Transaction,
        collection: &Collection,
        records: &[Record],
    ) -> Result<BTreeSet<DocumentId>, InvalidDocument> {
        self.unlock(transaction, collection)?;
        let mut unfit = BTreeSet::new();
        let mut changes = WriteBatch::default();
        for Record { id, before, .. } in records.iter().filter(|record| record.before.is_some()) {
            self.is_full(changes.bytes)?;
            let record = [Record { id: *id, before: before.clone(), after: before.clone() }];
            let migrated = match self.documents(transaction, collection, &record).await {
                Ok(mut migrated) => migrated.pop().flatten(),
                Err(InvalidDocument::Data(..)) => {
                    unfit.insert(*id);
                    continue;
                }
                Err(other) => return Err(other),
            };
            if self.record(collection, &record[0], migrated, &mut changes).is_err() {
                unfit.insert(*id);
            }
        }
        let unique_owners = changes.unique_owners(transaction).await?;
        unfit.extend(changes.collisions(&unique_owners).map(|(_, id, _)| id));
        Ok(unfit)
    }

    /// The migrated documents; `None` for those that are unchanged or deleted. See [`Self::building_at_most`].
    pub(super) async fn documents(
        &self,
        transaction: &mut Transaction,
        collection: &Collection,
        records: &[Record],
    ) -> Result<Vec<Option<Vec<u8>>>, InvalidDocument> {
        let existing = |record: &'_ Record| record.after.clone().map(|cell| (record.id, cell));
        let cells: Vec<(DocumentId, Cell)> = records.iter().filter_map(existing).collect();
        let documents: Vec<_> = cells.iter().map(|(id, cell)| (*id, Document::trusted(&cell.value))).collect();
        let target = self.migration.target;
        let mut references = pairs::references(transaction, self.database, target, collection, &documents).await?;
        keys::convert(transaction, (self.database, self.migration), collection, &documents, &mut references).await?;
        for kept in KeptField::all(self.migration).filter(|kept| kept.holder.id == collection.id) {
            let ids = Vec::from_iter(cells.iter().map(|(id, _)| *id));
            Box::pin(self.add_kept_values(transaction, kept, &ids, &mut references)).await?;
        }
        let mut migrated = cells.iter().zip(references);
        let mut all = Vec::with_capacity(records.len());
        let mut built_bytes = 0;
        let checked = collection.checked_references();
        let mut reader = KeyReader { transaction, database: self.database, catalog: target };
        for record in records {
            let Some(((id, cell), references)) = record.after.is_some().then(|| migrated.next()).flatten() else {
                all.push(None);
                continue;
            };
            let document = self.documents.document(collection, *id, cell, references);
            let document = document.map_err(|(kind, sentence)| InvalidDocument::Data(kind, sentence))?;
            let result = Document::trusted(document.as_deref().unwrap_or(&cell.value));
            self.check_login(collection, *id, result)?;
            let mut targets = Vec::new();
            for (field, to) in checked.iter().copied() {
                let found = reader.documents(to, &[result.field(field).to_value()]).await?;
                targets.extend(found.into_iter().flatten().map(|cell| (field, cell)));
            }
            let tested = self.checks.test(collection, (*id, result), &targets);
            tested.map_err(|(kind, sentence)| InvalidDocument::Data(kind, sentence))?;
            built_bytes += document.as_ref().map_or(0, Vec::len);
            all.push(document.map(|document| self.with_previous_computed(collection, document)));
            if self.is_full(built_bytes)? {
                break;
            }
        }
        Ok(all)
    }

    /// Adds the value of a derived field that becomes plain to the new values of each record.
    async fn add_kept_values(
        &self,
        transaction: &mut Transaction,
        kept: KeptField<'_>,
        ids: &[DocumentId],
        values: &mut [Vec<(FieldId, Value)>],
    ) -> Result<(), InvalidDocument> {
        let view = View::new(self.node, self.database, self.migration.previous, transaction);
        let derived = kept.values(&mut view.including_expired(), ids).await?;
        for ((id, derived), values) in ids.iter().zip(derived).zip(values) {
            let Some(derived) = derived else { continue };
            let value = self.documents.kept(kept.holder, *id, kept.old, kept.new, &derived);
            values.push((kept.new.id, value.map_err(|(kind, sentence)| InvalidDocument::Data(kind, sentence))?));
        }
        Ok(())
    }

    /// Refreshes the previous catalog's computed fields, which a rollback needs.
    fn with_previous_computed(&self, collection: &Collection, document: Vec<u8>) -> Vec<u8> {
        let Some(known) = self.migration.previous.collection(collection.id) else { return document };
        let view = Document::trusted(&document);
        let mut computed = compute::stored(known, view).unwrap_or_default();
        computed.retain(|(field, _)| collection.field(*field).is_none());
        if computed.is_empty() {
            return document;
        }
        let mut fields = DocumentBuilder::from_document(view);
        computed.into_iter().for_each(|(field, value)| fields.set(field, value));
        fields.finish(view.schema(), view.created()).unwrap_or(document)
    }

    /// Buffers one record's document and index changes. Returns whether there are any.
    fn record(
        &self,
        collection: &Collection,
        record: &Record,
        document: Option<Vec<u8>>,
        changes: &mut WriteBatch,
    ) -> Result<bool, InvalidDocument> {
        let Record { before, after, .. } = record;
        let migrated = document.as_deref().or(after.as_ref().map(|cell| &*cell.value)).map(Document::trusted);
        let mut writes = document.is_some();
        let mut bytes = document.as_ref().map_or(0, Vec::len);
        changes.bytes += bytes;
        let mut count = |key: &[u8]| {
            changes.bytes += key.len();
            entries::count_key(&mut bytes, key).map_err(|_| too_large(collection, record.id))
        };
        let previous = self.migration.previous;
        let dropped = previous.collection(collection.id).map(|known| {
            let gone = known.indexes.iter().filter(|index| collection.index(index.id).is_none());
            gone.map(move |index| (previous, known, index))
        });
        let kept = collection.indexes.iter().map(|index| (self.migration.target, collection, index));
        for (catalog, owner, index) in kept.chain(dropped.into_iter().flatten()) {
            // Writers maintain the existing indexes, which need updating here only if the document changes.
            let is_new = owner.id == collection.id && std::ptr::eq(owner, collection) && !index.ready;
            if !is_new && document.is_none() {
                continue;
            }
            // Planted bug: a rebuilt relation index stays empty.
            if is_new && index.relation && mutant("converted-reference-lacks-inverse") {
                continue;
            }
            let held = if is_new { before } else { after };
            let held = held.as_ref().map(|cell| Document::trusted(&cell.value));
            let of = |document: Option<Document<'_>>| -> Result<Entries, InvalidDocument> {
                let Some(document) = document else { return Ok(Entries::NONE) };
                let entries = entries::of_document(catalog, self.database, owner, index, record.id, document);
                entries.map_err(|failure| {
                    InvalidDocument::Data(
                        Violation::Other(failure.code),
                        format!("{}: {}", record_name(collection, record.id), failure.message),
                    )
                })
            };
            let added = of(migrated)?;
            let removed = if document.is_none() && record.is_unmodified() { Entries::NONE } else { of(held)? };
            for (key, _) in removed.filter(|(key, value)| !added.has(key, value)) {
                count(&key)?;
                changes.deletes.insert(key, index.unique.then_some(record.id));
            }
            writes |= is_new && added.len() > 0;
            for (key, value) in added {
                count(&key)?;
                if !index.unique {
                    changes.plain_puts.push((key, value));
                    continue;
                }
                let put = Put { value, id: record.id, index: index.name.clone() };
                if let Some(other) = changes.unique_puts.insert(key, put)
                    && other.id != record.id
                {
                    return Err(duplicate_key(collection, index.name.as_str(), record.id, other.id));
                }
            }
        }
        if let Some(bytes) = document {
            changes.documents.push((key::document(self.database, collection.id, record.id), bytes));
        }
        Ok(writes)
    }

    /// A migrated record's entries in an index that is being built.
    pub(super) fn new_entries(
        &self,
        collection: &Collection,
        index: &Index,
        id: DocumentId,
        document: Document<'_>,
    ) -> Result<Entries, InvalidDocument> {
        let catalog: &Catalog = self.migration.target;
        Ok(entries::of_document(catalog, self.database, collection, index, id, document)?)
    }
}

/// The record that owns each unique entry.
type UniqueOwners = BTreeMap<Key, DocumentId>;

impl WriteBatch {
    async fn unique_owners(&self, transaction: &mut Transaction) -> Result<UniqueOwners, InvalidDocument> {
        let unique = self.unique_puts.keys();
        let held = self.deletes.iter().filter(|(_, holder)| holder.is_some()).map(|(key, _)| key);
        let keys: BTreeSet<&Key> = unique.chain(held).collect();
        let keys: Vec<Key> = keys.into_iter().cloned().collect();
        let cells = transaction.get_many(Space::Index, &keys).await?;
        let mut unique_owners = UniqueOwners::new();
        for (key, cell) in keys.into_iter().zip(cells) {
            if let Some(cell) = cell {
                unique_owners.insert(key, key::document_id(&cell.value)?);
            }
        }
        Ok(unique_owners)
    }

    /// Unique keys that another record owns and keeps: the index, the claiming record and the owner.
    fn collisions<'c>(
        &'c self,
        unique_owners: &'c UniqueOwners,
    ) -> impl Iterator<Item = (&'c str, DocumentId, DocumentId)> {
        self.unique_puts.iter().filter_map(|(key, put)| {
            let holder = *unique_owners.get(key)?;
            let kept = holder != put.id && self.deletes.get(key) != Some(&Some(holder));
            kept.then_some((put.index.as_str(), put.id, holder))
        })
    }

    fn write(self, transaction: &mut Transaction, unique_owners: &UniqueOwners) {
        for (key, bytes) in self.documents {
            transaction.put(Space::Document, key, bytes);
        }
        for (key, holder) in self.deletes {
            // Never delete a unique entry that another record owns.
            let is_own = holder.is_none_or(|holder| unique_owners.get(&key) == Some(&holder));
            if is_own {
                transaction.delete(Space::Index, key);
            }
        }
        // These replace the deletions of the same keys.
        for (key, value) in self.unique_puts.into_iter().map(|(key, put)| (key, put.value)).chain(self.plain_puts) {
            transaction.put(Space::Index, key, value);
        }
    }
}

/// The error for a record that does not fit into a commit.
pub(super) fn too_large(collection: &Collection, id: DocumentId) -> InvalidDocument {
    let sentence = format!(
        "{} would take more than {TRANSACTION_BYTES_MAX} bytes with its index entries: shorten or delete it first.",
        record_name(collection, id)
    );
    InvalidDocument::Data(Violation::Other(Code::QueryTooComplex), sentence)
}

/// The error for two records with the same unique key.
pub(super) fn duplicate_key(collection: &Collection, name: &str, id: DocumentId, other: DocumentId) -> InvalidDocument {
    let (first, second) = (id.min(other), id.max(other));
    let sentence = format!(
        "{} and {} have the same {name}, which is unique now: change or delete one of them first.",
        record_name(collection, first),
        record_name(collection, second),
    );
    let index = collection.indexes.iter().find(|index| index.unique && index.name == name).map(|index| index.id);
    InvalidDocument::Data(Violation::Unique(GlobalId { collection: collection.id, document: first }, index), sentence)
}
