//! A node dies during a schema change that is never retried: the others must finish it or roll it back.

use super::{Cluster, POLL_INTERVAL, now};
use crate::check::{Violation, muted_checkers};
use crate::client;
use crate::machine_slot::PlannedCrash;
use crate::rng::Rng;
use crate::trace;
use crate::workload::revision::Feature;
use crate::workload::schema_change::{Declaration, Task};
use crate::workload::{Action, Step, Workload};
use madsim::time::sleep;
use std::time::Duration;

/// The number of the declaration: more than any client makes.
const NUMBER: u64 = 1_000_000;
/// Roughly the disk operations of a small schema change.
const CHANGES_MAX: u64 = 30;
/// The node dies after this time at the latest, if its disk sees fewer operations.
const DIES_TIME_MAX: Duration = Duration::from_secs(2);
/// By then the leader has finished the abandoned change; it waits two seconds for the dead node.
const FINISHED_TIME_MAX: Duration = Duration::from_secs(20);

impl Cluster {
    /// Requests a schema change, kills the node, and checks that the change is not left half done.
    pub(super) async fn abandon_schema_change(&mut self) -> Result<(), Violation> {
        if !self.plan.knobs.workload.has(Workload::Schema) || self.members.len() < 3 || !self.cluster.is_redundant() {
            return Ok(());
        }
        let mut rng = Rng::stream(self.plan.seed, "orphan");
        let members: Vec<usize> = self.members.iter().copied().collect();
        let index = *rng.pick(&members);
        let Some(handle) = self.slots[index].handle().cloned() else { return Ok(()) };
        let toggles = vec![*rng.pick(&[Feature::Index, Feature::Unique])];
        trace::event("nemesis", &format!("machine {} dies over {toggles:?}", index + 1), &[]);
        self.slots[index]
            .schedule_crash(PlannedCrash { power: None, down: FINISHED_TIME_MAX * 2 }, rng.between(1, CHANGES_MAX));
        let action = Action::Schema(Task::Declare(Declaration { number: NUMBER, toggles, accepted: false }));
        let step = Step::at_once(Some("orphan".into()), action);
        let shared = self.shared.clone();
        let asked = madsim::task::spawn(async move { client::call(&shared, handle, 0, &step, None).await });
        let since = now();
        while self.slots[index].handle().is_some() && now() - since < DIES_TIME_MAX {
            self.poll()?;
            sleep(POLL_INTERVAL).await;
        }
        if self.slots[index].handle().is_some() {
            self.slots[index].schedule_crash(PlannedCrash { power: None, down: FINISHED_TIME_MAX * 2 }, 0);
            self.poll()?;
        }
        // A call ends with the node that it went to.
        let _ = asked.await;
        self.until_finished(index).await?;
        self.slots[index].heal(&self.shared);
        self.recover().await
    }

    async fn until_finished(&mut self, dead: usize) -> Result<(), Violation> {
        let since = now();
        loop {
            self.poll()?;
            let others = self.members.iter().filter(|index| **index != dead);
            let handles: Vec<_> = others.filter_map(|index| self.slots[*index].handle().cloned()).collect();
            let mut unready = None;
            for handle in &handles {
                if let Some(Ok(count)) = handle.unready().await {
                    unready = Some(count);
                    break;
                }
            }
            if unready == Some(0) {
                return Ok(());
            }
            if now() - since > FINISHED_TIME_MAX {
                let detail = format!(
                    "{FINISHED_TIME_MAX:?} after the node died that began it a change of the schema is half done: \
                     indexes that cannot be read: {unready:?}"
                );
                return muted_checkers::unless_muted(Err(Violation::new("liveness", "schema-unfinished", detail)))
                    .map(|_| ());
            }
            sleep(POLL_INTERVAL * 10).await;
        }
    }
}
