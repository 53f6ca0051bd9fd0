//! Folds: counts the records that a route leads to from each of many parents, and aggregates their values.
//!
//! For a large part of a collection's parents, one pass over the children's columns replaces the index.
//! Parents that a step leads to the same record share the summary of what lies beyond it.

use super::follow::{Batch, Lists, Starts, pairs, pairs_in_order};
use super::gate::{BATCH, Evaluation};
use super::held::ID_STEPS;
use super::memo::{Remembered, Subject};
use super::outcome::Outcome;
use super::tally::Tally;
use super::{ColumnBatch, ColumnScan, Record, Verdict, View};
use crate::TransactionError;
use crate::catalog::Statistic;
use crate::field_path::{collect, value_at};
use crate::filter::{Filter, Fold, GroupValues, Hop, Leg, Measure, Route, Serial, Source, Way};
use std::collections::HashMap;
use std::sync::Arc;
use vivarium_storage::runtime::{buggify_setting, mutant, sometimes};
use vivarium_storage::{DocumentId, FieldId, ValueRef, meter};

/// The rows of columns that cost as much as the index range of one parent, and as that with its records.
const RANGE_ROWS: u64 = 128;
const RANGE_AND_RECORDS_ROWS: u64 = 256;
/// Fewer parents are never worth a segment that may have to be built.
const PASS_PARENTS_MIN: usize = 256;
/// The rows of columns that are added between two looks at the memory, unless values are copied.
const ROWS_AT_ONCE: usize = 1_024;

/// What is folded.
#[derive(Clone, Copy)]
pub(super) struct Folded<'f> {
    /// Identifies the route and the measures.
    pub(super) serial: Serial,
    pub(super) route: &'f Route,
    pub(super) measures: &'f [Measure],
}

/// The relatives of one parent.
#[derive(Debug)]
pub(super) struct Summary {
    count: u64,
    /// One for each measure.
    pub(super) tallies: Vec<Tally>,
    /// Which records are its relatives depends on a value that cannot be computed.
    pub(super) is_uncertain: bool,
}

/// The summaries of a fold in progress.
struct Folding<'m> {
    measures: &'m [Measure],
    summaries: Vec<Summary>,
}

/// A pass over the columns of the children of some parents.
struct Pass<'p> {
    scan: ColumnScan<'p>,
    reference: FieldId,
    /// The position of each parent.
    parents: HashMap<DocumentId, usize>,
}

impl<'f> Folded<'f> {
    pub(super) fn of(fold: &'f Fold) -> Folded<'f> {
        Folded { serial: fold.serial, route: &fold.route, measures: &fold.measures }
    }
}

impl<'a> View<'a> {
    /// The summary of each start. Their memory is added to `held`.
    pub(super) fn fold<'f>(
        &'f mut self,
        folded: Folded<'f>,
        starts: Starts<'f>,
        held: &'f mut usize,
    ) -> Evaluation<'f, Vec<Arc<Summary>>> {
        Box::pin(async move {
            let (legs, _) = folded.route.split_filter();
            let mut view = self.unless_mutant(mutant("fold-includes-hidden-relatives"));
            view.shared_summaries(folded, legs, starts, held).await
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

    /// The summaries from where `legs` are left of the route, before its last filter. Each is computed once. Boxed,
    /// because it recurs for each leg.
    fn shared_summaries<'f>(
        &'f mut self,
        folded: Folded<'f>,
        legs: &'f [Leg],
        starts: Starts<'f>,
        held: &'f mut usize,
    ) -> Evaluation<'f, Vec<Arc<Summary>>> {
        Box::pin(async move {
            if let Some(step) = self.step_to_one(legs, starts).await? {
                let shared = self.shared_summaries(folded, &legs[1..], step.next_starts(starts), held).await?;
                let empty = Arc::new(Summary::empty(folded.measures));
                let uncertain = Arc::new(Summary { is_uncertain: true, ..Summary::empty(folded.measures) });
                let summary = |at: usize| match step.place(at) {
                    _ if step.is_uncertain(at) => uncertain.clone(),
                    Some(place) => shared[place].clone(),
                    None => empty.clone(),
                };
                return Ok((0..starts.ids.len()).map(summary).collect());
            }
            // The values of the records themselves are not worth remembering.
            if legs.is_empty() {
                return self.summaries(folded, legs, starts, held).await;
            }
            let subject = Subject::Compiled { serial: folded.serial, legs_left: legs.len() };
            let recalled = self.recall::<Arc<Summary>>(subject, starts);
            let known_bytes = recalled.known.iter().flatten().map(Remembered::heap_bytes).sum();
            self.hold_bytes(held, known_bytes).await?;
            let computed = self.summaries(folded, legs, recalled.missing(), held).await?;
            self.complete(recalled, computed).await
        })
    }

    async fn summaries(
        &mut self,
        folded: Folded<'_>,
        legs: &[Leg],
        starts: Starts<'_>,
        held: &mut usize,
    ) -> Result<Vec<Arc<Summary>>, TransactionError> {
        if starts.ids.is_empty() {
            return Ok(Vec::new());
        }
        let measures = folded.measures;
        self.hold_bytes(held, starts.ids.len() * (size_of::<Summary>() + measures.len() * size_of::<Tally>())).await?;
        let mut folding =
            Folding { measures, summaries: starts.ids.iter().map(|_| Summary::empty(measures)).collect() };
        let (_, filter) = folded.route.split_filter();
        let mut is_done = false;
        if folded.route.legs.is_empty() && !starts.records.is_empty() {
            let records = Vec::from_iter(starts.records.iter().copied().cloned());
            let pairs = Vec::from_iter(starts.ids.iter().copied().zip(0..));
            self.add_records(&mut folding, &records, &pairs, held).await?;
            is_done = true;
        } else if let [Leg::Hop(hop)] = legs {
            is_done = Box::pin(self.add_columns(&mut folding, hop, filter, starts.ids, held)).await?;
        }
        if !is_done {
            Box::pin(self.add_ends(&mut folding, folded.route, legs, starts, held)).await?;
        }
        Ok(folding.summaries.into_iter().map(Arc::new).collect())
    }

    /// Adds the records that `legs` lead to, and that pass the last filter of the route.
    async fn add_ends(
        &mut self,
        folding: &mut Folding<'_>,
        route: &Route,
        legs: &[Leg],
        starts: Starts<'_>,
        held: &mut usize,
    ) -> Result<(), TransactionError> {
        let (_, filter) = route.split_filter();
        let is_ordered = folding.measures.iter().any(|it| it.wants.texts)
            && route.has_order(self.catalog)
            && !mutant("join-forgets-the-order");
        for from in (0..starts.ids.len()).step_by(BATCH) {
            let ends = if is_ordered {
                self.follow_in_order(legs, starts.batch(from)).await?.into_ends()
            } else {
                self.follow_legs(legs, starts.batch(from)).await?
            };
            let unwritten = ends.unwritten(starts);
            let summaries = &mut folding.summaries[from..];
            summaries.iter_mut().zip(ends.is_uncertain).for_each(|(it, is_uncertain)| it.is_uncertain = is_uncertain);
            if folding.measures.is_empty() && filter.is_none() {
                summaries.iter_mut().zip(ends.lists).for_each(|(it, ids)| it.count = ids.len() as u64);
                continue;
            }
            let mut pairs = if is_ordered { pairs_in_order(ends.lists) } else { pairs(ends.lists) };
            pairs.iter_mut().for_each(|(_, parent)| *parent += from);
            let mut rest = pairs.as_slice();
            while !rest.is_empty() {
                let Batch { pairs, mut records } = self.take_batch(route.target, &mut rest, unwritten).await?;
                if let Some(filter) = filter {
                    let verdicts = self.verdicts(filter, &records).await?;
                    folding.retain_matching(&mut records, &verdicts, pairs);
                }
                self.add_records(folding, &records, pairs, held).await?;
            }
        }
        Ok(())
    }

    /// Adds each of the records, which ascend, to the parents that it is paired with.
    async fn add_records(
        &mut self,
        folding: &mut Folding<'_>,
        records: &[Record],
        pairs: &[(DocumentId, usize)],
        held: &mut usize,
    ) -> Result<(), TransactionError> {
        let mut derived: Vec<Vec<Outcome>> = Vec::with_capacity(folding.measures.len());
        let mut derived_bytes = 0;
        for measure in folding.measures {
            derived.push(match &measure.source {
                Source::Derived(derivation) => self.outcomes(derivation, records, &mut derived_bytes).await?,
                Source::Id | Source::Own(_) => Vec::new(),
            });
        }
        let add = |at: usize| {
            let (id, parent) = pairs[at];
            let Ok(at) = records.binary_search_by_key(&id, |record| record.id) else { return 0 };
            folding.add(parent, &records[at], &derived, at)
        };
        self.repeat_holding(pairs.len(), held, add).await
    }

    /// Adds the children of all parents from their columns. False if that is dearer, or impossible.
    async fn add_columns(
        &mut self,
        folding: &mut Folding<'_>,
        hop: &Hop,
        filter: Option<&Filter>,
        parents: &[DocumentId],
        held: &mut usize,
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
        let copies = folding.measures.iter().any(|it| it.wants.only || it.wants.extremes || it.wants.texts);
        let at_once = if copies { 1 } else { ROWS_AT_ONCE };
        while let Some(batch) = pass.scan.next(self).await? {
            let children = self.compute(|| pass.children(&batch))?;
            let add = |nth: usize| {
                let end = children.len().min((nth + 1) * at_once);
                folding.add_rows(&batch, &fields, &children[nth * at_once..end])
            };
            self.repeat_holding(children.len().div_ceil(at_once), held, add).await?;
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
    /// Drops the records that do not match. A record that may match makes the summaries of its parents uncertain.
    fn retain_matching(&mut self, records: &mut Vec<Record>, verdicts: &[Verdict], pairs: &[(DocumentId, usize)]) {
        if verdicts.contains(&Verdict::Undecided) {
            for (id, parent) in pairs {
                let at = records.binary_search_by_key(id, |record| record.id);
                self.summaries[*parent].is_uncertain |= at.is_ok_and(|at| verdicts[at] == Verdict::Undecided);
            }
        }
        let mut verdicts = verdicts.iter();
        records.retain(|_| verdicts.next() == Some(&Verdict::Yes));
    }

    /// Returns the bytes that it keeps. `derived` has the values of each measure that is a derived field, and `at` is the
    /// record's position among those.
    fn add(&mut self, parent: usize, record: &Record, derived: &[Vec<Outcome>], at: usize) -> usize {
        let summary = &mut self.summaries[parent];
        summary.count += 1;
        let mut values = Vec::new();
        let mut kept = 0;
        for (nth, (measure, tally)) in self.measures.iter().zip(&mut summary.tallies).enumerate() {
            match &measure.source {
                Source::Id => values.push(ValueRef::Uuid(record.id)),
                Source::Own(path) if measure.wants.only => values.push(value_at(record.document(), path)),
                Source::Own(path) => collect(record.document(), path, &mut values),
                Source::Derived(_) => {
                    meter::charge(ID_STEPS + derived[nth][at].heap_bytes());
                    kept += tally.add_outcome(measure.wants, &derived[nth][at]);
                }
            }
            for value in values.drain(..) {
                meter::charge(ID_STEPS + value.size());
                kept += tally.add(measure.wants, value);
            }
        }
        kept
    }

    /// Returns the bytes that it keeps. `fields` has the column of each measure.
    fn add_rows(&mut self, batch: &ColumnBatch, fields: &[FieldId], children: &[(u32, usize)]) -> usize {
        meter::charge(children.len() * fields.len() * ID_STEPS);
        children.iter().for_each(|(_, parent)| self.summaries[*parent].count += 1);
        let mut kept = 0;
        for (nth, (measure, field)) in self.measures.iter().zip(fields).enumerate() {
            let column = batch.column(*field);
            for (row, parent) in children {
                let value = column.value(column.codes()[*row as usize]);
                kept += self.summaries[*parent].tallies[nth].add(measure.wants, value);
            }
        }
        kept
    }
}

impl Summary {
    fn empty(measures: &[Measure]) -> Summary {
        Summary { count: 0, tallies: measures.iter().map(|_| Tally::new()).collect(), is_uncertain: false }
    }

    pub(super) fn records(&self) -> i64 {
        i64::try_from(self.count).unwrap_or(i64::MAX)
    }

    /// Whether it depends on a value that cannot be computed.
    pub(super) fn is_incomplete(&self) -> bool {
        self.is_uncertain || self.tallies.iter().any(Tally::is_incomplete)
    }
}

impl Remembered for Arc<Summary> {
    fn heap_bytes(&self) -> usize {
        size_of::<Summary>() + self.tallies.iter().map(|tally| size_of::<Tally>() + tally.bytes).sum::<usize>()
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
