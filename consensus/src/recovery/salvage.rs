//! Salvages a node with a damaged log from its store: automatically for a sole voter that loses nothing, otherwise once
//! an operator accepts the loss.
//!
//! The new log is durable before it replaces the damaged one.

use super::FIRST_NODE;
use super::log_loss::peer_count;
use crate::options::NodeOptions;
use crate::state_machine::{MemberTable, command, recovery_commit, stored_configuration};
use crate::{Result, raft};
use bytes::Bytes;
use std::collections::BTreeSet;
use std::ops::Range;
use vivarium_storage::engine::Position;
use vivarium_storage::wal::{GROUP, Record, Salvage};
use vivarium_storage::{DataFolder, Error, Store, Wal};

/// Bytes of entries that are copied at once.
const COPIED_BYTES_MAX: u64 = 4 << 20;

/// The state that can be recovered from a store and the readable part of its log.
pub(crate) struct SalvageAssessment {
    /// The store's last entry.
    pub position: Position,
    /// The last recoverable entry, in the store or following it in the log.
    pub last: u64,
    /// An upper bound on the lost log entries; `None` if unknown.
    pub lost: Option<u64>,
    /// The voters and the other members, as of the store.
    pub voters: Vec<u64>,
    pub others: BTreeSet<u64>,
    /// The Raft configuration as of the store.
    pub configuration: Vec<u8>,
    /// The remaining entries include a configuration change.
    reconfigures: bool,
    log: Option<Salvage>,
}

impl SalvageAssessment {
    /// True if this node is the only voter.
    pub fn is_sole_voter(&self, node: u64) -> bool {
        self.voters == [node] && !self.reconfigures
    }

    /// The term of the last recoverable entry.
    pub fn last_term(&self) -> u64 {
        self.term(self.last).unwrap_or_default().max(self.position.term)
    }

    /// The term of a readable entry.
    pub fn term(&self, index: u64) -> Option<u64> {
        self.log.as_ref()?.term(index)
    }

    /// The first readable entries of a range after the store's position.
    ///
    /// # Errors
    /// Storage errors.
    pub fn entries(&self, range: Range<u64>, bytes_max: u64) -> Result<Vec<(u64, u64, Bytes)>> {
        let Some(log) = &self.log else { return Ok(Vec::new()) };
        Ok(log.entries(range, bytes_max)?)
    }

    /// Visits, in batches, the readable entries after the store's position.
    fn for_each_remaining(&self, mut take: impl FnMut(Vec<(u64, u64, Bytes)>) -> Result<()>) -> Result<()> {
        let mut next = self.position.index + 1;
        while next <= self.last {
            let entries = self.entries(next..self.last + 1, COPIED_BYTES_MAX)?;
            assert!(!entries.is_empty(), "all entries after a gap are readable");
            next += entries.len() as u64;
            take(entries)?;
        }
        Ok(())
    }
}

/// Determines what can be recovered from a folder with an unusable log. `None` if the store is unusable too.
///
/// # Errors
/// Storage errors, other than damage.
pub(crate) fn assess_salvage(
    folder: &DataFolder,
    options: &NodeOptions,
    node: u64,
) -> Result<Option<SalvageAssessment>> {
    let dir = folder.store();
    let store = match dir.exists().then(|| Store::open(&dir, options.store.clone())) {
        None | Some(Err(Error::Corrupt { .. })) => return Ok(None),
        Some(opened) => opened?,
    };
    let (snapshot, position) = (store.snapshot(), store.position());
    let log = if Wal::exists(&folder.log())? { Some(Wal::salvage(&folder.log(), GROUP)?) } else { None };
    let recovered = log.as_ref().map(Salvage::recovered).unwrap_or_default();
    let contradicts = log.as_ref().and_then(|log| log.term(position.index)).is_some_and(|term| term != position.term);
    if position.index == 0 || contradicts {
        return Ok(None);
    }
    let last = log.as_ref().map_or(position.index, |log| log.last_contiguous_after(position.index));
    let last_max = log.as_ref().and_then(|log| {
        // An undamaged log that ends before its store was truncated by an unknown amount.
        let is_cut = log.damage().is_empty() && recovered.last.0 < position.index;
        log.last_max().filter(|_| !is_cut)
    });
    let stored = stored_configuration(&snapshot)?.or(recovered.checkpoint);
    let configuration = stored.unwrap_or_else(|| raft::configuration_of(vec![FIRST_NODE]));
    let (voters, learners) = raft::members_of(&configuration).map_err(|detail| Error::Corrupt {
        what: "configuration",
        path: dir.clone(),
        detail,
    })?;
    let member_table = MemberTable::read(&snapshot)?;
    let named = member_table.present().map(|(node, _)| node).chain(voters.iter().chain(&learners).copied());
    let mut salvageable = SalvageAssessment {
        position,
        last,
        lost: last_max.map(|last_max| last_max.saturating_sub(last)),
        others: named.filter(|other| *other != node).collect(),
        voters,
        configuration,
        reconfigures: false,
        log,
    };
    let mut reconfigures = false;
    salvageable.for_each_remaining(|entries| {
        reconfigures |= entries.iter().any(|(_, _, payload)| raft::changes_configuration(payload));
        Ok(())
    })?;
    salvageable.reconfigures = reconfigures;
    Ok(Some(salvageable))
}

/// Salvages a sole voter if its store and the readable log contain every acknowledged commit.
///
/// # Errors
/// `damage` with advice; storage errors.
pub(super) fn salvage_if_lossless(folder: &DataFolder, options: &NodeOptions, node: u64, damage: Error) -> Result<()> {
    let salvageable = match assess_salvage(folder, options, node)? {
        Some(salvageable) if salvageable.is_sole_voter(node) => salvageable,
        None if peer_count(folder, node)? == 0 => {
            let advice = "Its store cannot be used either, or is empty: restore a backup to a new directory";
            return Err(with_advice(damage, advice).into());
        }
        // A cluster member is replaced instead.
        _ => return Err(damage.into()),
    };
    if salvageable.lost != Some(0) {
        return Err(with_advice(damage, &advice(folder)).into());
    }
    tracing::error!(%damage, "the log is corrupt; the store has every acknowledged commit, so the node continues with \
                              it");
    install_salvaged_log(folder, options, &salvageable)?;
    Ok(())
}

/// Appends advice to a corruption error.
fn with_advice(damage: Error, advice: &str) -> Error {
    let Error::Corrupt { what, path, detail } = damage else { return damage };
    Error::Corrupt { what, path, detail: format!("{detail}. {advice}") }
}

/// Advice to the operator for a store whose log is unusable.
pub(super) fn advice(folder: &DataFolder) -> String {
    let dir = folder.dir().display();
    format!(
        "`vivarium cluster recover --data {dir}` reports what its store has and what is lost, and with --force lets the node continue \
         with that"
    )
}

/// Replaces the damaged log with one that starts at the store's position.
///
/// # Errors
/// Storage errors.
pub(crate) fn install_salvaged_log(
    folder: &DataFolder,
    options: &NodeOptions,
    salvageable: &SalvageAssessment,
) -> Result<()> {
    let dir = folder.begin_log()?;
    let write = |records: Vec<Record>| -> Result<()> {
        let wal = Wal::open(&dir, options.wal.clone(), &options.runtime)?;
        // Closing flushes the queue, and `check` reports any failure.
        wal.append(GROUP, records, Box::new(drop));
        wal.close();
        Ok(wal.check()?)
    };
    let Position { index, term, version: mut kept } = salvageable.position;
    let log = salvageable.log.as_ref();
    let term_max = salvageable.last_term();
    let hard_state = log.and_then(|log| log.recovered().hard_state);
    let payload = raft::advance_hard_state(hard_state.as_deref(), term_max, index)
        .map_err(|detail| Error::Corrupt { what: "hard state", path: folder.log(), detail })?;
    let checkpoint = Record::Checkpoint { index, term, payload: salvageable.configuration.clone() };
    write(vec![checkpoint, Record::HardState { payload }])?;
    salvageable.for_each_remaining(|entries| {
        kept = entries.iter().filter_map(|(.., payload)| command::version(payload)).fold(kept, Ord::max);
        write(entries.into_iter().map(|(index, term, payload)| Record::Entry { term, index, payload }).collect())
    })?;
    // With other members, the forced recovery that follows records the loss.
    if salvageable.lost != Some(0) && salvageable.others.is_empty() && !salvageable.reconfigures {
        let (_, command) = recovery_commit(kept, Vec::new(), &options.runtime);
        write(vec![Record::Entry { term: term_max, index: salvageable.last + 1, payload: command.into() }])?;
    }
    Ok(folder.install_log()?)
}
