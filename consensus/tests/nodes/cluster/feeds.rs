//! Feeds over real connections.

use super::fixture::{Cluster, read, soon, until, write};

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
