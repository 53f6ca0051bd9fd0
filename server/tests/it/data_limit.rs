//! A server under `ulimit -d`. That limit counts what is writable, whether it is used or not.

use crate::app::{PASSWORD, SCHEMA, login, sign_up};
use crate::harness::{Server, TestDir, vivarium, with_data_limit};
use rustix::process::{Pid, Resource, Rlimit, prlimit};
use serde_json::json;

const LIMIT_BYTES: u64 = 2 << 30;

fn start(test_dir: &TestDir) -> Server {
    let mut program = with_data_limit(&vivarium(), LIMIT_BYTES);
    program.args(["serve", "--data", &test_dir.text("data"), "--schema", &test_dir.write("s.graphql", SCHEMA)]);
    Server::launch(program, None).unwrap()
}

fn set_limit(server: &Server, bytes: u64) {
    let limit = Rlimit { current: Some(bytes), maximum: Some(LIMIT_BYTES) };
    prlimit(Pid::from_raw(server.id().cast_signed()), Resource::Data, limit).unwrap();
}

#[test]
fn the_server_maps_no_more_than_it_uses() {
    const MAPPING_BYTES_MAX: u64 = 32 << 20;
    let test_dir = TestDir::new();
    let server = start(&test_dir);

    let maps = std::fs::read_to_string(format!("/proc/{}/maps", server.id())).unwrap();
    let writable = maps.lines().filter_map(|line| line.split_once(" rw-p ")?.0.split_once('-'));
    let address = |text| u64::from_str_radix(text, 16).unwrap();
    let largest = writable.map(|(start, end)| address(end) - address(start)).max().unwrap();
    assert!(largest < MAPPING_BYTES_MAX, "{maps}");
    let has_hinted_addresses = maps.lines().any(|line| line.starts_with("20000000000-1f0000000000 ---p"));
    assert!(has_hinted_addresses || !cfg!(target_arch = "x86_64"), "{maps}");
    assert!(server.stop().0.success());
}

#[test]
fn large_requests_leave_nothing_behind() {
    const GROWTH_BYTES_MAX: u64 = 16 << 20;
    let test_dir = TestDir::new();
    let server = start(&test_dir);
    let variables = json!({ "unused": "x".repeat(600_000) });
    let ask = |times| (0..times).for_each(|_| drop(server.data("{ __typename }", variables.clone())));

    ask(20);
    let before = server.data_bytes();
    ask(400);
    let after = server.data_bytes();
    assert!(after < before + GROWTH_BYTES_MAX, "the data segment has grown from {before} to {after} bytes");
}

#[test]
fn a_password_is_not_called_wrong_for_lack_of_memory() {
    let test_dir = TestDir::new();
    let server = start(&test_dir);
    sign_up(&server, "ada@example.com");
    let status = |route, email| server.post(route, None, &login(email, PASSWORD)).status;

    // A hash needs 19 MiB.
    set_limit(&server, server.data_bytes() + (14 << 20));
    assert_eq!(status("/auth/sign-in", "ada@example.com"), 503);
    assert_eq!(status("/auth/sign-in", "nobody@example.com"), 503);
    assert_eq!(status("/auth/sign-up", "bob@example.com"), 503);

    set_limit(&server, LIMIT_BYTES);
    assert_eq!(status("/auth/sign-in", "ada@example.com"), 200);
}
