//! Black-box checkers: each workload's invariants, judged from calls and responses without versions.
//!
//! A mutation is one operation, however often it was sent: from the first time it was sent to the first answer.

use super::elle::{self, Key, MicroOperation, Outcome, Transaction, Value};
use super::linear::{self, Verdict};
use super::{Violation, access, certificate, import, ledger, muted_checkers, rows, temporal};
use crate::history::{Call, End, History};
use crate::workload::Action;
use crate::workload::task::{Part, Task};
use std::collections::BTreeMap;

/// The step limit of the linearizability search for one register.
const LINEAR_STEPS_MAX: u64 = 2_000_000;

/// Checks a history with all checkers: the certificate if versions are known, and the others where they apply.
///
/// # Errors
/// The certificate's finding, or else that of another checker.
pub fn check(history: &History) -> Result<(), Violation> {
    if !history.is_black_box() {
        let replayed = certificate::check(history);
        for found in replayed.map_or_else(|found| vec![found], |replay| temporal::violations(history, &replay)) {
            muted_checkers::unless_muted(Err(found))?;
        }
    }
    check_black_box(history)
}

/// Checks a history with the checkers that do not trust versions.
///
/// # Errors
/// The first finding.
pub fn check_black_box(history: &History) -> Result<(), Violation> {
    for found in black_box_violations(history) {
        muted_checkers::unless_muted(Err(found))?;
    }
    Ok(())
}

/// Adds the black-box checkers' findings to a violation, so that the checkers confirm each other.
pub fn with_black_box_findings(found: Violation, history: &History) -> Violation {
    let others = black_box_violations(history).into_iter().filter(|other| other.checker != found.checker);
    let others: String = others.map(|other| format!(" [also {other}]")).collect();
    Violation { detail: found.detail + &others, ..found }
}

/// The findings of the checkers that do not trust versions.
pub fn black_box_violations(history: &History) -> Vec<Violation> {
    let tasks = tasks(history);
    let all = [check_lists(&tasks), check_registers(history, &tasks), check_accounts(&tasks), check_set(&tasks)];
    let tenants = import::check(history, &operations(history, import_task));
    let of_rows = rows::oracles::black_box_violations(history, &operations(history, over_tables));
    all.into_iter()
        .chain([tenants, access::check(history), ledger::check(history)])
        .filter_map(Result::err)
        .chain(of_rows)
        .collect()
}

/// All tasks of a history.
pub(super) fn tasks(history: &History) -> Vec<Invocation<'_, Task>> {
    operations(history, task)
}

fn task(action: &Action) -> Option<&Task> {
    match action {
        Action::Task(task) => Some(task),
        _ => None,
    }
}

fn over_tables(action: &Action) -> Option<&crate::workload::rows::Operation> {
    match action {
        Action::Rows(operation) => Some(operation),
        _ => None,
    }
}

fn import_task(action: &Action) -> Option<&crate::workload::import::Task> {
    match action {
        Action::Import(task) => Some(task),
        _ => None,
    }
}

/// A logical operation, from its first invocation to its first response.
pub(super) struct Invocation<'h, T> {
    pub(super) what: &'h T,
    pub(super) key: Option<&'h str>,
    client: u64,
    pub(super) invoked: u64,
    pub(super) ended: Completion<'h>,
}

/// How an operation ended.
pub(super) enum Completion<'h> {
    /// Succeeded at this moment, with this response.
    Done(u64, &'h serde_json::Value, Option<u64>),
    /// Definitely not applied.
    Refused,
    /// The outcome is unknown.
    Unknown,
}

/// All operations of one sort in the order in which they were first sent.
pub(super) fn operations<T>(history: &History, sort: fn(&Action) -> Option<&T>) -> Vec<Invocation<'_, T>> {
    let mut operations: Vec<Invocation<'_, T>> = Vec::new();
    let mut by_key: BTreeMap<&str, usize> = BTreeMap::new();
    for call in &history.calls {
        let Some(what) = sort(&call.action) else { continue };
        let ended = ended(call);
        let known = call.key.as_deref().and_then(|key| by_key.get(key));
        let Some(at) = known else {
            if let Some(key) = &call.key {
                by_key.insert(key, operations.len());
            }
            let key = call.key.as_deref();
            operations.push(Invocation { what, key, client: call.client, invoked: call.begun.order, ended });
            continue;
        };
        let operation = &mut operations[*at];
        let replaces = match (&operation.ended, &ended) {
            (Completion::Done(first, ..), Completion::Done(moment, ..)) => moment < first,
            (_, Completion::Done(..)) | (Completion::Refused, Completion::Unknown) => true,
            _ => false,
        };
        if replaces {
            operation.ended = ended;
        }
    }
    operations
}

fn ended(call: &Call) -> Completion<'_> {
    match (&call.end, call.ended) {
        (End::Done { reply, version }, Some(moment)) => Completion::Done(moment.order, &reply.data, *version),
        (End::Refused(_), _) => Completion::Refused,
        _ => Completion::Unknown,
    }
}

/// The transactions over lists.
///
/// # Errors
/// The first answer that cannot be read.
pub(super) fn transactions(operations: &[Invocation<'_, Task>]) -> Result<Vec<Transaction>, Violation> {
    let mut transactions = Vec::new();
    for operation in operations {
        let Task::Transact { parts } = operation.what else { continue };
        let mut transaction = Transaction {
            process: operation.client,
            invoked: operation.invoked,
            returned: operation.invoked,
            outcome: Outcome::Info,
            operations: Vec::new(),
            version: None,
        };
        let mut lists = Vec::new();
        match operation.ended {
            Completion::Done(moment, data, version) => {
                lists =
                    operation.what.lists(data).map_err(|detail| Violation::new("elle", "malformed-answer", detail))?;
                transaction.returned = moment;
                transaction.outcome = Outcome::Ok;
                transaction.version = version;
            }
            Completion::Refused => transaction.outcome = Outcome::Fail,
            Completion::Unknown => {}
        }
        let mut lists = lists.into_iter();
        let part = |part: &Part| match part {
            Part::Fail => None,
            Part::Append { list, value } => Some(MicroOperation::Append(Key(*list), Value(*value))),
            Part::Read { list } => {
                let read = lists.next().unwrap_or_default();
                Some(MicroOperation::Read(Key(*list), read.into_iter().map(Value).collect()))
            }
        };
        transaction.operations = parts.iter().filter_map(part).collect();
        transactions.push(transaction);
    }
    Ok(transactions)
}

fn check_lists(operations: &[Invocation<'_, Task>]) -> Result<(), Violation> {
    let transactions = transactions(operations)?;
    let found = elle::check(&transactions);
    let Some(first) = found.first() else { return Ok(()) };
    let names: Vec<&str> = found.iter().map(|anomaly| anomaly.class.name()).collect();
    let (words, names) = (first.words.join("; "), names.join(", "));
    let detail = format!("{words} (transactions count from T0 as they were first sent; in all: {names})");
    Err(Violation::new("elle", first.class.name(), detail))
}

fn check_registers(history: &History, operations: &[Invocation<'_, Task>]) -> Result<(), Violation> {
    let mut registers: BTreeMap<String, Vec<linear::Operation>> = BTreeMap::new();
    for operation in operations {
        let answer = match operation.ended {
            Completion::Done(moment, data, _) => Some((moment, data)),
            Completion::Unknown => None,
            Completion::Refused => continue,
        };
        let (name, action) = match (operation.what, answer) {
            (Task::OpenRegister { name }, _) => (name, linear::Action::Swap { from: 0, to: held(0) }),
            (Task::WriteRegister { name, value }, _) => (name, linear::Action::Write(held(*value))),
            (Task::SwapRegister { name, from, to }, _) => {
                (name, linear::Action::Swap { from: held(*from), to: held(*to) })
            }
            (Task::ReadRegister { name } | Task::ReadToSwap { name, .. }, Some((_, data))) => {
                (name, linear::Action::Read(data["register"]["value"].as_i64().map_or(0, held)))
            }
            _ => continue,
        };
        let returned = answer.map(|(moment, _)| moment);
        let one = linear::Operation { process: operation.client, invoked: operation.invoked, returned, action };
        registers.entry(name.clone()).or_default().push(one);
    }
    for call in &history.calls {
        if let Some((name, miss)) = missed_swap(call) {
            registers.entry(name).or_default().push(miss);
        }
    }
    match linear::check_all(0, &registers, LINEAR_STEPS_MAX) {
        Verdict::Linearizable => Ok(()),
        Verdict::Broken(words) => Err(Violation::new("linear", "not-linearizable", words)),
        Verdict::Unknown => Err(Violation::new("linear", "unknown", "the search for an order took too long")),
    }
}

/// The checker's encoding of a register: 0 before its creation, else its value plus one.
fn held(value: i64) -> u64 {
    u64::try_from(value + 1).unwrap_or(0)
}

/// A failed compare-and-set. Each transmission is a separate observation.
fn missed_swap(call: &Call) -> Option<(String, linear::Operation)> {
    let (Action::Task(Task::SwapRegister { name, from, .. }), End::Refused(reply)) = (&call.action, &call.end) else {
        return None;
    };
    let unmet = reply.errors.iter().all(|(code, _)| code == "PRECONDITION_FAILED");
    let action = linear::Action::Miss { from: held(*from) };
    let returned = Some(call.ended?.order);
    let miss = linear::Operation { process: call.client, invoked: call.begun.order, returned, action };
    unmet.then(|| (name.clone(), miss))
}

/// Once all accounts are open, every read of all of them has the same total.
fn check_accounts(operations: &[Invocation<'_, Task>]) -> Result<(), Violation> {
    let mut opened: BTreeMap<&str, (i64, u64)> = BTreeMap::new();
    for operation in operations {
        if let Task::OpenAccount { name, balance } = operation.what {
            let moment = match operation.ended {
                Completion::Done(moment, ..) => moment,
                Completion::Refused | Completion::Unknown => u64::MAX,
            };
            opened.insert(name, (*balance, moment));
        }
    }
    let sum: i64 = opened.values().map(|(balance, _)| balance).sum();
    let since = opened.values().map(|(_, moment)| *moment).max().unwrap_or(0);
    for operation in operations {
        let (Task::ReadAccounts | Task::ReadAccountsByBalance, Completion::Done(_, data, _)) =
            (operation.what, &operation.ended)
        else {
            continue;
        };
        let nodes = data["accounts"]["nodes"].as_array().map_or(&[][..], Vec::as_slice);
        let balances: Vec<i64> = nodes.iter().filter_map(|node| node["balance"].as_i64()).collect();
        if let Some(negative) = balances.iter().find(|balance| **balance < 0) {
            return Err(Violation::new("bank", "negative", format!("an account was read with {negative} on it")));
        }
        let complete = operation.invoked > since;
        if complete && (balances.len() != opened.len() || balances.iter().sum::<i64>() != sum) {
            let detail = format!("accounts were read with {balances:?}; the sum of all {} is {sum}", opened.len());
            return Err(Violation::new("bank", "wrong-sum", detail));
        }
    }
    Ok(())
}

/// Every read of the set shows what had been added before it began, and nothing that was not added before it ended.
fn check_set(operations: &[Invocation<'_, Task>]) -> Result<(), Violation> {
    let mut added: BTreeMap<u64, (u64, u64)> = BTreeMap::new();
    for operation in operations {
        let (Task::AddMember { value }, false) = (operation.what, matches!(operation.ended, Completion::Refused))
        else {
            continue;
        };
        let known = match operation.ended {
            Completion::Done(moment, ..) => moment,
            Completion::Refused | Completion::Unknown => u64::MAX,
        };
        added.insert(*value, (operation.invoked, known));
    }
    for operation in operations {
        let (Task::ReadMembers, Completion::Done(moment, data, _)) = (operation.what, &operation.ended) else {
            continue;
        };
        let nodes = data["members"]["nodes"].as_array().map_or(&[][..], Vec::as_slice);
        let mut read: Vec<u64> = nodes.iter().filter_map(|node| node["value"].as_u64()).collect();
        read.sort_unstable();
        if let Some([twice, _]) = read.array_windows().find(|[one, other]| one == other) {
            return Err(Violation::new("set", "twice", format!("{twice} was read twice at once")));
        }
        let lost =
            added.iter().find(|(value, (_, known))| *known < operation.invoked && read.binary_search(value).is_err());
        if let Some((value, _)) = lost {
            return Err(Violation::new("set", "lost", format!("{value} had been added and was not read later")));
        }
        let unheard = read.iter().find(|value| added.get(value).is_none_or(|(begun, _)| begun > moment));
        if let Some(value) = unheard {
            return Err(Violation::new("set", "unheard-of", format!("{value} was read but never added")));
        }
    }
    Ok(())
}

#[cfg(test)]
#[path = "oracles_test.rs"]
mod tests;
