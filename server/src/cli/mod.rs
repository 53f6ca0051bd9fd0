//! The command line, one file per command. Messages go to standard error, data to standard output.

mod access;
mod applied_schema;
mod audit;
mod backup;
mod check;
mod cluster;
mod compact;
mod convert;
mod database;
mod database_copy;
mod demo;
pub mod dev;
mod docs;
mod each_database;
mod encryption;
mod environment;
mod erase;
mod examples;
mod expiry;
mod explain;
mod export;
mod export_csv;
mod groups;
mod import;
mod infer;
mod init;
mod jobs;
mod key;
mod mail;
mod manual;
mod operation;
mod progress;
mod quantity;
mod query;
mod restore;
mod restore_collections;
mod restore_database;
mod restore_erasures;
mod schema;
mod schema_check;
mod schema_migration;
mod schema_progress;
mod schema_purge;
mod schema_types;
mod serve;
mod server_args;
mod session;
mod sim;
mod sim_traffic;
mod status;
mod survivors;
mod undrop;
mod user;
mod watch;

use crate::systemd;
use crate::terminal::{Exit, output};
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use std::process::ExitCode;
use vivarium_http::redact;

/// A GraphQL-first database.
#[derive(Parser)]
#[command(name = "vivarium", bin_name = "vivarium", version = crate::build_kind::VERSION, propagate_version = true, after_help = AFTER_HELP)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

const AFTER_HELP: &str = "\
Start with `vivarium demo`, or with `vivarium init FOLDER` for an app of your own.
For a summary of a command, run `vivarium COMMAND -h`. With --help, it lists every option.
For the manual, run `vivarium docs`, or `vivarium docs search WORDS`.

Exit codes:
  0    success
  1    corruption or differences found
  2    invalid usage or configuration
  3    server unreachable
  4    rejected by the server
  5    data directory locked, corrupt or not Vivarium's
  6    address unavailable
  7    the node stopped by itself
  8    a local file cannot be read or written
  9    `backup --data`: the data directory is corrupt, or is not of this release
  10   `restore --erasures-from`: that backup is older than the restored one, or has other databases
  130  a second signal terminated the server immediately";

#[derive(Subcommand)]
enum Command {
    /// Start the server
    Serve(serve::Serve),
    /// Start a server with sample data, in its own data directory
    Demo(demo::Demo),
    /// Create a new app, add Vivarium to an existing app, or update an app's client library
    Init(init::Init),
    /// Develop an app: start a server for the directory vivarium/, and run the app's own command with it
    Dev(dev::Dev),
    /// Read and search the manual of this version
    Docs(docs::Docs),
    /// Create, inspect and change a cluster
    #[command(subcommand)]
    Cluster(cluster::Cluster),
    /// Inspect and change the schema of a database
    #[command(subcommand)]
    Schema(schema::Schema),
    /// Manage the databases of a cluster
    #[command(subcommand)]
    Database(database::Database),
    /// Manage API keys
    #[command(subcommand)]
    Key(key::Key),
    /// Manage the users of a database
    #[command(subcommand)]
    User(user::User),
    /// Show what each role may do, explain a decision, or probe the access rules for holes
    Access(access::Access),
    /// Show or verify the audit log
    Audit(audit::Audit),
    /// Inspect and rotate the keys of encrypted fields
    #[command(subcommand)]
    Encryption(encryption::Encryption),
    /// Run a GraphQL operation and print its result
    Query(query::Query),
    /// Print the changes of a collection, or the results of a subscription, as JSON lines
    Watch(watch::Watch),
    /// Inspect and resume the deletion of expired data
    #[command(subcommand)]
    Expiry(expiry::Expiry),
    /// Inspect, pause and retry the jobs and deliveries of functions
    Jobs(jobs::Jobs),
    /// Test the email settings of a node
    #[command(subcommand)]
    Mail(mail::Mail),
    /// Import CSV and JSON files, or a PostgreSQL database
    Import(import::Import),
    /// Export records as JSON lines or CSV, in a format that `import` reads
    Export(export::Export),
    /// Back up a running server, or a stopped server's data directory, to one file
    Backup(backup::Backup),
    /// Restore a backup into a new data directory, or restore chosen collections into a running database
    Restore(restore::Restore),
    /// Restore a dropped collection or field, or list what can be restored
    Undrop(undrop::Undrop),
    /// Delete records permanently, with their history and the records that their deletion cascades to
    Erase(erase::Erase),
    /// Verify every checksum and index in a stopped server's data directory
    Check(check::Check),
    /// Free the disk space of deleted data on a running node, and remove the bytes of erased records
    Compact(compact::Compact),
    /// Show how a GraphQL operation would be executed
    Explain(explain::Explain),
    /// List and cancel the running operations of a node
    #[command(subcommand)]
    Operation(operation::Operation),
    /// List and terminate the SQL sessions of a node
    #[command(subcommand)]
    Session(session::Session),
    /// Show the status of a node
    Status(status::Status),
    /// Test an application on a simulated cluster under faults
    Sim(sim::Sim),
    /// Print a shell completion script
    Completion(manual::Completion),
    /// Print the man page, or write a man page for each command
    Man(manual::Manual),
}

fn command() -> clap::Command {
    groups::add(examples::add(Cli::command()))
}

/// Parses the command line, runs the command and reports its failure.
pub fn run() -> ExitCode {
    let matches = environment::without_empty(command()).try_get_matches();
    let matches = matches.and_then(|matches| restore::refuse_unused_connection(&matches).map(|()| matches));
    let cli = match matches.and_then(|matches| Cli::from_arg_matches(&matches)) {
        Ok(cli) => cli,
        Err(error) if error.use_stderr() && (redact::has_secret(&error.to_string()) || systemd::logs_to_journal()) => {
            print_error(&error.to_string());
            return Exit::Usage.into();
        }
        Err(error) => error.exit(),
    };
    if matches!(cli.command, Command::Backup(_) | Command::Cluster(_) | Command::Restore(_)) {
        crate::logging::install_for_folders();
    }
    let ended = match cli.command {
        Command::Serve(serve) => serve.run(),
        Command::Demo(demo) => demo.run(),
        Command::Init(init) => init.run(),
        Command::Dev(dev) => dev.run(),
        Command::Docs(docs) => docs.run(),
        Command::Cluster(cluster) => cluster.run(),
        Command::Schema(schema) => schema.run(),
        Command::Database(database) => database.run(),
        Command::Key(key) => key.run(),
        Command::User(user) => user.run(),
        Command::Access(access) => access.run(),
        Command::Audit(audit) => audit.run(),
        Command::Encryption(encryption) => encryption.run(),
        Command::Query(query) => query.run(),
        Command::Watch(watch) => watch.run(),
        Command::Expiry(expiry) => expiry.run(),
        Command::Jobs(jobs) => jobs.run(),
        Command::Mail(mail) => mail.run(),
        Command::Import(import) => import.run(),
        Command::Export(export) => export.run(),
        Command::Backup(backup) => backup.run(),
        Command::Restore(restore) => restore.run(),
        Command::Undrop(undrop) => undrop.run(),
        Command::Erase(erase) => erase.run(),
        Command::Check(check) => check.run(),
        Command::Compact(compact) => compact.run(),
        Command::Explain(explain) => explain.run(),
        Command::Operation(operation) => operation.run(),
        Command::Session(session) => session.run(),
        Command::Status(status) => status.run(),
        Command::Sim(sim) => sim.run(),
        Command::Completion(completion) => completion.run(command()),
        Command::Man(manual) => manual.run(command()),
    };
    match ended {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            if !failure.message.is_empty() {
                print_error(&format!("error: {}", failure.message));
            }
            failure.exit.into()
        }
    }
}

fn print_error(text: &str) {
    output::print_info(&systemd::with_priority(tracing::Level::ERROR, &redact::secrets(text)));
}
