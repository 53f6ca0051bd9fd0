//! Adds a batch to one aggregate. Counts, sums and extremes of numbers are first made for each group of the batch.
//!
//! Invariant: the state of each group ends as if its rows had been added in their order.

use std::{borrow::Cow, collections::HashSet};

use super::{
    arithmetic::float,
    numbering::Numbering,
    program::{Evaluator, Program, Selection},
};
use crate::{
    ColumnBatch, ColumnValues, Numeric, Result, Row, Type, Unit, Value,
    batch::{Packed, power_of_ten, take},
    execute::{Env, aggregate::Groups},
    function::{Accumulator, Body, Fold},
    plan::{Aggregate, Expr},
};

/// Times any count of rows, it is below the root of the largest float.
const AVERAGED_MAX: f64 = 1e130;

/// The groups of one grouping set that have rows in a batch.
pub(super) struct BatchGroups {
    /// For each row, a position in `places`.
    pub of_rows: Vec<u32>,
    /// Distinct positions among all groups.
    pub places: Vec<usize>,
}

/// An aggregate, compiled.
pub(super) struct Folder {
    filter: Vec<Program>,
    args: Vec<Program>,
    /// For `count(DISTINCT …)`: the values that have been counted, each with its group.
    counted: HashSet<(usize, Value)>,
}

/// The rows of a batch that reach an aggregate, and its states.
struct Addition<'a, 'p> {
    /// The aggregate's position.
    number: usize,
    aggregate: &'p Aggregate,
    operands: &'a [ColumnValues],
    /// As in [`BatchGroups`].
    of_rows: &'a [u32],
    places: &'a [usize],
    groups: &'a mut Groups<'p>,
}

/// Whether an aggregate has the same result for every order of its rows.
pub(super) fn ignores_order(aggregate: &Aggregate, has_one_spelling: impl Fn(&Expr) -> bool) -> bool {
    let callee = &aggregate.call.callee;
    let chooses = match callee.body {
        Body::Aggregate(Fold::Count) => false,
        Body::Aggregate(Fold::Least | Fold::Greatest) => true,
        _ => aggregate.distinct,
    };
    // A sum of intervals can overflow on its way.
    let can_merge = Accumulator::can_merge(callee) && callee.result != Type::Interval;
    can_merge && (!chooses || aggregate.call.args.iter().all(has_one_spelling))
}

impl Folder {
    pub fn of(env: &Env, aggregate: &Aggregate) -> Result<Option<Folder>> {
        let (filter, args) = (Program::all(env, &aggregate.filter)?, Program::all(env, &aggregate.call.args)?);
        Ok(filter.zip(args).map(|(filter, args)| Folder { filter, args, counted: HashSet::new() }))
    }

    /// Adds a batch to the aggregate with this number, for each grouping set.
    pub fn add(
        &mut self,
        number: usize,
        batch: &ColumnBatch,
        sets: &[BatchGroups],
        groups: &mut Groups<'_>,
        evaluator: &mut Evaluator<'_>,
    ) -> Result<()> {
        let rows = (!self.filter.is_empty()).then(|| evaluator.matching(&mut self.filter, batch)).transpose()?;
        let selection = rows.as_ref().map_or(Selection::all(batch), |rows| Selection::of(batch, rows));
        if selection.len() == 0 {
            return Ok(());
        }
        let operands = evaluator.evaluate_all(&mut self.args, selection)?;
        let aggregate = &groups.plan.aggregates[number];
        for BatchGroups { of_rows, places } in sets {
            evaluator.env.context.source.check()?;
            let of_rows = rows.as_ref().map_or(Cow::Borrowed(&of_rows[..]), |rows| take(of_rows, rows).into());
            let mut addition = Addition { number, aggregate, operands: &operands, of_rows: &of_rows, places, groups };
            if aggregate.distinct {
                addition.add_distinct(&mut self.counted, evaluator.seed)?;
            } else if !addition.add_columns()? {
                addition.add_rows(0..of_rows.len() as u32)?;
            }
        }
        Ok(())
    }
}

impl Addition<'_, '_> {
    /// Returns false if the aggregate or its operand has no loop of its own.
    fn add_columns(&mut self) -> Result<bool> {
        let callee = &self.aggregate.call.callee;
        let (Body::Aggregate(fold), true) = (callee.body, self.aggregate.order.is_empty()) else { return Ok(false) };
        let rows = self.of_rows.len();
        if let Fold::Count = fold {
            let nulls = self.operands.first().map(|operand| operand.nulls(rows)).unwrap_or_default();
            let counts = self.counts(&nulls);
            return self.add_summaries(&counts, |_| Value::Null).map(|()| true);
        }
        let Some(packed) = self.operands.first().and_then(|operand| operand.to_packed(rows)) else { return Ok(false) };
        match (fold, packed.unit) {
            (Fold::Sum | Fold::Average, Unit::Int) => self.add_integers(&packed),
            (Fold::Sum | Fold::Average, Unit::Numeric(_)) => self.add_numerics(&packed)?,
            (Fold::Average, Unit::Float) if self.may_overflow(&packed) => return Ok(false),
            (Fold::Sum | Fold::Average, Unit::Float) if callee.result == Type::Float8 => {
                return Ok(self.add_floats(&packed));
            }
            (_, Unit::Float) => return Ok(false),
            (Fold::Least, _) if packed.scales.is_empty() => self.add_extremes(&packed, i64::MAX, i64::min)?,
            (Fold::Greatest, _) if packed.scales.is_empty() => self.add_extremes(&packed, i64::MIN, i64::max)?,
            _ => return Ok(false),
        }
        Ok(true)
    }

    fn add_integers(&mut self, integers: &Packed) {
        for (group, (count, sum)) in self.counts(&integers.nulls).into_iter().zip(self.sums(integers)).enumerate() {
            self.accumulator(group).add_integers(count, sum);
        }
    }

    /// A sum shows as many places as the longest of its numbers.
    fn add_numerics(&mut self, numerics: &Packed) -> Result<()> {
        let (sums, scale) = (self.sums(numerics), numerics.unit.scale());
        let mut scales = vec![if numerics.scales.is_empty() { scale } else { 0 }; sums.len()];
        for (row, (own, group)) in numerics.scales.iter().zip(self.of_rows).enumerate() {
            let longest = &mut scales[*group as usize];
            *longest = (*longest).max(if numerics.is_null(row) { 0 } else { *own });
        }
        self.add_summaries(&self.counts(&numerics.nulls), |group| match scales[group] {
            own if own == scale => Numeric::scaled(sums[group], own.into()).into(),
            own => Numeric::scaled(sums[group] / i128::from(power_of_ten(scale - own)), own.into()).into(),
        })
    }

    /// Whether the square of a deviation from an average could overflow, which only adding row by row finds.
    fn may_overflow(&mut self, floats: &Packed) -> bool {
        floats.numbers.iter().fold(false, |found, bits| found | (float(*bits).abs() > AVERAGED_MAX))
            || (0..self.places.len()).any(|group| self.accumulator(group).float_sum().abs() > AVERAGED_MAX)
    }

    /// Continues the sum of each group, since rounding depends on the order. Adds nothing if one is not finite.
    fn add_floats(&mut self, floats: &Packed) -> bool {
        let mut sums = Vec::from_iter((0..self.places.len()).map(|group| self.accumulator(group).float_sum()));
        for (row, (bits, group)) in floats.numbers.iter().zip(self.of_rows).enumerate() {
            sums[*group as usize] += if floats.is_null(row) { -0.0 } else { float(*bits) };
        }
        let is_finite = sums.iter().all(|sum| sum.is_finite());
        for (group, (count, sum)) in self.counts(&floats.nulls).into_iter().zip(sums).enumerate() {
            if is_finite && count > 0 {
                self.accumulator(group).add_floats(count, sum);
            }
        }
        is_finite
    }

    fn add_extremes(&mut self, packed: &Packed, neutral: i64, choose: impl Fn(i64, i64) -> i64) -> Result<()> {
        let mut extremes = vec![neutral; self.places.len()];
        for (row, (number, group)) in packed.numbers.iter().zip(self.of_rows).enumerate() {
            let extreme = &mut extremes[*group as usize];
            *extreme = choose(*extreme, if packed.is_null(row) { neutral } else { *number });
        }
        self.add_summaries(&self.counts(&packed.nulls), |group| packed.unit.value(extremes[group]))
    }

    /// Skips the rows that repeat an earlier one of the batch.
    fn add_distinct(&mut self, counted: &mut HashSet<(usize, Value)>, seed: u64) -> Result<()> {
        let mut numbering = Numbering::of(self.of_rows.len(), self.operands, seed);
        numbering.split(self.of_rows, seed);
        let (Body::Aggregate(Fold::Count), [operand]) = (self.aggregate.call.callee.body, self.operands) else {
            return self.add_rows(numbering.firsts);
        };
        let mut added_bytes = 0;
        for row in numbering.firsts {
            let (group, value) = (self.of_rows[row as usize] as usize, operand.value(row));
            let bytes = size_of::<(usize, Value)>() + value.size();
            if !value.is_null() && counted.insert((self.places[group], value)) {
                added_bytes += bytes;
                self.accumulator(group).add_integers(1, 0);
            }
        }
        self.groups.memory.grow(added_bytes)
    }

    fn add_rows(&mut self, rows: impl IntoIterator<Item = u32>) -> Result<()> {
        let (mut operands, Groups { groups, memory, .. }) = (Row::new(), &mut *self.groups);
        for row in rows {
            operands.clear();
            operands.extend(self.operands.iter().map(|operand| operand.value(row)));
            let group = &mut groups[self.places[self.of_rows[row as usize] as usize]];
            group.states[self.number].add(self.aggregate, &operands, memory)?;
        }
        Ok(())
    }

    /// Adds to each group so many values, by their sum or extreme.
    fn add_summaries(&mut self, counts: &[i64], value: impl Fn(usize) -> Value) -> Result<()> {
        let Groups { groups, memory, .. } = &mut *self.groups;
        for (group, count) in counts.iter().enumerate().filter(|(_, count)| **count > 0) {
            let accumulator = &mut groups[self.places[group]].states[self.number].accumulator;
            accumulator.add_summary(&self.aggregate.call.callee, &(*count, value(group)), memory)?;
        }
        Ok(())
    }

    /// Returns the rows of each group that are not null. `nulls` is empty if none is.
    fn counts(&self, nulls: &[bool]) -> Vec<i64> {
        if let [_] = self.places {
            return vec![(self.of_rows.len() - nulls.iter().filter(|is_null| **is_null).count()) as i64];
        }
        let mut counts = vec![0; self.places.len()];
        for (row, group) in self.of_rows.iter().enumerate() {
            counts[*group as usize] += i64::from(nulls.get(row) != Some(&true));
        }
        counts
    }

    fn sums(&self, packed: &Packed) -> Vec<i128> {
        if let [_] = self.places {
            return vec![packed.numbers.iter().map(|number| i128::from(*number)).sum()];
        }
        let mut sums = vec![0; self.places.len()];
        packed
            .numbers
            .iter()
            .zip(self.of_rows)
            .for_each(|(number, group)| sums[*group as usize] += i128::from(*number));
        sums
    }

    fn accumulator(&mut self, group: usize) -> &mut Accumulator {
        &mut self.groups.groups[self.places[group]].states[self.number].accumulator
    }
}
