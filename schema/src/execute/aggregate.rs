//! The aggregates of a connection, with the records that their group keys refer to.

use super::level::{Level, Resolver};
use crate::TransactionError;
use crate::plan::aggregate::AggregateNode;
use crate::query::AggregateRow;
use crate::query::read::selection::AggregateRows;
use vivarium_storage::{DocumentId, Value};

/// The rows of one aggregate node.
#[derive(Debug)]
pub(crate) struct AggregateLevel {
    /// For each parent, an index into `aggregated`.
    pub(crate) of: Vec<usize>,
    pub(crate) aggregated: Vec<Vec<AggregateRow>>,
    /// For each of `aggregated`, its number of rows on all pages.
    pub(crate) totals: Vec<usize>,
    /// The records that group keys refer to, for each selection of them.
    pub(crate) relations: Vec<Level>,
}

impl Resolver<'_> {
    pub(super) async fn aggregate_level(
        &mut self,
        node: &AggregateNode,
        rows: AggregateRows,
    ) -> Result<AggregateLevel, TransactionError> {
        let AggregateRows { of, aggregated, totals } = rows;
        self.reader.record_step(node, aggregated.iter().map(Vec::len).sum(), None);
        let relations = self.aggregate_relations(node, &aggregated).await?;
        Ok(AggregateLevel { of, aggregated, totals, relations })
    }

    /// Reads the records that group keys refer to, and the selections below them.
    async fn aggregate_relations(
        &mut self,
        plan: &AggregateNode,
        aggregated: &[Vec<AggregateRow>],
    ) -> Result<Vec<Level>, TransactionError> {
        let bound = self.bound.aggregate(plan.slot);
        let mut levels = Vec::with_capacity(plan.relations.len());
        for relation in &plan.relations {
            let key = bound.keys.iter().position(|key| key.field == relation.field);
            let referred = |row: &AggregateRow| match key.map(|key| &row.keys[key]) {
                Some(Value::Uuid(id)) => Some(*id),
                _ => None,
            };
            let mut ids: Vec<DocumentId> = aggregated.iter().flatten().filter_map(referred).collect();
            ids.sort_unstable();
            ids.dedup();
            let found = self.reader.records(relation.record.collection, &ids).await?;
            // Boxed, because the plan is recursive.
            levels.push(Box::pin(self.level(&relation.record, found)).await?);
        }
        Ok(levels)
    }
}
