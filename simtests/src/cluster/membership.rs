//! Membership changes: the operator's requests, their results, and the members that must result.
//!
//! An acknowledged change holds, a refused one changed nothing, and an unanswered one is retried.

use super::{Cluster, POLL_INTERVAL, now};
use crate::check::Violation;
use crate::machine_slot::State;
use crate::nemesis::{Fault, Target, resolve};
use crate::node::{AdminResult, Start};
use crate::simfs::Disk;
use crate::simfs::image::Policy;
use crate::trace;
use madsim::time::sleep;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::sync::oneshot;
use vivarium_consensus::{NodeStatus, Token, VOTERS_MAX};

/// The product's maximum number of voters.
const MEMBERS_MAX: usize = 7;
/// The delay before a request is retried.
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// After healing, every change is done or refused within this time, and removed nodes know of their removal.
const SETTLE_TIME_MAX: Duration = Duration::from_secs(90);

/// The members' numbers, and the changes in progress.
#[derive(Default)]
pub(super) struct Membership {
    /// The join token.
    pub token: Option<Token>,
    /// The number that each machine's node had when it was last seen.
    numbers: BTreeMap<usize, u64>,
    /// Machines whose nodes are joining.
    joining: BTreeSet<usize>,
    removals: Vec<Removal>,
    /// The number of requested changes.
    pub asked: u64,
}

/// A node that is to be removed.
struct Removal {
    number: u64,
    /// Its machine; `None` if that lost its disk and continues as another node.
    index: Option<usize>,
    answer: Option<oneshot::Receiver<AdminResult>>,
    ask_again_at: Duration,
    /// A response was lost, so the removal may have happened, whatever later responses say.
    unsure: bool,
}

impl Membership {
    /// A machine will continue as another node, or with another store: its earlier disk contents do not belong to this
    /// cluster.
    pub fn expect_another_disk(&mut self) {
        self.asked += 1;
    }
}

impl Cluster {
    /// Begins a change.
    pub(super) fn change(&mut self, what: &Fault) -> Result<(), Violation> {
        match what {
            Fault::Join { machines } => (0..*machines).try_for_each(|_| self.join()),
            Fault::Remove { target, runs_on } => {
                self.remove(target, *runs_on);
                Ok(())
            }
            Fault::Replace { target } => self.replace(target),
            Fault::Transfer { to } => {
                self.transfer(to.as_ref());
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// A spare machine joins, with an empty disk.
    fn join(&mut self) -> Result<(), Violation> {
        let spare = (0..self.slots.len()).find(|index| self.is_spare(*index));
        let room = self.members.len() + self.membership.joining.len() < MEMBERS_MAX;
        let Some(index) = spare.filter(|_| room) else { return Ok(()) };
        self.join_empty(index)
    }

    fn is_spare(&self, index: usize) -> bool {
        let busy = self.members.contains(&index) || self.membership.joining.contains(&index);
        !busy && matches!(self.slots[index].state, State::Spare)
    }

    pub(super) fn join_empty(&mut self, index: usize) -> Result<(), Violation> {
        let Some(token) = self.membership.token.clone() else { return Ok(()) };
        let others = (0..self.slots.len()).filter(|other| *other != index);
        let members = others.map(|other| self.slots[other].machine.address()).collect();
        let slot = &mut self.slots[index];
        slot.machine.put(Disk::default());
        let start = Start::Joiner { address: slot.machine.address(), token, members };
        self.membership.numbers.remove(&index);
        self.membership.joining.insert(index);
        self.membership.asked += 1;
        slot.start(start)
    }

    fn remove(&mut self, target: &Target, runs_on: bool) {
        let index = resolve(target, &self.topology()).into_iter().find(|index| self.is_removable(*index));
        let Some((index, number)) = index.and_then(|index| Some((index, *self.membership.numbers.get(&index)?))) else {
            return;
        };
        let slot = &mut self.slots[index];
        slot.is_leaving = true;
        if !runs_on {
            slot.power_off(&self.shared);
        }
        self.ask_to_remove(number, Some(index));
    }

    /// No member is removed while a disk is damaged: its repair needs a majority of the others.
    fn is_removable(&self, index: usize) -> bool {
        self.members.contains(&index)
            && self.atlas.is_clear()
            && self.membership.removals.iter().all(|removal| removal.index != Some(index))
    }

    fn ask_to_remove(&mut self, number: u64, index: Option<usize>) {
        self.membership.asked += 1;
        let removal = Removal { number, index, answer: None, ask_again_at: now(), unsure: false };
        self.membership.removals.push(removal);
    }

    /// Loses a member's disk: its machine joins again, and its old node is removed. Only one at a time, and never
    /// during a membership change, so that data held by a bare majority survives.
    fn replace(&mut self, target: &Target) -> Result<(), Violation> {
        let topology = self.topology();
        let index = resolve(target, &topology).into_iter().find(|index| self.is_removable(*index));
        index.filter(|index| self.is_replaceable(*index)).map_or(Ok(()), |index| self.replace_member(index))
    }

    /// True when the cluster can afford to lose this member's disk now.
    pub(super) fn is_replaceable(&self, index: usize) -> bool {
        self.is_removable(index) && self.is_membership_stable() && self.members.len() >= 3
    }

    /// Removes a member, and lets its machine join with an empty disk.
    pub(super) fn replace_member(&mut self, index: usize) -> Result<(), Violation> {
        let Some(number) = self.membership.numbers.get(&index).copied() else { return Ok(()) };
        self.members.remove(&index);
        self.slots[index].decommission(Some(Policy::ALL[0]), &self.shared);
        self.slots[index].machine.note_lost_log();
        self.ask_to_remove(number, None);
        self.join_empty(index)
    }

    /// True when no node is joining or leaving, and all agree on the voters.
    pub(super) fn is_membership_stable(&self) -> bool {
        self.membership.removals.is_empty() && self.membership.joining.is_empty() && self.is_agreed()
    }

    /// True when every running node lists exactly the members, with enough of them as voters.
    pub(super) fn is_agreed(&self) -> bool {
        let numbers: BTreeSet<u64> =
            self.members.iter().filter_map(|index| self.membership.numbers.get(index).copied()).collect();
        let mut statuses = self.members.iter().filter_map(|index| self.slots[*index].machine.status());
        numbers.len() == self.members.len() && statuses.all(|status| self.is_configured(&status, &numbers))
    }

    /// How many of the members are to vote.
    pub(super) fn voter_count(&self) -> usize {
        self.members.len().min(self.plan.knobs.voters_max.unwrap_or(VOTERS_MAX))
    }

    /// True if a node lists as many voters and lasting learners as there must be, with `numbers` among them.
    pub(super) fn is_configured(&self, status: &NodeStatus, numbers: &BTreeSet<u64>) -> bool {
        let learners = status.learners.iter().filter(|_| self.voter_count() < self.members.len());
        let listed: BTreeSet<u64> = status.voters.iter().chain(learners).copied().collect();
        status.voters.len() == self.voter_count() && listed.len() == self.members.len() && listed.is_superset(numbers)
    }

    fn transfer(&mut self, to: Option<&Target>) {
        let topology = self.topology();
        let to = to.and_then(|target| resolve(target, &topology).first().copied());
        let to = to.and_then(|index| self.membership.numbers.get(&index).copied());
        if let Some(handle) = self.serving_member(None) {
            self.membership.asked += 1;
            // The result shows in the nodes' statuses.
            madsim::task::spawn(async move { drop(handle.transfer(to).await) });
        }
    }

    /// The handle of a serving member, other than `but` if possible.
    pub(super) fn serving_member(&self, but: Option<usize>) -> Option<crate::node::NodeHandle> {
        let handles = || self.members.iter().filter_map(|index| Some((*index, self.slots[*index].handle()?)));
        let other = handles().find(|(index, _)| Some(*index) != but);
        other.or_else(|| handles().next()).map(|(_, handle)| handle.clone())
    }

    /// Records finished joins and removals, and retries unanswered requests.
    pub(super) fn poll_membership(&mut self) {
        for index in 0..self.slots.len() {
            if let Some(status) = self.slots[index].machine.status().filter(|_| !self.slots[index].is_stale) {
                self.membership.numbers.insert(index, status.node);
            }
        }
        let came = |index: &usize| self.slots[*index].handle().is_some();
        let came: Vec<usize> = self.membership.joining.iter().copied().filter(came).collect();
        for index in came {
            trace::event("nemesis", &format!("machine {} has joined", index + 1), &[]);
            self.membership.joining.remove(&index);
            self.members.insert(index);
        }
        for mut removal in std::mem::take(&mut self.membership.removals) {
            if self.poll_removal(&mut removal) {
                self.membership.removals.push(removal);
            }
        }
    }

    /// Returns true while the removal is in progress.
    fn poll_removal(&mut self, removal: &mut Removal) -> bool {
        let Some(answer) = removal.answer.as_mut() else {
            if removal.ask_again_at <= now()
                && let Some(handle) = self.serving_member(removal.index)
            {
                let (result, answer) = oneshot::channel();
                removal.answer = Some(answer);
                let number = removal.number;
                // The receiver is dropped when the run ends.
                madsim::task::spawn(async move { drop(result.send(handle.remove(number).await)) });
            }
            return true;
        };
        let result = match answer.try_recv() {
            Err(oneshot::error::TryRecvError::Empty) => return true,
            Err(oneshot::error::TryRecvError::Closed) => AdminResult::Unknown,
            Ok(result) => result,
        };
        trace::event("nemesis", &format!("removal of node {}: {result:?}", removal.number), &[]);
        (removal.answer, removal.ask_again_at) = (None, now() + RETRY_DELAY);
        match (result, removal.index) {
            (AdminResult::Done, None) => false,
            (AdminResult::Done, Some(index)) => {
                self.members.remove(&index);
                if self.slots[index].is_powered_off() {
                    self.slots[index].decommission(None, &self.shared);
                }
                false
            }
            // The removal of a node whose disk is lost is retried until it succeeds.
            // The last one stays, whatever was lost before.
            (AdminResult::Refused(_), Some(index)) if !removal.unsure || self.members.len() < 2 => {
                self.slots[index].cancel_removal();
                false
            }
            // No earlier request can have removed a node that has been off with the last copy of a shard.
            (AdminResult::Refused(reason), Some(index))
                if reason.contains("is known to have")
                    && self.slots[index].is_powered_off()
                    && !self.cluster.is_redundant() =>
            {
                self.slots[index].cancel_removal();
                false
            }
            (AdminResult::Refused(_), _) => true,
            (AdminResult::Unknown, _) => {
                removal.unsure = true;
                true
            }
        }
    }

    /// Waits until every change is done or refused, and removed nodes know of their removal.
    pub(super) async fn settle_membership(&mut self) -> Result<(), Violation> {
        let since = now();
        loop {
            self.poll()?;
            let Membership { joining, removals, .. } = &self.membership;
            let leaving = self.slots.iter().filter(|slot| slot.is_leaving).count();
            if joining.is_empty() && removals.is_empty() && leaving == 0 {
                return Ok(());
            }
            if now() - since > SETTLE_TIME_MAX {
                let numbers: Vec<u64> = removals.iter().map(|removal| removal.number).collect();
                let detail = format!(
                    "after {SETTLE_TIME_MAX:?} in quiet: on machines {joining:?} nodes still join, nodes {numbers:?} are not \
                     removed, {leaving} that were removed do not know it"
                );
                return Err(Violation::new("liveness", "members-do-not-settle", detail));
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}
