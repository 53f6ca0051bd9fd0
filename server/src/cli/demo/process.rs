//! A demo node as a child process.
//!
//! A node stops when its standard input closes, so none is orphaned, however the parent exits.

use crate::terminal::{CliError, Exit, output};
use std::io::{BufRead, BufReader, Read};
use std::net::SocketAddr;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{ChildStdin, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::Sender;

/// Shows elections and membership changes, but not connection errors caused by a killed node.
const LOG_FILTER: &str = "warn,vivarium_consensus::driver=info,vivarium_consensus::transport=error";

/// The prefix of a failing command's final message.
const FAILURE: &str = "error:";

/// The folder and addresses of a demo node.
#[derive(Clone)]
pub struct NodeSpec {
    /// Its position among the nodes, from 1.
    pub number: u16,
    /// Its data folder.
    pub data: PathBuf,
    /// The client address.
    pub listen: SocketAddr,
    /// The address for PostgreSQL's clients, if the demo has one.
    pub sql_listen: Option<SocketAddr>,
    /// Where it listens for other nodes.
    pub cluster_listen: SocketAddr,
    /// Its region, if the demo has regions.
    pub region: Option<&'static str>,
    /// The simulated round trip to each node of another region, by its cluster address.
    pub round_trips_ms: Vec<(SocketAddr, u16)>,
}

/// A running node.
pub struct Process {
    /// Its folder and addresses.
    pub spec: NodeSpec,
    /// Its process id.
    pub id: u32,
    /// Dropping it stops the node.
    input: Option<ChildStdin>,
    /// Set once a stop was requested; suppresses the node's further log output.
    stopping: Arc<AtomicBool>,
}

/// An event that the demo waits for.
pub enum Event {
    /// This node's process exited with the described status.
    Ended(u16, String),
    /// A signal arrived.
    Signal,
}

impl NodeSpec {
    /// The command-line arguments that start the node.
    pub fn arguments(&self) -> Vec<String> {
        let NodeSpec { data, listen, cluster_listen, .. } = self;
        let mut arguments = vec![
            "serve".to_owned(),
            "--data".to_owned(),
            data.display().to_string(),
            "--listen".to_owned(),
            listen.to_string(),
            "--cluster-listen".to_owned(),
            cluster_listen.to_string(),
            "--dev-access".to_owned(),
        ];
        arguments.extend(self.sql_listen.map(|address| format!("--sql-listen={address}")));
        arguments.extend(self.region.map(|region| format!("--region={region}")));
        arguments
            .extend(self.round_trips_ms.iter().map(|(address, millis)| format!("--delay-link={address}={millis}")));
        arguments
    }

    /// Its address for clients.
    pub fn url(&self) -> String {
        format!("http://{}", self.listen)
    }
}

impl Process {
    /// Starts a node and waits until it listens. Its log is forwarded with its number as prefix; its exit is sent to
    /// `events`.
    ///
    /// # Errors
    /// With the process's exit code, if it exits before it listens.
    pub fn start(spec: NodeSpec, events: Sender<Event>) -> Result<Process, CliError> {
        let failed = |error: std::io::Error| CliError::new(Exit::File, format!("Cannot start a node: {error}."));
        let program = std::env::current_exe().map_err(failed)?;
        let mut child = Command::new(program)
            .args(spec.arguments())
            .args(["--until-input-ends", "--log-filter", LOG_FILTER])
            // The parent's environment applies to one node, not to each child.
            .env_remove("VIVARIUM_ADVERTISE")
            .env_remove("VIVARIUM_CLUSTER_AUTHORITY")
            .env_remove("VIVARIUM_CLUSTER_CERTIFICATE")
            .env_remove("VIVARIUM_CLUSTER_KEY")
            .env_remove("VIVARIUM_CONFIG")
            .env_remove("VIVARIUM_DEV")
            .env_remove("VIVARIUM_TOKEN")
            .env_remove("VIVARIUM_TOKEN_FILE")
            // Only this process receives the terminal's Ctrl-C; it then shuts its nodes down cleanly.
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .map_err(failed)?;
        let (id, input) = (child.id(), child.stdin.take());
        let number = spec.number;
        let log = child.stderr.take().expect("it was asked for");
        let stopping = Arc::new(AtomicBool::new(false));
        let quiet = stopping.clone();
        let forwarder = std::thread::spawn(move || forward_log(number, log, &quiet));
        let mut printed = String::new();
        let mut out = BufReader::new(child.stdout.take().expect("it was asked for"));
        out.read_line(&mut printed).map_err(failed)?;
        if printed.is_empty() {
            let status = child.wait().map_err(failed)?;
            // Prints the child's error before ours. A panic of that thread changes nothing here.
            let _ = forwarder.join();
            let exit = match status.code() {
                Some(2) => Exit::Usage,
                Some(6) => Exit::Address,
                _ => Exit::Folder,
            };
            return Err(CliError::new(exit, format!("Node {number} did not start; see its output above.")));
        }
        std::thread::spawn(move || {
            // No more output is expected; reading keeps the pipe open.
            let _ = out.read_to_end(&mut Vec::new());
            let ended = child.wait().map_or_else(|error| error.to_string(), |status| status.to_string());
            // The receiver may be dropped.
            let _ = events.send(Event::Ended(number, ended));
        });
        Ok(Process { spec, id, input, stopping })
    }

    /// Tells the node to stop.
    pub fn stop(&mut self) {
        // Nodes that stop together log the loss of their peers.
        self.stopping.store(true, Ordering::Relaxed);
        self.input = None;
    }
}

fn forward_log(number: u16, log: impl Read, stopping: &AtomicBool) {
    for line in BufReader::new(log).lines() {
        let Ok(line) = line else { return };
        if !stopping.load(Ordering::Relaxed) || line.starts_with(FAILURE) {
            output::print_info(&format!("[{number}] {line}"));
        }
    }
}
