//! Clusters in which one member is down, hangs, or runs an older release.

use super::*;
use crate::membership::fixture::{free_address, options, three_voters};
use crate::rpc::{Response, RpcError};
use crate::transport::{InboundHandler, ResponseFuture, Transport, TransportOptions};
use crate::{Node, NodeOptions, Token, join};
use tempfile::TempDir;
use vivarium_storage::runtime::{sleep, timeout};
use vivarium_storage::wal::GroupId;
use vivarium_storage::{DataFolder, Epoch};

const WAIT_MAX: Duration = Duration::from_secs(30);
const NONE: [u64; 0] = [];

/// Stands in for node 3.
enum MockPeer {
    /// Refuses the probe, as a release of level 0 does.
    Baseline,
    /// Stays connected and never responds.
    Hanging,
}

impl InboundHandler for MockPeer {
    fn messages(&self, _: u64, _: Vec<(GroupId, Vec<u8>)>) {}

    fn removed(&self, _: u64) {}

    fn request(&self, _: u64, body: Vec<u8>) -> ResponseFuture {
        let is_probe = matches!(crate::rpc::Request::decode(&body), Ok((crate::rpc::Request::FeatureLevel, _)));
        let response =
            if is_probe { Response::Failed(RpcError::Refused("unknown request".into())) } else { Response::Done };
        match self {
            MockPeer::Baseline => Box::pin(std::future::ready(response.encode())),
            MockPeer::Hanging => Box::pin(std::future::pending()),
        }
    }
}

impl MockPeer {
    /// Listens at the address of node 3, and waits until `nodes` have connected.
    async fn start(self, options: &NodeOptions, token: &Token, nodes: &[Node]) -> Transport {
        let is_connected = |node: &Node| node.members().unwrap()[2].connection.as_ref().unwrap().connected;
        until(async || !nodes.iter().any(is_connected)).await;
        let options = TransportOptions {
            cluster: token.cluster,
            node: 3,
            epoch: Epoch::default(),
            secret: token.secret.clone(),
            listen: options.cluster.as_ref().unwrap().listen.clone(),
            tls: None,
            link_delays: BTreeMap::new(),
            runtime: options.runtime.clone(),
        };
        let transport = Transport::start(options, Arc::new(self)).await.unwrap();
        until(async || nodes.iter().all(is_connected)).await;
        transport
    }
}

async fn until(condition: impl AsyncFn() -> bool) {
    let deadline = now() + WAIT_MAX;
    while !condition().await {
        assert!(now() < deadline, "the condition was not met in time");
        sleep(Duration::from_millis(20)).await;
    }
}

async fn until_recorded(node: &Node, level: FeatureLevel) {
    until(async || read_levels(&node.running().unwrap(), &node.members().unwrap()).await.unwrap().1[2] == level).await;
}

async fn restart(options: &NodeOptions) -> Node {
    until(async || DataFolder::open(&options.dir).is_ok()).await;
    Node::open(options.clone()).await.unwrap()
}

#[tokio::test]
async fn a_standalone_node_responds_without_waiting() {
    let dir = TempDir::new().unwrap();
    let node = Node::open(NodeOptions { cluster: None, ..options(&dir, 1, "") }).await.unwrap();
    assert_eq!(futures_util::FutureExt::now_or_never(node.outdated_members()).unwrap().unwrap(), NONE);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_current_member_that_is_down_hanging_or_not_yet_started_is_not_outdated() {
    let dir = TempDir::new().unwrap();
    let (mut nodes, all, token) = three_voters(&dir).await;
    let fourth = options(&dir, 4, &free_address());
    let (cluster, member) = (fourth.cluster.as_ref().unwrap(), &all[1].cluster.as_ref().unwrap().listen);
    join(&fourth.dir, cluster, &token, member, &fourth.runtime, now() + WAIT_MAX).await.unwrap();
    assert_eq!(nodes[1].outdated_members().await.unwrap(), NONE);

    nodes.pop().unwrap().close().await.unwrap();
    let hanging = MockPeer::Hanging.start(&all[2], &token, &nodes).await;
    assert_eq!(timeout(WAIT_MAX, nodes[1].outdated_members()).await.unwrap().unwrap(), NONE);
    hanging.close().await;

    for node in nodes {
        node.close().await.unwrap();
    }
    let survivor = restart(&all[1]).await;
    assert_eq!(survivor.members().unwrap().len(), 4);
    assert_eq!(survivor.outdated_members().await.unwrap(), NONE);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_downgrade_is_detected_and_remembered_until_the_member_is_upgraded() {
    let dir = TempDir::new().unwrap();
    let (mut nodes, all, token) = three_voters(&dir).await;
    nodes.pop().unwrap().close().await.unwrap();
    let downgraded = MockPeer::Baseline.start(&all[2], &token, &nodes).await;
    assert_eq!(nodes[0].outdated_members().await.unwrap(), [3]);
    until_recorded(&nodes[1], FeatureLevel::BASELINE).await;
    downgraded.close().await;
    assert_eq!(nodes[1].outdated_members().await.unwrap(), [3]);

    let upgraded = restart(&all[2]).await;
    until_recorded(&nodes[1], FeatureLevel::CURRENT).await;
    upgraded.close().await.unwrap();
    assert_eq!(nodes[1].outdated_members().await.unwrap(), NONE);
}
