//! Server-sent events and newline-delimited JSON.

use super::clients::*;
use super::fixture::*;

#[test]
fn an_event_stream_resumes_after_its_last_event_id() {
    let app = start(r#"http.origins = ["https://app.example"]"#);
    let mut stream = Stream::open(&app, CHANGES, &[SSE, ("origin", "https://app.example"), ("accept-encoding", "br")]);
    assert_eq!(stream.head.headers["content-type"], SSE.1);
    assert_eq!(stream.head.headers["access-control-allow-origin"], "https://app.example");
    assert_eq!(stream.line().unwrap(), "event: next");
    let id = stream.line().unwrap().replace("id: ", "");
    assert_eq!(stream.result()["extensions"]["version"], id);
    drop(stream);
    app.await_metric("http_streams", 0);
    assert_eq!(app.metric("messages_total"), Some(1), "the hang-up was noticed only at a later message");
    app.add_note("missed\n\nonce");
    let mut stream = Stream::open(&app, CHANGES, &[SSE, ("last-event-id", &id)]);
    app.add_note("new");
    assert_eq!(read_texts(2, || stream.result()), ["missed\n\nonce", "new"]);
}

#[test]
fn accept_and_the_operation_select_the_format() {
    let app = start("");
    let both = "application/json, text/event-stream";
    for (query, accept, status, media) in [
        (LIVE, "*/*", 200, NDJSON.1),
        (LIVE, both, 200, SSE.1),
        (LIVE, "text/event-stream;q=0.5, application/x-ndjson", 200, NDJSON.1),
        (LIVE, "application/json, */*", 406, "application/json"),
        ("{ __typename }", both, 200, "application/json"),
        (SECRETS, NDJSON.1, 400, "application/json"),
    ] {
        let head = Stream::open(&app, query, &[("accept", accept)]).head;
        assert!(
            head.status == status && head.headers["content-type"].to_str().unwrap().starts_with(media),
            "{accept}: {head:?}"
        );
    }
    let admin = format!("Bearer {}", app.admin);
    let mutation = r#"mutation { createNote(data: { text: "a" }) { note { id } } }"#;
    for (query, error) in [
        ("{ __typename }", None),
        ("subscription { x }", Some("GRAPHQL_VALIDATION_FAILED")),
        (mutation, Some("OPERATION_NOT_ALLOWED")),
    ] {
        let mut stream = Stream::open(&app, query, &[SSE, ("authorization", &admin)]);
        assert_eq!(code(&stream.result()).as_str(), error);
        assert_eq!(stream.line().unwrap(), "event: complete");
    }
}

#[test]
fn quiet_subscribers_outlast_the_idle_timeout() {
    let app = start("http.idle_ms_max = 1500");
    let (mut socket, mut stream) = (Socket::open(&app, None), Stream::open(&app, LIVE, &[]));
    socket.subscribe("1", LIVE).expect("next");
    stream.result();
    for _ in 0..5 {
        assert!(socket.0.read().unwrap().is_ping());
        assert_eq!(stream.lines.next().unwrap().unwrap(), "");
    }
    app.add_note("a");
    for result in [socket.expect("next"), stream.result()] {
        assert_eq!(result["data"]["notes"]["totalCount"], 1);
    }
}

#[test]
fn a_stop_ends_streams_without_completing_them() {
    let app = start("http.drain_ms_max = 600000");
    let [mut events, mut lines] = [SSE, NDJSON].map(|accept| Stream::open(&app, LIVE, &[accept]));
    events.result();
    lines.result();
    app.signal("TERM");
    assert_eq!(events.line(), None);
    assert_eq!(code(&lines.result()), "UNAVAILABLE");
    assert!(app.server.end().0.success());
}
