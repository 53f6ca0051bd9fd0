//! The aggregates of a select: statistics of fields, over all matching records or by group.

use super::order::Order;
use crate::catalog::{Aggregation, Field, FieldKind, Scalar, Statistic};
use crate::filter::Having;
use crate::scalar::{Bucket, Zone};
use vivarium_storage::FieldId;
use vivarium_storage::key::Direction;

/// One aggregation over the records of a select. The default only counts them.
#[derive(Debug, Default)]
pub struct Aggregate {
    pub(crate) aggregations: Vec<FieldAggregate>,
    /// `GROUP BY`; empty if the result is a single row.
    pub(crate) keys: Vec<GroupKey>,
    pub(crate) groups: Option<Grouping>,
    /// It has no groups, and nobody looks at its counts.
    pub(crate) is_uncounted: bool,
}

/// The statistics to compute for a field in addition to its count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RequiredStatistics {
    /// The number of distinct values.
    pub distinct: bool,
    /// Sum and average.
    pub sum: bool,
    /// Minimum and maximum.
    pub extremes: bool,
    /// The standard deviation.
    pub deviation: bool,
}

impl Aggregate {
    /// A row for each of the first `limit` groups, in the order of their keys. `None` unless each field is a key
    /// with one value.
    pub fn grouped_by(fields: &[&Field], limit: usize) -> Option<Aggregate> {
        let key = |field: &&Field| field.key_form().map(|_| GroupKey::of(field, None)).filter(GroupKey::is_one_value);
        let keys = fields.iter().map(key).collect::<Option<_>>()?;
        let reordered = vec![None; fields.len()];
        let groups = Some(Grouping {
            having: None,
            order: Vec::new(),
            reordered,
            first: limit,
            offset: 0,
            is_paged: true,
            nodes: Vec::new(),
        });
        Some(Aggregate { aggregations: Vec::new(), keys, groups, is_uncounted: false })
    }

    /// Returns all groups as they were met, and fails if there are more than the limit.
    pub(crate) fn unpaged(self) -> Aggregate {
        Aggregate { groups: self.groups.map(|groups| Grouping { is_paged: false, ..groups }), ..self }
    }

    /// Adds statistics of a field and returns their position in each row. `None` if the field's type does not have them.
    pub fn add(&mut self, field: &Field, wants: RequiredStatistics) -> Option<usize> {
        let added = FieldAggregate { wants, ..FieldAggregate::of(field)? };
        let is_supported = (!wants.sum || added.aggregation.sum().is_some())
            && (!wants.extremes || added.scalar().is_some())
            && (!wants.deviation || added.aggregation.is_number());
        is_supported.then(|| add_field_aggregate(&mut self.aggregations, added))
    }
}

/// The aggregation of one field.
#[derive(Clone, Debug)]
pub(crate) struct FieldAggregate {
    /// `None` for `id`, which every record has one of.
    pub(crate) field: Option<FieldId>,
    pub(crate) aggregation: Aggregation,
    /// The declared scale of a decimal field.
    pub(crate) scale: Option<u32>,
    /// The field is never null.
    pub(crate) required: bool,
    pub(crate) wants: RequiredStatistics,
}

impl FieldAggregate {
    /// `None` if the field cannot be aggregated.
    pub(crate) fn of(field: &Field) -> Option<FieldAggregate> {
        Some(FieldAggregate {
            field: Some(field.id),
            aggregation: field.aggregation()?,
            scale: field.precision.map(|precision| precision.scale),
            required: field.is_non_null(),
            wants: RequiredStatistics::default(),
        })
    }

    /// The scalar of the minimum and maximum, if the field has them.
    pub(crate) fn scalar(&self) -> Option<Scalar> {
        self.aggregation.extreme()
    }

    pub(crate) fn ids() -> FieldAggregate {
        let (aggregation, wants) = (Aggregation::Count, RequiredStatistics::default());
        FieldAggregate { field: None, aggregation, scale: None, required: true, wants }
    }

    /// The field whose values must be read; `None` if the record count is enough.
    pub(crate) fn field_to_read(&self) -> Option<FieldId> {
        self.field.filter(|_| !self.required || self.wants != RequiredStatistics::default())
    }
}

/// Adds an aggregation, or merges it into that of the same field, and returns its position.
pub(crate) fn add_field_aggregate(aggregations: &mut Vec<FieldAggregate>, wanted: FieldAggregate) -> usize {
    if let Some(at) = aggregations.iter().position(|aggregation| aggregation.field == wanted.field) {
        let wants = &mut aggregations[at].wants;
        wants.distinct |= wanted.wants.distinct;
        wants.sum |= wanted.wants.sum;
        wants.extremes |= wanted.wants.extremes;
        wants.deviation |= wanted.wants.deviation;
        return at;
    }
    aggregations.push(wanted);
    aggregations.len() - 1
}

/// One `GROUP BY` key.
#[derive(Clone, Debug)]
pub(crate) struct GroupKey {
    pub(crate) field: FieldId,
    pub(crate) source: KeySource,
    pub(crate) bucket: Option<Bucket>,
    /// The zone of the buckets of instants; `None` for UTC.
    pub(crate) zone: Option<Zone>,
    /// The key's type, if it is a scalar.
    pub(crate) scalar: Option<Scalar>,
    pub(crate) scale: Option<u32>,
}

/// Where the values of a key come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KeySource {
    /// The field has one value.
    Value,
    /// The field is a list, and a record is in the group of each element.
    Elements,
    /// The field is a relation that the record does not hold, and a record is in the group of each visible relative.
    Relatives,
}

/// The filter, order and page of the groups.
#[derive(Debug)]
pub(crate) struct Grouping {
    pub(crate) having: Option<Having>,
    pub(crate) order: Vec<GroupOrder>,
    /// One for each of [`Aggregate::keys`].
    pub(crate) reordered: Vec<Option<super::order::ReorderedEnum>>,
    pub(crate) first: usize,
    pub(crate) offset: usize,
    /// If not, all groups are returned in the order in which they were met, and more than `first` are an error.
    pub(crate) is_paged: bool,
    /// Each selection of the groups' records.
    pub(crate) nodes: Vec<GroupNodes>,
}

/// The first records of each group, in some order.
#[derive(Debug)]
pub(crate) struct GroupNodes {
    pub(crate) order: Order,
    pub(crate) first: usize,
}

/// One sort key of groups. Ties are broken by the group keys.
#[derive(Clone, Copy, Debug)]
pub(crate) struct GroupOrder {
    pub(crate) by: GroupSortKey,
    pub(crate) direction: Direction,
    pub(crate) nulls_first: bool,
}

/// The sort key of groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GroupSortKey {
    Count,
    /// An index into [`Aggregate::keys`].
    Key(usize),
    /// A statistic of one of [`Aggregate::aggregations`].
    Statistic(usize, Statistic),
}

impl GroupKey {
    pub(crate) fn of(field: &Field, bucket: Option<Bucket>) -> GroupKey {
        let scalar = if let FieldKind::Scalar(scalar) = field.kind { Some(scalar) } else { None };
        let scale = field.precision.map(|precision| precision.scale);
        let source = if field.is_to_many() || field.computed_relation().is_some() {
            KeySource::Relatives
        } else if field.list.is_some() {
            KeySource::Elements
        } else {
            KeySource::Value
        };
        GroupKey { field: field.id, source, bucket, zone: None, scalar, scale }
    }

    /// Whether an index entry or a column can have its value.
    pub(crate) fn is_one_value(&self) -> bool {
        self.source == KeySource::Value
    }
}
