//! Storage of the catalog, the schema history, the pending change and its resume point.
//!
//! All are in `Space::Meta`, the first three as JSON. The store defines the catalog's key ([`engine::catalog_key`]).

use super::{SchemaVersion, catalog_history, sealing, transition};
use crate::catalog::{CatalogDelta, Collection, Conversion, DeltaLink, Module, Owner, TextDelta};
use crate::migrate::Migration;
use crate::stored_catalog::read_catalog;
use crate::write::delete::link_sides;
use crate::write::sequence_key;
use crate::{Catalog, meta};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::path::PathBuf;
use vivarium_consensus::{Result, Retention, Transaction};
use vivarium_storage::engine::{self, Scan};
use vivarium_storage::{CollectionId, DatabaseId, IndexId, Key, KeyRange, MetaKind, Space, Version};

/// The remaining work of a schema change, stored so that it survives a crash.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct PendingChange {
    /// The backfill; `None` once only cleanup remains.
    pub(super) build: Option<Build>,
    /// Collections whose documents are to be deleted.
    pub(super) drop_collections: Vec<CollectionId>,
    /// Indexes and links whose entries are to be deleted.
    pub(super) drop_indexes: Vec<IndexId>,
    /// The node that runs the change. Early releases did not record it.
    #[serde(default)]
    pub(super) runner: Option<u64>,
}

impl PendingChange {
    /// Adds the collections and indexes that a step from `previous` to `target` drops.
    pub(super) fn add_drops(&mut self, previous: &Catalog, target: &Catalog) {
        self.drop_collections.extend(transition::dropped_collections(previous, target));
        self.drop_indexes.extend(transition::dropped_indexes(previous, target));
    }
}

/// The backfill phase of a change.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Build {
    /// The caller that applied it, for the audit log.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) actor: String,
    /// The catalog that is applied when all documents conform to it.
    pub(super) target: Catalog,
    /// The catalog to roll back to if a document does not conform.
    pub(super) previous: Catalog,
    /// Collections whose documents must be validated and migrated.
    #[serde(rename = "conform")]
    pub(super) to_migrate: Vec<CollectionId>,
    /// Those of them that only get constant defaults, by a marker and without a backfill.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) marked: Vec<CollectionId>,
    /// This backfill is part of a rollback: it rebuilds the indexes that writes did not maintain during a legacy
    /// change.
    #[serde(default)]
    pub(super) restores: bool,
    /// The previous catalog is served, and writes are also migrated to the target. If false, the legacy protocol
    /// applies: the target is served with its unfinished parts hidden.
    #[serde(default, rename = "follows")]
    pub(super) dual_writes: bool,
    /// Values that do not fit become null.
    #[serde(default)]
    pub(super) lossy: bool,
    /// The change is rolled back if one of these collections has a record when the target is to be applied.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) must_be_empty: Vec<CollectionId>,
    /// The steps of DDL that follow the target, as texts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) later: Vec<String>,
    /// An earlier stage of the change is applied already.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_continuation: bool,
    /// The target is applied only together with the writes that have this token. Their node keeps them in memory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) held_writes: Option<u64>,
}

impl Build {
    /// The backfill of one step, which loses no value.
    pub(super) fn between(previous: Catalog, target: Catalog, actor: &str) -> Build {
        Build {
            actor: actor.to_owned(),
            to_migrate: transition::tightened(&previous, &target),
            marked: Vec::new(),
            target,
            previous,
            restores: false,
            dual_writes: true,
            lossy: false,
            must_be_empty: Vec::new(),
            later: Vec::new(),
            is_continuation: false,
            held_writes: None,
        }
    }

    /// The collections whose documents must be read and rewritten.
    pub(super) fn to_rewrite(&self) -> Vec<CollectionId> {
        self.to_migrate.iter().copied().filter(|id| !self.marked.contains(id)).collect()
    }

    /// The migration that this backfill performs.
    pub(super) fn migration(&self) -> Migration<'_> {
        Migration { previous: &self.previous, target: &self.target, lossy: self.lossy }
    }
}

/// The progress of a pending change: everything before this point is done.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ResumePoint {
    /// The current task, from 0.
    pub(super) task: u32,
    /// Rows completed in this task.
    pub(super) rows: u64,
    /// Records rewritten or indexed, over all tasks.
    pub(super) changed: u64,
    /// The key at which the task continues; empty at its start.
    pub(super) next: Key,
}

/// The value stored under [`history_key`].
#[derive(Serialize, Deserialize)]
struct Entry {
    applied_micros: i64,
    /// Empty beside a delta.
    sdl: String,
    /// An earlier version of the schema, and what turns its text into this one's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    delta: Option<(u32, TextDelta)>,
    /// The digest of the module.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    module: Option<String>,
    /// The module, in the last [`MODULES_KEPT`] entries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    functions: Option<Module>,
}

/// Enough for a rollback. A bundle has up to 1 MiB, and `--dev` applies one at each save.
const MODULES_KEPT: u32 = 10;

impl Entry {
    /// `known` is any other version. It saves the way back to a whole text if this one follows it.
    fn into_version(
        self,
        (transaction, database): (&Transaction, DatabaseId),
        version: u32,
        known: Option<&SchemaVersion>,
    ) -> Result<SchemaVersion> {
        let Entry { applied_micros, mut sdl, mut delta, module, functions, .. } = self;
        let broken = || corrupt("schema history", format!("version {version} follows a text that is missing"));
        let (mut deltas, mut later) = (Vec::new(), version);
        while let Some((after, text)) = delta {
            deltas.push(text);
            (sdl, delta) = match known.filter(|known| known.version == after) {
                Some(known) => (known.sdl.clone(), None),
                None => {
                    let earlier = meta::peek::<Entry>(transaction, &history_key(database, after))?;
                    earlier.filter(|_| after < later).map(|earlier| (earlier.sdl, earlier.delta)).ok_or_else(broken)?
                }
            };
            later = after;
        }
        let sdl = deltas.iter().rev().try_fold(sdl, |sdl, text| text.apply(sdl)).ok_or_else(broken)?;
        Ok(SchemaVersion { version, applied_micros, sdl, module, functions })
    }
}

/// `[5][database][version]`, big-endian: a schema that was applied.
pub(super) fn history_key(database: DatabaseId, version: u32) -> Key {
    meta::key(MetaKind::SchemaHistory, database, &version.to_be_bytes())
}

/// `[6][database]`: the pending change.
pub(super) fn pending_key(database: DatabaseId) -> Key {
    meta::key(MetaKind::PendingChange, database, &[])
}

/// `[10][database]`: the pending change's resume point.
fn resume_point_key(database: DatabaseId) -> Key {
    meta::key(MetaKind::ResumePoint, database, &[])
}

/// The catalog that the transaction sees, if there is one.
pub(super) async fn catalog(transaction: &mut Transaction, database: DatabaseId) -> Result<Option<Catalog>> {
    let cell = transaction.get_many(Space::Meta, &[engine::catalog_key(database)]).await?.pop().flatten();
    cell.map(|cell| read_catalog(transaction, database, cell)).transpose()
}

/// The pending change and its commit version.
pub(super) async fn pending(
    transaction: &mut Transaction,
    database: DatabaseId,
) -> Result<Option<(PendingChange, Version)>> {
    read(transaction, pending_key(database), "schema work").await
}

/// The commit version of the pending change.
pub(super) async fn pending_version(transaction: &mut Transaction, database: DatabaseId) -> Result<Option<Version>> {
    let cell = transaction.get_many(Space::Meta, &[pending_key(database)]).await?.pop().flatten();
    Ok(cell.map(|cell| cell.version))
}

/// The resume point of the change stored at version `pending`, and the resume point's own version.
pub(super) async fn resume_point(
    transaction: &mut Transaction,
    database: DatabaseId,
    pending: Version,
) -> Result<Option<(ResumePoint, Version)>> {
    let cell = transaction.get_many(Space::Meta, &[resume_point_key(database)]).await?.pop().flatten();
    // An older resume point belongs to another change: earlier releases do not delete it.
    let Some(cell) = cell.filter(|cell| cell.version >= pending) else { return Ok(None) };
    let resume_point =
        postcard::from_bytes(&cell.value).map_err(|error| corrupt("schema change resume point", error.to_string()))?;
    Ok(Some((resume_point, cell.version)))
}

/// Whether a transaction has stored or deleted the resume point.
pub(super) fn writes_resume_point(transaction: &Transaction, database: DatabaseId) -> bool {
    transaction.written(Space::Meta).contains(&resume_point_key(database))
}

pub(super) fn put_resume_point(transaction: &mut Transaction, database: DatabaseId, resume_point: &ResumePoint) {
    let bytes = postcard::to_vec(resume_point).expect("a place is numbers and bytes");
    transaction.put(Space::Meta, resume_point_key(database), bytes);
}

/// Activates a catalog with its retention and sealing, and archives the one that it replaces.
pub(super) async fn put_catalog(transaction: &mut Transaction, database: DatabaseId, catalog: &Catalog) -> Result<()> {
    put_encoded(transaction, database, (catalog, Vec::from_iter(&catalog.collections)), json(catalog)).await
}

/// The delta from the stored catalog, which is `base`, to the one of a transaction's edits; `None` if that must be
/// stored whole.
pub(super) fn delta(
    transaction: &mut Transaction,
    database: DatabaseId,
    (base, catalog): (&Catalog, &Catalog),
) -> Result<Option<CatalogDelta>> {
    let served = transaction.peek(&engine::catalog_key(database))?;
    let entry = transaction.peek(&history_key(database, base.version))?;
    // The history has the catalog's text if one commit has written both.
    let both = served.zip(entry).filter(|(served, entry)| served.version == entry.version);
    let link = both.map(|(served, _)| DeltaLink::following(served.version, &served.value));
    Ok(link.and_then(|link| CatalogDelta::between(link, base, catalog)))
}

/// As [`put_catalog`], for the edits of a transaction. `encoded` is the JSON of the catalog, or of its [`delta`].
pub(super) async fn put_edited_catalog(
    transaction: &mut Transaction,
    database: DatabaseId,
    (base, catalog): (&Catalog, &Catalog),
    encoded: Vec<u8>,
) -> Result<()> {
    let mut retained = catalog.collections.not_in(&base.collections);
    retained.retain(|collection| collection.history.is_none());
    retained.extend(catalog.collections.iter().filter(|collection| collection.history.is_some()));
    put_encoded(transaction, database, (catalog, retained), encoded).await
}

/// `retained` has the collections whose retention may change.
async fn put_encoded(
    transaction: &mut Transaction,
    database: DatabaseId,
    (catalog, retained): (&Catalog, Vec<&Collection>),
    encoded: Vec<u8>,
) -> Result<()> {
    catalog_history::archive(transaction, database).await?;
    let sides = if retained.iter().any(|each| each.history.is_some()) { link_sides(catalog) } else { Vec::new() };
    for collection in retained {
        // A restore also needs the links that only their other end declares.
        let own = sides.iter().filter(|side| side.collection == collection.id);
        let links = own.flat_map(|side| [side.links, side.inverse_links]);
        let indexes = collection.indexes.iter().map(|index| index.id).chain(links).collect();
        let retention = collection.history.map(|history| Retention { retain_micros: history.retain_micros, indexes });
        transaction.set_retention(database, collection.id, retention)?;
    }
    transaction.seal_collections(database, sealing::sealed_collections(catalog))?;
    transaction.put(Space::Meta, engine::catalog_key(database), encoded);
    Ok(())
}

/// Stores the pending change, or deletes it if no work remains. Resets the resume point.
pub(super) fn put_pending(transaction: &mut Transaction, database: DatabaseId, pending: &PendingChange) {
    transaction.delete(Space::Meta, resume_point_key(database));
    if pending.build.is_none() && pending.drop_collections.is_empty() && pending.drop_indexes.is_empty() {
        transaction.delete(Space::Meta, pending_key(database));
    } else {
        transaction.put(Space::Meta, pending_key(database), json(pending));
    }
}

/// Appends a schema to the history.
pub(super) fn put_history(
    transaction: &mut Transaction,
    database: DatabaseId,
    catalog: &Catalog,
    now_micros: u64,
) -> Result<()> {
    put_history_as(transaction, database, (catalog, None), now_micros)
}

/// As [`put_history`]. A text with a delta is stored as that, with the version that it follows.
pub(super) fn put_history_as(
    transaction: &mut Transaction,
    database: DatabaseId,
    (catalog, delta): (&Catalog, Option<(u32, TextDelta)>),
    now_micros: u64,
) -> Result<()> {
    let applied_micros = i64::try_from(now_micros).unwrap_or(i64::MAX);
    let module = catalog.logic.module.as_ref().map(|module| module.digest.clone());
    let sdl = if delta.is_some() { String::new() } else { catalog.sdl.clone() };
    let entry = Entry { applied_micros, sdl, delta, module, functions: catalog.logic.module.clone() };
    transaction.put(Space::Meta, history_key(database, catalog.version), json(&entry));
    let old_key = history_key(database, catalog.version.saturating_sub(MODULES_KEPT));
    if let Some(old @ Entry { functions: Some(_), .. }) = meta::peek(transaction, &old_key)? {
        transaction.put(Space::Meta, old_key, json(&Entry { functions: None, ..old }));
    }
    Ok(())
}

/// Continues the sequences of `@autoIncrement` fields that a conversion gives a new field ID.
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

/// The schema that was applied as a version, if one was.
pub(crate) async fn schema_version(
    transaction: &mut Transaction,
    database: DatabaseId,
    version: u32,
) -> Result<Option<SchemaVersion>> {
    let entry = read::<Entry>(transaction, history_key(database, version), "schema history").await?;
    entry.map(|(entry, _)| entry.into_version((&*transaction, database), version, None)).transpose()
}

/// The schemas applied so far, newest first.
pub(super) async fn history(
    transaction: &mut Transaction,
    database: DatabaseId,
    limit: usize,
) -> Result<Vec<SchemaVersion>> {
    let prefix = meta::key(MetaKind::SchemaHistory, database, &[]);
    let scan = Scan { range: KeyRange::prefix(&prefix), reverse: true, limit };
    let rows = transaction.scan_many(Space::Meta, &[scan]).await?.pop().unwrap_or_default();
    let mut versions = Vec::with_capacity(rows.len());
    for (key, cell) in rows.into_iter().rev() {
        let version = key.get(prefix.len()..).and_then(|bytes| bytes.try_into().ok()).map(u32::from_be_bytes);
        let version = version.ok_or_else(|| corrupt("schema history", "its key has no version".to_owned()))?;
        let entry = decode::<Entry>(&cell.value, "schema history")?;
        versions.push(entry.into_version((&*transaction, database), version, versions.last())?);
    }
    versions.reverse();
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

pub(super) fn json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("catalogs have no maps with keys that JSON cannot have")
}
