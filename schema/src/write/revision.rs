//! Writing one record: its next document, its checks, and the index entries that change with it.

use super::deferred::{KeyRelease, suffixed_key};
use super::entries::{Difference, Entries};
use super::file::{self, FileChange};
use super::working_set::WorkingSet;
use super::{Origin, entries, key_change, violation};
use crate::catalog::{AccessOperation, Collection, Field, FieldKind, Index};
use crate::error::ApiErrorCollector;
use crate::input_path::InputPath;
use crate::view::{EntryKey, UNCOMMITTED};
use crate::{ApiError, Code, TransactionError, compute};
use vivarium_storage::runtime::{BoxFuture, mutant, sometimes};
use vivarium_storage::{
    Cell, CollectionId, Document, DocumentBuilder, DocumentId, Error, FieldId, IndexId, Key, Value, ValueRef, Version,
};

/// What a buffered index entry takes with a key of ordinary length. The meter charges a step for each byte.
pub(super) const ENTRY_BYTES: usize = 128;

/// The next version of a record, checked for everything except uniqueness.
pub(super) struct Revision<'c> {
    pub(super) collection: &'c Collection,
    pub(super) id: DocumentId,
    document: Vec<u8>,
    /// Entries that it did not have before.
    pub(super) added: Vec<(Key, Vec<u8>, &'c Index)>,
    /// Entries that it no longer has.
    removed: Vec<(Key, &'c Index)>,
    /// The length of all keys in `added` and `removed`.
    key_bytes: usize,
    /// The fields of unique keys whose values it changes.
    changed_keys: Vec<FieldId>,
    /// The references that it sets and that cannot show every key, with their targets.
    pub(super) connected: Vec<(&'c Field, CollectionId, DocumentId)>,
    /// It has a reference by value, or a check of a key.
    pub(super) reads_keys: bool,
    /// The files whose bytes it changes.
    pub(super) files: Vec<FileChange>,
    /// The checks that it violates.
    pub(super) broken: Option<ApiError>,
}

/// Boxed, because setting one reference may clear another.
pub(super) type SetReference<'f> = BoxFuture<'f, Result<(), TransactionError>>;

impl Revision<'_> {
    /// The cell that it will be read as within this transaction.
    pub(super) fn cell(&self) -> Cell {
        Cell { version: UNCOMMITTED, value: self.document.as_slice().into() }
    }

    pub(super) fn document(&self) -> Document<'_> {
        Document::trusted(&self.document)
    }

    /// The revision of a new record, as one that was created by an earlier commit.
    pub(super) fn created_at(mut self, version: Version) -> Result<Self, TransactionError> {
        let document = Document::trusted(&self.document);
        self.document = DocumentBuilder::from_document(document).finish(document.schema(), Some(version))?;
        Ok(self)
    }

    /// An estimate of its memory, and of the steps that make or write it.
    pub(super) fn bytes(&self) -> usize {
        self.document.len() + ((1 + self.added.len() + self.removed.len()) * ENTRY_BYTES).max(2 * self.key_bytes)
    }

    /// Keys that no other record may have.
    pub(super) fn unique_keys(&self) -> impl Iterator<Item = EntryKey> {
        self.added
            .iter()
            .filter(|(.., index)| index.unique)
            .map(|(key, ..)| EntryKey { key: key.clone(), target: self.collection.id })
    }
}

impl<'a> WorkingSet<'a> {
    /// The document of a record, with its computed fields.
    pub(super) fn encode_document(
        &self,
        collection: &Collection,
        fields: DocumentBuilder,
        created: Option<Version>,
        path: &InputPath<'_>,
    ) -> Result<Vec<u8>, TransactionError> {
        let finish = |fields: DocumentBuilder| {
            fields.finish(self.catalog.version, created).map_err(|error| document_limit_error(collection, error, path))
        };
        let document = finish(fields)?;
        let computed = compute::stored(collection, Document::trusted(&document));
        let computed = match computed {
            // The cause may be an invalid input, which is already reported.
            Err(_) if self.deferred.is_broken() => Vec::new(),
            computed => computed.map_err(|(field, fragment)| match self.view.policy() {
                // The reason may quote hidden values.
                Some(policy)
                    if !collection.sources(field).iter().chain([&field]).all(|each| policy.shows(collection, each)) =>
                {
                    path.fail(Code::CheckViolation, "A computed field cannot be computed from these values.").into()
                }
                _ => uncomputed(collection, field, &fragment, path),
            })?,
        };
        if computed.is_empty() {
            return Ok(document);
        }
        let mut fields = DocumentBuilder::from_document(Document::trusted(&document));
        computed.into_iter().for_each(|(field, value)| fields.set(field, value));
        finish(fields)
    }

    /// Makes a revision of a record: its bytes, its checks, and how its entries change.
    pub(super) fn revise<'c>(
        &mut self,
        collection: &'c Collection,
        id: DocumentId,
        old: Option<&Cell>,
        mut fields: DocumentBuilder,
        path: &InputPath<'_>,
    ) -> Result<Revision<'c>, TransactionError> {
        let before = old.map(|cell| Document::trusted(&cell.value));
        let created = old.and_then(|cell| {
            let written = (cell.version != UNCOMMITTED).then_some(cell.version);
            Document::trusted(&cell.value).created().or(written)
        });
        self.normalize_login(collection, before, &mut fields);
        let mut reads_keys = !collection.checks.is_empty() && !collection.checked_references().is_empty();
        for field in collection.fields.iter().filter(|field| field.is_by_value()) {
            self.unlink(field, before, &mut fields);
            reads_keys = true;
        }
        let document = self.encode_document(collection, fields, created, path)?;
        let after = Document::trusted(&document);
        let seen = compute::read(collection, after);
        let mut broken = ApiErrorCollector::default();
        let shown = seen.as_deref().map_or(after, Document::trusted);
        self.checks.evaluate((self.catalog, self.view.policy()), collection, (shown, &[]), path, &mut broken)?;
        let (added, removed, broken) = (Vec::new(), Vec::new(), broken.end().err());
        let (changed_keys, connected) = (Vec::new(), Vec::new());
        let files = if self.catalog.has_files() { file::changes(collection, before, Some(after)) } else { Vec::new() };
        let mut revision = Revision {
            collection,
            id,
            document: Vec::new(),
            added,
            removed,
            key_bytes: 0,
            changed_keys,
            connected,
            reads_keys,
            files,
            broken,
        };
        for field in collection.fields.iter().filter(|field| key_change::is_selective(field)) {
            if let (FieldKind::ToOne { target, .. }, ValueRef::Uuid(to)) = (&field.kind, after.field(field.id))
                && before.is_none_or(|before| !same(before, after, &[field.id]))
            {
                revision.connected.push((field, *target, to));
            }
        }
        for index in collection.indexes.iter().filter(|index| index.ready || !mutant("concurrent-writes-not-migrated"))
        {
            let of = |document| entries::of_document(self.catalog, self.database, collection, index, id, document);
            // Planted bug: a compound index is updated only when its first field changes.
            let looked_at = if mutant("composite-index-tracks-first-field") { 1 } else { index.elements.len() };
            if let Some(before) = before
                && !compute::is_over_virtual(collection, index)
                && index.elements.iter().take(looked_at).all(|element| same(before, after, &element.path))
            {
                continue;
            }
            if let Some(before) = before.filter(|_| index.unique) {
                let changed = index.elements.iter().filter(|element| !same(before, after, &element.path));
                revision.changed_keys.extend(changed.map(|element| element.path[0]));
            }
            let new = of(after).map_err(|failure| path.blame(failure))?;
            let old = before.map(of).transpose()?.unwrap_or(Entries::NONE);
            // Planted bug: an entry stays if the new ones have its word and count, whatever their length class.
            let word = |key: &[u8]| key[..key.len() - 18].to_vec();
            let stays = |key: &[u8]| {
                index.is_text()
                    && mutant("length-class-leaves-old-entries")
                    && of(after).is_ok_and(|mut new| new.any(|it| word(&it.0) == word(key)))
            };
            for difference in old.differences(new) {
                let (Difference::Removed(key) | Difference::Added((key, _))) = &difference;
                entries::count_key(&mut revision.key_bytes, key)?;
                match difference {
                    Difference::Removed(key) if stays(&key) => {}
                    Difference::Removed(key) => revision.removed.push((key, index)),
                    Difference::Added((key, value)) => revision.added.push((key, value, index)),
                }
            }
        }
        revision.document = document;
        Ok(revision)
    }

    /// Writes a revision whose unique keys are loaded.
    pub(super) async fn write(&mut self, revision: Revision<'_>, path: &InputPath<'_>) -> Result<(), TransactionError> {
        if self.view.may_hide_expired(revision.collection.id) {
            Box::pin(self.supersede_expired(&revision)).await?;
        }
        if self.is_restricted() {
            Box::pin(self.refuse_taken_keys(&revision, path)).await?;
        }
        if self.catalog.login_of(revision.collection.id).is_some()
            && let Some(index) = Box::pin(self.taken_login(&revision)).await?
        {
            let failure = self.unique_violation(revision.collection, index, &revision.document, path);
            self.deferred.refuse(failure);
        }
        if !self.keeps_keys && !revision.connected.is_empty() {
            Box::pin(key_change::check_connected(self, &revision, path)).await?;
        }
        let changed = if self.keeps_keys { Vec::new() } else { revision.changed_keys.clone() };
        let is_guarded = !changed.is_empty()
            && (key_change::is_guarded(self.catalog, revision.collection.id, &changed)
                || key_change::is_lost(self, &revision, &changed));
        let cleared = if is_guarded { key_change::plan(self, &revision, changed, path).await? } else { Vec::new() };
        for (holder, field) in self.displaced(&revision) {
            sometimes("a record is let go by the one that refers to its place");
            let collection = revision.collection.id;
            self.check_displacement(collection, holder, field, &path.name(&field.name));
            self.set_reference(collection, holder, field, None, path).await?;
        }
        if !revision.files.is_empty() {
            self.write_files(revision.collection, revision.id, &revision.files)?;
        }
        if revision.reads_keys {
            self.deferred.unsettled.insert((revision.collection.id, revision.id));
        }
        let steps = revision.bytes();
        let Revision { collection, id, document, added, removed, broken, .. } = revision;
        if let Some(broken) = broken.map(|broken| self.deferred.about(broken, collection, id)) {
            self.deferred.refuse(broken);
        }
        for (key, index) in removed.into_iter().filter(|_| !mutant("update-skips-index-entry")) {
            if index.unique { self.release(key, id) } else { self.delete_entry(key) }
        }
        for (key, value, index) in added {
            if index.unique
                && let Some(there) = self.entry(&key)
                && !mutant("unique-check-skipped")
            {
                let failure = self.unique_violation(collection, index, &document, path);
                let failure = self.deferred.about(failure, collection, id);
                self.deferred.share(&key, there, id, failure);
                self.put_entry(suffixed_key(&key, there), there.0.to_vec(), there);
            }
            self.put_entry(key, value, id);
        }
        self.put_document(collection.id, id, document);
        self.view.charge(steps).await?;
        if cleared.is_empty() { Ok(()) } else { key_change::clear(self, cleared, path).await }
    }

    /// Records the expired records that hold unique keys of a revision. They share those until they are evicted.
    async fn supersede_expired(&mut self, revision: &Revision<'_>) -> Result<(), TransactionError> {
        let holders: Vec<DocumentId> = revision.unique_keys().filter_map(|entry| self.entry(&entry.key)).collect();
        if !holders.is_empty() {
            let expired = self.view.expired(revision.collection.id, &holders).await?;
            self.superseded.extend(expired.into_iter().map(|id| (revision.collection.id, id)));
        }
        Ok(())
    }

    /// The record that holds a loaded unique key, unless it has expired.
    fn live_holder(&self, collection: &Collection, key: &Key) -> Option<DocumentId> {
        self.entry(key).filter(|id| !self.superseded.contains(&(collection.id, *id)))
    }

    /// Rejects a duplicate unique key immediately if the caller could not make its holder release it. Otherwise a
    /// mutation could share the key, use the access that it gives, and release it before the commit.
    async fn refuse_taken_keys(
        &mut self,
        revision: &Revision<'_>,
        path: &InputPath<'_>,
    ) -> Result<(), TransactionError> {
        let collection = revision.collection;
        for (key, _, index) in &revision.added {
            let Some(holder) = index.unique.then(|| self.live_holder(collection, key)).flatten() else { continue };
            let may_change = self.may(AccessOperation::Update, collection.id, holder).await?
                || self.may(AccessOperation::Delete, collection.id, holder).await?;
            if !(may_change && self.may(AccessOperation::Read, collection.id, holder).await?) {
                return Err(self.unique_violation(collection, index, &revision.document, path).into());
            }
        }
        Ok(())
    }

    /// The records that lose their one-to-one reference because this revision takes their target. SQL displaces none,
    /// because it shows the reference as a unique column.
    fn displaced(&self, revision: &Revision<'_>) -> Vec<(DocumentId, &'a Field)> {
        let mut displaced = Vec::new();
        if self.deferred.is_for_sql() {
            return displaced;
        }
        for (key, _, index) in revision.added.iter().filter(|(.., index)| index.unique && index.relation) {
            let Some(there) = self.live_holder(revision.collection, key) else { continue };

            // A required reference stays, and shares the unique key until it is pointed elsewhere.
            let holds = |field: &&Field| !field.required && self.is_one_to_one(field, index.id);
            let field = self.collection(revision.collection.id).fields.iter().find(holds);
            displaced.extend(field.filter(|_| there != revision.id).map(|field| (there, field)));
        }
        displaced
    }

    fn is_one_to_one(&self, field: &Field, over: IndexId) -> bool {
        let FieldKind::ToOne { target, inverse: Some(inverse), index, .. } = field.kind else { return false };
        let other = self.collection(target).field(inverse);
        index == Some(over) && other.is_some_and(|other| matches!(other.kind, FieldKind::OneToOne { .. }))
    }

    /// The error for a duplicate unique key.
    fn unique_violation(
        &self,
        collection: &Collection,
        index: &Index,
        document: &[u8],
        path: &InputPath<'_>,
    ) -> ApiError {
        let document = Document::trusted(document);
        let seen = compute::read(collection, document);
        let document = seen.as_deref().map_or(document, Document::trusted);
        let mut inputs = violation::inputs(collection, index);
        let failure = match self.view.policy().filter(|_| !mutant("violation-quotes-hidden-fields")) {
            Some(policy) => {
                inputs.retain(|field| policy.names(collection, field));
                violation::unique_without_values(collection, index, &inputs)
            }
            None => violation::unique(self.catalog, collection, index, document),
        };
        match inputs.as_slice() {
            [field] => path.name(&field.name).blame(failure),
            _ => path.blame(failure),
        }
    }

    /// Releases a record's unique key.
    fn release(&mut self, key: Key, id: DocumentId) {
        match self.deferred.leave(&key, id) {
            KeyRelease::Free => self.delete_entry(key),
            KeyRelease::Suffixed => self.delete_entry(suffixed_key(&key, id)),
            KeyRelease::To(other) => {
                self.delete_entry(suffixed_key(&key, other));
                self.put_entry(key, other.0.to_vec(), other);
            }
        }
    }

    /// Removes a loaded document, its entries and its files.
    pub(super) async fn remove(&mut self, collection: &Collection, id: DocumentId) -> Result<(), TransactionError> {
        let Some(cell) = self.document(collection.id, id).await? else { return Ok(()) };
        let mut steps = cell.value.len() + ENTRY_BYTES;
        let mut key_bytes = 0;
        for index in &collection.indexes {
            let document = Document::trusted(&cell.value);
            for (key, _) in entries::of_document(self.catalog, self.database, collection, index, id, document)? {
                entries::count_key(&mut key_bytes, &key)?;
                steps += ENTRY_BYTES.max(2 * key.len());
                if index.unique { self.release(key, id) } else { self.delete_entry(key) }
            }
        }
        if self.catalog.has_files() {
            self.write_files(collection, id, &file::changes(collection, Some(Document::trusted(&cell.value)), None))?;
        }
        self.delete_document(collection.id, id);
        self.view.charge(steps).await
    }

    /// Rejects an import whose write is about to clear or replace the reference of another record.
    pub(super) fn check_displacement(
        &mut self,
        collection: CollectionId,
        holder: DocumentId,
        reference: &Field,
        path: &InputPath<'_>,
    ) {
        if !self.deferred.keeps_links {
            return;
        }

        let collection = self.collection(collection);
        let message = format!(
            "The line would take a link from another record, by changing the {} of {} {}. Remove the link from the \
             line, or let the import update records, which moves it.",
            reference.name,
            collection.name,
            violation::global(collection, holder)
        );
        self.deferred.refuse(path.fail(Code::UniqueViolation, message).with(super::IMPORT_CONFLICT, true));
    }

    /// Sets or clears a record's reference.
    pub(super) fn set_reference<'f>(
        &'f mut self,
        collection: CollectionId,
        id: DocumentId,
        field: &'f Field,
        to: Option<DocumentId>,
        path: &'f InputPath<'f>,
    ) -> SetReference<'f> {
        Box::pin(async move {
            let collection = self.collection(collection);

            let Some(cell) = self.document(collection.id, id).await? else { return Ok(()) };
            let permit = self.permit(AccessOperation::Update, (collection.id, id), &[field.id], path).await?;
            if to.is_none() && field.required {
                self.deferred.refuse(path.blame(violation::orphaned(collection, field, id)));
                return Ok(());
            }
            let mut fields = DocumentBuilder::from_document(Document::trusted(&cell.value));
            fields.set(field.id, to.map_or(Value::Null, Value::Uuid));
            let revision = self.next_revision(collection, id, &cell, fields, path).await?;
            if !mutant("nested-write-not-authorized") {
                self.confirm_revision(&permit, &revision, path).await?;
            }
            self.write(revision, path).await?;
            self.stop_if_invalid()
        })
    }

    /// The revision that replaces the fields of an existing record and sets its `@updatedAt` fields, ready to be written.
    pub(super) async fn next_revision<'c>(
        &mut self,
        collection: &'c Collection,
        id: DocumentId,
        old: &Cell,
        mut fields: DocumentBuilder,
        path: &InputPath<'_>,
    ) -> Result<Revision<'c>, TransactionError> {
        let is_dated = |field: &&Field| field.updated_at && self.origin == Origin::Application;
        for field in collection.fields.iter().filter(is_dated) {
            fields.set(field.id, super::coerce::now(field, self.now_micros));
        }
        let revision = self.revise(collection, id, Some(old), fields, path)?;
        self.advance_sequences(collection, old, &revision).await?;
        self.load_entries(revision.unique_keys().collect::<Vec<_>>()).await?;
        Ok(revision)
    }

    /// Whether a number that is given for a field advances its sequence. As in PostgreSQL, SQL leaves a `@sequence` to
    /// `setval`.
    pub(super) fn advances_sequence(&self, field: &Field) -> bool {
        field.auto_increment.is_some() && !(self.deferred.is_for_sql() && field.sequence().is_some())
    }

    /// Moves the sequences of `@autoIncrement` fields past numbers that a client gives.
    async fn advance_sequences(
        &mut self,
        collection: &Collection,
        old: &Cell,
        revision: &Revision<'_>,
    ) -> Result<(), TransactionError> {
        for field in &collection.fields {
            if !self.advances_sequence(field) {
                continue;
            }
            let held = |document: &[u8]| Document::trusted(document).field(field.id).to_value();
            if let Value::Int(number) = held(&revision.document)
                && held(&old.value) != Value::Int(number)
            {
                self.view.skip_number(self.sequences, (collection.id, field), number).await?;
            }
        }
        Ok(())
    }
}

/// True where two documents hold the same value at the root of a path.
fn same(before: Document<'_>, after: Document<'_>, path: &[FieldId]) -> bool {
    path.first().is_none_or(|field| {
        // Equal values may differ in their bytes, as 1.0 and 1.00 do.
        before.table().encoded(*field) == after.table().encoded(*field)
            || before.field(*field).to_value() == after.field(*field).to_value()
    })
}

/// Translates storage's size and depth errors for the client.
fn document_limit_error(collection: &Collection, error: Error, path: &InputPath<'_>) -> TransactionError {
    let subject = crate::catalog::capitalize(&violation::a(&collection.name));
    let message = match error {
        Error::DocumentTooLong { limit } => {
            format!("{subject} takes at most {limit} bytes: keep large values elsewhere.")
        }
        Error::ValueTooDeep { limit } => {
            format!("{subject} nests lists and objects at most {limit} deep.")
        }
        other => return other.into(),
    };
    path.fail(Code::BadUserInput, message).into()
}

/// The error for a computed field that cannot be evaluated.
fn uncomputed(collection: &Collection, field: &Field, fragment: &str, path: &InputPath<'_>) -> TransactionError {
    let message = format!("{}.{} cannot be computed: {fragment}.", collection.name, field.name);
    let failure = ApiError::new(Code::CheckViolation, message);
    let failure = failure.with("constraint", format!("{}.{}", collection.name, field.name));
    path.blame(failure.with("fields", vec![field.name.clone()])).into()
}
