//! Every node accepts every request.

use super::fixture::{Cluster, key, read, soon, until, write};
use std::time::Duration;
use vivarium_consensus::{CommitOptions, Consistency, Error, IdempotencyKey};
use vivarium_storage::{Space, runtime};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_is_written_through_any_node_is_read_strongly_on_every_node() {
    let cluster = Cluster::of(3).await;
    let mut last = vivarium_storage::Version(0);
    for nth in 0..10 {
        for (number, node) in &cluster.nodes {
            let value = format!("{nth} through {number}");
            let version = write(node, "a", &value).await.unwrap();
            assert!(version > last, "versions ascend over all nodes");
            last = version;
            for other in cluster.nodes.values() {
                assert_eq!(read(other, "a").await.unwrap().as_deref(), Some(value.as_bytes()));
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_conflict_is_found_whichever_nodes_the_two_come_through() {
    let cluster = Cluster::of(3).await;
    let nodes: Vec<_> = cluster.nodes.values().collect();
    write(nodes[0], "a", "0").await.unwrap();
    let mut first = nodes[1].begin(Consistency::Strong, soon()).await.unwrap();
    let mut second = nodes[2].begin(Consistency::Strong, soon()).await.unwrap();
    for transaction in [&mut first, &mut second] {
        transaction.get_many(Space::Index, &[key("a")]).await.unwrap();
        transaction.put(Space::Index, key("a"), b"1".to_vec());
    }
    first.commit(CommitOptions::default(), soon()).await.unwrap();
    let refused = second.commit(CommitOptions::default(), soon()).await;
    assert!(matches!(refused, Err(Error::Conflict)), "{refused:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_key_is_used_once_whichever_node_it_comes_through() {
    let cluster = Cluster::of(3).await;
    let mut outcomes = Vec::new();
    for (number, node) in &cluster.nodes {
        let mut transaction = node.begin(Consistency::Strong, soon()).await.unwrap();
        transaction.put(Space::Index, key(&number.to_string()), b"1".to_vec());
        let options =
            CommitOptions { idempotency: Some(IdempotencyKey(b"once".to_vec())), answer: vec![*number as u8] };
        outcomes.push(transaction.commit(options, soon()).await.unwrap());
    }
    assert!(outcomes.iter().all(|outcome| *outcome == outcomes[0]), "{outcomes:?}");
    let node = &cluster.nodes[&2];
    let written = [read(node, "1").await.unwrap(), read(node, "2").await.unwrap(), read(node, "3").await.unwrap()];
    assert_eq!(written.iter().flatten().count(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_leader_closes_a_version_after_the_last_commit() {
    let cluster = Cluster::of(3).await;
    let follower = cluster.follower().await;
    let node = &cluster.nodes[&follower];
    let version = write(node, "a", "1").await.unwrap();
    let later = vivarium_storage::Version(version.0 + 1);
    let mut transaction = node.begin(Consistency::At(later), soon()).await.unwrap();
    let cells = transaction.get_many(Space::Index, &[key("a")]).await.unwrap();
    assert_eq!(cells[0].as_ref().map(|cell| cell.version), Some(version));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_go_on_after_the_leader_is_gone_and_nothing_acknowledged_is_lost() {
    let mut cluster = Cluster::of(3).await;
    let leader = cluster.leader(None).await;
    write(&cluster.nodes[&leader], "a", "1").await.unwrap();
    // Closing hands leadership over first.
    cluster.close(leader).await;
    let (_, survivor) = cluster.nodes.iter().next().unwrap();
    let survivor = survivor.clone();
    until("the others go on", || async { write(&survivor, "b", "2").await.is_ok() }).await;
    for node in cluster.nodes.values() {
        assert_eq!(read(node, "a").await.unwrap().as_deref(), Some(&b"1"[..]));
    }
    let back = cluster.open(leader).await;
    until("the old leader has caught up", || async {
        read(&back, "b").await.is_ok_and(|value| value.as_deref() == Some(&b"2"[..]))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_majority_requests_fail_instead_of_hanging() {
    let mut cluster = Cluster::of(3).await;
    let numbers: Vec<u64> = cluster.nodes.keys().copied().collect();
    cluster.close(numbers[1]).await;
    cluster.close(numbers[2]).await;
    let alone = cluster.nodes[&numbers[0]].clone();
    until("the last one notices", || async {
        let deadline = runtime::now() + Duration::from_secs(10);
        matches!(alone.begin(Consistency::Strong, deadline).await, Err(Error::Unavailable { .. }))
    })
    .await;
    let mut stale = alone.begin(Consistency::Stale, soon()).await.unwrap();
    stale.put(Space::Index, key("a"), b"1".to_vec());
    let refused = stale.commit(CommitOptions::default(), runtime::now() + Duration::from_secs(5)).await;
    assert!(matches!(refused, Err(Error::Unavailable { .. })), "{refused:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_bounded_stale_read_is_no_older_than_it_may_be() {
    let mut cluster = Cluster::of(3).await;
    let follower = cluster.follower().await;
    let node = cluster.nodes[&follower].clone();
    let leader = cluster.nodes[&cluster.leader(None).await].clone();
    let within = |age| node.begin(Consistency::Within(age), runtime::now() + Duration::from_secs(5));
    for nth in 0..20 {
        let written = write(&leader, "a", &nth.to_string()).await.unwrap();
        // A staleness bound of zero is a strong read.
        assert!(within(Duration::ZERO).await.unwrap().version() >= written);
    }
    let numbers: Vec<u64> = cluster.nodes.keys().copied().filter(|number| *number != follower).collect();
    for number in numbers {
        cluster.close(number).await;
    }
    // It may serve a read within the bound of its last confirmation, but not beyond.
    assert!(within(Duration::from_secs(3600)).await.is_ok());
    let refused = within(Duration::from_millis(1)).await.map(|_| ());
    assert!(matches!(refused, Err(Error::Unavailable { .. } | Error::DeadlineExceeded)), "{refused:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commits_that_are_forwarded_together_keep_their_own_outcomes() {
    let cluster = Cluster::of(2).await;
    let node = &cluster.nodes[&cluster.follower().await];
    let mut commits = Vec::new();
    // Ten that conflict, ten with one idempotency key, and independent ones.
    for nth in 0..100 {
        let mut transaction = node.begin(Consistency::Strong, soon()).await.unwrap();
        let written = [key(&nth.max(9).to_string())];
        transaction.get_many(Space::Index, &written).await.unwrap();
        transaction.put(Space::Index, written[0].clone(), vec![nth]);
        let idempotency = (10..20).contains(&nth).then(|| IdempotencyKey(b"once".to_vec()));
        commits.push(transaction.commit(CommitOptions { idempotency, answer: vec![nth] }, soon()));
    }
    let outcomes = futures_util::future::join_all(commits).await;
    assert_eq!(outcomes[..10].iter().filter(|outcome| matches!(outcome, Err(Error::Conflict))).count(), 9);
    assert!(outcomes[10..20].iter().all(|outcome| outcome.as_ref().unwrap() == outcomes[10].as_ref().unwrap()));
    let keys = Vec::from_iter((20..100).map(|nth| key(&nth.to_string())));
    let leader = &cluster.nodes[&cluster.leader(None).await];
    for (node, consistency) in [(node, Consistency::Stale), (leader, Consistency::Strong)] {
        let cells = node.begin(consistency, soon()).await.unwrap().get_many(Space::Index, &keys).await.unwrap();
        for (cell, outcome) in cells.into_iter().zip(&outcomes[20..]) {
            assert_eq!(cell.unwrap().version, outcome.as_ref().unwrap().version);
        }
    }
}
