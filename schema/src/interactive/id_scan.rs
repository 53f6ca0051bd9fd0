//! Reads the records between two ids, for a caller that goes back and forth among the ids of a collection.
//!
//! Invariant: a read passes only about as many records as it was asked for, unless an index or a rule selects them.

use super::filtered::Condition;
use super::{Interactive, Query};
use crate::filter::{Criterion, Filter};
use crate::query::planner::access_path::Access;
use crate::query::{Cursor, Outputs, Reader, SelectPlan, Window};
use crate::view::Record;
use crate::{Code, TransactionError};
use std::ops::RangeInclusive;
use std::sync::Arc;
use vivarium_storage::key::Direction;
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{DocumentId, Version};

/// A plan whose records come in the order of their ids. It belongs to the transaction that made it.
pub struct IdScan {
    plan: SelectPlan,
    /// The criteria, if no index serves them. In the plan they would make a read go on until it has enough matches.
    filter: Option<Filter>,
    condition: Option<Arc<Condition>>,
}

/// The records at one end of a range of ids.
pub struct IdBatch {
    /// Those that satisfy the criteria.
    pub records: Vec<Record>,
    /// How many it has passed, with those that do not.
    pub passed: usize,
    /// The bytes of the largest.
    pub record_bytes_max: usize,
    /// The last id that it has passed; `None` if the range has no further record.
    pub last: Option<DocumentId>,
}

impl Interactive {
    /// Plans reads by ids, for a query without an order. `None` where [`Interactive::scan_leading`] gives that, or if
    /// the best path for the criteria cannot seek to an id.
    pub fn scan_ids(&self, query: &Query) -> Option<IdScan> {
        let plan = self.plan_by_ids(query)?;
        let condition = self.condition(query.collection, &query.criteria);
        if query.criteria.is_empty() || !matches!(plan.access_path.access, Access::Documents { .. }) {
            self.database.note_use(&plan.indexes());
            return Some(IdScan { plan, filter: None, condition });
        }
        let collection = self.catalog().collection(query.collection)?;
        let filter = Criterion::All(query.criteria.clone()).compile(self.catalog(), collection).ok()?;
        let plan = self.plan_by_ids(&Query { criteria: Vec::new(), ..query.clone() })?;
        Some(IdScan { plan, filter: Some(filter), condition })
    }

    /// Passes at most `count` records of a range, from its low end if `direction` ascends.
    ///
    /// # Errors
    /// Those of [`Reader::read`].
    pub fn read_ids<'f>(
        &'f mut self,
        scan: &'f mut IdScan,
        ids: RangeInclusive<DocumentId>,
        direction: Direction,
        count: usize,
    ) -> BoxFuture<'f, Result<IdBatch, TransactionError>> {
        Box::pin(async move {
            let IdScan { plan, filter, condition } = scan;
            let after = u128::from_be_bytes(ids.start().0).checked_sub(1).map(cursor_at);
            let before = u128::from_be_bytes(ids.end().0).checked_add(1).map(cursor_at);
            plan.window = Window { backward: direction == Direction::Descending, count, offset: 0, after, before };
            let read = self.begin_filtered(condition.as_ref());
            let records = self.read_window(plan).await;
            self.end_filtered(read);
            let mut records = records?;
            let passed = records.len();
            let last = if plan.window.backward { records.first() } else { records.last() };
            let last = if passed < plan.window.count { None } else { last.map(|record| record.id) };
            let record_bytes_max = records.iter().map(|record| record.bytes().len()).max().unwrap_or(0);
            if let Some(filter) = filter {
                let mut matches = self.view().matches(filter, &records).await?.into_iter();
                records.retain(|_| matches.next() == Some(true));
            }
            Ok(IdBatch { records, passed, record_bytes_max, last })
        })
    }

    fn plan_by_ids(&self, query: &Query) -> Option<SelectPlan> {
        let plan = self.scan_leading(query)?.into_plan()?;
        let access = &plan.access_path.access;
        let seeks = matches!(access, Access::Documents { .. } | Access::Index { .. }) && !access.is_point_lookup();
        (seeks && plan.access_path.needs_no_sort() && plan.alternatives.is_empty()).then_some(plan)
    }

    /// Shortens the window until its records fit into memory.
    async fn read_window(&mut self, plan: &mut SelectPlan) -> Result<Vec<Record>, TransactionError> {
        let deadline = self.deadline;
        let memory_bytes_max = self.database.limits().memory_bytes_max;
        loop {
            let mut reader = Reader::new(self.view(), deadline, memory_bytes_max);
            reader.check_deadline()?;
            match reader.root_page(plan, Outputs { records: true, ..Outputs::default() }).await {
                Err(TransactionError::Failed(failure))
                    if failure.code == Code::QueryTooComplex && plan.window.count > 1 =>
                {
                    plan.window.count /= 2;
                }
                pages => return Ok(pages?.records),
            }
        }
    }
}

fn cursor_at(id: u128) -> Cursor {
    Cursor { version: Version(0), signature: None, position: id.to_be_bytes().to_vec(), carried: Vec::new() }
}
