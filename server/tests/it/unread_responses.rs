//! A response counts against the node's memory until its client has read it.

use crate::harness::cluster::until;
use crate::harness::{Reply, Server, TestDir, request};
use serde_json::json;
use std::io::Write;

const TEXT_BYTES: usize = 400_000;
/// Together they exceed what the two sockets hold.
const COPIES: usize = 20;

fn reserved_bytes(server: &Server) -> usize {
    server.get("/metrics", None).metric("vivarium_memory_bytes{part=\"responses\"}").unwrap()
}

#[test]
fn a_response_is_counted_until_it_is_read() {
    let dir = TestDir::new();
    let server = dir.serve();
    let create = "mutation ($text: String!) { createNote(data: { number: 1, text: $text }) { __typename } }";
    server.data(create, json!({ "text": "x".repeat(TEXT_BYTES) }));
    let copies = String::from_iter((0..COPIES).map(|nth| format!("t{nth}: text ")));
    let body = json!({ "query": format!("{{ note(by: {{ number: 1 }}) {{ {copies} }} }}") }).to_string();
    for accepted in ["application/json", "application/x-ndjson"] {
        let headers = [("content-type", "application/json"), ("accept", accepted)];
        let mut stream = server.connect();
        stream.write_all(&request("POST", "/graphql", &headers, body.as_bytes())).unwrap();
        stream.peek(&mut [0]).unwrap();
        assert!(reserved_bytes(&server) > COPIES * TEXT_BYTES, "{accepted}");
        let reply = Reply::read(stream).unwrap();
        assert_eq!(reply.header("content-length"), Some(reply.body.len().to_string().as_str()));
        assert!(reply.body.len() > COPIES * TEXT_BYTES && reply.body.trim_ascii_end().ends_with(b"}"));
        until("the memory is free", || (reserved_bytes(&server) == 0).then_some(()));
    }
}
