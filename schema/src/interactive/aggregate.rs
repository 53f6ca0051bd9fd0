//! The aggregates of an interactive transaction: a quicker way to what its caller could compute from a scan.

use super::Interactive;
use crate::database::request::prepared_operation::binder;
use crate::filter::Criterion;
use crate::plan::variables::Variables;
use crate::query::{Aggregate, AggregateRow, Outputs, Reader, RequiredStatistics, Select, SelectPlan, Window};
use crate::view::Statistics;
use crate::{ApiError, Code, TransactionError};
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{CollectionId, FieldId};

/// The groups to compute.
#[derive(Debug)]
pub struct GroupedQuery {
    /// The collection of their records.
    pub collection: CollectionId,
    /// The conditions that all records must satisfy.
    pub criteria: Vec<Criterion>,
    /// Distinct fields. Without any there is exactly one group, which may be empty.
    pub keys: Vec<FieldId>,
    /// Distinct fields, in the order of [`AggregateRow::aggregations`].
    pub statistics: Vec<(FieldId, RequiredStatistics)>,
    /// The most groups that are of use.
    pub groups_max: usize,
}

/// The result of a [`GroupedQuery`].
#[derive(Debug)]
pub enum Grouped {
    /// In the order of their first records.
    Groups(Vec<AggregateRow>),
    /// There are more groups than were asked for, or they need too much memory.
    TooMany,
    /// The caller has to scan.
    Unsupported,
}

impl Interactive {
    /// Groups the records that [`Interactive::scan`] would return.
    ///
    /// # Errors
    /// Those of [`Interactive::scan`], and transaction errors.
    pub fn group<'f>(&'f mut self, query: &'f GroupedQuery) -> BoxFuture<'f, Result<Grouped, TransactionError>> {
        Box::pin(async move {
            let Some(plan) = self.plan_groups(query)? else { return Ok(Grouped::Unsupported) };
            self.database.note_use(&plan.indexes());
            let (deadline, memory_bytes_max) = (self.deadline, self.database.limits().memory_bytes_max);
            let condition = self.condition(query.collection, &query.criteria).filter(|_| !self.masks_references(query));
            let read = self.begin_filtered(condition.as_ref());
            let selection = Reader::new(self.view(), deadline, memory_bytes_max).read(&plan).await;
            self.end_filtered(read);
            match selection {
                Ok(mut selection) => Ok(Grouped::Groups(selection.aggregates.remove(0).aggregated.remove(0))),
                Err(TransactionError::Failed(error)) if error.code == Code::QueryTooComplex => Ok(Grouped::TooMany),
                Err(error) => Err(error),
            }
        })
    }

    /// Whether the groups also depend on records of other collections, because references to hidden ones count as null.
    fn masks_references(&self, query: &GroupedQuery) -> bool {
        let Some(collection) = self.whole_catalog().collection(query.collection) else { return true };
        let fields = query.keys.iter().chain(query.statistics.iter().map(|(field, _)| field));
        let mut relations = fields.filter_map(|id| collection.field(*id)?.relation());
        relations.any(|(target, _)| !self.shows_all(target))
    }

    fn plan_groups(&self, query: &GroupedQuery) -> Result<Option<SelectPlan>, ApiError> {
        let collection = self.offering(query.collection, "list", |collection| collection.operations.list)?;
        let aggregate = || {
            let keys = query.keys.iter().map(|id| collection.field(*id)).collect::<Option<Vec<_>>>()?;
            let mut aggregate = match keys[..] {
                [] => Aggregate::default(),
                _ => Aggregate::grouped_by(&keys, query.groups_max)?.unpaged(),
            };
            for (id, wants) in &query.statistics {
                aggregate.add(collection.field(*id)?, *wants)?;
            }
            Some(aggregate)
        };
        // While a constraint is deferred, indexes may not have one entry for each record.
        let Some(aggregate) = aggregate().filter(|_| self.transaction.is_read_only()) else { return Ok(None) };
        if self.database.limits().refuse_scans {
            let criteria = query.criteria.clone();
            self.scan(&super::Query { collection: collection.id, criteria, order: Vec::new(), limit: None })?;
        }
        let (variables, statistics) = (Variables::default(), Statistics::of(self.database.node()));
        let mut binder = binder(&self.database, &self.caller, &variables, &statistics);
        binder.planner.lists_are_keys = true;
        let mut select = Select::new(collection, Window::first(0));
        (select.outputs, select.aggregates) = (Outputs::default(), vec![aggregate]);
        if !query.criteria.is_empty() {
            select.predicate = Some(Criterion::All(query.criteria.clone()).compile(binder.catalog, collection)?);
        }
        Ok(Some(binder.planner.plan(select)))
    }
}
