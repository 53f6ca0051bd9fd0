//! Bootstraps a new folder without an operator: it joins the cluster of its seed addresses, or founds it. See
//! docs/decisions/clusters.md#founding.
//!
//! Invariant: a cluster is founded only after an instant at which every seed was a new folder with no join in flight.

mod probe;
mod verdict;

pub(crate) use probe::answer_probe;

use super::join::{JoinClient, NodeAssignment, adopt};
use super::token::Token;
use crate::options::ClusterOptions;
use crate::recovery::FIRST_NODE;
use crate::rpc::Request;
use crate::running_node::NodeStatus;
use crate::state_machine::{FeatureLevel, JoinId};
use crate::transport::{Transport, TransportOptions, UNASSIGNED};
use crate::{Error, Result};
use futures_util::future::join_all;
use probe::{Newcomer, ProbeResult, SeedState};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use verdict::FoundingVerdict;
use vivarium_storage::runtime::{Instant, Runtime, mutant, now, sleep, sometimes};
use vivarium_storage::{DataFolder, Epoch, Identity, Leftovers};

/// The pause between two rounds of probes.
const ROUND_INTERVAL: Duration = Duration::from_millis(200);
/// How long all seeds must stay new. It exceeds the transport's longest backoff, so that a member which the list omits
/// dials one of them meanwhile.
const CONFIRMATION_TIME: Duration = Duration::from_secs(3);
/// The timeout of a join, which may have to wait for an election.
const JOIN_TIME_MAX: Duration = Duration::from_secs(5);
/// How often the wait is logged while its reason is unchanged, and the minimum interval when it changes.
const WARN_INTERVAL: Duration = Duration::from_secs(10);
const WARN_INTERVAL_MIN: Duration = Duration::from_secs(1);

/// Makes the folder a node of the cluster of `token`, whose nodes are at `options.others`. Waits indefinitely, and logs
/// the reason; dropping the future cancels it. A folder that holds a node of that cluster is left alone.
///
/// # Errors
/// `Refused` if the folder belongs to another cluster; `Listen`; data folder errors.
pub async fn found_or_join(dir: &Path, options: &ClusterOptions, token: &Token, runtime: &Runtime) -> Result<()> {
    let folder = DataFolder::open(dir)?;
    if let Some(identity) = folder.identity()? {
        return check_token(&folder, &identity, token);
    }
    if matches!(folder.leftovers(), Some(Leftovers::Node(_))) {
        // Opening the node refuses these leftovers, with advice.
        return Ok(());
    }
    // A founder needs it too: it shows that the secret, which is written before the identity, is not left over from
    // another node.
    let join_id = folder.join_id(|| runtime.document_id().0)?;
    let newcomer = Arc::new(Newcomer::new(options.others.clone(), runtime.clone()));
    let listen = TransportOptions {
        cluster: token.cluster,
        node: UNASSIGNED,
        epoch: Epoch::default(),
        secret: token.secret.clone(),
        listen: options.listen.clone(),
        tls: options.tls.clone(),
        link_delays: options.link_delays.clone(),
        runtime: runtime.clone(),
    };
    let transport = Transport::start(listen, newcomer.clone()).await?;
    let assignment = Search { client: JoinClient { options, token, runtime }, newcomer, join_id }.run().await;
    transport.close().await;
    adopt(&folder, token, &assignment)
}

/// Whether a node that was started with [`found_or_join`] may serve clients. A sole voter may not: if it lost its
/// folder, all seeds could be new again, and would found an empty cluster in place of the one that took writes.
pub fn is_replicated(status: &NodeStatus) -> bool {
    // A planted bug: the founder serves alone.
    status.voters.len() > 1 || mutant("founder-serves-as-sole-voter")
}

fn check_token(folder: &DataFolder, identity: &Identity, token: &Token) -> Result<()> {
    if identity.cluster == token.cluster && folder.secret()?.is_none_or(|secret| secret == token.secret.0) {
        return Ok(());
    }
    let dir = folder.dir().display();
    Err(Error::Refused(format!(
        "it holds node {} of cluster {}, and the join token is not that cluster's. Is the right disk mounted? To build a \
         cluster on this directory, give all nodes the token that `vivarium cluster init --data {dir}` prints",
        identity.node, identity.cluster
    )))
}

/// A new folder's search for its cluster.
struct Search<'a> {
    client: JoinClient<'a>,
    newcomer: Arc<Newcomer>,
    join_id: JoinId,
}

impl Search<'_> {
    async fn run(&self) -> NodeAssignment {
        let seeds = &self.client.options.others;
        // The incarnations of all seeds, and when the first round that saw them ended.
        let mut all_new: Option<(Vec<u64>, Instant)> = None;
        let mut warned = (String::new(), now());
        loop {
            let began = now();
            let answers = join_all(seeds.iter().map(|seed| probe::ask(&self.client, seed))).await;
            let earlier = all_new.take();
            let reason = match verdict::decide(seeds, &answers, self.newcomer.incarnation()) {
                FoundingVerdict::Join(members) => match self.join(&members).await {
                    Ok(assignment) => return assignment,
                    Err(reason) => reason,
                },
                // The responses of one round come from different instants. A response that is equal in two rounds was
                // true in between.
                FoundingVerdict::Found(incarnations) => {
                    match earlier.filter(|(earlier, _)| *earlier == incarnations) {
                        Some((_, since)) if began >= since + CONFIRMATION_TIME => return self.found(),
                        unchanged => all_new = unchanged.or(Some((incarnations, now()))),
                    }
                    "all listed nodes are new; this one founds the cluster if they stay so".to_owned()
                }
                FoundingVerdict::Wait(reason) => reason,
            };
            if now() >= warned.1 + if warned.0 == reason { WARN_INTERVAL } else { WARN_INTERVAL_MIN } {
                tracing::warn!(reason, "this data directory is new, and is waiting to join or found its cluster");
                warned = (reason, now());
            }
            sleep(ROUND_INTERVAL).await;
        }
    }

    fn found(&self) -> NodeAssignment {
        sometimes("a list of new nodes founds a cluster");
        tracing::info!("all listed nodes are new: this one founds the cluster");
        // Every cluster that is founded with this token has the same id. The epoch keeps their nodes apart.
        let epoch = Epoch(self.client.runtime.now_micros());
        NodeAssignment { node: FIRST_NODE, epoch, peers: BTreeMap::new() }
    }

    /// Requests a node id from each member in turn. The error explains why all of them failed.
    async fn join(&self, members: &[&str]) -> std::result::Result<NodeAssignment, String> {
        // A founder must not count this folder as new while an id from an earlier cluster may be in flight to it.
        self.newcomer.begin_join();
        let mut reasons = Vec::new();
        for member in members {
            match self.join_through(member).await {
                Ok(assignment) => return Ok(assignment),
                Err(reason) => reasons.push(format!("{member} does not admit this node: {reason}")),
            }
        }
        self.newcomer.abandon_join();
        Err(reasons.join("; "))
    }

    async fn join_through(&self, member: &str) -> std::result::Result<NodeAssignment, String> {
        // Probe again, because the round's response may have come from a cluster that no longer exists.
        let ProbeResult::State(SeedState::Member { holder }) = probe::ask(&self.client, member).await else {
            return Err("it stopped responding".to_owned());
        };
        let (join_id, level) = (self.join_id, FeatureLevel::running());
        let address = self.client.options.address().to_owned();
        let request = match holder {
            None => Request::Join { join_id, address, level },
            Some(holder) if holder.is_reachable => {
                return Err(format!("node {} has this node's address, {address}, and is running", holder.node));
            }
            Some(holder) => {
                // Otherwise a mistyped address would evict a member that is only restarting.
                let own = SeedState::Joining { incarnation: self.newcomer.incarnation() };
                if probe::ask(&self.client, &address).await != ProbeResult::State(own) {
                    return Err(format!(
                        "{address} is the address of node {}, and does not reach this process",
                        holder.node
                    ));
                }
                Request::Replace { node: holder.node, join_id, address, level }
            }
        };
        let assignment = self.client.request_id(&request, member, now() + JOIN_TIME_MAX).await;
        let assignment = assignment.map_err(|error| error.to_string())?;
        // The holder is this folder itself if the response to an earlier attempt was lost.
        match holder.filter(|holder| holder.node != assignment.node) {
            Some(old) => {
                sometimes("a new folder replaces the member that had its address");
                tracing::warn!(
                    old = old.node,
                    new = assignment.node,
                    "this new directory replaces the node that had its address"
                );
            }
            None => tracing::info!(node = assignment.node, member, "joined the cluster"),
        }
        Ok(assignment)
    }
}
