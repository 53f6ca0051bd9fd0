//! Reads all data of a workload as its clients do: the final state as an outside observer sees it.
//!
//! The answers go to the checkers that need no versions, like those of any other client.

use crate::history::{Call, History};
use crate::workload::rows::filter::OrderKey;
use crate::workload::rows::table::Table;
use crate::workload::rows::{self, Operation, Query, Walk, WalkDirection};
use crate::workload::task::{Part, Task};
use crate::workload::{Action, Workload, access, import, ledger};
use std::collections::BTreeSet;

/// Lists that one transaction reads.
const LISTS_AT_ONCE: usize = 8;
/// Page sizes with and without nested lists, larger than any table of the workloads.
const ALL_WITH_LISTS: u64 = 200;
const ALL: u64 = 1000;

impl Workload {
    /// True when the workload has a black-box checker.
    pub fn has_black_box_checker(self) -> bool {
        !matches!(self, Workload::Mixed | Workload::Schema) && !self.has_notes()
    }

    /// Reads of all data that a history touched; none for a workload without a black-box checker.
    pub fn overview(self, past: &History) -> Vec<Action> {
        let read_tables = |tables: &[Table]| {
            let lists = tables.iter().map(|of| rows::Part::List(all(*of))).collect();
            vec![Action::Rows(Operation::of(lists))]
        };
        let tasks = match self {
            Workload::Mixed | Workload::Schema => return Vec::new(),
            Workload::Live | Workload::Stream | Workload::Past | Workload::Expiry | Workload::Kv => return Vec::new(),
            Workload::Index => return read_tables(&[Table::Purse, Table::Pair]),
            Workload::Pagination => return vec![Action::Rows(Operation::of(vec![rows::Part::Walk(one_page())]))],
            Workload::Unique => return read_tables(&[Table::Person]),
            Workload::Relation => {
                let both_sides =
                    [Table::Author, Table::Shelf, Table::Book, Table::Topic, Table::Chapter, Table::Remark];
                return read_tables(&both_sides);
            }
            Workload::Counter => return read_tables(&[Table::Counter, Table::Tick]),
            Workload::Import => return tenants(past),
            Workload::Access => return grants(past),
            Workload::Ledger => return vec![Action::Ledger(ledger::Task::Read)],
            Workload::Append | Workload::Interactive => transactions(past),
            Workload::Bank => vec![Task::ReadAccounts, Task::ReadAccountsByBalance],
            Workload::Register => registers(past),
            Workload::Set => Vec::new(),
        };
        // Write probes go to the set in all of these workloads.
        tasks.into_iter().chain([Task::ReadMembers]).map(Action::Task).collect()
    }
}

fn all(of: Table) -> Query {
    let has_lists = of.fields().iter().any(|field| field.kind.is_list());
    let first = if has_lists { ALL_WITH_LISTS } else { ALL };
    Query { of, first, counted: true, order: vec![OrderKey::up("name")], filter: None, below: None }
}

fn one_page() -> Walk {
    let (cursor, seen, at) = (None, Vec::new(), None);
    let order = vec![OrderKey::up("name")];
    Walk {
        of: Table::Foliage,
        size: ALL,
        way: WalkDirection::Forward,
        counted: true,
        order,
        filter: None,
        cursor,
        seen,
        at,
    }
}

/// Reads with every grant, and lists the entries.
fn grants(past: &History) -> Vec<Action> {
    let reads = past.grants().map(|grant| access::Task::Use(access::Usage::Read, grant));
    reads.chain([access::Task::List]).map(Action::Access).collect()
}

/// Reads of every tenant that was used.
fn tenants(past: &History) -> Vec<Action> {
    let tenant = |call: &Call| match &call.action {
        Action::Import(task) => Some(task.tenant),
        _ => None,
    };
    let tenants: BTreeSet<u64> = past.calls.iter().filter_map(tenant).collect();
    tenants
        .into_iter()
        .map(|tenant| Action::Import(import::Task { tenant, action: import::ImportAction::Read }))
        .collect()
}

fn tasks(past: &History) -> impl Iterator<Item = &Task> {
    past.calls.iter().filter_map(|call| match &call.action {
        Action::Task(task) => Some(task),
        _ => None,
    })
}

/// Every list that was appended to or read.
fn transactions(past: &History) -> Vec<Task> {
    let parts = tasks(past).flat_map(|task| match task {
        Task::Transact { parts } => &parts[..],
        _ => &[],
    });
    let list = |part: &Part| match part {
        Part::Append { list, .. } | Part::Read { list } => Some(*list),
        Part::Fail => None,
    };
    let lists: Vec<u64> = parts.filter_map(list).collect::<BTreeSet<_>>().into_iter().collect();
    let read = |lists: &[u64]| Task::Transact { parts: lists.iter().map(|list| Part::Read { list: *list }).collect() };
    lists.chunks(LISTS_AT_ONCE).map(read).collect()
}

/// Every register that was opened.
fn registers(past: &History) -> Vec<Task> {
    let name = |task: &Task| match task {
        Task::OpenRegister { name } => Some(name.clone()),
        _ => None,
    };
    let names: BTreeSet<String> = tasks(past).filter_map(name).collect();
    names.into_iter().map(|name| Task::ReadRegister { name }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::Rng;
    use clap::ValueEnum;

    #[test]
    fn what_was_worked_on_is_read_and_nothing_is_written() {
        for workload in Workload::value_variants() {
            let mut past = History::default();
            for step in workload.draw(1, 30, &mut Rng::stream(7, "steps")) {
                let begun = past.moment(0, 0);
                past.begin(1, step.key, step.action, begun);
            }
            let reads = workload.overview(&past);
            assert_eq!(!reads.is_empty(), workload.has_black_box_checker(), "{workload:?}");
            assert!(reads.iter().all(|read| !read.is_mutation()), "{reads:?}");
        }
    }

    #[test]
    fn each_list_is_read_once() {
        let mut past = History::default();
        for list in [3, 1, 3, 2, 20, 21, 22, 23, 24, 25] {
            let parts = vec![Part::Append { list, value: list }, Part::Fail];
            let begun = past.moment(0, 0);
            past.begin(1, None, Action::Task(Task::Transact { parts }), begun);
        }
        let read = Workload::Append.overview(&past);
        assert_eq!(read.len(), 3, "two transactions and the set");
        let Action::Task(Task::Transact { parts }) = &read[0] else { panic!("{read:?}") };
        assert_eq!(parts[..3], [1, 2, 3].map(|list| Part::Read { list }));
    }
}
