//! What a healed cluster over regions owes: its leader is where it is preferred and stays, and each request crosses to
//! the leader as often as the manual says. Virtual time counts those round trips. A node that is cut off owes a refusal.

use super::liveness::violation;
use super::{Cluster, now};
use crate::check::Violation;
use crate::node::CHANGE_TIME_MAX;
use crate::plan::Geography;
use crate::{timeline, trace};
use std::time::Duration;
use vivarium_consensus::{CommitOptions, Consistency, Error, IdempotencyKey, Node};
use vivarium_storage::Version;
use vivarium_storage::runtime::{self, sometimes};

/// A voter has kept up for 30 s, and one attempt to hand over to it may have failed a moment before.
const RETURN_TIME_MAX: Duration = Duration::from_secs(100);
/// The simulator's own latencies of the network and the disks on the way of one request.
const OVERHEAD_MAX: Duration = Duration::from_millis(100);
/// The least of so many times counts: a request may wait for an unrelated one.
const MEASUREMENTS: usize = 3;
/// The bound of the read that has to be local.
const STALENESS_MAX: Duration = Duration::from_secs(2);
/// By then a node has noticed that it is cut off, even if that has just happened.
const REFUSAL_TIME_MAX: Duration = Duration::from_secs(15);

impl Cluster {
    /// Sets the preferred region, if the plan has one.
    pub(super) async fn prefer_region(&mut self) -> Result<(), Violation> {
        let Some(geography) = self.plan.knobs.geography.filter(|it| it.preferred_machine != 0) else { return Ok(()) };
        self.set_preferred(vec![geography.region(geography.preferred_machine)]).await
    }

    /// Checks where the leader is and what requests cost, and that no election happens meanwhile.
    pub(super) async fn check_regions(&mut self) -> Result<(), Violation> {
        let Some(geography) = self.plan.knobs.geography else { return Ok(()) };
        timeline::stage("round trips");
        // An operator's transfer may still be retried.
        self.poll_for(CHANGE_TIME_MAX).await?;
        if geography.preferred_machine != 0 {
            self.await_preferred_leader(geography).await?;
            self.set_preferred(Vec::new()).await?;
        }
        self.recover().await?;
        let (leader, term) = (self.topology().leader_or_first(), self.newest_term());
        for index in self.members.clone() {
            self.count_round_trips(geography, index, leader).await?;
        }
        if self.newest_term() != term {
            return violation("election-in-calm", format!("the term was {term:?}, and is {:?}", self.newest_term()));
        }
        Ok(())
    }

    /// A node that is cut off must not let a reader wait for a version that it lacks.
    pub(super) async fn read_while_cut_off(&mut self, index: usize) -> Result<(), Violation> {
        let Some(handle) = self.slots[index].handle().cloned() else { return Ok(()) };
        let reading = handle.run(|databases| async move {
            let (later, deadline) = (Consistency::AtLeast(Version(u64::MAX)), runtime::now() + REFUSAL_TIME_MAX);
            databases.main().node().begin(later, deadline).await.map(drop)
        });
        match self.poll_during(async { Ok(reading.await) }).await? {
            Some(Err(Error::DeadlineExceeded)) => {
                violation("cut-off-node-waits", format!("a read waits at machine {} until its deadline", index + 1))
            }
            _ => Ok(()),
        }
    }

    async fn set_preferred(&mut self, regions: Vec<String>) -> Result<(), Violation> {
        self.insist("the preferred regions are set", async |handle| {
            let regions = regions.clone();
            let prefer = handle.run(|databases| async move {
                databases.main().node().prefer_regions(&regions, runtime::now() + CHANGE_TIME_MAX).await.is_ok()
            });
            prefer.await == Some(true)
        })
        .await
    }

    async fn await_preferred_leader(&mut self, geography: Geography) -> Result<(), Violation> {
        let region = geography.region(geography.preferred_machine);
        let is_preferred = |index: usize| geography.region(index as u64 + 1) == region;
        let since = now();
        while self.members.iter().copied().any(is_preferred) && !self.leader().is_some_and(is_preferred) {
            if now() - since > RETURN_TIME_MAX {
                return violation("leader-stays-away", format!("after {RETURN_TIME_MAX:?} no node of {region} leads"));
            }
            self.poll_for(OVERHEAD_MAX).await?;
        }
        Ok(())
    }

    async fn count_round_trips(&mut self, geography: Geography, index: usize, leader: usize) -> Result<(), Violation> {
        let Some(handle) = self.slots[index].handle().cloned() else { return Ok(()) };
        let distance = |member: usize| geography.round_trip(member as u64 + 1, leader as u64 + 1);
        let votes = |member: &&usize| {
            self.slots[**member].machine.status().is_none_or(|status| status.voters.contains(&status.node))
        };
        // The leader's wait for a majority, of which `counted` needs no further round trip.
        let majority = |counted: usize| {
            let wait = |member: &usize| if *member == counted { Duration::ZERO } else { distance(*member) };
            let mut waits = Vec::from_iter(self.members.iter().filter(votes).map(wait));
            waits.sort_unstable();
            waits[waits.len() / 2]
        };
        let limits = [
            ("a commit with an idempotency key", distance(index) + majority(leader) + OVERHEAD_MAX),
            ("a strong read", distance(index) + majority(index) + OVERHEAD_MAX),
            ("a read within its bound", Duration::ZERO),
        ];
        let measuring = handle.run(|databases| async move { measure(databases.main().node()).await });
        let times = match self.poll_during(async { Ok(measuring.await) }).await? {
            Some(Ok(times)) => times,
            ended => return violation("no-answer", format!("machine {} of a healed cluster: {ended:?}", index + 1)),
        };
        trace::event("audit", &format!("machine {} takes {times:?} of {limits:?}", index + 1), &[]);
        if distance(index) > OVERHEAD_MAX {
            sometimes("round trips to a distant leader are counted");
        }
        match limits.into_iter().zip(times).find(|((_, limit), time)| time > limit) {
            Some(((what, limit), time)) => violation(
                "needless-round-trip",
                format!("{what} at machine {} takes {time:?}, not {limit:?}", index + 1),
            ),
            None => Ok(()),
        }
    }
}

/// The times of a commit with a key, of a strong read, and of a bounded read long after the last strong one.
async fn measure(node: &Node) -> Result<[Duration; 3], Error> {
    let deadline = runtime::now() + RETURN_TIME_MAX;
    let (mut commit, mut strong) = (Duration::MAX, Duration::MAX);
    for _ in 0..MEASUREMENTS {
        let began = runtime::now();
        drop(node.begin(Consistency::Strong, deadline).await?);
        strong = strong.min(began.elapsed());
        let began = runtime::now();
        let idempotency = Some(IdempotencyKey(node.runtime().random().to_be_bytes().to_vec()));
        let transaction = node.begin(Consistency::Stale, deadline).await?;
        transaction.commit(CommitOptions { idempotency, answer: Vec::new() }, deadline).await?;
        commit = commit.min(began.elapsed());
    }
    drop(node.begin(Consistency::Within(STALENESS_MAX), deadline).await?);
    runtime::sleep(STALENESS_MAX + OVERHEAD_MAX).await;
    let began = runtime::now();
    drop(node.begin(Consistency::Within(STALENESS_MAX), deadline).await?);
    Ok([commit, strong, began.elapsed()])
}
