//! Uploads wait beside other writes, and only then.

use super::fixture::*;
use crate::harness::Server;
use serde_json::json;
use std::sync::atomic::{AtomicBool, Ordering};

/// At this pace, the pause after one upload outlasts any test.
const SLOWEST: &str = "[limits]\nupload_bytes_per_second = 1\n";
const PACED_BYTES: usize = 64 << 10;

fn waits(server: &Server, figure: &str) -> f64 {
    server.get("/metrics", None).metric(&format!("vivarium_upload_wait_seconds_{figure}")).unwrap()
}

fn write(server: &Server, number: usize) {
    mutate(server, &format!("createFolder(data: {{ name: \"f{number}\" }})"));
}

#[test]
fn an_upload_waits_only_after_another_write() {
    let (server, _dir) = with_limits(SLOWEST);
    let file = Sample::of_size(PACED_BYTES);
    for name in ["a", "b"] {
        put(&server, name, &file);
    }
    assert_eq!(waits(&server, "count"), 0.0, "they are alone");
    write(&server, 1);
    put(&server, "small", &Sample::picture());
    assert_eq!(waits(&server, "count"), 0.0, "it is like any other write");
    let paced = put(&server, "c", &file);
    assert_eq!(waits(&server, "count"), 1.0);
    assert_is(&server.get(&url_of(&paced), None), &file);
    put(&server, "d", &file);
    assert_eq!(waits(&server, "count"), 1.0, "they are alone again");
}

#[test]
fn a_large_body_of_rest_waits_too_unless_the_pace_is_off() {
    for (rate, expected) in [(1, 1.0), (0, 0.0)] {
        let (server, _dir) =
            with_limits(&format!("limits.upload_bytes_per_second = {rate}\nhttp.body_bytes_max = 65536"));
        let file = Sample::of_size(PACED_BYTES + 3);
        put(&server, "a", &file);
        write(&server, 1);
        assert_eq!(server.post("/rest/docs", None, &json!({ "name": "b", "file": file.json() })).status, 201);
        assert_eq!(waits(&server, "count"), expected);
    }
}

#[test]
#[ignore = "make long"]
fn long_endless_writes_do_not_starve_an_upload() {
    let (server, _dir) = with_limits(SLOWEST);
    let (file, is_done) = (Sample::of_size(PACED_BYTES), AtomicBool::new(false));
    put(&server, "a", &file);
    write(&server, 0);
    std::thread::scope(|scope| {
        scope.spawn(|| (1..).take_while(|_| !is_done.load(Ordering::Relaxed)).for_each(|nth| write(&server, nth)));
        let uploaded = scope.spawn(|| put(&server, "b", &file)).join();
        is_done.store(true, Ordering::Relaxed);
        uploaded.unwrap();
    });
    assert_eq!(waits(&server, "count"), 1.0);
    assert!(waits(&server, "sum") < 15.0);
}
