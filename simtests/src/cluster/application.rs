//! The phases of an application's run. It has no model, so its audit is that of `application/check/`.

use super::{Cluster, RECOVERY_TIME_MAX};
use crate::application::{ApplicationPlan, Run, generated};
use crate::check::{Violation, muted_checkers};
use crate::node::NodeHandle;
use crate::plan::Profile;
use crate::timeline;
use std::collections::BTreeSet;
use std::path::Path;
use vivarium_consensus::{CommitOptions, Consistency, Error, IdempotencyKey, Node};
use vivarium_storage::runtime::{Instant, now};

/// Attempts of one probe.
const PROBE_ATTEMPTS_MAX: usize = 5;

impl Cluster {
    /// Runs an application below `base`.
    pub(super) async fn run_application(&mut self, plan: &ApplicationPlan, base: &Path) -> Result<(), Violation> {
        let run = Run::new(plan, self.plan.seed)?;
        self.shared.set_application(run.clone());
        timeline::stage("set-up");
        self.set_up().await?;
        let (shared, machines) = (self.shared.clone(), self.slots.len() as u64);
        run.start(&shared, machines);
        self.operators.start(&self.plan);
        self.inject_faults().await?;
        self.heal();
        self.resume_moves().await?;
        self.settle_membership().await?;
        self.settle_shards().await?;
        self.run_with_broken_minority().await?;
        self.recover().await?;
        self.finish_workload().await?;
        self.poll_during(self.operators.clone().finish()).await?;
        self.poll_during(async {
            run.finish_migration(&shared, machines).await;
            run.await_expiry().await;
            run.finish_jobs(&shared, machines).await
        })
        .await?;
        self.probe_nodes(&self.members.clone()).await?;
        self.follow_procedure().await?;
        timeline::stage("audit");
        self.check_resources().await?;
        // The profile of applications leaves it to the others to test the disks.
        if self.plan.profile != Profile::Application {
            timeline::stage("power cycle");
            self.power_cycle().await?;
            self.settle_shards().await?;
        }
        for index in self.members.clone() {
            let handle = self.member_handle(index)?;
            self.poll_during(verify(&handle)).await?;
        }
        self.compare_replicas().await?;
        let handle = self.member_handle(self.topology().leader_or_first())?;
        self.poll_during(run.check(&handle, base.join("replay"))).await?;
        run.verdict()?;
        if generated::has(plan) { self.poll_during(self.operators.clone().audit()).await } else { Ok(()) }
    }

    /// Each of these nodes reads the newest version and commits.
    pub(super) async fn probe_nodes(&mut self, these: &BTreeSet<usize>) -> Result<(), Violation> {
        for index in these {
            let mut outcome = None;
            for _ in 0..PROBE_ATTEMPTS_MAX {
                let handle = self.member_handle(*index)?;
                let probe = handle.run(|databases| async move {
                    commit_nothing(databases.main().node(), now() + RECOVERY_TIME_MAX).await
                });
                outcome = self.poll_during(async { Ok(probe.await) }).await?;
                if matches!(outcome, Some(Ok(()))) {
                    break;
                }
            }
            if !matches!(outcome, Some(Ok(()))) {
                let detail = format!("node {} of a healed cluster: a commit ended as {outcome:?}", index + 1);
                muted_checkers::unless_muted(Err(Violation::new("liveness", "no-answer", detail)))?;
            }
        }
        Ok(())
    }

    fn member_handle(&self, index: usize) -> Result<NodeHandle, Violation> {
        let handle = self.slots[index].handle().cloned();
        handle.ok_or_else(|| Violation::new("liveness", "down", format!("node {}", index + 1)))
    }
}

/// A key makes an empty transaction go through the log.
pub(super) async fn commit_nothing(node: &Node, deadline: Instant) -> Result<(), Error> {
    let idempotency = Some(IdempotencyKey(node.runtime().random().to_be_bytes().to_vec()));
    let transaction = node.begin(Consistency::Strong, deadline).await?;
    transaction.commit(CommitOptions { idempotency, answer: Vec::new() }, deadline).await.map(drop)
}

/// Compares a node's indexes with its documents.
async fn verify(handle: &NodeHandle) -> Result<(), Violation> {
    if handle.rebuilt {
        let detail = format!("the store of node {} was damaged, and built anew from the log", handle.number);
        muted_checkers::unless_muted(Err(Violation::new("recovery", "rebuilt", detail)))?;
    }
    let report = handle.verify().await;
    let report = report.ok_or_else(|| Violation::new("recovery", "hangs", "verification was not answered"))?;
    let report = report.map_err(|error| Violation::new("recovery", "unreadable", error))?;
    let problem = report.problems.first().map(|problem| Violation::new("verify", "index-differs", problem.clone()));
    muted_checkers::unless_muted(problem.map_or(Ok(()), Err)).map(drop)
}
