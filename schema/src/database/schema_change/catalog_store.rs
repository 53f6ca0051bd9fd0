//! Where a schema is kept: the catalog, the schemas applied so far, the work that a change still has to do, and how far that is.
//!
//! All are in `Space::Meta`, the first three as JSON. The catalog's key is the store's own business ([`engine::catalog_key`]).

use super::SchemaVersion;
use super::document_migrator::Migration;
use crate::Catalog;
use crate::catalog::{Conversion, Owner};
use crate::write::sequence_key;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::path::PathBuf;
use vivarium_consensus::{Result, Transaction};
use vivarium_storage::engine::{self, Scan};
use vivarium_storage::{CollectionId, DatabaseId, IndexId, Key, KeyRange, Space, Version};

/// Kinds of keys in [`Space::Meta`] begin with a byte; these are never reused.
const HISTORY: u8 = 5;
const PENDING: u8 = 6;
const RESUME_POINT: u8 = 10;

/// What a schema change still has to do. Kept until it is done, so that it survives a crash.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct PendingChange {
    /// What is being made true of the documents. `None` once it is: what is left is to clear away.
    pub(super) build: Option<Build>,
    /// Collections whose documents go.
    pub(super) drop_collections: Vec<CollectionId>,
    /// Indexes and links whose entries go.
    pub(super) drop_indexes: Vec<IndexId>,
    /// The node that began the change. Releases before it was noted did not say.
    #[serde(default)]
    pub(super) runner: Option<u64>,
}

/// The first half of a change.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Build {
    /// The catalog that is applied when all documents fit it.
    pub(super) target: Catalog,
    /// The catalog to go back to when one does not.
    pub(super) previous: Catalog,
    /// Collections whose documents have to be looked at.
    #[serde(rename = "conform")]
    pub(super) to_migrate: Vec<CollectionId>,
    /// A change was taken back, and this makes good what writes did not keep up while it was made.
    #[serde(default)]
    pub(super) restores: bool,
    /// Writes are followed by what they become. Earlier releases served the target instead, without what was not true yet.
    #[serde(default, rename = "follows")]
    pub(super) dual_writes: bool,
    /// Values that do not fit become null.
    #[serde(default)]
    pub(super) lossy: bool,
}

impl Build {
    /// From what to what the records go.
    pub(super) fn migration(&self) -> Migration<'_> {
        Migration { previous: &self.previous, target: &self.target, lossy: self.lossy }
    }
}

/// How far the work of a change has come: what lies before is done.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ResumePoint {
    /// Which part of the work, from 0.
    pub(super) task: u32,
    /// Rows of the part that are done.
    pub(super) rows: u64,
    /// Records that were written or had entries written, in all parts.
    pub(super) changed: u64,
    /// The key at which the part goes on; empty at its beginning.
    pub(super) next: Key,
}

/// What is stored under [`history_key`].
#[derive(Serialize, Deserialize)]
struct Entry {
    applied_micros: i64,
    sdl: String,
}

/// `[5][database][version]`, big-endian: a schema that was applied.
pub(super) fn history_key(database: DatabaseId, version: u32) -> Key {
    [&[HISTORY][..], &database.0.to_be_bytes(), &version.to_be_bytes()].concat().into()
}

/// `[6][database]`: what the last change still has to do.
pub(super) fn pending_key(database: DatabaseId) -> Key {
    [&[PENDING][..], &database.0.to_be_bytes()].concat().into()
}

/// `[10][database]`: how far that is.
fn resume_point_key(database: DatabaseId) -> Key {
    [&[RESUME_POINT][..], &database.0.to_be_bytes()].concat().into()
}

/// The catalog that the transaction sees, if there is one.
pub(super) async fn catalog(transaction: &mut Transaction, database: DatabaseId) -> Result<Option<Catalog>> {
    Ok(read(transaction, engine::catalog_key(database), "catalog").await?.map(|(catalog, _)| catalog))
}

/// The work that is left, and the commit that wrote it down.
pub(super) async fn pending(
    transaction: &mut Transaction,
    database: DatabaseId,
) -> Result<Option<(PendingChange, Version)>> {
    read(transaction, pending_key(database), "schema work").await
}

/// The commit that wrote down the work that is left.
pub(super) async fn pending_version(transaction: &mut Transaction, database: DatabaseId) -> Result<Option<Version>> {
    let cell = transaction.get_many(Space::Meta, &[pending_key(database)]).await?.pop().flatten();
    Ok(cell.map(|cell| cell.version))
}

/// How far the work has come that a commit wrote down, and the last commit that says so.
pub(super) async fn resume_point(
    transaction: &mut Transaction,
    database: DatabaseId,
    pending: Version,
) -> Result<Option<(ResumePoint, Version)>> {
    let cell = transaction.get_many(Space::Meta, &[resume_point_key(database)]).await?.pop().flatten();
    // An older place is that of other work: earlier releases write down new work and leave it there.
    let Some(cell) = cell.filter(|cell| cell.version >= pending) else { return Ok(None) };
    let resume_point =
        postcard::from_bytes(&cell.value).map_err(|error| corrupt("place of schema work", error.to_string()))?;
    Ok(Some((resume_point, cell.version)))
}

pub(super) fn put_resume_point(transaction: &mut Transaction, database: DatabaseId, resume_point: &ResumePoint) {
    let bytes = postcard::to_allocvec(resume_point).expect("a place is numbers and bytes");
    transaction.put(Space::Meta, resume_point_key(database), bytes);
}

pub(super) fn put_catalog(transaction: &mut Transaction, database: DatabaseId, catalog: &Catalog) {
    transaction.put(Space::Meta, engine::catalog_key(database), json(catalog));
}

/// Writes down what is left, or that nothing is. It begins at its beginning.
pub(super) fn put_pending(transaction: &mut Transaction, database: DatabaseId, pending: &PendingChange) {
    transaction.delete(Space::Meta, resume_point_key(database));
    if pending.build.is_none() && pending.drop_collections.is_empty() && pending.drop_indexes.is_empty() {
        transaction.delete(Space::Meta, pending_key(database));
    } else {
        transaction.put(Space::Meta, pending_key(database), json(pending));
    }
}

/// Remembers a schema as applied now.
pub(super) fn put_history(transaction: &mut Transaction, database: DatabaseId, catalog: &Catalog, now_micros: u64) {
    let applied_micros = i64::try_from(now_micros).unwrap_or(i64::MAX);
    let entry = Entry { applied_micros, sdl: catalog.sdl.clone() };
    transaction.put(Space::Meta, history_key(database, catalog.version), json(&entry));
}

/// Lets `@autoIncrement` fields that have another number under a new catalog go on where they were.
pub(super) async fn carry_sequences(
    transaction: &mut Transaction,
    database: DatabaseId,
    target: &Catalog,
) -> Result<()> {
    for conversion in &target.conversions {
        let Conversion::Values { owner: Owner::Collection(id), from, to } = conversion else {
            continue;
        };
        let field = target.collection(*id).and_then(|collection| collection.field(*to));
        if field.is_some_and(|field| field.auto_increment.is_some()) {
            // The backfill may have advanced the new sequence past one that the old field abandoned earlier.
            let keys = [from, to].map(|field| sequence_key(database, *id, *field));
            let cells = transaction.get_many(Space::Meta, &keys).await?;
            let next = cells
                .into_iter()
                .flatten()
                .max_by_key(|cell| cell.value.as_ref().try_into().ok().map(i64::from_be_bytes));
            if let Some(next) = next {
                transaction.put(Space::Meta, sequence_key(database, *id, *to), next.value.to_vec());
            }
        }
    }
    Ok(())
}

/// The SDL that was applied as a version, if one was.
pub(super) async fn applied_sdl(
    transaction: &mut Transaction,
    database: DatabaseId,
    version: u32,
) -> Result<Option<String>> {
    let entry = read::<Entry>(transaction, history_key(database, version), "schema history").await?;
    Ok(entry.map(|(entry, _)| entry.sdl))
}

/// The schemas applied so far, newest first.
pub(super) async fn history(
    transaction: &mut Transaction,
    database: DatabaseId,
    limit: usize,
) -> Result<Vec<SchemaVersion>> {
    let prefix = [&[HISTORY][..], &database.0.to_be_bytes()].concat();
    let scan = Scan { range: KeyRange::prefix(&prefix), reverse: true, limit };
    let rows = transaction.scan_many(Space::Meta, &[scan]).await?.pop().unwrap_or_default();
    let mut versions = Vec::with_capacity(rows.len());
    for (key, cell) in rows {
        let version = key.get(prefix.len()..).and_then(|bytes| bytes.try_into().ok()).map(u32::from_be_bytes);
        let version = version.ok_or_else(|| corrupt("schema history", "its key has no version".to_owned()))?;
        let entry: Entry = decode(&cell.value, "schema history")?;
        versions.push(SchemaVersion { version, applied_micros: entry.applied_micros, sdl: entry.sdl });
    }
    Ok(versions)
}

async fn read<T: DeserializeOwned>(
    transaction: &mut Transaction,
    key: Key,
    what: &'static str,
) -> Result<Option<(T, Version)>> {
    let cell = transaction.get_many(Space::Meta, &[key]).await?.pop().flatten();
    cell.map(|cell| Ok((decode(&cell.value, what)?, cell.version))).transpose()
}

fn decode<T: DeserializeOwned>(bytes: &[u8], what: &'static str) -> Result<T> {
    serde_json::from_slice(bytes).map_err(|error| corrupt(what, error.to_string()))
}

fn corrupt(what: &'static str, detail: String) -> vivarium_consensus::Error {
    vivarium_storage::Error::Corrupt { what, path: PathBuf::new(), detail }.into()
}

fn json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("catalogs have no maps with keys that JSON cannot have")
}
