//! Long reads are complete, bounded, and yield between pieces.

use super::fixture::*;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use vivarium_consensus::{Error, Node, ReadLimit, Transaction};
use vivarium_storage::KeyRange;
use vivarium_storage::engine::Scan;
use vivarium_storage::runtime::{now, spawn};

/// More than any piece.
const ROWS_THERE: usize = 12_000;

fn name(number: usize) -> String {
    format!("row {number:05}")
}

async fn fill(node: &Node) {
    let mut transaction = begin(node).await;
    for number in 0..ROWS_THERE {
        transaction.put(ROWS, key(&name(number)), b"1".to_vec());
    }
    commit(transaction).await.unwrap();
}

async fn visited(transaction: &mut Transaction, scan: &Scan) -> (Vec<String>, bool) {
    let mut names = Vec::new();
    let mut visit = |key: &[u8]| names.push(String::from_utf8(key.to_vec()).unwrap());
    let last = transaction.visit_keys(ROWS, scan, &mut visit).await.unwrap();
    (names, last.is_some())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_long_read_is_whole_in_both_directions() {
    let (_dir, node) = new_node().await;
    fill(&node).await;
    for writes in [false, true] {
        let mut transaction = begin(&node).await;
        if writes {
            transaction.delete(ROWS, key(&name(7_000)));
            transaction.put(ROWS, key("row 07000 and a half"), b"2".to_vec());
        }
        let there =
            |number: usize| if writes && number == 7_000 { "row 07000 and a half".into() } else { name(number) };
        let all = range("row", "s");
        for reverse in [false, true] {
            for limit in [1, 999, 1_000, 1_001, 5_000, 5_001, 10_000, ROWS_THERE - 1, ROWS_THERE, usize::MAX] {
                let mut expected: Vec<String> = (0..ROWS_THERE).map(there).collect();
                if reverse {
                    expected.reverse();
                }
                expected.truncate(limit);
                let scan = Scan { range: all.clone(), reverse, limit };
                let found: Vec<String> =
                    rows(&mut transaction, scan.clone()).await.into_iter().map(|(name, _)| name).collect();
                assert!(found == expected, "a scan to {limit}, reverse: {reverse}, writes: {writes}");
                let (found, stopped) = visited(&mut transaction, &scan).await;
                assert!(found == expected, "a visit to {limit}, reverse: {reverse}, writes: {writes}");
                assert_eq!(stopped, limit <= ROWS_THERE);
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn scans_that_are_made_together_are_each_whole() {
    let (_dir, node) = new_node().await;
    fill(&node).await;
    let mut transaction = begin(&node).await;
    let part = |nth: usize| KeyRange { start: key(&name(nth * 100)), end: key(&name(nth * 100 + nth.min(90))) };
    for limit in [1, 50, 80, usize::MAX] {
        let scans: Vec<Scan> = (0..120).map(|nth| Scan { range: part(nth), reverse: false, limit }).collect();
        let found = transaction.scan_many(ROWS, &scans).await.unwrap();
        for (nth, rows) in found.iter().enumerate() {
            let expected = (nth * 100..nth * 100 + nth.min(90).min(limit)).map(name);
            assert!(rows.iter().map(|(key, _)| String::from_utf8(key.to_vec()).unwrap()).eq(expected), "{nth} {limit}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reads_end_at_their_limit() {
    let (_dir, node) = new_node().await;
    fill(&node).await;
    let all = Scan { range: range("row", "s"), reverse: false, limit: usize::MAX };
    let mut transaction = begin(&node).await;
    transaction.limit_reads(ReadLimit {
        rows_max: 13_000,
        speculative_rows_max: 0,
        allows_attempts: true,
        deadline: soon(),
    });
    assert_eq!(transaction.scan_many(ROWS, std::slice::from_ref(&all)).await.unwrap()[0].len(), ROWS_THERE);
    assert!(matches!(
        transaction.scan_many(ROWS, std::slice::from_ref(&all)).await,
        Err(Error::ReadsTooMuch { limit: 13_000 })
    ));
    let mut transaction = begin(&node).await;
    transaction.limit_reads(ReadLimit {
        rows_max: 13_000,
        speculative_rows_max: 0,
        allows_attempts: true,
        deadline: now(),
    });
    assert!(matches!(transaction.scan_many(ROWS, &[all]).await, Err(Error::DeadlineExceeded)));
}

/// Single-threaded: a read that does not yield starves the other task.
#[tokio::test]
async fn a_long_read_yields_to_other_tasks() {
    let (_dir, node) = new_node().await;
    fill(&node).await;
    let turns = Arc::new(AtomicU64::new(0));
    let counted = turns.clone();
    let _other = spawn("other", async move {
        loop {
            counted.fetch_add(1, Ordering::Relaxed);
            tokio::task::yield_now().await;
        }
    });
    let mut transaction = begin(&node).await;
    let before = turns.load(Ordering::Relaxed);
    let keys: Vec<_> = (0..ROWS_THERE).map(|number| key(&name(number))).collect();
    for _ in 0..5 {
        transaction.get_many(ROWS, &keys).await.unwrap();
    }
    let during = turns.load(Ordering::Relaxed) - before;
    assert!(during >= 5, "{during} turns of others");
}
