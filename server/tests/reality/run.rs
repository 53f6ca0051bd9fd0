//! One run: real nodes, working clients and faults; then recovery, an audit of every node, and the checkers.

use super::client::Client;
use super::harness::cluster::{Cluster, post, until};
use super::recorder::{Caller, HistoryGuard, Recorder};
use serde_json::json;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use vivarium_simtests::answer::Disk;
use vivarium_simtests::check::content::{self, Repeated};
use vivarium_simtests::check::model::State;
use vivarium_simtests::check::{Violation, dump, oracles};
use vivarium_simtests::client_policy::ClientPolicy;
use vivarium_simtests::history::{End, History};
use vivarium_simtests::rng::Rng;
use vivarium_simtests::workload::task::{Part, Task};
use vivarium_simtests::workload::{Action, Step, Workload};

/// A healthy node answers in this time.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Writes, and reads after them, that each node of a healed cluster must answer.
const PROBES: usize = 3;
/// A run with fewer successful calls proves nothing.
pub const DONE_MIN: u64 = 20;

/// About as long as one round of faults takes.
pub const SPAN: Duration = Duration::from_secs(14);

/// Which workloads run at once, on one schema, and with how many clients each.
#[derive(Clone, Copy)]
pub struct Load {
    pub name: &'static str,
    pub workloads: &'static [Workload],
    pub clients: u64,
    /// Steps per client. The audit reads each collection in one page, which the clients never fill.
    pub steps: u64,
    /// The time over which a client spreads its steps.
    pub span: Duration,
}

/// One of everything.
pub const MIXED: Load = Load { name: "mixed", workloads: &[Workload::Mixed], clients: 4, steps: 220, span: SPAN };
/// The workloads with checkers of their own.
pub const TASKS: Load = Load {
    name: "tasks",
    workloads: &[Workload::Append, Workload::Bank, Workload::Register, Workload::Set],
    clients: 2,
    steps: 220,
    span: SPAN,
};

/// The transactions of `append` as blocks of SQL.
pub const SQL_APPEND: Load = of_rows("sql-append", &[Workload::Interactive]);
/// Locks, deferred references, sequences and DDL in blocks of SQL.
pub const SQL_LEDGER: Load = of_rows("sql-ledger", &[Workload::Ledger]);

/// Every load of the long run, in turn.
pub const ALL: [Load; 9] = [
    MIXED,
    TASKS,
    SQL_APPEND,
    SQL_LEDGER,
    of_rows("index", &[Workload::Index]),
    of_rows("pagination", &[Workload::Pagination]),
    of_rows("unique", &[Workload::Unique]),
    of_rows("relation", &[Workload::Relation]),
    of_rows("counter", &[Workload::Counter]),
];

const fn of_rows(name: &'static str, workloads: &'static [Workload]) -> Load {
    Load { name, workloads, clients: 4, steps: 100, span: SPAN }
}

impl Load {
    /// The same steps over a longer time, for a scenario that outlasts a round of faults.
    pub fn stretched(self, factor: u32) -> Load {
        Load { span: factor * self.span, ..self }
    }

    pub fn schema(self) -> &'static str {
        match self.workloads[0] {
            Workload::Ledger => include_str!("ledger.graphql"),
            workload => workload.schema(),
        }
    }

    /// Whether its clients use the SQL port, which names no versions.
    pub fn has_sql(self) -> bool {
        matches!(self.workloads[0], Workload::Interactive | Workload::Ledger)
    }

    /// Each client's number, key prefix and steps.
    fn draw(self, seed: u64) -> Vec<(u64, String, Vec<Step>)> {
        let clients = self.workloads.iter().flat_map(|workload| (1..=self.clients).map(move |nth| (*workload, nth)));
        let client = |(number, (workload, nth)): (u64, (Workload, u64))| {
            let word = workload.word();
            // A single workload keeps its keys unprefixed, because its checker may derive the order from them.
            let prefix = if self.workloads.len() > 1 { format!("{word}-") } else { String::new() };
            let mut rng = Rng::stream(seed, &format!("workload/{word}/c{nth}"));
            (number, prefix, workload.draw(nth, self.steps, &mut rng))
        };
        (1..).zip(clients).map(client).collect()
    }
}

/// A run of a cluster.
pub struct Run<'a> {
    pub cluster: &'a Cluster,
    pub recorder: &'a Recorder,
    pub load: Load,
    pub seed: u64,
    /// Whether nodes may report disk failures.
    pub disk: Disk,
}

impl Run<'_> {
    /// Runs the clients while `act` runs, then waits for their calls to end.
    pub fn during(&self, act: impl FnOnce()) {
        if self.load.has_sql() {
            self.recorder.with_history(History::forget_versions);
        }
        let clients = self.load.draw(self.seed);
        let places = (self.cluster.deployment.nodes + self.cluster.deployment.spares) as u64;
        std::thread::scope(|scope| {
            for (number, prefix, steps) in clients {
                let client_policy = ClientPolicy::new(number, places, self.seed);
                let (cluster, recorder, disk) = (self.cluster, self.recorder, self.disk);
                let client = Client { cluster, recorder, number, prefix, client_policy, disk };
                scope.spawn(move || client.run(&steps, self.load.span));
            }
            // Stop the clients on a panic too.
            let _end = HistoryGuard(self.recorder);
            act();
        });
        self.recorder.note("the clients are done");
    }

    /// Waits until so many calls of the clients have succeeded.
    pub fn await_done(&self, calls: u64) {
        until("clients complete calls", || (self.recorder.done() >= calls).then_some(()));
    }

    /// All nodes agree on a leader, and each of them writes and reads.
    pub fn recover(&self) {
        let all = self.cluster.members();
        let since = Instant::now();
        for node in &all {
            self.cluster.ready(*node);
        }
        super::disks::await_room(self.cluster);
        let leader = self.cluster.converge();
        self.recorder.note(&format!("all are ready after {} ms, node {leader} leads", since.elapsed().as_millis()));
    }

    /// Each node writes and reads. `round` tells these probes from others.
    pub fn probe(&self, round: usize) {
        let workload = self.load.workloads[0];
        for node in self.cluster.members() {
            for number in 0..PROBES {
                let number = ((round * self.cluster.deployment.nodes + node) * PROBES + number) as u64;
                self.call_until_done(node, Some(format!("probe-{number}")), workload.probe(number));
                self.call_until_done(node, None, workload.read_probe());
            }
        }
    }

    /// Makes a call through a node until it is done.
    fn call_until_done(&self, node: usize, key: Option<String>, action: Action) {
        let step = Step::at_once(key, action);
        let caller = Caller { client: 0, patience: TIMEOUT, disk: Disk::Sound };
        until("a healthy node answers", || {
            let end = self.recorder.call(&self.cluster.endpoint(node)?, caller, &step);
            assert!(!matches!(end, End::Refused(_)), "{step:?}: {end:?}");
            matches!(end, End::Done { .. }).then_some(())
        });
    }

    /// Asserts that every node returns every acknowledged write, and that each index matches the documents.
    pub fn audit(&self) {
        for node in self.cluster.members() {
            let audited = self.audit_node(node);
            audited.unwrap_or_else(|violation| panic!("node {node}: {violation}"));
        }
        self.recorder.note("every node was audited");
    }

    fn audit_node(&self, node: usize) -> Result<(), Violation> {
        let known = self.recorder.known();
        self.verify(node);
        if self.load.has_sql() {
            self.read_back(node);
            return Ok(());
        }
        let (version, found) = self.read_all(node)?;
        content::check_acknowledged(&known, version)?;
        let mut repeated = Repeated::new();
        for (key, action) in &known.open {
            let end = self.repeat(node, key, action);
            if let End::Done { reply, .. } | End::Refused(reply) = end {
                repeated.push((key.clone(), action.clone(), reply));
            }
        }
        content::check(self.load.workloads[0], &known, (version, &found), &repeated)
    }

    /// Adds a read of everything to the history, in which the black-box checkers then miss any lost write.
    fn read_back(&self, node: usize) {
        let steps = self.load.draw(self.seed).into_iter().flat_map(|(_, _, steps)| steps);
        let parts = steps
            .flat_map(|step| if let Action::Task(Task::Transact { parts }) = step.action { parts } else { Vec::new() });
        let lists = BTreeSet::from_iter(
            parts.filter_map(|part| if let Part::Append { list, .. } = part { Some(list) } else { None }),
        );
        for list in lists {
            self.call_until_done(node, None, Action::Task(Task::Transact { parts: vec![Part::Read { list }] }));
        }
        self.call_until_done(node, None, self.load.workloads[0].read_probe());
    }

    fn verify(&self, node: usize) {
        let body = json!({ "query": "{ verify { problems } }" });
        let since = Instant::now();
        let reply = post(&self.cluster.endpoint(node).unwrap(), "/admin/graphql", &[], &body, TIMEOUT);
        self.recorder.note(&format!("node {node} took {} ms to verify", since.elapsed().as_millis()));
        let reply = reply.unwrap_or_else(|error| panic!("node {node} does not verify: {error}"));
        assert_eq!(reply.json()["data"]["verify"]["problems"], json!([]), "node {node}: {}", reply.text());
    }

    fn read_all(&self, node: usize) -> Result<(u64, State), Violation> {
        let document = dump::document(self.load.workloads[0]);
        let body = json!({ "query": document });
        let reply = post(&self.cluster.endpoint(node).unwrap(), "/graphql", &[], &body, TIMEOUT).unwrap();
        let answer = reply.json();
        assert!(answer.get("errors").is_none(), "node {node}: {answer}");
        let version = reply.header("vivarium-version").and_then(|version| version.parse().ok());
        let version = version.ok_or_else(|| Violation::new("state", "no-version", "a read names no version"))?;
        let state = dump::state(&answer["data"]).map_err(|detail| Violation::new("state", "inconsistent", detail))?;
        Ok((version, state))
    }

    /// Retries an unanswered mutation under its key until it gets a response.
    fn repeat(&self, node: usize, key: &str, action: &Action) -> End {
        let step = Step::at_once(Some(key.to_owned()), action.clone());
        let caller = Caller { client: 0, patience: TIMEOUT, disk: Disk::Sound };
        until("a lost call is resolved", || {
            let end = self.recorder.call(&self.cluster.endpoint(node)?, caller, &step);
            (!matches!(end, End::Lost(_))).then_some(end)
        })
    }

    /// Checks that the responses match the model in some order consistent with real time.
    pub fn check(&self) {
        let found = self.recorder.violation().map_or_else(|| self.recorder.with_history(|history| check(history)), Err);
        found.unwrap_or_else(|violation| panic!("{violation}"));
        let counts = self.recorder.with_history(|history| CallCounts::of(history));
        self.recorder.note(&format!("seed {}: {counts:?}", self.seed));
        assert!(counts.done >= DONE_MIN, "so few answers prove nothing: {counts:?}");
    }
}

/// Runs all of the simulator's checkers on a history.
pub fn check(history: &History) -> Result<(), Violation> {
    oracles::check(history).map_err(|found| oracles::with_black_box_findings(found, history))
}

/// How the calls of clients ended.
#[derive(Debug, Default)]
struct CallCounts {
    of: u64,
    done: u64,
    refused: u64,
    lost: u64,
}

impl CallCounts {
    fn of(history: &History) -> CallCounts {
        let mut counts = CallCounts::default();
        for call in history.calls.iter().filter(|call| call.client > 0) {
            counts.of += 1;
            match call.end {
                End::Done { .. } => counts.done += 1,
                End::Refused(_) => counts.refused += 1,
                End::Lost(_) | End::Open => counts.lost += 1,
            }
        }
        counts
    }
}
