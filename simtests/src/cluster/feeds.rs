//! What the feeds of a healed cluster owe: they keep up, and a learner that is cut off from its source still serves.
//! One that is cut off from all nodes gives up its leader.

use super::application::commit_nothing;
use super::liveness::violation;
use super::{Cluster, RECOVERY_TIME_MAX};
use crate::check::Violation;
use crate::timeline;
use std::time::Duration;
use vivarium_consensus::{Consistency, Error, FeedStatus, Node};
use vivarium_storage::runtime::{self, sometimes};

/// A feed that fell back before the healing has begun again by then.
const RETURN_TIME: Duration = Duration::from_secs(12);

impl Cluster {
    /// Writes and reads through the last fed learner, with and without its source.
    pub(super) async fn check_feeds(&mut self) -> Result<(), Violation> {
        if self.voter_count() == self.members.len() {
            return Ok(());
        }
        timeline::stage("feeds");
        self.poll_for(RETURN_TIME).await?;
        self.recover().await?;
        let (leader, term) = (self.topology().leader_or_first(), self.newest_term());
        let before = self.feeds_of(leader).await?;
        let slot = |node: &u64| {
            let runs = |index: &usize| self.slots[*index].machine.status().is_some_and(|status| status.node == *node);
            self.members.iter().copied().find(runs)
        };
        let last = before.sources.last_key_value().and_then(|(learner, source)| slot(learner).zip(slot(source)));
        let Some((learner, source)) = last else { return Ok(()) };
        self.expect_service(learner).await?;
        let after = self.feeds_of(leader).await?;
        if after.fallbacks > before.fallbacks && self.newest_term() == term {
            return violation("fallback-in-calm", format!("the leader had {before:?}, and has {after:?}"));
        }
        sometimes("a learner is cut off from its source");
        let partition = self.network.split([(learner, source), (source, learner)].into());
        self.expect_service(learner).await?;
        self.network.end_partition(partition);
        self.isolate(learner).await?;
        self.await_connections(learner).await?;
        self.recover().await
    }

    /// While a node names a leader, its requests wait for that one until their deadline.
    async fn isolate(&mut self, learner: usize) -> Result<(), Violation> {
        let others = self.members.iter().copied().filter(|other| *other != learner);
        let partition = self.network.split(others.flat_map(|other| [(learner, other), (other, learner)]).collect());
        let leader = |cluster: &Cluster| cluster.slots[learner].machine.status().and_then(|status| status.leader);
        self.poll_until(async |cluster| Ok(leader(cluster).is_none())).await?;
        self.network.end_partition(partition);
        leader(self).map_or(Ok(()), |leader| {
            violation("silent-leader-kept", format!("machine {} is cut off, and follows node {leader}", learner + 1))
        })
    }

    async fn await_connections(&mut self, index: usize) -> Result<(), Violation> {
        let reaches_all = async |cluster: &mut Cluster| {
            for other in cluster.members.clone().into_iter().filter(|other| *other != index) {
                if !cluster.are_connected(index, other).await? {
                    return Ok(false);
                }
            }
            Ok(true)
        };
        if !self.poll_until(reaches_all).await? {
            return violation("no-reconnection", format!("machine {} does not reach all others", index + 1));
        }
        Ok(())
    }

    async fn feeds_of(&mut self, index: usize) -> Result<FeedStatus, Violation> {
        let Some(handle) = self.slots[index].handle().cloned() else { return Ok(FeedStatus::default()) };
        let feeds = handle.run(|databases| async move { databases.main().node().feeds() });
        self.poll_during(async { Ok(feeds.await.unwrap_or_default()) }).await
    }

    /// Nothing is owed if an operator's transfer moves the leadership meanwhile, or the node gets a snapshot.
    async fn expect_service(&mut self, index: usize) -> Result<(), Violation> {
        let Some(handle) = self.slots[index].handle().cloned() else { return Ok(()) };
        let term = self.newest_term();
        let serving = handle.run(|databases| async move { write_and_read(databases.main().node()).await });
        let ended = self.poll_during(async { Ok(serving.await) }).await?;
        if matches!(ended, Some(Ok(()) | Err(Error::Reopened))) || self.newest_term() != term {
            return Ok(());
        }
        violation("learner-starves", format!("machine {} of a healed cluster: {ended:?}", index + 1))
    }
}

async fn write_and_read(node: &Node) -> Result<(), Error> {
    let deadline = runtime::now() + RECOVERY_TIME_MAX;
    commit_nothing(node, deadline).await?;
    node.begin(Consistency::Strong, deadline).await.map(drop)
}
