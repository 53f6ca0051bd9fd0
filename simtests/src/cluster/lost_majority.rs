//! The majority is lost permanently, and a survivor is recovered by force. Only commits that the survivor lacks may vanish;
//! lost nodes that return with their old data must stay fenced off.
//!
//! The recovery begins a new epoch: earlier observations of terms and logs no longer apply.

use super::{Cluster, HANG_TIMEOUT, POLL_INTERVAL, RECOVERY_TIME_MAX, now};
use crate::check::isolation::IsolationChecker;
use crate::check::status::StatusChecker;
use crate::check::{Violation, muted_checkers, oracles};
use crate::client;
use crate::history::{Call, End};
use crate::nemesis::resolve;
use crate::plan::LostMajority;
use crate::simfs::Disk;
use crate::timeline;
use crate::trace;
use crate::workload::Step;
use madsim::time::sleep;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::sync::oneshot::error::TryRecvError;
use vivarium_storage::runtime::sometimes;

/// Nodes that were lost with the majority and have returned with their old data.
#[derive(Default)]
pub(super) struct StaleNodes {
    /// Until when, by their indexes.
    until: BTreeMap<usize, Duration>,
    /// The newest term that one of them knew before.
    term_max: u64,
}

impl StaleNodes {
    /// Ends their period as stale nodes.
    pub fn end(&mut self) {
        self.until.values_mut().for_each(|until| *until = Duration::ZERO);
    }
}

impl Cluster {
    /// Whether the majority is lost so long after the clients began. An application's calls are not in the history.
    pub(super) fn is_loss_due(&self, lost: &LostMajority, elapsed: Duration) -> bool {
        let may_wait = self.plan.application.is_none() && elapsed.as_secs() < self.plan.time_s;
        let waits = may_wait && self.shared.with_history(|history| history.answered()) < lost.after_answers;
        elapsed >= Duration::from_millis(lost.at_ms) && !waits
    }

    /// Loses all members but one permanently, recovers that one, and lets others join it.
    pub(super) async fn lose_majority(&mut self, lost: &LostMajority) -> Result<(), Violation> {
        let topology = self.topology();
        let survivor = resolve(&lost.survivor, &topology).into_iter().find(|index| self.members.contains(index));
        let Some(survivor) = survivor.filter(|_| self.members.len() > 2) else { return Ok(()) };
        trace::event("nemesis", &format!("all but machine {} are lost for ever", survivor + 1), &[]);
        timeline::stage("majority lost");
        for index in self.members.clone() {
            let policy = self.slots[index].machine.draw_policy();
            self.slots[index].power_off_with(policy, &self.shared);
        }
        let lost_places: BTreeSet<usize> = self.members.iter().copied().filter(|index| *index != survivor).collect();
        let stale_nodes: BTreeSet<usize> = resolve(&crate::nemesis::Target::Nodes(lost.stale_nodes.clone()), &topology)
            .into_iter()
            .filter(|index| lost_places.contains(index))
            .take((self.members.len() - 1) / 2)
            .collect();
        self.begin_epoch(survivor)?;
        self.force_recovery(survivor, &[], lost.after_changes).await?;
        self.until_alone(survivor).await?;
        for index in lost_places {
            let term = self.slots[index].machine.log_on_disk().hard_state.term;
            if stale_nodes.contains(&index) {
                self.stale_nodes.term_max = self.stale_nodes.term_max.max(term);
                self.stale_nodes.until.insert(index, now() + Duration::from_millis(lost.stale_ms));
                self.slots[index].is_stale = true;
                self.slots[index].machine.detach_monitor();
                self.slots[index].power_on();
            } else {
                self.slots[index].decommission(None, &self.shared);
                self.join_empty(index)?;
            }
        }
        Ok(())
    }

    /// Discards the commits that the survivor lacks, and all earlier observations.
    fn begin_epoch(&mut self, survivor: usize) -> Result<(), Violation> {
        let kept = self.monitor.shared_version(&self.slots[survivor].machine.log_on_disk());
        // The responses of the lost nodes cannot be checked later.
        let found = self.shared.with_history(|history| oracles::black_box_violations(history));
        found.into_iter().try_for_each(|violation| muted_checkers::unless_muted(Err(violation)).map(|_| ()))?;
        let given_up = self.shared.with_history(|history| history.give_up_after(kept));
        if let Some(application) = self.shared.application() {
            application.give_up_after(kept);
        }
        trace::event("nemesis", &format!("kept up to version {kept}; {given_up} commits are given up"), &[]);
        if given_up > 0 {
            sometimes("acknowledged commits are lost with their majority");
        }
        self.keep_only(survivor);
        Ok(())
    }

    /// If the loss has left too few answers to judge the run, the clients send their lost writes again, under the same keys.
    pub(super) async fn resend_lost_writes(&mut self) -> Result<(), Violation> {
        let answered = self.shared.with_history(|history| history.answered());
        if self.cluster.lost_majority.is_none() || answered >= self.plan.acknowledged_min {
            return Ok(());
        }
        // A late declaration would undo later ones.
        let is_write = |call: &Call| call.client > 0 && call.key.is_some() && call.action.declares().is_none();
        let mut lost = self.shared.with_history(|history| history.calls.clone());
        lost.retain(|call| is_write(call) && matches!(call.end, End::Lost(_)));
        for (call, index) in lost.into_iter().zip(self.members.clone().iter().cycle()) {
            self.poll()?;
            let Some(handle) = self.slots[*index].handle().cloned() else { continue };
            client::call(&self.shared, handle, call.client, &Step::at_once(call.key, call.action), None).await;
        }
        Ok(())
    }

    /// Makes the survivor the only member, and discards all observations of terms and logs.
    pub(super) fn keep_only(&mut self, survivor: usize) {
        self.stats.terms = self.stats.terms.max(self.statuses.terms_led());
        self.monitor.forget();
        (self.statuses, self.isolation) = (StatusChecker::default(), IsolationChecker::default());
        self.members = BTreeSet::from([survivor]);
    }

    /// Runs the operator's command, restarting it after a power failure. The power fails once more right after it.
    pub(super) async fn force_recovery(
        &mut self,
        survivor: usize,
        others: &[Disk],
        after_changes: u64,
    ) -> Result<(), Violation> {
        let since = now();
        let machine = &mut self.slots[survivor].machine;
        let mut result = machine.recover(others)?;
        if let Some(drive) = machine.drive().filter(|_| after_changes > 0) {
            drive.cut_after(after_changes);
        }
        loop {
            sleep(POLL_INTERVAL).await;
            let is_cut = machine.drive().is_some_and(|drive| drive.is_cut());
            match result.try_recv() {
                Ok(Ok(())) if !is_cut => break,
                Ok(Err(reason)) if !is_cut => return Err(Violation::new("recovery", "not-recovered", reason)),
                Err(TryRecvError::Closed) if !is_cut => {
                    return Err(Violation::new("recovery", "not-recovered", "the command ended without a result"));
                }
                Err(TryRecvError::Empty) if !is_cut && now() - since < HANG_TIMEOUT => {}
                _ if now() - since >= HANG_TIMEOUT => {
                    return Err(Violation::new("recovery", "hangs", "the recovery does not end"));
                }
                _ => {
                    sometimes("the power goes while a survivor is recovered");
                    let policy = machine.draw_policy();
                    machine.crash(Some(policy));
                    result = machine.recover(others)?;
                }
            }
        }
        let policy = machine.draw_policy();
        machine.crash(Some(policy));
        self.slots[survivor].power_on();
        Ok(())
    }

    pub(super) async fn until_alone(&mut self, survivor: usize) -> Result<(), Violation> {
        let since = now();
        loop {
            self.poll()?;
            let slot = &self.slots[survivor];
            if let Some(status) = slot.machine.status().filter(|_| slot.handle().is_some()) {
                if status.voters != [status.node] {
                    let detail = format!("after the recovery of node {} these vote: {:?}", status.node, status.voters);
                    return Err(Violation::new("recovery", "not-alone", detail));
                }
                return Ok(());
            }
            if now() - since > RECOVERY_TIME_MAX {
                let detail = format!("{RECOVERY_TIME_MAX:?} after its recovery the survivor is {}", slot.state_name());
                return Err(Violation::new("liveness", "no-recovery", detail));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Checks a node that came back; when its time is over, its disk is wiped and its machine joins.
    pub(super) fn poll_stale_node(&mut self, index: usize) -> Result<(), Violation> {
        let until = self.stale_nodes.until.get(&index).copied().unwrap_or_default();
        if until <= now() {
            self.stale_nodes.until.remove(&index);
            let slot = &mut self.slots[index];
            if slot.machine.status().is_some() {
                sometimes("a node of before a recovery comes back and is not heard");
            }
            slot.decommission(None, &self.shared);
            slot.machine.attach_monitor(self.monitor.clone());
            return self.join_empty(index);
        }
        let Some(status) = self.slots[index].machine.status() else { return Ok(()) };
        if status.leader.is_some() || status.term > self.stale_nodes.term_max {
            let detail = format!(
                "node {} was lost before the recovery and hears the others: leader {:?}, term {}, and {} was the newest it could know",
                status.node, status.leader, status.term, self.stale_nodes.term_max
            );
            return muted_checkers::unless_muted(Err(Violation::new("raft", "exile-heard", detail))).map(|_| ());
        }
        Ok(())
    }
}
