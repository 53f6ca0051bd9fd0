//! Counters on which each increment must count exactly once, despite retries, lost responses and concurrency. They are
//! updated by read-modify-write, by atomic increments, and by inserts that differ only in their idempotency key.

use super::rows::filter::{Datum, OrderKey};
use super::rows::table::Table;
use super::rows::{Change, FollowUp, NewRow, Operation, Part, Query};
use crate::rng::Rng;

/// The number of counters: few, for contention.
const COUNTERS: u64 = 2;

/// The initial data, which the first client creates.
pub(super) fn set_up() -> Vec<Operation> {
    let counter = |number| NewRow::new(counter(number), [("value", Datum::Int(0))]);
    vec![Operation::of(vec![
        Part::Create { of: Table::Gate, rows: vec![NewRow::new(super::rows::GATE, [])] },
        Part::Create { of: Table::Counter, rows: (0..COUNTERS).map(counter).collect() },
    ])]
}

/// One step.
pub(super) fn draw(client: u64, number: u64, rng: &mut Rng) -> Operation {
    let name = counter(rng.below(COUNTERS));
    let get = Part::Get { of: Table::Counter, by: "name".into(), value: Datum::Text(name.clone()) };
    match rng.below(10) {
        0 | 1 => Operation::of(vec![Part::Change(Change::of(Table::Counter, name).adding("value", 1))]),
        2..=4 => {
            let then = FollowUp::Increment { key: format!("c{client}-{number}-then"), by_version: rng.chance(1, 2) };
            Operation { parts: vec![get], then: Some(then) }
        }
        5..=7 => {
            let tick = NewRow::new(format!("tick{client}-{number}"), [("counter", Datum::Text(name))]);
            Operation::of(vec![Part::Create { of: Table::Tick, rows: vec![tick] }])
        }
        // An empty update: no version may change.
        8 => Operation::of(vec![Part::Change(Change::of(Table::Counter, name)), get]),
        _ => {
            let order = vec![OrderKey::up("name")];
            let all = |of| Query { of, first: 200, counted: true, order: order.clone(), filter: None, below: None };
            Operation::of(vec![Part::List(all(Table::Counter)), Part::List(all(Table::Tick))])
        }
    }
}

fn counter(number: u64) -> String {
    format!("counter{number}")
}
