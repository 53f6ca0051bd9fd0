//! Grants are revoked while one node is cut off: that node must stop serving stale reads with them within the bound.
//!
//! Random partitions rarely last long enough, and clients rarely reach the right node at the right time.

use super::Cluster;
use crate::check::Violation;
use crate::check::access::REVOCATION_LAG_MAX;
use crate::history::Call;
use crate::nemesis::{Shape, Target, partition};
use crate::rng::Rng;
use crate::workload::access::{Grant, GrantKind, Task, Usage};
use crate::workload::{Action, Freshness, Step, Workload};
use crate::{client, timeline};
use madsim::task::JoinHandle;
use std::time::Duration;
use vivarium_storage::runtime::sometimes;

/// Long enough for a node to answer from its own store.
const READ_TIME: Duration = Duration::from_millis(200);

impl Cluster {
    pub(super) async fn revoke_behind_partition(&mut self) -> Result<(), Violation> {
        if !self.plan.knobs.workload.has(Workload::Access) || self.members.len() < 3 || !self.cluster.is_redundant() {
            return Ok(());
        }
        timeline::stage("revocation behind a partition");
        let mut members: Vec<usize> = self.members.iter().copied().collect();
        let isolated = members.remove(Rng::stream(self.plan.seed, "revocation").below(members.len() as u64) as usize);
        let mut grants = Vec::new();
        for kind in GrantKind::ALL {
            self.probe_through(isolated, &format!("issue-{kind:?}"), Action::Access(Task::Issue(kind))).await?;
            grants.extend(self.shared.with_history(|history| history.calls.last().and_then(Call::issued_grant)));
        }
        let shape = Shape::Split(Target::Nodes(vec![isolated as u64 + 1]));
        let partition = self.network.split(partition::links(&shape, &self.topology()));
        for grant in &grants {
            self.probe_through(members[0], &grant.name, Action::Access(Task::Use(Usage::Revoke, grant.clone())))
                .await?;
        }
        let mut reads = self.start_stale_reads(isolated, &grants);
        self.poll_for(REVOCATION_LAG_MAX + READ_TIME).await?;
        reads.extend(self.start_stale_reads(isolated, &grants));
        self.poll_for(READ_TIME).await?;
        sometimes("a node is cut off for longer than a revocation may lag");
        self.network.end_partition(partition);
        self.recover().await?;
        for read in reads {
            // The outcome is in the history.
            let _ = read.await;
        }
        Ok(())
    }

    /// Reads with each grant, in each way that a node can answer without its leader.
    fn start_stale_reads(&self, index: usize, grants: &[Grant]) -> Vec<JoinHandle<usize>> {
        let Some(handle) = self.slots[index].handle() else { return Vec::new() };
        let ways = [
            (Usage::Read, Freshness::Any),
            (Usage::Read, Freshness::Within(3_600_000)),
            (Usage::ReadAtLeast, Freshness::Any),
        ];
        let read = |grant: &Grant, (usage, freshness)| {
            let step = Step { freshness, ..Step::at_once(None, Action::Access(Task::Use(usage, grant.clone()))) };
            let (shared, handle) = (self.shared.clone(), handle.clone());
            madsim::task::spawn(async move { client::call(&shared, handle, 0, &step, None).await })
        };
        grants.iter().flat_map(|grant| ways.map(|way| read(grant, way))).collect()
    }
}
