//! Records the requests and responses of real clients: the same history as the simulator's, in real time.
//!
//! A call begins before its first byte is sent and ends after its last one has come.

use super::harness::Server;
use super::harness::cluster::post;
use super::harness::network::Endpoint;
use super::sql;
use serde_json::json;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use vivarium_simtests::answer::{self, Disk};
use vivarium_simtests::check::Violation;
use vivarium_simtests::history::{End, Expectations, History, Moment};
use vivarium_simtests::workload::{Action, ReadOptions, Reply, Step};

/// All calls of a run, and the faults of its nodes meanwhile.
pub struct Recorder {
    name: String,
    since: Instant,
    inner: Mutex<Inner>,
    /// Clients begin no more steps.
    stopping: AtomicBool,
    /// Clients abandon their calls: the run has failed.
    lost: AtomicBool,
}

#[derive(Default)]
struct Inner {
    history: History,
    violation: Option<Violation>,
    events: Vec<String>,
}

/// The calling client, and whether the node's disk may fail.
#[derive(Clone, Copy)]
pub struct Caller {
    /// 0 is the test itself.
    pub client: u64,
    pub patience: Duration,
    pub disk: Disk,
}

impl Recorder {
    /// `name` identifies the run when its history is saved.
    pub fn new(name: &str) -> Recorder {
        let (stopping, lost) = (AtomicBool::new(false), AtomicBool::new(false));
        Recorder { name: name.to_owned(), since: Instant::now(), inner: Mutex::default(), stopping, lost }
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Acts on the history.
    pub fn with_history<R>(&self, act: impl FnOnce(&mut History) -> R) -> R {
        act(&mut self.inner().history)
    }

    fn moment(&self) -> Moment {
        // Only simulated disks count their changes.
        let micros = u64::try_from(self.since.elapsed().as_micros()).expect("a run is short");
        self.inner().history.moment(0, micros)
    }

    /// Checks a node's log for panics.
    pub fn check_log(&self, node: usize, message: &str) {
        assert!(!message.contains("panicked"), "node {node}: {message}");
        let installed = message.matches("a checkpoint is installed").count();
        if installed > 0 {
            self.note(&format!("node {node} had installed {installed} checkpoints"));
        }
    }

    /// Kills a node, which must not have stopped by itself, and checks its log.
    pub fn kill(&self, node: usize, mut server: Server) {
        let had_ended = server.has_ended();
        let message = server.kill();
        assert!(!had_ended, "node {node} had stopped by itself: {message}");
        self.check_log(node, &message);
    }

    /// The number of successful calls so far.
    pub fn done(&self) -> u64 {
        self.with_history(|history| history.answered())
    }

    /// The expectations that follow from all responses so far.
    pub fn known(&self) -> Expectations {
        self.with_history(|history| history.known(u64::MAX))
    }

    /// Records an event of the nodes.
    pub fn note(&self, message: &str) {
        let line = format!("{:>6} ms  {message}", self.since.elapsed().as_millis());
        println!("{line}");
        self.inner().events.push(line);
    }

    /// A violation that a single response proves.
    pub fn violation(&self) -> Option<Violation> {
        self.inner().violation.clone()
    }

    fn report(&self, violation: Violation) {
        self.inner().violation.get_or_insert(violation);
    }

    pub fn end_steps(&self) {
        self.stopping.store(true, Ordering::Relaxed);
    }

    pub fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Relaxed)
    }

    pub fn has_failed(&self) -> bool {
        self.lost.load(Ordering::Relaxed)
    }

    /// Makes and records one call, and returns its outcome.
    pub fn call(&self, endpoint: &Endpoint, caller: Caller, step: &Step) -> End {
        let begun = self.moment();
        let Step { action, key, .. } = step;
        let (call, asked) = self.with_history(|history| history.take(caller.client, step, begun));
        let end = match ask(endpoint, (action, asked), key.as_deref(), caller.patience) {
            Ok(reply) => self.judge(action, reply, caller.disk),
            Err(CallError::NoResponse(reason)) => End::Lost(reason),
            Err(CallError::Malformed(reason)) => {
                self.report(Violation::new("certificate", "malformed-answer", reason.clone()));
                End::Lost(reason)
            }
        };
        let ended = self.moment();
        self.with_history(|history| history.end(call, ended, end.clone()));
        end
    }

    fn judge(&self, action: &Action, reply: Reply, disk: Disk) -> End {
        let meaning = answer::judge(action, reply, disk);
        if let Some(violation) = meaning.violation {
            self.report(violation);
        }
        meaning.end
    }

    /// Saves the history for `vivarium-sim check`, with the events beside it.
    pub fn keep(&self) -> PathBuf {
        let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR"));
        let path = folder.join(format!("reality-{}.jsonl", self.name));
        let inner = self.inner();
        std::fs::write(&path, inner.history.print()).unwrap();
        std::fs::write(path.with_extension("txt"), inner.events.join("\n")).unwrap();
        path
    }
}

/// Saves the history of a run that fails in any way, and stops its clients.
pub struct HistoryGuard<'a>(pub &'a Recorder);

impl Drop for HistoryGuard<'_> {
    fn drop(&mut self) {
        self.0.end_steps();
        if std::thread::panicking() {
            self.0.lost.store(true, Ordering::Relaxed);
            println!("the history is in {}; vivarium-sim check looks at it again", self.0.keep().display());
        }
    }
}

/// Why a call has no valid response.
pub enum CallError {
    /// The response is missing or incomplete.
    NoResponse(String),
    /// The response is malformed.
    Malformed(String),
}

/// Sends an action as an application does: over HTTP, or as a block of SQL if the node has that port.
fn ask(
    endpoint: &Endpoint,
    (action, asked): (&Action, ReadOptions),
    key: Option<&str>,
    patience: Duration,
) -> Result<Reply, CallError> {
    if endpoint.sql.is_some() && sql::is_block(action) {
        return sql::ask(endpoint, action, key, patience);
    }
    let body = json!({ "query": asked.document(action), "variables": action.variables() });
    let at_least = asked.at_least.map(|version| version.to_string());
    let at_least = at_least.as_deref().map(|version| ("prefer-version", version));
    let headers: Vec<(&str, &str)> = key.map(|key| ("idempotency-key", key)).into_iter().chain(at_least).collect();
    let reply = post(endpoint, "/graphql", &headers, &body, patience);
    let reply = reply.map_err(|error| CallError::NoResponse(error.to_string()))?;
    if reply.body.is_empty() {
        return Err(CallError::NoResponse("the answer ends after its head".into()));
    }
    let version = reply.header("vivarium-version").and_then(|version| version.parse().ok());
    Reply::parse(&reply.body, version).map_err(CallError::Malformed)
}
