//! Slow, silent and greedy subscribers, and unusable tokens: each gets a clear code, and others are still served.

use super::clients::*;
use super::fixture::*;
use crate::harness::{Server, TestDir};
use serde_json::json;

/// Makes a message of 1 MB from a note of 100 kB, so that a few notes fill the kernel's buffers.
const BULKY: &str = "subscription { noteChanges { note { text a: text b: text c: text d: text e: text f: text g: text h: text i: text } } }";

fn add_bulky_notes(app: &App) -> Vec<String> {
    (10..30).map(|number| number.to_string().repeat(50_000)).inspect(|text| app.add_note(text)).collect()
}

#[test]
fn nothing_queues_up_for_a_slow_reader_and_it_misses_nothing() {
    let app = start("");
    let (mut socket, mut stream) = (Socket::open(&app, None), Stream::open(&app, BULKY, &[SSE]));
    socket.subscribe("1", BULKY).expect("next");
    let mut written = add_bulky_notes(&app);
    let mut other = Socket::open(&app, None);
    other.subscribe("1", CHANGES).expect("next");
    let before = app.metric("messages_total").unwrap();
    for number in 0..40 {
        app.add_note(&number.to_string());
        written.extend(read_texts(1, || other.expect("next")));
    }
    assert!(app.metric("messages_total").unwrap() - before < 60, "messages were made for stalled readers");
    assert!(read_texts(60, || socket.expect("next")) == written);
    assert!(read_texts(60, || stream.result()) == written);
}

#[test]
fn silent_and_half_open_clients_are_dropped() {
    let app = start("http.idle_ms_max = 1500");
    let [mut half_open, mut stalled] = [(); 2].map(|()| Socket::open(&app, None));
    half_open.subscribe("1", LIVE).expect("next");
    stalled.subscribe("1", BULKY).expect("next");
    let _stalled = Stream::open(&app, BULKY, &[NDJSON]);
    add_bulky_notes(&app);
    app.await_metric(r#"websocket_closes_total{code="1006"}"#, 2);
    for name in ["websockets", "http_streams", "queries", "change_streams", "memory_bytes"] {
        app.await_metric(name, 0);
    }
}

#[test]
fn a_flood_of_subscriptions_stops_at_the_limits_of_socket_and_node() {
    let app = start("limits.subscriptions_max = 101");
    let [mut flood, mut other] = [(); 2].map(|()| Socket::open(&app, Some(&app.admin)));
    for id in 0..600 {
        flood.subscribe(&id.to_string(), LIVE);
    }
    let refusals = (0..600).filter(|_| flood.receive().unwrap()["payload"][0]["extensions"]["code"] == "RATE_LIMITED");
    assert_eq!(refusals.count(), 500);
    other.subscribe("1", LIVE).expect("next");
    assert_eq!([app.metric("queries"), app.metric("distinct_queries")], [Some(101), Some(1)]);
    assert_eq!(other.subscribe("2", LIVE).receive(), Err(1013), "a newcomer comes back for all its subscriptions");
    drop(flood);
    app.await_metric("queries", 0);
    Socket::open(&app, Some(&app.admin)).subscribe("2", LIVE).expect("next");
}

#[test]
fn each_caller_has_its_own_limit_of_subscriptions() {
    let app = start("[rate_limits]\naddress_subscriptions_max = 2\nuser_subscriptions_max = 2");
    let (ada, bob) = (sign_up(&app, ADA), sign_up(&app, "bob@example.com"));
    let sockets = [None, Some(&*ada), Some(&*bob)].map(|token| {
        let mut socket = Socket::open(&app, token);
        socket.subscribe("1", LIVE).expect("next");
        assert_eq!(socket.subscribe("2", LIVE).error_code(), "RATE_LIMITED");
        assert_eq!(Socket::connect(&app).init(credentials(token)).close_code(), 1013);
        socket
    });
    assert_eq!(Stream::open(&app, LIVE, &[SSE]).head.status, 429);
    let mut reconnect = Stream::open(&app, LIVE, &[SSE, ("last-event-id", "1")]);
    assert_eq!((reconnect.head.status.as_u16(), reconnect.line()), (200, None));
    drop(sockets);
    app.await_metric("websockets", 0);
    Socket::open(&app, None).subscribe("1", LIVE).expect("next");
}

#[test]
fn operations_on_a_socket_count_as_requests() {
    let app = start("rate_limits.public_requests_per_second = 2");
    let mut socket = Socket::open(&app, None);
    assert!((0..100).any(|_| socket.subscribe("1", "{ nothing }").error_code() == "RATE_LIMITED"));
}

#[test]
fn subscribers_leave_connections_and_slots_for_requests() {
    let app = start("[http]\nconnections_max = 11\nrequests_max = 1");
    let mut sockets = [(); 9].map(|()| Socket::open(&app, None));
    for socket in &mut sockets {
        socket.subscribe("1", LIVE).expect("next");
    }
    // One more slot is kept for callers who are not visitors.
    refused(&app.post("/graphql", None, &query(LIVE)), 503, "UNAVAILABLE");
    assert_eq!(Socket::connect(&app).init(credentials(None)).close_code(), 1013);
    app.await_metric("websockets", 9);
    let mut of_admin = Socket::open(&app, Some(&app.admin));
    of_admin.subscribe("1", LIVE).expect("next");
    assert_eq!(Socket::connect(&app).close_code(), 1013);
    refused(&app.post("/graphql", Some(&app.admin), &query(LIVE)), 503, "UNAVAILABLE");
    app.add_note("a");
    assert_eq!(sockets[0].expect("next")["data"]["notes"]["totalCount"], 1);
}

#[test]
fn unusable_tokens_and_times_are_refused() {
    let app = start("");
    let ask = |text: &str| app.post("/graphql", Some(&app.admin), &query(text));
    let after = |token| format!("subscription {{ noteChanges(after: {token}) {{ note {{ text }} }} }}");
    data(&ask(r#"mutation { createSecret(data: { text: "a" }) { secret { id } } }"#));
    let cursor = data(&ask("{ secrets { pageInfo { endCursor } } }"))["secrets"]["pageInfo"]["endCursor"].take();
    let mut socket = Socket::open(&app, Some(&app.admin));
    assert_eq!(socket.subscribe("1", &after(cursor)).error_code(), "INVALID_CURSOR");
    assert_eq!(socket.subscribe("1", &after(json!("9000000000000000"))).error_code(), "INVALID_CURSOR");
    assert_eq!(Stream::open(&app, CHANGES, &[SSE, ("last-event-id", "yesterday")]).head.status, 400);
    refused(&ask(r#"query @asOf(time: "2200-01-01T00:00:00Z") { notes { totalCount } }"#), 200, "BAD_USER_INPUT");

    // A token is a commit version, so one from another collection's stream names the same moment.
    app.add_note("before");
    let token =
        socket.subscribe("1", "subscription { secretChanges { id } }").expect("next")["extensions"]["version"].take();
    app.add_note("after");
    assert_eq!(texts(&socket.subscribe("2", &after(token)).expect("next")), ["after"]);
}

/// The folder of an earlier release has commits without change rows, so no history has to age first.
#[test]
fn a_token_that_is_too_old_gets_the_oldest_usable_one() {
    let (dir, archive) = (TestDir::new(), include_bytes!("../../released/format-1/one.tar.zst"));
    tar::Archive::new(zstd::Decoder::new(&archive[..]).unwrap()).unpack(dir.path("")).unwrap();
    let server = Server::start(&["--data", &dir.text("one")]);
    let after = |token| format!("subscription {{ customerChanges(after: {token}) {{ id }} }}");
    let mut socket = Socket::open(&server, None);
    let mut error = socket.subscribe("1", &after(json!("1"))).expect("error")[0]["extensions"].take();
    assert_eq!(error["code"], "INVALID_CURSOR");
    socket.subscribe("1", &after(error["oldest"].take())).expect("next");
}
