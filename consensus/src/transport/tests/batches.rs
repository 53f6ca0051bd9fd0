//! Counts the writes that requests cost.

use super::*;
use frame::{FRAME_BYTES_MAX, Frame};
use futures_util::future::join_all;
use send_queue::{COMMITS_IN_FLIGHT_MAX, IN_FLIGHT_MAX, PendingRequest, SendQueue};

fn push(queue: &SendQueue, lane: Lane, count: usize) -> Vec<PendingRequest<'_>> {
    (0..count).map(|_| queue.push_request(lane, vec![1]).unwrap()).collect()
}

/// The numbers of the requests in the next write.
fn write(queue: &SendQueue, at: Instant) -> Vec<u64> {
    let (mut bytes, mut numbers) = (Vec::new(), Vec::new());
    queue.take_at(at, &mut bytes);
    while let Ok((Frame::Request { number, .. }, length)) = Frame::take(&bytes, FRAME_BYTES_MAX).unwrap() {
        assert!(Frame::is_whole(&bytes[..length]) && !Frame::is_whole(&bytes[..length - 1]));
        numbers.push(number);
        bytes.drain(..length);
    }
    numbers
}

#[tokio::test]
async fn requests_behind_two_batches_leave_together_on_a_response() {
    for lane in [Lane::Commits, Lane::Reads] {
        let (queue, at, mut pending) = (SendQueue::new(), now(), Vec::new());
        let mut send = |lane| {
            pending.extend(push(&queue, lane, 1));
            write(&queue, at)
        };
        assert_eq!(Vec::from_iter((0..20).flat_map(|_| send(lane))), [1, 2]);
        assert_eq!(send(Lane::Single), [21], "other lanes do not wait");
        assert!(pending[19].withdraw(), "a request that waits was not sent");
        assert!(queue.respond(2, Vec::new()));
        assert_eq!(write(&queue, at), Vec::from_iter(3..20));
        let _held = push(&queue, lane, 2);
        assert!(write(&queue, at).is_empty());
        assert_eq!(write(&queue, at + lane::HOLD_TIME_MAX), [22, 23]);
    }
}

#[tokio::test]
async fn a_lost_batch_is_unknown_and_not_sent_again() {
    let (queue, at) = (SendQueue::new(), now());
    let mut sent = push(&queue, Lane::Commits, 3);
    assert_eq!(write(&queue, at), [1, 2, 3]);
    let _unsent = push(&queue, Lane::Commits, 2);
    queue.lost();
    assert!(sent.iter_mut().all(|request| request.response.try_recv() == Ok(Err(RequestError::Unknown))));
    assert_eq!(write(&queue, at), [4, 5]);
}

#[tokio::test]
async fn commits_have_slots_of_their_own() {
    let queue = SendQueue::new();
    let _pending = Lane::ALL.map(|lane| push(&queue, lane, 300));
    assert_eq!(write(&queue, now()).len(), IN_FLIGHT_MAX + COMMITS_IN_FLIGHT_MAX);
}

#[tokio::test]
async fn each_request_is_served_once_whatever_the_others_wait_for() {
    let ((one, _), (two, heard)) = (start(1).await, start(2).await);
    one.set_peers(address_book([(2, two.address())]));
    let commit = |name: String| {
        let (one, body) = (one.clone(), format!("{name} commit").into_bytes());
        async move { one.request_while(2, Lane::Commits, body, soon(), || WaitPolicy::Wait).await }
    };
    let mut unanswered = Vec::new();
    for count in 1..=3 {
        let never = commit("never".to_owned());
        unanswered.push(spawn("never", async move { drop(never.await) }));
        // The third shares its batch with the following requests.
        if count < 3 {
            heard.until(|recorder| recorder.asked.lock().unwrap().len() == count).await;
        }
    }
    for (nth, response) in join_all((0..400).map(|nth| commit(nth.to_string()))).await.into_iter().enumerate() {
        assert_eq!(response.unwrap(), format!("answer to {nth} commit").into_bytes());
    }
    assert_eq!(heard.asked.lock().unwrap().len(), 403);
}
