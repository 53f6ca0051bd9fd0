//! The `vivarium` binary: reads the command line, runs one command, exits with that command's code.

mod allocation_probe;
mod allocator;
mod app_sources;
mod atomic_file;
mod backup;
mod build_kind;
mod cli;
mod client;
mod disk_space;
mod disk_stall;
mod folder_owner;
mod import;
mod ip_family;
mod local_servers;
mod logging;
mod migration_folder;
mod module_file;
mod module_watch;
mod probe;
mod project;
mod reload;
mod resources;
mod schema_file;
mod schema_sync;
mod serve;
mod shutdown;
mod sql_port;
mod stack;
mod startup_keys;
mod systemd;
mod temporary_folder;
mod terminal;

fn main() -> std::process::ExitCode {
    build_kind::disable_planted_bugs();
    allocation_probe::start();
    let code = cli::run();
    folder_owner::hand_over_opened();
    code
}
