//! Simulates slow disks: a small preloaded library delays each fsync of a node.

use std::path::PathBuf;
use std::process::Command;
use tempfile::TempDir;

/// `SLOW_DISK` names a file with the delay, in milliseconds, of each fdatasync (log) and each fsync (store). It is
/// reread during a delay, so that changing the file ends a stall.
const LIBRARY: &str = r#"
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

static long extra_ms(int store) {
    long ms[2] = { 0, 0 };
    const char *path = getenv("SLOW_DISK");
    FILE *speed = path ? fopen(path, "r") : NULL;
    if (speed) {
        if (fscanf(speed, "%ld %ld", &ms[0], &ms[1]) != 2) ms[0] = ms[1] = 0;
        fclose(speed);
    }
    return ms[store];
}

static void linger(int store) {
    const struct timespec step = { 0, 10 * 1000 * 1000 };
    for (long waited = 0; waited < extra_ms(store); waited += 10) nanosleep(&step, NULL);
}

int fdatasync(int file) {
    linger(0);
    return ((int (*)(int))dlsym(RTLD_NEXT, "fdatasync"))(file);
}

int fsync(int file) {
    linger(1);
    return ((int (*)(int))dlsym(RTLD_NEXT, "fsync"))(file);
}
"#;

/// The extra latency of a disk.
#[derive(Clone, Copy, Debug, Default)]
pub struct FsyncDelay {
    pub log_ms: u32,
    pub store_ms: u32,
}

/// The disks of the nodes of a cluster.
pub struct SlowDisks {
    dir: TempDir,
}

impl SlowDisks {
    /// Compiles the library. Needs Linux and a C compiler.
    pub fn new() -> SlowDisks {
        let dir = tempfile::tempdir().unwrap();
        let source = dir.path().join("slow.c");
        std::fs::write(&source, LIBRARY).unwrap();
        let disks = SlowDisks { dir };
        let mut compiler = Command::new("cc");
        compiler.args(["-shared", "-fPIC", "-o"]).arg(disks.library()).arg(&source).arg("-ldl");
        assert!(compiler.status().unwrap().success());
        disks
    }

    /// Sets a node's fsync delay. The default is no delay.
    pub fn set(&self, number: usize, speed: FsyncDelay) {
        // Replace the file atomically: the node may be reading it.
        let next = self.dir.path().join(format!("{number}.next"));
        std::fs::write(&next, format!("{} {}\n", speed.log_ms, speed.store_ms)).unwrap();
        std::fs::rename(next, self.speed(number)).unwrap();
    }

    /// Preloads the library into a node's process.
    pub fn preload(&self, command: &mut Command, number: usize) {
        command.env("LD_PRELOAD", self.library()).env("SLOW_DISK", self.speed(number));
    }

    fn library(&self) -> PathBuf {
        self.dir.path().join("slow.so")
    }

    fn speed(&self, number: usize) -> PathBuf {
        self.dir.path().join(number.to_string())
    }
}
