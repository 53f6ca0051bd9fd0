//! Reads from replicas that are slow, behind or silent.

use super::*;
use crate::address_book::AddressBook;
use crate::progress::Progress;
use crate::shard_rpc::{ShardCall, ShardClient, ShardReport};
use crate::shards::ShardMap;
use crate::state_machine::PrepareLog;
use std::future::pending;
use std::sync::{Arc, Mutex};
use vivarium_storage::engine::{Apply, Position};
use vivarium_storage::runtime::Runtime;
use vivarium_storage::{Mutation, Space, Store, StoreOptions, Wal, WalOptions};

/// What a replica does with a read.
#[derive(Clone, Copy)]
enum Replica {
    AnswersAfter(Duration),
    /// It has not applied the version, and says so.
    Behind,
    Silent,
    /// Its first reads fail after this time, and later ones are answered after a moment.
    Fails(usize, Duration),
}

const PROMPT: Replica = Replica::AnswersAfter(Duration::ZERO);

impl Replica {
    /// `reads` counts those that it was sent, including this one.
    async fn respond(self, request: ShardRequest, report: ShardReport, reads: usize) -> Option<ShardResponse> {
        let time = match (self, request) {
            (Replica::Silent, _) => pending().await,
            (Replica::Behind, ShardRequest::Report { .. }) => {
                return Some(ShardResponse::Report(ShardReport { index: 0, ..report }));
            }
            (Replica::Behind, _) => return Some(ShardResponse::Refused(ShardRefusal::Behind)),
            (_, ShardRequest::Report { .. }) => return Some(ShardResponse::Report(report)),
            (Replica::Fails(count, time), _) if reads <= count => {
                sleep(time).await;
                return None;
            }
            (Replica::Fails(..), _) => RETRY_PAUSE,
            (Replica::AnswersAfter(time), _) => time,
        };
        sleep(time).await;
        Some(ShardResponse::Answer(ReadPage { found: ReadResult::Rows(Vec::new()), rest: None }))
    }
}

/// Reads at node 1, which has no shard, from nodes 2 and up. Returns the nodes whose answers were used, and the nodes
/// that were sent the read, in order.
async fn read_from(replicas: &[Replica], time_max: Option<Duration>) -> (Result<Vec<u64>>, Vec<u64>) {
    let dir = tempfile::TempDir::new().unwrap();
    let store = Store::open(&dir.path().join("store"), StoreOptions::default()).unwrap();
    let map = ShardMap::fully_replicated(2..2 + replicas.len() as u64);
    let mutations = [Mutation { space: Space::Meta, key: ShardMap::KEY.into(), value: Some(map.encode().into()) }];
    store
        .apply(&[Apply { position: Position { index: 1, term: 1, version: Version(1) }, mutations: &mutations }])
        .unwrap();
    store.assign_shards(ShardSet::EMPTY).unwrap();
    let (snapshot, address_book) = (store.snapshot(), Arc::new(AddressBook::standalone()));
    address_book.refresh(&snapshot).unwrap();
    let wal = Wal::open(&dir.path().join("log"), WalOptions::default(), &Runtime::seeded(1)).unwrap();
    let node = |call: ShardCall| {
        let client = ShardClient::new(1, address_book.clone(), Arc::new(Progress::new(store.position())), call);
        LocalShards::new(client, store.clone(), PrepareLog::open(wal.clone()).unwrap(), Arc::default(), String::new())
    };

    let report = node(Box::new(|_, _, _| Box::pin(pending()))).report().unwrap();
    let (replicas, asked) = (replicas.to_vec(), Arc::new(Mutex::new(Vec::new())));
    let record = asked.clone();
    let local = node(Box::new(move |peer, request, deadline| {
        let request = ShardRequest::decode(&request).unwrap();
        record.lock().unwrap().extend(matches!(request, ShardRequest::Read { .. }).then_some(peer));
        let reads = record.lock().unwrap().iter().filter(|asked| **asked == peer).count();
        let response = replicas[peer as usize - 2].respond(request, report.clone(), reads);
        Box::pin(async move { Some(crate::progress::with_deadline(deadline, response).await??.encode()) })
    }));
    let read = ShardRead::Get { space: Space::Document, keys: Vec::new() };
    let found = local
        .read((&snapshot, Version(1)), (ShardSet::ALL, read), None, time_max.map(|time| now() + time), usize::MAX)
        .await;
    let asked = asked.lock().unwrap().clone();
    (found.map(|(found, _)| found.into_iter().map(|(node, _)| node).collect()), asked)
}

#[tokio::test]
async fn a_slow_replica_is_asked_once_and_its_answer_is_used() {
    let (used, asked) = read_from(&[Replica::AnswersAfter(3 * PATIENCE), Replica::Silent], None).await;
    assert_eq!(used.unwrap(), [2]);
    assert!(asked == [2, 3] || asked == [2], "{asked:?}");
}

#[tokio::test]
async fn a_read_passes_replicas_that_are_silent_or_behind() {
    let (used, _) = read_from(&[Replica::Silent, Replica::Behind, PROMPT], None).await;
    assert_eq!(used.unwrap(), [4]);
}

#[tokio::test]
async fn a_replica_that_failed_is_asked_again_while_another_is_silent() {
    let (used, _) = read_from(&[Replica::Silent, Replica::Fails(2, Duration::ZERO)], None).await;
    assert_eq!(used.unwrap(), [3]);
}

#[tokio::test]
#[ignore = "make long"]
async fn long_a_read_is_retried_after_a_slow_replica_fails() {
    let (used, asked) = read_from(&[Replica::Fails(1, SILENCE_MAX + 2 * PROBE_INTERVAL)], None).await;
    assert_eq!((used.unwrap(), asked), (vec![2], vec![2, 2]));
}

#[tokio::test]
#[ignore = "make long"]
async fn long_a_read_waits_for_a_live_replica_and_not_for_others() {
    let slow = [Replica::AnswersAfter(SILENCE_MAX + 2 * PROBE_INTERVAL)];
    let (used, asked) = read_from(&slow, None).await;
    assert_eq!((used.unwrap(), asked), (vec![2], vec![2]));
    let (late, _) = read_from(&slow, Some(SILENCE_MAX)).await;
    assert!(matches!(late, Err(Error::DeadlineExceeded)), "{late:?}");
    let began = now();
    let (failed, _) = read_from(&[Replica::Silent, Replica::Behind], None).await;
    assert!(matches!(failed, Err(Error::ShardsUnavailable(ShardSet::ALL))), "{failed:?}");
    assert!(now() < began + 2 * SILENCE_MAX);
}
