//! The binary as users meet it: real processes, sockets and folders. One executable, so that the harness is compiled once.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

#[path = "../harness/mod.rs"]
mod harness;

mod administration;
mod app;
mod auth;
mod background_crashes;
mod backup;
mod cli;
mod cluster;
mod column_files;
mod compaction;
mod crash;
#[cfg(target_os = "linux")]
mod data_limit;
mod derived;
mod dev;
mod docs;
mod encryption;
mod files;
mod folders;
mod foreign_exports;
mod founding;
mod full_disks;
mod functions;
mod http;
mod import;
mod instance;
mod live;
mod machine;
mod observe;
mod peer_port;
mod postgres;
mod probe;
mod properties;
mod readiness;
mod regions;
mod released;
mod reserved_names;
mod rest;
mod sim;
mod simulation;
mod slow_disks;
mod sql;
mod systemd;
mod unread_responses;
mod workspace;
