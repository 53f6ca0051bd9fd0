//! Acknowledged writes survive SIGKILL and a full disk; unacknowledged ones are atomic.

use crate::harness::disk::SmallDisk;
use crate::harness::{NOTES, Server, TestDir, succeed};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicI64, Ordering};

const WRITERS: i64 = 4;

/// One operation that creates two notes: both are there or none.
const PAIR: &str = "mutation ($a: Int!, $b: Int!, $t: String!) {
  first: createNote(data: { number: $a, pair: $a, text: $t }) { note { id } }
  second: createNote(data: { number: $b, pair: $a, text: $t }) { note { id } } }";

/// Writes pairs until the server stops responding, and returns the acknowledged ones. `enough` is called for each.
fn write_pairs(server: &Server, next: &AtomicI64, text: &str, enough: &(dyn Fn(usize) + Sync)) -> Vec<i64> {
    let acknowledged = Mutex::new(Vec::new());
    std::thread::scope(|scope| {
        for _ in 0..WRITERS {
            scope.spawn(|| {
                loop {
                    let pair = next.fetch_add(2, Ordering::Relaxed);
                    let Ok(answer) = server.try_ask(PAIR, json!({ "a": pair, "b": pair + 1, "t": text })) else {
                        return;
                    };
                    if answer.get("errors").is_some() {
                        return;
                    }
                    let mut acknowledged = acknowledged.lock().unwrap();
                    acknowledged.push(pair);
                    enough(acknowledged.len());
                }
            });
        }
    });
    acknowledged.into_inner().unwrap()
}

/// How many notes of each pair are there.
fn pairs(server: &Server) -> BTreeMap<i64, usize> {
    let mut found = BTreeMap::new();
    let mut after = Value::Null;
    loop {
        let query = "query ($after: String) { notes(first: 1000, after: $after) { nodes { pair } pageInfo { hasNextPage endCursor } } }";
        let page = server.data(query, json!({ "after": after }))["notes"].take();
        for node in page["nodes"].as_array().unwrap() {
            *found.entry(node["pair"].as_i64().unwrap()).or_insert(0) += 1;
        }
        if page["pageInfo"]["hasNextPage"] != true {
            return found;
        }
        after = page["pageInfo"]["endCursor"].clone();
    }
}

fn assert_whole(server: &Server, acknowledged: &[i64]) {
    let found = pairs(server);
    for pair in acknowledged {
        assert_eq!(found.get(pair), Some(&2), "pair {pair} was acknowledged");
    }
    for (pair, count) in found {
        assert_eq!(count, 2, "pair {pair} is whole or not there");
    }
}

#[test]
fn sigkill_in_the_middle_of_writes_loses_nothing_acknowledged() {
    let test_dir = TestDir::new();
    let next = AtomicI64::new(0);
    let mut acknowledged = Vec::new();
    for round in 0..5 {
        let server = test_dir.serve();
        assert_whole(&server, &acknowledged);
        // Each round kills the server after a different number of responses, with four requests in flight.
        let deadly = 15 + 17 * round;
        let kill = |count: usize| {
            if count == deadly {
                server.signal("KILL");
            }
        };
        acknowledged.extend(write_pairs(&server, &next, "text", &kill));
        server.kill();
    }
    let server = test_dir.serve();
    assert_whole(&server, &acknowledged);
    assert!(acknowledged.len() >= 5 * 15);
    assert!(server.stop().0.success());
    succeed(&["check", "--data", &test_dir.text("data")]);
}

#[test]
#[ignore = "needs root: make test-privileged"]
fn privileged_a_full_disk_stops_the_server_and_loses_nothing_acknowledged() {
    let test_dir = TestDir::new();
    let disk = SmallDisk::mount(&test_dir.path("disk"), "48m");
    let schema = test_dir.write("schema.graphql", NOTES);
    let config = test_dir
        .write("vivarium.toml", "[storage]\nsegment_bytes = 4194304\nmemtable_bytes = 4194304\nreserve_bytes = 0\n");
    let arguments = ["--data", &test_dir.text("disk/data"), "--schema", &schema, "--config", &config];
    let next = AtomicI64::new(0);
    let server = Server::start(&arguments);
    // The store compresses its files, so a text that repeats itself would take minutes to fill the disk.
    let text: Vec<String> =
        (1..=4096_u64).map(|nth| format!("{:x}", nth.wrapping_mul(0x9E37_79B9_7F4A_7C15))).collect();
    let acknowledged = write_pairs(&server, &next, &text.concat(), &|_| {});
    assert!(!acknowledged.is_empty());
    // It stops by itself, or returns errors until it is stopped. Either way it reports the cause and keeps acknowledged
    // writes.
    let (status, words) = server.stop_or_await_exit();
    assert!(status.code() == Some(7) || status.code() == Some(0), "{status}: {words}");
    assert!(!words.contains("panicked"), "{words}");
    assert!(words.contains("No space left") && words.contains("the disk is full"), "{words}");

    disk.grow("160m");
    let server = Server::start(&arguments);
    assert_whole(&server, &acknowledged);
    let more = write_pairs(&server, &next, "small", &|count| {
        if count == 10 {
            server.signal("TERM");
        }
    });
    assert!(more.len() >= 10, "the server writes again");
    let (status, words) = server.end();
    assert!(status.success(), "{words}");
    succeed(&["check", "--data", &test_dir.text("disk/data")]);
}
