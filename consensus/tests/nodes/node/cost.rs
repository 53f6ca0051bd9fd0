//! The CPU time of updating a record and one of its index entries: in the store alone, and through a whole node.

use super::fixture::*;
use std::time::Duration;
use vivarium_storage::engine::Apply;
use vivarium_storage::{
    CollectionId, DatabaseId, DocumentBuilder, DocumentId, FieldId, IndexId, Mutation, Position, Space, Value, Version,
    key,
};

const DATABASE: DatabaseId = DatabaseId(1);
const COLLECTION: CollectionId = CollectionId(1);
const INDEX: IndexId = IndexId(1);
const RECORDS: u32 = 2_000;
const WRITERS: u32 = 16;
const COMMITS: u32 = 32_000;

/// The CPU time of all living threads of this process.
fn cpu_time() -> Duration {
    let threads = std::fs::read_dir("/proc/self/task").unwrap();
    let stats = threads.filter_map(|thread| std::fs::read_to_string(thread.unwrap().path().join("schedstat")).ok());
    Duration::from_nanos(stats.map(|stat| stat.split(' ').next().unwrap().parse::<u64>().unwrap()).sum())
}

fn update(nth: u32) -> [Mutation; 3] {
    let id = DocumentId(u128::from(nth % RECORDS).wrapping_mul(u128::MAX / 2_003).to_be_bytes());
    let mut document = DocumentBuilder::new();
    document.set(FieldId(1), Value::String(format!("{nth:300}")));
    let entry = |round: u32| [&key::index(DATABASE, INDEX)[..], &round.to_be_bytes(), &id.0].concat().into();
    let value = Some(document.finish(1, None).unwrap().into());
    [
        Mutation { space: Space::Document, key: key::document(DATABASE, COLLECTION, id), value },
        Mutation { space: Space::Index, key: entry(nth / RECORDS), value: None },
        Mutation { space: Space::Index, key: entry(nth / RECORDS + 1), value: Some([].into()) },
    ]
}

async fn through_the_node(node: &vivarium_consensus::Node) -> Duration {
    let writer = |writer: u32| async move {
        for nth in (writer..COMMITS).step_by(WRITERS as usize) {
            let mut transaction = begin(node).await;
            for Mutation { space, key, value } in update(nth) {
                match value {
                    Some(value) => transaction.put(space, key, value.into()),
                    None => transaction.delete(space, key),
                }
            }
            commit(transaction).await.unwrap();
        }
    };
    let began = cpu_time();
    futures_util::future::join_all((0..WRITERS).map(writer)).await;
    (cpu_time() - began) / COMMITS
}

async fn in_the_store(node: &vivarium_consensus::Node) -> Duration {
    node.close().await.unwrap();
    let store = node.store().unwrap();
    let (Position { index, term, version }, commits) = (store.position(), Vec::from_iter((0..COMMITS).map(update)));
    let position = |nth| Position { index: index + nth, term, version: Version(version.0 + nth) };
    let entries = (1..).zip(&commits).map(|(nth, mutations)| Apply { position: position(nth), mutations });
    let (entries, began) = (Vec::from_iter(entries), cpu_time());
    entries.chunks(WRITERS as usize / 2).for_each(|batch| store.apply(batch).unwrap());
    (cpu_time() - began) / COMMITS
}

async fn report(label: &str, prepare: impl AsyncFn(&vivarium_consensus::Node)) {
    let (_dir, node) = new_node().await;
    prepare(&node).await;
    let applied = in_the_store(&node).await;
    let (_dir, node) = new_node().await;
    prepare(&node).await;
    println!("CPU per {label}: {:?}; to apply it: {applied:?}", through_the_node(&node).await);
}

#[tokio::test]
#[ignore = "a measurement"]
async fn commit_costs() {
    report("commit", async |_| {}).await;
    report("commit with retention", async |node| super::history::retain(node, &[INDEX]).await).await;
}
