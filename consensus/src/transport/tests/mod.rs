//! The transport over real sockets, or simulated ones under `--cfg madsim`.

mod batches;
mod bytes;
#[cfg(not(madsim))]
mod control;
#[cfg(not(madsim))]
mod costs;
mod refusals;
#[cfg(madsim)]
mod simulated;
#[cfg(not(madsim))]
mod tls;

use super::*;
use std::time::Duration;
use tokio::sync::Notify;

/// Records inbound traffic. The first byte of a request selects the response.
#[derive(Default)]
struct Recorder {
    heard: Mutex<Vec<(u64, GroupId, Vec<u8>)>>,
    asked: Mutex<Vec<(u64, Vec<u8>)>>,
    removed: Mutex<Vec<u64>>,
    wake: Notify,
}

impl InboundHandler for Recorder {
    fn messages(&self, from: u64, messages: Vec<(GroupId, Vec<u8>)>) {
        let heard = messages.into_iter().map(|(group, message)| (from, group, message));
        self.heard.lock().unwrap().extend(heard);
        self.wake.notify_one();
    }

    fn lane(&self, body: &[u8]) -> Lane {
        if body.ends_with(b" commit") { Lane::Commits } else { Lane::Single }
    }

    fn removed(&self, by: u64) {
        self.removed.lock().unwrap().push(by);
        self.wake.notify_one();
    }

    fn request(&self, from: u64, body: Vec<u8>) -> ResponseFuture {
        self.asked.lock().unwrap().push((from, body.clone()));
        self.wake.notify_one();
        Box::pin(async move {
            match body.first() {
                Some(b'n') => std::future::pending().await,
                Some(b'p') => panic!("a handler that panics"),
                Some(b'l') => vec![7; frame::BODY_BYTES_MAX],
                Some(b'h') => vec![7; frame::BODY_BYTES_MAX + 1],
                _ => [&b"answer to "[..], &body].concat(),
            }
        })
    }
}

impl Recorder {
    /// Waits until `done` returns true.
    async fn until(&self, mut done: impl FnMut(&Recorder) -> bool) {
        let arrived = async {
            while !done(self) {
                self.wake.notified().await;
            }
        };
        timeout(Duration::from_secs(20), arrived).await.expect("it arrives");
    }
}

const CLUSTER: Uuid = Uuid::from_u128(0xc105);

fn options(node: u64, listen: &str) -> TransportOptions {
    let (secret, runtime) = (Secret([9; 32]), Runtime::seeded(node));
    TransportOptions {
        cluster: CLUSTER,
        node,
        epoch: Epoch::default(),
        secret,
        listen: listen.to_owned(),
        tls: None,
        link_delays: BTreeMap::new(),
        runtime,
    }
}

async fn started(options: TransportOptions) -> (Transport, Arc<Recorder>) {
    let recorder = Arc::new(Recorder::default());
    (Transport::start(options, recorder.clone()).await.unwrap(), recorder)
}

async fn start(node: u64) -> (Transport, Arc<Recorder>) {
    started(options(node, "127.0.0.1:0")).await
}

fn address_book<const N: usize>(entries: [(u64, &str); N]) -> BTreeMap<u64, String> {
    entries.into_iter().map(|(node, address)| (node, address.to_owned())).collect()
}

fn soon() -> Instant {
    now() + Duration::from_secs(20)
}

/// Waits for the only peer's connection error.
async fn last_error(transport: &Transport) -> String {
    let reported = async {
        loop {
            if let Some(error) = &transport.peers()[0].last_error {
                return error.clone();
            }
            sleep(Duration::from_millis(5)).await;
        }
    };
    timeout(Duration::from_secs(20), reported).await.unwrap()
}

#[tokio::test]
async fn messages_keep_their_order_and_requests_are_answered() {
    let ((one, heard_one), (two, heard_two)) = (start(1).await, start(2).await);
    one.set_peers(address_book([(1, one.address()), (2, two.address())]));
    two.set_peers(address_book([(1, one.address()), (2, two.address())]));
    for nth in 0..1000u32 {
        one.send(2, Channel::Data, GroupId(nth % 3), nth.to_le_bytes().to_vec());
    }
    heard_two.until(|recorder| recorder.heard.lock().unwrap().len() == 1000).await;
    let expected: Vec<_> = (0..1000u32).map(|nth| (1, GroupId(nth % 3), nth.to_le_bytes().to_vec())).collect();
    assert!(*heard_two.heard.lock().unwrap() == expected);

    assert_eq!(one.request(2, b"a".to_vec(), soon()).await.unwrap(), b"answer to a");
    assert_eq!(two.request(1, b"b".to_vec(), soon()).await.unwrap(), b"answer to b");
    assert_eq!(*heard_one.asked.lock().unwrap(), [(2, b"b".to_vec())]);
    let status = &one.peers()[..];
    assert!(matches!(status, [PeerStatus { node: 2, connected: true, queued_bytes: 0, dropped_messages: 0, .. }]));

    one.close().await;
    two.close().await;
    assert_eq!(one.request(2, Vec::new(), soon()).await, Err(RequestError::Stopped));
}

#[tokio::test]
async fn a_removal_notice_arrives_even_if_the_sender_closes_immediately() {
    let ((one, _), (two, heard_two)) = (start(1).await, start(2).await);
    let both = address_book([(1, one.address()), (2, two.address())]);
    one.set_peers(both.clone());
    two.set_peers(both);
    assert_eq!(one.request(2, b"a".to_vec(), soon()).await.unwrap(), b"answer to a");
    one.notify_removed(2);
    assert!(one.peers().is_empty());
    assert!(matches!(one.request(2, Vec::new(), soon()).await, Err(RequestError::NotSent(_))));
    one.close().await;
    heard_two.until(|recorder| *recorder.removed.lock().unwrap() == [1]).await;
}

#[tokio::test]
async fn large_bodies_pass_and_larger_ones_are_refused() {
    let ((one, _), (two, heard_two)) = (start(1).await, start(2).await);
    one.set_peers(address_book([(2, two.address())]));
    assert_eq!(one.request(2, b"l".to_vec(), soon()).await.unwrap().len(), frame::BODY_BYTES_MAX);
    let body = vec![b'l'; frame::BODY_BYTES_MAX];
    assert_eq!(one.request(2, body, soon()).await.unwrap().len(), frame::BODY_BYTES_MAX);
    one.send(2, Channel::Data, GroupId(1), vec![1; 17 << 20]);
    heard_two.until(|recorder| recorder.heard.lock().unwrap().len() == 1).await;
    let larger = vec![0; frame::BODY_BYTES_MAX + 1];
    assert_eq!(one.request(2, larger, soon()).await, Err(RequestError::TooLarge));
}

#[tokio::test]
async fn an_unsent_request_waits_until_its_deadline() {
    let (one, _) = start(1).await;
    let not_sent = |result| match result {
        Err(RequestError::NotSent(reason)) => reason,
        other => panic!("{other:?}"),
    };
    assert_eq!(not_sent(one.request(2, Vec::new(), soon()).await), "node 2 is not in the address book");
    let (two, _) = start(2).await;
    let address = two.address().to_owned();
    two.close().await;
    one.set_peers(address_book([(2, &address)]));
    let reason = not_sent(one.request(2, Vec::new(), now() + Duration::from_millis(300)).await);
    assert!(reason.starts_with(&format!("node 2 at {address}: cannot connect: ")), "{reason}");

    // A request waits for the peer to start, and fails when the peer is dropped.
    let waiting = one.request(2, b"x".to_vec(), soon());
    let (response, _two) = both(waiting, async { started(options(2, &address)).await }).await;
    assert_eq!(response.unwrap(), b"answer to x");
    one.set_peers(address_book([(3, &address)]));
    let removing = async {
        while one.peers()[0].queued_bytes == 0 {
            tokio::task::yield_now().await;
        }
        one.set_peers(address_book([]));
    };
    let (response, ()) = both(one.request(3, b"x".to_vec(), soon()), removing).await;
    assert_eq!(not_sent(response), "node 3 is not in the address book");
}

/// Awaits both futures concurrently.
async fn both<A, B>(one: impl Future<Output = A>, other: impl Future<Output = B>) -> (A, B) {
    tokio::join!(one, other)
}

#[tokio::test]
async fn the_wait_policy_ends_a_request_before_its_deadline() {
    let (one, _) = start(1).await;
    let (two, recorder) = start(2).await;
    one.set_peers(address_book([(2, two.address()), (3, "127.0.0.1:1")]));
    let unsent = one.request_while(3, Lane::Single, b"x".to_vec(), soon(), || WaitPolicy::OnlyWhenSent).await;
    assert!(matches!(unsent, Err(RequestError::NotSent(_))), "{unsent:?}");
    let arrived = || !recorder.asked.lock().unwrap().is_empty();
    let wait_policy = || if arrived() { WaitPolicy::GiveUp } else { WaitPolicy::Wait };
    let unanswered = one.request_while(2, Lane::Single, b"never".to_vec(), soon(), wait_policy).await;
    assert_eq!(unanswered, Err(RequestError::Unknown));
    one.close().await;
    two.close().await;
}

#[tokio::test]
async fn a_request_under_a_lost_connection_is_unknown() {
    let ((one, _), (two, heard_two)) = (start(1).await, start(2).await);
    let address = two.address().to_owned();
    one.set_peers(address_book([(2, &address)]));
    let closing = async {
        heard_two.until(|recorder| !recorder.asked.lock().unwrap().is_empty()).await;
        two.close().await;
    };
    let (response, ()) = both(one.request(2, b"never".to_vec(), soon()), closing).await;
    assert_eq!(response, Err(RequestError::Unknown));

    // The address is free again, and the connection is re-established automatically.
    let (_two, _) = started(options(2, &address)).await;
    assert_eq!(one.request(2, b"again".to_vec(), soon()).await.unwrap(), b"answer to again");
    // The deadline passes after it was written.
    let late = one.request(2, b"never".to_vec(), now() + Duration::from_millis(200)).await;
    assert_eq!(late, Err(RequestError::Unknown));
    // An oversized response closes the connection, and has no other effect.
    assert_eq!(one.request(2, b"huge".to_vec(), soon()).await, Err(RequestError::Unknown));
    assert_eq!(one.request(2, b"again".to_vec(), soon()).await.unwrap(), b"answer to again");
}

#[cfg(not(madsim))]
#[tokio::test]
async fn a_handler_that_panics_ends_its_connection_only() {
    let ((one, _), (two, _)) = (start(1).await, start(2).await);
    one.set_peers(address_book([(2, two.address())]));
    assert_eq!(one.request(2, b"panic".to_vec(), soon()).await, Err(RequestError::Unknown));
    assert_eq!(one.request(2, b"again".to_vec(), soon()).await.unwrap(), b"answer to again");
}

#[tokio::test]
async fn requests_beyond_the_in_flight_limit_are_queued() {
    let ((one, _), (two, heard_two)) = (start(1).await, start(2).await);
    one.set_peers(address_book([(2, two.address())]));
    let deadline = now() + Duration::from_millis(1_500);
    let held: Vec<Task> = (0..send_queue::IN_FLIGHT_MAX)
        .map(|_| {
            let one = one.clone();
            spawn("held", async move {
                let _ = one.request(2, b"never".to_vec(), deadline).await;
            })
        })
        .collect();
    heard_two.until(|recorder| recorder.asked.lock().unwrap().len() == send_queue::IN_FLIGHT_MAX).await;
    let Err(RequestError::NotSent(reason)) = one.request(2, b"x".to_vec(), now() + Duration::from_millis(200)).await
    else {
        panic!("it was sent")
    };
    assert!(reason.ends_with("too many requests to it are in flight"), "{reason}");
    drop(held);
}

#[tokio::test]
async fn a_full_queue_drops_messages_and_counts_them() {
    let ((one, _), (two, heard_two)) = (start(1).await, start(2).await);
    one.set_peers(address_book([(2, two.address())]));
    // Nothing is written until this task yields.
    for _ in 0..5000 {
        one.send(2, Channel::Data, GroupId(1), vec![1]);
    }
    assert_eq!(one.peers()[0].dropped_messages, 5000 - 4096);
    assert_eq!(one.peers()[0].queued_bytes, 4096 * 9);
    heard_two.until(|recorder| recorder.heard.lock().unwrap().len() == 4096).await;
}

#[tokio::test]
async fn a_peer_that_moved_is_found_at_its_new_address() {
    let ((one, _), (two, _), (other, _)) = (start(1).await, start(2).await, start(2).await);
    one.set_peers(address_book([(2, two.address())]));
    assert_eq!(one.request(2, b"x".to_vec(), soon()).await.unwrap(), b"answer to x");
    one.set_peers(address_book([(2, other.address())]));
    two.close().await;
    assert_eq!(one.request(2, b"x".to_vec(), soon()).await.unwrap(), b"answer to x");
    assert_eq!(one.peers()[0].address, other.address());
}

#[tokio::test]
async fn a_non_member_with_the_secret_can_send_a_request() {
    let (one, heard) = start(1).await;
    let (secret, other, runtime) = (Secret([9; 32]), Secret([8; 32]), Runtime::seeded(3));
    let outsider = |secret| JoiningPeer { cluster: CLUSTER, secret, tls: None, runtime: &runtime };
    let asked = request_once(outsider(&secret), one.address(), b"join".to_vec(), soon()).await;
    assert_eq!(asked.unwrap(), b"answer to join");
    assert_eq!(*heard.asked.lock().unwrap(), [(0, b"join".to_vec())]);
    let late = now() + Duration::from_millis(200);
    let asked = request_once(outsider(&secret), one.address(), b"never".to_vec(), late).await;
    assert!(matches!(asked, Err(Error::UnknownOutcome)), "{asked:?}");
    let asked = request_once(outsider(&other), one.address(), b"join".to_vec(), soon()).await;
    assert!(matches!(asked, Err(Error::Peer { .. })), "{asked:?}");
    let address = one.address().to_owned();
    one.close().await;
    let asked = request_once(outsider(&secret), &address, b"join".to_vec(), soon()).await.unwrap_err();
    assert!(asked.to_string().starts_with(&format!("the node at {address} cannot be reached: ")), "{asked}");
}

#[tokio::test]
async fn closing_waits_for_request_handlers_to_exit() {
    /// Holds a reference while it serves a request.
    struct Slow(Arc<Notify>);
    impl InboundHandler for Slow {
        fn messages(&self, _from: u64, _messages: Vec<(GroupId, Vec<u8>)>) {}
        fn removed(&self, _by: u64) {}
        fn request(&self, _from: u64, _body: Vec<u8>) -> ResponseFuture {
            let held = self.0.clone();
            self.0.notify_one();
            Box::pin(async move {
                let _held = held;
                std::future::pending().await
            })
        }
    }
    let asked = Arc::new(Notify::new());
    let two = Transport::start(options(2, "127.0.0.1:0"), Arc::new(Slow(asked.clone()))).await.unwrap();
    let (one, _) = start(1).await;
    one.set_peers(address_book([(2, two.address())]));
    let closing = async {
        asked.notified().await;
        two.close().await;
        // Only the handler and the test hold it: the pending response was dropped.
        assert_eq!(Arc::strong_count(&asked), 2);
    };
    let (response, ()) = both(one.request(2, b"x".to_vec(), soon()), closing).await;
    assert_eq!(response, Err(RequestError::Unknown));
}
