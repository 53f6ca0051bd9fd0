//! The erasures that a backup records, for a restore of an older one. Reads no document, so it needs no master key.

use crate::archive::{Commits, Generation, intact};
use crate::recovery_point::{self, LATEST};
use crate::{DecodeError, Decoder, Decryption, Error, Location, Result};
use std::collections::{BTreeMap, BTreeSet};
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
    /// An entry of each database in the registry, also of a purged one.
    pub entries: BTreeMap<DatabaseId, DatabaseInfo>,
    /// The purged databases whose last erasures are unknown, because a log has a gap or damage before their purge.
    pub incomplete: BTreeSet<DatabaseId>,
    records: BTreeMap<ErasedRecord, Version>,
}

/// What a snapshot says besides its markers.
struct State {
    version: Version,
    /// Those whose markers it has: a purge deletes them.
    databases: BTreeSet<DatabaseId>,
}

impl Erasures {
    /// Adds those of a backup file, or of the newest state of a continuous backup.
    ///
    /// # Errors
    /// When the backup is unreadable. Those before the fault have been added.
    pub fn read(&mut self, path: impl Into<Location>, decryption: &dyn Decryption) -> Result<()> {
        self.read_since(path, None, decryption)
    }

    /// As [`Erasures::read`]. Also adds those of the databases that existed at `since`, and were purged later.
    ///
    /// # Errors
    /// As [`Erasures::read`].
    pub fn read_since(
        &mut self,
        path: impl Into<Location>,
        since: Option<Version>,
        decryption: &dyn Decryption,
    ) -> Result<()> {
        let path: &Location = &path.into();
        if !path.is_folder()? {
            self.through = self.read_snapshot(path, decryption)?.version;
            return Ok(());
        }
        let mut generations = recovery_point::generations(path)?;
        let located = recovery_point::locate(path, None);
        match &located {
            Ok(newest) => generations.retain(|generation| generation <= newest),
            Err(error) if error.is_of_store() => return Err(error.clone()),
            Err(_) => {}
        }
        let newest = located.as_ref().ok().or(generations.last()).expect("there is at least one");
        let later = match since {
            Some(since) => &generations[position_of(path, &generations, since)?..],
            None => &[],
        };
        match self.read_snapshot(&newest.snapshot_file(), decryption) {
            Ok(state) => {
                self.through = state.version;
                self.read_purged(later, &state, decryption)?;
            }
            Err(error) if error.is_of_store() => return Err(error),
            // The logs have the same erasures, unless there is a gap.
            Err(error) => {
                for generation in later {
                    intact(self.read_log(generation, decryption))?;
                }
                return Err(error);
            }
        }
        self.read_log(newest, decryption)?;
        // A tenant may have been replaced more than once, and only the logs have the replacements that were purged.
        let is_later = |info: &DatabaseInfo| since.is_some_and(|since| Version(info.created_at) > since);
        if self.entries.values().any(|info| info.is_replacement() && is_later(info)) {
            for generation in later.iter().filter(|generation| *generation != newest) {
                intact(self.read_log(generation, decryption))?;
            }
        }
        located.map(drop)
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

    /// Reads the logs in which databases of the first generation were purged. The last generation has the state `newest`.
    fn read_purged(&mut self, generations: &[Generation], newest: &State, decryption: &dyn Decryption) -> Result<()> {
        let [first, _, ..] = generations else { return Ok(()) };
        let state = intact(self.read_snapshot(&first.snapshot_file(), decryption))?;
        let mut databases = state.map(|state| state.databases).unwrap_or_default();
        for (log, next) in generations.iter().zip(&generations[1..]) {
            let state = intact(self.read_snapshot(&next.snapshot_file(), decryption))?;
            let is_purged = |id: &DatabaseId| !state.as_ref().unwrap_or(newest).databases.contains(id);
            let purged = Vec::from_iter(databases.iter().copied().filter(is_purged));
            // A database that was created and purged during the first log is in no snapshot.
            if log == first || !purged.is_empty() {
                let end = intact(self.read_log(log, decryption))?;
                let start = intact(recovery_point::open_log(next))?.map(|next| next.start.version);
                if end.zip(start).is_none_or(|(end, start)| end < start) {
                    self.incomplete.extend(&purged);
                }
            }
            let Some(state) = state else { continue };
            if log == first {
                databases = state.databases;
            } else {
                databases.retain(|id| state.databases.contains(id));
            }
            if databases.is_subset(&newest.databases) {
                break;
            }
        }
        Ok(())
    }

    /// Returns the version of the log's last commit.
    fn read_log(&mut self, generation: &Generation, decryption: &dyn Decryption) -> Result<Version> {
        let mut log = recovery_point::open_log(generation)?;
        for commit in Commits::new(&mut log, decryption, LATEST) {
            let commit = commit.map_err(|fault| Error::unusable(&generation.log(), &fault))?;
            self.through = self.through.max(commit.version());
            commit.visit_metadata(&mut |key, value| {
                if let Some(record) = record_to_erase(key, value) {
                    // The logs are not read in their order, and a record may be erased more than once.
                    let erased_at = self.records.entry(record).or_default();
                    *erased_at = commit.version().max(*erased_at);
                }
                self.entries.extend(DatabaseInfo::from_cell(key, value).map(|info| (info.id, info)));
            });
        }
        Ok(log.last_version())
    }

    /// Reads only the metadata, which comes first.
    fn read_snapshot(&mut self, file: &Location, decryption: &dyn Decryption) -> Result<State> {
        let path = file.path();
        let failed = |fault: DecodeError| Error::unusable(path, &fault);
        let (_, mut decoder) = Decoder::begin(file.peek(decryption)?).map_err(failed)?;
        let (mut chunks, mut at) = (Chunks::new(path), decoder.raw().len() as u64);
        let mut state = State { version: Version(0), databases: BTreeSet::new() };
        let mut origins = BTreeMap::new();
        let mut purging = BTreeSet::new();
        while let Some(chunk) = decoder.next_chunk().map_err(failed)? {
            match chunks.take(&chunk).map_err(|error| failed(DecodeError::Damaged { at, detail: error.to_string() }))? {
                Chunk::Begin { position, .. } => state.version = position.version,
                Chunk::Rows(rows) if rows.newest() == Some(Space::Meta) => {
                    for ((key, value), version) in rows.cells().zip(rows.versions()) {
                        if let Some(info) = DatabaseInfo::from_cell(key, value) {
                            if info.purging {
                                purging.insert(info.id);
                            } else {
                                state.databases.insert(info.id);
                            }
                            self.names.insert(info.id, info.name.clone());
                            self.entries.insert(info.id, info);
                        }
                        self.records.extend(record_to_erase(key, value).map(|record| (record, version)));
                        note_origin(&mut origins, key, value);
                    }
                }
                Chunk::Rows(_) | Chunk::End => break,
            }
            at += decoder.raw().len() as u64;
        }
        // A database whose purge has begun may have lost its markers, so it counts as missing.
        for (database, origin) in origins.into_iter().filter(|(database, _)| !purging.contains(database)) {
            self.origins.entry(database).or_insert(origin);
        }
        Ok(state)
    }
}

/// The record of a marker that a restore repeats; `None` for any other cell.
fn record_to_erase(key: &[u8], value: &[u8]) -> Option<ErasedRecord> {
    ErasedRecord::of_marker(key).filter(|_| value != ErasedRecord::INCIDENTAL)
}

/// Cells come in the order of their keys. The schemas of a copy do not begin with number 1.
fn note_origin(origins: &mut BTreeMap<DatabaseId, Version>, key: &[u8], value: &[u8]) {
    let id = key.strip_prefix(&[MetaKind::SchemaHistory as u8]).and_then(<[u8]>::first_chunk);
    let database = id.map(|id| DatabaseId(u32::from_be_bytes(*id)));
    if let Some(database) = database.filter(|database| !origins.contains_key(database)) {
        // Not the version of the cell, which is written again when it gives up its module.
        let entry: serde_json::Value = serde_json::from_slice(value).unwrap_or_default();
        origins.extend(entry["applied_micros"].as_u64().map(|time| (database, Version(time))));
    }
}

/// The index of the generation that has `moment`; if none has, of the last that begins before it, or else of the first.
fn position_of(dir: &Location, generations: &[Generation], moment: Version) -> Result<usize> {
    let located = intact(recovery_point::locate(dir, Some(moment)))?;
    if let Some(position) = generations.iter().position(|generation| Some(generation) == located.as_ref()) {
        return Ok(position);
    }
    for (position, generation) in generations.iter().enumerate().rev() {
        if intact(recovery_point::open_log(generation))?.is_some_and(|log| log.start.version <= moment) {
            return Ok(position);
        }
    }
    Ok(0)
}
