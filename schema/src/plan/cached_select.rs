//! The planned select of a nested connection that is the same in each execution.
//!
//! Invariant: it depends on no variable and no rule. It ends with its plan, and so with its schema. Reads of the past
//! bind the same plan without the younger indexes, so it serves only the indexes that it was planned for.

use super::template::Template;
use super::tree::{ListSlot, Plan, Slot};
use crate::query::{Planner, SelectPlan};
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use vivarium_storage::memory::{MemoryBudget, Reservation};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{IndexId, meter};

/// A select is planned again when its collection has grown or shrunk by this part.
const DRIFT_MAX: f64 = 0.1;

/// The select that was planned last. It stays empty in a plan that is not cached.
#[derive(Default)]
pub(crate) struct CachedSelect {
    planned: Mutex<Option<Planned>>,
    /// That of the cached document.
    budget: Option<MemoryBudget>,
}

/// A select, with the size and the ready indexes of its collection.
struct Planned {
    select: Arc<SelectPlan>,
    records: f64,
    indexes: Vec<IndexId>,
    _reservation: Reservation,
}

impl fmt::Debug for CachedSelect {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("CachedSelect").finish_non_exhaustive()
    }
}

impl Plan {
    /// Lets its lists cache their selects, as far as `budget` has room.
    pub(super) fn cache_selects(&mut self, budget: &MemoryBudget) {
        for slot in &mut self.slots {
            let lists = match slot {
                Slot::List(list) => std::slice::from_mut(&mut **list),
                Slot::AbstractType(lists) => lists.as_mut_slice(),
                _ => continue,
            };
            for list in lists {
                list.cached.budget = Some(budget.clone());
            }
        }
    }
}

impl ListSlot {
    /// The cached select, or else the result of `plan`.
    pub(super) fn cached_or<E>(
        &self,
        planner: &Planner<'_>,
        plan: impl FnOnce() -> Result<SelectPlan, E>,
    ) -> Result<Arc<SelectPlan>, E> {
        let is_cacheable = self.is_constant() && !planner.hides(self.collection);
        let Some(budget) = self.cached.budget.as_ref().filter(|_| is_cacheable) else { return plan().map(Arc::new) };
        let records = planner.statistics.estimated_records(planner.database, self.collection);
        let collection = planner.catalog.collection(self.collection).expect("a plan is used with its own catalog");
        let indexes = collection.indexes.iter().filter(|index| index.ready).map(|index| index.id);
        // Planning charges the meter, so the lock is not held meanwhile.
        let cached = || self.cached.planned.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(then) = &*cached()
            && (records - then.records).abs() <= DRIFT_MAX * then.records
            && indexes.clone().eq(then.indexes.iter().copied())
        {
            return Ok(Arc::clone(&then.select));
        }

        let (select, bytes) = meter::weigh(|| plan().map(Arc::new));
        let select = select?;
        let mut reservation = budget.reserve();
        if reservation.resize(bytes).is_ok() {
            let indexes = indexes.collect();
            *cached() = Some(Planned { select: Arc::clone(&select), records, indexes, _reservation: reservation });
        }
        Ok(select)
    }

    /// Without a filter, a relation's own index serves it: planning probes nothing, and warns of nothing.
    fn is_constant(&self) -> bool {
        let arguments = [&self.order, &self.first, &self.last, &self.after, &self.before, &self.offset];
        let is_literal = |argument: &Template| argument.constant().is_some() || mutant("cached-select-keeps-variables");
        self.via.is_some()
            && self.filter.is_none()
            && self.declared.is_none()
            && self.search.is_none()
            && self.aggregates.is_empty()
            && arguments.into_iter().flatten().all(is_literal)
    }
}
