//! Sorted copies of a searched relation: of all its rows, or of those that have the keys of a batch.

use std::{collections::HashSet, ops::Range, sync::Arc};

use super::{Env, Pushdown, Reservation, Stream};
use crate::{
    Comparison, Filter, Result, Row, Value,
    plan::{Probe, Search},
};

/// Rows of the relation, in the order of each probe's keys.
pub(super) struct Sorted {
    /// `None` if it has the whole relation.
    pub batch: Option<Batch>,
    /// The values of the search's slots, row after row.
    values: Vec<Value>,
    indexes: Vec<Index>,
    _memory: Reservation,
}

/// The keys whose rows a copy has. Its search has one probe.
pub(super) struct Batch {
    /// The positions of the equalities whose values make up a key.
    pub terms: Range<usize>,
    /// Ascending.
    pub keys: Vec<Row>,
}

#[derive(Default)]
struct Index {
    /// The keys of a probe's terms, row after row.
    keys: Vec<Value>,
    /// The rows without a null key, ascending by their keys.
    rows: Vec<usize>,
}

impl Env {
    /// Reads the rows that satisfy the conditions which all searches share.
    pub(super) fn narrowed(&self, search: &Search, filters: Vec<Filter>) -> Result<Stream> {
        let seed = vec![Value::Null; search.slots.last().map_or(0, |last| last + 1)];
        self.filter(&search.input, &search.narrowing[..].into(), &seed, Pushdown { filters, ..Pushdown::default() })
    }

    /// Copies `rows`. Returns `None` if they take more than `bytes_max`.
    pub(super) fn sorted(
        &self,
        search: &Search,
        rows: &mut dyn Iterator<Item = Result<Row>>,
        batch: Option<Batch>,
        bytes_max: usize,
    ) -> Result<Option<Sorted>> {
        let mut indexes: Vec<Index> = search.probes.iter().map(|_| Index::default()).collect();
        let (mut values, mut memory, mut count) = (Vec::new(), self.context.reserve(), 0);
        let (mut seen, mut seen_memory) = (HashSet::<Row>::new(), self.context.reserve());
        batch.iter().flat_map(|batch| &batch.keys).try_for_each(|key| memory.hold(key))?;
        for row in rows {
            let mut row = row?;
            if memory.bytes() + seen_memory.bytes() > bytes_max {
                return Ok(None);
            }
            for (probe, index) in search.probes.iter().zip(&mut indexes) {
                for term in &probe.terms {
                    index.keys.push(self.evaluate(&term.key, &row)?);
                }
            }
            if search.needs_one_row {
                let (keys, start) = (&mut indexes[0].keys, count * search.probes[0].terms.len());
                if seen.contains(&keys[start..]) {
                    keys.truncate(start);
                    continue;
                }
                seen_memory.hold(&keys[start..])?;
                seen.insert(keys[start..].to_vec());
            }
            for (probe, index) in search.probes.iter().zip(&mut indexes) {
                let keys = &index.keys[count * probe.terms.len()..];
                memory.hold(keys)?;
                index.rows.extend((!keys.iter().any(Value::is_null)).then_some(count));
            }
            values.extend(search.slots.iter().map(|slot| std::mem::take(&mut row[*slot])));
            memory.hold(&values[count * search.slots.len()..])?;
            count += 1;
        }
        for (probe, Index { keys, rows }) in search.probes.iter().zip(&mut indexes) {
            let (keys, width) = (&*keys, probe.terms.len());
            rows.sort_by_key(|row| &keys[row * width..][..width]);
        }
        Ok(Some(Sorted { batch, values, indexes, _memory: memory }))
    }

    /// Returns the rows of a copy that the probes find with these values.
    pub(super) fn found(&self, copy: Arc<Sorted>, search: Arc<Search>, values: &[Row], seed: Row) -> Stream {
        let mut ranges: Vec<(usize, Range<usize>)> = Vec::new();
        for (at, (probe, values)) in search.probes.iter().zip(values).enumerate() {
            let range = |values: &[Value]| (at, copy.indexes[at].range(probe, values));
            match &values[0] {
                Value::Array(list) if probe.terms[0].is_list => ranges.extend(list.items.chunks(1).map(range)),
                _ => ranges.push(range(values)),
            }
        }
        let (context, mut seen, may_repeat) = (self.context.clone(), HashSet::new(), ranges.len() > 1);
        let places = ranges.into_iter().flat_map(|(probe, range)| range.map(move |at| (probe, at)));
        Stream::new(places.filter_map(move |(probe, at)| {
            let at = copy.indexes[probe].rows[at];
            if may_repeat && !seen.insert(at) {
                return context.step().err().map(Err);
            }
            let (mut row, values) = (seed.clone(), &copy.values[at * search.slots.len()..]);
            search.slots.iter().zip(values).for_each(|(slot, value)| row[*slot] = value.clone());
            Some(context.step().map(|()| row))
        }))
    }
}

impl Sorted {
    /// Whether it has all rows that the probes find with these values.
    pub(super) fn covers(&self, values: &[Row]) -> bool {
        self.batch.as_ref().is_none_or(|batch| {
            let key = &values[0][batch.terms.clone()];
            key.iter().any(Value::is_null) || batch.keys.binary_search_by(|each| each[..].cmp(key)).is_ok()
        })
    }
}

impl Index {
    /// Returns the part of `rows` that satisfies a probe with these values.
    fn range(&self, probe: &Probe, values: &[Value]) -> Range<usize> {
        let mut range = if values.iter().any(Value::is_null) { 0..0 } else { 0..self.rows.len() };
        for (at, (term, value)) in probe.terms.iter().zip(values).enumerate() {
            let (rows, key) = (&self.rows[range.clone()], |row: &usize| &self.keys[row * values.len() + at]);
            let below = range.start + rows.partition_point(|row| key(row) < value);
            let through = range.start + rows.partition_point(|row| key(row) <= value);
            range = match term.comparison {
                Comparison::Equal => below..through,
                Comparison::NotEqual => range,
                Comparison::Less => range.start..below,
                Comparison::LessOrEqual => range.start..through,
                Comparison::Greater => through..range.end,
                Comparison::GreaterOrEqual => below..range.end,
            };
        }
        range
    }
}
