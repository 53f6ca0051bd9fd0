//! The folder of one surviving node, opened for a forced recovery.
//!
//! Invariant: opening changes no more than a start would, and discards no entry and no row.

use crate::options::NodeOptions;
use crate::raft;
use crate::recovery::{self, Recovery, SalvageAssessment};
use crate::state_machine::{PrepareLog, stored_configuration};
use crate::{Error, Result};
use bytes::Bytes;
use serde::Serialize;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use vivarium_storage::engine::{Position, Shard, ShardSet};
use vivarium_storage::wal::{GROUP, RecoveredGroup};
use vivarium_storage::{DataFolder, Epoch, Error as StorageError, Identity, Store, Wal};

/// The maximum bytes of entries per log read.
const READ_BYTES_MAX: u64 = 4 << 20;

/// What one folder contributes to a recovery.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SurvivorReport {
    /// The folder's node.
    pub node: u64,
    /// The last entry in its store.
    pub applied_index: u64,
    /// The last readable entry in its log.
    pub last_index: u64,
    /// The term of that entry.
    pub last_term: u64,
    /// The shards that are complete in its store.
    pub shards: Vec<u8>,
    /// Why its log is unusable, if it is.
    pub damage: Option<String>,
}

/// A locked folder with its store and log.
pub(super) struct Survivor {
    pub identity: Identity,
    pub store: Store,
    pub log: Log,
    /// Last, so that the lock outlasts the store and the log.
    pub folder: DataFolder,
}

pub(super) enum Log {
    Intact {
        wal: Wal,
        recovered: RecoveredGroup,
        parts: Arc<PrepareLog>,
    },
    /// Only the readable entries after the store's position are used.
    Damaged {
        reason: String,
        salvage: Box<SalvageAssessment>,
    },
}

impl Survivor {
    /// Opens the folder `dir` with the other settings of `options`.
    ///
    /// # Errors
    /// `Refused` if it holds no node; storage errors.
    pub fn open(dir: &Path, options: &NodeOptions) -> Result<Survivor> {
        // Opening it would create a data folder.
        if DataFolder::is_vacant(dir)? {
            let dir = dir.display();
            return Err(Error::Refused(format!(
                "the directory {dir} holds no node: it is empty (is a disk not mounted?)"
            )));
        }
        let folder = DataFolder::open(dir)?;
        let Some(identity) = folder.identity()? else {
            return Err(Error::Refused(format!("the directory {} holds no node", dir.display())));
        };
        if !folder.awaits_replacement()? {
            // A replacement that has already reset the folder cannot be cancelled.
            recovery::check_no_replacement(&folder)?;
        }
        let (store, log) = match recovery::open_log_and_store(&folder, options) {
            Ok(Recovery { store, wal, recovered }) => {
                let parts = Arc::new(PrepareLog::open(wal.clone())?);
                (store, Log::Intact { wal, recovered, parts })
            }
            Err(Error::Storage(error @ StorageError::Corrupt { .. })) => {
                let Some(salvage) = recovery::assess_salvage(&folder, options, identity.node)? else {
                    return Err(error.into());
                };
                // Omit the error's advice, which is to run this command.
                let reason = recovery::lost_log(&folder, options)?.unwrap_or_else(|| error.to_string());
                let store = Store::open(&folder.store(), options.store.clone())?;
                (store, Log::Damaged { reason, salvage: Box::new(salvage) })
            }
            Err(error) => return Err(error),
        };
        Ok(Survivor { identity, store, log, folder })
    }

    /// The epoch of its log and store. An interrupted recovery may have raised only that of its identity.
    ///
    /// # Errors
    /// Storage errors.
    pub fn epoch(&self) -> Result<Epoch> {
        let before = self.folder.epoch_before_recovery((self.last_index(), self.last_term()))?;
        Ok(before.unwrap_or(self.identity.epoch))
    }

    /// The last entry in its store, which is committed.
    pub fn position(&self) -> Position {
        self.store.position()
    }

    /// The shards that are complete in its store.
    pub fn held(&self) -> ShardSet {
        self.store.snapshot().holdings().held
    }

    /// The entry after which its log begins.
    pub fn first_index(&self) -> u64 {
        match &self.log {
            Log::Intact { recovered, .. } => recovered.first.0,
            Log::Damaged { salvage, .. } => salvage.position.index,
        }
    }

    /// The last entry of its log.
    pub fn last_index(&self) -> u64 {
        match &self.log {
            Log::Intact { recovered, .. } => recovered.last.0,
            Log::Damaged { salvage, .. } => salvage.last,
        }
    }

    /// The term of the last entry of its log.
    pub fn last_term(&self) -> u64 {
        match &self.log {
            Log::Intact { recovered, .. } => recovered.last.1,
            Log::Damaged { salvage, .. } => salvage.last_term(),
        }
    }

    /// The term of an entry, if its log or its store tells.
    pub fn term(&self, index: u64) -> Option<u64> {
        let position = self.position();
        match &self.log {
            _ if index == position.index => Some(position.term),
            Log::Intact { wal, .. } => wal.term(GROUP, index),
            // Entries beyond a gap may be readable, but do not continue its store.
            Log::Damaged { salvage, .. } => salvage.term(index).filter(|_| index <= salvage.last),
        }
    }

    /// The highest term that it has seen.
    ///
    /// # Errors
    /// `Corrupt`.
    pub fn term_max(&self) -> Result<u64> {
        let Log::Intact { recovered, .. } = &self.log else { return Ok(self.last_term()) };
        let term = raft::term_of(recovered.hard_state.as_deref()).map_err(|detail| self.corrupt(detail))?;
        Ok(term.max(self.last_term()))
    }

    /// The first entries of a range that its log has, as index, term and payload.
    ///
    /// # Errors
    /// Storage errors.
    pub fn entries(&self, range: Range<u64>) -> Result<Vec<(u64, u64, Bytes)>> {
        match &self.log {
            Log::Intact { wal, .. } => Ok(wal.entries(GROUP, range, READ_BYTES_MAX)?),
            Log::Damaged { salvage, .. } => salvage.entries(range, READ_BYTES_MAX),
        }
    }

    /// The values of two-phase commits that it has prepared.
    pub fn parts(&self) -> Option<&Arc<PrepareLog>> {
        match &self.log {
            Log::Intact { parts, .. } => Some(parts),
            Log::Damaged { .. } => None,
        }
    }

    /// The voters and the learners as of its store.
    ///
    /// # Errors
    /// Storage errors.
    pub fn configuration(&self) -> Result<(Vec<u64>, Vec<u64>)> {
        let stored = match &self.log {
            Log::Intact { recovered, .. } => {
                stored_configuration(&self.store.snapshot())?.or_else(|| recovered.checkpoint.clone())
            }
            Log::Damaged { salvage, .. } => Some(salvage.configuration.clone()),
        };
        match stored {
            Some(bytes) => raft::members_of(&bytes).map_err(|detail| self.corrupt(detail)),
            None => Ok((vec![recovery::FIRST_NODE], Vec::new())),
        }
    }

    pub fn report(&self) -> SurvivorReport {
        SurvivorReport {
            node: self.identity.node,
            applied_index: self.position().index,
            last_index: self.last_index(),
            last_term: self.last_term(),
            shards: self.held().iter().map(Shard::number).collect(),
            damage: match &self.log {
                Log::Intact { .. } => None,
                Log::Damaged { reason, .. } => Some(reason.clone()),
            },
        }
    }

    /// Its number and folder, for messages.
    pub fn name(&self) -> String {
        format!("node {} in {}", self.identity.node, self.folder.dir().display())
    }

    pub fn corrupt(&self, detail: String) -> Error {
        StorageError::Corrupt { what: "configuration", path: self.store.dir().into(), detail }.into()
    }
}
