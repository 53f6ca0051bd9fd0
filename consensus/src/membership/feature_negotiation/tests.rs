//! Clusters in which one member is down, hangs, or runs an older release.

use super::*;
use crate::membership::fixture::{Cluster, until};
use crate::rpc::Response;
use crate::transport::{InboundHandler, ResponseFuture, Transport, TransportOptions};
use crate::{Node, NodeOptions};
use vivarium_storage::Epoch;
use vivarium_storage::runtime::timeout;
use vivarium_storage::wal::GroupId;

const WAIT_MAX: Duration = Duration::from_secs(30);
const OLDER: FeatureLevel = FeatureLevel(FeatureLevel::FLOOR.0 - 1);
const NONE: [u64; 0] = [];

/// Stands in for node 3.
enum MockPeer {
    /// Runs the level [`OLDER`].
    Older,
    /// Stays connected and never responds.
    Hanging,
}

impl InboundHandler for MockPeer {
    fn messages(&self, _: u64, _: Vec<(GroupId, Vec<u8>)>) {}

    fn removed(&self, _: u64) {}

    fn request(&self, _: u64, body: Vec<u8>) -> ResponseFuture {
        let is_probe = matches!(crate::rpc::Request::decode(&body), Ok((crate::rpc::Request::FeatureLevel, _)));
        let response = if is_probe { Response::FeatureLevel(OLDER.0) } else { Response::Done };
        match self {
            MockPeer::Older => Box::pin(std::future::ready(response.encode())),
            MockPeer::Hanging => Box::pin(std::future::pending()),
        }
    }
}

impl MockPeer {
    /// Listens at the address of node 3, and waits until the running nodes have connected.
    async fn start(self, cluster: &Cluster) -> Transport {
        let options = cluster.options(3);
        let is_connected = |node: &Node| node.members().unwrap()[2].connection.as_ref().unwrap().connected;
        until("node 3 is disconnected", || async { !cluster.nodes.values().any(is_connected) }).await;
        let options = TransportOptions {
            cluster: cluster.token.cluster,
            node: 3,
            epoch: Epoch::default(),
            secret: cluster.token.secret.clone(),
            listen: options.cluster.as_ref().unwrap().listen.clone(),
            tls: None,
            link_delays: BTreeMap::new(),
            runtime: options.runtime.clone(),
        };
        let transport = Transport::start(options, Arc::new(self)).await.unwrap();
        until("the mock is connected", || async { cluster.nodes.values().all(is_connected) }).await;
        transport
    }
}

async fn until_recorded(node: &Node, level: FeatureLevel) {
    let recorded = || async { read_levels(&node.running().unwrap(), &node.members().unwrap()).await.unwrap().1[2] };
    until("the level of node 3 is recorded", || async { recorded().await == level }).await;
}

#[tokio::test]
async fn a_standalone_node_responds_without_waiting() {
    let unopened = Cluster::unopened(1 << 20);
    let options = NodeOptions { cluster: None, dir: unopened.dir().join("alone"), ..unopened.options(1) };
    let node = Node::open(options).await.unwrap();
    assert_eq!(futures_util::FutureExt::now_or_never(node.members_below(FeatureLevel::FLOOR)).unwrap().unwrap(), NONE);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_current_member_that_is_down_hanging_or_not_yet_started_is_not_outdated() {
    let mut cluster = Cluster::of(3).await;
    cluster.admit().await;
    let second = &cluster.nodes[&2];
    until("node 2 knows the fourth member", || async { second.members().unwrap().len() == 4 }).await;
    assert_eq!(second.members_below(FeatureLevel::FLOOR).await.unwrap(), NONE);

    cluster.close(3).await;
    let hanging = MockPeer::Hanging.start(&cluster).await;
    assert_eq!(timeout(WAIT_MAX, cluster.nodes[&2].members_below(FeatureLevel::FLOOR)).await.unwrap().unwrap(), NONE);
    hanging.close().await;

    cluster.close_all().await;
    let survivor = cluster.reopen(2).await;
    assert_eq!(survivor.members().unwrap().len(), 4);
    assert_eq!(survivor.members_below(FeatureLevel::FLOOR).await.unwrap(), NONE);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_older_member_is_remembered_and_holds_the_floor_back_until_it_is_upgraded() {
    let mut cluster = Cluster::of(3).await;
    let second = cluster.nodes[&2].clone();
    cluster.close(3).await;
    let downgraded = MockPeer::Older.start(&cluster).await;
    assert_eq!(cluster.nodes[&1].members_below(FeatureLevel::FLOOR).await.unwrap(), [3]);
    until_recorded(&second, OLDER).await;
    downgraded.close().await;
    let refused = second.require_floor(now() + WAIT_MAX).await;
    assert!(matches!(&refused, Err(Error::Refused(reason)) if reason.contains(": node 3. ")), "{refused:?}");

    cluster.reopen(3).await;
    until_recorded(&second, FeatureLevel::CURRENT).await;
    cluster.close(3).await;
    second.require_floor(now() + WAIT_MAX).await.unwrap();
    let mut transaction = second.begin(Consistency::Strong, now() + WAIT_MAX).await.unwrap();
    assert_eq!(transaction.required_level().unwrap(), FeatureLevel::FLOOR);
}
