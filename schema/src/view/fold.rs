//! Folds: counts the records that a route leads to from each of many parents, and aggregates their values.
//!
//! For a large part of a collection's parents, one pass over the children's columns replaces the index.

use super::filter_match::{ascending, hold_relations};
use super::follow::{ID_STEPS, Lists, Starts, pairs};
use super::gate::{BATCH, Evaluation};
use super::tally::Tally;
use super::{ColumnBatch, ColumnScan, Derived, Record, View, overflow};
use crate::TransactionError;
use crate::catalog::Statistic;
use crate::field_path::{collect, value_at};
use crate::filter::{Filter, GroupValues, Hop, Leg, Measure, Route, Source, Way};
use std::collections::HashMap;
use vivarium_storage::runtime::{buggify_setting, mutant, sometimes};
use vivarium_storage::{DocumentId, FieldId, ValueRef, meter};

/// The rows of columns that cost as much as the index range of one parent, and as that with its records.
const RANGE_ROWS: u64 = 128;
const RANGE_AND_RECORDS_ROWS: u64 = 256;
/// Fewer parents are never worth a segment that may have to be built.
const PASS_PARENTS_MIN: usize = 256;

/// The relatives of one parent.
#[derive(Debug)]
pub(super) struct Summary {
    count: u64,
    /// One for each measure.
    pub(super) tallies: Vec<Tally>,
}

/// The summaries of a fold in progress.
struct Folding<'m> {
    measures: &'m [Measure],
    summaries: Vec<Summary>,
    /// The texts, single values and wide sums that they keep.
    bytes: usize,
}

/// A pass over the columns of the children of some parents.
struct Pass<'p> {
    scan: ColumnScan<'p>,
    reference: FieldId,
    /// The position of each parent.
    parents: HashMap<DocumentId, usize>,
}

impl<'a> View<'a> {
    /// The summary of each start. Boxed, because derived values nest.
    pub(super) fn fold<'f>(
        &'f mut self,
        route: &'f Route,
        measures: &'f [Measure],
        starts: Starts<'f>,
    ) -> Evaluation<'f, Vec<Summary>> {
        Box::pin(async move {
            // Planted bugs: the relatives are read at the snapshot, outside the transaction.
            if mutant("fold-records-no-reads") && !self.has_writes()
                || mutant("fold-misses-own-writes") && self.has_writes()
            {
                let mut snapshot = self.fork(self.version())?;
                return self.through(&mut snapshot).summaries(route, measures, starts).await;
            }
            self.unless_mutant(mutant("fold-includes-hidden-relatives")).summaries(route, measures, starts).await
        })
    }

    /// The visible children of each parent, if a pass over their columns is the cheaper way to them.
    pub(super) async fn children_from_columns(
        &mut self,
        hop: &Hop,
        parents: &[DocumentId],
    ) -> Result<Option<Lists>, TransactionError> {
        let Some(mut pass) = self.pass(hop, None, Vec::new(), (parents, RANGE_ROWS)).await? else { return Ok(None) };
        pass.scan = pass.scan.with_ids();
        let mut lists = vec![Vec::new(); parents.len()];
        let mut held = 0;
        while let Some(batch) = pass.scan.next(self).await? {
            let children = self.compute(|| pass.children(&batch))?;
            self.hold_ids(&mut held, children.len()).await?;
            children.into_iter().for_each(|(row, parent)| lists[parent].push(batch.id(row)));
        }
        Ok(Some(lists))
    }

    async fn summaries(
        &mut self,
        route: &Route,
        measures: &[Measure],
        starts: Starts<'_>,
    ) -> Result<Vec<Summary>, TransactionError> {
        let empty = |_| Summary { count: 0, tallies: measures.iter().map(|_| Tally::new()).collect() };
        let bytes = starts.ids.len() * (size_of::<Summary>() + measures.len() * size_of::<Tally>());
        let mut folding = Folding { measures, summaries: (0..starts.ids.len()).map(empty).collect(), bytes };
        let (legs, filter) = route.split_filter();
        if route.legs.is_empty() && !starts.records.is_empty() {
            let records = Vec::from_iter(starts.records.iter().copied().cloned());
            let pairs = Vec::from_iter(starts.ids.iter().copied().zip(0..));
            self.add_records(&mut folding, &records, &pairs).await?;
            return Ok(folding.summaries);
        }
        if let [Leg::Hop(hop)] = legs
            && Box::pin(self.add_columns(&mut folding, hop, filter, starts.ids)).await?
        {
            return Ok(folding.summaries);
        }
        for from in (0..starts.ids.len()).step_by(BATCH) {
            let lists = self.follow_legs(legs, starts.batch(from)).await?;
            if measures.is_empty() && filter.is_none() {
                folding.summaries[from..].iter_mut().zip(lists).for_each(|(it, ids)| it.count = ids.len() as u64);
                continue;
            }
            let mut pairs = pairs(lists);
            pairs.iter_mut().for_each(|(_, parent)| *parent += from);
            for pairs in pairs.chunks(BATCH) {
                let ids = ascending(pairs.iter().map(|(id, _)| *id).collect());
                let mut records = self.visible(route.target, &ids).await?;
                if let Some(filter) = filter {
                    let mut matches = self.matches(filter, &records).await?.into_iter();
                    records.retain(|_| matches.next() == Some(true));
                }
                self.add_records(&mut folding, &records, pairs).await?;
            }
        }
        Ok(folding.summaries)
    }

    /// Adds each of the records, which ascend, to the parents that it is paired with.
    async fn add_records(
        &mut self,
        folding: &mut Folding<'_>,
        records: &[Record],
        pairs: &[(DocumentId, usize)],
    ) -> Result<(), TransactionError> {
        let mut derived: Vec<Vec<Derived>> = Vec::with_capacity(folding.measures.len());
        for measure in folding.measures {
            derived.push(match &measure.source {
                Source::Derived(derivation) => self.derive(derivation, records).await?,
                Source::Id | Source::Own(_) => Vec::new(),
            });
        }
        let add = |at: usize| {
            let (id, parent) = pairs[at];
            if let Ok(at) = records.binary_search_by_key(&id, |record| record.id) {
                folding.add(parent, &records[at], (&derived, at));
            }
        };
        self.repeat(pairs.len(), add).await?;
        folding.hold().await
    }

    /// Adds the children of all parents from their columns. False if that is dearer, or impossible.
    async fn add_columns(
        &mut self,
        folding: &mut Folding<'_>,
        hop: &Hop,
        filter: Option<&Filter>,
        parents: &[DocumentId],
    ) -> Result<bool, TransactionError> {
        let target = self.collection(hop.target);
        let column = |measure: &Measure| match &measure.source {
            Source::Own(path) if path.len() == 1 => {
                target.field(path[0]).filter(|it| it.list.is_none()).map(|it| it.id)
            }
            _ => None,
        };
        let Some(fields) = folding.measures.iter().map(column).collect::<Option<Vec<_>>>() else { return Ok(false) };
        let rows = if fields.is_empty() && filter.is_none() { RANGE_ROWS } else { RANGE_AND_RECORDS_ROWS };
        let Some(mut pass) = self.pass(hop, filter, fields.clone(), (parents, rows)).await? else { return Ok(false) };
        sometimes("relatives are added up from columns");
        while let Some(batch) = pass.scan.next(self).await? {
            self.compute(|| folding.add_rows(&batch, &fields, &pass.children(&batch)))?;
            folding.hold().await?;
        }
        Ok(true)
    }

    /// Opens a pass that shows `fields`, if it reads fewer than so many rows for each parent.
    async fn pass<'p>(
        &mut self,
        hop: &Hop,
        filter: Option<&'p Filter>,
        mut fields: Vec<FieldId>,
        (parents, rows): (&[DocumentId], u64),
    ) -> Result<Option<Pass<'p>>, TransactionError>
    where
        'a: 'p,
    {
        let Way::Backward { path, .. } = &hop.way else { return Ok(None) };
        let [reference] = path[..] else { return Ok(None) };
        let is_cheaper = parents.len() >= PASS_PARENTS_MIN
            && parents.len() as u64 * rows >= self.estimated_count(hop.target)
            && self.prefers_columns(hop.target);
        if !is_cheaper && !buggify_setting("buggify: relatives are found in columns") {
            return Ok(None);
        }
        fields.push(reference);
        let Some(scan) = self.column_scan(hop.target, filter, &fields).await? else { return Ok(None) };
        Ok(Some(Pass { scan, reference, parents: parents.iter().copied().zip(0..).collect() }))
    }
}

impl Pass<'_> {
    /// The matching rows of a batch that refer to a parent, each with the position of that.
    fn children(&self, batch: &ColumnBatch) -> Vec<(u32, usize)> {
        meter::charge(batch.rows.len() * ID_STEPS);
        let column = batch.column(self.reference);
        // Each code is looked up when it is first met.
        let mut known: Vec<Option<Option<usize>>> = vec![None; column.code_count() as usize];
        let parent_of = |row: &u32| {
            let code = column.codes()[*row as usize];
            let look_up =
                || if let ValueRef::Uuid(id) = column.value(code) { self.parents.get(&id).copied() } else { None };
            Some((*row, (*known[code as usize].get_or_insert_with(look_up))?))
        };
        batch.rows.iter().filter_map(parent_of).collect()
    }
}

impl Folding<'_> {
    /// `derived` has the values of each measure that is a derived field, and `at` is the record's position among those.
    fn add(&mut self, parent: usize, record: &Record, (derived, at): (&[Vec<Derived>], usize)) {
        let summary = &mut self.summaries[parent];
        summary.count += 1;
        let mut values = Vec::new();
        for (nth, (measure, tally)) in self.measures.iter().zip(&mut summary.tallies).enumerate() {
            match &measure.source {
                Source::Id => values.push(ValueRef::Uuid(record.id)),
                Source::Own(path) if measure.wants.only => values.push(value_at(record.document(), path)),
                Source::Own(path) => collect(record.document(), path, &mut values),
                Source::Derived(_) => match &derived[nth][at] {
                    Ok(value) => values.push(value.scalar().expect("derived values are scalars")),
                    Err(failure) => tally.failure = Some(failure.clone()),
                },
            }
            for value in values.drain(..) {
                meter::charge(ID_STEPS + value.size());
                self.bytes += tally.add(measure.wants, value);
            }
        }
    }

    /// `fields` has the column of each measure.
    fn add_rows(&mut self, batch: &ColumnBatch, fields: &[FieldId], children: &[(u32, usize)]) {
        meter::charge(children.len() * fields.len() * ID_STEPS);
        children.iter().for_each(|(_, parent)| self.summaries[*parent].count += 1);
        for (nth, (measure, field)) in self.measures.iter().zip(fields).enumerate() {
            let column = batch.column(*field);
            for (row, parent) in children {
                let value = column.value(column.codes()[*row as usize]);
                self.bytes += self.summaries[*parent].tallies[nth].add(measure.wants, value);
            }
        }
    }

    async fn hold(&self) -> Result<(), TransactionError> {
        if self.bytes > meter::UNCOUNTED_BYTES { hold_relations(self.bytes).await } else { Ok(()) }
    }
}

impl Summary {
    pub(super) fn records(&self) -> i64 {
        i64::try_from(self.count).unwrap_or(i64::MAX)
    }

    /// Fails if one of its derived values could not be computed.
    pub(super) fn checked(&self) -> Result<&Summary, TransactionError> {
        match self.tallies.iter().find_map(|tally| tally.failure.as_ref()) {
            Some(failure) => Err(overflow("A field of related records", failure).into()),
            None => Ok(self),
        }
    }
}

impl GroupValues for Summary {
    fn count(&self) -> i64 {
        self.records()
    }
    fn part(&self, aggregation: usize, part: Statistic) -> ValueRef<'_> {
        self.tallies[aggregation].statistic(part)
    }
}
