//! Visitors may fill a pool of the node, and other callers still get the part of it that is not the visitors' share.

use super::clients::*;
use super::fixture::*;
use crate::harness::request;
use serde_json::json;
use std::io::Write;

/// Starts distinct live queries until the node refuses one for this setting. Returns how many it has accepted.
fn fill(socket: &mut Socket, name: &str, setting: &str) -> usize {
    let is_refused = |nth: &usize| {
        let query = format!("subscription {{ {name}{nth}: notes {{ nodes {{ text }} }} }}");
        let message = socket.subscribe(&nth.to_string(), &query).receive().unwrap();
        let is_error = message["type"] == "error";
        assert!(!is_error || message["payload"][0]["message"].as_str().unwrap().contains(setting), "{message}");
        is_error
    };
    (0..20).find(is_refused).expect("the pool is bounded")
}

#[test]
fn subscriptions_of_visitors_leave_room_for_other_callers() {
    let limits = [("subscriptions_max", 4), ("live_queries_max", 4), ("subscription_memory_bytes_max", 90_000)];
    for (setting, limit) in limits {
        let app = start(&format!("limits.{setting} = {limit}"));
        app.add_note(&"x".repeat(20_000));
        let [mut visitor, mut admin] = [None, Some(&*app.admin)].map(|token| Socket::open(&app, token));
        assert_eq!(fill(&mut visitor, "visitor", setting), 4, "{setting}");
        assert_eq!(fill(&mut admin, "admin", setting), 3, "{setting}");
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
