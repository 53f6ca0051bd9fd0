//! Writes documents and links that come from an earlier state of the database, without rules.
//!
//! Invariant: a record is checked before anything of it is written, so a rejection leaves the transaction as it was.

use super::revision::Revision;
use super::shown_keys::KeyHolder;
use super::working_set::WorkingSet;
use super::{Writer, entries, links};
use crate::catalog::Collection;
use crate::file::Content;
use crate::input_path::InputPath;
use crate::view::{EntryKey, LinkIndexes};
use crate::{GlobalId, TransactionError};
use std::collections::BTreeMap;
use vivarium_storage::{Cell, CollectionId, Document, DocumentBuilder, DocumentId, FieldId, ValueRef, Version};

/// A writer for one page of a restore. Its caller checks references.
pub(crate) struct Reviver<'a> {
    working_set: WorkingSet<'a>,
    /// The greatest number that was written to each `@autoIncrement` field.
    numbers: BTreeMap<(CollectionId, FieldId), i64>,
}

/// Why a document was not written.
pub(crate) enum Rejection {
    /// Another record has one of its unique keys.
    Taken { key: String, holder: Option<GlobalId> },
    /// It breaks a check or a limit.
    Unfit(String),
    /// No record of the type `target` has the values of one of its references by value.
    Dangling { reference: FieldId, target: String },
}

type Written = Result<Result<Cell, Rejection>, TransactionError>;

impl Writer<'_> {
    pub(crate) fn reviver(&mut self) -> Reviver<'_> {
        Reviver { working_set: self.working_set(), numbers: BTreeMap::new() }
    }
}

impl Reviver<'_> {
    /// Reads records in one batch.
    pub(crate) async fn load(&mut self, records: Vec<(CollectionId, DocumentId)>) -> Result<(), TransactionError> {
        self.working_set.load(records).await
    }

    /// Takes the bytes of a file that one of the documents may have.
    pub(crate) fn offer(&mut self, content: Content) {
        self.working_set.offer(content);
    }

    /// Reads the holders of the unique keys of new documents in one batch.
    pub(crate) async fn load_keys(
        &mut self,
        collection: &Collection,
        documents: &[(DocumentId, &[u8])],
    ) -> Result<(), TransactionError> {
        let (catalog, database, mut keys) = (self.working_set.catalog, self.working_set.database, Vec::new());
        for index in collection.indexes.iter().filter(|index| index.unique) {
            for (id, document) in documents {
                // A key that is too long rejects its record later.
                let entries =
                    entries::of_document(catalog, database, collection, index, *id, Document::trusted(document));
                keys.extend(entries.into_iter().flatten().map(|(key, _)| EntryKey { key, target: collection.id }));
            }
        }
        self.working_set.load_entries(keys).await
    }

    /// A record, unless it has expired.
    pub(crate) async fn record(
        &mut self,
        collection: CollectionId,
        id: DocumentId,
    ) -> Result<Option<Cell>, TransactionError> {
        let cell = self.working_set.document(collection, id).await?;
        Ok(if cell.is_none() || self.working_set.is_expired(collection, id).await? { None } else { cell })
    }

    /// Writes a missing record as one that was `created` earlier.
    pub(crate) async fn create(
        &mut self,
        (collection, id): (&Collection, DocumentId),
        fields: DocumentBuilder,
        created: Version,
    ) -> Written {
        self.working_set.evict_if_expired(collection.id, id).await?;
        let revision = self.working_set.revise(collection, id, None, fields, &InputPath::Root(&[]));
        self.write(revision.and_then(|revision| revision.created_at(created))).await
    }

    /// Replaces the fields of a record. Its `@updatedAt` stays.
    pub(crate) async fn update(
        &mut self,
        (collection, id): (&Collection, DocumentId),
        old: &Cell,
        fields: DocumentBuilder,
    ) -> Written {
        let revision = self.working_set.revise(collection, id, Some(old), fields, &InputPath::Root(&[]));
        self.write(revision).await
    }

    /// Links existing records. Returns how many of them were not linked before.
    pub(crate) async fn link(
        &mut self,
        indexes: LinkIndexes,
        pairs: &[(DocumentId, DocumentId)],
    ) -> Result<u64, TransactionError> {
        let (database, mut added) = (self.working_set.database, 0);
        let keys = pairs.iter().flat_map(|(from, to)| indexes.entries(database, *from, *to)).collect();
        self.working_set.load_entries(keys).await?;
        for (from, to) in pairs {
            let [forward, _] = indexes.entries(database, *from, *to);
            added += u64::from(self.working_set.entry(&forward.key).is_none());
            links::update(&mut self.working_set, indexes, *from, &[], &[*to]).await?;
        }
        Ok(added)
    }

    /// Deletes the expired records whose keys were taken, and moves sequences past the numbers that were written.
    pub(crate) async fn finish(mut self) -> Result<(), TransactionError> {
        self.working_set.evict_superseded().await?;
        self.working_set.settle_keys().await?;
        let WorkingSet { sequences, mut view, .. } = self.working_set;
        for ((collection, field), number) in self.numbers {
            let field = view.collection(collection).field(field).expect("the number was in this field");
            view.skip_number(sequences, (collection, field), number).await?;
        }
        Ok(())
    }

    async fn write(&mut self, revision: Result<Revision<'_>, TransactionError>) -> Written {
        let revision = match revision {
            Err(TransactionError::Failed(failure)) => return Ok(Err(Rejection::Unfit(failure.message))),
            revision => revision?,
        };
        if let Some(rejection) = self.rejection(&revision).await? {
            return Ok(Err(rejection));
        }
        let (collection, cell) = (revision.collection, revision.cell());
        for field in collection.fields.iter().filter(|field| field.auto_increment.is_some()) {
            if let ValueRef::Int(number) = Document::trusted(&cell.value).field(field.id) {
                let greatest = self.numbers.entry((collection.id, field.id)).or_insert(number);
                *greatest = number.max(*greatest);
            }
        }
        Box::pin(self.working_set.write(revision, &InputPath::Root(&[]))).await?;
        Ok(Ok(cell))
    }

    async fn rejection(&mut self, revision: &Revision<'_>) -> Result<Option<Rejection>, TransactionError> {
        if let Some(broken) = &revision.broken {
            return Ok(Some(Rejection::Unfit(broken.message.clone())));
        }
        if let Some(field) = self.working_set.missing_file(revision) {
            let message =
                format!("Its files are too large for one transaction, or the content of {} is missing.", field.name);
            return Ok(Some(Rejection::Unfit(message)));
        }
        let (working_set, collection) = (&mut self.working_set, revision.collection.id);
        working_set.load_entries(revision.unique_keys().collect()).await?;
        for (key, _, index) in &revision.added {
            if index.unique
                && let Some(document) = working_set.entry(key)
                && !working_set.is_expired(collection, document).await?
            {
                return Ok(Some(Rejection::Taken {
                    key: index.name.clone(),
                    holder: Some(GlobalId { collection, document }),
                }));
            }
        }
        let login = Box::pin(working_set.taken_login(revision)).await?;
        if let Some(index) = login {
            return Ok(Some(Rejection::Taken { key: index.name.clone(), holder: None }));
        }
        if revision.reads_keys { Box::pin(self.unmet_key(revision)).await } else { Ok(None) }
    }

    /// What [`Reviver::finish`] would refuse the whole page for.
    async fn unmet_key(&mut self, revision: &Revision<'_>) -> Result<Option<Rejection>, TransactionError> {
        let cell = revision.cell();
        let holder = KeyHolder { collection: revision.collection, id: revision.id, cell: &cell };
        if let Some(broken) = self.working_set.broken_checks(holder, None).await? {
            return Ok(Some(Rejection::Unfit(broken.message)));
        }
        for field in holder.unlinked() {
            if self.working_set.would_dangle(holder, field).await? {
                let (target, _) = field.relation().expect("it is a reference");
                let target = self.working_set.collection(target).name.clone();
                return Ok(Some(Rejection::Dangling { reference: field.id, target }));
            }
        }
        Ok(None)
    }
}
