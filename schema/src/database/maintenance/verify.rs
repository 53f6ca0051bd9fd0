//! Verifies that every document decodes, every index matches its documents, and every link exists in both directions.
//!
//! Everything is read at one snapshot, a chunk at a time, so that memory does not grow with the data.

use crate::catalog::{Catalog, Collection, ElementKind, Index, foreign_keys};
use crate::commit::OpenTransaction;
use crate::database::{Database, Error};
use crate::field_path::collect;
use crate::stored_catalog::StoredCatalog;
use crate::write::conformance::fits;
use crate::write::delete::{LinkSide, link_sides};
use crate::write::entries::{Entries, of_document, of_link};
use crate::{GlobalId, blind_keys, commit, hex, kv};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use vivarium_consensus::{Consistency, Error as NodeError, Node, RangeCursor, Transaction};
use vivarium_storage::engine::{Bytes, catalog_key};
use vivarium_storage::key::{self, Direction};
use vivarium_storage::runtime::{self, BoxFuture};
use vivarium_storage::{
    Cell, CollectionId, DatabaseId, Document, DocumentId, Error as StorageError, IndexId, Key, KeyRange, Space, Value,
    ValueRef,
};

/// The result of verification.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct VerifyReport {
    /// Documents read.
    pub documents: u64,
    /// Index entries and links read.
    pub entries: u64,
    /// One message per problem, at most 100.
    pub problems: Vec<String>,
    /// One message for each collection that was not verified, because its master key is missing.
    pub skipped: Vec<String>,
}

/// An index, for the control plane.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct IndexInfo {
    /// Its number, see [`Database::index_size`].
    pub id: IndexId,
    /// The collection's type name.
    pub collection: String,
    /// Its name.
    pub name: String,
    /// The fields it sorts by, dotted through embedded values.
    pub fields: Vec<String>,
    /// What it holds of its last field.
    pub kind: ElementKind,
    /// Whether it is unique.
    pub unique: bool,
    /// Whether queries may read it.
    pub ready: bool,
    /// Created for a relation.
    pub relation: bool,
}

/// The keys of expected entries are looked up once they take this much.
const EXPECTED_BYTES_MAX: usize = 1 << 20;
/// The most problems that a report lists; the first ones suffice for a diagnosis.
const PROBLEMS_MAX: usize = 100;

/// The most rows of a chunk: enough for one sorted batch.
const CHUNK_ROWS: usize = 512;

/// The entries of an index are counted in so many groups of records. A prime, since ids may be sequential.
const GROUPS: usize = 1_021;

/// The recomputed entries that are kept while strays are looked for: about 100 MB.
const KEPT_ENTRIES_MAX: usize = 1_000_000;

/// How long verification waits for the node to begin.
const BEGIN_TIMEOUT: Duration = Duration::from_secs(30);

impl Database {
    /// Verifies the whole database at one snapshot.
    ///
    /// # Errors
    /// Node errors.
    pub fn verify(&self) -> BoxFuture<'_, Result<VerifyReport, Error>> {
        Box::pin(async move { verify(self.node(), self.id()).await })
    }
    /// All indexes.
    ///
    /// # Errors
    /// Node errors.
    pub fn indexes(&self) -> BoxFuture<'_, Result<Vec<IndexInfo>, Error>> {
        Box::pin(async move {
            let mut transaction = begin(self.node(), Consistency::Strong).await?;
            let catalog = catalog(&mut transaction, self.id()).await?;
            let of = |catalog: &Catalog, collection: &Collection, index: &Index| IndexInfo {
                id: index.id,
                collection: collection.name.clone(),
                name: index.name.clone(),
                fields: fields(catalog, collection, index),
                kind: index.kind(),
                unique: index.unique,
                ready: index.ready,
                relation: index.relation,
            };
            let all = |catalog: &'_ Catalog, wanted: fn(&Index) -> bool| -> Vec<IndexInfo> {
                let each =
                    catalog.collections.iter().flat_map(|each| each.indexes.iter().map(move |index| (each, index)));
                each.filter(|(_, index)| wanted(index)).map(|(each, index)| of(catalog, each, index)).collect()
            };
            let mut found = all(&catalog, |_| true);
            // Add the indexes being built. Under the legacy protocol they are in the served catalog already.
            let building = catalog.pending.iter().flat_map(|pending| all(&pending.target, |index| !index.ready));
            let building: Vec<_> = building.filter(|index| found.iter().all(|known| known.id != index.id)).collect();
            found.extend(building);
            Ok(found)
        })
    }

    /// All collections, by number, with their type names.
    ///
    /// # Errors
    /// Node errors.
    pub fn collections(&self) -> BoxFuture<'_, Result<Vec<(CollectionId, String)>, Error>> {
        Box::pin(async move {
            let mut transaction = begin(self.node(), Consistency::Strong).await?;
            let catalog = catalog(&mut transaction, self.id()).await?;
            Ok(catalog.collections.iter().map(|collection| (collection.id, collection.name.clone())).collect())
        })
    }
}

fn fields(catalog: &Catalog, collection: &Collection, index: &Index) -> Vec<String> {
    index.elements.iter().map(|element| collection.element_name(catalog, element)).collect()
}

/// Verifies this node's part of a database at one snapshot. Needs no other node.
///
/// # Errors
/// Node errors.
pub fn verify(node: &Node, database: DatabaseId) -> BoxFuture<'_, Result<VerifyReport, Error>> {
    Box::pin(async move {
        let mut transaction = begin(node, Consistency::Stale).await?;
        let catalog = catalog(&mut transaction, database).await?;
        let mut check = Verification { catalog: &catalog, database, transaction, report: VerifyReport::default() };
        for collection in &catalog.collections {
            match check.records(collection).await {
                Err(Error::Consensus(NodeError::KeyMissing(master))) => check.report.skipped.push(format!(
                    "The records and indexes of {} were not compared: that needs the master key {master}.",
                    collection.name
                )),
                checked => checked?,
            }
        }
        check.transaction.leave_sealed();
        for side in link_sides(&catalog) {
            check.links(&side).await?;
        }
        check.buckets().await?;
        Ok(check.report)
    })
}

async fn begin(node: &Node, consistency: Consistency) -> Result<OpenTransaction, Error> {
    let mut transaction = commit::begin(node, consistency, runtime::now() + BEGIN_TIMEOUT).await?;
    transaction.read_only();
    Ok(transaction)
}

/// The catalog as of the snapshot; an empty one before the first schema.
async fn catalog(transaction: &mut Transaction, database: DatabaseId) -> Result<Catalog, Error> {
    let cells = transaction.get_many(Space::Meta, &[catalog_key(database)]).await?;
    match cells.into_iter().next().flatten() {
        None => Ok(Catalog::default()),
        Some(cell) => Ok(StoredCatalog::of(transaction, database, cell)?.decode()?),
    }
}

/// One run.
struct Verification<'c> {
    catalog: &'c Catalog,
    database: DatabaseId,
    transaction: OpenTransaction,
    report: VerifyReport,
}

impl<'c> Verification<'c> {
    fn problem(&mut self, sentence: String) {
        if self.report.problems.len() < PROBLEMS_MAX {
            self.report.problems.push(sentence);
        }
    }

    async fn records(&mut self, collection: &'c Collection) -> Result<(), Error> {
        blind_keys::unlock(&self.transaction, self.database, collection)?;
        let mut found = self.documents(collection).await?;
        for index in collection.indexes.iter().filter(|index| index.ready) {
            let found = found.remove(&index.id).unwrap_or_default();
            let stored = self.count_entries(index).await?;
            if stored.0.iter().zip(&found.0).any(|(stored, found)| stored > found) {
                self.stray_entries(collection, index, (&stored, &found)).await?;
            }
        }
        for field in collection.file_fields() {
            match crate::database::files::problems(&mut self.transaction, self.database, (collection, field)).await {
                Err(NodeError::Storage(error @ StorageError::Corrupt { .. })) => {
                    self.problem(format!("The files of {} cannot be read: {error}.", collection.name));
                }
                problems => problems?.into_iter().for_each(|problem| self.problem(problem)),
            }
        }
        Ok(())
    }

    /// Reads the next rows; `None` at the end. Corrupt bytes are reported and end the range.
    async fn chunk(&mut self, cursor: &mut RangeCursor) -> Result<Option<Vec<(Bytes, Cell)>>, Error> {
        match cursor.next(&mut self.transaction, CHUNK_ROWS).await {
            Err(NodeError::Storage(error @ StorageError::Corrupt { .. })) => {
                self.problem(format!("Rows cannot be read: {error}."));
                Ok(None)
            }
            rows => Ok(rows?),
        }
    }

    fn index_cursor(&self, index: IndexId) -> RangeCursor {
        RangeCursor::new(Space::Index, KeyRange::prefix(&key::index(self.database, index)))
    }

    /// Reads the index entries of the sorted, deduplicated keys into a lookup table.
    async fn entries(&mut self, mut keys: Vec<Key>) -> Result<Cells, Error> {
        keys.sort_unstable();
        keys.dedup();
        let cells = if keys.is_empty() { Vec::new() } else { self.transaction.get_many(Space::Index, &keys).await? };
        Ok(Cells { keys, cells })
    }

    /// The keys that have no document.
    async fn missing_documents(&mut self, keys: BTreeSet<Key>) -> Result<BTreeSet<Key>, Error> {
        let keys = Vec::from_iter(keys);
        let exist = self.transaction.documents_exist(&keys).await?;
        Ok(keys.into_iter().zip(exist).filter(|(_, exists)| !exists).map(|(key, _)| key).collect())
    }

    /// Checks that every key-value pair decodes, and that the expiry queue lists exactly those that expire.
    async fn buckets(&mut self) -> Result<(), Error> {
        let mut cursor = RangeCursor::new(Space::KeyValue, KeyRange::prefix(&self.database.0.to_be_bytes()));
        while let Some(rows) = self.chunk(&mut cursor).await? {
            for (key, cell) in rows {
                if !kv::layout::is_consistent(&self.transaction, &key, &cell.value).await? {
                    self.problem(format!(
                        "The key-value row {} is corrupt, or disagrees with the expiry queue.",
                        hex(&key)
                    ));
                }
            }
        }
        Ok(())
    }

    /// Checks that every document decodes, has the right types and all its index entries, and has no dangling
    /// references. Returns the entries that it has found in each index.
    async fn documents(&mut self, collection: &Collection) -> Result<BTreeMap<IndexId, Tally>, Error> {
        let mut cursor = RangeCursor::new(Space::Document, key::documents(self.database, collection.id));
        let mut found = BTreeMap::new();
        while let Some(rows) = self.chunk(&mut cursor).await? {
            let mut expected: Vec<(DocumentId, &Index, Key, Vec<u8>)> = Vec::new();
            let mut expected_bytes = 0;
            let mut references: Vec<(DocumentId, String, CollectionId, DocumentId)> = Vec::new();
            for (key, cell) in &rows {
                self.report.documents += 1;
                let id = key::document_id(key).map_err(NodeError::from)?;
                let document = match Document::open(&cell.value) {
                    Ok(document) => document,
                    Err(error) => {
                        self.problem(format!("{} cannot be read: {error}.", name(collection, id)));
                        continue;
                    }
                };
                if let Err(reason) = fits(self.catalog, collection, document) {
                    self.problem(format!("{} {reason}.", name(collection, id)));
                }
                for index in collection.indexes.iter().filter(|index| index.ready) {
                    let entries = of_document(self.catalog, self.database, collection, index, id, document);
                    let entries = entries
                        .map_err(|failure| self.problem(format!("{}: {}", name(collection, id), failure.message)));
                    for (key, value) in entries.unwrap_or(Entries::NONE) {
                        expected_bytes += key.len();
                        expected.push((id, index, key, value));
                        if expected_bytes > EXPECTED_BYTES_MAX {
                            self.compare_entries(collection, std::mem::take(&mut expected), &mut found).await?;
                            expected_bytes = 0;
                        }
                    }
                }
                references
                    .extend(self.references(collection, document).map(|(path, target, to)| (id, path, target, to)));
            }
            self.compare_entries(collection, expected, &mut found).await?;
            self.compare_references(collection, references).await?;
        }
        Ok(found)
    }

    async fn compare_entries(
        &mut self,
        collection: &Collection,
        expected: Vec<(DocumentId, &Index, Key, Vec<u8>)>,
        found: &mut BTreeMap<IndexId, Tally>,
    ) -> Result<(), Error> {
        let cells = self.entries(expected.iter().map(|(.., key, _)| key.clone()).collect()).await?;
        for (id, index, key, value) in expected {
            match cells.get(&key) {
                None => self.problem(format!("{} has no entry in the index {}.", name(collection, id), index.name)),
                Some(cell) if *cell.value != *value => {
                    let record = name(collection, id);
                    let other = key::document_id(&cell.value).map_or("nothing".to_owned(), |id| name(collection, id));
                    self.problem(format!("{record} has an entry in the index {} that leads to {other}.", index.name));
                }
                Some(_) => found.entry(index.id).or_default().add(Some(id)),
            }
        }
        Ok(())
    }

    /// The references that a document holds: path, collection and record.
    fn references(
        &self,
        collection: &Collection,
        document: Document<'_>,
    ) -> impl Iterator<Item = (String, CollectionId, DocumentId)> + use<> {
        let mut found = Vec::new();
        for holder in foreign_keys(self.catalog).into_iter().filter(|holder| holder.collection.id == collection.id) {
            let mut values = Vec::new();
            collect(document, &holder.path, &mut values);
            let path = collection.path_names(self.catalog, &holder.path).join(".");
            for value in values {
                if let ValueRef::Uuid(id) = value {
                    found.push((path.clone(), holder.target, id));
                }
            }
        }
        found.into_iter()
    }

    async fn compare_references(
        &mut self,
        collection: &Collection,
        references: Vec<(DocumentId, String, CollectionId, DocumentId)>,
    ) -> Result<(), Error> {
        let database = self.database;
        let at = |target: CollectionId, to: DocumentId| key::document(database, target, to);
        let keys = references.iter().map(|(.., target, to)| at(*target, *to)).collect();
        let missing = self.missing_documents(keys).await?;
        for (id, path, target, to) in references {
            if missing.contains(&at(target, to)) {
                let to = GlobalId { collection: target, document: to };
                self.problem(format!("{} refers with {path} to {to}, which does not exist.", name(collection, id)));
            }
        }
        Ok(())
    }

    async fn count_entries(&mut self, index: &Index) -> Result<Tally, Error> {
        let mut cursor = self.index_cursor(index.id);
        let mut stored = Tally::default();
        while let Some(rows) = self.chunk(&mut cursor).await? {
            self.report.entries += rows.len() as u64;
            rows.iter().for_each(|row| stored.add(record_of(index, row)));
        }
        Ok(stored)
    }

    /// Reports the entries that no document has. They are in the groups that have more than their documents led to.
    async fn stray_entries(
        &mut self,
        collection: &Collection,
        index: &Index,
        (stored, found): (&Tally, &Tally),
    ) -> Result<(), Error> {
        let mut cursor = self.index_cursor(index.id);
        let of = format!("The index {} of {}", index.name, collection.name);
        // The entries of a text are spread over the whole index. `None` for a record that does not exist.
        let mut kept: BTreeMap<DocumentId, Option<Entries>> = BTreeMap::new();
        let mut kept_entries = 0;
        while self.report.problems.len() < PROBLEMS_MAX {
            let Some(mut rows) = self.chunk(&mut cursor).await? else { break };
            rows.retain(|row| stored.of(record_of(index, row)) > found.of(record_of(index, row)));
            if kept_entries > KEPT_ENTRIES_MAX {
                (kept, kept_entries) = (BTreeMap::new(), 0);
            }
            let (catalog, database) = (self.catalog, self.database);
            let at = |id: DocumentId| key::document(database, collection.id, id);
            let unread = rows.iter().filter_map(|row| record_of(index, row)).filter(|id| !kept.contains_key(id));
            let unread = Vec::from_iter(BTreeSet::from_iter(unread));
            let keys = Vec::from_iter(unread.iter().copied().map(at));
            let mut keep = |nth: usize, cell: Option<&Cell>| {
                let id = unread[nth];
                let document = cell.and_then(|cell| Document::open(&cell.value).ok());
                let entries = document
                    .map(|it| of_document(catalog, database, collection, index, id, it).unwrap_or(Entries::NONE));
                kept_entries += 1 + entries.as_ref().map_or(0, Entries::len);
                kept.insert(id, entries);
            };
            self.transaction.visit_documents(&keys, &mut keep).await?;
            for row @ (key, cell) in &rows {
                let Some(id) = record_of(index, row) else {
                    self.problem(format!("{of} has a dangling entry: {}.", hex(key)));
                    continue;
                };
                let record = name(collection, id);
                let Some(entries) = &kept[&id] else {
                    self.problem(format!("{of} has an entry for {record}, which does not exist."));
                    continue;
                };
                if !entries.has(key, &cell.value) {
                    let key = hex(key);
                    self.problem(format!("{of} has an entry for {record} that its document does not have: {key}."));
                }
            }
        }
        Ok(())
    }

    /// Checks that every link has both its records and its inverse entry.
    async fn links(&mut self, side: &LinkSide<'_>) -> Result<(), Error> {
        let (near, far) = (self.collection(side.collection), self.collection(side.other));
        let of = format!("{}.{}", side.declared.name, side.name);
        let prefix = key::index(self.database, side.links);
        let mut cursor = self.index_cursor(side.links);
        while let Some(rows) = self.chunk(&mut cursor).await? {
            self.report.entries += rows.len() as u64;
            let mut links: Vec<(DocumentId, DocumentId)> = Vec::with_capacity(rows.len());
            for (key, cell) in &rows {
                match ends(&key[prefix.len()..]) {
                    Some(ends) if cell.value.is_empty() || *cell.value == ends.1.0 => links.push(ends),
                    _ => self.problem(format!("{of} has a link that cannot be read: {}.", hex(key))),
                }
            }
            let database = self.database;
            let documents = links
                .iter()
                .flat_map(|(from, to)| [key::document(database, near.id, *from), key::document(database, far.id, *to)]);
            let missing = self.missing_documents(documents.collect()).await?;
            let inverse = |(from, to): &(DocumentId, DocumentId)| {
                let [_, inverse] = of_link(database, (side.links, *from), (side.inverse_links, *to));
                inverse
            };
            let inverses = self.entries(links.iter().map(inverse).collect()).await?;
            for link in links {
                let (from, to) = (name(near, link.0), name(far, link.1));
                if missing.contains(&key::document(database, near.id, link.0)) {
                    self.problem(format!("{of} links {from}, which does not exist, to {to}."));
                }
                if missing.contains(&key::document(database, far.id, link.1)) {
                    self.problem(format!("{of} links {from} to {to}, which does not exist."));
                }
                if inverses.get(&inverse(&link)).is_none() {
                    self.problem(format!("{of} links {from} to {to}, but not back."));
                }
            }
        }
        Ok(())
    }

    fn collection(&self, id: CollectionId) -> &'c Collection {
        self.catalog.collection(id).expect("a relation leads to a collection")
    }
}

/// Entries of one index, counted by groups of records. No two entries that documents lead to are the same, so an index
/// with no more than these has no others.
struct Tally(Vec<u64>);

impl Default for Tally {
    fn default() -> Tally {
        Tally(vec![0; GROUPS])
    }
}

impl Tally {
    fn add(&mut self, record: Option<DocumentId>) {
        self.0[Tally::group(record)] += 1;
    }

    fn of(&self, record: Option<DocumentId>) -> u64 {
        self.0[Tally::group(record)]
    }

    fn group(record: Option<DocumentId>) -> usize {
        record.map_or(0, |id| (u128::from_be_bytes(id.0) % GROUPS as u128) as usize)
    }
}

/// The record that an entry leads to.
fn record_of(index: &Index, (key, cell): &(Bytes, Cell)) -> Option<DocumentId> {
    let holder: &[u8] = if index.unique { &cell.value } else { key };
    key::document_id(holder).ok()
}

/// Cells by key.
struct Cells {
    keys: Vec<Key>,
    cells: Vec<Option<Cell>>,
}

impl Cells {
    fn get(&self, key: &Key) -> Option<&Cell> {
        let at = self.keys.binary_search(key).expect("what is looked up was asked for");
        self.cells[at].as_ref()
    }
}

/// Both ends of a link, from its key after the index.
fn ends(mut bytes: &[u8]) -> Option<(DocumentId, DocumentId)> {
    match key::decode(&mut bytes, Direction::Ascending) {
        Ok(Value::Uuid(from)) => bytes.try_into().ok().map(|to| (from, DocumentId(to))),
        _ => None,
    }
}

fn name(collection: &Collection, id: DocumentId) -> String {
    format!("{} {}", collection.name, GlobalId { collection: collection.id, document: id })
}
