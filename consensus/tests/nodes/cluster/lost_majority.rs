//! After a forced recovery, former members that kept their data are refused with an explanation.

use super::fixture::{Cluster, read, soon, until, write};
use vivarium_consensus::{LostMajority, MemberState, Node, confirm_membership, recover};
use vivarium_storage::{DataFolder, Version};

async fn trouble_with(node: &Node, other: u64) -> Option<String> {
    let members = node.members().ok()?;
    members.into_iter().find(|member| member.node == other)?.connection?.last_error
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_recovered_cluster_refuses_a_former_member() {
    let mut cluster = Cluster::of(3).await;
    write(&cluster.nodes[&cluster.leader(None).await], "before", "1").await.unwrap();
    let caught_up = |node: &Node| node.status().applied_index;
    let newest = caught_up(&cluster.nodes[&cluster.leader(None).await]);
    until("all have all", || async { cluster.nodes.values().all(|node| caught_up(node) >= newest) }).await;
    for number in [3, 2, 1] {
        cluster.nodes.remove(&number).unwrap().close().await.unwrap();
    }
    let kept = recover(&cluster.options(1), false).await.unwrap().version;
    let report = recover(&cluster.options(1), true).await.unwrap();
    assert_eq!(report.others, [2, 3]);
    cluster.open(1).await;
    write(&cluster.nodes[&1], "after", "1").await.unwrap();

    // One of the other nodes restarts with its old data.
    let outcast = Node::open(cluster.options(2)).await.unwrap();
    until("it is told why nobody talks to it", || async {
        trouble_with(&outcast, 1).await.is_some_and(|trouble| {
            trouble.starts_with("this node belongs to the cluster before its recovery of 20")
                && trouble.contains("stop this node, move its data directory aside")
        })
    })
    .await;
    // New members learn the new epoch.
    let joined = cluster.grow().await;
    assert_eq!(joined, 4);
    write(&cluster.nodes[&joined], "joined", "1").await.unwrap();
    assert!(read(&cluster.nodes[&joined], "before").await.unwrap().is_some());
    let lost = cluster.nodes[&joined].store().unwrap().snapshot().lost_around(Version(report.version.0 - 1)).unwrap();
    assert!(lost.is_some_and(|lost| lost.kept >= kept && lost.resumed == report.version), "{lost:?}");
    let members = cluster.nodes[&1].members().unwrap();
    let voters: Vec<u64> =
        members.iter().filter(|member| member.state == MemberState::Voter).map(|member| member.node).collect();
    assert_eq!(voters, [1, 4]);
    assert!(read(&outcast, "after").await.is_err(), "it hears of nothing, and decides nothing");
    outcast.close().await.unwrap();
    drop(outcast);
    let refusal = confirm(&cluster, 2).await.unwrap_err();
    assert!(refusal.contains("node 2, which belongs to the cluster before its"), "{refusal}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_closes_while_it_looks_for_a_leader_unlocks_its_folder() {
    let mut cluster = Cluster::of(2).await;
    cluster.close(2).await;
    cluster.close(1).await;
    // An address that accepts connections and never answers keeps the announcer in its round.
    let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut options = cluster.options(1);
    options.cluster.as_mut().unwrap().others = vec![silent.local_addr().unwrap().to_string()];
    let node = Node::open(options).await.unwrap();
    let _probe = silent.accept().await.unwrap();
    node.close().await.unwrap();
    drop(node);
    DataFolder::open(&cluster.path(1)).unwrap();
}

/// Asks the first running node about the folder of another.
async fn confirm(cluster: &Cluster, number: u64) -> Result<bool, String> {
    let (options, member) = (cluster.options(number), cluster.address());
    let peer = options.cluster.as_ref().unwrap();
    let confirmed = confirm_membership(&options.dir, peer, &cluster.token, &member, &options.runtime).await;
    confirmed.map_err(|error| error.to_string())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removed_member_and_a_lost_majority_are_named() {
    let mut cluster = Cluster::of(2).await;
    let (node, third) = (cluster.nodes[&1].clone(), cluster.admit().await);
    assert_eq!((confirm(&cluster, third).await, node.lost_majority()), (Ok(true), None));
    node.remove_member(third, soon()).await.unwrap();
    assert!(confirm(&cluster, third).await.unwrap_err().contains("node 3, which was removed"));
    cluster.close(2).await;
    let lost = Some(LostMajority { voters: 2, unreachable: vec![2] });
    until("it notices", || async { node.lost_majority() == lost }).await;
    assert!(confirm(&cluster, third).await.is_err(), "that needs no leader");
    cluster.open(2).await;
    until("it has its majority again", || async { node.lost_majority().is_none() }).await;
}
