//! The planned select of a nested connection that is the same in each execution.
//!
//! Invariant: it depends on no variable and no rule. It ends with its plan, and so with its schema. Reads of the past
//! bind the same plan without the younger indexes, so it serves only the indexes that it was planned for.

use super::template::Template;
use super::tree::ListSlot;
use crate::query::{Planner, SelectPlan};
use std::sync::{Arc, Mutex, PoisonError};
use vivarium_storage::IndexId;
use vivarium_storage::runtime::mutant;

/// A select is planned again when its collection has grown or shrunk by this part.
const DRIFT_MAX: f64 = 0.1;

/// The select that was planned last.
#[derive(Debug, Default)]
pub(crate) struct CachedSelect(Mutex<Option<Planned>>);

/// A select, with the size and the ready indexes of its collection.
#[derive(Debug)]
struct Planned {
    select: Arc<SelectPlan>,
    records: f64,
    indexes: Vec<IndexId>,
}

impl ListSlot {
    /// The cached select, or else the result of `plan`.
    pub(super) fn cached_or<E>(
        &self,
        planner: &Planner<'_>,
        plan: impl FnOnce() -> Result<SelectPlan, E>,
    ) -> Result<Arc<SelectPlan>, E> {
        if !self.is_constant() || planner.hides(self.collection) {
            return plan().map(Arc::new);
        }
        let records = planner.statistics.estimated_records(planner.database, self.collection);
        let collection = planner.catalog.collection(self.collection).expect("a plan is used with its own catalog");
        let indexes = collection.indexes.iter().filter(|index| index.ready).map(|index| index.id);
        // Planning charges the meter, so the lock is not held meanwhile.
        let cached = || self.cached.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(then) = &*cached()
            && (records - then.records).abs() <= DRIFT_MAX * then.records
            && indexes.clone().eq(then.indexes.iter().copied())
        {
            return Ok(Arc::clone(&then.select));
        }
        let select = Arc::new(plan()?);
        *cached() = Some(Planned { select: Arc::clone(&select), records, indexes: indexes.collect() });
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
