//! The control connection, and links that are slow or long.

use super::connection::halves;
use super::frame::{FRAME_BYTES_MAX, Frame};
use super::*;

/// Node 1, which reaches node 2 over this link and has measured it; node 2, and what it has heard.
async fn linked(delay: LinkDelay) -> (Transport, Transport, Arc<Recorder>) {
    let (two, heard) = start(2).await;
    let link_delays = BTreeMap::from([(two.address().to_owned(), delay)]);
    let (one, _) = started(TransportOptions { link_delays, ..options(1, "127.0.0.1:0") }).await;
    one.set_peers(address_book([(2, two.address())]));
    let measured = async {
        while one.peers()[0].round_trip.is_none() {
            sleep(Duration::from_millis(5)).await;
        }
    };
    timeout(Duration::from_secs(20), measured).await.expect("a ping is answered");
    (one, two, heard)
}

#[tokio::test]
async fn a_heartbeat_overtakes_an_entry_that_takes_minutes() {
    let (one, _two, heard) = linked(LinkDelay { round_trip: Duration::ZERO, bytes_per_second: 10_000 }).await;
    one.send(2, Channel::Data, GroupId(1), vec![0; 2 << 20]);
    one.send(2, Channel::Control, GroupId(1), vec![7]);
    heard.until(|recorder| !recorder.heard.lock().unwrap().is_empty()).await;
    assert_eq!(*heard.heard.lock().unwrap(), [(1, GroupId(1), vec![7])]);
}

#[tokio::test]
async fn a_heartbeat_travels_with_the_data_until_there_is_a_control_connection() {
    let ((one, _), (two, heard)) = (start(1).await, start(2).await);
    one.set_peers(address_book([(2, two.address())]));
    one.send(2, Channel::Data, GroupId(1), vec![1]);
    one.send(2, Channel::Control, GroupId(1), vec![2]);
    heard.until(|recorder| recorder.heard.lock().unwrap().len() == 2).await;
    assert_eq!(*heard.heard.lock().unwrap(), [1, 2].map(|byte| (1, GroupId(1), vec![byte])));
}

#[tokio::test]
async fn timeouts_last_four_round_trips() {
    let round_trip = Duration::from_millis(60);
    let (one, ..) = linked(LinkDelay::of(round_trip)).await;
    assert!(one.peers()[0].round_trip >= Some(round_trip));
    assert!(one.timeout_min(2) >= 4 * round_trip);
    assert_eq!(one.timeout_min(3), Duration::ZERO);
}

#[tokio::test]
async fn a_long_frame_counts_as_a_ping_before_it_ends() {
    let (near, far) = tokio::io::duplex(64 << 10);
    let (mut incoming, _) = halves(Box::new(near));
    let (_, mut outgoing) = halves(Box::new(far));
    let frame = Frame::Request { number: 1, body: vec![0; 600 << 10] };
    let receiving = async {
        let mut pings = 0;
        while incoming.frame_or_ping(FRAME_BYTES_MAX).await.unwrap() == Frame::Ping {
            pings += 1;
        }
        pings
    };
    let (sent, pings) = both(outgoing.write(&frame.bytes()), receiving).await;
    assert!(sent.is_ok() && pings >= 1, "{pings} pings");
}
