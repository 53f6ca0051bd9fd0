//! Which workload a run has: its schema, and how the steps of its clients are drawn.

use super::notes::{self, Revision, Viewer};
use super::rows::filter::OrderKey;
use super::rows::table::Table;
use super::rows::{self, NewRow, Operation, Query};
use super::task::{Part, Task};
use super::{
    Action, Freshness, Sent, Step, access, counter, import, index, ledger, pagination, relation, schema_change, unique,
};
use crate::rng::Rng;
use serde::{Deserialize, Serialize};
use std::sync::LazyLock;

/// Lists in use at the same time: few, for contention.
const LISTS: u64 = 3;
/// Steps of each client after which other lists are used.
const LIST_STEPS: u64 = 12;
/// Accounts of the bank.
const ACCOUNTS: u64 = 4;
/// The initial balance of each account.
pub const BALANCE: i64 = 100;
/// Registers.
const REGISTERS: u64 = 3;
/// Register values: few, so that compare-and-set often succeeds.
const VALUES: u64 = 4;
/// More than the steps of a client: values of different clients differ.
const STEPS_MAX: u64 = 1000;
/// More than the clients of a workload. Those of a run's second workload are numbered from here on, and so forth.
pub(super) const CLIENTS_MAX: u64 = 100;
/// The approximate duration of the first client's set-up.
const SET_UP_MICROS: u64 = 8_000;
/// Above the shelves that steps use.
const PROBE_SHELF: i64 = 1000;
/// Above the values that steps use.
const PROBE_VALUE: u64 = 1_000_000;
/// More than the parts of a transaction.
const PARTS_MAX: u64 = 10;

/// The schema of `past`.
static WITH_HISTORY: LazyLock<String> = LazyLock::new(|| Revision { keeps_notes: true, ..Revision::default() }.apply());

/// What clients do.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Workload {
    /// One of everything, checked by the certificate.
    #[default]
    Mixed,
    /// Transactions of appends to lists and reads of them, checked for cycles too.
    Append,
    /// Transfers between accounts: every read has the same total.
    Bank,
    /// Registers with compare-and-set, checked for linearizability too.
    Register,
    /// A set that grows: what was added stays.
    Set,
    /// Reads through indexes, with filters and orders, concurrent with writes.
    Index,
    /// Pagination.
    Pagination,
    /// Unique constraints.
    Unique,
    /// Records that refer to each other.
    Relation,
    /// Counters under requests that are sent twice.
    Counter,
    /// Concurrent schema changes.
    Schema,
    /// Files that are imported, and imported again.
    Import,
    /// Keys, sessions, roles and rules that are revoked while they are in use.
    Access,
    /// Live queries under different rights, whose subscribers move between nodes.
    Live,
    /// Change streams that are read slowly, cut and resumed.
    Stream,
    /// Time travel, histories of records and restores, while the schema changes.
    Past,
    /// Records and key-value pairs with short TTLs.
    Expiry,
    /// Key-value pairs as registers and counters, in transactions with documents.
    Kv,
    /// The transactions of `append` as blocks of several calls, with pauses, savepoints and schema changes.
    Interactive,
    /// Blocks with advisory locks, deferred references, restarts of a sequence, and schema changes that rewrite records.
    Ledger,
}

/// Workloads over the same collections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Family {
    Items,
    Tasks,
    Rows,
    Things,
    Stations,
    Visits,
    Notes,
    Invoices,
}

impl Workload {
    /// The workloads that share its collections and its model.
    pub(super) fn family(self) -> Family {
        match self {
            Workload::Mixed => Family::Items,
            Workload::Schema => Family::Things,
            Workload::Import => Family::Stations,
            Workload::Access => Family::Visits,
            Workload::Ledger => Family::Invoices,
            _ if self.has_tasks() => Family::Tasks,
            _ if self.has_notes() => Family::Notes,
            _ => Family::Rows,
        }
    }

    /// Whether an action works on its collections.
    pub fn shares_model_with(self, action: &Action) -> bool {
        let family = match action {
            Action::Task(_) => Family::Tasks,
            Action::Rows(_) => Family::Rows,
            Action::Schema(_) => Family::Things,
            Action::Import(_) => Family::Stations,
            Action::Access(_) => Family::Visits,
            Action::Notes(_) => Family::Notes,
            Action::Ledger(_) => Family::Invoices,
            _ => Family::Items,
        };
        family == self.family()
    }

    /// Whether its responses name versions that the certificate can replay.
    pub fn has_versions(self) -> bool {
        !matches!(self, Workload::Import | Workload::Access | Workload::Ledger)
    }

    /// Whether its clients change the schema.
    pub fn changes_schema(self) -> bool {
        use Workload::{Access, Interactive, Ledger, Live, Past, Schema, Stream};
        matches!(self, Schema | Access | Live | Stream | Past | Interactive | Ledger)
    }

    /// Whether it is one of the workloads in [`super::task`].
    pub fn has_tasks(self) -> bool {
        matches!(self, Workload::Append | Workload::Bank | Workload::Register | Workload::Set | Workload::Interactive)
    }

    /// Whether it is one of the workloads in [`notes`].
    pub fn has_notes(self) -> bool {
        matches!(self, Workload::Live | Workload::Stream | Workload::Past | Workload::Expiry | Workload::Kv)
    }

    /// One task of such a workload.
    pub(super) fn note_task(self, stamp: u64, rng: &mut Rng) -> notes::Task {
        match self {
            Workload::Live => notes::draw::live(stamp, rng),
            Workload::Stream => notes::draw::stream(stamp, rng),
            Workload::Past => notes::draw::past(stamp, rng),
            Workload::Expiry => notes::draw::expiry(stamp, rng),
            Workload::Kv => notes::draw::kv(stamp, rng),
            _ => unreachable!("{self:?} has no notes"),
        }
    }

    /// Its name on the command line.
    pub fn word(self) -> String {
        clap::ValueEnum::to_possible_value(&self).map(|value| value.get_name().to_owned()).unwrap_or_default()
    }

    /// The schema that it begins with.
    pub fn schema(self) -> &'static str {
        match self {
            Workload::Mixed => super::SCHEMA,
            Workload::Schema => schema_change::SCHEMA,
            Workload::Import => import::SCHEMA,
            Workload::Access => access::SCHEMA,
            Workload::Ledger => ledger::SCHEMA,
            Workload::Past => &WITH_HISTORY,
            _ if self.has_notes() => notes::SCHEMA,
            Workload::Interactive => concat!(include_str!("tasks.graphql"), include_str!("receipts.graphql")),
            _ if self.has_tasks() => include_str!("tasks.graphql"),
            _ => rows::SCHEMA,
        }
    }

    /// The steps of a client.
    pub fn draw(self, client: u64, count: u64, rng: &mut Rng) -> Vec<Step> {
        if self == Workload::Mixed {
            return super::draw(client, count, rng);
        }
        let nth = client % CLIENTS_MAX;
        let set_up = if nth == 1 { self.set_up() } else { Vec::new() };
        let set_up = set_up.into_iter().map(|action| (0, action));
        let mut all: Vec<(u64, Action)> = set_up.collect();
        for number in 1..=count {
            let action = match self {
                Workload::Append | Workload::Interactive => Action::Task(transact(client, number, rng)),
                Workload::Bank => Action::Task(bank(format!("c{client}-{number}-then"), rng)),
                Workload::Register => Action::Task(register((client, number), rng)),
                Workload::Mixed | Workload::Set => Action::Task(set(client, number, rng)),
                Workload::Index => Action::Rows(index::draw(client, number, rng)),
                Workload::Pagination => Action::Rows(pagination::draw(nth, number, rng)),
                Workload::Unique => Action::Rows(unique::draw(rng)),
                Workload::Relation => Action::Rows(relation::draw(number, rng)),
                Workload::Counter => Action::Rows(counter::draw(client, number, rng)),
                Workload::Schema => Action::Schema(schema_change::draw(nth, number, rng)),
                Workload::Import => Action::Import(import::draw(client, number, rng)),
                Workload::Access => Action::Access(access::draw(rng)),
                Workload::Ledger => Action::Ledger(ledger::draw(client * STEPS_MAX + number, number, rng)),
                Workload::Live | Workload::Stream | Workload::Past | Workload::Expiry | Workload::Kv => {
                    Action::Notes(self.note_task(client * STEPS_MAX + number, rng))
                }
            };
            // The first client creates the initial data.
            let later = if nth > 1 && number == 1 { SET_UP_MICROS } else { 0 };
            all.push((later + rng.spread(1, 6_000), action));
        }
        let step = |(number, (pause_micros, action)): (u64, (u64, Action))| {
            let key = action.is_mutation().then(|| format!("c{client}-{number}"));
            let often = [Sent::Once, Sent::Once, Sent::Once, Sent::Again, Sent::Twice];
            let repeats = key.is_some() && action.declares().is_none();
            let sent = if repeats { *rng.pick(&often) } else { Sent::Once };
            let may_be_stale = self == Workload::Access && key.is_none() && !action.is_subscription()
                || matches!(action, Action::Notes(notes::Task::Read(Viewer::Admin, _)));
            let freshness = if may_be_stale { Freshness::draw(rng) } else { Freshness::Newest };
            Step { pause_micros, at_ms: 0, key, sent, freshness, action }
        };
        let mut steps: Vec<Step> = (1..).zip(all).map(step).collect();
        if matches!(self, Workload::Counter | Workload::Schema) {
            send_again(&mut steps, rng);
        }
        steps
    }

    /// A liveness probe: a mutation that is distinct from all steps.
    pub fn probe(self, number: u64) -> Action {
        match self {
            Workload::Mixed => {
                let shelf = i64::try_from(number).expect("probes are few") + PROBE_SHELF;
                Action::CreateBox { tag: format!("probe{number}"), room: "RED".into(), shelf }
            }
            _ if self.has_tasks() => Action::Task(Task::AddMember { value: number + PROBE_VALUE }),
            Workload::Schema => {
                let said = schema_change::ThingInput { size: Some(0), ..schema_change::ThingInput::default() };
                Action::Schema(schema_change::Task::Create { name: format!("probe{number}"), said })
            }
            Workload::Import => Action::Import(import::Task::probe(number)),
            Workload::Access => Action::Access(access::Task::Probe),
            Workload::Ledger => Action::Ledger(ledger::Task::Bill {
                stamp: number + PROBE_VALUE,
                payer: 0,
                with: ledger::Extra::Nothing,
            }),
            _ if self.has_notes() => Action::Notes(notes::Task::Write(vec![notes::Write::Probe(number)])),
            _ => {
                let rows = vec![NewRow::new(format!("probe{number}"), [])];
                Action::Rows(Operation::of(vec![rows::Part::Create { of: Table::Gate, rows }]))
            }
        }
    }

    /// A liveness probe: a read that is distinct from all steps.
    pub fn read_probe(self) -> Action {
        match self {
            Workload::Mixed => Action::CountItems,
            _ if self.has_tasks() => Action::Task(Task::ReadMembers),
            Workload::Schema => {
                let least = i64::from(i32::MAX);
                let (renamed, several, extra, worth, rate) = (None, None, false, false, false);
                Action::Schema(schema_change::Task::List { least, renamed, extra, worth, rate, several })
            }
            Workload::Import => Action::Import(import::Task::read_probe()),
            Workload::Access => Action::Access(access::Task::List),
            Workload::Ledger => Action::Ledger(ledger::Task::Read),
            Workload::Expiry => Action::Notes(notes::Task::Read(Viewer::Admin, notes::Query::CountLeases)),
            _ if self.has_notes() => Action::Notes(notes::Task::Read(Viewer::Admin, notes::Query::Folders)),
            _ => {
                let order = vec![OrderKey::up("name")];
                let some = Query { of: Table::Gate, first: 1, counted: true, order, filter: None, below: None };
                Action::Rows(Operation::of(vec![rows::Part::List(some)]))
            }
        }
    }

    /// The initial data, which the first client creates.
    fn set_up(self) -> Vec<Action> {
        let accounts = || (0..ACCOUNTS).map(|number| Task::OpenAccount { name: account(number), balance: BALANCE });
        let registers = || (0..REGISTERS).map(|number| Task::OpenRegister { name: format!("r{number}") });
        let tasks = match self {
            Workload::Append | Workload::Interactive => vec![Task::OpenGate],
            Workload::Bank => accounts().collect(),
            Workload::Register => registers().collect(),
            _ => Vec::new(),
        };
        let operations = match self {
            Workload::Index => index::set_up(),
            Workload::Unique => unique::set_up(),
            Workload::Relation => relation::set_up(),
            Workload::Counter => counter::set_up(),
            _ => Vec::new(),
        };
        let subscriptions = match self {
            Workload::Live => notes::draw::live_set_up(),
            Workload::Stream => notes::draw::stream_set_up(),
            Workload::Expiry => notes::draw::expiry_set_up(),
            _ => Vec::new(),
        };
        let tasks = tasks.into_iter().map(Action::Task).chain(subscriptions.into_iter().map(Action::Notes));
        tasks.chain(operations.into_iter().map(Action::Rows)).collect()
    }
}

/// Some mutations are resent much later, and must get their original response.
fn send_again(steps: &mut [Step], rng: &mut Rng) {
    for at in 1..steps.len() {
        let earlier = &steps[rng.below(at as u64) as usize];
        let is_sendable = earlier.key.is_some() && earlier.action.declares().is_none();
        if is_sendable && steps[at].action.declares().is_none() && rng.chance(1, 4) {
            let (key, action) = (earlier.key.clone(), earlier.action.clone());
            steps[at] = Step { key, action, sent: Sent::Once, ..steps[at].clone() };
        }
    }
}

fn transact(client: u64, number: u64, rng: &mut Rng) -> Task {
    let first = number / LIST_STEPS * LISTS;
    let part = |place: u64| {
        let list = first + rng.below(LISTS);
        let value = (client * STEPS_MAX + number) * PARTS_MAX + place;
        if rng.chance(1, 2) { Part::Append { list, value } } else { Part::Read { list } }
    };
    let mut parts: Vec<Part> = (0..1 + number % 4).map(part).collect();
    if rng.chance(1, 10) {
        parts.push(Part::Fail);
    }
    Task::Transact { parts }
}

fn account(number: u64) -> String {
    format!("a{number}")
}

fn bank(key: String, rng: &mut Rng) -> Task {
    match rng.below(8) {
        0 | 1 => Task::ReadAccounts,
        2 => Task::ReadAccountsByBalance,
        _ => {
            let from = rng.below(ACCOUNTS);
            let to = (from + rng.between(1, ACCOUNTS - 1)) % ACCOUNTS;
            Task::ReadPair { from: account(from), to: account(to), amount: rng.between(1, BALANCE as u64) as i64, key }
        }
    }
}

fn register((client, number): (u64, u64), rng: &mut Rng) -> Task {
    let name = format!("r{}", rng.below(REGISTERS));
    let (value, from) = (rng.below(VALUES) as i64, rng.below(VALUES) as i64);
    // A unique value identifies its write.
    let own = (client * STEPS_MAX + number) as i64;
    match rng.below(10) {
        0..=2 => Task::ReadRegister { name },
        3 => Task::WriteRegister { name, value },
        4 => Task::WriteRegister { name, value: own },
        5..=6 => Task::SwapRegister { name, from, to: value },
        _ => Task::ReadToSwap { name, to: own, key: format!("c{client}-{number}-then") },
    }
}

fn set(client: u64, number: u64, rng: &mut Rng) -> Task {
    match rng.below(3) {
        0 => Task::ReadMembers,
        _ => Task::AddMember { value: client * STEPS_MAX + number },
    }
}
