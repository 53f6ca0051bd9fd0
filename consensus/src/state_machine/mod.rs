//! The replicated state machine: applies committed entries to a store, and depends on nothing else.
//!
//! Its writes are a function of the log and the parts that the log names, so every replica's store goes through the same states.

pub(crate) mod command;
mod configuration;
pub(crate) mod idempotency;
mod member_table;
mod prepare_log;
mod prepared_writes;
mod recovery_commit;
#[cfg(test)]
mod tests;

pub(crate) use command::{EncodedCommit, Write, watermark};
pub(crate) use configuration::stored_configuration;
pub use idempotency::{CommitOutcome, IDEMPOTENCY_MINUTES, IdempotencyKey};
pub(crate) use member_table::{JoinId, MEMBER_PREFIX, MemberRecord, MemberTable, PriorJoin, member_key, member_scan};
pub(crate) use prepare_log::PrepareLog;
pub(crate) use prepared_writes::{Decision, PreparedTransaction, PreparedValue, PreparedWrites, part_shard};
pub(crate) use recovery_commit::recovery_commit;
pub use vivarium_storage::engine::FeatureLevel;

use crate::Result;
use crate::conflict_check::WriteSet;
use crate::raft::Payload;
use crate::shards::{Regions, ShardMap};
use crate::watch::WrittenKey;
use command::{Command, Commit};
use configuration::{CONFIGURATION_KEY, configuration_mutation};
use idempotency::Deduplication;
use std::path::PathBuf;
use std::sync::Arc;
use vivarium_storage::engine::{Apply, Position};
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::{Error, FieldMask, Mutation, Snapshot, Space, Store, Version};

/// Applies entries to a store.
pub(crate) struct StateMachine {
    store: Store,
    /// Where the parts of decisions are: this node's log, or in a forced recovery those of all survivors.
    parts: Vec<Arc<PrepareLog>>,
}

/// A committed entry.
pub(crate) struct Entry {
    pub index: u64,
    pub term: u64,
    /// For a configuration change, the resulting configuration.
    pub payload: Payload,
    /// A client on this node waits for the outcome.
    pub is_awaited: bool,
}

/// The result of applying a batch.
#[derive(Debug)]
pub(crate) struct AppliedBatch {
    /// The position of the last entry.
    pub position: Position,
    /// One item per entry, in order: the outcome if it is an awaited commit.
    pub outcomes: Vec<Option<CommitOutcome>>,
    /// The member table, the shard map or the Raft configuration was written.
    pub membership_changed: bool,
    /// The keys that the entries wrote, in order.
    pub written: Vec<WrittenKey>,
}

/// An entry that is decoded and deduplicated.
struct Decoded {
    position: Position,
    mutations: Vec<Mutation>,
    outcome: Option<CommitOutcome>,
}

impl Entry {
    /// An entry that no client waits for.
    pub fn without_waiter(index: u64, term: u64, payload: Payload) -> Entry {
        Entry { index, term, payload, is_awaited: false }
    }

    /// The keys that it is going to write; used only by a planted bug.
    pub fn written_keys(&self) -> Vec<WrittenKey> {
        let Payload::Command(bytes) = &self.payload else { return Vec::new() };
        let Ok(Command::Commit(commit)) = Command::decode(bytes) else { return Vec::new() };
        written_keys(commit.version, commit.mutations).collect()
    }
}

impl StateMachine {
    /// A state machine that resumes at the store's position.
    pub fn new(store: Store) -> StateMachine {
        StateMachine { store, parts: Vec::new() }
    }

    /// Lets it apply decisions whose parts are in `parts`.
    pub fn with_parts(mut self, parts: Arc<PrepareLog>) -> StateMachine {
        self.parts.push(parts);
        self
    }

    /// Applies entries in one store batch, without an fsync.
    ///
    /// # Errors
    /// Storage errors; `Corrupt` for a malformed command; `ShardsUnavailable` if a part is missing.
    ///
    /// # Panics
    /// If the entries do not follow the store's position without a gap, or their versions do not ascend.
    pub fn apply(&mut self, entries: Vec<Entry>) -> Result<AppliedBatch> {
        let snapshot = self.store.snapshot();
        let mut position = snapshot.position();
        let mut records = WriteSet::default();
        let mut prepared = Vec::with_capacity(entries.len());
        for entry in entries {
            let entry = self.prepare(entry, position, &snapshot, &mut records)?;
            position = entry.position;
            prepared.push(entry);
        }
        drop(snapshot);
        let applies: Vec<Apply<'_>> =
            prepared.iter().map(|entry| Apply { position: entry.position, mutations: &entry.mutations }).collect();
        if applies.len() > 1 {
            sometimes("entries are applied together");
        }
        let mut updates = self.store.apply_and_compare(&applies)?.into_iter().peekable();
        let membership_changed = prepared.iter().flat_map(|entry| &entry.mutations).any(changes_members);
        let mut written = Vec::with_capacity(prepared.iter().map(|entry| entry.mutations.len()).sum());
        let mut outcomes = Vec::with_capacity(prepared.len());
        for entry in prepared {
            written.extend(written_keys(entry.position.version, entry.mutations));
            outcomes.push(entry.outcome);
        }
        for write in written.iter_mut().filter(|write| write.space == Space::Document) {
            if let Some(update) = updates.next_if(|next| next.version == write.version && next.key == *write.key) {
                write.fields = update.fields;
            }
        }
        Ok(AppliedBatch { position, outcomes, membership_changed, written })
    }

    /// `records` holds the idempotency records that earlier entries of the batch changed, and the required level.
    fn prepare(
        &self,
        entry: Entry,
        previous: Position,
        snapshot: &Snapshot,
        records: &mut WriteSet,
    ) -> Result<Decoded> {
        let Entry { index, term, payload, is_awaited } = entry;
        assert!(index == previous.index + 1, "entry {index} follows {}", previous.index);
        let mut position = Position { index, term, version: previous.version };
        let (mutations, outcome) = match payload {
            // A planted bug: a leader change erases all idempotency records.
            Payload::Nothing if mutant("failover-forgets-idempotency-keys") => {
                (idempotency::forget_all(snapshot, records)?, None)
            }
            Payload::Nothing => (Vec::new(), None),
            Payload::Configuration(voters) => (vec![configuration_mutation(&voters)], None),
            Payload::Command(bytes) => match self.decode(index, &bytes, snapshot)? {
                Command::Decision(_) => unreachable!("it was completed to a commit"),
                Command::Watermark { oldest, .. } => {
                    self.store.set_watermark(oldest);
                    (Vec::new(), None)
                }
                // A planted bug: replayed commits are skipped.
                Command::Commit(commit)
                    if !is_awaited && has_documents(&commit) && mutant("log-tail-not-applied-on-open") =>
                {
                    (Vec::new(), None)
                }
                Command::Commit(mut commit) => {
                    // A planted bug: the store is assumed to contain replayed commits already.
                    if !is_awaited && mutant("replayed-commit-assumed-stored") {
                        commit.mutations.retain(|mutation| mutation.space == Space::Meta);
                    }
                    assert!(
                        commit.version > position.version
                            || mutant("commit-version-uses-wall-clock")
                            || mutant("versions-go-back-on-failover"),
                        "versions ascend with the log"
                    );
                    position.version = commit.version;
                    let (mutations, outcome) = commit_mutations(commit, snapshot, records)?;
                    idempotency::note_required_level(records, &mutations);
                    (mutations, Some(outcome))
                }
            },
        };
        Ok(Decoded { position, mutations, outcome: outcome.filter(|_| is_awaited) })
    }

    /// Decodes a command, and completes a decision with the values of the shards that the store applies.
    fn decode(&self, index: u64, bytes: &[u8], snapshot: &Snapshot) -> Result<Command> {
        let decision = match Command::decode(bytes).map_err(|detail| corrupt(index, detail))? {
            Command::Decision(decision) => decision,
            command => return Ok(command),
        };
        let needed = decision.shards() & (snapshot.holdings().held | snapshot.holdings().copying);
        let mut part = PreparedWrites::empty(decision.prepared);
        for parts in &self.parts {
            part.merge(&parts.find(decision.prepared, needed - part.shards)?);
        }
        if part.shards != needed && !mutant("decision-applied-without-writes") {
            return Err(crate::Error::ShardsUnavailable(needed - part.shards));
        }
        Ok(Command::Commit(decision.complete(&part)))
    }
}

/// The writes of a commit, including its idempotency record; none for a duplicate.
fn commit_mutations(
    commit: Commit,
    snapshot: &Snapshot,
    records: &mut WriteSet,
) -> Result<(Vec<Mutation>, CommitOutcome)> {
    let Commit { version, mut mutations, idempotency, .. } = commit;
    let Some((key, answer)) = idempotency else {
        idempotency::confirm_sweep(snapshot, records, &mut mutations, version)?;
        return Ok((mutations, CommitOutcome { version, answer: Vec::new() }));
    };
    let outcome = CommitOutcome { version, answer };
    match idempotency::deduplicate(snapshot, records, &key, outcome.clone())? {
        Deduplication::First(more) => {
            mutations.extend(more);
            Ok((mutations, outcome))
        }
        Deduplication::Duplicate(_) if mutant("repeated-mutation-applied-twice") => Ok((mutations, outcome)),
        Deduplication::Duplicate(first) => {
            sometimes("a repeated mutation is left out");
            Ok((Vec::new(), first))
        }
    }
}

fn written_keys(version: Version, mutations: Vec<Mutation>) -> impl Iterator<Item = WrittenKey> {
    let fields = FieldMask::ALL;
    mutations.into_iter().map(move |Mutation { space, key, .. }| WrittenKey { version, space, key, fields })
}

/// Restricts a planted bug to document writes: without its schema a database would not open at all.
fn has_documents(commit: &Commit) -> bool {
    commit.mutations.iter().any(|mutation| mutation.space == Space::Document)
}

fn changes_members(mutation: &Mutation) -> bool {
    let is_member_row = matches!(mutation.key.first(), Some(&(MEMBER_PREFIX | CONFIGURATION_KEY)));
    mutation.space == Space::Meta && (is_member_row || [ShardMap::KEY, Regions::KEY].contains(&&*mutation.key))
}

fn corrupt(index: u64, detail: String) -> crate::Error {
    Error::Corrupt { what: "log entry", path: PathBuf::from(format!("log entry {index}")), detail }.into()
}
