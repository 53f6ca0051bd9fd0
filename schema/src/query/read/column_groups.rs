//! Aggregates from columns. A batch looks each of its groups up once, and then adds up one column after the other.

use super::accumulator::AggregateBudget;
use super::groups::Aggregator;
use crate::TransactionError;
use crate::catalog::Aggregation;
use crate::view::ColumnBatch;
use vivarium_storage::document::Column;

/// The most combinations of the keys' codes that get a table. With more, each row looks its group up.
const COMBINATIONS_MAX: u32 = 1 << 16;
const UNSEEN: u32 = u32::MAX;

/// The groups of one batch.
struct BatchGroups {
    /// For each matching row, a position in `places`.
    of_rows: Vec<u32>,
    /// Positions among the aggregator's groups. They may repeat.
    places: Vec<usize>,
}

/// The values of one column in one group of a batch, without nulls.
#[derive(Clone)]
struct CodeSummary {
    count: u32,
    least: u32,
    greatest: u32,
    sum: u64,
}

impl Aggregator<'_> {
    /// Adds the matching rows of a batch.
    pub(super) fn columns(
        &mut self,
        batch: &ColumnBatch,
        budget: &mut AggregateBudget,
    ) -> Result<(), TransactionError> {
        let groups = self.groups_of(batch, budget)?;
        let mut counts = vec![0_u64; groups.places.len()];
        groups.of_rows.iter().for_each(|group| counts[*group as usize] += 1);
        groups.places.iter().zip(counts).for_each(|(place, count)| self.groups[*place].count += count);
        (0..self.bound.aggregations.len()).try_for_each(|nth| self.add_column(nth, batch, &groups, budget))
    }

    fn groups_of(
        &mut self,
        batch: &ColumnBatch,
        budget: &mut AggregateBudget,
    ) -> Result<BatchGroups, TransactionError> {
        let keys = Vec::from_iter(self.bound.keys.iter().map(|key| batch.column(key.field)));
        let combinations = keys.iter().try_fold(1_u32, |count, key| count.checked_mul(key.code_count()));
        let (mut of_rows, count) = match combinations.filter(|count| *count <= COMBINATIONS_MAX) {
            Some(count) => (combined_codes(&keys, &batch.rows), count as usize),
            None => ((0..batch.rows.len() as u32).collect(), batch.rows.len()),
        };
        let (mut seen, mut places) = (vec![UNSEEN; count], Vec::new());
        for (combination, row) in of_rows.iter_mut().zip(&batch.rows) {
            let group = &mut seen[*combination as usize];
            if *group == UNSEEN {
                *group = places.len() as u32;
                places.push(self.place_of(keys.iter().map(|key| key.value(key.codes()[*row as usize])), budget)?);
            }
            *combination = *group;
        }
        Ok(BatchGroups { of_rows, places })
    }

    fn add_column(
        &mut self,
        nth: usize,
        batch: &ColumnBatch,
        groups: &BatchGroups,
        budget: &mut AggregateBudget,
    ) -> Result<(), TransactionError> {
        let plan = &self.bound.aggregations[nth];
        let Some(column) = plan.field_to_read().map(|field| batch.column(field)) else { return Ok(()) };
        let codes = batch.rows.iter().map(|row| column.codes()[*row as usize]);
        let values = codes.zip(&groups.of_rows).filter(|(code, _)| *code != 0);
        let mut summaries = vec![CodeSummary { count: 0, least: u32::MAX, greatest: 0, sum: 0 }; groups.places.len()];
        values.clone().for_each(|(code, group)| summaries[*group as usize].add(code));
        let (origin, wants) = (column.origin().filter(|_| plan.aggregation != Aggregation::Float), plan.wants);
        let ranks_each = wants.distinct || wants.extremes && !column.is_sorted();
        for (place, summary) in groups.places.iter().zip(summaries).filter(|(_, summary)| summary.count > 0) {
            let accumulator = &mut self.groups[*place].accumulators[nth];
            accumulator.count += u64::from(summary.count);
            if let Some((origin, scale)) = origin {
                accumulator.add_scaled(origin * i128::from(summary.count) + i128::from(summary.sum), scale);
            }
            if wants.extremes && !ranks_each {
                accumulator.rank(plan, column.value(summary.least), &mut self.encoded, budget)?;
                accumulator.rank(plan, column.value(summary.greatest), &mut self.encoded, budget)?;
            }
        }
        let adds_each = wants.sum && origin.is_none();
        for (code, group) in values.take_while(|_| adds_each || ranks_each || wants.deviation) {
            let accumulator = &mut self.groups[groups.places[*group as usize]].accumulators[nth];
            if adds_each {
                accumulator.add(&column.value(code));
            }
            if wants.deviation {
                accumulator.spread(plan, &column.value(code));
            }
            if ranks_each {
                accumulator.rank(plan, column.value(code), &mut self.encoded, budget)?;
            }
        }
        Ok(())
    }
}

impl CodeSummary {
    fn add(&mut self, code: u32) {
        self.count += 1;
        self.sum += u64::from(code);
        (self.least, self.greatest) = (self.least.min(code), self.greatest.max(code));
    }
}

/// For each row, the number whose digits are its codes.
fn combined_codes(keys: &[&Column], rows: &[u32]) -> Vec<u32> {
    let mut combined = vec![0; rows.len()];
    for (codes, base) in keys.iter().map(|key| (key.codes(), key.code_count())) {
        combined.iter_mut().zip(rows).for_each(|(number, row)| *number = *number * base + codes[*row as usize]);
    }
    combined
}
