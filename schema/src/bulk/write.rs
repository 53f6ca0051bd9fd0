//! Batch import: many rows in one transaction, each written or refused on its own.
//!
//! Rows are matched to records by id, unique key or source, so repeating a batch changes nothing.

use super::batch::{BulkBatch, BulkRefusal, BulkWritten, OnConflict, Stage};
use super::compare::Comparison;
use super::line::{Members, member_or, plain};
use super::matching::{Found, Identity, Row, can_wait, waits};
use super::row_keys::WaitingRows;
use super::run::{Place, Places};
use super::{Bulk, read, references, row, source};
use crate::catalog::foreign_keys;
use crate::catalog::{BLOCKED_MEMBER, Catalog, Collection, Field, FieldKind};
use crate::commit::TransactOptions;
use crate::database::request::response;
use crate::database::transact::Attempt;
use crate::view::View;
use crate::view::relation_prefix;
use crate::write::{Deferred, Edit, IMPORT_CONFLICT, Origin, Sequences, Writer};
use crate::{ApiError, Code, Input, TransactionError, spelling};
use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use vivarium_consensus::{Node, Transaction};
use vivarium_storage::engine::Scan;
use vivarium_storage::runtime::{self, BoxFuture, sometimes};
use vivarium_storage::{DatabaseId, Document, DocumentId, FieldId, KeyRange, Space, ValueRef, key};

impl<'f> Bulk<'f> {
    /// Writes records of a collection with the usual write checks, except that read-only fields accept the given
    /// values. Returns when they are durable.
    ///
    /// # Errors
    /// An unknown collection, or an error of the node. Either nothing was written or the outcome is unknown; the batch
    /// can be sent again.
    pub fn write(self, batch: &'f BulkBatch) -> BoxFuture<'f, Result<BulkWritten, ApiError>> {
        Box::pin(async move {
            let is_unfit = &AtomicBool::new(false);
            let deadline = self.database.default_deadline();
            let written = self.database.transact(TransactOptions::until(deadline).without_triggers(), |attempt| {
                attempt.has_diagnostics = true;
                attempt.dual_write_refused = Some(is_unfit);
                Box::pin(self.try_bulk_write(attempt, batch))
            });
            let written = self.database.claim_memory(deadline).scope(pin!(written)).await;
            match written {
                Err(TransactionError::Failed(failure)) if is_unfit.load(Ordering::Relaxed) => {
                    self.bisect_batch(batch, &failure).await
                }
                written => written.map_err(response::failure),
            }
        })
    }

    /// Bisects a batch to find the rows that violate the schema that is being applied.
    async fn bisect_batch(self, batch: &BulkBatch, failure: &ApiError) -> Result<BulkWritten, ApiError> {
        if let [row] = batch.rows.as_slice() {
            let ApiError { code, message, .. } = failure.clone();
            let refusal = BulkRefusal {
                row: 0,
                field: String::new(),
                code,
                message,
                missing: None,
                begun: row.begun,
                is_conflict: false,
            };
            return Ok(BulkWritten { refused: vec![refusal], ..BulkWritten::default() });
        }
        let mut written = BulkWritten::default();
        let (first, second) = batch.rows.split_at(batch.rows.len() / 2);
        for (rows, offset) in [(first, 0), (second, first.len())] {
            let (collection, run) = (batch.collection.clone(), batch.run.clone());
            let half = BulkBatch { rows: rows.to_vec(), collection, run, ..*batch };
            let half = self.write(&half).await?;
            let moved = |refusal: BulkRefusal| BulkRefusal { row: refusal.row + offset, ..refusal };
            written.created += half.created;
            written.there += half.there;
            written.differ += half.differ;
            written.updated += half.updated;
            written.unused_hashes += half.unused_hashes;
            written.refused.extend(half.refused.into_iter().map(moved));
            written.waiting.extend(half.waiting.into_iter().map(moved));
        }
        Ok(written)
    }

    async fn try_bulk_write(
        self,
        attempt: &mut Attempt<'_>,
        batch: &BulkBatch,
    ) -> Result<BulkWritten, TransactionError> {
        if attempt.retry_cause.is_some() {
            sometimes("a bulk write is run again");
        }
        let Some(collection) = attempt.catalog.collection_named(&batch.collection) else {
            let message = format!("There is no collection {}.", batch.collection);
            return Err(ApiError::new(Code::BadUserInput, message).into());
        };
        let target = (self.database.id(), &*attempt.catalog, collection);
        let places = Places::of(&mut attempt.transaction, target, batch).await?;
        let with_keys = references::with_keys(&mut attempt.transaction, target, batch).await?;
        let batch = with_keys.as_ref().unwrap_or(batch);
        let view = View::new(self.database.node(), self.database.id(), &attempt.catalog, &mut attempt.transaction);
        let with_ids = references::with_nested_ids(view, collection, batch).await?;
        let mut load = BatchImport {
            catalog: &attempt.catalog,
            collection,
            database: self.database.id(),
            sources: source::SourceKeys::new(&attempt.transaction, self.database.id(), collection.id)?,
            transaction: &mut attempt.transaction,
            node: self.database.node(),
            sequences: self.database.sequences(),
            now_micros: i64::try_from(attempt.now).unwrap_or(i64::MAX),
            batch: with_ids.as_ref().unwrap_or(batch),
            places,
            written: BulkWritten::default(),
            resumed: BTreeSet::new(),
            waiting: WaitingRows::default(),
        };
        load.run().await?;
        let mut written = load.written;
        written.refused.sort_by_key(|refusal| refusal.row);
        written.waiting.sort_by_key(|refusal| refusal.row);
        Ok(written)
    }
}

/// One attempt at a batch.
pub(super) struct BatchImport<'a> {
    pub(super) catalog: &'a Catalog,
    pub(super) collection: &'a Collection,
    pub(super) database: DatabaseId,
    pub(super) transaction: &'a mut Transaction,
    pub(super) node: &'a Node,
    sequences: &'a Sequences,
    now_micros: i64,
    pub(super) batch: &'a BulkBatch,
    pub(super) places: Option<Places>,
    pub(super) sources: source::SourceKeys,
    written: BulkWritten,
    /// Incomplete records that a row of this batch has created or resumed.
    resumed: BTreeSet<DocumentId>,
    /// The rows that are not written in full yet.
    waiting: WaitingRows<'a>,
}

/// A part of an input.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    Relations,
    Rest,
}

impl<'a> BatchImport<'a> {
    async fn run(&mut self) -> Result<(), TransactionError> {
        let batch = self.batch;
        let identities = Identity::all(self.catalog, self.collection);
        let mut rows = Vec::with_capacity(batch.rows.len());
        for (at, given) in batch.rows.iter().enumerate() {
            match self.read(&identities, at, given) {
                Ok(row) => rows.push(row),
                Err(failure) => self.refuse(at, &failure, false),
            }
        }
        let found = self.find(&rows).await?;
        let mut fresh = Vec::with_capacity(rows.len());
        for (row, mut found) in rows.into_iter().zip(found) {
            if self.hold_back(&row) {
                continue;
            }
            // An earlier row may have completed or removed the record since.
            if found.is_some_and(|found| found.begun) && !row.given.begun {
                found = self.find(std::slice::from_ref(&row)).await?.pop().flatten();
            }
            match found {
                Some(found) => self.reconcile(&row, found).await?,
                // Its record is waiting too or, in the last stage, has already been refused with a reason.
                None if row.given.begun && self.batch.stage == Stage::Last => {}
                None if row.given.begun => {
                    let message = "The record that these relations belong to does not exist.";
                    let failure = ApiError::new(Code::NotFound, message).with("type", self.collection.name.as_str());
                    self.refuse(row.at, &failure, true);
                }
                None => match self.find_by_relations(&row).await? {
                    Some(found) => self.reconcile(&row, found).await?,
                    None => fresh.push(row),
                },
            }
        }
        self.release_taken_places(&mut fresh).await?;
        if self.create_all(&mut fresh).await? {
            return Ok(());
        }
        let mut begun = Vec::new();
        for row in fresh {
            if self.hold_back(&row) {
                continue;
            }
            // An earlier row may have the same key.
            let found = self.find(std::slice::from_ref(&row)).await?.pop().flatten();
            let found = if found.is_none() { self.find_by_relations(&row).await? } else { found };
            match found {
                Some(found) => self.reconcile(&row, found).await?,
                None => begun.extend(self.create(&row).await?.map(|id| (row, id))),
            }
        }
        for (row, id) in begun {
            self.complete(&row, id).await?;
        }
        Ok(())
    }

    /// Defers a row if an earlier row for its record waits. Returns whether it has.
    fn hold_back(&mut self, row: &Row<'_>) -> bool {
        // The rows of a table of links only add to their records, and are not sent again.
        let is_link = row.given.begun && self.batch.stage == Stage::Whole;
        if is_link || !self.waiting.hold_back(self.catalog, self.collection, &row.given.record.0) {
            return false;
        }
        self.defer(BulkRefusal {
            row: row.at,
            field: String::new(),
            code: Code::NotFound,
            message: "An earlier row with the same key refers to a record that does not exist yet.".to_owned(),
            missing: Some(String::new()),
            begun: false,
            is_conflict: false,
        });
        true
    }

    fn defer(&mut self, refusal: BulkRefusal) {
        let batch = self.batch;
        self.waiting.add(self.catalog, self.collection, &batch.rows[refusal.row].record.0);
        self.written.waiting.push(refusal);
    }

    /// Creates all rows at once, which is fastest, or none of them.
    async fn create_all(&mut self, rows: &mut [Row<'_>]) -> Result<bool, TransactionError> {
        if rows.len() < 2 || self.batch.stage == Stage::Partial {
            return Ok(rows.is_empty());
        }
        let added: Vec<usize> = rows.iter_mut().map(|row| self.add_numbers(row.place, &mut row.input)).collect();
        let inputs: Vec<_> = rows.iter().map(|row| (&row.input, row.place.map(Place::id))).collect();
        self.transaction.savepoint();
        match self.create_records(&inputs, rows).await {
            Ok(ids) => {
                for (row, id) in rows.iter().zip(ids) {
                    self.remember(row, id);
                }
                self.written.created += rows.len() as u64;
                Ok(true)
            }
            Err(TransactionError::Failed(_)) => {
                sometimes("a row of a bulk write is refused");
                self.transaction.roll_back();
                for (row, added) in rows.iter_mut().zip(added) {
                    if let Input::Object(fields) = &mut row.input {
                        fields.truncate(fields.len() - added);
                    }
                }
                Ok(false)
            }
            Err(abort) => Err(abort),
        }
    }

    /// Creates the record of each row from an input and an optional id. After a refusal the caller rolls back.
    async fn create_records(
        &mut self,
        inputs: &[(&Input, Option<DocumentId>)],
        rows: &[Row<'_>],
    ) -> Result<Vec<DocumentId>, TransactionError> {
        let collection = self.collection;
        let mut deferred = Deferred::default();
        let mut writer = self.writer(&mut deferred);
        let ids = writer.create_with_ids(collection, inputs).await?;
        writer.check_deferred().await?;
        for (row, id) in rows.iter().zip(&ids) {
            self.set_up_account(*id, &row.account).await?;
        }
        Ok(ids)
    }

    /// Creates one record, or reports why not. Returns its id if some of its relations remain to be written.
    async fn create(&mut self, row: &Row<'_>) -> Result<Option<DocumentId>, TransactionError> {
        let failure = match self.try_create(row.input.clone(), row).await? {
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
        match self.try_create(self.part(&row.input, Part::Rest), row).await? {
            Ok(id) => {
                sometimes("a record is written before what it refers to");
                self.remember(row, id);
                if !runtime::mutant("resumed-import-skips-references") {
                    let mark = source::begun_key(self.database, self.collection.id, id);
                    self.transaction.put(Space::Meta, mark, Vec::new());
                }
                self.resumed.insert(id);
                let batch = self.batch;
                self.waiting.add(self.catalog, self.collection, &batch.rows[row.at].record.0);
                self.written.created += 1;
                Ok(Some(id))
            }
            Err(failure) => {
                self.refuse(row.at, &failure, false);
                Ok(None)
            }
        }
    }

    async fn try_create(
        &mut self,
        mut input: Input,
        row: &Row<'_>,
    ) -> Result<Result<DocumentId, Box<ApiError>>, TransactionError> {
        self.add_numbers(row.place, &mut input);
        self.transaction.savepoint();
        let created = self.create_records(&[(&input, row.place.map(Place::id))], std::slice::from_ref(row)).await;
        self.roll_back_if_refused(created.map(|ids| ids[0]))
    }

    async fn try_update(&mut self, id: DocumentId, data: Input) -> Result<Result<(), Box<ApiError>>, TransactionError> {
        let collection = self.collection;
        self.transaction.savepoint();
        let mut deferred = Deferred::default();
        let mut writer = self.writer(&mut deferred);
        let updated = match writer.update(collection, &[id], &Edit::of(data)).await {
            Ok(()) => writer.check_deferred().await,
            refused => refused,
        };
        self.roll_back_if_refused(updated)
    }

    /// Rolls a refused row back to the savepoint.
    fn roll_back_if_refused<T>(
        &mut self,
        done: Result<T, TransactionError>,
    ) -> Result<Result<T, Box<ApiError>>, TransactionError> {
        match done {
            Ok(done) => Ok(Ok(done)),
            Err(TransactionError::Failed(failure)) => {
                self.transaction.roll_back();
                Ok(Err(failure))
            }
            Err(abort) => Err(abort),
        }
    }

    /// Applies the conflict policy to an existing record.
    async fn reconcile(&mut self, row: &Row<'_>, found: Found) -> Result<(), TransactionError> {
        if let Some(failure) = self.login_collision(row, found.id).await? {
            self.refuse(row.at, &failure, false);
            return Ok(());
        }
        if row.given.begun {
            return self.complete(row, found.id).await;
        }
        if found.begun && self.resumed.insert(found.id) {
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
            self.count_unused_hash(row);
            return Ok(());
        }
        let (catalog, collection, database) = (self.catalog, self.collection, self.database);
        let at = key::document(database, collection.id, found.id);
        let Some(cell) = self.cells(Space::Document, vec![at]).await?.into_values().next() else { return Ok(()) };
        let continues = row.given.part > 0;
        let document = Document::trusted(&cell.value);
        let record = row::with_cleared_members(catalog, collection, &row.given.record.0, document);
        let input = row::update(catalog, collection, &record)?;
        let mut comparison = Comparison { view: self.view(), continues };
        let mut differences = comparison.differences(collection, found.id, document, &input).await?;
        // The pending relations belong to an earlier row.
        let is_pending = |field| found.begun && can_wait(catalog, collection, field);
        differences.retain(|name| !collection.field_named(name).is_some_and(is_pending));
        differences.extend(self.yet_to_block(found.id, &row.account).await?.map(|_| BLOCKED_MEMBER.to_owned()));
        // The records that a long list omits are only known once all of it is written.
        if differences.is_empty() && !(continues && self.batch.on_conflict == OnConflict::Update) {
            self.written.there += 1;
            self.count_unused_hash(row);
            return Ok(());
        }
        if self.batch.on_conflict == OnConflict::Refuse && found.by_source {
            self.written.there += 1;
            self.count_unused_hash(row);
            self.written.differ += 1;
            return Ok(());
        }
        if self.batch.on_conflict == OnConflict::Refuse {
            let failure = conflict_error(collection, &row.input, &differences);
            self.refuse(row.at, &failure, false);
            return Ok(());
        }
        let mut record = record.into_owned();
        if let Input::Object(members) = &mut record {
            fill_omitted(catalog, &collection.fields, &|field| document.field(field), members);
            for field in collection.fields.iter().filter(|field| field.updated_at) {
                let now = || plain(&read::value(catalog, field, ValueRef::DateTime(self.now_micros)));
                member_or(members, &field.name, now);
            }
        }
        let updated = match row::update(catalog, collection, &record) {
            Ok(input) => self.try_update(found.id, self.as_update(&input)).await?,
            Err(failure) => Err(Box::new(failure)),
        };
        match updated {
            Ok(()) => {
                self.block(found.id, &row.account).await?;
                self.written.updated += 1;
                self.count_unused_hash(row);
            }
            Err(failure) => self.refuse(row.at, &failure, false),
        }
        Ok(())
    }

    /// Counts the password hash in the row of an existing user, who keeps their password.
    fn count_unused_hash(&mut self, row: &Row<'_>) {
        if row.given.part == 0 && row.account.has_password_hash() {
            self.written.unused_hashes += 1;
        }
    }

    /// Writes the relations of a record that was created without them.
    async fn complete(&mut self, row: &Row<'_>, id: DocumentId) -> Result<(), TransactionError> {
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
                failure.message.push_str(" The record was kept without it, because others refer to it.");
            } else {
                let collection = self.collection;
                self.transaction.savepoint();
                let mut deferred = Deferred::default();
                let mut writer = self.writer(&mut deferred);
                let deleted = match writer.delete(collection, &[id], &[]).await {
                    Ok(()) => writer.check_deferred().await,
                    refused => refused,
                };
                if self.roll_back_if_refused(deleted)?.is_ok() {
                    self.transaction.delete(Space::Meta, mark);
                }
            }
        }
        self.refuse(row.at, &failure, true);
        Ok(())
    }

    /// Whether another record refers to this one.
    async fn is_needed(&mut self, id: DocumentId) -> Result<bool, TransactionError> {
        let own = self.collection.id;
        let references = foreign_keys(self.catalog).into_iter().filter(|holder| holder.target == own);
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
            let range = KeyRange::prefix(&relation_prefix(self.database, index, id));
            // It may refer to itself.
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

    /// Splits an input into its optional relations and their values, which can be written later, and the rest.
    fn part(&self, input: &Input, part: Part) -> Input {
        let Input::Object(fields) = input else { return input.clone() };
        let late =
            |name: &str| self.collection.field_named(name).filter(|it| waits(self.catalog, self.collection, it, input));
        let has_late_values = fields.iter().filter_map(|(name, _)| late(name)).any(|it| it.relation().is_none());
        let member = |(name, value): &(String, Input)| match (late(name), part) {
            // Written later, null would remove a link that a row for the other side has made meanwhile.
            (Some(field), _) if field.relation().is_some() && *value == Input::Null => {
                (part == Part::Rest).then(|| (name.clone(), Input::Null))
            }
            (Some(_), Part::Relations) | (None, Part::Rest) => Some((name.clone(), value.clone())),
            // Its default would be looked up too.
            (Some(field), Part::Rest) => field.relation().is_none().then(|| (name.clone(), Input::Null)),
            (None, Part::Relations) => {
                (has_late_values && name == spelling::MEMBER).then(|| (name.clone(), value.clone()))
            }
        };
        Input::Object(fields.iter().filter_map(member).collect())
    }

    /// Converts a create input to an update input that replaces lists of related records with the row's.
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
        self.remember_login(row, id);
        for key in row.kept.iter().filter(|_| !runtime::mutant("import-forgets-source-line")) {
            self.transaction.put(Space::Meta, key.clone(), id.0.to_vec());
        }
    }

    pub(super) fn view(&mut self) -> View<'_> {
        View::new(self.node, self.database, self.catalog, self.transaction)
    }

    fn writer<'w>(&'w mut self, deferred: &'w mut Deferred) -> Writer<'w> {
        deferred.keeps_links = self.batch.on_conflict != OnConflict::Update;
        Writer {
            runtime: self.node.runtime(),
            sequences: self.sequences,
            now_micros: self.now_micros,
            deferred,
            origin: Origin::Copy,
            view: self.view(),
        }
    }

    /// Records why a row was not written. A row that refers to a record that may still arrive is deferred.
    fn refuse(&mut self, row: usize, failure: &ApiError, begun: bool) {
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
        // Only the last stage removes a record that was created without its relations.
        let is_incomplete = begun && self.batch.rows[row].part <= 1;
        let is_waiting = (missing.is_some() || is_incomplete) && self.batch.stage != Stage::Last;
        let is_conflict = extra(IMPORT_CONFLICT).is_some();
        let refusal = BulkRefusal {
            row,
            field,
            code: failure.code,
            message: failure.message.clone(),
            missing,
            begun,
            is_conflict,
        };
        if is_waiting { self.defer(refusal) } else { self.written.refused.push(refusal) }
    }
}

/// Fills the omitted members of embedded values from the stored record, so that a row changes only the members that it
/// specifies.
fn fill_omitted<'d>(
    catalog: &Catalog,
    fields: &[Field],
    stored: &dyn Fn(FieldId) -> ValueRef<'d>,
    given: &mut Members,
) {
    for field in fields.iter().filter(|field| field.list.is_none()) {
        let FieldKind::Embedded(id) = field.kind else { continue };
        let Some((_, Input::Object(given))) = given.iter_mut().find(|(name, _)| *name == field.name) else { continue };
        let ValueRef::Record(record) = stored(field.id) else { continue };
        let embedded = catalog.embedded(id).expect("a field's type is in the catalog");
        fill_omitted(catalog, &embedded.fields, &|member| record.field(member), given);
        for member in &embedded.fields {
            member_or(given, &member.name, || plain(&read::value(catalog, member, record.field(member.id))));
        }
    }
}

/// The collection of a relation's missing target record.
fn missing(failure: &ApiError) -> Option<String> {
    let extra = |name: &str| failure.extra.iter().find(|(extra, _)| *extra == name).map(|(_, value)| value);
    match failure.code {
        Code::NotFound => extra("type")?.as_str().map(str::to_owned),
        // A reference by value, or inside an embedded value: the error does not name its target.
        Code::ReferenceViolation => Some(String::new()),
        _ => None,
    }
}

/// The error for an existing record with the same key but different values.
fn conflict_error(collection: &Collection, input: &Input, differences: &[String]) -> ApiError {
    let given = |fields: &Vec<&crate::catalog::Field>| {
        fields.iter().all(|field| input.field(&field.name).is_some_and(|value| *value != Input::Null))
    };
    let key = row::identities(collection).find(given).and_then(|fields| fields.first().map(|field| field.name.clone()));
    let key = key.unwrap_or_else(|| "id".to_owned());
    let value = input.field(&key).map(crate::scalar::found).unwrap_or_default();
    let message = format!(
        "There is a {} with {key} {value} already, with another {}. Choose whether to update it or skip the row.",
        collection.name,
        differences.join(", ")
    );
    ApiError::new(Code::UniqueViolation, message)
        .with("inputPath", serde_json::json!([key]))
        .with(IMPORT_CONFLICT, true)
}
