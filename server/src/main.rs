//! The `vivarium` binary: reads the command line, runs one command, exits with that command's code.

mod admin;
mod admin_key;
mod atomic_file;
mod auth;
mod backup;
mod cli;
mod client;
mod config;
mod decompress;
mod disk_space;
mod http;
mod https;
mod import;
mod live_metrics;
mod local_servers;
mod logging;
mod metrics;
mod query_stats;
mod redact;
mod resources;
mod schema_file;
mod serve;
mod shard_metrics;
mod shutdown;
mod sql_port;
mod startup_keys;
mod state;
mod terminal;
mod text_file;

/// Requests allocate many small buffers on many threads, which is what mimalloc is made for.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    cli::run()
}
