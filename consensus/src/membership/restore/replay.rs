//! Replays the commits of a continuous backup on its snapshot.
//!
//! Commits keep their versions, so retained history matches the source. Log indexes are reassigned.

use crate::Result;
use crate::keyring::StoredKeyring;
use crate::raft::Payload;
use crate::state_machine::command::{Command, Commit};
use crate::state_machine::{EncodedCommit, Entry, StateMachine, Write};
use vivarium_storage::cipher::Fingerprint;
use vivarium_storage::engine::{ErasedRecord, Position};
use vivarium_storage::{Error as StorageError, Mutation, Result as StorageResult, Space, Store, Version};

/// Bytes of commits that are applied together.
const BATCH_BYTES: usize = 1 << 20;
/// Only a persisted store drops history, which would otherwise grow as large as the log.
const BATCHES_PER_PERSIST: u64 = 64;

/// A well-formed commit, in the encoding of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoggedCommit {
    version: Version,
    bytes: Vec<u8>,
}

impl LoggedCommit {
    /// Validates the result of [`LoggedCommit::bytes`].
    ///
    /// # Errors
    /// A description of what is malformed.
    pub fn parse(bytes: &[u8]) -> std::result::Result<LoggedCommit, String> {
        let is_internal =
            |write: &Mutation| write.key.first().is_none_or(|first| write.space == Space::Meta && *first == 0);
        match Command::decode(bytes)? {
            Command::Commit(commit) if !commit.mutations.iter().any(is_internal) => {
                Ok(LoggedCommit { version: commit.version, bytes: bytes.to_vec() })
            }
            _ => Err("a command is not a valid commit".to_owned()),
        }
    }

    pub(crate) fn encode(commit: &Commit) -> LoggedCommit {
        let writes = commit.mutations.iter();
        let writes: Vec<_> =
            writes.map(|write| Write { space: write.space, key: &write.key, value: write.value.as_deref() }).collect();
        let idempotency = commit.idempotency.as_ref().map(|(key, answer)| (key, answer.as_slice()));
        let bytes = EncodedCommit::commit(commit.snapshot, &writes, idempotency).finish(commit.version);
        LoggedCommit { version: commit.version, bytes }
    }

    /// The commit version.
    pub fn version(&self) -> Version {
        self.version
    }

    /// The master keys of the keyrings that it writes.
    pub fn master_keys(&self) -> Vec<Fingerprint> {
        let Ok(Command::Commit(commit)) = Command::decode(&self.bytes) else { return Vec::new() };
        let cells = commit.mutations.iter().filter(|write| write.space == Space::Meta);
        let keyrings = cells.filter_map(|write| StoredKeyring::from_cell(&write.key, write.value.as_deref()?).ok()?);
        keyrings.flat_map(|(_, keyring)| keyring.masters()).collect()
    }

    /// The records that it erases.
    pub fn erased(&self) -> Vec<ErasedRecord> {
        let mut records = Vec::new();
        self.visit_metadata(&mut |key, _| records.extend(ErasedRecord::of_marker(key)));
        records
    }

    /// Calls `visit` with the key and the value of each cell that it puts into the meta space.
    pub fn visit_metadata(&self, visit: &mut dyn FnMut(&[u8], &[u8])) {
        let Ok(Command::Commit(commit)) = Command::decode(&self.bytes) else { unreachable!("it is well-formed") };
        for write in commit.mutations.iter().filter(|write| write.space == Space::Meta) {
            if let Some(value) = write.value.as_deref() {
                visit(&write.key, value);
            }
        }
    }

    /// The encoding.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }
}

pub(super) fn replay(store: &Store, commits: impl Iterator<Item = StorageResult<LoggedCommit>>) -> Result<()> {
    let mut commits = commits.fuse();
    let mut machine = StateMachine::new(store.clone());
    let Position { mut index, term, mut version } = store.position();
    for batch in 1_u64.. {
        store.set_watermark(version);
        let (mut entries, mut bytes) = (Vec::new(), 0);
        while bytes < BATCH_BYTES
            && let Some(commit) = commits.next().transpose()?
        {
            if commit.version <= version {
                let detail = format!("commit {} follows commit {}", commit.version.0, version.0);
                return Err(StorageError::Corrupt { what: "backup", path: store.dir().into(), detail }.into());
            }
            (index, version, bytes) = (index + 1, commit.version, bytes + commit.bytes.len());
            entries.push(Entry::without_waiter(index, term, Payload::Command(commit.bytes.into())));
        }
        if entries.is_empty() {
            break;
        }
        machine.apply(entries)?;
        if batch.is_multiple_of(BATCHES_PER_PERSIST) {
            store.persist()?;
        }
    }
    Ok(())
}
