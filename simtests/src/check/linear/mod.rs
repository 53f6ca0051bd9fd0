//! Linearizability of registers with compare-and-set, one register at a time: the search of Wing and Gong, with Lowe's
//! memoization.
//!
//! An operation with an unknown outcome may take effect at any later time, or never.

mod search;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// A register operation with its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Read this value.
    Read(u64),
    /// Wrote this value.
    Write(u64),
    /// Found `from` and wrote `to`.
    Swap {
        /// What was there.
        from: u64,
        /// What is there since.
        to: u64,
    },
    /// A compare-and-set that did not find this value.
    Miss {
        /// What was not there.
        from: u64,
    },
}

/// An operation that took effect, or may have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Operation {
    /// Its client.
    pub process: u64,
    /// When it was invoked.
    pub invoked: u64,
    /// When it was answered; `None` when its outcome is unknown.
    pub returned: Option<u64>,
    /// What was done.
    pub action: Action,
}

/// The result of the search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// There is an order that explains every answer.
    Linearizable,
    /// No linearization exists. Describes the longest prefix found.
    Broken(String),
    /// The search hit its step limit.
    Unknown,
}

/// Looks for an order of the operations on one register in at most `steps_max` steps.
pub fn check(initial: u64, operations: &[Operation], steps_max: u64) -> Verdict {
    // An unobserved operation may never have happened. The rest is usually linearizable without it, and found much sooner.
    let seen = seen(operations);
    if seen.len() < operations.len() && search::Search::new(initial, &seen).run(steps_max) == Verdict::Linearizable {
        return Verdict::Linearizable;
    }
    search::Search::new(initial, operations).run(steps_max)
}

/// All operations except those with an unknown outcome whose value was never observed.
fn seen(operations: &[Operation]) -> Vec<Operation> {
    let mut left = operations.to_vec();
    loop {
        let met: BTreeSet<u64> = left.iter().filter_map(|operation| operation.action.value_read()).collect();
        let before = left.len();
        left.retain(|operation| {
            operation.returned.is_some() || operation.action.value_written().is_some_and(|to| met.contains(&to))
        });
        if left.len() == before {
            return left;
        }
    }
}

/// Checks many registers: the first that is broken, else whether one is unknown.
pub fn check_all(initial: u64, registers: &BTreeMap<String, Vec<Operation>>, steps_max: u64) -> Verdict {
    let mut all = Verdict::Linearizable;
    for (name, operations) in registers {
        match check(initial, operations, steps_max) {
            Verdict::Linearizable => {}
            Verdict::Unknown => all = Verdict::Unknown,
            Verdict::Broken(words) => return Verdict::Broken(format!("register {name}: {words}")),
        }
    }
    all
}

impl Action {
    /// The register's next value; `None` if the result is impossible in this state.
    fn apply(self, state: u64) -> Option<u64> {
        match self {
            Action::Read(value) => (state == value).then_some(state),
            Action::Write(value) => Some(value),
            Action::Swap { from, to } => (state == from).then_some(to),
            Action::Miss { from } => (state != from).then_some(state),
        }
    }

    /// The value that it found.
    fn value_read(self) -> Option<u64> {
        match self {
            Action::Read(value) | Action::Swap { from: value, .. } => Some(value),
            Action::Write(_) | Action::Miss { .. } => None,
        }
    }

    /// The value that it wrote.
    fn value_written(self) -> Option<u64> {
        match self {
            Action::Write(value) | Action::Swap { to: value, .. } => Some(value),
            Action::Read(_) | Action::Miss { .. } => None,
        }
    }

    /// True when it leaves the register as it is.
    fn is_read_only(self) -> bool {
        matches!(self, Action::Read(_) | Action::Miss { .. })
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.action {
            Action::Read(value) => write!(f, "read of {value}"),
            Action::Write(value) => write!(f, "write of {value}"),
            Action::Swap { from, to } => write!(f, "swap of {from} for {to}"),
            Action::Miss { from } => write!(f, "missed swap of {from}"),
        }?;
        write!(f, " by process {} (from {} ", self.process, self.invoked)?;
        match self.returned {
            Some(returned) => write!(f, "to {returned})"),
            None => write!(f, "on)"),
        }
    }
}

#[cfg(test)]
#[path = "linear_test.rs"]
mod tests;
