//! The search for a linearization of one tenant's history: Wing and Gong, as in `check/linear`, with the tenant as one object.
//!
//! Tenants are small and states repeat, so visited configurations are memoized.

use super::TenantRead;
use super::model::{ImportResult, Record, Tenant};
use crate::workload::import::{Batch, ImportAction};
use std::collections::BTreeSet;

/// How many of the last linearized operations a failure reports.
const REPORTED_MAX: usize = 4;

/// An action with its result, where that is known.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Transition {
    Import(Batch, Option<ImportResult>),
    /// A mutation, with the number of records that it said it deleted.
    Write(ImportAction, Option<u64>),
    Read(TenantRead),
}

/// An operation with its invocation and response times.
#[derive(Clone, Debug)]
pub(super) struct Operation {
    pub(super) invoked: u64,
    pub(super) returned: Option<u64>,
    pub(super) transition: Transition,
}

impl Transition {
    /// The next state; `None` if the result is impossible in this state.
    fn apply(&self, tenant: &Tenant) -> Option<Tenant> {
        let mut next = tenant.clone();
        let fits = match self {
            Transition::Read(seen) => *seen == TenantRead::of(tenant),
            Transition::Import(batch, result) => {
                let expected = next.import(batch);
                result.as_ref().map_or_else(|| next != *tenant, |result| *result == expected)
            }
            Transition::Write(action, deleted) => match action {
                ImportAction::OpenStation { number, zone } => {
                    next.stations.insert(*number, Record { value: *zone, ..Record::default() }).is_none()
                }
                ImportAction::CloseStation { number } => next.close(*number),
                ImportAction::MoveStation { number, zone } => {
                    next.stations.get_mut(number).map(|station| station.value = *zone).is_some()
                }
                ImportAction::AddRide { number, fare } => {
                    next.rides.insert(*number, Record { value: *fare, ..Record::default() }).is_none()
                }
                ImportAction::DeleteRides { fare } => {
                    next.rides.retain(|_, ride| ride.value != *fare);
                    deleted.is_none_or(|deleted| deleted == (tenant.rides.len() - next.rides.len()) as u64)
                }
                ImportAction::Import(_) | ImportAction::Read => unreachable!("they have their own transitions"),
            },
        };
        fits.then_some(next)
    }
}

/// The state of a search.
pub(super) struct Search<'o> {
    /// Answered operations come first, because they constrain the search most.
    operations: Vec<&'o Operation>,
    ordered: Vec<bool>,
    tried: BTreeSet<(Vec<bool>, Tenant)>,
    order: Vec<usize>,
    /// The longest order, and what the tenant held then.
    best: (Vec<usize>, Tenant),
}

impl<'o> Search<'o> {
    pub(super) fn new(operations: &'o [Operation]) -> Search<'o> {
        let mut operations: Vec<&Operation> = operations.iter().collect();
        operations.sort_by_key(|operation| (operation.returned.unwrap_or(u64::MAX), operation.invoked));
        let ordered = vec![false; operations.len()];
        let (tried, order, best) = (BTreeSet::new(), Vec::new(), (Vec::new(), Tenant::default()));
        Search { operations, ordered, tried, order, best }
    }

    /// Looks for an order.
    ///
    /// # Errors
    /// The class of the violation, and its description.
    pub(super) fn run(mut self, states_max: usize) -> Result<(), (&'static str, String)> {
        if self.explore(&Tenant::default(), states_max) {
            return Ok(());
        }
        if self.tried.len() > states_max {
            return Err(("unknown", format!("after {states_max} states no order was found")));
        }
        Err(("wrong-answer", self.describe()))
    }

    fn explore(&mut self, tenant: &Tenant, states_max: usize) -> bool {
        let left = (0..self.operations.len()).filter(|at| !self.ordered[*at]);
        // Any operation invoked later must follow this one, which has returned by then.
        let Some(soonest) = left.clone().filter_map(|at| self.operations[at].returned).min() else { return true };
        if self.tried.len() > states_max || !self.tried.insert((self.ordered.clone(), tenant.clone())) {
            return false;
        }
        if self.order.len() >= self.best.0.len() {
            self.best = (self.order.clone(), tenant.clone());
        }
        let may_come: Vec<usize> = left.filter(|at| self.operations[*at].invoked < soonest).collect();
        for at in may_come {
            let operation = self.operations[at];
            let Some(next) = operation.transition.apply(tenant) else { continue };
            // Each transmission of an import may have been applied.
            let repeats = operation.returned.is_none() && matches!(operation.transition, Transition::Import(..));
            self.ordered[at] = !repeats;
            self.order.push(at);
            if self.explore(&next, states_max) {
                return true;
            }
            self.order.pop();
            self.ordered[at] = false;
        }
        false
    }

    fn describe(&self) -> String {
        let (order, tenant) = &self.best;
        let ordered: BTreeSet<usize> = order.iter().copied().collect();
        let tell = |at: usize| {
            let Operation { invoked, returned, transition } = self.operations[at];
            let until = returned.map_or_else(|| "on".to_owned(), |returned| format!("to {returned}"));
            format!("{transition:?} (from {invoked} {until})")
        };
        let last: Vec<String> = order.iter().rev().take(REPORTED_MAX).rev().map(|at| tell(*at)).collect();
        let stuck = (0..self.operations.len()).find(|at| !ordered.contains(at)).map(tell).unwrap_or_default();
        let after = if last.is_empty() { "at the beginning".into() } else { format!("after {}", last.join(", ")) };
        let (count, all) = (ordered.len(), self.operations.len());
        format!(
            "no order explains all answers; the best explains {count} of {all}: {after} there is {tenant:?}, and {stuck} does not fit"
        )
    }
}
