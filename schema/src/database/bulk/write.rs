//! Records as they are at their source, many in one transaction, each written whole or refused on its own.
//!
//! A record is known again by its id, by a unique key, or by its source: to write the same batch twice changes nothing.

use super::compare::Comparison;
use super::{read, row, source};
use crate::catalog::{Catalog, Collection, Field, FieldKind, Index, IndexElement};
use crate::database::{Database, response, schema_change};
use crate::input_path::InputPath;
use crate::record_key::RecordKey;
use crate::view::View;
use crate::write::delete::holders;
use crate::write::{Deferred, Edit, Origin, Sequences, Writer, entries};
use crate::{Abort, Code, Failure, GlobalId, Input};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use vivarium_consensus::{CommitOptions, Consistency, Error as NodeError, Node, Transaction};
use vivarium_storage::engine::Scan;
use vivarium_storage::runtime::{self, sometimes};
use vivarium_storage::{Cell, DatabaseId, Document, DocumentId, FieldId, Key, KeyRange, Space, ValueRef, key};

/// How often a batch is run when others write the same. Each further try waits longer.
const ATTEMPTS_MAX: u32 = 12;
/// The longest wait before the second attempt; a random part of it is taken.
const BACKOFF_MICROS: u64 = 1_000;

/// Records of one collection.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct BulkBatch {
    /// The collection's type name.
    pub collection: String,
    /// What becomes of records that are there and differ.
    #[serde(default)]
    pub on_conflict: OnConflict,
    /// What becomes of relations to records that are not there.
    #[serde(default)]
    pub stage: Stage,
    /// The records, in the order in which they are created.
    pub rows: Vec<BulkRow>,
}

/// One record.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct BulkRow {
    /// What it is at its source, for records that neither an id nor a unique key names.
    #[serde(default)]
    pub source: Option<String>,
    /// What it may have been at another time, when it came another way.
    #[serde(default)]
    pub seen_as: Option<String>,
    /// What it is to be known by as well, for when it comes another way.
    #[serde(default)]
    pub kept_as: Option<String>,
    /// An earlier batch of the same import has created it, and its relations are what is left to write.
    #[serde(default)]
    pub begun: bool,
    /// Where the lists of a record are too long for one row: which of its rows this is, from 1. All but the first are `begun`.
    #[serde(default)]
    pub part: u32,
    /// Its fields, as an export writes them.
    pub record: serde_json::Value,
}

/// What becomes of a record that is there under the same id or unique key, with other values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum OnConflict {
    /// The row is refused.
    #[default]
    Refuse,
    /// It stays as it is.
    Ignore,
    /// It gets the row's values.
    Update,
}

/// How far an import is: what a record refers to may come later.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Stage {
    /// A record is written with all its relations, or waits.
    #[default]
    Whole,
    /// A record is written without relations to what is not there, and waits for these.
    Partial,
    /// Nothing more will come: a record whose relations lead nowhere is refused, and removed if this import created it.
    Last,
}

/// What became of a batch.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct BulkWritten {
    /// Records that were created.
    pub created: u64,
    /// Records that were there already.
    pub there: u64,
    /// Those of them that have other values than their rows: only their sources name them.
    pub differ: u64,
    /// Records that got other values.
    pub updated: u64,
    /// Rows of which nothing was written.
    pub refused: Vec<BulkRefusal>,
    /// Rows that refer to what is not there (yet).
    pub waiting: Vec<BulkRefusal>,
}

/// Why a row is not written, or not whole.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct BulkRefusal {
    /// Its place in the batch, from 0.
    pub row: usize,
    /// The field, dotted; empty when it is the row as a whole.
    pub field: String,
    /// What a program switches on.
    pub code: Code,
    /// What is wrong, as a sentence.
    pub message: String,
    /// The collection of the record that is not there, where that is what is wrong.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missing: Option<String>,
    /// The record is there without some of its relations.
    pub begun: bool,
}

impl Database {
    /// Writes records of a collection through the checks of all writes, but for what applications may not do: read-only fields
    /// take the values that are given. Returns when they are durable.
    ///
    /// # Errors
    /// A collection that is none, or what the node says. Nothing is written then, or it is not known: send it again.
    pub async fn bulk_write(&self, batch: &BulkBatch) -> Result<BulkWritten, Failure> {
        let deadline = runtime::now() + Duration::from_millis(self.inner.limits.timeout_ms);
        for attempt in 1.. {
            match self.try_bulk_write(batch, deadline).await {
                Ok(Err(failure)) => return self.bulk_write_apart(batch, &failure).await,
                Err(Abort::Consensus(NodeError::Conflict | NodeError::Reopened)) if attempt < ATTEMPTS_MAX => {
                    sometimes("a bulk write is run again");
                    let longest = BACKOFF_MICROS << attempt;
                    runtime::sleep(Duration::from_micros(self.node().runtime().random() % longest)).await;
                }
                Ok(Ok(written)) => return Ok(written),
                Err(abort) => return Err(response::failure(abort)),
            }
        }
        unreachable!("the attempts are counted above")
    }

    /// Writes a batch of which a record does not fit the schema that is being applied: half by half, until that row is found.
    async fn bulk_write_apart(&self, batch: &BulkBatch, failure: &Failure) -> Result<BulkWritten, Failure> {
        if let [row] = batch.rows.as_slice() {
            sometimes("a row of a bulk write does not fit the next schema");
            let Failure { code, message, .. } = failure.clone();
            let refusal = BulkRefusal { row: 0, field: String::new(), code, message, missing: None, begun: row.begun };
            return Ok(BulkWritten { refused: vec![refusal], ..BulkWritten::default() });
        }
        let mut written = BulkWritten::default();
        let (first, second) = batch.rows.split_at(batch.rows.len() / 2);
        for (rows, offset) in [(first, 0), (second, first.len())] {
            let half = BulkBatch { rows: rows.to_vec(), collection: batch.collection.clone(), ..*batch };
            let half = Box::pin(self.bulk_write(&half)).await?;
            let moved = |refusal: BulkRefusal| BulkRefusal { row: refusal.row + offset, ..refusal };
            written.created += half.created;
            written.there += half.there;
            written.differ += half.differ;
            written.updated += half.updated;
            written.refused.extend(half.refused.into_iter().map(moved));
            written.waiting.extend(half.waiting.into_iter().map(moved));
        }
        Ok(written)
    }

    /// One attempt at a batch; within, why it does not fit the schema that is being applied.
    async fn try_bulk_write(
        &self,
        batch: &BulkBatch,
        deadline: runtime::Instant,
    ) -> Result<Result<BulkWritten, Box<Failure>>, Abort> {
        let mut transaction = self.node().begin(Consistency::Strong, deadline).await?;
        let catalog: Arc<Catalog> = self.compiled_schema(&mut transaction).await?.catalog.clone();
        let Some(collection) = catalog.collection_named(&batch.collection) else {
            let message = format!("There is no collection {}.", batch.collection);
            return Err(Failure::new(Code::BadUserInput, message).into());
        };
        let runtime = self.node().runtime();
        let mut load = Load {
            catalog: &catalog,
            collection,
            database: self.id(),
            transaction: &mut transaction,
            node: self.node(),
            sequences: &self.inner.sequences,
            now_micros: i64::try_from(runtime.now_micros()).unwrap_or(i64::MAX),
            batch,
            written: BulkWritten::default(),
            met: BTreeSet::new(),
        };
        load.run().await?;
        let mut written = load.written;
        match schema_change::follow(self, &mut transaction, &catalog).await {
            Err(Abort::Failed(failure)) => return Ok(Err(failure)),
            followed => followed?,
        }
        transaction.commit(CommitOptions::default(), deadline).await?;
        written.refused.sort_by_key(|refusal| refusal.row);
        written.waiting.sort_by_key(|refusal| refusal.row);
        Ok(Ok(written))
    }
}

/// One attempt at a batch.
struct Load<'a> {
    catalog: &'a Catalog,
    collection: &'a Collection,
    database: DatabaseId,
    transaction: &'a mut Transaction,
    node: &'a Node,
    sequences: &'a Sequences,
    now_micros: i64,
    batch: &'a BulkBatch,
    written: BulkWritten,
    /// Records without some of their relations that a row of this batch has created or gone on with.
    met: BTreeSet<DocumentId>,
}

/// A row that was read.
struct Row<'b> {
    at: usize,
    given: &'b BulkRow,
    input: Input,
    /// What names it, strongest first.
    names: Vec<RecordKey>,
    /// Keys of what it is and was at its source.
    sources: Vec<Key>,
    /// Keys of what it is to be known by.
    kept: Vec<Key>,
}

/// A record that is there.
#[derive(Clone, Copy)]
struct Found {
    id: DocumentId,
    /// Its source says so: then whatever it has become since is right, unless it is to be updated.
    by_source: bool,
    /// An import that was broken off has created it, and relations of it are left to be written.
    begun: bool,
}

/// A part of an input.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    Relations,
    Rest,
}

impl<'a> Load<'a> {
    async fn run(&mut self) -> Result<(), Abort> {
        let batch = self.batch;
        let mut rows = Vec::with_capacity(batch.rows.len());
        for (at, given) in batch.rows.iter().enumerate() {
            match self.read(at, given) {
                Ok(row) => rows.push(row),
                Err(failure) => self.refuse(at, &failure, false),
            }
        }
        let found = self.find(&rows).await?;
        let mut fresh = Vec::with_capacity(rows.len());
        for (row, found) in rows.into_iter().zip(found) {
            match found {
                Some(found) => self.meet(&row, found).await?,
                // Its record waits as well. In the end it was refused, with the reason.
                None if row.given.begun && self.batch.stage == Stage::Last => {}
                None if row.given.begun => {
                    let message = "The record that these relations belong to is not there.";
                    let failure = Failure::new(Code::NotFound, message).with("type", self.collection.name.as_str());
                    self.refuse(row.at, &failure, true);
                }
                None => match self.find_by_relations(&row).await? {
                    Some(found) => self.meet(&row, found).await?,
                    None => fresh.push(row),
                },
            }
        }
        if self.create_all(&mut fresh).await? {
            return Ok(());
        }
        let mut begun = Vec::new();
        for row in fresh {
            // One before it may have the same key.
            let found = self.find(std::slice::from_ref(&row)).await?.pop().flatten();
            let found = if found.is_none() { self.find_by_relations(&row).await? } else { found };
            match found {
                Some(found) => self.meet(&row, found).await?,
                None => begun.extend(self.create(&row).await?.map(|id| (row, id))),
            }
        }
        for (row, id) in begun {
            self.complete(&row, id).await?;
        }
        Ok(())
    }

    fn read(&self, at: usize, given: &'a BulkRow) -> Result<Row<'a>, Failure> {
        let input = row::create(self.catalog, self.collection, &given.record, &InputPath::Root(&[]))?;
        let mut names = Vec::new();
        if let Some(id) = input.field("id") {
            let key = Input::Object(vec![("id".to_owned(), id.clone())]);
            names.push(RecordKey::read(self.catalog, self.database, self.collection, &key, &InputPath::Root(&[]))?);
        }
        for fields in row::identities(self.collection) {
            let values = fields.iter().map(|field| input.field(&field.name).filter(|value| **value != Input::Null));
            let Some(values) = values.collect::<Option<Vec<&Input>>>() else { continue };
            let key = self.unique_key(&fields, &values)?;
            names.push(key);
        }
        let keys = |sources: [&Option<String>; 2]| {
            let sources = sources.into_iter().flatten().filter(|_| names.is_empty());
            sources.map(|source| source::key(self.database, self.collection.id, source)).collect()
        };
        let (sources, kept) = (keys([&given.source, &given.seen_as]), keys([&given.source, &given.kept_as]));
        Ok(Row { at, given, input, names, sources, kept })
    }

    /// The key of a unique index that is made of these fields.
    fn unique_key(&self, fields: &[&crate::catalog::Field], values: &[&Input]) -> Result<RecordKey, Failure> {
        let ids: Vec<_> = fields.iter().map(|field| field.id).collect();
        let is_over = |index: &&Index| {
            index.elements.len() == ids.len() && index.elements.iter().zip(&ids).all(|(one, id)| one.path == [*id])
        };
        let index = self.collection.keys().find(is_over).expect("the fields are those of a unique key");
        let name = self.collection.key_field(self.catalog, index);
        let place = InputPath::Root(&[]);
        let read = |name: &str, value: &Input, place: &InputPath<'_>| {
            RecordKey::of(self.catalog, self.database, (self.collection, index), (name, value), place)
        };
        match (fields, values) {
            ([field], [value]) => read(&name, value, &place.name(&field.name)),
            _ => {
                let parts = self.collection.key_parts(self.catalog, index).into_iter();
                let parts = parts.zip(values).map(|(part, value)| (part, (*value).clone()));
                read(&name, &Input::Object(parts.collect()), &place)
            }
        }
    }

    /// The records that are there of rows.
    async fn find(&mut self, rows: &[Row<'_>]) -> Result<Vec<Option<Found>>, Abort> {
        let cells = |row: &Row<'_>| {
            let named = row.names.iter().filter_map(|name| name.cell(self.database, self.collection));
            named.chain(row.sources.iter().map(|key| (Space::Meta, key.clone()))).collect::<Vec<_>>()
        };
        let wanted: Vec<(Space, Key)> = rows.iter().flat_map(cells).collect();
        let mut there = BTreeMap::new();
        for space in [Space::Document, Space::Index, Space::Meta] {
            let keys = wanted.iter().filter(|(of, _)| *of == space).map(|(_, key)| key.clone()).collect();
            there.extend(self.cells(space, keys).await?.into_iter().map(|(key, cell)| ((space as u8, key), cell)));
        }
        let mut found: Vec<Option<Found>> = Vec::with_capacity(rows.len());
        let mut made: Vec<Vec<DocumentId>> = Vec::with_capacity(rows.len());
        for row in rows {
            let mut one = None;
            for name in &row.names {
                let Some((space, key)) = name.cell(self.database, self.collection) else { continue };
                if let Some(id) = name.found(there.get(&(space as u8, key)))? {
                    one = Some(Found { id, by_source: false, begun: false });
                    break;
                }
            }
            found.push(one);
            let sources = row.sources.iter().filter_map(|key| there.get(&(Space::Meta as u8, key.clone())));
            made.push(sources.map(|cell| source::record(&cell.value)).collect::<Result<_, _>>()?);
        }
        // A record that was deleted since is no longer there.
        let database = (self.database, self.collection.id);
        let document = |id: &DocumentId| key::document(database.0, database.1, *id);
        let documents = self.cells(Space::Document, made.iter().flatten().map(document).collect()).await?;
        for (one, made) in found.iter_mut().zip(made) {
            let id = made.into_iter().find(|id| documents.contains_key(&document(id)));
            *one = one.or(id.map(|id| Found { id, by_source: true, begun: false }));
        }
        if self.collection.fields.iter().any(can_wait) {
            let mark = |found: &Found| source::begun_key(database.0, database.1, found.id);
            let begun = self.cells(Space::Meta, found.iter().flatten().map(mark).collect()).await?;
            found.iter_mut().flatten().for_each(|found| found.begun = begun.contains_key(&mark(found)));
        }
        Ok(found)
    }

    /// The record that is there under a unique key which relations are part of.
    async fn find_by_relations(&mut self, row: &Row<'_>) -> Result<Option<Found>, Abort> {
        let (catalog, collection) = (self.catalog, self.collection);
        let leads_on = |element: &IndexElement| {
            let field = collection.field_at(catalog, &element.path);
            field.is_some_and(|field| field.relation().is_some())
        };
        // The holder of a one-to-one relation is known by the record that it leads to, when it has no other name: one that has
        // may take the place of another.
        let counts = |index: &&Index| index.unique && index.ready && (!index.relation || row.names.is_empty());
        let keys = collection.indexes.iter().filter(counts);
        'keys: for index in keys.filter(|index| index.elements.iter().any(leads_on)) {
            let mut parts = Vec::with_capacity(index.elements.len());
            for (element, part) in index.elements.iter().zip(collection.key_parts(catalog, index)) {
                let field = collection.field_at(catalog, &element.path).filter(|_| element.path.len() == 1);
                let given = field.and_then(|field| Some((field, row.input.field(&field.name)?)));
                let value = match given {
                    Some((Field { kind: FieldKind::ToOne { target, .. }, .. }, given)) => {
                        let target = catalog.collection(*target).expect("a relation leads to a collection");
                        let Some(key) = given.field("connect") else { continue 'keys };
                        let Some(document) = self.look_up(target, key).await? else { continue 'keys };
                        Input::String(GlobalId { collection: target.id, document }.to_string())
                    }
                    Some((_, given)) => given.clone(),
                    None => continue 'keys,
                };
                parts.push((part, value));
            }
            let name = collection.key_field(catalog, index);
            let value = if let [(_, value)] = parts.as_slice() { value.clone() } else { Input::Object(parts) };
            let key =
                RecordKey::of(catalog, self.database, (collection, index), (&name, &value), &InputPath::Root(&[]));
            let Ok(key) = key else { continue };
            let Some((space, cell)) = key.cell(self.database, collection) else { continue };
            let found = self.cells(space, vec![cell]).await?;
            if let Some(id) = key.found(found.values().next())? {
                let mark = source::begun_key(self.database, collection.id, id);
                let begun = !self.cells(Space::Meta, vec![mark]).await?.is_empty();
                return Ok(Some(Found { id, by_source: false, begun }));
            }
        }
        Ok(None)
    }

    /// The record with a key; none for what is no key, which is told when the row is written.
    async fn look_up(&mut self, collection: &Collection, key: &Input) -> Result<Option<DocumentId>, Abort> {
        match self.view().find(collection, key, &[]).await {
            Err(Abort::Failed(_)) => Ok(None),
            found => found,
        }
    }

    async fn cells(&mut self, space: Space, mut keys: Vec<Key>) -> Result<BTreeMap<Key, Cell>, Abort> {
        if keys.is_empty() {
            return Ok(BTreeMap::new());
        }
        keys.sort_unstable();
        keys.dedup();
        let cells = self.transaction.get_many(space, &keys).await?;
        Ok(keys.into_iter().zip(cells).filter_map(|(key, cell)| Some((key, cell?))).collect())
    }

    /// Creates all rows at once, which is fastest, or none of them.
    async fn create_all(&mut self, rows: &mut [Row<'_>]) -> Result<bool, Abort> {
        if rows.len() < 2 || self.batch.stage == Stage::Partial {
            return Ok(rows.is_empty());
        }
        let inputs: Vec<Input> = rows.iter_mut().map(|row| std::mem::replace(&mut row.input, Input::Null)).collect();
        let collection = self.collection;
        self.transaction.savepoint();
        let mut deferred = Deferred::default();
        let mut writer = self.writer(&mut deferred);
        let created = match writer.create(collection, &inputs, &[]).await {
            Ok(ids) => writer.settle().await.map(|()| ids),
            refused => refused,
        };
        match created {
            Ok(ids) => {
                for (row, id) in rows.iter().zip(ids) {
                    self.remember(row, id);
                }
                self.written.created += rows.len() as u64;
                Ok(true)
            }
            Err(Abort::Failed(_)) => {
                sometimes("a row of a bulk write is refused");
                self.transaction.roll_back();
                rows.iter_mut().zip(inputs).for_each(|(row, input)| row.input = input);
                Ok(false)
            }
            Err(abort) => Err(abort),
        }
    }

    /// Creates one record, or says why not. Gives its id when relations of it are left to be written.
    async fn create(&mut self, row: &Row<'_>) -> Result<Option<DocumentId>, Abort> {
        let failure = match self.try_create(&row.input).await? {
            Ok(id) => {
                self.remember(row, id);
                self.written.created += 1;
                return Ok(None);
            }
            Err(failure) => failure,
        };
        if self.batch.stage != Stage::Partial || missing(&failure).is_none() {
            self.refuse(row.at, &failure, false);
            return Ok(None);
        }
        match self.try_create(&self.part(&row.input, Part::Rest)).await? {
            Ok(id) => {
                sometimes("a record is written before what it refers to");
                self.remember(row, id);
                if !runtime::mutant("import-02") {
                    let mark = source::begun_key(self.database, self.collection.id, id);
                    self.transaction.put(Space::Meta, mark, Vec::new());
                }
                self.met.insert(id);
                self.written.created += 1;
                Ok(Some(id))
            }
            Err(failure) => {
                self.refuse(row.at, &failure, false);
                Ok(None)
            }
        }
    }

    async fn try_create(&mut self, input: &Input) -> Result<Result<DocumentId, Box<Failure>>, Abort> {
        let collection = self.collection;
        self.transaction.savepoint();
        let mut deferred = Deferred::default();
        let mut writer = self.writer(&mut deferred);
        let created = match writer.create_one(collection, input, &[]).await {
            Ok(id) => writer.settle().await.map(|()| id),
            refused => refused,
        };
        self.settled(created)
    }

    async fn try_update(&mut self, id: DocumentId, data: Input) -> Result<Result<(), Box<Failure>>, Abort> {
        let collection = self.collection;
        self.transaction.savepoint();
        let mut deferred = Deferred::default();
        let mut writer = self.writer(&mut deferred);
        let updated = match writer.update(collection, &[id], &Edit::of(data)).await {
            Ok(()) => writer.settle().await,
            refused => refused,
        };
        self.settled(updated)
    }

    /// Takes back what a refused row has written.
    fn settled<T>(&mut self, done: Result<T, Abort>) -> Result<Result<T, Box<Failure>>, Abort> {
        match done {
            Ok(done) => Ok(Ok(done)),
            Err(Abort::Failed(failure)) => {
                self.transaction.roll_back();
                Ok(Err(failure))
            }
            Err(abort) => Err(abort),
        }
    }

    /// Does with a record that is there what is to be done.
    async fn meet(&mut self, row: &Row<'_>, found: Found) -> Result<(), Abort> {
        if row.given.begun {
            return self.complete(row, found.id).await;
        }
        if found.begun && self.met.insert(found.id) {
            sometimes("an import finishes what one before it has begun");
            // Values may have been corrected since.
            let rest = self.as_update(&self.part(&row.input, Part::Rest));
            return match self.try_update(found.id, rest).await? {
                Ok(()) => {
                    self.written.created += 1;
                    self.complete(row, found.id).await
                }
                Err(failure) => {
                    self.refuse(row.at, &failure, false);
                    Ok(())
                }
            };
        }
        if self.batch.on_conflict == OnConflict::Ignore {
            self.written.there += 1;
            return Ok(());
        }
        let (catalog, collection, database) = (self.catalog, self.collection, self.database);
        let at = key::document(database, collection.id, found.id);
        let Some(cell) = self.cells(Space::Document, vec![at]).await?.into_values().next() else { return Ok(()) };
        let goes_on = row.given.part > 0;
        let mut comparison = Comparison { view: self.view(), goes_on };
        let document = Document::trusted(&cell.value);
        let mut differences = comparison.differences(collection, found.id, document, &row.input).await?;
        // Relations that are left to be written are those of an earlier row.
        differences.retain(|name| !(found.begun && collection.field_named(name).is_some_and(can_wait)));
        // What a long list leaves out is only known when all of it is written.
        if differences.is_empty() && !(goes_on && self.batch.on_conflict == OnConflict::Update) {
            self.written.there += 1;
            return Ok(());
        }
        if self.batch.on_conflict == OnConflict::Refuse && found.by_source {
            self.written.there += 1;
            self.written.differ += 1;
            return Ok(());
        }
        if self.batch.on_conflict == OnConflict::Refuse {
            let failure = taken(collection, &row.input, &differences);
            self.refuse(row.at, &failure, false);
            return Ok(());
        }
        let mut record = row.given.record.clone();
        if let serde_json::Value::Object(members) = &mut record {
            keep(catalog, &collection.fields, &|field| document.field(field), members);
            for field in collection.fields.iter().filter(|field| field.updated_at) {
                let now = || read::value(catalog, field, ValueRef::DateTime(self.now_micros));
                members.entry(field.name.clone()).or_insert_with(now);
            }
        }
        let input = row::create(catalog, collection, &record, &InputPath::Root(&[]));
        let updated = match input {
            Ok(input) => self.try_update(found.id, self.as_update(&input)).await?,
            Err(failure) => Err(Box::new(failure)),
        };
        match updated {
            Ok(()) => self.written.updated += 1,
            Err(failure) => self.refuse(row.at, &failure, false),
        }
        Ok(())
    }

    /// Writes the relations of a record that was created without them.
    async fn complete(&mut self, row: &Row<'_>, id: DocumentId) -> Result<(), Abort> {
        let relations = self.part(&row.input, Part::Relations);
        let mark = source::begun_key(self.database, self.collection.id, id);
        let Err(mut failure) = self.try_update(id, relations).await? else {
            // The rest of a long list comes without it.
            if row.given.part <= 1 {
                self.transaction.delete(Space::Meta, mark);
            }
            return Ok(());
        };
        if self.batch.stage == Stage::Last {
            if self.is_needed(id).await? {
                sometimes("a record that an import refuses is needed by others");
                failure.message.push_str(" The record is there without it, because others refer to it.");
            } else {
                let collection = self.collection;
                self.transaction.savepoint();
                let mut deferred = Deferred::default();
                let mut writer = self.writer(&mut deferred);
                let deleted = match writer.delete(collection, &[id], &[]).await {
                    Ok(()) => writer.settle().await,
                    refused => refused,
                };
                if self.settled(deleted)?.is_ok() {
                    self.transaction.delete(Space::Meta, mark);
                }
            }
        }
        self.refuse(row.at, &failure, true);
        Ok(())
    }

    /// Whether another record leads to this one.
    async fn is_needed(&mut self, id: DocumentId) -> Result<bool, Abort> {
        let own = self.collection.id;
        let references = holders(self.catalog).into_iter().filter(|holder| holder.target == own);
        let references = references.map(|holder| holder.index.id);
        let fields =
            self.catalog.collections.iter().flat_map(|one| one.fields.iter().map(move |field| (one.id, field)));
        let links = fields.flat_map(|(holder, field)| match field.kind {
            FieldKind::ManyToMany { target, links, inverse_links, .. } => {
                [(holder == own).then_some(links), (target == own).then_some(inverse_links)]
            }
            _ => [None, None],
        });
        let scan = |index| {
            let range = KeyRange::prefix(&entries::under(self.database, index, id));
            // It may lead to itself.
            Scan { range, reverse: false, limit: 2 }
        };
        let scans: Vec<Scan> = references.chain(links.flatten()).map(scan).collect();
        for (key, cell) in self.transaction.scan_many(Space::Index, &scans).await?.into_iter().flatten() {
            if key::document_id(if cell.value.is_empty() { &key } else { &cell.value })? != id {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The part of an input that can be written later, relations that may be empty, or what is left without it.
    fn part(&self, input: &Input, part: Part) -> Input {
        let Input::Object(fields) = input else { return input.clone() };
        let is_part = |(name, _): &&(String, Input)| {
            self.collection.field_named(name).is_some_and(can_wait) == (part == Part::Relations)
        };
        Input::Object(fields.iter().filter(is_part).cloned().collect())
    }

    /// A create's input as one of an update: lists of records become what the row says.
    fn as_update(&self, input: &Input) -> Input {
        let Input::Object(fields) = input else { return input.clone() };
        let field = |(name, value): &(String, Input)| {
            let to_many = self.collection.field_named(name).is_some_and(|field| field.is_to_many());
            let value = match value.field("connect").filter(|_| to_many) {
                Some(keys) => Input::Object(vec![("set".to_owned(), keys.clone())]),
                None => value.clone(),
            };
            (name.clone(), value)
        };
        Input::Object(fields.iter().filter(|(name, _)| name != "id").map(field).collect())
    }

    fn remember(&mut self, row: &Row<'_>, id: DocumentId) {
        for key in row.kept.iter().filter(|_| !runtime::mutant("import-01")) {
            self.transaction.put(Space::Meta, key.clone(), id.0.to_vec());
        }
    }

    fn view(&mut self) -> View<'_> {
        View::new(self.node, self.database, self.catalog, self.transaction)
    }

    fn writer<'w>(&'w mut self, deferred: &'w mut Deferred) -> Writer<'w> {
        Writer {
            runtime: self.node.runtime(),
            sequences: self.sequences,
            now_micros: self.now_micros,
            deferred,
            origin: Origin::Copy,
            view: self.view(),
        }
    }

    /// Notes why a row is not written; one that refers to what may still come waits.
    fn refuse(&mut self, row: usize, failure: &Failure, begun: bool) {
        let missing = missing(failure);
        let extra = |name: &str| failure.extra.iter().find(|(extra, _)| *extra == name).map(|(_, value)| value);
        let text = |value: &serde_json::Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let path = extra("inputPath").and_then(|path| path.as_array());
        // In a row a relation has no `connect`: the path is shown as the row has it.
        let names = path.into_iter().flatten().map(text).filter(|name| !matches!(name.as_str(), "connect" | "set"));
        let names: Vec<String> =
            names.skip_while(|name| name == "data" && self.collection.field_named(name).is_none()).collect();
        let fields = || extra("fields").and_then(|fields| fields.as_array()).into_iter().flatten().map(text);
        let field = if names.is_empty() { fields().collect::<Vec<_>>().join(", ") } else { names.join(".") };
        let waits = missing.is_some() && self.batch.stage != Stage::Last;
        let refusal = BulkRefusal { row, field, code: failure.code, message: failure.message.clone(), missing, begun };
        if waits { self.written.waiting.push(refusal) } else { self.written.refused.push(refusal) }
    }
}

/// Whether a field is a relation that can be written behind its record.
fn can_wait(field: &Field) -> bool {
    field.relation().is_some() && (!field.required || field.is_to_many())
}

/// Adds to embedded values what a row leaves out of them, as it is stored: a row changes only what it says.
fn keep<'d>(
    catalog: &Catalog,
    fields: &[Field],
    stored: &dyn Fn(FieldId) -> ValueRef<'d>,
    given: &mut serde_json::Map<String, serde_json::Value>,
) {
    for field in fields.iter().filter(|field| field.list.is_none()) {
        let FieldKind::Embedded(id) = field.kind else { continue };
        let Some(serde_json::Value::Object(given)) = given.get_mut(&field.name) else { continue };
        let ValueRef::Record(record) = stored(field.id) else { continue };
        let embedded = catalog.embedded(id).expect("a field's type is in the catalog");
        keep(catalog, &embedded.fields, &|member| record.field(member), given);
        for member in &embedded.fields {
            let stored = || read::value(catalog, member, record.field(member.id));
            given.entry(member.name.clone()).or_insert_with(stored);
        }
    }
}

/// The collection of the record that a relation should lead to and that is not there.
fn missing(failure: &Failure) -> Option<String> {
    let extra = |name: &str| failure.extra.iter().find(|(extra, _)| *extra == name).map(|(_, value)| value);
    match failure.code {
        Code::NotFound => extra("type")?.as_str().map(str::to_owned),
        // A reference inside an embedded value: where it leads is not said.
        Code::ReferenceViolation => Some(String::new()),
        _ => None,
    }
}

/// A record is there under the same key, with other values.
fn taken(collection: &Collection, input: &Input, differences: &[String]) -> Failure {
    let given = |fields: &Vec<&crate::catalog::Field>| {
        fields.iter().all(|field| input.field(&field.name).is_some_and(|value| *value != Input::Null))
    };
    let key = row::identities(collection).find(given).and_then(|fields| fields.first().map(|field| field.name.clone()));
    let key = key.unwrap_or_else(|| "id".to_owned());
    let value = input.field(&key).map(crate::scalar::found).unwrap_or_default();
    let message = format!(
        "There is a {} with {key} {value} already, with another {}. Say whether it is updated or the row is ignored (--on-conflict).",
        collection.name,
        differences.join(", ")
    );
    Failure::new(Code::UniqueViolation, message).with("inputPath", serde_json::json!([key]))
}
