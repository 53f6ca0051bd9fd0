//! The memory for bodies.

use crate::app::*;
use crate::harness::cluster::until;
use crate::harness::{Reply, request};
use crate::live::clients::Socket;
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};

/// One body of the largest size fills the share of each kind of caller.
const SMALL_NODE: &str = "limits.node_memory_bytes_max = 2097152";
const JSON: (&str, &str) = ("content-type", "application/json");
const BODY_BYTES_MAX: usize = 1 << 20;

fn padded(bytes: usize) -> Value {
    json!({ "query": format!("{{ __typename }} #{}", "x".repeat(bytes)) })
}

/// Announces the largest body, and returns when the server has the memory for it.
fn begin_upload(app: &App, headers: &[(&str, &str)]) -> TcpStream {
    let announcement = [JSON, ("content-length", "1048576"), ("expect", "100-continue")];
    let mut upload = app.connect();
    upload.write_all(&request("POST", "/graphql", &[&announcement, headers].concat(), b"")).unwrap();
    let mut head = [0; 25];
    upload.read_exact(&mut head).unwrap();
    assert_eq!(&head, b"HTTP/1.1 100 Continue\r\n\r\n");
    upload
}

/// The status for a visitor's body of unknown length.
fn post_chunked(app: &App, body: &Value) -> u16 {
    let body = body.to_string();
    let head = "POST /graphql HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\ncontent-type: application/json";
    let sent = format!("{head}\r\ntransfer-encoding: chunked\r\n\r\n{:x}\r\n{body}\r\n0\r\n\r\n", body.len());
    app.send(sent.as_bytes()).unwrap().status
}

#[test]
fn a_large_body_of_a_visitor_waits_for_memory_and_no_other_request_does() {
    let app = App::start(&format!("{SMALL_NODE}\nrate_limits.public_timeout_ms = 1000"));
    let holder = begin_upload(&app, &[]);

    let (small, large) = (padded(0), padded(100_000));
    let refused = app.post("/graphql", None, &large);
    assert_eq!(refused.status, 503);
    assert_eq!(refused.code(), "UNAVAILABLE");
    assert_eq!(post_chunked(&app, &large), 503);
    assert_eq!(app.post("/graphql", None, &small).status, 200);
    assert_eq!(post_chunked(&app, &small), 200);
    assert_eq!(app.post("/graphql", Some(&app.admin), &large).status, 200);
    drop(holder);
    until("the memory is free", || (app.post("/graphql", None, &large).status == 200).then_some(()));
    assert_eq!(post_chunked(&app, &large), 200);
    assert_eq!(post_chunked(&app, &padded(BODY_BYTES_MAX)), 413);
}

#[test]
fn a_slow_body_of_a_user_keeps_its_memory_and_delays_no_admin() {
    let app = App::start(&format!("{SMALL_NODE}\nlimits.timeout_ms = 3000"));
    let user = sign_up(&app, ADA);
    let slow = begin_upload(&app, &[("authorization", &format!("Bearer {user}"))]);

    let large = padded(100_000);
    refused(&app.post("/graphql", Some(&user), &large), 503, "UNAVAILABLE");
    data(&app.post("/graphql", Some(&app.admin), &large));
    drop(slow);
    until("the memory is free", || (app.post("/graphql", Some(&user), &large).status == 200).then_some(()));
}

#[test]
fn a_slow_body_of_an_admin_delays_the_next_and_both_are_answered() {
    let app = App::start(&format!("{SMALL_NODE}\nlimits.timeout_ms = 10000"));
    let began = Instant::now();
    let mut slow = begin_upload(&app, &[("authorization", &format!("Bearer {}", app.admin))]);
    data(&app.post("/graphql", Some(&app.admin), &padded(100_000)));
    assert!(began.elapsed() >= Duration::from_secs(1), "it has not waited");

    let mut body = padded(0).to_string().into_bytes();
    body.resize(BODY_BYTES_MAX, b' ');
    slow.write_all(&body).unwrap();
    data(&Reply::read(slow).unwrap());
}

/// Sends all of a large query but its last byte, as a fragment.
fn begin_message(socket: &mut Socket) {
    let mut text = json!({ "type": "subscribe", "id": "1", "payload": padded(100_000) }).to_string();
    text.pop();
    socket.0.send(Message::Frame(Frame::message(text, OpCode::Data(Data::Text), false))).unwrap();
}

#[test]
fn a_large_message_of_a_socket_takes_the_memory_of_a_body() {
    let app = App::start(&format!("{SMALL_NODE}\nrate_limits.public_timeout_ms = 1000"));
    let (mut holder, large) = (Socket::open(&app, None), padded(100_000));
    begin_message(&mut holder);
    until("the memory is taken", || (app.post("/graphql", None, &large).status == 503).then_some(()));

    let (mut waiting, query) = (Socket::open(&app, None), large["query"].as_str().unwrap());
    waiting.subscribe("small", "{ __typename }").expect("next");
    waiting.expect("complete");
    waiting.subscribe("large", query);
    Socket::open(&app, Some(&app.admin)).subscribe("1", query).expect("next");

    holder.0.send(Message::Ping("between fragments".into())).unwrap();
    holder.0.send(Message::Frame(Frame::message("}", OpCode::Data(Data::Continue), true))).unwrap();
    assert_eq!(holder.expect("next")["data"]["__typename"], "Query");
    assert_eq!(waiting.expect("next")["data"]["__typename"], "Query");
    until("the memory is free", || (app.post("/graphql", None, &large).status == 200).then_some(()));
}

#[test]
fn a_socket_whose_large_message_does_not_arrive_is_closed() {
    let app = App::start("http.arrival_ms_max = 2000");
    let mut socket = Socket::open(&app, None);
    begin_message(&mut socket);
    assert_eq!(socket.close_code(), 1013);
}
