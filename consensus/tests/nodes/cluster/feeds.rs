//! Learners and their feeds, over real connections.

use super::fixture::{Cluster, key, read, soon, until, write};
use vivarium_consensus::{CommitOptions, Consistency, Error};
use vivarium_storage::{Space, Version, runtime};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_fed_learner_serves_outlives_its_source_and_takes_its_vote() {
    let mut cluster = Cluster::of(7).await;
    for _ in 8..=10 {
        let number = cluster.admit().await;
        cluster.open(number).await;
    }
    let learner = cluster.nodes[&8].clone();
    let source_other_than = async |former: Option<u64>| {
        let mut source = None;
        until("the learner has a source", || {
            source = learner.feeds().source;
            std::future::ready(source.is_some() && source != former)
        })
        .await;
        source.unwrap()
    };
    let source = source_other_than(None).await;
    write(&learner, "a", "1").await.unwrap();
    assert_eq!(read(&cluster.nodes[&9], "a").await.unwrap().as_deref(), Some(&b"1"[..]));
    assert_eq!(cluster.nodes[&source].scrub().await.unwrap().remnants, [], "its purge is only postponed");
    cluster.close(source).await;
    source_other_than(Some(source)).await;
    write(&cluster.nodes[&10], "a", "2").await.unwrap();
    assert_eq!(read(&learner, "a").await.unwrap().as_deref(), Some(&b"2"[..]));
    learner.remove_member(source, soon()).await.unwrap();
    cluster.until_votes(8).await;
    until("a voter has no source", || async { learner.feeds().source.is_none() }).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_learner_without_a_leader_refuses_before_the_deadline() {
    let mut cluster = Cluster::of(7).await;
    let number = cluster.admit().await;
    let learner = cluster.open(number).await;
    until("the learner serves", || async { write(&learner, "a", "1").await.is_ok() }).await;
    let leader = cluster.leader(None).await;
    for voter in (1..=7).filter(|voter| *voter != leader) {
        cluster.close(voter).await;
    }
    let refused = read(&learner, "a").await;
    assert!(matches!(refused, Err(Error::Unavailable { .. })), "beside the former leader: {refused:?}");
    let refused = learner.begin(Consistency::AtLeast(Version(u64::MAX)), soon()).await.map(drop);
    assert!(matches!(refused, Err(Error::Unavailable { .. })), "a version that it lacks: {refused:?}");

    cluster.close(leader).await;
    let deadline = soon();
    let mut transaction = learner.begin(Consistency::Stale, deadline).await.unwrap();
    transaction.put(Space::Index, key("a"), b"2".to_vec());
    let refused = transaction.commit(CommitOptions::default(), deadline).await;
    assert!(matches!(refused, Err(Error::Unavailable { .. })) && runtime::now() < deadline, "alone: {refused:?}");
}
