//! Audits an idle cluster: every node has all acknowledged writes, and the replicas are equal.

use super::{Cluster, POLL_INTERVAL, RECOVERY_TIME_MAX, now};
use crate::audit::{Audited, audit};
use crate::check::replica::{self, Dump};
use crate::check::{Violation, muted_checkers};
use crate::history::Expectations;
use crate::plan::{Operation, ScheduledOperation};
use crate::simfs::interpose;
use crate::trace;
use madsim::time::sleep;
use std::time::Duration;

/// After this time, the resources of answered requests have been released.
const REST: Duration = Duration::from_secs(1);
/// For this long, a replica keeps the snapshot of a backup that has turned to another replica.
const PIN_IDLE_TIME_MAX: Duration = Duration::from_secs(120);

impl Cluster {
    /// Audits each node, then compares the replicas.
    pub(super) async fn audit(&mut self) -> Result<(), Violation> {
        for index in self.members.clone() {
            let known = self.shared.with_history(|history| history.known(interpose::stamp()));
            self.audit_node(index, &known).await?;
        }
        self.poll_during(self.operators.clone().audit()).await?;
        self.compare_replicas().await
    }

    pub(super) async fn audit_node(&mut self, index: usize, known: &Expectations) -> Result<(), Violation> {
        self.poll()?;
        let handle = self.slots[index].handle().cloned();
        let handle = handle.ok_or_else(|| Violation::new("liveness", "down", format!("node {}", index + 1)))?;
        let audited = audit(&handle, known, || handle.is_off()).await;
        let audited = audited.map_err(|violation| {
            let detail = format!("node {}: {}", index + 1, violation.detail);
            Violation { detail, ..violation }
        })?;
        match audited {
            Audited::Sound(answered) => self.shared.note_audited(&handle, answered),
            Audited::Interrupted => return Err(Violation::new("harness", "interrupted", "nothing was armed")),
        }
        Ok(())
    }

    /// Checks that idle nodes hold no more resources than they need.
    pub(super) async fn check_resources(&mut self) -> Result<(), Violation> {
        sleep(REST).await;
        let is_backup =
            |it: &ScheduledOperation| matches!(it.operation, Operation::BackUp { .. } | Operation::Follow { .. });
        let may_have_pins = self.plan.knobs.sharding.is_some() && self.plan.operations.iter().any(is_backup);
        match self.count_resources().await {
            Err(violation) if violation.class == "snapshots" && may_have_pins => {
                sleep(PIN_IDLE_TIME_MAX + REST).await;
                self.count_resources().await
            }
            counted => counted,
        }
    }

    async fn count_resources(&mut self) -> Result<(), Violation> {
        self.poll()?;
        for index in self.members.clone() {
            let Some(handle) = self.slots[index].handle().cloned() else { continue };
            self.slots[index].machine.check_resources(&handle, self.members.len() - 1).await?;
        }
        Ok(())
    }

    /// Dumps all nodes until all are at one version, and compares.
    pub(super) async fn compare_replicas(&mut self) -> Result<(), Violation> {
        let since = now();
        loop {
            self.poll()?;
            let mut dumps: Vec<(String, Dump)> = Vec::new();
            for index in &self.members {
                let slot = &self.slots[*index];
                let Some(handle) = slot.handle() else { continue };
                let dump = handle.dump().await;
                let dump = dump.ok_or_else(|| Violation::new("liveness", "hangs", "a dump was not answered"))?;
                let dump = dump.map_err(|error| Violation::new("recovery", "unreadable", error))?;
                dumps.push((slot.machine.name(), dump));
            }
            muted_checkers::unless_muted(replica::compare(&dumps))?;
            if dumps.len() == self.members.len() && dumps.iter().all(|(_, dump)| dump.version == dumps[0].1.version) {
                let cells = dumps[0].1.len();
                trace::event("audit", &format!("{} replicas of {cells} cells agree", dumps.len()), &[]);
                return self.compare_shards().await;
            }
            if now() - since > RECOVERY_TIME_MAX {
                let versions: Vec<_> = dumps.iter().map(|(name, dump)| (name, dump.version)).collect();
                let detail = format!("idle nodes stay at different versions: {versions:?}");
                return muted_checkers::unless_muted(Err(Violation::new("replica", "behind", detail))).map(|_| ());
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Cuts and restores the power of all machines together.
    pub(super) async fn power_cycle(&mut self) -> Result<(), Violation> {
        for slot in &mut self.slots {
            slot.machine.compare_record()?;
        }
        for slot in &mut self.slots {
            let policy = slot.machine.draw_policy();
            slot.crash(Some(policy), &self.shared);
        }
        self.recover().await
    }
}
