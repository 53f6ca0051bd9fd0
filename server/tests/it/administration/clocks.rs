//! What an operator is told when the voters' clocks disagree.

use crate::harness::cluster::{Cluster, until};
use crate::harness::succeed;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

/// Puts the wall clock ten minutes ahead.
const LIBRARY: &str = r#"
#define _GNU_SOURCE
#include <dlfcn.h>
#include <time.h>

int clock_gettime(clockid_t clock, struct timespec *time) {
    static int (*real)(clockid_t, struct timespec *);
    if (!real) real = (int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime");
    int result = real(clock, time);
    if (clock == CLOCK_REALTIME) time->tv_sec += 600;
    return result;
}
"#;

#[test]
#[ignore = "make long"]
fn long_expiry_status_says_that_the_clocks_disagree() {
    let cluster = Cluster::start(2);
    let status = || succeed(&["expiry", "status", "--url", &cluster.url(2)]);
    until("the clocks agree", || status().starts_with("Deletion is up to date.").then_some(()));

    let dir = &cluster.deployment.test_dir;
    let (source, library) = (dir.write("clock.c", LIBRARY), dir.text("clock.so"));
    assert!(Command::new("cc").args(["-shared", "-fPIC", "-o", &library, &source, "-ldl"]).status().unwrap().success());
    let binary = &cluster.deployment.binary;
    let script = dir.write("ahead", &format!("#!/bin/sh\nLD_PRELOAD='{library}' exec '{binary}' \"$@\"\n"));
    std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o700)).unwrap();
    cluster.take(2).kill();
    cluster.install(2, &script);
    cluster.serve(2);
    cluster.ready(2);
    let words = status();
    assert!(words.starts_with("Nothing expires: the clocks of the voters differ"), "{words}");
}
