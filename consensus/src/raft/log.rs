//! The `Storage` implementation through which raft-rs reads the log. Writes go through [`super::Ready`].
//!
//! Invariant: the log has every entry of `first.0 + 1..=last.0`, including those not yet durable.

use super::entry;
use super::snapshot::SnapshotMeta;
use protobuf::Message as _;
use raft::eraftpb::{ConfState, Entry, EntryType, HardState, Snapshot};
use raft::{GetEntriesContext, RaftState, Storage, StorageError};
use vivarium_storage::wal::{Backlog, GroupId, RecoveredGroup};
use vivarium_storage::{Position, Store, Wal};

/// Bytes of a hard state: format, term, vote, commit.
const HARD_STATE_BYTES: usize = 25;
const HARD_STATE_FORMAT: u8 = 1;
/// Bytes of entries read at once when only their types are needed.
const HEADER_SCAN_BYTES_MAX: u64 = 1 << 20;

/// One group's entries in the node's log.
pub(super) struct RaftStorage {
    wal: Wal,
    group: GroupId,
    /// The last purged entry, as (index, term).
    pub first: (u64, u64),
    /// The last entry, as (index, term).
    pub last: (u64, u64),
    hard_state: HardState,
    /// False if the logged commit index had to be corrected on opening.
    is_written: bool,
    /// The configuration as of the last entry that the store had when it was opened.
    initial_voters: ConfState,
    /// The configuration now.
    voters: ConfState,
    /// True while committed entries are withheld from the applier.
    pub apply_paused: bool,
    store: Store,
}

impl RaftStorage {
    /// Builds the storage from the recovered log. Applied entries count as committed regardless of the hard state,
    /// since the commit index is written only with other records or on close.
    ///
    /// # Errors
    /// The hard state is malformed.
    pub fn new(
        wal: Wal,
        store: Store,
        group: GroupId,
        recovered: &RecoveredGroup,
        voters: ConfState,
    ) -> Result<RaftStorage, String> {
        let applied = store.position().index;
        let mut hard_state = match &recovered.hard_state {
            Some(bytes) => decode_hard_state(bytes)?,
            None => HardState::default(),
        };
        // An unsynced tail may have been lost in a crash, leaving the logged commit index beyond the last entry.
        let commit = hard_state.commit.max(applied).min(recovered.last.0);
        let is_written = commit == hard_state.commit;
        hard_state.commit = commit;
        let (first, last) = (recovered.first, recovered.last);
        let initial_voters = voters.clone();
        Ok(RaftStorage {
            wal,
            group,
            first,
            last,
            hard_state,
            is_written,
            initial_voters,
            voters,
            apply_paused: false,
            store,
        })
    }

    /// The initial hard state, if it differs from the logged one.
    pub fn unsaved(&self) -> Option<HardState> {
        (!self.is_written).then(|| self.hard_state.clone())
    }

    /// The configuration that applies while the store holds none.
    pub fn configuration(&self) -> Vec<u8> {
        self.initial_voters.write_to_bytes().expect("a configuration is encoded in memory")
    }

    /// Sets the current configuration.
    pub fn set_voters(&mut self, voters: ConfState) {
        self.voters = voters;
    }

    /// The fill level of the log's write queue.
    pub fn backlog(&self) -> Backlog {
        self.wal.backlog()
    }

    /// The entries of `low..high`, as many as `bytes_max` allows, at least one.
    fn read(&self, low: u64, high: u64, bytes_max: u64) -> Result<Vec<Entry>, vivarium_storage::Error> {
        let entries = self.wal.entries(self.group, low..high, bytes_max)?;
        Ok(entries.into_iter().map(|(index, term, payload)| entry::from_log(index, term, payload)).collect())
    }

    /// The entries of `low..high`, without command payloads.
    fn entry_headers(&self, low: u64, high: u64) -> Result<Vec<Entry>, vivarium_storage::Error> {
        let mut entry_headers: Vec<Entry> = Vec::new();
        let mut next = low;
        while next < high {
            let mut entries = self.read(next, high, HEADER_SCAN_BYTES_MAX)?;
            assert!(!entries.is_empty(), "the log has no entry {next}");
            next += entries.len() as u64;
            for entry in entries.iter_mut().filter(|entry| entry.entry_type == EntryType::EntryNormal) {
                drop(std::mem::take(&mut entry.data));
            }
            entry_headers.append(&mut entries);
        }
        Ok(entry_headers)
    }
}

impl Storage for RaftStorage {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(RaftState::new(self.hard_state.clone(), self.voters.clone()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        if low <= self.first.0 {
            return Err(StorageError::Compacted.into());
        }
        assert!(high <= self.last.0 + 1, "entries up to {high} were requested, but the last is {}", self.last.0);
        let entries = match max_size.into() {
            // In raft-rs 0.7.0, reads for replication are async-capable; the other bounded reads fetch entries to
            // apply.
            Some(_) if self.apply_paused && !context.can_async() => Ok(Vec::new()),
            Some(bytes_max) => self.read(low, high, bytes_max),
            // raft-rs 0.7.0 reads without a bound only to find configuration changes before an election.
            None => self.entry_headers(low, high),
        };
        entries.map_err(|error| StorageError::Other(Box::new(error)).into())
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        if index == self.first.0 {
            return Ok(self.first.1);
        }
        if index < self.first.0 {
            return Err(StorageError::Compacted.into());
        }
        self.wal.term(self.group, index).ok_or_else(|| StorageError::Unavailable.into())
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.first.0 + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.last.0)
    }

    /// Returns metadata only: the follower pulls the data and the matching configuration itself. Reads nothing from the
    /// store, which may be blocked on its disk.
    fn snapshot(&self, _request_index: u64, _to: u64) -> raft::Result<Snapshot> {
        let position = self.store.position();
        if position.index == 0 {
            return Err(StorageError::SnapshotTemporarilyUnavailable.into());
        }
        Ok(snapshot_at(position, self.voters.clone()))
    }
}

/// Converts snapshot metadata for raft-rs.
///
/// # Errors
/// The configuration is malformed.
pub(super) fn snapshot(meta: &SnapshotMeta) -> Result<Snapshot, String> {
    let voters = ConfState::parse_from_bytes(&meta.configuration).map_err(|error| error.to_string())?;
    Ok(snapshot_at(meta.position, voters))
}

fn snapshot_at(position: Position, voters: ConfState) -> Snapshot {
    let mut snapshot = Snapshot::default();
    let metadata = snapshot.mut_metadata();
    (metadata.index, metadata.term) = (position.index, position.term);
    metadata.set_conf_state(voters);
    snapshot
}

/// Encodes a hard state as specified in docs/internals/format.md.
pub(super) fn encode_hard_state(state: &HardState) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(HARD_STATE_BYTES);
    bytes.push(HARD_STATE_FORMAT);
    for number in [state.term, state.vote, state.commit] {
        bytes.extend_from_slice(&number.to_le_bytes());
    }
    bytes
}

/// Encodes a hard state advanced to at least `term` and `commit`. A vote from an earlier term is cleared.
///
/// # Errors
/// The hard state is malformed.
pub(crate) fn advance_hard_state(before: Option<&[u8]>, term: u64, commit: u64) -> Result<Vec<u8>, String> {
    let mut state = before.map_or(Ok(HardState::default()), decode_hard_state)?;
    if state.term < term {
        (state.term, state.vote) = (term, 0);
    }
    state.commit = state.commit.max(commit);
    Ok(encode_hard_state(&state))
}

/// The term of a hard state; 0 before the first.
///
/// # Errors
/// The bytes are malformed.
pub(crate) fn term_of(hard_state: Option<&[u8]>) -> Result<u64, String> {
    Ok(hard_state.map_or(Ok(HardState::default()), decode_hard_state)?.term)
}

/// The voters and learners of a configuration, in ascending order. A joint configuration includes both sides.
///
/// # Errors
/// The bytes are malformed.
pub(crate) fn members_of(configuration: &[u8]) -> Result<(Vec<u64>, Vec<u64>), String> {
    let state = ConfState::parse_from_bytes(configuration).map_err(|error| error.to_string())?;
    let ascending = |mut nodes: Vec<u64>| {
        nodes.sort_unstable();
        nodes.dedup();
        nodes
    };
    let voters = state.voters.iter().chain(&state.voters_outgoing).copied().collect();
    let learners = state.learners.iter().chain(&state.learners_next).copied().collect();
    Ok((ascending(voters), ascending(learners)))
}

/// Encodes a configuration with these voters and no learners.
pub(crate) fn configuration_of(voters: Vec<u64>) -> Vec<u8> {
    ConfState::from((voters, vec![])).write_to_bytes().expect("a configuration is encoded in memory")
}

fn decode_hard_state(bytes: &[u8]) -> Result<HardState, String> {
    if bytes.len() != HARD_STATE_BYTES || bytes[0] != HARD_STATE_FORMAT {
        return Err(format!("a hard state of {} bytes in format {:?}", bytes.len(), bytes.first()));
    }
    let number = |at: usize| u64::from_le_bytes(bytes[at..at + 8].try_into().expect("the length was checked"));
    Ok(HardState { term: number(1), vote: number(9), commit: number(17), ..HardState::default() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hard_state_encoding_is_stable() {
        let state = HardState { term: 3, vote: 1, commit: 0x0102, ..HardState::default() };
        let bytes = encode_hard_state(&state);
        assert_eq!(bytes, [1, 3, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 2, 1, 0, 0, 0, 0, 0, 0]);
        assert_eq!(decode_hard_state(&bytes), Ok(state));
        assert!(decode_hard_state(&bytes[1..]).is_err());
    }

    #[test]
    fn advancing_the_hard_state_keeps_a_vote_of_the_same_term() {
        let state = HardState { term: 3, vote: 1, commit: 9, ..HardState::default() };
        let advance_hard_state = |term, commit| {
            decode_hard_state(&advance_hard_state(Some(&encode_hard_state(&state)), term, commit).unwrap())
        };
        assert_eq!(advance_hard_state(3, 5), Ok(state.clone()));
        assert_eq!(advance_hard_state(2, 12), Ok(HardState { commit: 12, ..state.clone() }));
        assert_eq!(advance_hard_state(4, 12), Ok(HardState { term: 4, vote: 0, commit: 12, ..HardState::default() }));
        let new = super::advance_hard_state(None, 4, 12).unwrap();
        assert_eq!(decode_hard_state(&new), Ok(HardState { term: 4, commit: 12, ..HardState::default() }));
        assert!(super::advance_hard_state(Some(&[9]), 4, 12).is_err());
    }
}
