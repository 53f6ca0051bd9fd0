//! What an operator is told when the voters' clocks disagree, and what is stored meanwhile.

use crate::harness::cluster::{Cluster, Deployment, until};
use crate::harness::{fail, run, succeed};
use serde_json::Value;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

/// Shifts the wall clock by `SECONDS`.
const LIBRARY: &str = r#"
#define _GNU_SOURCE
#include <dlfcn.h>
#include <time.h>

int clock_gettime(clockid_t clock, struct timespec *time) {
    static int (*real)(clockid_t, struct timespec *);
    if (!real) real = (int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime");
    int result = real(clock, time);
    if (clock == CLOCK_REALTIME) time->tv_sec += SECONDS;
    return result;
}
"#;

/// Restarts a node with a clock that is so many seconds ahead.
fn restart_with_clock(cluster: &Cluster, number: usize, seconds: i64) {
    let dir = &cluster.deployment.test_dir;
    let (source, library) = (dir.write("clock.c", LIBRARY), dir.text("clock.so"));
    let arguments = ["-shared", "-fPIC", &format!("-DSECONDS={seconds}"), "-o", &library, &source, "-ldl"];
    assert!(Command::new("cc").args(arguments).status().unwrap().success());
    let binary = &cluster.deployment.binary;
    let script = dir.write("shifted", &format!("#!/bin/sh\nLD_PRELOAD='{library}' exec '{binary}' \"$@\"\n"));
    std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o700)).unwrap();
    cluster.take(number).kill();
    cluster.install(number, &script);
    cluster.serve(number);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs LD_PRELOAD")]
fn a_node_whose_clock_is_outvoted_says_so_and_stores_the_time_of_the_others() {
    let schema = "type Cart @collection { id: ID! at: DateTime! @default(now: true) }";
    let cluster = Cluster::bootstrap(Deployment::new(3, schema));
    restart_with_clock(&cluster, 3, 400 * 86_400);
    let get = |path: &str| cluster.with(3, |server| server.get(path, None).text().to_owned());
    until("the node is not ready", || get("/health/ready").contains("s ahead of most voters' clocks").then_some(()));
    assert!(get("/metrics").contains("\nvivarium_node_clock_offset_seconds 345"));
    let said = || String::from_utf8(run(&["cluster", "status", "--url", &cluster.url(1)]).stderr).unwrap();
    until("another node tells", || said().contains("The clock of node 3 is 345").then_some(()));
    let check = fail(1, &["cluster", "shards", "--check", "--url", &cluster.url(1)]);
    assert!(check.contains("The clock of node 3"), "{check}");

    until("the node leads", || {
        run(&["cluster", "transfer-leader", "3", "--url", &cluster.url(1)]);
        cluster.agreed_leader(&[1, 2, 3]).filter(|leader| *leader == 3)
    });
    let create = "mutation { createCart(data: {}) { cart { at } commit { time } } }";
    let created = until("a write commits", || {
        Some(cluster.with(3, |server| server.ask(create, Value::Null))).filter(|answer| answer["errors"].is_null())
    });
    for time in [&created["data"]["createCart"]["cart"]["at"], &created["data"]["createCart"]["commit"]["time"]] {
        let time: jiff::Timestamp = time.as_str().unwrap().parse().unwrap();
        assert!(time.duration_until(jiff::Timestamp::now()).as_secs().abs() < 3_600, "{created}");
    }
}

#[test]
#[ignore = "make long"]
fn long_expiry_and_jobs_say_that_the_clocks_disagree() {
    let cluster = Cluster::start(2);
    let status = || succeed(&["expiry", "status", "--url", &cluster.url(2)]);
    until("the clocks agree", || status().starts_with("Deletion is up to date.").then_some(()));

    restart_with_clock(&cluster, 2, 600);
    cluster.ready(2);
    let words = status();
    assert!(words.starts_with("Nothing expires: the clocks of the voters differ"), "{words}");
    let words = succeed(&["jobs", "--url", &cluster.url(2)]);
    assert!(words.starts_with("Jobs and deliveries wait, because no majority"), "{words}");
    assert!(cluster.with(2, |server| server.get("/metrics", None).text().contains("vivarium_node_clocks_disagree 1")));
}
