//! The Raft events of a cluster across all restarts, checked against Raft's invariants.
//!
//! Election safety, log matching, leader completeness, state-machine safety; votes and acknowledged entries are durable.

use crate::check::Violation;
use crate::simfs::log_image::{HardState, Log};
use std::collections::{BTreeMap, BTreeSet};

type Checked = Result<(), Violation>;

/// What happened so far.
#[derive(Clone, Debug, Default)]
pub struct RaftHistory {
    /// The last hard state on each node's disk.
    hard_states: BTreeMap<u64, HardState>,
    /// The vote of each node in each term.
    votes: BTreeMap<(u64, u64), u64>,
    /// The leader of each term, and its commit index when it was elected.
    leaders: BTreeMap<u64, (u64, u64)>,
    /// Every entry that was ever in a log, by index and term: its predecessor's term, its hash, and the log's node.
    entries: BTreeMap<(u64, u64), Entry>,
    /// The entries that a leader counted as the last committed one, with their terms.
    committed: BTreeMap<u64, u64>,
    /// Term and hash of each applied entry, and the first node that applied it.
    applied: BTreeMap<u64, (u64, u64, u64)>,
    /// The version of the store after entries that carry one.
    versions: BTreeMap<u64, u64>,
}

#[derive(Clone, Copy, Debug)]
struct Entry {
    before: Option<u64>,
    hash: u64,
    node: u64,
    /// The log of another node has held it too.
    is_replicated: bool,
}

/// A leader's claim that an entry is committed.
#[derive(Clone, Copy, Debug)]
pub struct CommitClaim<'a> {
    /// The leader.
    pub node: u64,
    /// The term in which it leads.
    pub term: u64,
    /// The last entry that it counts as committed.
    pub index: u64,
    /// The term of that entry, if its log has it.
    pub entry_term: Option<u64>,
    /// The voters.
    pub voters: &'a [u64],
}

fn violation(class: &str, detail: String) -> Checked {
    Err(Violation::new("raft", class, detail))
}

impl RaftHistory {
    /// A node grants a vote while its disk holds `durable`.
    ///
    /// # Errors
    /// If it voted differently before, or the vote is not on its disk.
    pub fn on_vote(&mut self, node: u64, term: u64, candidate: u64, durable: HardState) -> Checked {
        let first = *self.votes.entry((node, term)).or_insert(candidate);
        if first != candidate {
            return violation("two-votes", format!("node {node} voted for {first} and for {candidate} in term {term}"));
        }
        if durable.term < term || (durable.term == term && durable.vote != candidate) {
            let detail =
                format!("node {node} gives {candidate} its vote in term {term}, and its disk says {durable:?}");
            return violation("vote-not-durable", detail);
        }
        Ok(())
    }

    /// A node acknowledges all entries up to `index` to a leader; `durable` is the log on its disk.
    ///
    /// # Errors
    /// If its disk lacks those entries.
    pub fn on_persisted(&self, node: u64, term: u64, index: u64, durable: &Log) -> Checked {
        // The acknowledgement went to a deposed leader; a newer one may have overwritten the entries.
        if durable.hard_state.term > term || index <= durable.last() {
            return Ok(());
        }
        let last = durable.last();
        violation(
            "append-not-durable",
            format!("node {node} says that it has entry {index}, and its disk ends at {last}"),
        )
    }

    /// Records the hard state on a node's disk, whichever machine or disk the node now has.
    ///
    /// # Errors
    /// If it forgot a term, or voted twice in one.
    pub fn on_hard_state(&mut self, node: u64, after: HardState) -> Checked {
        let before = self.hard_states.insert(node, after).unwrap_or(after);
        let forgot = after.term < before.term;
        let voted_twice = after.term == before.term && before.vote != 0 && after.vote != before.vote;
        if forgot || voted_twice {
            return violation("vow-broken", format!("the disk of node {node} said {before:?}, and now {after:?}"));
        }
        Ok(())
    }

    /// A node begins to lead, with this log.
    ///
    /// # Errors
    /// When another one led in its term, or its log lacks what is committed.
    pub fn on_leader(&mut self, node: u64, term: u64, committed: u64, term_of: &dyn Fn(u64) -> Option<u64>) -> Checked {
        let (leader, _) = *self.leaders.entry(term).or_insert((node, committed));
        if leader != node {
            return violation("two-leaders", format!("nodes {leader} and {node} both led in term {term}"));
        }
        // A late vote may still make a leader of an older term: it need not have what newer ones committed.
        let Some((index, expected)) = self.committed.iter().rev().find(|(_, of)| **of < term) else { return Ok(()) };
        let found = term_of(*index);
        // Purged entries were present; entries that it knows to be committed were compared when they were applied.
        let purged = found.is_none() && *index <= committed;
        if found == Some(*expected) || purged {
            return Ok(());
        }
        let detail = format!(
            "node {node} leads in term {term} without entry {index} of term {expected}, which is committed; it has {found:?}"
        );
        violation("leader-incomplete", detail)
    }

    /// An entry is written to a node's log, after one of term `before`.
    ///
    /// # Errors
    /// If an entry with the same index and term has different content or a different predecessor.
    pub fn on_append(&mut self, node: u64, before: Option<u64>, (index, term): (u64, u64), hash: u64) -> Checked {
        let known = self.entries.entry((index, term)).or_insert(Entry { before, hash, node, is_replicated: false });
        let differs = before.is_some() && known.before.is_some() && known.before != before;
        if known.hash != hash || differs {
            let first = known.node;
            let detail =
                format!("entry {index} of term {term} is not the same in the logs of nodes {first} and {node}");
            return violation("logs-differ", detail);
        }
        known.before = known.before.or(before);
        known.is_replicated |= known.node != node;
        Ok(())
    }

    /// A node starts with this term on its disk. A sole voter may have led in a later one that never became durable, and
    /// may lead in it again: its entries of that term are void, unless another node has held them.
    pub fn on_restart(&mut self, node: u64, term_on_disk: u64) {
        let has_led = |term: u64| self.leaders.get(&term).is_some_and(|(leader, _)| *leader == node);
        self.entries.retain(|(_, term), entry| {
            *term <= term_on_disk || entry.node != node || entry.is_replicated || !has_led(*term)
        });
    }

    /// A leader counts entries as committed. `holds` says whether a voter's disk has an entry of an index and a term.
    ///
    /// # Errors
    /// When no majority has them, or the last of them is of an earlier term.
    pub fn on_commit(&mut self, count: CommitClaim<'_>, holds: &dyn Fn(u64, u64, u64) -> bool) -> Checked {
        let CommitClaim { node, term, index, entry_term, voters } = count;
        let inherited = self.leaders.get(&term).is_none_or(|(_, committed)| index <= *committed);
        let Some(entry_term) = entry_term else { return Ok(()) };
        if let Some(known) = self.committed.get(&index) {
            let detail =
                format!("entry {index} of term {known} was committed, and node {node} has one of {entry_term}");
            return if *known == entry_term { Ok(()) } else { violation("committed-changed", detail) };
        }
        if inherited {
            return Ok(());
        }
        if entry_term != term {
            let detail = format!("node {node} leads in term {term} and counts entry {index} of term {entry_term}");
            return violation("counted-an-older-term", detail);
        }
        let holders: Vec<u64> = voters.iter().copied().filter(|voter| holds(*voter, index, entry_term)).collect();
        if holders.len() <= voters.len() / 2 {
            let detail = format!(
                "node {node} counts entry {index} of term {entry_term} as committed: of {voters:?} only the disks of {holders:?} have it"
            );
            return violation("no-majority", detail);
        }
        self.committed.insert(index, entry_term);
        Ok(())
    }

    /// A node switches configuration, from the voters `before` to the voters `after`.
    ///
    /// # Errors
    /// When the old and the new majority may be disjoint.
    pub fn on_reconfigure(&self, node: u64, before: &[u64], after: &[u64]) -> Checked {
        let majority = |voters: &[u64]| voters.len() / 2 + 1;
        let all: BTreeSet<u64> = before.iter().chain(after).copied().collect();
        if majority(before) + majority(after) > all.len() {
            return Ok(());
        }
        violation("quorums-apart", format!("node {node} goes from voters {before:?} to {after:?} in one step"))
    }

    /// A node passes an entry on to be applied.
    ///
    /// # Errors
    /// When another entry was applied at its index, or no log ever held it.
    pub fn on_apply(&mut self, node: u64, (index, term): (u64, u64), hash: u64) -> Checked {
        let (known_term, known_hash, first) = *self.applied.entry(index).or_insert((term, hash, node));
        if (known_term, known_hash) != (term, hash) {
            let detail = format!(
                "as entry {index} node {first} applied one of term {known_term}, and node {node} one of term {term}"
            );
            return violation("committed-changed", detail);
        }
        if let Some(counted) = self.committed.get(&index).filter(|counted| **counted != term) {
            let detail =
                format!("entry {index} of term {counted} was committed, node {node} applies one of term {term}");
            return violation("committed-changed", detail);
        }
        match self.entries.get(&(index, term)) {
            Some(entry) if entry.hash == hash => Ok(()),
            _ => violation(
                "never-written",
                format!("node {node} applies entry {index} of term {term}, which no log held"),
            ),
        }
    }

    /// Records the store's version after an applied entry.
    pub fn record_version(&mut self, index: u64, version: Option<u64>) {
        if let Some(version) = version {
            self.versions.insert(index, version);
        }
    }

    /// The newest version up to the last entry that was applied anywhere and is in this log too. Logs that have an entry in
    /// common have all before it in common.
    pub fn shared_version(&self, log: &Log) -> u64 {
        let shared =
            |(index, (term, ..)): &(&u64, &(u64, u64, u64))| log.holds(**index, *term) && **index <= log.last();
        let last = self.applied.iter().rev().find(shared).map_or(0, |(index, _)| *index);
        self.versions.range(..=last).next_back().map_or(0, |(_, version)| *version)
    }
}

#[cfg(test)]
#[path = "raft_history_test.rs"]
mod tests;
