//! A node whose log is damaged goes on with its store: by itself when it decides alone and nothing is missing, otherwise when an
//! operator takes the loss.
//!
//! What is left of the log is durable in a new one before that takes its place.

use super::FIRST_NODE;
use super::log_loss::peer_count;
use crate::options::NodeOptions;
use crate::state_machine::{MemberTable, stored_configuration};
use crate::{Result, raft};
use std::collections::BTreeSet;
use vivarium_storage::engine::Position;
use vivarium_storage::runtime::sometimes;
use vivarium_storage::wal::{GROUP, Record, Salvage};
use vivarium_storage::{DataFolder, Error, Store, Wal};

/// Bytes of entries that are copied at once.
const COPIED_BYTES_MAX: u64 = 4 << 20;

/// What a store and the rest of its log hold between them.
pub(crate) struct Salvageable {
    /// The store's last entry.
    pub position: Position,
    /// The last entry that is left: in the store, or in the log behind it.
    pub last: u64,
    /// Entries that the log may have had and that are lost; `None` when that cannot be told.
    pub lost: Option<u64>,
    /// Who votes, and who else belongs to the cluster, as of the store.
    pub voters: Vec<u64>,
    pub others: BTreeSet<u64>,
    configuration: Vec<u8>,
    /// The voters may be others by now.
    reconfigures: bool,
    log: Option<Salvage>,
}

impl Salvageable {
    /// True when the node needs no other to decide.
    pub fn is_sole_voter(&self, node: u64) -> bool {
        self.voters == [node] && !self.reconfigures
    }

    /// Hands over the entries behind the store that are left in the log, some at once.
    fn for_each_remaining(&self, mut take: impl FnMut(Vec<(u64, u64, Vec<u8>)>) -> Result<()>) -> Result<()> {
        let Some(log) = &self.log else { return Ok(()) };
        let mut next = self.position.index + 1;
        while next <= self.last {
            let entries = log.entries(next..self.last + 1, COPIED_BYTES_MAX)?;
            assert!(!entries.is_empty(), "all entries behind a gap are left");
            next += entries.len() as u64;
            take(entries)?;
        }
        Ok(())
    }
}

/// Finds out what is left in a folder whose log cannot be used. `None` when its store cannot be used either.
///
/// # Errors
/// Those of storage, other than damage.
pub(crate) fn assess_salvage(folder: &DataFolder, options: &NodeOptions, node: u64) -> Result<Option<Salvageable>> {
    let dir = folder.store();
    let store = match dir.exists().then(|| Store::open(&dir, options.store.clone())) {
        None | Some(Err(Error::Corrupt { .. })) => return Ok(None),
        Some(opened) => opened?,
    };
    let (snapshot, position) = (store.snapshot(), store.position());
    let log = if Wal::is_there(&folder.log())? { Some(Wal::salvage(&folder.log(), GROUP)?) } else { None };
    let recovered = log.as_ref().map(Salvage::recovered).unwrap_or_default();
    let contradicts = log.as_ref().and_then(|log| log.term(position.index)).is_some_and(|term| term != position.term);
    if position.index == 0 || contradicts {
        return Ok(None);
    }
    let last = log.as_ref().map_or(position.index, |log| log.last_behind(position.index));
    let last_max = log.as_ref().and_then(|log| {
        // A log that is whole and ends before its store lost its end, and how much that was it does not say.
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
    let mut salvageable = Salvageable {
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

/// Lets a node that decides alone go on when its store and the rest of its log have all that it ever acknowledged.
///
/// # Errors
/// The damage, with what can be done about it; those of storage.
pub(super) fn salvage_if_lossless(folder: &DataFolder, options: &NodeOptions, node: u64, damage: Error) -> Result<()> {
    let salvageable = match assess_salvage(folder, options, node)? {
        Some(salvageable) if salvageable.is_sole_voter(node) => salvageable,
        None if peer_count(folder, node)? == 0 => {
            let advice = "Its store cannot be used either, or has nothing: restore a backup to a new folder";
            return Err(with_advice(damage, advice).into());
        }
        // Its cluster helps.
        _ => return Err(damage.into()),
    };
    if salvageable.lost != Some(0) {
        return Err(with_advice(damage, &advice(folder)).into());
    }
    tracing::error!(%damage, "the log is damaged; the store has all that was acknowledged, and the node goes on with it");
    install_salvaged_log(folder, options, &salvageable)?;
    sometimes("a node that decides alone goes on with its store");
    Ok(())
}

/// The same damage, with what can be done about it.
fn with_advice(damage: Error, advice: &str) -> Error {
    let Error::Corrupt { what, path, detail } = damage else { return damage };
    Error::Corrupt { what, path, detail: format!("{detail}. {advice}") }
}

/// How to learn what a store has whose log cannot be used.
pub(super) fn advice(folder: &DataFolder) -> String {
    let dir = folder.dir().display();
    format!(
        "`vivarium cluster recover --data {dir}` says what its store has and what is lost, and with --force lets the node go on \
         with that"
    )
}

/// Puts a log in the place of the damaged one that goes on where the store ends.
///
/// # Errors
/// Those of storage.
pub(crate) fn install_salvaged_log(
    folder: &DataFolder,
    options: &NodeOptions,
    salvageable: &Salvageable,
) -> Result<()> {
    let dir = folder.begin_log()?;
    let write = |records: Vec<Record>| -> Result<()> {
        let wal = Wal::open(&dir, options.wal.clone(), &options.runtime)?;
        // Closing writes what waits, and the log then says whether that failed.
        wal.append(GROUP, records, Box::new(drop));
        wal.close();
        Ok(wal.check()?)
    };
    let Position { index, term, .. } = salvageable.position;
    let log = salvageable.log.as_ref();
    let term_max = log.and_then(|log| log.term(salvageable.last)).unwrap_or(term).max(term);
    let hard_state = log.and_then(|log| log.recovered().hard_state);
    let payload = raft::advance_hard_state(hard_state.as_deref(), term_max, index)
        .map_err(|detail| Error::Corrupt { what: "hard state", path: folder.log(), detail })?;
    let checkpoint = Record::Checkpoint { index, term, payload: salvageable.configuration.clone() };
    write(vec![checkpoint, Record::HardState { payload }])?;
    salvageable.for_each_remaining(|entries| {
        write(entries.into_iter().map(|(index, term, payload)| Record::Entry { term, index, payload }).collect())
    })?;
    Ok(folder.install_log()?)
}
