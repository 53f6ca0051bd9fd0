//! Feeds a select's aggregators: from a covering index, from columns, or else from the records.

use super::accumulator::{AggregateBudget, Owed};
use super::fetch::Fetch;
use super::groups::Aggregator;
use super::ordered_range::OrderedRange;
use super::selection::AggregateRows;
use super::wide::Rows;
use super::{BATCH, Reader};
use crate::TransactionError;
use crate::filter::{Derivation, Route};
use crate::query::aggregate::KeySource;
use crate::query::planner::SelectPlan;
use crate::query::planner::access_path::{Access, AccessPath, Element};
use crate::query::planner::aggregate::{AggregatePlan, fields_to_read};
use crate::query::planner::alternatives::Alternative;
use crate::query::planner::column_path::ColumnPath;
use crate::query::planner::key_ranges::key_ranges;
use crate::view::{ColumnBatch, Record, ScanSource, Tried};
use vivarium_storage::engine::Scan;
use vivarium_storage::runtime::sometimes;
use vivarium_storage::{DocumentId, FieldId, KeyRange, key};

/// Entries that are aggregated between deadline checks: about two milliseconds of work.
const ENTRIES: usize = 5_000;
/// Maximum entries per read, over all parents.
const ENTRIES_AT_ONCE: usize = 1_000_000;
/// The steps that records in several groups may take before they are charged: those of about a thousand groups.
const OWED_STEPS_MAX: usize = 100_000;

/// The records of a pass, and what the aggregators read of them.
#[derive(Clone, Copy)]
struct Pass<'p> {
    access_path: &'p AccessPath,
    alternatives: &'p [Alternative],
    column_path: Option<&'p ColumnPath>,
    fields: &'p [FieldId],
    /// Those of the fields that are derived.
    derivations: &'p [Derivation],
    /// The relations that are keys of groups, and that the records do not hold.
    relations: &'p [(FieldId, Route)],
}

impl Reader<'_> {
    /// Computes aggregates over the same records: once, or for each of `parents`, which may repeat. A search
    /// gives its `hits`, for each distinct parent in ascending order.
    pub(super) async fn aggregates(
        &mut self,
        select: &SelectPlan,
        parents: Option<&[DocumentId]>,
        hits: Option<&[Vec<DocumentId>]>,
    ) -> Result<Vec<AggregateRows>, TransactionError> {
        let plans = select.aggregates.as_slice();
        if plans.is_empty() {
            return Ok(Vec::new());
        }
        let distinct = parents.map(|parents| {
            let mut distinct = parents.to_vec();
            distinct.sort_unstable();
            distinct.dedup();
            distinct
        });
        let width = distinct.as_ref().map_or(1, Vec::len);
        let mut aggregators: Vec<Vec<Aggregator<'_>>> =
            plans.iter().map(|plan| (0..width).map(|_| Aggregator::new(plan)).collect()).collect();
        let unpaged = plans.iter().filter_map(|plan| plan.groups.as_ref()).find(|groups| !groups.is_paged);
        let mut budget = AggregateBudget::new(unpaged.map(|groups| groups.first), self.memory.clone());
        for (plan, aggregators) in plans.iter().zip(&mut aggregators) {
            if plan.columns.is_some() {
                let began = self.start_step();
                if parents.is_some() || !Box::pin(self.bypass_index(&mut aggregators[0], &mut budget)).await? {
                    self.aggregate_entries(&plan.access_path, distinct.as_deref(), aggregators, &mut budget).await?;
                }
                self.record_step(&plan.access_path, 0, began);
            }
            for end in &plan.ends {
                Box::pin(self.aggregate_end(end, distinct.as_deref(), aggregators, &mut budget)).await?;
            }
        }
        // All other aggregates share one pass over the records.
        if let Some(first) = plans.iter().find(|plan| !plan.is_from_indexes()) {
            sometimes("records are read to be added up");
            let began = self.start_step();
            let fields: Vec<FieldId> =
                plans.iter().flat_map(|plan| fields_to_read(&plan.keys, &plan.aggregations)).collect();
            let derivations = self.view.derivations(first.access_path.collection, &fields)?;
            let relations = self.key_relations(plans)?;
            let pass = Pass {
                access_path: &first.access_path,
                alternatives: &first.alternatives,
                column_path: select.column_path.as_deref(),
                fields: &fields,
                derivations: &derivations,
                relations: &relations,
            };
            match hits {
                Some(hits) => Box::pin(self.aggregate_hits(pass, hits, &mut aggregators, &mut budget)).await?,
                None => self.aggregate_records(pass, distinct.as_deref(), &mut aggregators, &mut budget).await?,
            }
            self.record_step(&first.access_path, 0, began);
        }
        let of: Vec<usize> = match parents.zip(distinct) {
            Some((parents, distinct)) => {
                parents.iter().map(|parent| distinct.binary_search(parent).expect("every parent is there")).collect()
            }
            None => vec![0],
        };
        let finish = |aggregators: Vec<Aggregator<'_>>| {
            let (aggregated, totals) =
                aggregators.into_iter().map(Aggregator::finish).collect::<Result<_, TransactionError>>()?;
            Ok(AggregateRows { of: of.clone(), aggregated, totals })
        };
        self.view.compute(|| aggregators.into_iter().map(finish).collect())?
    }

    /// Compiles the relations that the keys of groups follow.
    fn key_relations(&mut self, plans: &[AggregatePlan]) -> Result<Vec<(FieldId, Route)>, TransactionError> {
        let catalog = self.view.catalog();
        let mut relations: Vec<(FieldId, Route)> = Vec::new();
        for plan in plans {
            for key in plan.keys.iter().filter(|key| key.source == KeySource::Relatives) {
                let collection = self.view.collection(plan.access_path.collection);
                let field = collection.any_field(key.field).expect("a plan is used with its own catalog");
                if relations.iter().all(|(known, _)| *known != key.field) {
                    relations.push((key.field, self.view.compute(|| Route::of_field(catalog, collection, field))??));
                }
            }
        }
        Ok(relations)
    }

    /// Charges what the records that were fed since the last call owe, and ranks them among the nodes of their groups.
    async fn settle(
        &mut self,
        aggregates: &mut [Vec<Aggregator<'_>>],
        budget: &mut AggregateBudget,
    ) -> Result<(), TransactionError> {
        let Owed { steps, bytes } = std::mem::take(&mut budget.owed);
        if steps > 0 {
            self.view.hold_bytes(&mut budget.held_bytes, bytes).await?;
            self.view.charge(steps).await?;
        }
        self.rank_nodes(aggregates).await
    }

    /// Feeds the one record of a select to the aggregator of each parent.
    async fn aggregate_end(
        &mut self,
        end: &SelectPlan,
        parents: Option<&[DocumentId]>,
        aggregators: &mut [Aggregator<'_>],
        budget: &mut AggregateBudget,
    ) -> Result<(), TransactionError> {
        let found = match parents {
            Some(parents) => self.related_pages(end, end.outputs, parents).await?,
            None => self.root_page(end, end.outputs).await?,
        };
        for (page, aggregator) in found.pages.iter().zip(aggregators) {
            for record in &found.records[page.start..page.start + page.count] {
                aggregator.record(record, budget)?;
            }
        }
        Ok(())
    }

    /// Replaces a pass over a whole covering index with the kept count or with columns. False if neither serves.
    async fn bypass_index(
        &mut self,
        aggregator: &mut Aggregator<'_>,
        budget: &mut AggregateBudget,
    ) -> Result<bool, TransactionError> {
        let AggregatePlan { access_path, columns, aggregations, keys, groups, .. } = aggregator.bound;
        if !matches!(&access_path.access, Access::Index { elements, .. } if elements.is_empty()) {
            return Ok(false);
        }
        let fields = fields_to_read(keys, aggregations);
        if fields.is_empty() && groups.is_none() {
            aggregator.groups[0].count = self.view.count(access_path.collection).await?;
            self.record_step(access_path, aggregator.groups[0].count as usize, None);
            return Ok(true);
        }
        // The aggregator relies on the index's order to count distinct values, and on its direction for extremes.
        let needs_index = aggregations.iter().any(|each| each.wants.distinct)
            || columns.iter().flatten().any(|column| column.descending);
        Ok(!needs_index
            && self.view.prefers_columns(access_path.collection)
            && self.aggregate_columns((access_path, &fields), &mut [aggregator], budget).await?)
    }

    /// Feeds the matching rows of a whole collection to aggregators. False if it has no columns for them.
    async fn aggregate_columns(
        &mut self,
        (access_path, fields): (&AccessPath, &[FieldId]),
        aggregators: &mut [&mut Aggregator<'_>],
        budget: &mut AggregateBudget,
    ) -> Result<bool, TransactionError> {
        let scan = self.view.column_scan(access_path.collection, access_path.residual.as_ref(), fields).await?;
        let Some(mut scan) = scan else { return Ok(false) };
        sometimes("columns are added up");
        while let Some(batch) = scan.next(&mut self.view).await? {
            self.record_step(access_path, batch.scanned, None);
            aggregators.iter_mut().try_for_each(|aggregator| aggregator.columns(&batch, budget))?;
        }
        Ok(true)
    }

    async fn add_batches(
        &mut self,
        batches: &[ColumnBatch],
        aggregators: &mut [&mut Aggregator<'_>],
        budget: &mut AggregateBudget,
    ) -> Result<(), TransactionError> {
        for batch in batches {
            aggregators.iter_mut().try_for_each(|aggregator| aggregator.columns(batch, budget))?;
            self.check_deadline()?;
            self.view.pause().await?;
        }
        Ok(())
    }

    /// Aggregates the entries of a covering index.
    async fn aggregate_entries(
        &mut self,
        access_path: &AccessPath,
        parents: Option<&[DocumentId]>,
        aggregates: &mut [Aggregator<'_>],
        budget: &mut AggregateBudget,
    ) -> Result<(), TransactionError> {
        let elements = self.resolved_elements(access_path).await?;
        sometimes("an index tells what records add up to");
        let Some(parents) = parents else {
            for range in self.aggregate_ranges(access_path, &elements, None) {
                self.aggregate_range(access_path, range, &mut aggregates[0], budget).await?;
            }
            return Ok(());
        };
        // One batch reads the first entries of every parent, which is usually all. Longer ranges are finished one by
        // one.
        let mut scans = Vec::with_capacity(parents.len());
        let mut of = Vec::with_capacity(parents.len());
        let at_once = (ENTRIES_AT_ONCE / parents.len().max(1)).clamp(100, ENTRIES);
        for (at, parent) in parents.iter().enumerate() {
            for range in self.aggregate_ranges(access_path, &elements, Some(*parent)) {
                scans.push(Scan { range, reverse: false, limit: at_once });
                of.push(at);
            }
        }
        let found = self.view.next_entries(access_path.index(), &mut scans).await?;
        for ((rows, rest), at) in found.iter().zip(scans).zip(of) {
            self.record_step(access_path, rows.len(), None);
            rows.iter().try_for_each(|entry| aggregates[at].entry(entry.key(), budget))?;
            if !rest.range.is_empty() {
                self.aggregate_range(access_path, rest.range, &mut aggregates[at], budget).await?;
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
            Access::Index { index, .. } => key_ranges(key::index(self.view.database(), *index), elements, parent),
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
        budget: &mut AggregateBudget,
    ) -> Result<(), TransactionError> {
        let mut scan = self.view.scan(ScanSource::Index(access_path.index()), range, false);
        while !scan.has_ended() {
            self.check_deadline()?;
            let (mut aggregated, mut rows) = (Ok(()), 0);
            let mut visit = |key: &[u8]| {
                rows += 1;
                if aggregated.is_ok() {
                    aggregated = aggregate.entry(key, budget);
                }
            };
            scan.visit_keys(&mut self.view, ENTRIES, &mut visit).await?;
            aggregated?;
            self.record_step(access_path, rows, None);
        }
        Ok(())
    }

    /// The matching records of the next batch; `None` after the last batch. Of the fields of the pass, they have the
    /// derived ones, their relatives, and null in references to hidden records.
    async fn aggregate_inputs(
        &mut self,
        Pass { access_path, fields, derivations, relations, .. }: Pass<'_>,
        fetch: &mut Fetch<'_>,
    ) -> Result<Option<Vec<Record>>, TransactionError> {
        let Some(mut records) = self.fetch_matching(fetch).await? else { return Ok(None) };
        if !derivations.is_empty() {
            Box::pin(self.view.fill_derived(derivations, &mut records)).await?;
        }
        let mut held = 0;
        for (field, route) in relations {
            Box::pin(self.view.fill_relatives(*field, route, &mut records, &mut held)).await?;
        }
        self.view.mask_references(access_path.collection, fields, &mut records).await?;
        self.view.mask_erased_references(access_path.collection, fields, &mut records)?;
        Ok(Some(records))
    }

    /// Feeds the hits of each parent to its aggregators.
    async fn aggregate_hits(
        &mut self,
        pass: Pass<'_>,
        hits: &[Vec<DocumentId>],
        aggregates: &mut [Vec<Aggregator<'_>>],
        budget: &mut AggregateBudget,
    ) -> Result<(), TransactionError> {
        for (parent, hits) in hits.iter().enumerate() {
            let mut fetch = Fetch::of_ids(pass.access_path.collection, hits, None);
            while let Some(records) = self.aggregate_inputs(pass, &mut fetch).await? {
                for record in records {
                    aggregates.iter_mut().try_for_each(|each| each[parent].record(&record, budget))?;
                    if budget.owed.steps > OWED_STEPS_MAX {
                        self.settle(aggregates, budget).await?;
                    }
                }
                self.settle(aggregates, budget).await?;
            }
        }
        Ok(())
    }

    /// Feeds the matching records to all aggregators without a covering index.
    async fn aggregate_records(
        &mut self,
        pass @ Pass { access_path, fields, .. }: Pass<'_>,
        parents: Option<&[DocumentId]>,
        aggregates: &mut [Vec<Aggregator<'_>>],
        budget: &mut AggregateBudget,
    ) -> Result<(), TransactionError> {
        fn add(
            aggregates: &mut [Vec<Aggregator<'_>>],
            at: usize,
            record: &Record,
            budget: &mut AggregateBudget,
        ) -> Result<(), TransactionError> {
            let mut aggregates =
                aggregates.iter_mut().map(|aggregates| &mut aggregates[at]).filter(|aggregate| !aggregate.is_covered());
            aggregates.try_for_each(|aggregate| aggregate.record(record, budget))
        }
        if let Some(parents) = parents {
            let elements = self.resolved_elements(access_path).await?;
            let pairs = self.related_pairs(access_path, &elements, parents).await?;
            for pairs in pairs.chunks(BATCH) {
                let mut ids: Vec<DocumentId> = pairs.iter().map(|(id, _)| *id).collect();
                ids.dedup();
                let mut fetch = Fetch::of_ids(access_path.collection, &ids, access_path.residual.as_ref());
                while let Some(matched) = self.aggregate_inputs(pass, &mut fetch).await? {
                    for (id, parent) in pairs {
                        if let Ok(at) = matched.binary_search_by(|record| record.id.cmp(id)) {
                            add(aggregates, *parent, &matched[at], budget)?;
                        }
                        if budget.owed.steps > OWED_STEPS_MAX {
                            self.settle(aggregates, budget).await?;
                        }
                    }
                    self.settle(aggregates, budget).await?;
                }
            }
            return Ok(());
        }

        let mut uncovered = Vec::from_iter(aggregates.iter_mut().flatten().filter(|each| !each.is_covered()));
        let takes_columns = uncovered.iter().all(|each| each.bound.nodes().is_empty() && each.bound.has_plain_keys());
        let mut capped = match pass.column_path.filter(|_| takes_columns) {
            Some(column_path) => Box::pin(self.rows_unless_wide(access_path, column_path, fields)).await?,
            None => None,
        };

        let mut path = access_path;
        let mut alternatives = pass.alternatives.iter();
        let mut fetch = loop {
            match capped.take() {
                Some(Rows::Candidates(candidates)) => break Fetch::of_candidates(path, candidates),
                Some(Rows::Columns(batches)) => return self.add_batches(&batches, &mut uncovered, budget).await,
                None => {}
            }
            if let Access::Documents { .. } = path.access {
                if takes_columns && Box::pin(self.aggregate_columns((path, fields), &mut uncovered, budget)).await? {
                    return Ok(());
                }
                break self.fetch_collection(path).await;
            }
            match self.collect_ids(path, usize::MAX).await? {
                Tried::Done(candidates) => break Fetch::of_candidates(path, candidates),
                Tried::GaveUp => path = &alternatives.next().expect("the last path does not give up").path,
            }
        };
        while let Some(records) = self.aggregate_inputs(pass, &mut fetch).await? {
            for record in records {
                add(aggregates, 0, &record, budget)?;
                if budget.owed.steps > OWED_STEPS_MAX {
                    self.settle(aggregates, budget).await?;
                }
            }
            self.settle(aggregates, budget).await?;
        }
        Ok(())
    }
}
