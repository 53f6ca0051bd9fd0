//! A run: the import of one file, with a place reserved for each row, so that concurrent batches keep the file's order.
//!
//! A place is a position among ids, and a number of each `@autoIncrement` field. Invariant: only the file's newest run
//! uses its places, since each batch reads the run's cell, and a resumed run uses only places that no record has.

use super::batch::{BulkBatch, RunToken};
use super::matching::Row;
use super::write::BatchImport;
use super::{Bulk, source};
use crate::catalog::{Catalog, Collection, FieldKind, Scalar};
use crate::commit::TransactOptions;
use crate::database::request::response;
use crate::database::transact::Attempt;
use crate::sequence::SequenceAt;
use crate::{ApiError, Code, Input, TransactionError};
use serde::{Deserialize, Serialize};
use vivarium_consensus::Transaction;
use vivarium_storage::engine::Scan;
use vivarium_storage::runtime::{BoxFuture, Runtime, mutant};
use vivarium_storage::{CollectionId, DatabaseId, DocumentId, Key, KeyRange, Space, key};

/// Rows of one run: their ids are then at most 17 minutes ahead of the clock.
const ROWS_MAX: u64 = 1 << 32;
/// Bytes of titles that are kept for later runs.
const TITLE_BYTES_MAX: usize = 64 << 10;
/// Ids that are drawn and dropped, so that the next record comes after a small file. A larger file takes longer than
/// the clock, which passes 4,096 positions a millisecond.
const PASSED_MAX: u64 = 8_192;
/// An id begins with 48 bits of milliseconds, 4 of its version, and these bits of a counter.
const COUNTER_BITS: u32 = 12;

/// Begins or ends a run.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RunRequest {
    /// The collection's type name.
    pub collection: String,
    /// The file's identity across runs.
    pub file: String,
    /// What to do.
    pub step: RunStep,
}

/// A step of a run. Each can be repeated.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub enum RunStep {
    /// Reserves places, or takes over those of an unfinished run of the same rows.
    Begin(RunFile),
    /// Gives up the unused places of the run with this token.
    End(u64),
}

/// What a file holds.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct RunFile {
    /// The number of its rows.
    pub rows: u64,
    /// Hashes of its first and its last row. A corrected file has as many rows, and one of these.
    pub ends: [String; 2],
    /// The `@autoIncrement` fields that no row has.
    pub numbered: Vec<String>,
    /// The titles of its columns.
    pub titles: Vec<String>,
}

/// The state of a run after a step.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct RunState {
    /// Names the run in its batches; absent after its end.
    pub token: Option<u64>,
    /// The fields for which places have numbers. None for a file that came before, whose rows mostly exist.
    pub numbered: Vec<String>,
    /// The titles as the file's first run had them.
    pub titles: Vec<String>,
}

/// What is stored for a file.
#[derive(Default, Deserialize, Serialize)]
struct FileCell {
    titles: Vec<String>,
    /// Those of its unfinished run.
    places: Option<Places>,
}

/// The places of a run.
#[derive(Deserialize, Serialize)]
pub(super) struct Places {
    token: u64,
    rows: u64,
    ends: [String; 2],
    first_position: u64,
    /// The first number of each field.
    first_numbers: Vec<(String, i64)>,
    schema_version: u32,
    is_resumed: bool,
}

/// The place of a row.
#[derive(Clone, Copy)]
pub(super) struct Place {
    index: u64,
    id: DocumentId,
}

impl<'f> Bulk<'f> {
    /// Begins or ends the import of a file.
    ///
    /// # Errors
    /// An unknown collection, or an error of the node; the request can be sent again.
    pub fn run(self, request: &'f RunRequest) -> BoxFuture<'f, Result<RunState, ApiError>> {
        Box::pin(async move {
            let options = TransactOptions::until(self.database.default_deadline()).without_triggers();
            self.database
                .transact(options, |attempt| Box::pin(self.try_bulk_run(attempt, request)))
                .await
                .map_err(response::failure)
        })
    }

    async fn try_bulk_run(self, attempt: &mut Attempt<'_>, request: &RunRequest) -> Result<RunState, TransactionError> {
        let Some(collection) = attempt.catalog.collection_named(&request.collection) else {
            let message = format!("There is no collection {}.", request.collection);
            return Err(ApiError::new(Code::BadUserInput, message).into());
        };
        let key = file_key(&attempt.transaction, (self.database.id(), collection.id), &request.file)?;
        let stored = read(&mut attempt.transaction, &key).await?;
        let is_new = stored.is_none();
        let mut cell = stored.unwrap_or_default();
        match &request.step {
            RunStep::End(token) => {
                if cell.places.take_if(|places| places.token == *token).is_none() {
                    return Ok(RunState::default());
                }
            }
            RunStep::Begin(file) => {
                if is_new && file.titles.iter().map(|title| title.len() + 1).sum::<usize>() <= TITLE_BYTES_MAX {
                    cell.titles = file.titles.clone();
                }
                let numbered = if is_new { file.numbered.as_slice() } else { &[] };
                cell.places = Some(match cell.places.take().filter(|places| places.are_for(file, &attempt.catalog)) {
                    Some(mut places) => {
                        places.first_numbers.retain(|(name, _)| file.numbered.contains(name));
                        let token = random(self.database.node().runtime().document_id());
                        Places { token, ends: file.ends.clone(), is_resumed: true, ..places }
                    }
                    None => self.reserve((&*attempt.catalog, collection), file, numbered).await?,
                });
            }
        }
        attempt.transaction.put(
            Space::Meta,
            key,
            serde_json::to_vec(&cell).expect("texts and numbers have a JSON form"),
        );
        let numbered = cell.places.iter().flat_map(|places| &places.first_numbers).map(|(name, _)| name.clone());
        let (token, numbered) = (cell.places.as_ref().map(|places| places.token), numbered.collect());
        Ok(RunState { token, numbered, titles: cell.titles })
    }

    async fn reserve(
        self,
        (catalog, collection): (&Catalog, &Collection),
        file: &RunFile,
        numbered: &[String],
    ) -> Result<Places, TransactionError> {
        if file.rows > ROWS_MAX || file.ends.iter().any(|hash| hash.len() > 64) {
            let message = format!("A file has at most {ROWS_MAX} rows, and a hash at most 64 characters.");
            return Err(ApiError::new(Code::BadUserInput, message).into());
        }
        let mut first_numbers = Vec::new();
        // The numbers of a cycle are not consecutive, so its rows draw them as they are written.
        let counting = collection.fields.iter().filter(|it| it.auto_increment.is_some() && it.cycle().is_none());
        for field in counting.filter(|field| numbered.contains(&field.name)) {
            let (at, read) = (SequenceAt::of(catalog, collection.id, field), self.database.begin_read().await?);
            let first = self.database.sequences().draw_consecutive(&read.transaction, at, file.rows).await?;
            first_numbers.push((field.name.clone(), first));
        }
        let runtime = self.database.node().runtime();
        let first = runtime.document_id();
        for _ in 0..file.rows.min(PASSED_MAX) {
            runtime.document_id();
        }
        Ok(Places {
            token: random(first),
            rows: file.rows,
            ends: file.ends.clone(),
            first_position: position(first),
            first_numbers,
            schema_version: catalog.version,
            is_resumed: false,
        })
    }
}

impl Places {
    /// The places that a batch may use: those of its run, unless another has followed.
    pub(super) async fn of(
        transaction: &mut Transaction,
        (database, catalog, collection): (DatabaseId, &Catalog, &Collection),
        batch: &BulkBatch,
    ) -> Result<Option<Places>, TransactionError> {
        let Some(RunToken { file, token }) = batch.run.as_ref().filter(|_| !mutant("import-ignores-places")) else {
            return Ok(None);
        };
        let key = file_key(transaction, (database, collection.id), file)?;
        let cell = read(transaction, &key).await?;
        let mut places = cell.and_then(|cell| cell.places).filter(|places| places.token == *token);
        if let Some(places) = places.as_mut().filter(|places| !places.has_safe_numbers(catalog)) {
            places.first_numbers.clear();
        }
        Ok(places)
    }

    /// The place with this index, if it is one of the run's.
    pub(super) fn place(&self, index: u64, runtime: &Runtime) -> Option<Place> {
        let mut id = (index < self.rows).then(|| runtime.document_id())?;
        // The random half stays, so that one id does not reveal another.
        let position = self.first_position + index;
        let upper = ((position >> COUNTER_BITS) << 16) | 0x7000 | (position & ((1 << COUNTER_BITS) - 1));
        id.0[..8].copy_from_slice(&upper.to_be_bytes());
        Some(Place { index, id })
    }

    fn are_for(&self, file: &RunFile, catalog: &Catalog) -> bool {
        let shares_an_end = self.ends.iter().zip(&file.ends).any(|(earlier, now)| earlier == now);
        self.rows == file.rows && shares_an_end && self.has_safe_numbers(catalog)
    }

    /// As for a node's block of numbers: in a schema version in between, a field may have had no `@autoIncrement`.
    fn has_safe_numbers(&self, catalog: &Catalog) -> bool {
        catalog.version <= self.schema_version + 1
    }
}

impl BatchImport<'_> {
    /// Takes the place from each row whose place has a record, as when lines have moved since the interrupted run.
    pub(super) async fn release_taken_places(&mut self, rows: &mut [Row<'_>]) -> Result<(), TransactionError> {
        if !self.places.as_ref().is_some_and(|places| places.is_resumed) || mutant("import-reuses-taken-place") {
            return Ok(());
        }
        let scan = |place: Place| {
            let at = |random: u8| {
                let mut id = place.id;
                id.0[8..].fill(random);
                key::document(self.database, self.collection.id, id)
            };
            Scan { range: KeyRange { start: at(0), end: at(0xff) }, reverse: false, limit: 1 }
        };
        let scans: Vec<Scan> = rows.iter().filter_map(|row| row.place).map(scan).collect();
        if scans.is_empty() {
            return Ok(());
        }
        let found = self.transaction.scan_many(Space::Document, &scans).await?;
        for (row, records) in rows.iter_mut().filter(|row| row.place.is_some()).zip(found) {
            row.place.take_if(|_| !records.is_empty());
        }
        Ok(())
    }

    /// Appends the numbers of a row's place to its input, and returns how many.
    pub(super) fn add_numbers(&self, place: Option<Place>, input: &mut Input) -> usize {
        let (Some(places), Some(place), Input::Object(fields)) = (&self.places, place, input) else { return 0 };
        let given = fields.len();
        for (name, first) in &places.first_numbers {
            let Some(field) = self.collection.field_named(name).filter(|field| field.auto_increment.is_some()) else {
                continue;
            };
            let last = if field.kind == FieldKind::Scalar(Scalar::Int) { i64::from(i32::MAX) } else { i64::MAX };
            let number = first.checked_add_unsigned(place.index).filter(|number| *number <= last);
            if let Some(number) = number.filter(|_| fields.iter().all(|(given, _)| given != name)) {
                fields.push((name.clone(), Input::Int(number)));
            }
        }
        fields.len() - given
    }
}

impl Place {
    /// The id of the record in this place.
    pub(super) fn id(self) -> DocumentId {
        self.id
    }
}

/// The cell lies among the collection's sources, under a name that no importer gives to a row.
fn file_key(
    transaction: &Transaction,
    (database, collection): (DatabaseId, CollectionId),
    file: &str,
) -> Result<Key, TransactionError> {
    let mut keys = source::SourceKeys::new(transaction, database, collection)?.all(&format!("\0file {file}"));
    // An import that began before its collection was sealed keeps its cell.
    match &keys[..] {
        [_, earlier] if transaction.peek(earlier)?.is_some() => Ok(earlier.clone()),
        _ => Ok(keys.swap_remove(0)),
    }
}

async fn read(transaction: &mut Transaction, key: &Key) -> Result<Option<FileCell>, TransactionError> {
    let Some(cell) = transaction.get_many(Space::Meta, std::slice::from_ref(key)).await?.pop().flatten() else {
        return Ok(None);
    };
    let decoded = serde_json::from_slice(&cell.value).map_err(|error| vivarium_storage::Error::Corrupt {
        what: "run of an import",
        path: std::path::PathBuf::new(),
        detail: error.to_string(),
    })?;
    Ok(Some(decoded))
}

/// The milliseconds and the counter of an id, as one number.
fn position(id: DocumentId) -> u64 {
    let upper = u64::from_be_bytes(id.0[..8].try_into().expect("eight bytes of sixteen"));
    ((upper >> 16) << COUNTER_BITS) | (upper & ((1 << COUNTER_BITS) - 1))
}

/// 48 random bits of an id, which every JSON parser keeps.
fn random(id: DocumentId) -> u64 {
    u64::from_be_bytes(id.0[8..].try_into().expect("eight bytes of sixteen")) & ((1 << 48) - 1)
}
