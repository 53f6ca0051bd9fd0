//! Visitors may fill a pool of the node, and other callers still get the part of it that is not the visitors' share.

use super::clients::*;
use super::fixture::*;
use crate::harness::request;
use serde_json::json;
use std::io::Write;
use tokio_tungstenite::tungstenite::Message;

/// Starts distinct live queries, each on a socket of its own, until the node closes one for this setting.
fn fill(app: &App, token: Option<&str>, setting: &str) -> Vec<Socket> {
    let accepted = (0..20).map_while(|nth| {
        let mut socket = Socket::open(app, token);
        socket.subscribe("1", &format!("subscription {{ notes{nth}: notes {{ nodes {{ text }} }} }}"));
        if let Message::Close(Some(frame)) = socket.0.read().unwrap() {
            assert!(u16::from(frame.code) == 1013 && frame.reason.contains(setting), "{frame}");
            return None;
        }
        Some(socket)
    });
    accepted.collect()
}

#[test]
fn subscriptions_of_visitors_leave_room_for_other_callers() {
    let limits = [("subscriptions_max", 4), ("live_queries_max", 4), ("subscription_memory_bytes_max", 2_000_000)];
    for (setting, limit) in limits {
        let app = start(&format!("limits.{setting} = {limit}"));
        app.add_note(&"x".repeat(400_000));
        let sockets = [None, Some(&*app.admin)].map(|token| fill(&app, token, setting));
        assert_eq!(sockets.map(|accepted| accepted.len()), [4, 3], "{setting}");
    }
}

#[test]
fn an_unread_response_of_a_visitor_leaves_room_for_other_callers() {
    let app = start("http.answers_bytes_max = 1000000");
    app.add_note(&"x".repeat(400_000));
    let copies = |count: usize| {
        let fields = String::from_iter((0..count).map(|nth| format!("t{nth}: text ")));
        json!({ "query": format!("{{ notes {{ nodes {{ {fields} }} }} }}") })
    };
    // The response exceeds the limit, and what the two sockets hold.
    let mut slow = app.connect();
    let body = copies(20).to_string();
    slow.write_all(&request("POST", "/graphql", &[("content-type", "application/json")], body.as_bytes())).unwrap();
    let mut status = [0; 12];
    slow.peek(&mut status).unwrap();
    assert_eq!(&status, b"HTTP/1.1 200");

    for count in [1, 3] {
        data(&app.post("/graphql", Some(&app.admin), &copies(count)));
    }
    Socket::open(&app, Some(&app.admin)).subscribe("1", "subscription { notes { nodes { text } } }").expect("next");
    let of_visitor = app.post("/graphql", None, &copies(1));
    refused(&of_visitor, 503, "UNAVAILABLE");
    assert!(of_visitor.text().contains("http.answers_bytes_max"));
}
