//! `vivarium dev`: `serve --dev` for a project's folder `vivarium/`, with seeds, generated types and the app's command.
//!
//! It is three processes of this binary: the supervisor, which the user starts, the server, which is restarted for a
//! new configuration, and the runner of the app's command. The last two end by themselves if the first is killed.

mod operations;
mod runner;
pub mod seed;
mod server;
mod state;
mod stop_requests;
mod supervisor;
mod temporary;
pub mod types;

use crate::project;
use crate::terminal::{CliError, Exit};
use clap::{Args, ValueEnum};
use std::ffi::OsString;
use std::net::SocketAddr;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use vivarium_http::config::{ServeFlags, Settings};
use vivarium_http::master_keys::KeySource;

/// The variable with which npm's launcher passes `--parent`.
const PARENT_VARIABLE: &str = "VIVARIUM_PARENT";

/// Develop an app: serve the folder vivarium/, and run the app's own command beside it.
#[derive(Args, Clone)]
pub struct Dev {
    /// The address for HTTP clients, on this machine; port 0 selects a free port, if possible the same as last time
    /// [default: 127.0.0.1:4000]
    #[arg(long, env = "VIVARIUM_LISTEN", value_name = "ADDRESS")]
    listen: Option<String>,
    /// Delete the development data first, and load the seed data again
    #[arg(long)]
    reset: bool,
    /// Allow the loss of stored values in this type or field, such as "Review.text"; may be repeated
    #[arg(long, value_name = "COORDINATE")]
    accept: Vec<String>,
    /// The roles whose API is written to api.graphql and graphql.ts [default: user, or admin if the schema has no
    /// access rules]
    #[arg(long, value_name = "ROLE,...", value_delimiter = ',')]
    types_as: Vec<String>,
    /// The app's command, such as vite. It gets the server's URL in VIVARIUM_URL, also with the prefixes VITE_,
    /// NEXT_PUBLIC_, NUXT_PUBLIC_ and PUBLIC_. When the command exits, the server stops too, and vice versa
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
    /// Which of the processes this is
    #[arg(long, hide = true, value_enum, default_value_t = Process::Supervisor)]
    process: Process,
    /// Stop when this process is no longer the parent
    #[arg(long, hide = true, env = PARENT_VARIABLE)]
    parent: Option<i32>,
    #[command(flatten)]
    tests: temporary::TemporaryArgs,
}

#[derive(Clone, Copy, ValueEnum)]
enum Process {
    Supervisor,
    Server,
    Runner,
}

impl Dev {
    /// Serves until a signal, or until the app's command ends.
    ///
    /// # Errors
    /// As `serve`, and when the seed fails.
    pub fn run(self) -> Result<(), CliError> {
        if self.tests.temporary {
            return self.tests.run();
        }

        let code = match self.process {
            Process::Server => return server::run(&self),
            Process::Supervisor => block_on(supervisor::run(self))?,
            Process::Runner => block_on(runner::run(&self))?,
        };
        // The code is another process's, which has reported its own failure.
        std::process::exit(code)
    }

    /// The settings of the project's server. The variables of `serve` do not count: they may name real data.
    fn settings(&self) -> Result<Settings, CliError> {
        let schema = project::path(project::SCHEMA);
        if !schema.exists() {
            let message = format!(
                "There is no {}. Run this command in the root of your project, or create that file:\n\n    \
                 type Note @collection {{\n      id: ID!\n      text: String!\n    }}",
                schema.display()
            );
            return Err(CliError::new(Exit::Usage, message));
        }
        let address = self.listen.as_ref().and_then(|text| text.parse::<SocketAddr>().ok());
        if address.is_some_and(|address| !address.ip().is_loopback()) {
            return Err(only_local());
        }
        let flags = ServeFlags {
            data: Some(project::data()),
            config: Some(project::path(project::CONFIG)).filter(|path| path.exists()),
            admin_key_file: Some(state::key_file()),
            schema: Some(schema),
            functions: Some(project::path(project::MODULE)),
            accept: self.accept.clone(),
            dev: true,
            is_project: true,
            listen: self.listen.clone(),
            until_input_ends: true,
            ..ServeFlags::default()
        };
        let mut settings = Settings::resolve(flags, super::serve::DATA_DEFAULT)?;
        settings.key_source.get_or_insert_with(|| KeySource::File(state::master_key_file()));
        if settings.is_exposed() || settings.cluster.is_some() || settings.http.tls.certificate.is_some() {
            return Err(only_local());
        }
        Ok(settings)
    }
}

fn only_local() -> CliError {
    let message = "`vivarium dev` serves plain HTTP on this machine only, from one node. Listen on 127.0.0.1, without TLS \
                   or a cluster, or use `vivarium serve`.";
    CliError::new(Exit::Usage, message)
}

fn block_on(process: impl Future<Output = Result<i32, CliError>>) -> Result<i32, CliError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|error| CliError::new(Exit::File, format!("Cannot start threads: {error}.")))?.block_on(process)
}

/// The exit code as a shell reports it.
fn exit_code(status: ExitStatus) -> i32 {
    status.code().unwrap_or_else(|| 128 + status.signal().unwrap_or(0))
}
