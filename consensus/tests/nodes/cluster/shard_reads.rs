//! What reads of other nodes' shards return, and how many calls they cost.

use super::fixture::soon;
use super::shards::spread;
use vivarium_consensus::shards::Replicas;
use vivarium_consensus::{CommitOptions, Consistency, Error, Node, Transaction};
use vivarium_storage::document::Projection;
use vivarium_storage::engine::{ReadAhead, Scan, Shard, catalog_key};
use vivarium_storage::key::{self, Direction};
use vivarium_storage::{
    CollectionId, DatabaseId, Document, DocumentBuilder, DocumentId, FieldId, IndexId, Key, KeyRange, Space, Value,
    ValueRef,
};

const OF: (DatabaseId, CollectionId) = (DatabaseId(1), CollectionId(1));
const INDEX: IndexId = IndexId(2);
const NUMBER: FieldId = FieldId(1);
const TEXT: FieldId = FieldId(2);

fn ids() -> impl Iterator<Item = DocumentId> {
    (1u128..).map(|nth| DocumentId(nth.to_be_bytes()))
}

fn document_key(id: DocumentId) -> Key {
    key::document(OF.0, OF.1, id)
}

fn entry_key(nth: usize) -> Key {
    let mut key = key::index(OF.0, INDEX);
    key::encode(ValueRef::Int(nth as i64), Direction::Ascending, &mut key);
    key.into()
}

async fn begin(node: &Node) -> Transaction {
    node.begin(Consistency::Strong, soon()).await.unwrap()
}

/// Writes long documents that are numbered from `first`, with a unique entry for each.
async fn put(node: &Node, ids: &[DocumentId], first: i64) {
    loop {
        let mut transaction = begin(node).await;
        for (nth, id) in ids.iter().enumerate() {
            let mut document = DocumentBuilder::new();
            document.set(NUMBER, Value::Int(first + nth as i64));
            document.set(TEXT, Value::String("x".repeat(300)));
            transaction.put(Space::Document, document_key(*id), document.finish(1, None).unwrap());
            transaction.put(Space::Index, entry_key(nth), id.0.to_vec());
        }
        match transaction.commit(CommitOptions::default(), soon()).await {
            Err(Error::Conflict) => {}
            committed => return committed.map(drop).unwrap(),
        }
    }
}

async fn assert_number(transaction: &mut Transaction, nth: usize, first: i64) {
    let entry = transaction.get_many(Space::Index, &[entry_key(nth)]).await.unwrap().remove(0).unwrap();
    let key = document_key(key::document_id(&entry.value).unwrap());
    let cell = transaction.get_many(Space::Document, &[key]).await.unwrap().remove(0).unwrap();
    assert_eq!(Document::trusted(&cell.value).field(NUMBER).to_value(), Value::Int(first + nth as i64));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_unique_entry_and_its_document_take_one_call() {
    let cluster = spread(2, Replicas::One).await;
    let (node, ids) = (&cluster.nodes[&2], Vec::from_iter(ids().take(120)));
    put(node, &ids, 0).await;
    let snapshot = node.store().unwrap().snapshot();
    let is_remote = |space, key: Key| !snapshot.holdings().holds(space, &key);
    let both =
        |nth: &usize| is_remote(Space::Index, entry_key(*nth)) && is_remote(Space::Document, document_key(ids[*nth]));
    let remote = Vec::from_iter((0..ids.len()).filter(both));
    // Periodic polls of replicas may fall into a read.
    let mut calls_min = [u64::MAX; 2];
    for (turn, nth) in remote[..8].iter().enumerate() {
        let mut transaction = begin(node).await;
        if turn % 2 == 1 {
            transaction.expect_documents(INDEX, OF);
        }
        let before = node.shard_calls().unwrap();
        assert_number(&mut transaction, *nth, 0).await;
        calls_min[turn % 2] = calls_min[turn % 2].min(node.shard_calls().unwrap() - before);
    }
    assert_eq!(calls_min, [2, 1]);

    let mut earlier = begin(node).await;
    earlier.expect_documents(INDEX, OF);
    put(node, &ids, 1000).await;
    assert_number(&mut earlier, remote[8], 0).await;
    assert_number(&mut begin(node).await, remote[8], 1000).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn scans_after_a_write_share_their_calls() {
    const SCANS: usize = 30;
    let cluster = spread(2, Replicas::One).await;
    let node = &cluster.nodes[&2];
    let ids = Vec::from_iter(ids().take(3 * SCANS));
    put(node, &ids, 0).await;
    let mut transaction = begin(node).await;
    // Each scan asks for two of three entries. The transaction deletes the first entry, and rewrites the last.
    let mut scans = Vec::new();
    let mut expected = Vec::new();
    for first in (0..ids.len()).step_by(3) {
        transaction.delete(Space::Index, entry_key(first));
        transaction.put(Space::Index, entry_key(first + 2), ids[0].0.to_vec());
        let range = KeyRange { start: entry_key(first), end: entry_key(first + 3) };
        scans.push(Scan { range, reverse: false, limit: 2 });
        expected.push(vec![ids[first + 1], ids[0]]);
    }

    let before = node.shard_calls().unwrap();
    let found = transaction.scan_many(Space::Index, &scans).await.unwrap();
    let calls = node.shard_calls().unwrap() - before;
    let found =
        found.iter().map(|rows| Vec::from_iter(rows.iter().map(|(_, cell)| key::document_id(&cell.value).unwrap())));
    assert_eq!(Vec::from_iter(found), expected);
    // Periodic polls of replicas may fall into a read.
    assert!((1..SCANS as u64 / 3).contains(&calls), "{calls} calls");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn own_writes_are_read_without_a_call() {
    let cluster = spread(2, Replicas::One).await;
    let node = &cluster.nodes[&2];
    let held = node.store().unwrap().snapshot().holdings().held;
    let ids = Vec::from_iter(ids().filter(|id| !held.contains(Shard::of_record(*id))).take(5));
    let keys = Vec::from_iter(ids.iter().copied().map(document_key));
    put(node, &ids[..3], 0).await;
    let mut transaction = begin(node).await;
    let mut document = DocumentBuilder::new();
    document.set(NUMBER, Value::Int(7));
    transaction.put(Space::Document, keys[3].clone(), document.finish(1, None).unwrap());
    transaction.delete(Space::Document, keys[1].clone());
    // Periodic polls of replicas may fall into a read.
    let mut calls_min = u64::MAX;
    for _ in 0..4 {
        let before = node.shard_calls().unwrap();
        assert!(transaction.get_many(Space::Document, &keys[3..4]).await.unwrap()[0].is_some());
        assert!(transaction.get_first(&keys[3..4]).await.unwrap()[0].is_some());
        assert!(transaction.peek_documents(&keys[3..4]).await.unwrap()[0].is_some());
        calls_min = calls_min.min(node.shard_calls().unwrap() - before);
    }
    assert_eq!(calls_min, 0);

    let before = transaction.rows_read();
    let cells = transaction.get_many(Space::Document, &keys).await.unwrap();
    let numbers = cells.into_iter().map(|cell| Some(Document::trusted(&cell?.value).field(NUMBER).to_value()));
    assert_eq!(Vec::from_iter(numbers), [Some(0), None, Some(2), Some(7), None].map(|number| number.map(Value::Int)));
    assert_eq!(transaction.rows_read() - before, 5);
    assert!(transaction.get_stored(Space::Document, &keys[1..2]).await.unwrap()[0].is_some());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn scans_and_columns_are_complete_however_the_rows_are_spread() {
    let cluster = spread(2, Replicas::One).await;
    let held = cluster.nodes[&1].store().unwrap().snapshot().holdings().held;
    // Forty on the first node, forty on either, and forty on the second.
    let mut all = ids();
    let mut ids = Vec::from_iter(all.by_ref().filter(|id| held.contains(Shard::of_record(*id))).take(40));
    ids.extend(all.by_ref().take(40));
    ids.extend(all.filter(|id| !held.contains(Shard::of_record(*id))).take(40));
    put(&cluster.nodes[&1], &ids, 0).await;
    for node in cluster.nodes.values() {
        let mut transaction = begin(node).await;
        for (reverse, expected) in [(false, ids.clone()), (true, ids.iter().rev().copied().collect())] {
            let limits = [0, 1, 7, 20, 40, 41, 60, 119, 120, usize::MAX];
            let scans = limits.map(|limit| Scan { range: key::documents(OF.0, OF.1), reverse, limit });
            for (rows, limit) in transaction.scan_many(Space::Document, &scans).await.unwrap().iter().zip(limits) {
                let found = Vec::from_iter(rows.iter().map(|(key, _)| key::document_id(key).unwrap()));
                assert_eq!(found, expected[..limit.min(ids.len())]);
            }
        }
        let wanted = Projection::with_ids(&[NUMBER]);
        let segment = transaction.segment(OF, DocumentId::MIN, wanted, &mut ReadAhead::default()).await.unwrap();
        let column = segment.column(NUMBER);
        assert!(column.codes().iter().map(|code| column.value(*code).to_value()).eq((0..120).map(Value::Int)));
        let keys = Vec::from_iter(ids.iter().copied().map(document_key));
        let cells = transaction.get_many(Space::Document, &keys).await.unwrap();
        assert!(cells.into_iter().all(|cell| cell.unwrap().value.len() > 300), "no projected document is cached");
    }
}

#[test]
#[cfg(debug_assertions)]
#[ignore = "make mutants"]
fn planted_bugs_are_detected() {
    let bug = "replica-omits-a-field";
    let test = "scans_and_columns_are_complete_however_the_rows_are_spread";
    vivarium_storage::runtime::mutation_testing::assert_killed(bug, &format!("cluster::shard_reads::{test}"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_without_some_shards_measures_metadata() {
    let cluster = spread(2, Replicas::One).await;
    let (node, key) = (&cluster.nodes[&1], catalog_key(OF.0));
    // A value of four bytes is not its own length.
    for value in ["four", "more than four"] {
        loop {
            let mut transaction = begin(node).await;
            transaction.put(Space::Meta, key.clone(), value.as_bytes().to_vec());
            match transaction.commit(CommitOptions::default(), soon()).await {
                Err(Error::Conflict) => {}
                committed => break committed.map(drop).unwrap(),
            }
        }
        drop(begin(node).await);
        assert_eq!(node.measure(Space::Meta, KeyRange::prefix(&key)).await.unwrap(), (key.len() + value.len()) as u64);
    }
}
