//! The erasures that a backup records, for a restore of an older one. Reads no document, so it needs no master key.

use crate::archive::Commits;
use crate::recovery_point::{self, LATEST};
use crate::{DecodeError, Decoder, Decryption, Error, Location, Result};
use std::collections::BTreeMap;
use vivarium_schema::GlobalId;
use vivarium_schema::database::DatabaseInfo;
use vivarium_storage::engine::{Chunk, Chunks, ErasedRecord};
use vivarium_storage::{DatabaseId, MetaKind, Space, Version};

/// The markers of a backup.
#[derive(Default)]
pub struct Erasures {
    /// The last commit that was read.
    pub through: Version,
    /// When each database's oldest schema was applied. Only databases with the same past have the same.
    pub origins: BTreeMap<DatabaseId, Version>,
    /// The names of the databases. `main` may be missing.
    pub names: BTreeMap<DatabaseId, String>,
    records: BTreeMap<ErasedRecord, Version>,
}

impl Erasures {
    /// Adds those of a backup file, or of the newest state of a continuous backup.
    ///
    /// # Errors
    /// When the backup is unreadable. Those before the fault have been added.
    pub fn read(&mut self, path: impl Into<Location>, decryption: &dyn Decryption) -> Result<()> {
        let path: &Location = &path.into();
        if !path.is_folder()? {
            return self.read_snapshot(path, decryption);
        }
        let (generation, located) = match recovery_point::locate(path, None) {
            Ok(generation) => (generation, Ok(())),
            Err(error) if error.is_of_store() => return Err(error),
            Err(error) => (recovery_point::generations(path)?.pop().expect("there is at least one"), Err(error)),
        };
        self.read_snapshot(&generation.snapshot_file(), decryption)?;
        for commit in Commits::new(&mut recovery_point::open_log(&generation)?, decryption, LATEST) {
            let commit = commit.map_err(|fault| Error::unusable(&generation.log(), &fault))?;
            self.through = commit.version();
            self.records.extend(commit.erased().into_iter().map(|record| (record, commit.version())));
        }
        located
    }

    /// The records of each database that were erased after `version`, ascending.
    pub fn after(&self, version: Version) -> BTreeMap<DatabaseId, Vec<GlobalId>> {
        let mut later = BTreeMap::<_, Vec<_>>::new();
        for (&ErasedRecord { database, collection, id }, _) in self.records.iter().filter(|(_, at)| **at > version) {
            later.entry(database).or_default().push(GlobalId { collection, document: id });
        }
        later
    }

    /// Whether a restore of this backup as of `version` replays an erasure, and so first writes the erased values.
    pub fn is_any_replayed(&self, path: impl Into<Location>, version: Version) -> bool {
        let path: &Location = &path.into();
        let Some(last) = self.records.values().filter(|at| **at <= version).max() else { return false };
        let log = || recovery_point::open_log(&recovery_point::locate(path, Some(version))?);
        path.is_folder().unwrap_or(true) && !log().is_ok_and(|log| *last <= log.start.version)
    }

    /// Cells come in the order of their keys. The schemas of a copy do not begin with number 1.
    fn note_origin(&mut self, key: &[u8], value: &[u8]) {
        let id = key.strip_prefix(&[MetaKind::SchemaHistory as u8]).and_then(<[u8]>::first_chunk);
        let database = id.map(|id| DatabaseId(u32::from_be_bytes(*id)));
        if let Some(database) = database.filter(|database| !self.origins.contains_key(database)) {
            // Not the version of the cell, which is written again when it gives up its module.
            let entry: serde_json::Value = serde_json::from_slice(value).unwrap_or_default();
            self.origins.extend(entry["applied_micros"].as_u64().map(|time| (database, Version(time))));
        }
    }

    /// Reads only the metadata, which comes first.
    fn read_snapshot(&mut self, file: &Location, decryption: &dyn Decryption) -> Result<()> {
        let path = file.path();
        let failed = |fault: DecodeError| Error::unusable(path, &fault);
        let (_, mut decoder) = Decoder::begin(file.open(decryption)?).map_err(failed)?;
        let (mut chunks, mut at) = (Chunks::new(path), decoder.raw().len() as u64);
        while let Some(chunk) = decoder.next_chunk().map_err(failed)? {
            match chunks.take(&chunk).map_err(|error| failed(DecodeError::Damaged { at, detail: error.to_string() }))? {
                Chunk::Begin { position, .. } => self.through = position.version,
                Chunk::Rows(rows) if rows.newest() == Some(Space::Meta) => {
                    for ((key, value), version) in rows.cells().zip(rows.versions()) {
                        self.names.extend(DatabaseInfo::from_cell(key, value).map(|info| (info.id, info.name)));
                        self.records.extend(ErasedRecord::of_marker(key).map(|record| (record, version)));
                        self.note_origin(key, value);
                    }
                }
                Chunk::Rows(_) | Chunk::End => break,
            }
            at += decoder.raw().len() as u64;
        }
        Ok(())
    }
}
