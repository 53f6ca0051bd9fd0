//! Folding the records of a connection, for each parent: from the entries of an index that tells all, else from
//! the records themselves.

use super::Reader;
use super::accumulator::AggregateBudget;
use super::groups::{Aggregator, Row};
use super::index_ids::CandidateIds;
use super::level::Level;
use super::reader::BATCH;
use super::stream::OrderedRange;
use crate::Abort;
use crate::plan::access::{Access, AccessPath, Element};
use crate::plan::aggregate::AggregatePlan;
use crate::plan::ranges::spans;
use crate::plan::tree::ConnectionPlan;
use crate::view::ScanSource;
use vivarium_storage::engine::Scan;
use vivarium_storage::key::{self, successor};
use vivarium_storage::runtime::sometimes;
use vivarium_storage::{Document, DocumentId, KeyRange, Value};

/// Entries that are folded between two looks at the clock: about two milliseconds of work.
const ENTRIES: usize = 5_000;
/// Entries of all parents that are read at once.
const ENTRIES_AT_ONCE: usize = 1_000_000;

/// What was folded for one node of the plan.
#[derive(Debug)]
pub(crate) struct AggregateLevel {
    /// One for each parent, as places in `aggregated`.
    pub(crate) of: Vec<usize>,
    pub(crate) aggregated: Vec<Vec<Row>>,
    /// The records that groups are named by, for each selection of them.
    pub(crate) relations: Vec<Level>,
}

impl Reader<'_> {
    /// Folds for the connection at the root.
    pub(super) async fn root_aggregates(&mut self, plan: &ConnectionPlan) -> Result<Vec<AggregateLevel>, Abort> {
        self.aggregates(plan, None).await
    }

    /// Folds for each of `parents`, which may repeat.
    pub(super) async fn child_aggregates(
        &mut self,
        plan: &ConnectionPlan,
        parents: &[DocumentId],
    ) -> Result<Vec<AggregateLevel>, Abort> {
        self.aggregates(plan, Some(parents)).await
    }

    async fn aggregates(
        &mut self,
        plan: &ConnectionPlan,
        parents: Option<&[DocumentId]>,
    ) -> Result<Vec<AggregateLevel>, Abort> {
        if plan.aggregates.is_empty() {
            return Ok(Vec::new());
        }
        let distinct = parents.map(|parents| {
            let mut distinct = parents.to_vec();
            distinct.sort_unstable();
            distinct.dedup();
            distinct
        });
        let bound = self.bound;
        let wide = distinct.as_ref().map_or(1, Vec::len);
        let of_plan = |aggregate: &AggregatePlan| {
            let bound = bound.aggregate(aggregate.slot);
            (0..wide).map(|_| Aggregator::new(bound)).collect::<Vec<_>>()
        };
        let mut aggregates: Vec<Vec<Aggregator<'_>>> = plan.aggregates.iter().map(of_plan).collect();
        let mut room = AggregateBudget::new();
        for (plan, aggregates) in plan.aggregates.iter().zip(&mut aggregates) {
            let (bound, began) = (bound.aggregate(plan.slot), self.began());
            if bound.columns.is_some() {
                self.aggregate_entries(&bound.access_path, distinct.as_deref(), aggregates, &mut room).await?;
                self.came_to(&bound.access_path, 0, began);
            }
        }
        // What no index covers is folded from the same records, in one pass.
        let uncovered = |plan: &&AggregatePlan| bound.aggregate(plan.slot).columns.is_none();
        if let Some(first) = plan.aggregates.iter().find(uncovered) {
            sometimes("records are read to be added up");
            let access_path = &bound.aggregate(first.slot).access_path;
            let began = self.began();
            self.aggregate_records(access_path, distinct.as_deref(), &mut aggregates, &mut room).await?;
            self.came_to(access_path, 0, began);
        }
        let mut levels = Vec::with_capacity(aggregates.len());
        for (plan, aggregates) in plan.aggregates.iter().zip(aggregates) {
            let mut aggregated = Vec::with_capacity(aggregates.len());
            for aggregate in aggregates {
                aggregated.push(aggregate.finish()?);
            }
            let place = |parent: &DocumentId| {
                let distinct = distinct.as_ref().expect("a nested connection has parents");
                distinct.binary_search(parent).expect("every parent is there")
            };
            self.came_to(plan, aggregated.iter().map(Vec::len).sum(), None);
            let of = parents.map_or_else(|| vec![0], |parents| parents.iter().map(place).collect());
            let relations = self.aggregate_relations(plan, &aggregated).await?;
            levels.push(AggregateLevel { of, aggregated, relations });
        }
        Ok(levels)
    }

    /// Folds the entries of an index that tells all.
    async fn aggregate_entries(
        &mut self,
        access_path: &AccessPath,
        parents: Option<&[DocumentId]>,
        aggregates: &mut [Aggregator<'_>],
        room: &mut AggregateBudget,
    ) -> Result<(), Abort> {
        let elements = match &access_path.access {
            Access::Index { elements, .. } => self.resolved(elements).await?,
            _ => Vec::new(),
        };
        sometimes("an index tells what records add up to");
        let Some(parents) = parents else {
            for range in self.aggregate_ranges(access_path, &elements, None) {
                self.aggregate_range(access_path, range, &mut aggregates[0], room).await?;
            }
            return Ok(());
        };
        // Some of each parent at once: mostly that is all there is. Then what is left of the others.
        let mut scans = Vec::with_capacity(parents.len());
        let mut of = Vec::with_capacity(parents.len());
        let at_once = (ENTRIES_AT_ONCE / parents.len().max(1)).clamp(100, ENTRIES);
        for (at, parent) in parents.iter().enumerate() {
            for range in self.aggregate_ranges(access_path, &elements, Some(*parent)) {
                scans.push(Scan { range, reverse: false, limit: at_once });
                of.push(at);
            }
        }
        let found = self.view.entries(access_path.index(), &scans).await?;
        for ((rows, scan), at) in found.iter().zip(&scans).zip(of) {
            self.came_to(access_path, rows.len(), None);
            rows.iter().try_for_each(|entry| aggregates[at].entry(entry.key(), room))?;
            if let Some(last) = rows.last().filter(|_| rows.len() == scan.limit) {
                let rest = KeyRange { start: successor(last.key()), end: scan.range.end.clone() };
                self.aggregate_range(access_path, rest, &mut aggregates[at], room).await?;
            }
        }
        Ok(())
    }

    fn aggregate_ranges(
        &self,
        access_path: &AccessPath,
        elements: &[Element],
        parent: Option<DocumentId>,
    ) -> Vec<KeyRange> {
        match &access_path.access {
            Access::Index { index, .. } => spans(key::index(self.view.database(), *index), elements, parent),
            _ => OrderedRange::of(self.view.database(), access_path, elements, parent)
                .map(|it| it.range)
                .into_iter()
                .collect(),
        }
    }

    async fn aggregate_range(
        &mut self,
        access_path: &AccessPath,
        range: KeyRange,
        aggregate: &mut Aggregator<'_>,
        room: &mut AggregateBudget,
    ) -> Result<(), Abort> {
        let mut scan = self.view.scan(ScanSource::Index(access_path.index()), range, false);
        while !scan.has_ended() {
            self.check_deadline()?;
            let (mut aggregated, mut rows) = (Ok(()), 0);
            let mut visit = |key: &[u8]| {
                rows += 1;
                if aggregated.is_ok() {
                    aggregated = aggregate.entry(key, room);
                }
            };
            scan.visit_keys(&mut self.view, ENTRIES, &mut visit).await?;
            aggregated?;
            self.came_to(access_path, rows, None);
        }
        Ok(())
    }

    /// Folds records, all folds that no index covers at once.
    async fn aggregate_records(
        &mut self,
        access_path: &AccessPath,
        parents: Option<&[DocumentId]>,
        aggregates: &mut [Vec<Aggregator<'_>>],
        room: &mut AggregateBudget,
    ) -> Result<(), Abort> {
        fn add(
            aggregates: &mut [Vec<Aggregator<'_>>],
            at: usize,
            document: Document<'_>,
            room: &mut AggregateBudget,
        ) -> Result<(), Abort> {
            let mut aggregates =
                aggregates.iter_mut().map(|aggregates| &mut aggregates[at]).filter(|aggregate| !aggregate.is_covered());
            aggregates.try_for_each(|aggregate| aggregate.document(document, room))
        }
        if let Some(parents) = parents {
            let elements = match &access_path.access {
                Access::Index { elements, .. } => self.resolved(elements).await?,
                _ => Vec::new(),
            };
            let pairs = self.pairs_under(access_path, &elements, parents).await?;
            for pairs in pairs.chunks(BATCH) {
                self.check_deadline()?;
                let mut ids: Vec<DocumentId> = pairs.iter().map(|(id, _)| *id).collect();
                ids.dedup();
                let found = self.records(access_path.collection, &ids).await?;
                let matched = self.matching(access_path.residual.as_ref(), found).await?;
                for (id, parent) in pairs {
                    if let Ok(at) = matched.binary_search_by(|record| record.id.cmp(id)) {
                        add(aggregates, *parent, matched[at].document(), room)?;
                    }
                }
            }
            return Ok(());
        }
        if let Access::Documents { .. } = access_path.access {
            let mut stream = self.view.full_scan(ScanSource::Collection(access_path.collection));
            loop {
                let rows = stream.next(&mut self.view, BATCH).await?;
                self.came_to(access_path, rows.len(), None);
                if rows.is_empty() {
                    return Ok(());
                }
                let found = rows.records(&mut self.view).await?;
                for record in self.matching(access_path.residual.as_ref(), found).await? {
                    add(aggregates, 0, record.document(), room)?;
                }
            }
        }
        let CandidateIds { ids, followed } = self.all_reached(access_path).await?;
        for ids in ids.chunks(BATCH) {
            self.check_deadline()?;
            let found = self.records(access_path.collection, ids).await?;
            for record in self.matching(access_path.left(followed), found).await? {
                add(aggregates, 0, record.document(), room)?;
            }
        }
        Ok(())
    }

    /// Reads the records that groups are named by, and what lies below them.
    async fn aggregate_relations(
        &mut self,
        plan: &AggregatePlan,
        aggregated: &[Vec<Row>],
    ) -> Result<Vec<Level>, Abort> {
        let bound = self.bound.aggregate(plan.slot);
        let mut levels = Vec::with_capacity(plan.relations.len());
        for relation in &plan.relations {
            let key = bound.keys.iter().position(|key| key.field == relation.field);
            let referred = |row: &Row| match key.map(|key| &row.keys[key]) {
                Some(Value::Uuid(id)) => Some(*id),
                _ => None,
            };
            let mut ids: Vec<DocumentId> = aggregated.iter().flatten().filter_map(referred).collect();
            ids.sort_unstable();
            ids.dedup();
            let found = self.records(relation.record.collection, &ids).await?;
            // A plan of records within a plan of groups: the future's size must not depend on how deep.
            levels.push(Box::pin(self.level(&relation.record, found)).await?);
        }
        Ok(levels)
    }
}
