//! The transactions of `append` and the blocks of `ledger` as real SQL sessions. Replies have the form of GraphQL's.
//!
//! SQL has no idempotency keys, so a block of `append` stores its reads in a receipt, as an application would. It shows no
//! versions either, so the order of a list's entries is looked up afterwards, and only the black-box checkers judge.

use super::harness::cluster::post;
use super::harness::network::Endpoint;
use super::harness::pause;
use super::recorder::CallError;
use super::wire::Client;
use serde_json::{Value, json};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use vivarium_simtests::workload::ledger::{self, Approach, Delivery, ERA_NUMBERS, Extra, Visit};
use vivarium_simtests::workload::task::{ENTRIES, Part, Task, reads_first};
use vivarium_simtests::workload::{Action, Reply};

/// How often a lock that is taken is asked for, and the pause between.
const LOCK_TRIES_MAX: usize = 8;
const LOCK_PAUSE: Duration = Duration::from_millis(15);
/// The pause before a block runs again.
const RETRY_PAUSE: Duration = Duration::from_millis(5);

/// Tells the holders of locks apart.
static HOLDERS: AtomicU64 = AtomicU64::new(0);

/// One connection.
struct Session(Client);

/// Why a block has ended early.
enum Failure {
    /// With a SQLSTATE and a message.
    Error(String, String),
    /// The block has rolled back, as its task says.
    Abandoned,
    NoResponse(String),
}

/// True if an action is a block of SQL. All others go over HTTP.
pub fn is_block(action: &Action) -> bool {
    matches!(action, Action::Task(Task::Transact { .. }))
        || matches!(action, Action::Ledger(task) if *task != ledger::Task::Read)
}

/// Runs a block, and again after each conflict while there is `patience`.
pub fn ask(endpoint: &Endpoint, action: &Action, key: Option<&str>, patience: Duration) -> Result<Reply, CallError> {
    let deadline = Instant::now() + patience;
    loop {
        let (state, message) = match attempt(endpoint, action, key, patience) {
            Ok(reply) => return Ok(reply),
            Err(Failure::Error(state, message)) => (state, message),
            Err(Failure::Abandoned) => return Ok(refusal("NOT_FOUND", "it was rolled back".to_owned())),
            Err(Failure::NoResponse(reason)) => return Err(CallError::NoResponse(reason)),
        };
        match state.as_str() {
            "40001" | "40P01" if Instant::now() < deadline => pause(RETRY_PAUSE),
            "40001" | "40P01" => return Ok(refusal("TRANSACTION_CONFLICT", message)),
            "53100" => return Ok(refusal("DISK_FULL", message)),
            "XX000" => return Ok(refusal("INTERNAL_SERVER_ERROR", message)),
            // The connection, the node's resources, or an interruption.
            _ if ["08", "53", "57"].contains(&&state[..2]) => {
                return Err(CallError::NoResponse(format!("{state}: {message}")));
            }
            _ => return Err(CallError::Malformed(format!("{action:?} failed with {state}: {message}"))),
        }
    }
}

fn attempt(endpoint: &Endpoint, action: &Action, key: Option<&str>, patience: Duration) -> Result<Reply, Failure> {
    let mut session = Session::open(endpoint, patience)?;
    let data = match action {
        Action::Task(Task::Transact { parts }) => {
            let reads = session.transact(parts, key)?;
            return with_versions(endpoint, parts, &reads, patience);
        }
        Action::Ledger(ledger::Task::Bill { stamp, payer, with }) => {
            session.bill(*stamp, &format!("p{payer}"), *with)?
        }
        Action::Ledger(ledger::Task::Lock { lock, is_shared, pause_ms }) => {
            let mode = if *is_shared { "_shared" } else { "" };
            session.take_turns(*lock, mode, Duration::from_millis(*pause_ms))?
        }
        Action::Ledger(ledger::Task::Visit(visit)) if visit.approach == Approach::Watch => {
            session.watch(visit, &mut Session::open(endpoint, patience)?)?
        }
        Action::Ledger(ledger::Task::Visit(visit)) => session.visit(visit)?,
        Action::Ledger(ledger::Task::Deliver(delivery)) => session.deliver(delivery)?,
        _ => unreachable!("{action:?} is no block"),
    };
    Ok(Reply { data, errors: Vec::new(), version: None })
}

fn refusal(code: &str, message: String) -> Reply {
    Reply { data: Value::Null, errors: vec![(code.to_owned(), message)], version: None }
}

/// The reply for the values that each part has read. Entries never change, so any later read has their versions.
fn with_versions(endpoint: &Endpoint, parts: &[Part], reads: &[String], patience: Duration) -> Result<Reply, Failure> {
    let values = Vec::from_iter(reads.iter().flat_map(|read| read.split_whitespace())).join(", ");
    let query = format!("{{ entries(where: {{ value: {{ in: [{values}] }} }}, first: 1000) {{ {ENTRIES} }} }}");
    let answer = post(endpoint, "/graphql", &[], &json!({ "query": query }), patience);
    let answer = answer.map_err(|error| Failure::NoResponse(error.to_string()))?;
    let version = answer.header("vivarium-version").and_then(|version| version.parse().ok());
    let found = Reply::parse(&answer.body, version).map_err(Failure::NoResponse)?;
    let entries =
        found.data["entries"]["nodes"].as_array().ok_or(Failure::NoResponse(format!("{:?}", found.errors)))?;
    let entry = |value: &str| {
        let stored = entries.iter().find(|entry| entry["value"].as_u64() == value.parse().ok());
        // It has no version, so the checkers refuse it.
        stored.cloned().unwrap_or_else(|| json!({ "read, but never committed": value }))
    };
    let mut data = json!({});
    let mut payload = reads_first(parts).then(|| "gate".to_owned());
    for (place, (part, read)) in parts.iter().zip(reads).enumerate() {
        if part.writes() {
            payload = Some(format!("a{place}"));
            continue;
        }
        let holder = if let Some(payload) = &payload { &mut data[payload]["query"] } else { &mut data };
        let nodes = Vec::from_iter(read.split_whitespace().map(entry));
        holder[format!("r{place}")] = json!({ "nodes": nodes, "pageInfo": { "hasNextPage": false } });
    }
    Ok(Reply { data, errors: Vec::new(), version })
}

impl Session {
    fn open(endpoint: &Endpoint, patience: Duration) -> Result<Session, Failure> {
        let stream =
            endpoint.connect_to_sql().and_then(|stream| stream.set_read_timeout(Some(patience)).map(|()| stream));
        let client = Client::over(stream.map_err(|error| Failure::NoResponse(error.to_string()))?, "");
        client.sign_in(&[("user", "reality"), ("database", "main")], "").map(Session).map_err(Failure::NoResponse)
    }

    /// Returns the rows, with spaces between them.
    fn run(&mut self, text: &str) -> Result<String, Failure> {
        let answer = self.0.query(text);
        match answer.code() {
            state if !state.is_empty() => Err(Failure::Error(state, answer.report(b'E', b'M'))),
            _ if answer.kinds().ends_with('Z') => Ok(answer.rows()),
            _ => Err(Failure::NoResponse(format!("no answer to {text}"))),
        }
    }

    /// Returns the values that each part has read.
    fn transact(&mut self, parts: &[Part], key: Option<&str>) -> Result<Vec<String>, Failure> {
        self.run("BEGIN")?;
        if let Some(key) = key {
            let receipt = self.run(&format!("SELECT data FROM receipts WHERE key = '{key}'"))?;
            if !receipt.is_empty() {
                return Ok(serde_json::from_str(&receipt).unwrap());
            }
        }
        let mut reads = Vec::new();
        for (place, part) in parts.iter().enumerate() {
            reads.push(match part {
                Part::Read { list } => self.run(&format!("SELECT value FROM entries WHERE list = {list}"))?,
                Part::Append { list, value } => {
                    let append =
                        |value| format!("INSERT INTO entries (list, value, place) VALUES ({list}, {value}, {place})");
                    if value % 3 == 0 {
                        self.run(&format!("SAVEPOINT undone; {}; ROLLBACK TO undone", append(0)))?;
                    }
                    self.run(&append(*value))?
                }
                Part::Fail => return self.run("ROLLBACK").and(Err(Failure::Abandoned)),
            });
        }
        if let Some(key) = key {
            self.run(&format!("INSERT INTO receipts (key, data) VALUES ('{key}', '{}')", json!(reads)))?;
        }
        self.run("COMMIT")?;
        Ok(reads)
    }

    fn bill(&mut self, stamp: u64, payer: &str, with: Extra) -> Result<Value, Failure> {
        self.run("BEGIN; SAVEPOINT first")?;
        let migration =
            format!("ALTER TABLE invoices ALTER amount TYPE {}", ["numeric", "integer"][stamp as usize % 2]);
        match with {
            Extra::Restart | Extra::UndoneRestart => {
                self.run(&format!("INSERT INTO eras (stamp) VALUES ({stamp})"))?;
                let era: i64 = self.run("SELECT count(*) FROM eras")?.parse().unwrap();
                self.run(&format!("ALTER SEQUENCE invoice_numbers RESTART WITH {}", era * ERA_NUMBERS))?;
            }
            Extra::Migration | Extra::UndoneMigration => drop(self.run(&migration)?),
            _ => {}
        }
        if matches!(with, Extra::UndoneRestart | Extra::UndoneMigration) {
            self.create_invoice(0, payer)?;
            self.run("ROLLBACK TO first")?;
        }
        self.create_invoice(stamp, payer)?;
        if matches!(with, Extra::NewPayer | Extra::UndoneNewPayer) {
            self.run(&format!("DELETE FROM payers WHERE name = '{payer}'"))?;
            self.run(&format!("SAVEPOINT deleted; INSERT INTO payers (name) VALUES ('{payer}')"))?;
        }
        if with == Extra::UndoneNewPayer {
            self.run("ROLLBACK TO deleted")?;
        }
        match self.run("COMMIT") {
            Err(Failure::Error(state, reason)) if state == "23503" => {
                Ok(json!({ "committed": false, "reason": reason }))
            }
            committed => committed.map(|_| json!({ "committed": true })),
        }
    }

    /// Creates an invoice, and then its payer if that is absent.
    fn create_invoice(&mut self, stamp: u64, payer: &str) -> Result<(), Failure> {
        self.run(&format!(
            "INSERT INTO invoices (stamp, amount, era, payer, payer_name) \
             SELECT {stamp}, {stamp}, count(*), '{payer}', '{payer}' FROM eras"
        ))?;
        self.run(&format!("INSERT INTO payers (name) VALUES ('{payer}') ON CONFLICT DO NOTHING")).map(drop)
    }

    /// The count of a slot; `None` if it does not exist, or is skipped.
    fn count(&mut self, slot: u64, lock: &str) -> Result<Option<i64>, Failure> {
        Ok(self.run(&format!("SELECT count FROM slots WHERE number = {slot} {lock}"))?.parse().ok())
    }

    fn visit(&mut self, &Visit { stamp, slot, other, approach, pause_ms }: &Visit) -> Result<Value, Failure> {
        self.run("BEGIN; SAVEPOINT first")?;
        let lock = if matches!(approach, Approach::Both | Approach::Released) { "FOR UPDATE" } else { "" };
        let seen = self.count(other, lock)?.unwrap_or(0);
        if approach == Approach::Released {
            self.run("ROLLBACK TO first")?;
        }
        let read = match approach {
            Approach::Write => None,
            Approach::Unlocked => self.count(slot, "")?,
            Approach::Skip => self.count(slot, "FOR UPDATE SKIP LOCKED")?,
            _ => self.count(slot, "FOR UPDATE")?,
        };
        pause(Duration::from_millis(pause_ms));
        let sum = read.map_or("slots.count + 1".to_owned(), |count| (count + 1).to_string());
        let count = self.run(&format!(
            "INSERT INTO slots (number, count) VALUES ({slot}, 1) ON CONFLICT (number) DO UPDATE SET count = {sum} RETURNING count"
        ))?;
        self.run(&format!(
            "INSERT INTO slot_visits (stamp, slot, count, other, seen) VALUES ({stamp}, {slot}, {count}, {other}, {seen})"
        ))?;
        self.run("COMMIT").map(|_| json!({ "visited": true }))
    }

    /// Lets another session read a slot while this one has locked it.
    fn watch(&mut self, visit: &Visit, other: &mut Session) -> Result<Value, Failure> {
        self.run("BEGIN")?;
        let locked = self.count(visit.slot, "FOR SHARE")?;
        pause(Duration::from_millis(visit.pause_ms));
        let later = other.count(visit.slot, "")?;
        self.run("COMMIT").map(|_| json!({ "locked": locked, "later": later }))
    }

    fn deliver(&mut self, &Delivery { stamp, code, truncates, pause_ms }: &Delivery) -> Result<Value, Failure> {
        self.run("BEGIN")?;
        if truncates {
            self.run("TRUNCATE parcels")?;
        }
        let replaced: u64 = self.run(&format!("SELECT stamp FROM parcels WHERE code = {code}"))?.parse().unwrap_or(0);
        self.run(&format!(
            "INSERT INTO parcels (code, stamp) VALUES ({code}, {stamp}) ON CONFLICT (code) DO UPDATE SET stamp = {stamp}"
        ))?;
        self.run(&format!(
            "INSERT INTO deliveries (stamp, code, truncates, replaced) VALUES ({stamp}, {code}, {truncates}, {replaced})"
        ))?;
        pause(Duration::from_millis(pause_ms));
        self.run("COMMIT").map(|_| json!({}))
    }

    /// Commits two turns under a lock. A holder that is evicted loses its session, and so gives no answer.
    fn take_turns(&mut self, lock: u64, mode: &str, between: Duration) -> Result<Value, Failure> {
        let holder = HOLDERS.fetch_add(1, Ordering::Relaxed);
        let turn =
            format!("INSERT INTO turns (lock, holder, is_shared) VALUES ({lock}, '{holder}', {})", !mode.is_empty());
        for _ in 0..LOCK_TRIES_MAX {
            if self.run(&format!("SELECT pg_try_advisory_lock{mode}({lock})"))? == "t" {
                self.run(&turn)?;
                self.run(&format!("BEGIN; {turn}"))?;
                pause(between);
                self.run("COMMIT")?;
                self.run(&format!("SELECT pg_advisory_unlock{mode}({lock})"))?;
                break;
            }
            pause(LOCK_PAUSE);
        }
        Ok(json!({ "evicted": false }))
    }
}
