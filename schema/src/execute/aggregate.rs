//! The aggregates of a connection, with the records of their groups and those that group keys refer to.

use super::level::{Level, Resolver, place_of};
use super::weights::Weights;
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
        parents: &Weights,
    ) -> Result<AggregateLevel, TransactionError> {
        let AggregateRows { of, aggregated, totals } = rows;
        self.bound.check_whole(node.slot, aggregated.iter().map(Vec::len))?;
        for (nth, slot) in node.nodes_slots.iter().enumerate() {
            self.bound.check_whole(*slot, aggregated.iter().flatten().map(|row| row.nodes[nth].len()))?;
        }
        self.reader.record_step(node, aggregated.iter().map(Vec::len).sum(), None);
        let weights = parents.below(aggregated.len(), of.iter().copied().enumerate());
        let relations = self.aggregate_relations(node, &aggregated, &weights).await?;
        let mut nodes = Vec::with_capacity(node.nodes.len());
        for (nth, record) in node.nodes.iter().enumerate() {
            let of_parent = |rows: &Vec<AggregateRow>| rows.iter().flat_map(|row| &row.nodes[nth]).copied().collect();
            let ids: Vec<Vec<DocumentId>> = aggregated.iter().map(of_parent).collect();
            nodes.push(self.level_of_ids(record, &ids, &weights).await?);
        }
        Ok(AggregateLevel { of, aggregated, totals, relations, nodes })
    }

    /// Reads the records of all parents, each of them once, and the selections below them.
    async fn level_of_ids(
        &mut self,
        plan: &RecordPlan,
        of_parents: &[Vec<DocumentId>],
        parents: &Weights,
    ) -> Result<Level, TransactionError> {
        let mut ids = of_parents.concat();
        ids.sort_unstable();
        ids.dedup();
        let found = self.reader.records(plan.collection, &ids).await?;
        let pairs = of_parents.iter().enumerate().flat_map(|(parent, ids)| ids.iter().map(move |id| (parent, *id)));
        let weights =
            parents.below(found.len(), pairs.filter_map(|(parent, id)| Some((parent, place_of(&found, id)?))));
        // Boxed, because the plan is recursive.
        Box::pin(self.level(plan, found, &weights)).await
    }

    /// Reads the records that group keys refer to, and the selections below them.
    async fn aggregate_relations(
        &mut self,
        plan: &AggregateNode,
        aggregated: &[Vec<AggregateRow>],
        parents: &Weights,
    ) -> Result<Vec<Level>, TransactionError> {
        let bound = self.bound.aggregate(plan.slot);
        let mut levels = Vec::with_capacity(plan.relations.len());
        for relation in &plan.relations {
            let key = bound.keys.iter().position(|key| key.field == relation.field);
            let referred = |row: &AggregateRow| match key.map(|key| &row.keys[key]) {
                Some(Value::Uuid(id)) => Some(*id),
                _ => None,
            };
            let ids: Vec<Vec<DocumentId>> =
                aggregated.iter().map(|rows| rows.iter().filter_map(referred).collect()).collect();
            levels.push(self.level_of_ids(&relation.record, &ids, parents).await?);
        }
        Ok(levels)
    }
}
