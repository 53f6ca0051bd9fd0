//! The process that the user starts. It starts the server and then the runner, restarts the server for a new
//! configuration, and ends each with the other.

use super::stop_requests::StopRequests;
use super::{Dev, exit_code};
use crate::project;
use crate::terminal::{CliError, Exit, output};
use rustix::process::{Pid, Signal, getppid, kill_process};
use std::io::{self, BufRead, BufReader};
use std::ops::ControlFlow::{self, Break, Continue};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use vivarium_http::{OutsideServices, admin_key};

/// What a server reads when it starts. It watches all but the first itself.
const FILES: [&str; 4] = [project::CONFIG, project::SCHEMA, project::MODULE, project::TYPESCRIPT_MODULE];

/// A framework shows the browser only the variables with its own prefix: Vite, Next.js, Nuxt and SvelteKit.
const URL_VARIABLES: [&str; 5] = [
    "VIVARIUM_URL",
    "VITE_VIVARIUM_URL",
    "NEXT_PUBLIC_VIVARIUM_URL",
    "NUXT_PUBLIC_VIVARIUM_URL",
    "PUBLIC_VIVARIUM_URL",
];

/// The bytes of each of [`FILES`].
type Contents = [Option<Vec<u8>>; FILES.len()];

struct Supervisor {
    dev: Dev,
    /// Absent from a failed restart until the next save.
    server: Option<Server>,
    runner: Option<Child>,
    /// Known from the first start on. Restarts keep it, because the app has it.
    url: Option<String>,
    /// The files as they were last acted on.
    seen: Contents,
    /// The files at the previous tick: a save counts once it is stable.
    found: Contents,
}

struct Server {
    /// It stops when its standard input closes.
    child: Child,
    /// Its line on standard output, which says that it serves.
    announcement: Receiver<String>,
    is_restarting: bool,
}

/// Why the supervisor ends.
enum End {
    Request(Signal),
    Runner,
    Server(i32),
}

/// Runs until the end, and returns the exit code: the server's if that has failed or ended first, else the command's.
///
/// # Errors
/// When the settings are invalid, or a process cannot be started.
pub async fn run(dev: Dev) -> Result<i32, CliError> {
    let mut requests = StopRequests::install(dev.parent.or_else(script_shell))?;
    let contents = read_files();
    let server = Some(Server::start(&dev)?);
    let mut supervisor = Supervisor { dev, server, runner: None, url: None, seen: contents.clone(), found: contents };
    loop {
        let step = match requests.tick().await {
            Some(signal) => Break(End::Request(signal)),
            None => supervisor.step()?,
        };
        if let Break(end) = step {
            return supervisor.finish(&end).map_err(process_failure);
        }
    }
}

impl Supervisor {
    fn step(&mut self) -> Result<ControlFlow<End>, CliError> {
        if let Some(runner) = &mut self.runner
            && runner.try_wait().map_err(process_failure)?.is_some()
        {
            return Ok(Break(End::Runner));
        }
        if let Some(server) = &mut self.server {
            let is_restarting = server.is_restarting;
            if let Ok(line) = server.announcement.try_recv() {
                server.is_restarting = false;
                self.on_serving(&line)?;
            } else if let Some(status) = server.child.try_wait().map_err(process_failure)? {
                self.server = None;
                if !is_restarting {
                    return Ok(Break(End::Server(exit_code(status))));
                }
                output::print_info("The server is stopped. It starts again when you save a correction.");
            }
        }
        if self.url.is_some() {
            self.restart_if_saved()?;
        }
        Ok(Continue(()))
    }

    fn on_serving(&mut self, announcement: &str) -> Result<(), CliError> {
        if self.url.is_some() {
            output::print_info("The server has restarted.");
            return Ok(());
        }
        let url = announcement.rsplit(' ').next().unwrap_or_default();
        let key_file = project::data().join(admin_key::FILE_NAME);
        let key = admin_key::read(&key_file).map_err(|error| CliError::file("read", &key_file, &error))?;
        output::data(announcement)?;
        output::print_info(&format!("The playground, as an admin: {url}/#key={key}"));
        self.url = Some(url.to_owned());
        self.dev.listen = url.strip_prefix("http://").map(str::to_owned);
        self.dev.reset = false;
        if !self.dev.command.is_empty() {
            let mut runner = process("runner")?;
            runner.arg(format!("--parent={}", std::process::id())).arg("--").args(&self.dev.command);
            runner.envs(URL_VARIABLES.map(|name| (name, url)));
            self.runner = Some(runner.spawn().map_err(process_failure)?);
        }
        Ok(())
    }

    /// Restarts a running server after a change of its configuration, and a stopped one after any change.
    fn restart_if_saved(&mut self) -> Result<(), CliError> {
        let contents = read_files();
        if contents != self.found {
            self.found = contents;
            return Ok(());
        }
        let is_due = if self.server.is_some() { contents[0] != self.seen[0] } else { contents != self.seen };
        if !is_due {
            return Ok(());
        }
        self.seen = contents;
        // The secrets that the configuration names must be there too.
        if let Err(failure) = self.dev.settings().and_then(|settings| Ok(OutsideServices::load(&settings)?)) {
            output::print_info(&format!("{}\nNothing was applied.", failure.message.trim_end()));
            return Ok(());
        }
        self.server.take().map(Server::stop).transpose().map_err(process_failure)?;
        self.server = Some(Server { is_restarting: true, ..Server::start(&self.dev)? });
        Ok(())
    }

    /// Ends the command first, which may need the server until then.
    fn finish(self, end: &End) -> io::Result<i32> {
        let mut command_code = 0;
        if let Some(mut runner) = self.runner {
            if runner.try_wait()?.is_none() {
                kill_process(
                    Pid::from_child(&runner),
                    if let End::Request(signal) = end { *signal } else { Signal::TERM },
                )?;
            }
            command_code = exit_code(runner.wait()?);
        }
        Ok(match (end, self.server.map(Server::stop).transpose()?) {
            (End::Server(code), _) => *code,
            (_, Some(code)) if code != 0 => code,
            _ => command_code,
        })
    }
}

impl Server {
    fn start(dev: &Dev) -> Result<Server, CliError> {
        let mut server = process("server")?;
        server.args(dev.listen.iter().map(|address| format!("--listen={address}")));
        server.args(dev.reset.then_some("--reset"));
        server.args(dev.accept.iter().map(|coordinate| format!("--accept={coordinate}")));
        server.args(dev.types_as.iter().map(|role| format!("--types-as={role}")));
        // In a group of its own it does not get the terminal's Ctrl-C, and so outlasts the app's command.
        let spawned = server.process_group(0).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut child = spawned.map_err(process_failure)?;
        let lines = BufReader::new(child.stdout.take().expect("it was asked for")).lines();
        let (sender, announcement) = channel();
        std::thread::spawn(move || lines.map_while(Result::ok).try_for_each(|line| sender.send(line)));
        Ok(Server { child, announcement, is_restarting: false })
    }

    /// Returns its exit code.
    fn stop(mut self) -> io::Result<i32> {
        drop(self.child.stdin.take());
        self.child.wait().map(exit_code)
    }
}

/// The parent, if a script of `package.json` has started this process. A package manager passes a signal only to its
/// script's shell, which ends without passing it on.
fn script_shell() -> Option<i32> {
    std::env::var_os("npm_lifecycle_event").map(|_| Pid::as_raw(getppid()))
}

/// The command line of one of the other processes.
fn process(name: &str) -> Result<Command, CliError> {
    let mut command = Command::new(std::env::current_exe().map_err(process_failure)?);
    command.args(["dev", "--process", name]);
    Ok(command)
}

fn process_failure(error: io::Error) -> CliError {
    CliError::new(Exit::File, format!("Cannot start or stop a process: {error}."))
}

fn read_files() -> Contents {
    FILES.map(|name| std::fs::read(project::path(name)).ok())
}
