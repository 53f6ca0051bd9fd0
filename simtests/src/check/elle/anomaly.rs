//! The classes of anomalies, and one described example of each class found.

use std::collections::BTreeMap;
use std::fmt;

/// The order that a cycle needs in addition to data dependencies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ExtraOrder {
    /// None.
    None,
    /// The order of one process's transactions.
    Process,
    /// The order of transactions that do not overlap in time.
    RealTime,
}

/// The shape of a cycle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cycle {
    /// Writes only.
    G0,
    /// Writes, and reads of them.
    G1c,
    /// One read that missed a write.
    GSingle,
    /// Several reads that missed writes, no two in a row.
    GNonadjacent,
    /// Several reads that missed writes.
    G2Item,
}

/// The classes of anomaly in a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    /// Two appends have the same value: the history is malformed.
    DuplicateWrite,
    /// A read of a value that was never appended.
    GarbageRead,
    /// A list with an element twice.
    DuplicateElements,
    /// A read that contradicts what the same transaction read or wrote before.
    Internal,
    /// A read of what a failed transaction appended.
    G1a,
    /// A read of an intermediate state of another transaction.
    G1b,
    /// A failed transaction's append that a committed one built upon.
    DirtyUpdate,
    /// Two reads of a list of which neither is a prefix of the other.
    IncompatibleOrder,
    /// Two transactions that read one version of a list and both appended to it.
    LostUpdate,
    /// A cycle of dependencies.
    Cycle(Cycle, ExtraOrder),
}

impl Class {
    /// The name that Elle gives it.
    pub fn name(self) -> &'static str {
        match self {
            Class::DuplicateWrite => "duplicate-write",
            Class::GarbageRead => "garbage-read",
            Class::DuplicateElements => "duplicate-elements",
            Class::Internal => "internal",
            Class::G1a => "G1a",
            Class::G1b => "G1b",
            Class::DirtyUpdate => "dirty-update",
            Class::IncompatibleOrder => "incompatible-order",
            Class::LostUpdate => "lost-update",
            Class::Cycle(Cycle::G0, extra_order) => extra_order.suffixed(["G0", "G0-process", "G0-realtime"]),
            Class::Cycle(Cycle::G1c, extra_order) => extra_order.suffixed(["G1c", "G1c-process", "G1c-realtime"]),
            Class::Cycle(Cycle::GSingle, extra_order) => {
                extra_order.suffixed(["G-single", "G-single-process", "G-single-realtime"])
            }
            Class::Cycle(Cycle::GNonadjacent, extra_order) => {
                extra_order.suffixed(["G-nonadjacent", "G-nonadjacent-process", "G-nonadjacent-realtime"])
            }
            Class::Cycle(Cycle::G2Item, extra_order) => {
                extra_order.suffixed(["G2-item", "G2-item-process", "G2-item-realtime"])
            }
        }
    }
}

impl ExtraOrder {
    fn suffixed(self, names: [&'static str; 3]) -> &'static str {
        match self {
            ExtraOrder::None => names[0],
            ExtraOrder::Process => names[1],
            ExtraOrder::RealTime => names[2],
        }
    }
}

/// A class of anomalies that a history has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Anomaly {
    /// Its class.
    pub class: Class,
    /// The number of occurrences. Cycles count once per strongly connected component.
    pub count: u64,
    /// The first of them, or the shortest cycle: one sentence for each step.
    pub words: Vec<String>,
    /// The transactions involved; for a cycle, in cycle order.
    pub transactions: Vec<usize>,
}

impl Anomaly {
    /// The steps of a cycle: source, target and reason. Empty if the anomaly is not a cycle.
    pub fn steps(&self) -> impl Iterator<Item = (usize, usize, &str)> {
        let is_cycle = matches!(self.class, Class::Cycle(..));
        let next = self.transactions.iter().cycle().skip(1);
        let steps = self.transactions.iter().zip(next).zip(&self.words).filter(move |_| is_cycle);
        steps.map(|((from, to), words)| (*from, *to, words.as_str()))
    }
}

impl fmt::Display for Anomaly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.class.name(), self.words.join("; "))
    }
}

/// Collects anomalies: the first example of each class, and how many there are.
#[derive(Default)]
pub(super) struct Found {
    by_class: BTreeMap<Class, Anomaly>,
}

impl Found {
    /// Records an anomaly that one sentence describes. The sentence is only built for the first of its class.
    pub(super) fn report(&mut self, class: Class, transactions: &[usize], sentence: impl FnOnce() -> String) {
        self.report_with(class, 1, || (transactions.to_vec(), vec![sentence()]));
    }

    /// Records an anomaly; only the example with the fewest sentences of each class is reported.
    pub(super) fn report_with(
        &mut self,
        class: Class,
        length: usize,
        told: impl FnOnce() -> (Vec<usize>, Vec<String>),
    ) {
        let none = Anomaly { class, count: 0, words: Vec::new(), transactions: Vec::new() };
        let anomaly = self.by_class.entry(class).or_insert(none);
        anomaly.count += 1;
        if anomaly.words.is_empty() || length < anomaly.words.len() {
            (anomaly.transactions, anomaly.words) = told();
        }
    }

    pub(super) fn into_anomalies(self) -> Vec<Anomaly> {
        self.by_class.into_values().collect()
    }
}
