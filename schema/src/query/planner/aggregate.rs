//! Planning an aggregate: from the ends of indexes or from a covering index if that is cheaper, else from the records.

use super::access_path::{Access, AccessPath, Element};
use super::alternatives::{Alternative, Paths};
use super::optimizer::Requirements;
use super::{Planner, SelectPlan};
use crate::catalog::{Collection, Field, Index};
use crate::filter::{Filter, Operator, Predicate, Test};
use crate::query::aggregate::{Aggregate, FieldAggregate, GroupKey, GroupNodes, Grouping};
use crate::query::{Order, RequiredStatistics, Select, Window};
use vivarium_storage::key::Direction;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{FieldId, meter};

/// An aggregate with its access path.
#[derive(Debug)]
pub(crate) struct AggregatePlan {
    pub(crate) access_path: AccessPath,
    /// The paths that take over, in order, if the access path gives up.
    pub(crate) alternatives: Vec<Alternative>,
    /// For a covering index, the role of each element up to the last one that is needed.
    pub(crate) columns: Option<Vec<Column>>,
    /// If only minima and maxima are wanted: selects of the records that have them, which are all that is aggregated.
    pub(crate) ends: Vec<SelectPlan>,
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
        let Aggregate { aggregations, keys, groups, .. } = aggregate;
        let alternatives = Vec::new();
        AggregatePlan { access_path, alternatives, columns: None, ends: Vec::new(), aggregations, keys, groups }
    }

    pub(super) fn new(
        planner: &Planner<'_>,
        collection: &Collection,
        requirements: &Requirements<'_>,
        aggregate: Aggregate,
    ) -> AggregatePlan {
        let Aggregate { aggregations, keys, groups, is_uncounted } = aggregate;
        let planner =
            &Planner { policy: planner.policy.filter(|_| !mutant("aggregate-plan-ignores-rules")), ..*planner };
        let has_nodes = groups.as_ref().is_some_and(|groups| !groups.nodes.is_empty());
        let fields = fields_to_read(&keys, &aggregations);
        // An index entry does not show whether the record that it refers to is hidden or erased.
        let is_masked = |id: &FieldId| {
            collection.field(*id).and_then(Field::relation).is_some_and(|(target, _)| planner.may_dangle(target, None))
        };
        let may_cover = keys.iter().all(GroupKey::is_one_value) && !fields.iter().any(is_masked);
        let covering = AccessPath::covering(planner, collection, requirements, &fields).filter(|_| may_cover);
        let fetching = Paths::new(planner, collection, requirements);
        let covering = covering.filter(|covering| covering.cost <= fetching.first.cost && !has_nodes);
        let columns = covering.as_ref().map(|covering| columns(collection, covering, &keys, &aggregations));
        let Paths { first: access_path, alternatives, .. } = covering.map_or(fetching, Paths::of);
        let of_field = |aggregation| ends(planner, collection, requirements, aggregation);
        let ends = aggregations.iter().filter(|_| is_uncounted).map(of_field).collect::<Option<Vec<_>>>();
        let ends = Vec::from_iter(ends.into_iter().flatten().flatten());
        // Without a filter each end is one seek, however wrong the estimate of the whole range is.
        let are_seeks = ends.iter().all(|end| end.access_path.residual.is_none());
        let cost: f64 = ends.iter().map(|end| end.access_path.cost).sum();
        if let Some(first) = ends.first().filter(|_| are_seeks || cost < access_path.cost) {
            let access_path = first.access_path.clone();
            let alternatives = Vec::new();
            return AggregatePlan { access_path, alternatives, columns: None, ends, aggregations, keys, groups };
        }
        AggregatePlan { access_path, alternatives, columns, ends: Vec::new(), aggregations, keys, groups }
    }

    /// The selections of each group's records. They need a pass over the records.
    pub(crate) fn nodes(&self) -> &[GroupNodes] {
        self.groups.as_ref().map_or(&[], |groups| &groups.nodes)
    }

    /// Whether each record is in exactly one group, which its own values tell.
    pub(crate) fn has_plain_keys(&self) -> bool {
        self.keys.iter().all(GroupKey::is_one_value)
    }

    /// Whether it needs no pass over the records.
    pub(crate) fn is_from_indexes(&self) -> bool {
        self.columns.is_some() || !self.ends.is_empty()
    }
}

/// The selects of a record with the least and one with the greatest value, if only those are wanted and indexes have them.
fn ends(
    planner: &Planner<'_>,
    collection: &Collection,
    requirements: &Requirements<'_>,
    aggregation: &FieldAggregate,
) -> Option<[SelectPlan; 2]> {
    let only_extremes = RequiredStatistics { extremes: true, ..RequiredStatistics::default() };
    let field = aggregation.field.filter(|_| aggregation.wants == only_extremes)?;
    let has_field = |index: &Index| index.elements.iter().any(|element| element.path == [field]);
    if !collection.indexes.iter().any(has_field) {
        return None;
    }
    let not_null = (!aggregation.required && !mutant("end-of-index-may-be-null")).then(|| {
        let root = Predicate::Value { field, test: Test { operators: vec![Operator::IsNull(false)], folded: false } };
        Filter { collection: collection.id, root, relations: Vec::new(), requires: None }
    });
    let predicate = requirements.filter.cloned().into_iter().chain(not_null).reduce(Filter::and);
    let plan = |order| {
        meter::keep(predicate.as_ref().map_or(0, Filter::bytes));
        let (via, predicate) = (requirements.via, predicate.clone());
        planner.plan(Select { via, predicate, order, ..Select::new(collection, Window::first(1)) })
    };
    let end = |direction| {
        let plain = plan(Order::by_fields(collection, &[(field, direction)]));
        let mut continued = plain.continued_orders(collection, |_| true).into_iter().map(plan);
        let best = continued.find(|other| other.improves_on(&plain)).unwrap_or(plain);
        (best.access_path.needs_no_sort() && !best.access_path.has_scan()).then_some(best)
    };
    Some([end(Direction::Ascending)?, end(Direction::Descending)?])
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
