//! The row locks that a leader has granted, and who waits for them.
//!
//! Invariant: a row has one holder, or holders that all share it. A waiter waits only for holders, and no waiters form a
//! cycle. Locks only order transactions: every commit is validated as if there were none.

use crate::LockFailure;
use serde::{Deserialize, Serialize};
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use tokio::sync::oneshot;
use vivarium_storage::key::DOCUMENT_KEY_BYTES;
use vivarium_storage::runtime::{Instant, mutant, now, sometimes};
use vivarium_storage::{Key, Space};

/// The rows that one transaction can lock.
pub const LOCKED_ROWS_MAX: usize = 1 << 16;
/// The locked rows of a cluster, about 64 MB. Beyond it only small holders get more, so that large ones stop no others.
const ROWS_MAX: usize = 1 << 18;
const SMALL_HOLDER_ROWS_MAX: usize = 100;
/// How long the locks of a node that has crashed or is cut off stay taken.
const LEASE: Duration = Duration::from_secs(10);
/// How long a holder that has not asked for its locks may keep others waiting while it does nothing.
const IDLE_TIME_MAX: Duration = Duration::from_secs(5);

/// Why a row is locked. All but `Shared` exclude every other holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum LockMode {
    /// A commit has met a lock, and keeps its place for a retry. It yields the place rather than cause a deadlock.
    Commit,
    /// A transaction is about to write the row. If it stays idle, a waiter takes the row and the transaction fails.
    Write,
    /// The client has asked that nobody writes the row.
    Shared,
    /// The client has asked that nobody writes or locks the row.
    Exclusive,
}

/// Identifies a holder in its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct HolderId {
    pub node: u64,
    /// Random, so that it is not used again after a restart.
    pub number: u64,
}

/// One stay of a holder in a table. A holder that was removed and comes back has another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Tenure {
    pub term: u64,
    number: u64,
}

/// Who makes a request or a commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LockClaim {
    pub holder: HolderId,
    /// If present, the holder relies on the locks of this tenure, and fails without them.
    pub tenure: Option<Tenure>,
}

/// The row locks of a leader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RowLockCounts {
    /// The rows that are locked.
    pub rows: usize,
    /// The transactions that wait for one.
    pub waiters: usize,
}

/// The locks of one term.
pub(super) struct LockTable {
    /// The leader's own holders need no lease: they leave when they are dropped.
    leader: u64,
    last_tenure: Tenure,
    rows: BTreeMap<Key, Row>,
    holders: BTreeMap<HolderId, Holder>,
}

#[derive(Default)]
struct Row {
    holders: Vec<HolderId>,
    is_exclusive: bool,
    waiting: VecDeque<(HolderId, LockMode)>,
}

struct Holder {
    tenure: Tenure,
    /// Of its latest request. The network may deliver earlier ones after it.
    sequence: u64,
    /// The strongest that it has asked for.
    mode: LockMode,
    /// In the order of their sequence numbers.
    grants: Vec<Grant>,
    wait: Option<Wait>,
    heard_at: Instant,
    active_at: Instant,
}

struct Grant {
    row: Key,
    sequence: u64,
    /// It shared the row before.
    is_upgrade: bool,
}

struct Wait {
    row: Key,
    /// Dropped when the wait ends, unless [`LockTable::take_successors`] has taken it.
    wake: Option<oneshot::Sender<()>>,
}

impl Row {
    fn admits(&self, id: HolderId, mode: LockMode) -> bool {
        self.holders.iter().all(|holder| *holder == id) || mode == LockMode::Shared && !self.is_exclusive
    }
}

impl LockTable {
    pub fn new(leader: u64, term: u64) -> LockTable {
        LockTable { leader, last_tenure: Tenure { term, number: 0 }, rows: BTreeMap::new(), holders: BTreeMap::new() }
    }

    pub fn term(&self) -> u64 {
        self.last_tenure.term
    }

    pub fn counts(&self) -> RowLockCounts {
        RowLockCounts {
            rows: self.rows.len(),
            waiters: self.holders.values().filter(|holder| holder.wait.is_some()).count(),
        }
    }

    /// Fails unless the holder still has the locks that it relies on.
    pub fn check(&self, LockClaim { holder, tenure }: LockClaim) -> Result<(), LockFailure> {
        if tenure.is_none() || tenure == self.holders.get(&holder).map(|it| it.tenure) {
            return Ok(());
        }
        sometimes("a holder has lost its row locks");
        Err(LockFailure::Lost)
    }

    /// Notes that a holder lives, and for how long it has done nothing.
    pub fn renew(&mut self, claim: LockClaim, idle: Duration) -> Result<(), LockFailure> {
        if let Some(holder) = self.holders.get_mut(&claim.holder) {
            holder.heard_at = now();
            holder.active_at = holder.active_at.max(holder.heard_at.checked_sub(idle).unwrap_or(holder.active_at));
        }
        self.check(claim)
    }

    /// Begins a request for locks. `None` if a later request has overtaken it.
    pub fn enter(&mut self, claim: LockClaim, sequence: u64, mode: LockMode) -> Result<Option<Tenure>, LockFailure> {
        self.renew(claim, Duration::ZERO)?;
        let holder = self.holders.entry(claim.holder).or_insert_with(|| {
            self.last_tenure.number += 1;
            let (tenure, now) = (self.last_tenure, now());
            Holder { tenure, sequence, mode, grants: Vec::new(), wait: None, heard_at: now, active_at: now }
        });
        if sequence < holder.sequence {
            return Ok(None);
        }
        (holder.sequence, holder.mode) = (sequence, holder.mode.max(mode));
        Ok(Some(holder.tenure))
    }

    /// Locks a row for a holder that has entered, unless another one has it.
    pub fn try_lock(&mut self, id: HolderId, key: &Key, mode: LockMode) -> Result<bool, LockFailure> {
        let rivals = self.rows.get(key).filter(|row| !row.admits(id, mode)).map(|row| row.holders.clone());
        for rival in rivals.unwrap_or_default() {
            if rival != id && self.has_lapsed(rival) {
                sometimes("a row lock is taken from its holder");
                self.end(rival);
            }
        }
        let row = self.rows.get(key);
        if row.is_some_and(|row| !row.admits(id, mode)) {
            return Ok(false);
        }
        let held = self.holders[&id].grants.len();
        let is_full = held >= LOCKED_ROWS_MAX || held >= SMALL_HOLDER_ROWS_MAX && self.rows.len() >= ROWS_MAX;
        if is_full && mode != LockMode::Commit && !row.is_some_and(|row| row.holders.contains(&id)) {
            return Err(LockFailure::TooMany);
        }
        self.grant(id, key, mode);
        Ok(true)
    }

    /// Queues a holder for a row that [`LockTable::try_lock`] has refused it, unless it is queued there. The receiver
    /// ends when the wait does.
    pub fn wait(&mut self, id: HolderId, key: &Key, mode: LockMode) -> Result<oneshot::Receiver<()>, LockFailure> {
        let is_queued = self.holders[&id].wait.as_ref().is_some_and(|wait| wait.row == *key);
        if !is_queued {
            sometimes("a transaction waits for a row lock");
            self.cancel_wait(id);
            self.rows.get_mut(key).expect("the row is locked").waiting.push_back((id, mode));
        }
        let (wake, woken) = oneshot::channel();
        self.holder(id).wait = Some(Wait { row: key.clone(), wake: Some(wake) });
        while let Some(cycle) = self.cycle(id) {
            let Some(yielding) = cycle.into_iter().find(|member| self.holders[member].mode == LockMode::Commit) else {
                sometimes("row locks deadlock");
                self.cancel_wait(id);
                return Err(LockFailure::Deadlock);
            };
            self.revoke(yielding, 0);
        }
        Ok(woken)
    }

    /// Ends a holder's wait, and releases what its requests after the sequence number `kept` have locked.
    pub fn release(&mut self, id: HolderId, sequence: u64, kept: u64) {
        if let Some(holder) = self.holders.get_mut(&id).filter(|holder| holder.sequence <= sequence) {
            holder.sequence = sequence;
            self.cancel_wait(id);
            self.revoke(id, kept);
        }
    }

    /// Removes a holder with all its locks.
    pub fn end(&mut self, id: HolderId) {
        self.release(id, u64::MAX, 0);
        self.holders.remove(&id);
    }

    /// Takes the means to wake the leader's own waiters that get a row when this holder ends. They sleep on until those
    /// are dropped.
    pub fn take_successors(&mut self, id: HolderId) -> Vec<oneshot::Sender<()>> {
        let grants = self.holders.get(&id).into_iter().flat_map(|holder| &holder.grants);
        let rows = grants.map(|grant| &self.rows[&grant.row]).filter(|row| row.is_exclusive);
        let next = rows.filter_map(|row| Some(row.waiting.front()?.0)).filter(|next| next.node == self.leader);
        Vec::from_iter(next).into_iter().filter_map(|next| self.holder(next).wait.as_mut()?.wake.take()).collect()
    }

    /// Removes the holders whose nodes have not renewed them.
    pub fn expire(&mut self) {
        let silent = Vec::from_iter(self.holders.keys().copied().filter(|id| self.is_silent(*id)));
        silent.into_iter().for_each(|id| self.end(id));
    }

    /// A written row that another holder has locked.
    pub fn blocking_row<'k>(&self, id: Option<HolderId>, written: &'k [(Space, Key)]) -> Option<&'k Key> {
        if self.rows.is_empty() || mutant("commit-ignores-row-locks") {
            return None;
        }
        let is_blocked = |row: &Row| row.holders.iter().any(|holder| Some(*holder) != id);
        let rows = written.iter().filter(|(space, key)| spaces_of(key).contains(space));
        rows.map(|(_, key)| key).find(|key| self.rows.get(*key).is_some_and(is_blocked))
    }

    /// The rows of a holder whose client has asked for locks.
    pub fn guarded_rows(&self, id: HolderId) -> impl Iterator<Item = &Key> {
        let holder = self.holders.get(&id).filter(|holder| holder.mode >= LockMode::Shared);
        holder.into_iter().flat_map(|holder| &holder.grants).filter(|grant| !grant.is_upgrade).map(|grant| &grant.row)
    }

    fn holder(&mut self, id: HolderId) -> &mut Holder {
        self.holders.get_mut(&id).expect("rows name only holders that have entered")
    }

    fn is_silent(&self, id: HolderId) -> bool {
        id.node != self.leader && now() > self.holders[&id].heard_at + LEASE
    }

    fn has_lapsed(&self, id: HolderId) -> bool {
        let holder = &self.holders[&id];
        self.is_silent(id) || holder.mode < LockMode::Shared && now() > holder.active_at + IDLE_TIME_MAX
    }

    fn grant(&mut self, id: HolderId, key: &Key, mode: LockMode) {
        let row = self.rows.entry(key.clone()).or_default();
        let is_upgrade = row.holders.contains(&id);
        if is_upgrade && (row.is_exclusive || mode == LockMode::Shared) {
            return;
        }
        row.holders.extend((!is_upgrade).then_some(id));
        row.is_exclusive = mode != LockMode::Shared;
        let holder = self.holder(id);
        holder.grants.push(Grant { row: key.clone(), sequence: holder.sequence, is_upgrade });
    }

    fn cancel_wait(&mut self, id: HolderId) {
        if let Some(row) = self.holder(id).wait.take().and_then(|wait| self.rows.get_mut(&wait.row)) {
            row.waiting.retain(|(waiter, _)| *waiter != id);
        }
    }

    /// Takes back the grants after the sequence number `kept`, and passes their rows on.
    fn revoke(&mut self, id: HolderId, kept: u64) {
        let grants = &mut self.holder(id).grants;
        let revoked = grants.split_off(grants.partition_point(|grant| grant.sequence <= kept));
        for Grant { row: key, is_upgrade, .. } in revoked.into_iter().rev() {
            let row = self.rows.get_mut(&key).expect("a granted row is locked");
            row.holders.retain(|holder| is_upgrade || *holder != id);
            row.is_exclusive = false;
            self.admit_waiters(&key);
        }
    }

    /// Grants a row to each waiter that it admits, in their order, and forgets it if it is free.
    fn admit_waiters(&mut self, key: &Key) {
        while let Some(row) = self.rows.get_mut(key) {
            let next = row.waiting.iter().position(|(id, mode)| row.admits(*id, *mode));
            let Some((id, mode)) = next.and_then(|at| row.waiting.remove(at)) else {
                if row.holders.is_empty() {
                    self.rows.remove(key);
                }
                return;
            };
            self.grant(id, key, mode);
            self.holder(id).wait = None;
        }
    }

    /// The members of a cycle of waiters through `start`.
    fn cycle(&self, start: HolderId) -> Option<Vec<HolderId>> {
        let mut reached_from = BTreeMap::new();
        let mut open = vec![start];
        while let Some(waiter) = open.pop() {
            let Some(wait) = &self.holders[&waiter].wait else { continue };
            for blocker in self.rows[&wait.row].holders.iter().filter(|holder| **holder != waiter) {
                if *blocker == start {
                    return Some(std::iter::successors(Some(waiter), |id| reached_from.get(id).copied()).collect());
                }
                if let Entry::Vacant(entry) = reached_from.entry(*blocker) {
                    entry.insert(waiter);
                    open.push(*blocker);
                }
            }
        }
        None
    }
}

/// The spaces in which a commit may write a row. A row is a document, its deletion mark, or the index entry of a link or
/// a unique key. An entry with the very bytes of a document's key shares its lock.
pub(super) fn spaces_of(row: &[u8]) -> &'static [Space] {
    if row.len() > DOCUMENT_KEY_BYTES + 1 { &[Space::Index] } else { &[Space::Document, Space::Index] }
}

#[cfg(test)]
mod tests {
    use super::*;
    use LockMode::{Commit, Exclusive, Shared, Write};
    use vivarium_storage::runtime::Runtime;

    const LEADER: u64 = 1;

    fn id(number: u64) -> HolderId {
        HolderId { node: 2, number }
    }

    fn key(row: u32) -> Key {
        row.to_be_bytes().into()
    }

    impl LockTable {
        /// One request for one row. False if it has to wait.
        fn ask(&mut self, holder: HolderId, row: u32, mode: LockMode) -> Result<bool, LockFailure> {
            let sequence = self.holders.get(&holder).map_or(1, |holder| holder.sequence + 1);
            self.enter(LockClaim { holder, tenure: None }, sequence, mode)?;
            if self.try_lock(holder, &key(row), mode)? {
                return Ok(true);
            }
            self.wait(holder, &key(row), mode).map(|_| false)
        }

        fn holders_of(&self, row: u32) -> Vec<u64> {
            self.rows.get(&key(row)).into_iter().flat_map(|row| &row.holders).map(|id| id.number).collect()
        }

        fn claim_of(&self, holder: HolderId) -> LockClaim {
            LockClaim { holder, tenure: Some(self.holders[&holder].tenure) }
        }

        fn age(&mut self, time: Duration) {
            for holder in self.holders.values_mut() {
                (holder.heard_at, holder.active_at) = (holder.heard_at - time, holder.active_at - time);
            }
        }
    }

    #[test]
    fn waiters_get_a_row_in_their_order_and_sharers_together() {
        let mut table = LockTable::new(LEADER, 1);
        let modes = [Exclusive, Write, Shared, Shared];
        let granted = Vec::from_iter((1..).zip(modes).map(|(number, mode)| table.ask(id(number), 7, mode).unwrap()));
        assert_eq!(granted, [true, false, false, false]);
        for (ended, holders) in [(1, vec![2]), (2, vec![3, 4]), (3, vec![4]), (4, vec![])] {
            table.end(id(ended));
            assert_eq!(table.holders_of(7), holders);
        }
        assert_eq!(table.counts(), RowLockCounts::default());
    }

    #[test]
    fn a_successor_has_its_row_before_it_is_woken() {
        let mut table = LockTable::new(LEADER, 1);
        let local = HolderId { node: LEADER, number: 2 };
        assert_eq!([table.ask(id(1), 7, Write), table.ask(local, 7, Write)], [Ok(true), Ok(false)]);
        let mut woken = table.wait(local, &key(7), Write).unwrap();
        let successors = table.take_successors(id(1));
        table.end(id(1));
        assert_eq!((table.holders_of(7), woken.try_recv()), (vec![2], Err(oneshot::error::TryRecvError::Empty)));
        drop(successors);
        assert_eq!(woken.try_recv(), Err(oneshot::error::TryRecvError::Closed));
    }

    #[test]
    fn a_release_undoes_later_requests_and_a_late_one_changes_nothing() {
        let mut table = LockTable::new(LEADER, 1);
        for (row, mode) in [(1, Shared), (1, Exclusive), (2, Exclusive)] {
            assert_eq!(table.ask(id(1), row, mode), Ok(true));
        }
        assert_eq!(table.ask(id(2), 1, Shared), Ok(false));
        table.release(id(1), 4, 1);
        assert_eq!((table.holders_of(1), table.holders_of(2)), (vec![1, 2], vec![]));
        assert_eq!(table.enter(table.claim_of(id(1)), 3, Exclusive), Ok(None));
    }

    #[test]
    fn a_deadlock_fails_its_last_waiter_unless_a_commit_can_yield() {
        for (first, outcome, holders) in [(Write, Err(LockFailure::Deadlock), [1]), (Commit, Ok(false), [2])] {
            let mut table = LockTable::new(LEADER, 1);
            assert_eq!([table.ask(id(1), 1, first), table.ask(id(2), 2, Exclusive)], [Ok(true); 2]);
            assert_eq!(table.ask(id(1), 2, first), Ok(false));
            assert_eq!(table.ask(id(2), 1, Exclusive), outcome);
            assert_eq!(table.holders_of(1), holders);
        }
    }

    #[test]
    fn only_an_idle_writer_or_a_silent_node_loses_a_row() {
        let local = HolderId { node: LEADER, number: 1 };
        let (idle, silent) = (IDLE_TIME_MAX + Duration::from_secs(1), LEASE + Duration::from_secs(1));
        for (holder, mode, age, is_lost) in [
            (local, Write, idle, true),
            (id(1), Exclusive, idle, false),
            (id(1), Exclusive, silent, true),
            (local, Shared, silent, false),
        ] {
            let mut table = LockTable::new(LEADER, 1);
            assert_eq!(table.ask(holder, 7, mode), Ok(true));
            let claim = table.claim_of(holder);
            table.age(age);
            assert_eq!(table.ask(id(2), 7, Write), Ok(is_lost));
            // A late copy of its first request brings no lock back.
            assert_eq!(table.ask(holder, 8, mode), Ok(true));
            assert_eq!(table.check(claim).is_err(), is_lost);
        }
    }

    #[test]
    fn a_holder_has_a_bounded_number_of_rows() {
        let mut table = LockTable::new(LEADER, 1);
        let refused = (0..).find(|row| table.ask(id(1), *row, Exclusive) == Err(LockFailure::TooMany));
        assert_eq!(refused, Some(LOCKED_ROWS_MAX as u32));
        assert_eq!([table.ask(id(1), 0, Exclusive), table.ask(id(2), u32::MAX, Exclusive)], [Ok(true); 2]);
    }

    #[test]
    fn random_requests_keep_the_invariant() {
        for seed in 0..50 {
            let runtime = Runtime::seeded(seed);
            let below = |bound: u64| runtime.random() % bound;
            let mut table = LockTable::new(LEADER, 1);
            for _ in 0..200 {
                let holder = id(below(6));
                match (below(6), table.holders.get(&holder).map(|it| (it.sequence, it.wait.is_some()))) {
                    (0, _) => table.end(holder),
                    (1, Some((sequence, _))) => table.release(holder, sequence + 1, below(sequence + 1)),
                    (_, Some((_, true))) => {}
                    _ => _ = table.ask(holder, below(4) as u32, [Commit, Write, Shared, Exclusive][below(4) as usize]),
                }
                for row in table.rows.values() {
                    assert!(row.holders.len() == 1 || row.holders.len() > 1 && !row.is_exclusive, "seed {seed}");
                    assert!(row.waiting.iter().all(|(id, mode)| !row.admits(*id, *mode)), "seed {seed}");
                }
                assert!(table.holders.keys().all(|id| table.cycle(*id).is_none()), "seed {seed}");
            }
            (0..6).for_each(|number| table.end(id(number)));
            assert!(table.rows.is_empty(), "seed {seed}");
        }
    }
}
