//! The memory for the bodies of visitors.

use crate::app::*;
use crate::harness::cluster::until;
use crate::harness::request;
use serde_json::json;
use std::io::{Read, Write};
use vivarium_storage::runtime::mutation_testing::assert_killed;

#[test]
fn a_large_body_of_a_visitor_waits_for_memory_and_no_other_request_does() {
    let app = App::start("http.answers_bytes_max = 1048576\nrate_limits.public_timeout_ms = 1000");
    let headers = [("content-type", "application/json"), ("content-length", "1048576"), ("expect", "100-continue")];
    let mut holder = app.connect();
    holder.write_all(&request("POST", "/graphql", &headers, b"")).unwrap();
    let mut status = [0; 12];
    holder.read_exact(&mut status).unwrap();
    assert_eq!(&status, b"HTTP/1.1 100", "its body has all the memory");

    let small = json!({ "query": "{ __typename }" });
    let large = json!({ "query": format!("{{ __typename }} #{}", "x".repeat(100_000)) });
    let refused = app.post("/graphql", None, &large);
    assert_eq!(refused.status, 503);
    assert_eq!(refused.code(), "UNAVAILABLE");
    assert_eq!(app.post("/graphql", None, &small).status, 200);
    assert_eq!(app.post("/graphql", Some(&app.admin), &large).status, 200);
    drop(holder);
    until("the memory is free", || (app.post("/graphql", None, &large).status == 200).then_some(()));
}

#[test]
#[cfg_attr(not(debug_assertions), ignore = "bugs are planted in debug builds only")]
fn the_planted_bug_of_uncounted_bodies_is_detected() {
    let test = "auth::bodies::a_large_body_of_a_visitor_waits_for_memory_and_no_other_request_does";
    assert_killed("bodies-are-not-counted", test);
}
