//! Batches of long documents: they are complete and bounded, wherever the documents are stored.

use super::fixture::{Cluster, soon};
use super::shards::spread;
use std::collections::BTreeMap;
use vivarium_consensus::shards::Replicas;
use vivarium_consensus::{CommitOptions, Consistency, Error, Node, RangeCursor, Transaction};
use vivarium_storage::engine::Shard;
use vivarium_storage::{CollectionId, DatabaseId, DocumentBuilder, DocumentId, FieldId, Key, Space, Value, key};

const LONG_BYTES: usize = 128 << 10;
/// A replica needs five answers for these documents.
const RUN: usize = 36;

/// The length of each document.
type Lengths = BTreeMap<Key, usize>;

fn ids() -> impl Iterator<Item = DocumentId> {
    (1u128..).map(|nth| DocumentId((2 * nth).to_be_bytes()))
}

fn document_key(id: DocumentId) -> Key {
    key::document(DatabaseId(1), CollectionId(1), id)
}

/// A key between the document of `id` and the next document.
fn key_after(id: DocumentId) -> Key {
    document_key(DocumentId((u128::from_be_bytes(id.0) + 1).to_be_bytes()))
}

fn document(text_bytes: usize) -> Vec<u8> {
    let mut document = DocumentBuilder::new();
    document.set(FieldId(1), Value::String("x".repeat(text_bytes)));
    document.finish(1, None).unwrap()
}

fn cursor() -> RangeCursor {
    RangeCursor::new(Space::Document, key::documents(DatabaseId(1), CollectionId(1)))
}

async fn begin(node: &Node) -> Transaction {
    node.begin(Consistency::Strong, soon()).await.unwrap()
}

async fn put(node: &Node, key: &Key, document: &[u8]) {
    loop {
        let mut transaction = begin(node).await;
        transaction.put(Space::Document, key.clone(), document.to_vec());
        match transaction.commit(CommitOptions::default(), soon()).await {
            Err(Error::Conflict) => {}
            committed => return committed.map(drop).unwrap(),
        }
    }
}

/// Writes a run of long documents into the node's shards, and then short documents into any shard.
async fn fill(node: &Node) -> (Vec<DocumentId>, Lengths) {
    let held = node.store().unwrap().snapshot().holdings().held;
    let mut all = ids();
    let mut ids = Vec::from_iter(all.by_ref().filter(|id| held.contains(Shard::of_record(*id))).take(RUN));
    ids.extend(all.take(RUN));
    let mut lengths = Lengths::new();
    for (nth, id) in ids.iter().enumerate() {
        let document = document(if nth < RUN { LONG_BYTES } else { 10 });
        put(node, &document_key(*id), &document).await;
        lengths.insert(document_key(*id), document.len());
    }
    (ids, lengths)
}

/// The key and the length of each row of a cursor, whose batches must be within both bounds.
async fn read_all(
    transaction: &mut Transaction,
    cursor: RangeCursor,
    rows_max: usize,
    bytes_max: usize,
) -> Vec<(Key, usize)> {
    let mut cursor = cursor.with_bytes_max(bytes_max);
    let mut found = Vec::new();
    while let Some(rows) = cursor.next(transaction, rows_max).await.unwrap() {
        let before_last: usize = rows.iter().rev().skip(1).map(|(_, cell)| cell.value.len()).sum();
        assert!(rows.len() <= rows_max && before_last < bytes_max, "{} rows", rows.len());
        found.extend(rows.iter().map(|(key, cell)| (Key::from(&**key), cell.value.len())));
    }
    found
}

async fn assert_complete(transaction: &mut Transaction, lengths: &Lengths) {
    for (rows_max, bytes_max) in [(1_000, RangeCursor::BYTES_MAX), (30, RangeCursor::BYTES_MAX), (20, 1 << 20)] {
        let mut expected = Vec::from_iter(lengths.clone());
        assert_eq!(read_all(transaction, cursor(), rows_max, bytes_max).await, expected);
        expected.reverse();
        assert_eq!(read_all(transaction, cursor().descending(), rows_max, bytes_max).await, expected);
    }
    let keys = Vec::from_iter(ids().take(8 * RUN).map(document_key));
    let mut found = Vec::new();
    transaction
        .visit_documents(&keys, &mut |nth, cell| found.push((nth, cell.map(|cell| cell.value.len()))))
        .await
        .unwrap();
    assert_eq!(found, Vec::from_iter(keys.iter().map(|key| lengths.get(key).copied()).enumerate()));
}

/// Also with writes of the transaction, which hide all that the first answers of a replica contain.
async fn assert_complete_with_writes(node: &Node, ids: &[DocumentId], mut lengths: Lengths) {
    let mut transaction = begin(node).await;
    assert_complete(&mut transaction, &lengths).await;
    for id in &ids[..RUN / 2] {
        transaction.delete(Space::Document, document_key(*id));
        lengths.remove(&document_key(*id));
    }
    for id in ids[RUN / 2..].iter().step_by(7) {
        transaction.put(Space::Document, key_after(*id), document(20));
        lengths.insert(key_after(*id), document(20).len());
    }
    assert_complete(&mut transaction, &lengths).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn batches_from_shards_are_complete_and_fetch_few_pages() {
    let cluster = spread(2, Replicas::One).await;
    let (ids, lengths) = fill(&cluster.nodes[&1]).await;
    let reader = &cluster.nodes[&2];
    let keys = Vec::from_iter(ids[..RUN].iter().copied().map(document_key));
    // An answer has about 1 MiB, so the calls tell how much was fetched. Periodic polls of replicas may fall into a read.
    let mut scan_calls_min = u64::MAX;
    for _ in 0..4 {
        let mut transaction = begin(reader).await;
        let before = reader.shard_calls().unwrap();
        cursor().with_bytes_max(1 << 20).next(&mut transaction, 1_000).await.unwrap();
        scan_calls_min = scan_calls_min.min(reader.shard_calls().unwrap() - before);
        if scan_calls_min == 1 {
            break;
        }
    }
    assert_eq!(scan_calls_min, 1);
    let found = read_all(&mut begin(reader).await, cursor(), 1_000, RangeCursor::BYTES_MAX).await;
    assert_eq!(found, Vec::from_iter(lengths.clone()));

    // A node reads its own shards in the same pages, and a debug build sends megabytes slowly.
    let holder = &cluster.nodes[&1];
    let first = begin(holder).await.get_first(&keys).await.unwrap();
    assert!((1..RUN).contains(&first.len()), "{} documents", first.len());
    assert_complete_with_writes(holder, &ids, lengths).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_local_batch_is_complete_and_conflicts_only_within_its_part_of_the_range() {
    let cluster = Cluster::of_one(1 << 20).await;
    let node = &cluster.nodes[&1];
    let (ids, lengths) = fill(node).await;
    assert_complete_with_writes(node, &ids, lengths).await;

    let phantom = key_after(ids[0]);
    let cases = [
        (cursor(), document_key(ids[2]), false),
        (cursor().recording_rows(), document_key(ids[1]), true),
        (cursor(), phantom.clone(), true),
        (cursor().recording_rows(), key_after(DocumentId([0; 16])), false),
    ];
    for (cursor, written, conflicts) in cases {
        let mut transaction = begin(node).await;
        // The batch ends with the second long document.
        let rows = cursor.with_bytes_max(2 * LONG_BYTES).next(&mut transaction, 1_000).await.unwrap().unwrap();
        assert_eq!(*rows.last().unwrap().0, *document_key(ids[1]));
        transaction.put(Space::Document, key_after(ids[RUN]), document(1));
        put(node, &written, &document(if written == phantom { 1 } else { LONG_BYTES })).await;
        let committed = transaction.commit(CommitOptions::default(), soon()).await;
        assert_eq!(matches!(committed, Err(Error::Conflict)), conflicts, "{written:?}");
    }
}
