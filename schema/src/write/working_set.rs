//! The working set of one call: cells read in batches and cells written, so that each record sees those before it.
//!
//! Invariant: a cell on the desk is what the transaction would answer; every write goes to both.

use super::checks::Checks;
use super::coerce::{Coercer, Target};
use super::deferred::{Deferred, KeyRelease, behind};
use super::{Origin, Sequences, Writer, entries, violation};
use crate::catalog::{Catalog, Collection, Field, FieldKind, Index};
use crate::error::FailureCollector;
use crate::filter::{Filter, Record};
use crate::input_path::InputPath;
use crate::record_key::RecordKey;
use crate::{Abort, Code, Failure, PathItem, compute};
use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use vivarium_consensus::{Transaction, Unlinked};
use vivarium_storage::engine::{Bytes, Scan};
use vivarium_storage::key;
use vivarium_storage::runtime::{Runtime, mutant, sometimes};
use vivarium_storage::{
    Cell, CollectionId, DatabaseId, Document, DocumentBuilder, DocumentId, Error, FieldId, IndexId, Key, KeyRange,
    Space, Value, Version,
};

/// Records that one call may write through relations of its input: they are all in memory, and in one log entry.
pub const NESTED_MAX: usize = 10_000;

/// What a write works on.
pub(super) struct WorkingSet<'a> {
    pub(super) catalog: &'a Catalog,
    pub(super) database: DatabaseId,
    pub(super) transaction: &'a mut Transaction,
    pub(super) runtime: &'a Runtime,
    pub(super) sequences: &'a Sequences,
    pub(super) now_micros: i64,
    pub(super) deferred: &'a mut Deferred,
    pub(super) origin: Origin,
    /// Records that may still be written through relations.
    nested_left: usize,
    checks: Checks,
    documents: BTreeMap<Key, Option<Cell>>,
    entries: BTreeMap<Key, Option<Cell>>,
}

/// A record as it is going to be, checked but for the keys that others may have.
pub(super) struct Revision<'c> {
    pub(super) collection: &'c Collection,
    pub(super) id: DocumentId,
    document: Vec<u8>,
    /// Entries that it did not have before.
    added: Vec<(Key, Vec<u8>, &'c Index)>,
    /// Entries that it has no longer.
    removed: Vec<(Key, &'c Index)>,
    /// The checks that it breaks.
    broken: Option<Failure>,
}

/// A reference on its way to another record: the write of one may let another go.
pub(super) type Refer<'f> = Pin<Box<dyn Future<Output = Result<(), Abort>> + Send + 'f>>;

impl Revision<'_> {
    /// Keys that no other record may have.
    pub(super) fn unique_keys(&self) -> impl Iterator<Item = &Key> {
        self.added.iter().filter(|(.., index)| index.unique).map(|(key, ..)| key)
    }
}

impl<'a> WorkingSet<'a> {
    pub(super) fn of(writer: &'a mut Writer<'_>) -> WorkingSet<'a> {
        WorkingSet {
            catalog: writer.catalog,
            database: writer.database,
            transaction: writer.transaction,
            runtime: writer.runtime,
            sequences: writer.sequences,
            now_micros: writer.now_micros,
            deferred: writer.deferred,
            origin: writer.origin,
            nested_left: NESTED_MAX,
            checks: Checks::default(),
            documents: BTreeMap::new(),
            entries: BTreeMap::new(),
        }
    }

    pub(super) fn coercer(&self) -> Coercer<'a> {
        let WorkingSet { catalog, database, now_micros, origin, .. } = *self;
        Coercer { catalog, database, now_micros, origin, supplied: &[], depth: 0 }
    }

    /// Counts records that are written through a relation.
    pub(super) fn spend(&mut self, count: usize, place: &InputPath<'_>) -> Result<(), Failure> {
        match self.nested_left.checked_sub(count) {
            Some(left) => {
                self.nested_left = left;
                Ok(())
            }
            None => Err(place.blame(violation::too_many_nested(NESTED_MAX))),
        }
    }

    /// Lays records on the desk that this transaction has read already, where they are what is stored: what is computed when a
    /// record is read is none of that.
    pub(super) fn preload(&mut self, collection: CollectionId, records: Vec<Record>) {
        if self.collection(collection).fields.iter().any(compute::is_virtual) {
            return;
        }
        let database = self.database;
        let cells =
            records.into_iter().map(|Record { id, cell }| (key::document(database, collection, id), Some(cell)));
        self.documents.extend(cells);
    }

    pub(super) fn collection(&self, id: CollectionId) -> &'a Collection {
        self.catalog.collection(id).expect("a relation leads to a collection")
    }

    /// Lays cells on the desk, those that are not there yet in one batch.
    pub(super) async fn load(&mut self, space: Space, keys: impl IntoIterator<Item = Key>) -> Result<(), Abort> {
        let cells = self.cells(space);
        let mut missing: Vec<Key> = keys.into_iter().filter(|key| !cells.contains_key(key)).collect();
        if missing.is_empty() {
            return Ok(());
        }
        missing.sort_unstable();
        missing.dedup();
        let found = self.transaction.get_many(space, &missing).await?;
        self.cells(space).extend(missing.into_iter().zip(found));
        Ok(())
    }

    fn cells(&mut self, space: Space) -> &mut BTreeMap<Key, Option<Cell>> {
        match space {
            Space::Document => &mut self.documents,
            Space::Index => &mut self.entries,
            Space::Meta | Space::KeyValue => unreachable!("records live in documents and entries"),
        }
    }

    /// Lays the cells on the desk that the targets are found by.
    pub(super) async fn load_targets<'t>(&mut self, targets: impl Iterator<Item = &'t Target>) -> Result<(), Abort> {
        let mut documents = Vec::new();
        let mut entries = Vec::new();
        for target in targets {
            match target.record.cell(self.database, self.collection(target.collection)) {
                Some((Space::Document, key)) => documents.push(key),
                Some((_, key)) => entries.push(key),
                None => {}
            }
        }
        self.load(Space::Document, documents).await?;
        self.load(Space::Index, entries).await
    }

    /// Lays documents on the desk.
    pub(super) async fn load_documents(
        &mut self,
        collection: CollectionId,
        ids: impl IntoIterator<Item = DocumentId>,
    ) -> Result<(), Abort> {
        let database = self.database;
        self.load(Space::Document, ids.into_iter().map(|id| key::document(database, collection, id))).await
    }

    /// The record that a loaded target names.
    pub(super) fn find(&self, target: &Target) -> Result<Option<DocumentId>, Abort> {
        let cell = match &target.record {
            RecordKey::Id(id) => self.document(target.collection, *id),
            RecordKey::Unique(key) => self.entry(key),
            RecordKey::NoMatch => None,
        };
        Ok(target.record.found(cell)?)
    }

    /// As [`WorkingSet::find`], or the failure that it is not there.
    pub(super) fn require(&self, target: &Target) -> Result<DocumentId, Abort> {
        let collection = self.collection(target.collection);
        match self.find(target)? {
            Some(id) => Ok(id),
            None => {
                let failure = InputPath::Root(&target.path).blame(violation::not_found(collection, target.key.clone()));
                let verbs = ["connect", "disconnect", "set", "update", "delete", "by"];
                let field = target.path.iter().rev().find_map(|item| match item {
                    PathItem::Name(name) if !verbs.contains(&name.as_str()) => Some(name.as_str()),
                    _ => None,
                });
                Err(if let Some(field) = field { failure.of_field(field) } else { failure }.into())
            }
        }
    }

    /// As [`WorkingSet::find`]. That it is not there is told with all else that is wrong.
    pub(super) fn named(&mut self, target: &Target) -> Result<Option<DocumentId>, Abort> {
        match self.require(target) {
            Err(Abort::Failed(failure)) => {
                self.deferred.refuse(*failure);
                Ok(None)
            }
            found => found.map(Some),
        }
    }

    /// A loaded document.
    pub(super) fn document(&self, collection: CollectionId, id: DocumentId) -> Option<&Cell> {
        let key = key::document(self.database, collection, id);
        self.documents.get(&key).expect("documents are loaded before they are looked at").as_ref()
    }

    /// Those of loaded records that a filter lets through.
    pub(super) async fn matching(
        &mut self,
        collection: CollectionId,
        ids: &[DocumentId],
        filter: &Filter,
    ) -> Result<Vec<DocumentId>, Abort> {
        let declared = self.collection(collection);
        let seen = |cell: &Cell| compute::with_computed(declared, cell.clone());
        let record = |id: &DocumentId| self.document(collection, *id).map(|cell| Record { id: *id, cell: seen(cell) });
        let records: Vec<Record> = ids.iter().filter_map(record).collect();
        let matches = filter.matches(self.catalog, self.database, self.transaction, &records).await?;
        let chosen = records.iter().zip(matches).filter(|(_, matches)| *matches);
        Ok(chosen.map(|(record, _)| record.id).collect())
    }

    /// A loaded index entry.
    pub(super) fn entry(&self, key: &Key) -> Option<&Cell> {
        self.entries.get(key).expect("entries are loaded before they are looked at").as_ref()
    }

    /// The rows under a record in an index over references or links, as ids, at most `limit`.
    pub(super) async fn under(
        &mut self,
        index: IndexId,
        records: &[DocumentId],
        limit: usize,
    ) -> Result<Vec<Vec<DocumentId>>, Abort> {
        let scan = |record: &DocumentId| Scan {
            range: KeyRange::prefix(&entries::under(self.database, index, *record)),
            reverse: false,
            limit,
        };
        let scans: Vec<Scan> = records.iter().map(scan).collect();
        let found = self.transaction.scan_many(Space::Index, &scans).await?;
        let id = |(key, cell): &(Bytes, Cell)| {
            let holder: &[u8] = if cell.value.is_empty() { key } else { &cell.value };
            Ok(key::document_id(holder)?)
        };
        found.iter().map(|rows| rows.iter().map(id).collect()).collect()
    }

    /// The document of a record, with its computed fields.
    pub(super) fn finished(
        &self,
        collection: &Collection,
        fields: DocumentBuilder,
        created: Option<Version>,
        place: &InputPath<'_>,
    ) -> Result<Vec<u8>, Abort> {
        let finish = |fields: DocumentBuilder| {
            fields.finish(self.catalog.version, created).map_err(|error| unfit(collection, error, place))
        };
        let document = finish(fields)?;
        let computed = compute::stored(collection, Document::trusted(&document));
        let computed = match computed {
            // What it is made of may be what is wrong.
            Err(_) if self.deferred.is_broken() => Vec::new(),
            computed => computed.map_err(|(field, fragment)| uncomputed(collection, field, &fragment, place))?,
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
        fields: DocumentBuilder,
        place: &InputPath<'_>,
    ) -> Result<Revision<'c>, Abort> {
        let before = old.map(|cell| Document::trusted(&cell.value));
        let created = old.and_then(|cell| {
            let written = (cell.version != Transaction::OWN).then_some(cell.version);
            Document::trusted(&cell.value).created().or(written)
        });
        let document = self.finished(collection, fields, created, place)?;
        let after = Document::trusted(&document);
        let seen = compute::read(collection, after);
        let mut broken = FailureCollector::default();
        let shown = seen.as_deref().map_or(after, Document::trusted);
        self.checks.hold(self.catalog, collection, shown, place, &mut broken)?;
        let (added, removed, broken) = (Vec::new(), Vec::new(), broken.end().err());
        let mut revision = Revision { collection, id, document: Vec::new(), added, removed, broken };
        for index in collection.indexes.iter().filter(|index| index.ready || !mutant("idx-06")) {
            let of = |document| entries::of_document(self.catalog, self.database, collection, index, id, document);
            // A planted bug: an index over several fields follows its first one only.
            let looked_at = if mutant("idx-10") { 1 } else { index.elements.len() };
            if let Some(before) = before
                && !compute::is_over_virtual(collection, index)
                && index.elements.iter().take(looked_at).all(|element| same(before, after, &element.path))
            {
                continue;
            }
            let new = of(after).map_err(|failure| place.blame(failure))?;
            let old = before.map(of).transpose()?.unwrap_or_default();
            let gone = old.iter().filter(|entry| new.binary_search(entry).is_err());
            revision.removed.extend(gone.map(|(key, _)| (key.clone(), index)));
            let come = new.into_iter().filter(|entry| old.binary_search(entry).is_err());
            revision.added.extend(come.map(|(key, value)| (key, value, index)));
        }
        revision.document = document;
        Ok(revision)
    }

    /// Writes a revision whose unique keys are loaded.
    pub(super) async fn write(&mut self, revision: Revision<'_>, place: &InputPath<'_>) -> Result<(), Abort> {
        for (holder, field) in self.displaced(&revision)? {
            sometimes("a record is let go by the one that refers to its place");
            let collection = revision.collection.id;
            self.refer(collection, holder, field, None, place).await?;
        }
        let Revision { collection, id, document, added, removed, broken } = revision;
        broken.into_iter().for_each(|broken| self.deferred.refuse(broken));
        for (key, index) in removed.into_iter().filter(|_| !mutant("idx-01")) {
            if index.unique { self.release(key, id) } else { self.delete(Space::Index, key) }
        }
        for (key, value, index) in added {
            if index.unique
                && let Some(there) = self.entry(&key).map(|cell| key::document_id(&cell.value)).transpose()?
                && !mutant("idx-05")
            {
                let failure = self.taken(collection, index, &document, place);
                self.deferred.share(&key, there, id, failure);
                self.put(Space::Index, behind(&key, there), there.0.to_vec());
            }
            self.put(Space::Index, key, value);
        }
        self.put(Space::Document, key::document(self.database, collection.id, id), document);
        Ok(())
    }

    /// Records whose reference a revision takes over: on either side of a one-to-one relation, what is connected moves.
    fn displaced(&self, revision: &Revision<'_>) -> Result<Vec<(DocumentId, &'a Field)>, Abort> {
        let mut displaced = Vec::new();
        for (key, _, index) in revision.added.iter().filter(|(.., index)| index.unique && index.relation) {
            let Some(there) = self.entry(key) else { continue };
            let there = key::document_id(&there.value)?;
            // One that is required stays, and shares the place until it leads elsewhere.
            let holds = |field: &&Field| !field.required && self.is_one_to_one(field, index.id);
            let field = self.collection(revision.collection.id).fields.iter().find(holds);
            displaced.extend(field.filter(|_| there != revision.id).map(|field| (there, field)));
        }
        Ok(displaced)
    }

    fn is_one_to_one(&self, field: &Field, over: IndexId) -> bool {
        let FieldKind::ToOne { target, inverse: Some(inverse), index, .. } = field.kind else { return false };
        let other = self.collection(target).field(inverse);
        index == Some(over) && other.is_some_and(|other| matches!(other.kind, FieldKind::OneToOne { .. }))
    }

    /// The failure of a record whose unique key another has.
    fn taken(&self, collection: &Collection, index: &Index, document: &[u8], place: &InputPath<'_>) -> Failure {
        let document = Document::trusted(document);
        let seen = compute::read(collection, document);
        let document = seen.as_deref().map_or(document, Document::trusted);
        let failure = violation::unique(self.catalog, collection, index, document);
        match violation::inputs(collection, index).as_slice() {
            [field] => place.name(&field.name).blame(failure),
            _ => place.blame(failure),
        }
    }

    /// Gives up a unique key of a record.
    fn release(&mut self, key: Key, id: DocumentId) {
        match self.deferred.leave(&key, id) {
            KeyRelease::Free => self.delete(Space::Index, key),
            KeyRelease::Behind => self.delete(Space::Index, behind(&key, id)),
            KeyRelease::To(other) => {
                self.delete(Space::Index, behind(&key, other));
                self.put(Space::Index, key, other.0.to_vec());
            }
        }
    }

    /// Removes a loaded document and its entries.
    pub(super) fn remove(&mut self, collection: &Collection, id: DocumentId) -> Result<(), Abort> {
        let Some(cell) = self.document(collection.id, id).cloned() else { return Ok(()) };
        for index in &collection.indexes {
            let document = Document::trusted(&cell.value);
            for (key, _) in entries::of_document(self.catalog, self.database, collection, index, id, document)? {
                if index.unique { self.release(key, id) } else { self.delete(Space::Index, key) }
            }
        }
        self.delete(Space::Document, key::document(self.database, collection.id, id));
        Ok(())
    }

    /// Sets a reference of a record to another, or empties it.
    pub(super) fn refer<'f>(
        &'f mut self,
        collection: CollectionId,
        id: DocumentId,
        field: &'f Field,
        to: Option<DocumentId>,
        place: &'f InputPath<'f>,
    ) -> Refer<'f> {
        Box::pin(async move {
            let collection = self.collection(collection);
            self.load_documents(collection.id, [id]).await?;
            let Some(cell) = self.document(collection.id, id).cloned() else { return Ok(()) };
            if to.is_none() && field.required {
                self.deferred.refuse(place.blame(violation::orphaned(collection, field, id)));
                return Ok(());
            }
            let mut fields = DocumentBuilder::from_document(Document::trusted(&cell.value));
            fields.set(field.id, to.map_or(Value::Null, Value::Uuid));
            self.rewrite(collection, id, &cell, fields, place).await
        })
    }

    /// Writes other fields of a record that is there, and the time.
    pub(super) async fn rewrite(
        &mut self,
        collection: &Collection,
        id: DocumentId,
        old: &Cell,
        mut fields: DocumentBuilder,
        place: &InputPath<'_>,
    ) -> Result<(), Abort> {
        let is_dated = |field: &&Field| field.updated_at && self.origin == Origin::Application;
        for field in collection.fields.iter().filter(is_dated) {
            fields.set(field.id, super::coerce::now(field, self.now_micros));
        }
        let revision = self.revise(collection, id, Some(old), fields, place)?;
        self.pass_numbers(collection, old, &revision).await?;
        self.load(Space::Index, revision.unique_keys().cloned().collect::<Vec<_>>()).await?;
        self.write(revision, place).await
    }

    /// Moves the sequences of `@autoIncrement` fields past numbers that a client gives.
    async fn pass_numbers(&self, collection: &Collection, old: &Cell, revision: &Revision<'_>) -> Result<(), Abort> {
        for field in collection.fields.iter().filter(|field| field.auto_increment.is_some()) {
            let held = |document: &[u8]| Document::trusted(document).field(field.id).to_value();
            if let Value::Int(number) = held(&revision.document)
                && held(&old.value) != Value::Int(number)
            {
                self.sequences.pass(collection.id, field.id, number).await?;
            }
        }
        Ok(())
    }

    /// Links two records, or takes the link away. `load_links` comes before.
    pub(super) fn link(&mut self, keys: [Key; 2], linked: bool) {
        let sides = if mutant("rel-01") { 1 } else { keys.len() };
        for key in keys.into_iter().take(sides) {
            match (self.entry(&key).is_some(), linked) {
                (false, true) => self.put(Space::Index, key, Vec::new()),
                (true, false) => self.delete(Space::Index, key),
                (true, true) | (false, false) => {}
            }
        }
    }

    /// All links of a record in one relation, by its own side and by the other.
    pub(super) fn links_of(&self, record: DocumentId, links: IndexId, inverse_links: IndexId) -> Unlinked {
        Unlinked { database: self.database, links, inverse_links, record }
    }

    /// Takes all links of a record away, however many there are.
    pub(super) fn unlink(&mut self, unlinked: &Unlinked) -> Result<(), Abort> {
        sometimes("links are left to a sweep");
        self.transaction.unlink(unlinked)?;
        let (near, far) = (unlinked.near(), key::index(self.database, unlinked.inverse_links));
        let is_its = |key: &Key| key.starts_with(&near) || key.starts_with(&far) && key.ends_with(&unlinked.record.0);
        self.entries.iter_mut().filter(|(key, _)| is_its(key)).for_each(|(_, cell)| *cell = None);
        Ok(())
    }

    fn put(&mut self, space: Space, key: Key, value: Vec<u8>) {
        // What is not on the desk is read from the transaction when it is needed, this write included.
        if let Some(cell) = self.cells(space).get_mut(&key) {
            *cell = Some(Cell { version: Transaction::OWN, value: Bytes::from(value.as_slice()) });
        }
        self.transaction.put(space, key, value);
    }

    pub(super) fn delete(&mut self, space: Space, key: Key) {
        if let Some(cell) = self.cells(space).get_mut(&key) {
            *cell = None;
        }
        self.transaction.delete(space, key);
    }
}

/// True where two documents hold the same value at the root of a path.
fn same(before: Document<'_>, after: Document<'_>, path: &[FieldId]) -> bool {
    path.first().is_none_or(|field| before.field(*field).to_value() == after.field(*field).to_value())
}

/// What storage says of a document that does not fit, for the client.
fn unfit(collection: &Collection, error: Error, place: &InputPath<'_>) -> Abort {
    let message = match error {
        Error::DocumentTooLong { limit } => {
            format!("{} takes at most {limit} bytes: keep large values elsewhere.", violation::a(&collection.name))
        }
        Error::ValueTooDeep { limit } => {
            format!("{} nests lists and objects at most {limit} deep.", violation::a(&collection.name))
        }
        other => return other.into(),
    };
    place.fail(Code::BadUserInput, message).into()
}

/// The failure of a computed field that what is written leaves without a value.
fn uncomputed(collection: &Collection, field: &Field, fragment: &str, place: &InputPath<'_>) -> Abort {
    let message = format!("{}.{} cannot be computed: {fragment}.", collection.name, field.name);
    let failure = Failure::new(Code::CheckViolation, message);
    let failure = failure.with("constraint", format!("{}.{}", collection.name, field.name));
    place.blame(failure.with("fields", vec![field.name.clone()])).into()
}

/// Refuses references inside embedded values that lead nowhere.
pub(super) fn check_references(working_set: &mut WorkingSet<'_>, references: &[super::coerce::Reference]) {
    for reference in references {
        if working_set.document(reference.target, reference.id).is_none() {
            let embedded = working_set.catalog.embedded(reference.embedded).expect("a field's type is in the catalog");
            let field = embedded.field(reference.field).expect("a reference is one of its fields");
            let target = working_set.collection(reference.target);
            let failure = violation::dangling(&embedded.name, field, target, reference.id);
            working_set.deferred.refuse(InputPath::Root(&reference.path).blame(failure));
        }
    }
}

/// The `ToOne` field that a relation's far side is kept in.
pub(super) fn holder<'c>(working_set: &WorkingSet<'c>, kind: &FieldKind) -> Option<(CollectionId, &'c Field)> {
    match *kind {
        FieldKind::OneToOne { target, field, .. } | FieldKind::OneToMany { target, field, .. } => {
            working_set.collection(target).field(field).map(|field| (target, field))
        }
        _ => None,
    }
}
