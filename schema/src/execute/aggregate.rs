//! The aggregates of a connection, with the records of their groups and those that group keys refer to.

use super::level::{Level, Resolver};
use crate::TransactionError;
use crate::plan::aggregate::AggregateNode;
use crate::plan::tree::RecordPlan;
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
    /// The nodes of all groups, for each selection of them.
    pub(crate) nodes: Vec<Level>,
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
        let mut nodes = Vec::with_capacity(node.nodes.len());
        for (nth, record) in node.nodes.iter().enumerate() {
            let ids = aggregated.iter().flatten().flat_map(|row| &row.nodes[nth]).copied().collect();
            nodes.push(self.level_of_ids(record, ids).await?);
        }
        Ok(AggregateLevel { of, aggregated, totals, relations, nodes })
    }

    /// Reads each of some records once, and the selections below them.
    async fn level_of_ids(&mut self, plan: &RecordPlan, mut ids: Vec<DocumentId>) -> Result<Level, TransactionError> {
        ids.sort_unstable();
        ids.dedup();
        let found = self.reader.records(plan.collection, &ids).await?;
        // Boxed, because the plan is recursive.
        Box::pin(self.level(plan, found)).await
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
            let ids = aggregated.iter().flatten().filter_map(referred).collect();
            levels.push(self.level_of_ids(&relation.record, ids).await?);
        }
        Ok(levels)
    }
}
