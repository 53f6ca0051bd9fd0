//! `graphql-transport-ws`: operations, credentials and close codes.

use super::clients::*;
use super::fixture::*;
use crate::harness::TestDir;
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::Message;
use vivarium_schema::auth::TokenKind;

const CREATE: &str = r#"mutation { createNote(data: { text: "a" }) { note { text } } }"#;

#[test]
fn one_socket_carries_every_kind_of_operation() {
    let app = start("");
    let mut socket = Socket::open(&app, Some(&app.admin));
    assert_eq!(socket.subscribe("1", CREATE).expect("next")["data"]["createNote"]["note"]["text"], "a");
    assert_eq!(socket.receive(), Ok(json!({ "type": "complete", "id": "1" })));
    assert_eq!(socket.subscribe("1", "subscription { nothing }").error_code(), "GRAPHQL_VALIDATION_FAILED");
    assert_eq!(socket.subscribe("1", "subscription {").error_code(), "GRAPHQL_PARSE_FAILED");
    assert_eq!(socket.subscribe("1", LIVE).expect("next")["data"]["notes"]["totalCount"], 1);
    app.add_note("b");
    assert_eq!(socket.expect("next")["data"]["notes"]["totalCount"], 2);
    socket.send(json!({ "type": "complete", "id": "1" }));
    app.await_metric("queries", 0);
    socket.send(json!({ "type": "ping" }));
    socket.expect("pong");

    assert_eq!(socket.subscribe("\"", CHANGES).receive().unwrap()["id"], "\"");
    let fragmented = "€".repeat(50_000);
    app.add_note(&fragmented);
    assert_eq!(read_texts(1, || socket.expect("next")), [fragmented]);
    socket.0.close(None).unwrap();
    assert!(socket.0.read().unwrap().is_close());
    app.await_metric("change_streams", 0);
}

#[test]
fn a_change_stream_resumes_after_the_token_in_its_extensions() {
    let app = start("http.socket_operations_max = 7");
    let mut socket = Socket::connect(&app).init(json!({}));
    assert_eq!(socket.expect("connection_ack"), json!({ "after": true, "operationsMax": 7 }));
    let resume = |query: &str, after: Value| {
        let mut socket = Socket::open(&app, None);
        let payload = json!({ "query": query, "extensions": { "after": after } });
        socket.send(json!({ "type": "subscribe", "id": "1", "payload": payload }));
        socket
    };
    let position = socket.subscribe("1", CHANGES).expect("next")["extensions"].take();
    app.add_note("missed");
    let overridden = r#"subscription { noteChanges(after: "9000000000000000") { note { text } } }"#;
    for (query, member) in [(CHANGES, "token"), (CHANGES, "version"), (overridden, "token")] {
        let result = resume(query, position[member].clone()).expect("next");
        assert_eq!(texts(&result), ["missed"]);
        let over_http = Stream::open(&app, query, &[("last-event-id", position[member].as_str().unwrap())]).result();
        assert_eq!(result["data"], over_http["data"]);
        assert!(result["extensions"]["token"].is_string(), "{result}");
    }
    assert_eq!(resume(LIVE, position["token"].clone()).expect("next")["data"]["notes"]["totalCount"], 1);
    for absent in [json!(null), json!("")] {
        assert!(texts(&resume(CHANGES, absent).expect("next")).is_empty());
    }
    assert_eq!(resume(CHANGES, json!("9000000000000000")).error_code(), "INVALID_CURSOR");
    for malformed in [json!("yesterday"), json!(1), json!({})] {
        let mut socket = resume(CHANGES, malformed);
        assert_eq!(socket.error_code(), "BAD_USER_INPUT");
        socket.subscribe("1", LIVE).expect("next");
    }
}

#[test]
fn protocol_violations_have_their_close_codes() {
    let app = start("http.arrival_ms_max = 2000");
    let silent = Socket::connect(&app);
    assert_eq!(Socket::upgrade(&app, "/graphql", &[]).unwrap().close_code(), 4406);
    assert_eq!(Socket::connect(&app).subscribe("1", LIVE).receive(), Err(4401));
    assert_eq!(Socket::open(&app, None).init(json!({})).close_code(), 4429);
    let (mut socket, id) = (Socket::open(&app, None), "€".repeat(80));
    socket.subscribe(&id, LIVE).expect("next");
    assert_eq!(socket.subscribe(&id, LIVE).receive(), Err(4409));
    assert_eq!(Socket::open(&app, None).subscribe(&"x".repeat(10_000), LIVE).receive(), Err(4400));
    assert_eq!(Socket::open(&app, None).subscribe("1", &" ".repeat(2 << 20)).receive(), Err(1009));
    let texts = [
        "",
        r#"["ping",null,null]"#,
        r#"{"type":"start"}"#,
        r#"{"type":"complete"}"#,
        r#"{"type":"ping","payload":1}"#,
        r#"{"type":"subscribe","id":"1"}"#,
        r#"{"type":"subscribe","id":1,"payload":{"query":"{a}"}}"#,
    ];
    for message in texts.map(Message::from).into_iter().chain([Message::binary(vec![0xff])]) {
        let mut socket = Socket::open(&app, None);
        socket.0.send(message.clone()).unwrap();
        assert_eq!(socket.close_code(), 4400, "{message}");
    }
    refused(&app.request("GET", "/graphql", &[("upgrade", "websocket")], b""), 400, "BAD_USER_INPUT");
    assert_eq!(silent.close_code(), 4408);
}

#[test]
fn only_allowed_origins_are_upgraded() {
    let app = start(r#"http.origins = ["https://app.example"]"#);
    let refusal = |origin| Socket::upgrade(&app, "/graphql", &[PROTOCOL, ("origin", origin)]).err();
    assert_eq!(["http://localhost", "https://app.example"].map(refusal), [None; 2]);
    assert_eq!(["http://localhost:5173", "https://other.example", "null"].map(refusal), [Some(403); 3]);
}

#[test]
fn credentials_select_the_callers_api_and_are_never_logged() {
    let app = start(r#"log.filter = "info,tungstenite=trace,vivarium_http=trace""#);
    let bearer = format!("Bearer {}", app.admin);
    let init = |payload| Socket::connect(&app).init(payload);
    let by_header =
        Socket::upgrade(&app, "/graphql", &[PROTOCOL, ("authorization", &bearer)]).unwrap().init(json!(null));
    for admin in
        [init(json!({ "Authorization": bearer })), init(json!({ "headers": { "authorization": bearer } })), by_header]
    {
        admin.acknowledged().subscribe("1", SECRETS).expect("next");
    }
    for public in [json!({ "authorization": "" }), json!({ "authorization": bearer, "vivarium-as": "role=public" })] {
        assert_eq!(init(public).acknowledged().subscribe("1", SECRETS).error_code(), "GRAPHQL_VALIDATION_FAILED");
    }
    assert_eq!(init(credentials(Some(&unknown_token(TokenKind::Key)))).close_code(), 4403);
    assert_eq!(init(json!({ "vivarium-as": "role=admin" })).close_code(), 4403);
    assert_eq!(init(json!({ "authorization": 1 })).close_code(), 4400);
    assert_eq!(Socket::upgrade(&app, &format!("/graphql?token={}", app.admin), &[PROTOCOL]).err(), Some(400));
    assert!(!app.server.kill().contains("Bearer"));
}

#[test]
fn signing_out_ends_idle_sockets_and_streams() {
    let app = start("");
    let token = sign_up(&app, ADA);
    let [idle, mut subscribed] = [(); 2].map(|()| Socket::open(&app, Some(&token)));
    subscribed.subscribe("1", LIVE).expect("next");
    let mut stream = Stream::open(&app, LIVE, &[("authorization", &format!("Bearer {token}"))]);
    stream.result();
    assert_eq!(app.post("/auth/sign-out", Some(&token), &json!({})).status, 200);
    assert_eq!([idle, subscribed].map(Socket::close_code), [4403; 2]);
    assert_eq!(code(&stream.result()), "UNAUTHENTICATED");
    assert_eq!(stream.line(), None);
}

#[test]
fn the_first_key_ends_the_admin_rights_of_an_open_socket() {
    let dir = TestDir::new();
    let server = dir.serve();
    let mut socket = Socket::open(&server, None);
    socket.subscribe("1", LIVE).expect("next");
    first_key(&server);
    socket.expect("error");
    assert_eq!(socket.subscribe("2", "{ notes { totalCount } }").error_code(), "GRAPHQL_VALIDATION_FAILED");
}

#[test]
fn a_socket_belongs_to_one_database() {
    let app = start("");
    app.add_database();
    app.add_note("in main");
    let init = || Socket::upgrade(&app, "/db/other/graphql", &[PROTOCOL]).unwrap().init(json!({}));
    assert_eq!(init().acknowledged().subscribe("1", LIVE).expect("next")["data"]["notes"]["totalCount"], 0);
    let open = init().acknowledged();
    let mut subscribed = init().acknowledged();
    subscribed.subscribe("1", LIVE).expect("next");
    app.administer("", r#"mutation { dropDatabase(name: "other") { name } }"#);
    assert_eq!(subscribed.error_code(), "NOT_FOUND");
    assert_eq!([open, subscribed, init()].map(Socket::close_code), [4403; 3]);
}

#[test]
fn a_stop_answers_every_started_mutation_before_1012() {
    let app = start("");
    let (uninitialized, mut socket) = (Socket::connect(&app), Socket::open(&app, Some(&app.admin)));
    socket.subscribe("live", SECRETS).expect("next");
    for id in 0..90 {
        socket.subscribe(&id.to_string(), CREATE);
    }
    socket.expect("next");
    app.signal("TERM");
    let messages = std::iter::from_fn(|| socket.receive().inspect_err(|code| assert_eq!(*code, 1012)).ok());
    let answered = messages.filter(|message| message["type"] == "complete").count();
    drop(socket);
    assert_eq!(uninitialized.close_code(), 1012);
    assert!(app.server.end().0.success());
    let app = App::start_in(app.dir, SCHEMA, "");
    assert_eq!(data(&app.post("/graphql", None, &query("{ notes { totalCount } }")))["notes"]["totalCount"], answered);
}
