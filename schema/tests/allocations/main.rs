//! Allocations of short operations with cached plans: some buffers, none per output field, and small futures.
//! Also the peak memory of background jobs.

#![allow(clippy::unwrap_used)]

mod background_jobs;
mod held;
#[path = "../database/fixtures/server.rs"]
#[allow(dead_code, reason = "shared with the `database` tests")]
mod server;

use serde_json::json;
use server::{Server, request, run};
use std::alloc::{GlobalAlloc, Layout};
use std::cell::Cell;

/// Counts what this thread allocates.
struct Counting;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Allocations {
    count: u64,
    bytes: usize,
    largest_bytes: usize,
}

const NONE: Allocations = Allocations { count: 0, bytes: 0, largest_bytes: 0 };

thread_local! {
    static ALLOCATIONS: Cell<Allocations> = const { Cell::new(NONE) };
}

fn note(size: usize) {
    let Allocations { count, bytes, largest_bytes } = ALLOCATIONS.get();
    ALLOCATIONS.set(Allocations { count: count + 1, bytes: bytes + size, largest_bytes: largest_bytes.max(size) });
}

#[allow(unsafe_code, reason = "an allocator is one; it hands everything on")]
// SAFETY: `held` frees only the blocks that it has allocated. The default `realloc` calls these two methods.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        note(layout.size());
        // SAFETY: the caller upholds the same contract.
        unsafe { held::alloc(layout) }
    }
    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        // SAFETY: the caller upholds the same contract.
        unsafe { held::dealloc(pointer, layout) }
    }
}

#[global_allocator]
static ALLOCATOR: Counting = Counting;

const SCHEMA: &str = "type Track @collection { id: ID! trackId: Int! @unique name: String! composer: String \
    milliseconds: Int! unitPrice: Decimal! @precision(digits: 10, scale: 2) }";
/// A few buffers each for the parameters, the bound plan, the transaction, two reads and the response.
const ALLOCATIONS_MAX: u64 = 32;

/// The largest allocation is a future, which is also copied. A rare branch that enlarges one belongs in a box.
const QUERY_FUTURE_BYTES_MAX: usize = 3 << 10;
const MUTATION_FUTURE_BYTES_MAX: usize = 6 << 10;
const QUERY_BYTES_MAX: usize = 8 << 10;

/// Takes the median: the first operation also plans, and one that is delayed on a busy machine finishes on another
/// thread, where it is not counted.
async fn allocations(server: &Server, query: &str) -> Allocations {
    let mut all = [NONE; 51];
    for allocations in &mut all {
        let request = request(query, json!({ "id": 7 }));
        ALLOCATIONS.set(NONE);
        let response = server.send(request).await;
        *allocations = ALLOCATIONS.get();
        assert!(response.errors.is_empty(), "{}", String::from_utf8_lossy(&response.body));
    }
    all.sort_unstable();
    all[all.len() / 2]
}

async fn with_a_track() -> Server {
    let server = Server::open(SCHEMA).await;
    let create = "mutation { createTrack(data: { trackId: 7, name: \"Dazed\", composer: \"Page\", \
        milliseconds: 386194, unitPrice: \"0.99\" }) { track { id } } }";
    server.data(create, json!({})).await;
    server
}

#[test]
fn a_query_by_key_allocates_the_same_for_one_field_and_for_five() {
    run(async {
        let server = with_a_track().await;
        let one = allocations(&server, "query($id: Int!) { track(by: { trackId: $id }) { trackId } }").await.count;
        let all = "query($id: Int!) { track(by: { trackId: $id }) { trackId name composer milliseconds unitPrice } }";
        let five = allocations(&server, all).await.count;
        assert!(five <= one + 1, "{one} allocations for one field, {five} for five");
        assert!(five <= ALLOCATIONS_MAX, "{five} allocations");
    });
}

#[test]
fn the_futures_of_a_query_and_of_an_update_by_key_are_small() {
    run(async {
        let server = with_a_track().await;
        let read = allocations(&server, "query($id: Int!) { track(by: { trackId: $id }) { name } }").await;
        let update = "mutation($id: Int!) { updateTrack(by: { trackId: $id }, increment: { milliseconds: 1 }) { \
            track { name } } }";
        let written = allocations(&server, update).await;
        assert!(read.largest_bytes <= QUERY_FUTURE_BYTES_MAX && read.bytes <= QUERY_BYTES_MAX, "{read:?}");
        assert!(written.largest_bytes <= MUTATION_FUTURE_BYTES_MAX, "{written:?}");
    });
}
