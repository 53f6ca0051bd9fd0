//! The aggregator: assigns records to groups, accumulates them, then filters, sorts and pages the groups.

use super::accumulator::{Accumulator, AggregateBudget, Owed, typed};
use super::group_nodes::Leaders;
use crate::TransactionError;
use crate::catalog::Statistic;
use crate::filter::{GroupValues, Truth};
use crate::query::aggregate::{FieldAggregate, GroupKey, GroupOrder, GroupSortKey, Grouping};
use crate::query::order::ReorderedEnum;
use crate::query::planner::access_path::Access;
use crate::query::planner::aggregate::{AggregatePlan, Column};
use crate::running_sum::Total;
use crate::view::Record;
use std::cmp::Ordering;
use std::collections::HashMap;
use std::ops::Range;
use vivarium_storage::key::{self, Direction};
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::{DocumentId, Value, ValueRef};

/// The length of the prefix of every index entry.
const INDEX_BYTES: usize = 8;
/// What the meter is charged for one element of a key, and for adding a record to one of its groups, without the bytes.
const ELEMENT_STEPS: usize = 100;

/// The aggregates of all matching records, or of one group.
#[derive(Debug)]
pub struct AggregateRow {
    /// The values that the group's records share.
    pub keys: Vec<Value>,
    /// The number of records.
    pub count: u64,
    /// The statistics of each aggregated field.
    pub aggregations: Vec<AggregationResult>,
    /// The records of each selection of the group's nodes, in its order.
    pub(crate) nodes: Vec<Vec<DocumentId>>,
    encoded: Vec<u8>,
}

/// The requested statistics of one field.
#[derive(Debug)]
pub struct AggregationResult {
    /// Values that are not null.
    pub count: u64,
    /// Distinct values.
    pub distinct: u64,
    pub(crate) sum: Total,
    pub(crate) average: Total,
    pub(crate) deviation: Total,
    /// The minimum and the maximum.
    pub extremes: Option<(Value, Value)>,
}

impl AggregationResult {
    /// The sum: null without values, `None` if its type cannot hold it exactly.
    pub fn sum(&self) -> Option<ValueRef<'_>> {
        self.sum.exact()
    }

    /// The average: null without values, `None` if it overflows its type.
    pub fn average(&self) -> Option<ValueRef<'_>> {
        self.average.exact()
    }

    /// The standard deviation of a sample: null with fewer than two values, `None` if it overflows a double.
    pub fn deviation(&self) -> Option<ValueRef<'_>> {
        self.deviation.exact()
    }
}

impl GroupValues for AggregateRow {
    fn count(&self) -> i64 {
        i64::try_from(self.count).unwrap_or(i64::MAX)
    }
    fn part(&self, aggregation: usize, part: Statistic) -> ValueRef<'_> {
        let result = &self.aggregations[aggregation];
        let extreme = |of: fn(&(Value, Value)) -> &Value| {
            result.extremes.as_ref().map_or(ValueRef::Null, |both| of(both).scalar().expect("extremes are scalars"))
        };
        match part {
            Statistic::Sum => result.sum.compared(),
            Statistic::Average => result.average.compared(),
            Statistic::Min => extreme(|(least, _)| least),
            Statistic::Max => extreme(|(_, greatest)| greatest),
        }
    }
}

/// The running state of one aggregate.
pub(super) struct Aggregator<'b> {
    pub(super) bound: &'b AggregatePlan,
    pub(super) groups: Vec<Group>,
    /// The groups by their keys.
    places: HashMap<Box<[u8]>, usize>,
    /// The group that the last record belonged to.
    last: usize,
    /// The encoded group key of the current record.
    key: Vec<u8>,
    /// For each key, the range and the encoding of the most recent time bucket.
    buckets: Vec<Option<(Range<i64>, Vec<u8>)>>,
    pub(super) encoded: Vec<u8>,
    sorted: Vec<bool>,
    /// Which column of the covering index each key is.
    key_columns: Vec<usize>,
    ends: Vec<usize>,
    /// If the groups' nodes are wanted: the latest records, each with the position of its group.
    pub(super) unranked: Vec<(usize, Record)>,
    /// The memory of the groups' leaders.
    pub(super) leader_bytes: usize,
}

pub(super) struct Group {
    key: Box<[u8]>,
    pub(super) count: u64,
    pub(super) accumulators: Vec<Accumulator>,
    /// One for each selection of nodes.
    pub(super) leaders: Vec<Leaders>,
}

impl<'b> Aggregator<'b> {
    pub(super) fn new(bound: &'b AggregatePlan) -> Aggregator<'b> {
        let mut sorted = vec![false; bound.aggregations.len()];
        for column in bound.columns.iter().flatten() {
            if let Some(aggregation) = column.aggregation {
                sorted[aggregation] = column.sorted && matches!(bound.access_path.access, Access::Index { .. });
            }
        }
        let buckets = bound.keys.iter().map(|_| None).collect();
        let place = |at: usize| bound.columns.iter().flatten().position(|column| column.key == Some(at));
        let mut aggregate = Aggregator {
            bound,
            groups: Vec::new(),
            places: HashMap::new(),
            last: 0,
            key: Vec::new(),
            buckets,
            encoded: Vec::new(),
            sorted,
            // Only used if an index covers every key.
            key_columns: (0..bound.keys.len()).map(|at| place(at).unwrap_or_default()).collect(),
            ends: Vec::new(),
            unranked: Vec::new(),
            leader_bytes: 0,
        };
        if bound.groups.is_none() {
            aggregate.groups.push(aggregate.group());
        }
        aggregate
    }

    /// True if it is not fed by the pass over the records.
    pub(super) fn is_covered(&self) -> bool {
        self.bound.is_from_indexes()
    }

    fn group(&self) -> Group {
        let accumulator = |(plan, sorted): (_, &bool)| Accumulator::new(plan, *sorted);
        let accumulators = self.bound.aggregations.iter().zip(&self.sorted).map(accumulator).collect();
        let leaders = vec![Leaders::default(); self.bound.nodes().len()];
        Group { key: self.key.as_slice().into(), count: 0, accumulators, leaders }
    }

    /// The position of the current key's group, which is added if it is new.
    fn assign_group(&mut self, budget: &mut AggregateBudget) -> Result<usize, TransactionError> {
        if self.bound.groups.is_some() && self.groups.get(self.last).is_none_or(|group| *group.key != *self.key) {
            // Planted bug: a group whose key recurs after another group's is started again.
            self.last = match self.places.get(self.key.as_slice()) {
                Some(place) if !mutant("recurring-group-is-reset") => *place,
                _ => {
                    budget.take_group(self.key.len())?;
                    self.groups.push(self.group());
                    self.places.insert(self.key.as_slice().into(), self.groups.len() - 1);
                    self.groups.len() - 1
                }
            };
        }
        Ok(self.last)
    }

    /// The position of the group whose keys have these values.
    pub(super) fn place_of<'v>(
        &mut self,
        values: impl Iterator<Item = ValueRef<'v>>,
        budget: &mut AggregateBudget,
    ) -> Result<usize, TransactionError> {
        self.key.clear();
        for (at, (key, value)) in self.bound.keys.iter().zip(values).enumerate() {
            self.push_key(at, key, value);
        }
        self.assign_group(budget)
    }

    /// Adds a record.
    pub(super) fn record(&mut self, record: &Record, budget: &mut AggregateBudget) -> Result<(), TransactionError> {
        let (bound, document) = (self.bound, record.document());
        if !bound.has_plain_keys() {
            return self.record_by_elements(record, budget);
        }
        let place = self.place_of(bound.keys.iter().map(|key| document.field(key.field)), budget)?;
        self.add_to_group(place, record, budget)
    }

    /// Adds a record to the group of each combination of the elements of its keys. They all differ, so the limit on
    /// groups bounds them.
    fn record_by_elements(&mut self, record: &Record, budget: &mut AggregateBudget) -> Result<(), TransactionError> {
        let bound = self.bound;
        let document = record.document();
        let mut elements = Vec::with_capacity(bound.keys.len());
        for (at, key) in bound.keys.iter().enumerate() {
            elements.push(self.distinct_elements(at, document.field(key.field), budget));
        }
        let read = bound.aggregations.iter().filter_map(FieldAggregate::field_to_read);
        let steps = ELEMENT_STEPS + read.map(|field| ELEMENT_STEPS + document.field(field).size()).sum::<usize>();
        let mut chosen = vec![0; elements.len()];
        loop {
            self.key.clear();
            elements.iter().zip(&chosen).for_each(|(all, at)| self.key.extend_from_slice(&all[*at]));
            let known = self.groups.len();
            let place = self.assign_group(budget)?;
            let before = if place < known { self.groups[place].bytes() } else { 0 };
            self.add_to_group(place, record, budget)?;
            budget.owe(Owed {
                steps: steps + self.key.len(),
                bytes: self.groups[place].bytes().saturating_sub(before),
            })?;
            let Some(key) = (0..chosen.len()).rfind(|key| chosen[*key] + 1 < elements[*key].len()) else {
                return Ok(());
            };
            chosen[key] += 1;
            chosen[key + 1..].fill(0);
        }
    }

    /// The distinct encodings of the elements of a key's value. An empty list has that of null.
    fn distinct_elements(&mut self, at: usize, value: ValueRef<'_>, budget: &mut AggregateBudget) -> Vec<Vec<u8>> {
        let bound = self.bound;
        let mut values = if let ValueRef::List(items) = value { Vec::from_iter(items.iter()) } else { vec![value] };
        if values.is_empty() {
            values.push(ValueRef::Null);
        }
        let mut elements = Vec::with_capacity(values.len());
        for value in values {
            self.key.clear();
            self.push_key(at, &bound.keys[at], value);
            budget.owed.steps += ELEMENT_STEPS + self.key.len();
            elements.push(self.key.clone());
        }
        elements.sort_unstable();
        elements.dedup();
        elements
    }

    #[inline]
    fn add_to_group(
        &mut self,
        place: usize,
        record: &Record,
        budget: &mut AggregateBudget,
    ) -> Result<(), TransactionError> {
        let bound = self.bound;
        let document = record.document();
        self.groups[place].count += 1;
        if !bound.nodes().is_empty() {
            self.unranked.push((place, record.clone()));
        }
        for (plan, accumulator) in bound.aggregations.iter().zip(&mut self.groups[place].accumulators) {
            let Some(field) = plan.field_to_read() else { continue };
            let value = document.field(field);
            if value.is_null() {
                continue;
            }
            accumulator.count += 1;
            if plan.wants.sum {
                accumulator.add(&value);
            }
            if plan.wants.deviation {
                accumulator.spread(plan, &value);
            }
            if plan.wants.distinct || plan.wants.extremes {
                accumulator.rank(plan, value, &mut self.encoded, budget)?;
            }
        }
        Ok(())
    }

    /// Adds an entry of the covering index.
    pub(super) fn entry(&mut self, entry: &[u8], budget: &mut AggregateBudget) -> Result<(), TransactionError> {
        let bound = self.bound;
        let columns = bound.columns.as_deref().unwrap_or_default();
        // The end offset of each needed element.
        let mut ends = std::mem::take(&mut self.ends);
        ends.clear();
        let mut rest = &entry[INDEX_BYTES..];
        for column in columns {
            key::split(&mut rest, column.direction())?;
            ends.push(entry.len() - rest.len());
        }
        let element = |column: usize| {
            let start = if column == 0 { INDEX_BYTES } else { ends[column - 1] };
            &entry[start..ends[column]]
        };
        self.key.clear();
        for (at, key) in bound.keys.iter().enumerate() {
            let column = self.key_columns[at];
            if columns[column].descending || key.bucket.is_some() {
                let value = key::decode(&mut element(column), columns[column].direction())?;
                self.push_key(at, key, value.scalar().expect("keys are scalars"));
            } else {
                self.key.extend_from_slice(element(column));
            }
        }
        let place = self.assign_group(budget)?;
        self.groups[place].count += 1;
        for (at, column) in columns.iter().enumerate() {
            let (Some(aggregation), found) = (column.aggregation, element(at)) else { continue };
            let (plan, accumulator) =
                (&bound.aggregations[aggregation], &mut self.groups[place].accumulators[aggregation]);
            if column.is_null(found) {
                // A planted bug: nulls in a covering index are counted as values.
                accumulator.count += u64::from(mutant("index-aggregate-counts-nulls"));
                continue;
            }
            accumulator.count += 1;
            // Distinctness does not depend on the direction of the encoding.
            accumulator.count_distinct(found, budget)?;
            if plan.wants.extremes {
                accumulator.compare(found);
            }
            if plan.wants.sum {
                accumulator.add_encoded(found, column.direction())?;
            }
            if plan.wants.deviation {
                let value = key::decode(&mut element(at), column.direction())?;
                accumulator.spread(plan, &value.scalar().expect("numbers are scalars"));
            }
        }
        self.ends = ends;
        Ok(())
    }

    /// Appends a key, or the start of its time bucket.
    fn push_key(&mut self, at: usize, key: &GroupKey, value: ValueRef<'_>) {
        let Some(bucket) = key.bucket else { return key::encode(value, Direction::Ascending, &mut self.key) };
        let number = match value {
            ValueRef::DateTime(micros) => micros,
            ValueRef::Date(days) => i64::from(days),
            other => return key::encode(other, Direction::Ascending, &mut self.key),
        };
        if !self.buckets[at].as_ref().is_some_and(|(range, _)| range.contains(&number)) {
            let (range, first) = match (value, &key.zone) {
                (ValueRef::DateTime(_), Some(zone)) => {
                    let (first, around) = zone.bucket(bucket, number);
                    (around, Value::DateTime(first))
                }
                (ValueRef::DateTime(_), None) => {
                    let range = bucket.of_instant(number);
                    (range.clone(), Value::DateTime(range.start))
                }
                _ => {
                    let range = bucket.of_day(number);
                    let first = i32::try_from(range.start).expect("buckets of dates are dates");
                    (range, Value::Date(first))
                }
            };
            let mut encoded = Vec::new();
            key::encode_value(&first, Direction::Ascending, &mut encoded);
            self.buckets[at] = Some((range, encoded));
        }
        let (_, encoded) = self.buckets[at].as_ref().expect("it was just found");
        self.key.extend_from_slice(encoded);
    }

    /// The result: the single row, or the page of groups in order; and the number of rows on all pages.
    pub(super) fn finish(self) -> Result<(Vec<AggregateRow>, usize), TransactionError> {
        let bound = self.bound;
        let mut rows = Vec::with_capacity(self.groups.len());
        for group in self.groups {
            let row = row(bound, group)?;
            let having = bound.groups.as_ref().and_then(|groups| groups.having.as_ref());
            if having.is_none_or(|having| having.truth(&row) == Truth::True) {
                rows.push(row);
            }
        }
        let total = rows.len();
        Ok(match &bound.groups {
            Some(groups) if groups.is_paged => (page(groups, rows), total),
            _ => (rows, total),
        })
    }
}

impl Group {
    /// Its memory, approximately. The aggregator has a second copy of the key.
    fn bytes(&self) -> usize {
        let copied: usize = self.accumulators.iter().map(Accumulator::copied_bytes).sum();
        size_of::<Group>() + 2 * self.key.len() + size_of_val(self.accumulators.as_slice()) + copied
    }
}

impl Column {
    fn direction(&self) -> Direction {
        if self.descending { Direction::Descending } else { Direction::Ascending }
    }

    /// Whether an encoded element is null.
    fn is_null(&self, element: &[u8]) -> bool {
        const NULL: u8 = 0x02;
        element == [if self.descending { !NULL } else { NULL }]
    }
}

fn row(bound: &AggregatePlan, group: Group) -> Result<AggregateRow, TransactionError> {
    let mut keys = Vec::with_capacity(bound.keys.len());
    let mut rest: &[u8] = &group.key;
    for key in &bound.keys {
        let value = key::decode(&mut rest, Direction::Ascending)?;
        keys.push(match key.scalar {
            Some(scalar) => typed(scalar, key.scale, &value),
            None => value,
        });
    }
    let result = |(at, (plan, accumulator)): (usize, (&FieldAggregate, Accumulator))| {
        let column = bound.columns.iter().flatten().find(|column| column.aggregation == Some(at));
        let direction = column.map_or(Direction::Ascending, Column::direction);
        let fields_to_read = plan.field_to_read().is_some();
        let count = if fields_to_read { accumulator.count } else { group.count };
        // Ids are unique.
        let distinct = if fields_to_read { accumulator.distinct() } else { group.count };
        let (sum, average, deviation) = (accumulator.sum(plan), accumulator.average(), accumulator.deviation());
        let extremes = accumulator.extremes(plan, direction)?;
        Ok(AggregationResult { count, distinct, sum, average, deviation, extremes })
    };
    let accumulators = bound.aggregations.iter().zip(group.accumulators).enumerate();
    let aggregations = accumulators.map(result).collect::<Result<Vec<AggregationResult>, TransactionError>>()?;
    let nodes = group.leaders.into_iter().map(Leaders::into_ids).collect();
    Ok(AggregateRow { keys, count: group.count, aggregations, nodes, encoded: group.key.into_vec() })
}

/// The requested page of groups, in order.
fn page(groups: &Grouping, mut rows: Vec<AggregateRow>) -> Vec<AggregateRow> {
    let wanted = groups.offset.saturating_add(groups.first);
    let is_reordered = groups.reordered.iter().any(Option::is_some);
    let compare = |one: &AggregateRow, other: &AggregateRow| {
        let by_order = groups.order.iter().map(|order| compared(groups, order, one, other)).find(|order| order.is_ne());
        let by_key = |key| {
            let order = GroupOrder { by: GroupSortKey::Key(key), direction: Direction::Ascending, nulls_first: true };
            compared(groups, &order, one, other)
        };
        let by_keys = || (0..one.keys.len()).filter(|_| is_reordered).map(by_key).find(|order| order.is_ne());
        by_order.or_else(by_keys).unwrap_or_else(|| one.encoded.cmp(&other.encoded))
    };
    if wanted == 0 {
        return Vec::new();
    }
    if wanted < rows.len() {
        sometimes("a page of groups is cut");
        rows.select_nth_unstable_by(wanted - 1, compare);
        rows.truncate(wanted);
    }
    rows.sort_unstable_by(compare);
    rows.drain(..groups.offset.min(rows.len()));
    rows
}

fn compared(groups: &Grouping, order: &GroupOrder, one: &AggregateRow, other: &AggregateRow) -> Ordering {
    fn value<'r>(order: &GroupOrder, row: &'r AggregateRow) -> ValueRef<'r> {
        match order.by {
            GroupSortKey::Count => ValueRef::Int(row.count()),
            GroupSortKey::Key(key) => row.keys[key].scalar().expect("keys are scalars"),
            GroupSortKey::Statistic(aggregation, statistic) => row.part(aggregation, statistic),
        }
    }
    let compare = |one: &AggregateRow, other: &AggregateRow| match order.by {
        GroupSortKey::Statistic(aggregation, Statistic::Sum) => {
            one.aggregations[aggregation].sum.compare(&other.aggregations[aggregation].sum)
        }
        GroupSortKey::Key(key) => {
            let reordered = groups.reordered[key].as_ref();
            ReorderedEnum::rank(reordered, value(order, one))
                .compare(&ReorderedEnum::rank(reordered, value(order, other)))
        }
        GroupSortKey::Count | GroupSortKey::Statistic(..) => value(order, one).compare(&value(order, other)),
    };
    let nulls = if order.nulls_first { Ordering::Less } else { Ordering::Greater };
    match (value(order, one).is_null(), value(order, other).is_null()) {
        (true, true) => Ordering::Equal,
        (true, false) => nulls,
        (false, true) => nulls.reverse(),
        (false, false) => match order.direction {
            Direction::Ascending => compare(one, other),
            Direction::Descending => compare(other, one),
        },
    }
}
