//! Groups the rows of one table a batch of columns at a time, with its conditions, keys and aggregates.
//!
//! Invariant: the groups are those that the rows would give one by one. Each operation sees at least the rows that it
//! would see there, and after any error of a value the work is dropped, so the rows decide which error is raised.

mod arithmetic;
mod folds;
mod numbering;
mod pipeline;
mod program;
mod time;

use super::{Env, Pushdown, Stream, aggregate::Groups, optional};
use crate::{
    BatchOrder, ColumnBatch, ColumnValues, Reads, Result, Row, Value,
    plan::{Aggregation, Expr, Node, Plan},
};
use folds::{BatchGroups, Folder};
use numbering::Numbering;
pub(super) use pipeline::Pipeline;
use program::{Evaluator, Program, Selection};

/// The compiled parts of an aggregation.
struct Grouper {
    keys: Vec<Program>,
    folders: Vec<Folder>,
    /// For each group, its position among those of the current batch, if it is one of them.
    in_batch: Vec<u32>,
}

impl Env {
    /// Returns the groups of an aggregation; `None` if they have to be made from rows.
    pub(super) fn column_groups<'p>(
        &self,
        input: &Plan,
        plan: &'p Aggregation,
        seed: &[Value],
        below: &Pushdown,
    ) -> Result<Option<Groups<'p>>> {
        let Some(pipeline) = Pipeline::of(self, input, seed, below.clone()) else { return Ok(None) };
        self.group_batches(&pipeline, plan, usize::MAX)
    }

    /// Returns the distinct rows of a select list; `None` if they have to be found among rows, or few are wanted.
    pub(super) fn column_distinct(
        &self,
        input: &Plan,
        columns: &[usize],
        wanted: &Pushdown,
        below: &Pushdown,
    ) -> Result<Option<Stream>> {
        let width = columns.len();
        let has_no_others = matches!(&**input, Node::Project(.., outputs) if outputs.len() == width);
        let stops_early = wanted.limit.is_some() && wanted.order.is_empty();
        if stops_early || !has_no_others || !columns.iter().copied().eq(0..width) {
            return Ok(None);
        }
        let plan = Aggregation::by(0..width, width, Vec::new());
        let placed = Node::Place(input.clone(), (0..width).map(|at| (at, at)).collect(), None).plan();
        let pipeline = Pipeline::of(self, &placed, &plan.empty_row(), below.clone());
        let Some(pipeline) = pipeline.filter(|pipeline| !pipeline.has_key_in(&plan.keys)) else { return Ok(None) };
        Ok(self.group_batches(&pipeline, &plan, usize::MAX)?.map(|Groups { groups, memory, .. }| {
            Stream::new(groups.into_iter().map(move |mut group| Ok(group.row.split_off(width + 1)))).holding(memory)
        }))
    }

    /// As [`Env::column_groups`]. It gives up beyond `groups_max`.
    pub(super) fn group_batches<'p>(
        &self,
        pipeline: &Pipeline<'_>,
        plan: &'p Aggregation,
        groups_max: usize,
    ) -> Result<Option<Groups<'p>>> {
        self.attempt(Reads::Needed, || self.add_batches(pipeline, plan, groups_max))
    }

    fn add_batches<'p>(
        &self,
        pipeline: &Pipeline<'_>,
        plan: &'p Aggregation,
        groups_max: usize,
    ) -> Result<Option<Groups<'p>>> {
        let Some(batches) = pipeline.open(self, pipeline.order_for(plan))? else { return Ok(None) };
        let (Some(mut steps), Some(mut grouper)) = (pipeline.compile(self)?, Grouper::of(self, plan)?) else {
            return Ok(None);
        };
        let (mut groups, mut evaluator) = (Groups::new(plan, &self.context), Evaluator::new(self));
        for batch in batches {
            let batch = match batch {
                // A stored value does not fit its column.
                Err(error) if error.code.as_str().starts_with("22") => return Ok(None),
                batch => batch?,
            };
            let added = steps.run(batch, &mut evaluator).and_then(|it| grouper.add(&it, &mut groups, &mut evaluator));
            if optional(added)?.is_none() || groups.groups.len() > groups_max {
                return Ok(None);
            }
        }
        Ok(Some(groups))
    }
}

impl Pipeline<'_> {
    /// Returns the order of rows on which the groups of an aggregation depend.
    pub(in crate::execute) fn order_for(&self, plan: &Aggregation) -> BatchOrder {
        let has_one_spelling = |expr: &Expr| self.has_one_spelling(expr);
        let is_free = plan.keys.iter().all(has_one_spelling)
            && plan.aggregates.iter().all(|aggregate| folds::ignores_order(aggregate, has_one_spelling));
        if is_free { BatchOrder::Any } else { BatchOrder::OfScan }
    }
}

impl Grouper {
    fn of(env: &Env, plan: &Aggregation) -> Result<Option<Grouper>> {
        let folders =
            plan.aggregates.iter().map(|aggregate| Folder::of(env, aggregate)).collect::<Result<Option<_>>>()?;
        let keys = Program::all(env, &plan.keys)?;
        Ok(keys.zip(folders).map(|(keys, folders)| Grouper { keys, folders, in_batch: Vec::new() }))
    }

    fn add(&mut self, batch: &ColumnBatch, groups: &mut Groups<'_>, evaluator: &mut Evaluator<'_>) -> Result<()> {
        if batch.rows == 0 {
            return Ok(());
        }
        let keys = evaluator.evaluate_all(&mut self.keys, Selection::all(batch))?;
        let (plan, mut sets) = (groups.plan, Vec::new());
        for (number, set) in plan.sets.iter().enumerate() {
            evaluator.hold_rows(batch.rows)?;
            let keys = Vec::from_iter(set.iter().map(|at| &keys[*at]));
            let numbering = Numbering::of(batch.rows, keys.iter().copied(), evaluator.seed);
            sets.push(self.groups_of(batch, (number, &keys), numbering, groups)?);
        }
        for (number, folder) in self.folders.iter_mut().enumerate() {
            folder.add(number, batch, &sets, groups, evaluator)?;
        }
        Ok(())
    }

    /// Looks up the group of each combination of the keys of a grouping set. Equal values may have several numbers.
    fn groups_of(
        &mut self,
        batch: &ColumnBatch,
        (set, keys): (usize, &[&ColumnValues]),
        Numbering { mut of_rows, firsts }: Numbering,
        groups: &mut Groups<'_>,
    ) -> Result<BatchGroups> {
        let (mut key, mut places, mut of_numbers) = (Row::new(), Vec::new(), Vec::with_capacity(firsts.len()));
        for first in firsts {
            key.clear();
            key.extend(keys.iter().map(|values| values.value(first)));
            let place = groups.place(set, &key, || batch.row(first))?;
            self.in_batch.resize(groups.groups.len(), 0);
            if places.get(self.in_batch[place] as usize) != Some(&place) {
                self.in_batch[place] = places.len() as u32;
                places.push(place);
            }
            of_numbers.push(self.in_batch[place]);
        }
        if places.len() < of_numbers.len() {
            of_rows.iter_mut().for_each(|number| *number = of_numbers[*number as usize]);
        }
        Ok(BatchGroups { of_rows, places })
    }
}
