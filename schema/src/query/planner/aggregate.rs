//! Planning an aggregate: from a covering index if that is cheaper, else from the records.

use super::Planner;
use super::access_path::{Access, AccessPath, Element};
use super::optimizer::Requirements;
use crate::catalog::{Collection, Field};
use crate::query::aggregate::{Aggregate, FieldAggregate, GroupKey, Grouping};
use vivarium_storage::FieldId;
use vivarium_storage::key::Direction;
use vivarium_storage::runtime::mutant;

/// An aggregate with its access path.
#[derive(Debug)]
pub(crate) struct AggregatePlan {
    pub(crate) access_path: AccessPath,
    /// For a covering index, the role of each element up to the last one that is needed.
    pub(crate) columns: Option<Vec<Column>>,
    pub(crate) aggregations: Vec<FieldAggregate>,
    /// The group keys; empty if the result is a single row.
    pub(crate) keys: Vec<GroupKey>,
    pub(crate) groups: Option<Grouping>,
}

/// The role of one element of a covering index.
#[derive(Clone, Debug, Default)]
pub(crate) struct Column {
    pub(crate) descending: bool,
    pub(crate) key: Option<usize>,
    pub(crate) aggregation: Option<usize>,
    /// Values are sorted within each group, so duplicates are adjacent.
    pub(crate) sorted: bool,
}

impl AggregatePlan {
    /// An aggregate that is fed with records.
    pub(super) fn of_records(access_path: AccessPath, aggregate: Aggregate) -> AggregatePlan {
        let Aggregate { aggregations, keys, groups } = aggregate;
        AggregatePlan { access_path, columns: None, aggregations, keys, groups }
    }

    pub(super) fn new(
        planner: &Planner<'_>,
        collection: &Collection,
        requirements: &Requirements<'_>,
        aggregate: Aggregate,
    ) -> AggregatePlan {
        let Aggregate { aggregations, keys, groups } = aggregate;
        let planner =
            &Planner { policy: planner.policy.filter(|_| !mutant("aggregate-plan-ignores-rules")), ..*planner };
        let fields = fields_to_read(&keys, &aggregations);
        // An index entry does not show whether the record that it refers to is hidden or erased.
        let is_masked = |id: &FieldId| {
            collection.field(*id).and_then(Field::relation).is_some_and(|(target, _)| planner.may_dangle(target, None))
        };
        let covering =
            AccessPath::covering(planner, collection, requirements, &fields).filter(|_| !fields.iter().any(is_masked));
        let fetching = AccessPath::of(planner, collection, requirements);
        let covering = covering.filter(|covering| covering.cost <= fetching.cost);
        let columns = covering.as_ref().map(|covering| columns(collection, covering, &keys, &aggregations));
        AggregatePlan { access_path: covering.unwrap_or(fetching), columns, aggregations, keys, groups }
    }
}

/// The fields that a covering index must contain.
pub(crate) fn fields_to_read(keys: &[GroupKey], aggregations: &[FieldAggregate]) -> Vec<FieldId> {
    keys.iter().map(|key| key.field).chain(aggregations.iter().filter_map(FieldAggregate::field_to_read)).collect()
}

/// Maps the elements of a covering index to group keys and aggregations.
fn columns(
    collection: &Collection,
    access_path: &AccessPath,
    keys: &[GroupKey],
    aggregations: &[FieldAggregate],
) -> Vec<Column> {
    let Access::Index { index, elements: bound, .. } = &access_path.access else { return Vec::new() };
    let index = collection.index(*index).expect("a choice is used with its own catalog");
    let mut columns = Vec::with_capacity(index.elements.len());
    // Holds while every earlier element is constant or a group key.
    let mut sorted = true;
    for (at, element) in index.elements.iter().enumerate() {
        let key = keys.iter().position(|key| element.json.is_empty() && element.path == [key.field]);
        let fields_to_read = |aggregation: &FieldAggregate| {
            aggregation.field_to_read().is_some_and(|field| element.json.is_empty() && element.path == [field])
        };
        let aggregation = aggregations.iter().position(fields_to_read);
        // An index may contain a field twice; count it once.
        let aggregation =
            aggregation.filter(|_| !columns.iter().any(|column: &Column| column.aggregation == aggregation));
        let descending = element.direction == Direction::Descending;
        columns.push(Column { descending, key, aggregation, sorted });
        let one = bound.get(at).is_some_and(Element::is_single);
        sorted &= one || key.is_some_and(|key| keys[key].bucket.is_none());
    }
    let needed = columns.iter().rposition(|column| column.key.is_some() || column.aggregation.is_some());
    columns.truncate(needed.map_or(0, |last| last + 1));
    columns
}
