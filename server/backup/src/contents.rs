//! Summarizes a backup by reading all of it.

use crate::{DecodeError, Decoder, Decryption, Error, Header, Location};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::io::Read;
use std::path::Path;
use vivarium_consensus::StoredKeyring;
use vivarium_schema::auth::KeyInfo;
use vivarium_schema::catalog::DeltaLink;
use vivarium_schema::counted;
use vivarium_schema::database::{DatabaseInfo, MAIN, MAIN_NAME, paused_queue_of};
use vivarium_storage::engine::{Chunk, Chunks, Position, catalog_key};
use vivarium_storage::key::{DocumentKind, document_owner};
use vivarium_storage::{CollectionId, DatabaseId, MetaKind, Space, Version};

/// A backup's summary. Counts come from the data, not from the header.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Contents {
    /// Creation time, by the server's clock.
    pub made: String,
    /// The release that made it.
    pub release: String,
    /// The source cluster.
    pub cluster: String,
    /// The snapshot version: later commits are not included.
    #[serde(serialize_with = "as_text")]
    pub version: Version,
    /// The database's name, in a backup of a single database.
    pub database: Option<String>,
    /// That database's id.
    #[serde(skip)]
    pub database_id: Option<u32>,
    /// The snapshot's position in the source's log.
    #[serde(skip)]
    pub position: Position,
    /// The API keys that a restore brings back.
    pub keys: Vec<KeySummary>,
    /// The fingerprints of the master keys that its encrypted data needs.
    pub master_keys: BTreeSet<String>,
    /// The databases whose schema has a module, and whose jobs were not paused. A restore pauses them.
    #[serde(skip)]
    pub with_functions: Vec<String>,
    /// The databases that have a collection with `@ttl`. A restore holds their expired records.
    #[serde(skip)]
    pub with_ttl: Vec<String>,
    /// Record counts, sorted by database and collection name.
    pub collections: Vec<CollectionCount>,
    /// All records.
    pub records: u64,
    /// Bytes of the backup.
    pub bytes: u64,
}

/// The record count of one collection.
#[derive(Debug, Serialize)]
pub struct CollectionCount {
    /// Its database.
    pub database: String,
    /// Its type name.
    pub name: String,
    /// How many records it has.
    pub records: u64,
}

/// An API key in a backup.
#[derive(Debug, Serialize)]
pub struct KeySummary {
    /// Its name.
    pub name: String,
    /// Its database; `None` for a cluster key.
    pub database: Option<String>,
    /// Its roles.
    pub roles: Vec<String>,
    /// Whether this is the old token of a rotated key, which is valid until its grace period ends.
    pub rotated: bool,
}

/// Builds a summary from a stream of chunks.
pub struct ContentsBuilder {
    head: Header,
    chunks: Chunks,
    catalogs: BTreeMap<DatabaseId, CatalogNames>,
    /// The served catalogs that are deltas, until the archived ones that they follow have come.
    deltas: BTreeMap<DatabaseId, (DeltaLink, DeltaNames)>,
    databases: BTreeMap<DatabaseId, DatabaseInfo>,
    /// The databases whose queues are paused.
    paused: BTreeSet<DatabaseId>,
    keys: Vec<KeyInfo>,
    master_keys: BTreeSet<String>,
    records: BTreeMap<(DatabaseId, CollectionId), u64>,
    bytes: u64,
}

/// The subset of a catalog that every release writes the same way.
#[derive(Default, Deserialize)]
struct CatalogNames {
    collections: Vec<NamedCollection>,
    /// Present only with a module.
    logic: Option<IgnoredAny>,
}

/// The same subset of a catalog's delta.
#[derive(Deserialize)]
struct DeltaNames {
    removed: Vec<CollectionId>,
    catalog: CatalogNames,
}

#[derive(Deserialize)]
struct NamedCollection {
    id: CollectionId,
    name: String,
    ttl: Option<IgnoredAny>,
}

impl CatalogNames {
    fn apply(&mut self, DeltaNames { removed, catalog }: DeltaNames) {
        let is_replaced = |id: CollectionId| catalog.collections.iter().any(|changed| changed.id == id);
        self.collections.retain(|each| !removed.contains(&each.id) && !is_replaced(each.id));
        self.collections.extend(catalog.collections);
        // A delta keeps the module.
        self.logic = self.logic.or(catalog.logic);
    }
}

impl Contents {
    /// Reads and verifies a whole backup, and passes its raw bytes to `take`.
    ///
    /// # Errors
    /// Those of `take`, and a fault of the input as `failure` words it.
    pub fn read(
        from: impl Read,
        mut take: impl FnMut(&[u8]) -> Result<(), Error>,
        failure: impl Fn(DecodeError) -> Error,
    ) -> Result<Contents, Error> {
        let (head, mut decoder) = Decoder::begin(from).map_err(&failure)?;
        let mut reading = Contents::begin(head, decoder.raw().len());
        take(decoder.raw())?;
        while let Some(chunk) = decoder.next_chunk().map_err(&failure)? {
            reading.take(&chunk, decoder.raw().len()).map_err(&failure)?;
            take(decoder.raw())?;
        }
        reading.end().map_err(&failure)
    }
    /// Reads and verifies a backup file.
    ///
    /// # Errors
    /// When it is not an intact backup.
    pub fn of_file(path: impl Into<Location>, decryption: &dyn Decryption) -> Result<Contents, Error> {
        let file: Location = path.into();
        Contents::read(file.open(decryption)?, |_| Ok(()), |fault| Error::unusable(file.path(), &fault))
    }
    /// Starts a summary from a backup's header and the header's length.
    pub fn begin(head: Header, bytes: usize) -> ContentsBuilder {
        let chunks = Chunks::new(Path::new(""));
        ContentsBuilder {
            head,
            chunks,
            catalogs: BTreeMap::new(),
            deltas: BTreeMap::new(),
            databases: BTreeMap::new(),
            paused: BTreeSet::new(),
            keys: Vec::new(),
            master_keys: BTreeSet::new(),
            records: BTreeMap::new(),
            bytes: bytes as u64,
        }
    }
    /// A line for each collection.
    pub fn table(&self) -> String {
        let label = |each: &CollectionCount| match each.database.as_str() {
            MAIN_NAME => each.name.clone(),
            database => format!("{database}/{}", each.name),
        };
        let width = self.collections.iter().map(|each| label(each).len()).max().unwrap_or_default();
        let mut table = String::new();
        for collection in &self.collections {
            let (name, records) = (label(collection), collection.records);
            writeln!(table, "{name:<width$}  {records:>12}").expect("a string takes everything");
        }
        table
    }
    /// The record count and snapshot time, as a sentence fragment.
    pub fn summary(&self) -> String {
        let (records, of) = (counted(self.records, "record"), counted(self.collections.len(), "collection"));
        let scope = self.database.as_ref().map(|name| format!(" in the database {name}")).unwrap_or_default();
        match self.version {
            Version(0) => "Nothing: the database is new".to_owned(),
            version => format!("{records} of {of}{scope}, as of {}", time(version)),
        }
    }
}

impl ContentsBuilder {
    /// Adds the next chunk; `bytes` is its size in the file.
    ///
    /// # Errors
    /// When the chunk is corrupt or out of order.
    pub fn take(&mut self, chunk: &[u8], bytes: usize) -> Result<(), DecodeError> {
        let at = self.bytes;
        let damaged = |error: &dyn std::fmt::Display| DecodeError::Damaged { at, detail: error.to_string() };
        if let Chunk::Rows(rows) = self.chunks.take(chunk).map_err(|error| damaged(&error))? {
            match rows.newest() {
                Some(Space::Document) => {
                    for (key, _) in rows.cells() {
                        if let Some(owner) = document_owner(key).filter(|owner| owner.kind == DocumentKind::Record) {
                            *self.records.entry((owner.database, owner.collection)).or_default() += 1;
                        }
                    }
                }
                Some(Space::Meta) => {
                    // Version markers share the key range of catalogs, and have no value.
                    for (key, value) in rows.cells().filter(|(_, value)| !value.is_empty()) {
                        self.take_catalog(key, value).map_err(|error| damaged(&error))?;
                        self.databases.extend(DatabaseInfo::from_cell(key, value).map(|info| (info.id, info)));
                        self.paused.extend(paused_queue_of(key, value));
                        self.keys.extend(KeyInfo::from_cell(key, value));
                        if let Some((_, keyring)) =
                            StoredKeyring::from_cell(key, value).map_err(|error| damaged(&error))?
                        {
                            self.master_keys.extend(keyring.masters().iter().map(ToString::to_string));
                        }
                    }
                }
                _ => {}
            }
        }
        self.bytes += bytes as u64;
        Ok(())
    }
    /// Finishes the summary.
    ///
    /// # Errors
    /// When chunks are missing.
    pub fn end(&self) -> Result<Contents, DecodeError> {
        let Some(position) = self.chunks.position().filter(|_| self.chunks.is_complete()) else {
            return Err(DecodeError::Truncated { bytes: self.bytes });
        };
        if let Some(database) = self.deltas.keys().next() {
            let detail = format!("the catalog of {} is incomplete", self.database_name(*database));
            return Err(DecodeError::Damaged { at: self.bytes, detail });
        }
        let mut collections = Vec::new();
        for (database, catalog) in &self.catalogs {
            collections.extend(catalog.collections.iter().map(|collection| CollectionCount {
                database: self.database_name(*database),
                name: collection.name.clone(),
                records: self.records.get(&(*database, collection.id)).copied().unwrap_or_default(),
            }));
        }
        collections.sort_by(|one, other| (&one.database, &one.name).cmp(&(&other.database, &other.name)));
        let summary = |key: &KeyInfo| KeySummary {
            name: key.name.clone(),
            database: key.database.map(|id| self.database_name(id)),
            rotated: key.rotated,
            roles: key.roles.iter().cloned().collect(),
        };
        let mut keys: Vec<KeySummary> = self.keys.iter().map(summary).collect();
        keys.sort_by(|one, other| (&one.database, &one.name).cmp(&(&other.database, &other.name)));
        let database_id = self.head.get("database").parse().ok();
        let is_live = |id: &DatabaseId| self.databases.get(id).is_none_or(|info| info.dropped_at.is_none());
        let with_functions = self
            .catalogs
            .iter()
            .filter(|(id, catalog)| catalog.logic.is_some() && is_live(id) && !self.paused.contains(id));
        let has_ttl = |catalog: &CatalogNames| catalog.collections.iter().any(|each| each.ttl.is_some());
        let with_ttl = self.catalogs.iter().filter(|(id, catalog)| has_ttl(catalog) && is_live(id));
        Ok(Contents {
            with_ttl: with_ttl.map(|(id, _)| self.database_name(*id)).collect(),
            with_functions: with_functions.map(|(id, _)| self.database_name(*id)).collect(),
            database_id,
            position,
            database: database_id.map(|id| self.database_name(DatabaseId(id))),
            keys,
            master_keys: self.master_keys.clone(),
            made: self.head.get("made").to_owned(),
            release: self.head.get("release").to_owned(),
            cluster: self.head.get("cluster").to_owned(),
            version: position.version,
            records: collections.iter().map(|collection| collection.records).sum(),
            collections,
            bytes: self.bytes,
        })
    }

    /// Notes a cell if it is a served catalog, or one that a served delta follows. They come in the order of their keys.
    fn take_catalog(&mut self, key: &[u8], value: &[u8]) -> serde_json::Result<()> {
        let Some(database) = number(key, 1).map(DatabaseId) else { return Ok(()) };
        if *catalog_key(database) == *key {
            if let Some(link) = DeltaLink::of(value) {
                self.deltas.insert(database, (link, serde_json::from_slice(value)?));
            } else {
                self.catalogs.insert(database, serde_json::from_slice(value)?);
            }
        } else if MetaKind::of(key) == Some(MetaKind::CatalogHistory)
            && let Some(link) = self.deltas.get(&database).map(|(link, _)| *link)
            && let Some(from) = key.last_chunk().map(|bytes| Version(u64::from_be_bytes(*bytes)))
            && (link.base..=link.after).contains(&from)
        {
            let names = self.catalogs.entry(database).or_default();
            if from == link.base {
                *names = serde_json::from_slice(value)?;
            } else {
                names.apply(serde_json::from_slice(value)?);
            }
            if from == link.after
                && let Some((_, served)) = self.deltas.remove(&database)
            {
                names.apply(served);
            }
        }
        Ok(())
    }

    fn database_name(&self, id: DatabaseId) -> String {
        match self.databases.get(&id) {
            Some(info) if info.dropped_at.is_some() => format!("{} (dropped)", info.name),
            Some(info) if !info.is_whole() => format!("{} (unfinished copy)", info.name),
            Some(info) => info.name.clone(),
            None if id == MAIN => MAIN_NAME.to_owned(),
            None => format!("#{}", id.0),
        }
    }
}

/// Versions are strings in JSON, because some parsers lose digits of large numbers.
fn as_text<S: serde::Serializer>(version: &Version, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(&version.0)
}

/// The database and collection that a document's key begins with.
fn number(key: &[u8], at: usize) -> Option<u32> {
    Some(u32::from_be_bytes(*key.get(at..)?.first_chunk()?))
}

/// Formats a version as a timestamp.
fn time(version: Version) -> String {
    let micros = i64::try_from(version.0).unwrap_or(i64::MAX);
    let time = jiff::Timestamp::from_microsecond(micros).unwrap_or(jiff::Timestamp::MAX);
    time.strftime("%Y-%m-%d %H:%M:%S UTC").to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// A chunk with a valid checksum over an arbitrary body.
    fn chunk(previous: u32, number: u32, kind: u8, body: &[u8]) -> (u32, Vec<u8>) {
        let bytes = (13 + body.len() as u32).to_le_bytes();
        let rest = [&number.to_le_bytes()[..], &[kind], body].concat();
        let checksum = crc32c::crc32c_append(crc32c::crc32c_append(previous, &bytes), &rest);
        (checksum, [&bytes[..], &checksum.to_le_bytes(), &rest].concat())
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 256, failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn arbitrary_chunks_never_panic(
            kinds in prop::collection::vec((1u8..5, 0u8..8, prop::collection::vec(0u8..12, 0..60)), 1..6),
        ) {
            let mut reading = Contents::begin(Header::default(), 0);
            let begin = [&[1, 0, 0, 0][..], &[0; 32]].concat();
            let (mut previous, first) = chunk(0, 0, 1, &begin);
            reading.take(&first, first.len()).unwrap();
            for (nth, (kind, table, rows)) in kinds.into_iter().enumerate() {
                let (next, bytes) = chunk(previous, nth as u32 + 1, kind, &[&[table][..], &rows].concat());
                if reading.take(&bytes, bytes.len()).is_ok() {
                    previous = next;
                }
            }
            prop_assert!(reading.end().is_err(), "its end was never there");
        }
    }
}
