//! Snapshot transfer between two stores over a faulty network.

use super::snapshot_fetcher::{FetchedSnapshot, SnapshotClient, SnapshotFetcher};
use super::snapshot_sender::SnapshotSender;
use super::{CHUNKS_IN_FLIGHT_MAX, wire};
use crate::raft::SnapshotRequired;
use crate::transport::RequestError;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use tempfile::TempDir;
use vivarium_storage::engine::{Apply, Position};
use vivarium_storage::runtime::Runtime;
use vivarium_storage::{DataFolder, Mutation, Space, Store, StoreOptions, Version};

const NEED: SnapshotRequired = SnapshotRequired { from: 1, term: 3, at_least: 20 };

fn options() -> StoreOptions {
    StoreOptions { workers: 0, ..StoreOptions::default() }
}

fn scratch() -> TempDir {
    let memory = Path::new("/dev/shm");
    if memory.is_dir() { TempDir::new_in(memory) } else { TempDir::new() }.unwrap()
}

/// A store with about 40 chunks, at entry 20 of term 2.
fn filled(dir: &Path) -> Store {
    let store = Store::open(dir, options()).unwrap();
    for index in 1..=20 {
        let version = Version(index * 10);
        let mutation = |nth: u8| Mutation {
            space: Space::KeyValue,
            key: [100, index as u8, nth].into(),
            value: Some(vec![nth; 300_000].into()),
        };
        let mutations = [mutation(0), mutation(1)];
        store.apply(&[Apply { position: Position { index, term: 2, version }, mutations: &mutations }]).unwrap();
    }
    store
}

fn sender(store: &Store, seed: u64) -> Arc<Peer> {
    Arc::new(Peer { sender: SnapshotSender::new(vec![8, 1], 3, Runtime::seeded(seed)), store: store.clone() })
}

/// A sender with its store.
struct Peer {
    sender: SnapshotSender,
    store: Store,
}

impl Peer {
    fn answer(&self, body: &[u8]) -> Vec<u8> {
        self.sender.answer(self.store.snapshot(), body)
    }
}

/// The fault injected into a request.
enum MessageFault {
    Delivered,
    NotSent,
    AnswerLost,
    Damaged,
}

type TransferResponse = Result<Vec<u8>, RequestError>;

struct Way {
    _dir: TempDir,
    fetcher: SnapshotFetcher,
}

impl Way {
    fn new(client: impl FnMut(Vec<u8>) -> TransferResponse + Send + 'static) -> Way {
        let dir = scratch();
        let folder = Arc::new(DataFolder::open(&dir.path().join("data")).unwrap());
        let client = Mutex::new(client);
        let client = SnapshotClient::new(move |peer, body, _| {
            assert_eq!(peer, NEED.from);
            let answer = (client.lock().unwrap())(body);
            Box::pin(async move { answer })
        });
        Way { _dir: dir, fetcher: SnapshotFetcher { client, folder, options: options(), node: 2 } }
    }

    /// A client that injects a fault into the n-th request.
    fn with_fates(sender: Arc<Peer>, mut message_fault: impl FnMut(u64) -> MessageFault + Send + 'static) -> Way {
        let mut nth = 0;
        Way::new(move |body| {
            nth += 1;
            match message_fault(nth) {
                MessageFault::Delivered => Ok(sender.answer(&body)),
                MessageFault::NotSent => Err(RequestError::NotSent("cut".to_owned())),
                MessageFault::AnswerLost => {
                    sender.answer(&body);
                    Err(RequestError::Unknown)
                }
                MessageFault::Damaged => {
                    let mut answer = sender.answer(&body);
                    let at = answer.len() / 2;
                    answer[at] ^= 4;
                    Ok(answer)
                }
            }
        })
    }

    async fn fetch(&self) -> Result<FetchedSnapshot, String> {
        self.fetcher.fetch(NEED, &AtomicU64::new(NEED.from)).await
    }

    /// The fetched store, as chunks.
    fn incoming(&self) -> Vec<Vec<u8>> {
        chunks(&Store::open(&self.fetcher.folder.incoming(), options()).unwrap())
    }
}

fn chunks(store: &Store) -> Vec<Vec<u8>> {
    store.snapshot().export().collect::<vivarium_storage::Result<_>>().unwrap()
}

#[tokio::test]
async fn a_snapshot_is_isolated_from_later_writes() {
    let dir = scratch();
    let store = filled(&dir.path().join("store"));
    let before = chunks(&store);
    let (serving, writing) = (sender(&store, 1), store.clone());
    let way = Way::with_fates(serving.clone(), move |nth| {
        if nth == 5 {
            let position = Position { index: 21, term: 3, version: Version(900) };
            let mutations = [Mutation { space: Space::KeyValue, key: [100, 9, 0].into(), value: None }];
            writing.apply(&[Apply { position, mutations: &mutations }]).unwrap();
        }
        MessageFault::Delivered
    });
    let fetched = way.fetch().await.unwrap();
    assert_eq!(fetched.meta.position, Position { index: 20, term: 2, version: Version(200) });
    assert_eq!((fetched.meta.configuration, fetched.term), (vec![8, 1], 3));
    assert_eq!(way.incoming(), before);
    assert_eq!(serving.sender.oldest_pinned_index(), Some(20), "the log is kept for a recent transfer");
    // A new snapshot replaces one that was not installed.
    assert_eq!(way.fetch().await.unwrap().meta.position.index, 21);
    assert_eq!(way.incoming(), chunks(&store));
}

#[tokio::test]
async fn a_connection_may_break_at_every_kth_request() {
    let dir = scratch();
    let store = filled(&dir.path().join("store"));
    for k in [3, 4, 7, 20] {
        for not_sent in [true, false] {
            let broken = move || if not_sent { MessageFault::NotSent } else { MessageFault::AnswerLost };
            let way = Way::with_fates(sender(&store, k), move |nth| {
                if nth.is_multiple_of(k) { broken() } else { MessageFault::Delivered }
            });
            way.fetch().await.unwrap();
            assert_eq!(way.incoming(), chunks(&store), "{k}");
        }
    }
}

#[tokio::test]
async fn a_damaged_chunk_is_fetched_again_but_not_for_ever() {
    let dir = scratch();
    let store = filled(&dir.path().join("store"));
    let way = Way::with_fates(sender(&store, 1), |nth| {
        if nth > 1 && nth % 3 == 0 { MessageFault::Damaged } else { MessageFault::Delivered }
    });
    way.fetch().await.unwrap();
    assert_eq!(way.incoming(), chunks(&store));
    let way =
        Way::with_fates(sender(&store, 1), |nth| if nth > 4 { MessageFault::Damaged } else { MessageFault::Delivered });
    let given_up = way.fetch().await.unwrap_err();
    assert!(given_up.contains("fails its checksum"), "{given_up}");
    for name in ["incoming", "incoming.new"] {
        assert!(!way.fetcher.folder.dir().join(name).exists(), "{name}");
    }
}

#[tokio::test]
async fn a_transfer_restarts_after_expiry_or_a_sender_restart() {
    let dir = scratch();
    let store = filled(&dir.path().join("store"));
    let senders = [sender(&store, 1), sender(&store, 2)];
    let mut nth = 0;
    let way = Way::new(move |body| {
        nth += 1;
        Ok(senders[usize::from(nth > 8)].answer(&body))
    });
    way.fetch().await.unwrap();
    assert_eq!(way.incoming(), chunks(&store));
}

#[tokio::test]
async fn an_unresponsive_sender_is_abandoned_when_the_leader_changes() {
    let dir = scratch();
    let store = filled(&dir.path().join("store"));
    let newest = Arc::new(AtomicU64::new(NEED.from));
    let (told, serving) = (newest.clone(), sender(&store, 1));
    let (asked, mut nth) = (Arc::new(AtomicU64::new(0)), 0);
    let counted = asked.clone();
    let way = Way::new(move |body| {
        nth += 1;
        if nth <= 5 {
            return Ok(serving.answer(&body));
        }
        counted.fetch_add(1, Ordering::Relaxed);
        told.store(3, Ordering::Release);
        Err(RequestError::Unknown)
    });
    way.fetcher.fetch(NEED, &newest).await.unwrap_err();
    assert!(asked.load(Ordering::Relaxed) <= CHUNKS_IN_FLIGHT_MAX as u64, "what was under way, and no more");
}

#[tokio::test]
async fn a_lagging_sender_is_retried_a_bounded_number_of_times() {
    let dir = scratch();
    let store = filled(&dir.path().join("store"));
    let serving = sender(&store, 1);
    let later = SnapshotRequired { at_least: 21, ..NEED };
    let way = Way::with_fates(serving.clone(), |_| MessageFault::Delivered);
    let given_up = way.fetcher.fetch(later, &AtomicU64::new(later.from)).await.unwrap_err();
    assert!(given_up.contains("Behind"), "{given_up}");
    assert_eq!(serving.sender.oldest_pinned_index(), None);
}

#[test]
fn transfers_are_limited_to_two_and_to_one_per_node() {
    use wire::{TransferRequest, TransferResponse, TransferStatus};
    let dir = scratch();
    let store = filled(&dir.path().join("store"));
    let serving = sender(&store, 1);
    let begin = |node| {
        let request = TransferRequest::Begin { node, at_least: 1, resume: None };
        match TransferResponse::decode(&serving.answer(&request.encode())) {
            TransferResponse::Status(status) => status,
            TransferResponse::Chunk(_) => panic!("a chunk was not asked for"),
        }
    };
    for node in [2, 3, 2, 3, 3] {
        assert!(matches!(begin(node), TransferStatus::Begun { next: 0, .. }));
    }
    assert_eq!(begin(4), TransferStatus::Busy);
    // A completed transfer is retained, but does not count against the limit.
    let TransferStatus::Begun { transfer_id, .. } = begin(3) else { panic!("node 3 has a place") };
    for number in 0.. {
        let chunk = TransferRequest::Chunk { transfer_id, number };
        if let TransferResponse::Status(status) = TransferResponse::decode(&serving.answer(&chunk.encode())) {
            assert_eq!(status, TransferStatus::Gone);
            break;
        }
    }
    assert!(matches!(begin(4), TransferStatus::Begun { next: 0, .. }));
    assert_eq!(begin(5), TransferStatus::Busy);
    let unknown = [&[9][..], &[1, 7]].map(|body| TransferResponse::decode(&serving.answer(body)));
    assert_eq!(
        unknown,
        [TransferResponse::Status(TransferStatus::Unknown), TransferResponse::Status(TransferStatus::Unknown)]
    );
}

#[test]
fn chunk_requests_may_be_reordered_and_repeated() {
    use wire::{TransferRequest, TransferResponse, TransferStatus};
    let dir = scratch();
    let store = filled(&dir.path().join("store"));
    let all = chunks(&store);
    let serving = sender(&store, 1);
    let client = |request: TransferRequest| TransferResponse::decode(&serving.answer(&request.encode()));
    let TransferResponse::Status(TransferStatus::Begun { transfer_id, .. }) =
        client(TransferRequest::Begin { node: 2, at_least: 1, resume: None })
    else {
        panic!("nothing begins")
    };
    let window = CHUNKS_IN_FLIGHT_MAX as u32;
    let chunk = |number| client(TransferRequest::Chunk { transfer_id, number });
    assert_eq!(chunk(window), TransferResponse::Status(TransferStatus::Gone), "further ahead than anybody asks");
    for number in (0..window).rev().chain(0..window) {
        assert_eq!(chunk(number), TransferResponse::Chunk(all[number as usize].clone()), "{number}");
    }
    assert_eq!(chunk(window), TransferResponse::Chunk(all[window as usize].clone()));
    assert_eq!(chunk(0), TransferResponse::Status(TransferStatus::Gone), "what was taken long ago is not kept");
    let resume = |next| client(TransferRequest::Begin { node: 2, at_least: 1, resume: Some((transfer_id, next)) });
    assert!(matches!(resume(1), TransferResponse::Status(TransferStatus::Begun { next: 1, .. })));
    for number in window..all.len() as u32 {
        assert_eq!(chunk(number), TransferResponse::Chunk(all[number as usize].clone()), "{number}");
    }
    assert_eq!(chunk(all.len() as u32), TransferResponse::Status(TransferStatus::Gone), "behind the end");
}

/// How long a 12 MB snapshot takes at different round-trip times.
#[tokio::test]
#[ignore = "a measurement"]
async fn measure_transfer_time_by_link_latency() {
    let dir = scratch();
    let store = filled(&dir.path().join("store"));
    let serving = sender(&store, 1);
    for round_trip in [0, 20, 100] {
        let way = Way::new(|_| Err(RequestError::Unknown));
        let serving = serving.clone();
        let client = SnapshotClient::new(move |_, body, _| {
            let serving = serving.clone();
            Box::pin(async move {
                if round_trip > 0 {
                    vivarium_storage::runtime::sleep(std::time::Duration::from_millis(round_trip)).await;
                }
                Ok(serving.answer(&body))
            })
        });
        let fetcher = SnapshotFetcher { client, ..way.fetcher.clone() };
        let began = vivarium_storage::runtime::now();
        fetcher.fetch(NEED, &AtomicU64::new(NEED.from)).await.unwrap();
        println!("{} chunks, {round_trip} ms a round trip: {} ms", chunks(&store).len(), began.elapsed().as_millis());
    }
}
