//! The send queue of one peer, and its requests in flight.
//!
//! A request is either queued, and definitely not sent, or in flight, and possibly delivered.

use super::lane::{BatchWindow, Lane};
use super::{RequestError, frame};
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use tokio::sync::{Notify, oneshot};
use vivarium_storage::runtime::{Instant, buggify, now, sometimes, timeout};
use vivarium_storage::wal::GroupId;

/// The maximum number of queued Raft messages; any more would be stale before they are sent.
const MESSAGES_MAX: usize = 4096;
/// The maximum bytes of queued Raft messages: a few of the largest entries, so that one does not crowd out the next.
const MESSAGE_BYTES_MAX: usize = 64 << 20;
/// Requests that may be queued.
const WAITING_MAX: usize = 1024;
/// The maximum bytes of queued requests.
const WAITING_BYTES_MAX: usize = 128 << 20;
/// Requests in flight on one connection.
pub(super) const IN_FLIGHT_MAX: usize = 64;
/// [`Lane::Commits`] has so many more: 25,000 commits a second that take 10 ms each.
pub(super) const COMMITS_IN_FLIGHT_MAX: usize = 256;
/// Bytes of requests in flight on one connection; one alone may be larger.
const IN_FLIGHT_BYTES_MAX: usize = 64 << 20;
/// Bytes per frame of messages and per write: enough to fill a link, without delaying the next batch.
pub(super) const BATCH_BYTES_MAX: usize = 1 << 20;
/// The framing overhead of a message.
const MESSAGE_EXTRA: usize = 8;

type Responder = oneshot::Sender<Result<Vec<u8>, RequestError>>;

/// The queued messages and unfinished requests for one peer.
pub(super) struct SendQueue {
    state: Mutex<State>,
    wake: Notify,
}

#[derive(Default)]
struct State {
    messages: VecDeque<(GroupId, Vec<u8>)>,
    message_bytes: usize,
    dropped: u64,
    lanes: [LaneQueue; Lane::ALL.len()],
    waiting_bytes: usize,
    written: BTreeMap<u64, (Lane, usize, Responder)>,
    written_bytes: usize,
    number_last: u64,
    /// Once closed, the error for further requests.
    closed: Option<RequestError>,
}

#[derive(Default)]
struct LaneQueue {
    waiting: BTreeMap<u64, (Vec<u8>, Responder)>,
    in_flight: usize,
    window: BatchWindow,
}

/// An outgoing request. Dropping it withdraws the request if it is still queued.
pub(super) struct PendingRequest<'a> {
    queue: &'a SendQueue,
    lane: Lane,
    number: u64,
    pub response: oneshot::Receiver<Result<Vec<u8>, RequestError>>,
}

impl PendingRequest<'_> {
    /// Withdraws the request. False if it was already written, and so may have arrived.
    pub fn withdraw(&self) -> bool {
        self.queue.locked().take_waiting(self.lane, self.number).is_some()
    }
}

impl Drop for PendingRequest<'_> {
    fn drop(&mut self) {
        self.withdraw();
    }
}

impl State {
    fn waiting_count(&self) -> usize {
        self.lanes.iter().map(|lane| lane.waiting.len()).sum()
    }

    fn take_waiting(&mut self, lane: Lane, number: u64) -> Option<(Vec<u8>, Responder)> {
        let taken = self.lanes[lane as usize].waiting.remove(&number)?;
        self.waiting_bytes -= taken.0.len();
        Some(taken)
    }

    /// The requests of a write that has `bytes` already.
    fn next_requests(&mut self, mut bytes: usize, now: Instant) -> Vec<(Lane, u64, Vec<u8>)> {
        self.lanes.iter_mut().for_each(|lane| lane.window.expire(now));
        let mut requests = Vec::new();
        while bytes < BATCH_BYTES_MAX
            && let Some((lane, number, body)) = self.next_request()
        {
            bytes += body.len();
            requests.push((lane, number, body));
        }
        for lane in [Lane::Commits, Lane::Reads] {
            let mut numbers = requests.iter().filter(|(of, ..)| *of == lane).map(|(_, number, _)| *number);
            if let Some(first) = numbers.next() {
                self.lanes[lane as usize].window.sent(first..=numbers.next_back().unwrap_or(first), now);
            }
        }
        requests
    }

    /// Dequeues the oldest request that the in-flight limits allow.
    fn next_request(&mut self) -> Option<(Lane, u64, Vec<u8>)> {
        let open = Lane::ALL.into_iter().filter(|lane| self.has_room(*lane));
        let heads = open.filter_map(|lane| Some((lane, self.lanes[lane as usize].waiting.first_key_value()?)));
        let (lane, (&number, (body, _))) = heads.min_by_key(|(_, (number, _))| **number)?;
        let bytes = self.written_bytes + body.len();
        if bytes > IN_FLIGHT_BYTES_MAX && !self.written.is_empty() {
            return None;
        }
        let (body, response) = self.take_waiting(lane, number)?;
        self.written_bytes = bytes;
        self.lanes[lane as usize].in_flight += 1;
        self.written.insert(number, (lane, body.len(), response));
        Some((lane, number, body))
    }

    fn has_room(&self, lane: Lane) -> bool {
        let commits = self.lanes[Lane::Commits as usize].in_flight;
        let has_slot = match lane {
            Lane::Commits => commits < COMMITS_IN_FLIGHT_MAX,
            Lane::Single | Lane::Reads => self.written.len() - commits < IN_FLIGHT_MAX,
        };
        has_slot && self.lanes[lane as usize].window.closed_until().is_none()
    }

    /// The messages of the next frame.
    fn next_messages(&mut self) -> Vec<(GroupId, Vec<u8>)> {
        let mut taken = Vec::new();
        let mut bytes = 0;
        let bytes_max = if buggify("buggify: a frame between nodes is tiny") { 0 } else { BATCH_BYTES_MAX };
        while let Some((_, message)) = self.messages.front()
            && (taken.is_empty() || bytes + message.len() + MESSAGE_EXTRA <= bytes_max)
        {
            bytes += message.len() + MESSAGE_EXTRA;
            taken.extend(self.messages.pop_front());
        }
        self.message_bytes -= bytes;
        taken
    }
}

impl SendQueue {
    pub fn new() -> SendQueue {
        SendQueue { state: Mutex::default(), wake: Notify::new() }
    }

    fn locked(&self) -> MutexGuard<'_, State> {
        // Poisoning is harmless: no update leaves the state inconsistent.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Queues a Raft message, or drops it if the queue is full.
    pub fn push(&self, group: GroupId, message: Vec<u8>) {
        let mut state = self.locked();
        let bytes = state.message_bytes + message.len() + MESSAGE_EXTRA;
        let messages_max = if buggify("buggify: the queue to a peer holds one message") { 1 } else { MESSAGES_MAX };
        let full = state.messages.len() >= messages_max || bytes > MESSAGE_BYTES_MAX;
        if full {
            sometimes("the queue to a peer is full");
        }
        if full || message.len() + MESSAGE_EXTRA >= frame::FRAME_BYTES_MAX || state.closed.is_some() {
            state.dropped += 1;
            return;
        }
        state.message_bytes = bytes;
        state.messages.push_back((group, message));
        drop(state);
        self.wake.notify_one();
    }

    /// Adds a request.
    ///
    /// # Errors
    /// The queue is full or closed, or the request exceeds a frame. It was not sent.
    pub fn push_request(&self, lane: Lane, body: Vec<u8>) -> Result<PendingRequest<'_>, RequestError> {
        if body.len() > frame::BODY_BYTES_MAX {
            return Err(RequestError::TooLarge);
        }
        let mut state = self.locked();
        if let Some(error) = &state.closed {
            return Err(error.clone());
        }
        let bytes = state.waiting_bytes + body.len();
        if state.waiting_count() >= WAITING_MAX || bytes > WAITING_BYTES_MAX {
            return Err(RequestError::NotSent("too many requests are queued for this node".to_owned()));
        }
        state.number_last += 1;
        let number = state.number_last;
        let (sender, response) = oneshot::channel();
        state.waiting_bytes = bytes;
        let queue = &mut state.lanes[lane as usize];
        queue.waiting.insert(number, (body, sender));
        // Only the writer closes a window, and it then waits for it to open.
        let may_leave = queue.window.closed_until().is_none();
        drop(state);
        if may_leave {
            self.wake.notify_one();
        }
        Ok(PendingRequest { queue: self, lane, number, response })
    }

    /// Waits for queued data, and appends the next batch. Cancel-safe.
    pub async fn take(&self, out: &mut Vec<u8>) {
        while !self.take_at(now(), out) {
            let opens = self.locked().lanes.iter().filter_map(|lane| lane.window.closed_until()).min();
            match opens {
                Some(opens) => {
                    timeout(opens.saturating_duration_since(now()), self.wake.notified()).await.unwrap_or(())
                }
                None => self.wake.notified().await,
            }
        }
    }

    /// Appends what may leave at `now`. False if that is nothing.
    pub fn take_at(&self, now: Instant, out: &mut Vec<u8>) -> bool {
        let empty = out.len();
        let mut state = self.locked();
        let messages = state.next_messages();
        let requests = state.next_requests(messages.iter().map(|(_, message)| message.len()).sum(), now);
        drop(state);
        if !messages.is_empty() {
            frame::put_messages(out, &messages);
        }
        for (_, number, body) in requests {
            frame::put_request(out, number, &body);
        }
        out.len() > empty
    }

    /// Delivers a response to its caller. False if no such request is in flight.
    pub fn respond(&self, number: u64, body: Vec<u8>) -> bool {
        let mut state = self.locked();
        let Some((lane, bytes, response)) = state.written.remove(&number) else { return false };
        state.written_bytes -= bytes;
        state.lanes[lane as usize].in_flight -= 1;
        state.lanes[lane as usize].window.answered(number);
        let more = state.waiting_count() > 0;
        drop(state);
        if more {
            self.wake.notify_one();
        }
        // The receiver may be dropped.
        let _ = response.send(Ok(body));
        true
    }

    /// Fails the in-flight requests with an unknown outcome, after the connection was lost.
    pub fn lost(&self) {
        let mut state = self.locked();
        state.written_bytes = 0;
        for lane in &mut state.lanes {
            (lane.in_flight, lane.window) = Default::default();
        }
        let written = std::mem::take(&mut state.written);
        drop(state);
        if !written.is_empty() {
            sometimes("a connection was reset under a request");
        }
        for (_, _, response) in written.into_values() {
            let _ = response.send(Err(RequestError::Unknown));
        }
    }

    /// Drops the queued messages: the peer is unreachable, and Raft sends newer ones after it reconnects.
    pub fn drop_messages(&self) {
        let mut state = self.locked();
        state.dropped += state.messages.len() as u64;
        state.message_bytes = 0;
        state.messages.clear();
    }

    /// Closes the queue and fails all requests, the queued ones with `error`.
    pub fn close(&self, error: RequestError) {
        let mut state = self.locked();
        state.closed = Some(error.clone());
        state.waiting_bytes = 0;
        let waiting = state.lanes.each_mut().map(|lane| std::mem::take(&mut lane.waiting));
        drop(state);
        self.drop_messages();
        for (_, response) in waiting.into_iter().flat_map(BTreeMap::into_values) {
            let _ = response.send(Err(error.clone()));
        }
        self.lost();
    }

    /// The queued bytes and the number of dropped messages.
    pub fn statistics(&self) -> (usize, u64) {
        let state = self.locked();
        (state.message_bytes + state.waiting_bytes, state.dropped)
    }
}
