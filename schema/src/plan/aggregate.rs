//! Plans the `aggregate` and `groups` fields of a connection.

use super::build::{Builder, unplanned};
use super::collect::CollectedField;
use super::selection::{json_string, location, selected};
use super::template::Template;
use super::tree::{Leaf, RecordPlan, Selected, Slot};
use crate::ApiError;
use crate::catalog::Collection;
use crate::query::RequiredStatistics;
use crate::query::aggregate::FieldAggregate;
use crate::query::aggregate::add_field_aggregate;
use vivarium_storage::meter;
use vivarium_storage::{CollectionId, FieldId};

/// One aggregate over the records of a connection.
#[derive(Debug)]
pub(crate) struct AggregateNode {
    pub(crate) slot: usize,
    /// The selections over records that group keys refer to.
    pub(crate) relations: Vec<RelationPlan>,
    /// The selections of the groups' own records, in the order of [`GroupTemplates::nodes`].
    pub(crate) nodes: Vec<RecordPlan>,
    /// The slot of each of them.
    pub(crate) nodes_slots: Vec<usize>,
}

impl AggregateNode {
    /// An aggregate that selects no records.
    pub(super) fn new(slot: usize) -> AggregateNode {
        AggregateNode { slot, relations: Vec::new(), nodes: Vec::new(), nodes_slots: Vec::new() }
    }
}

/// A selection over the records that a key of groups refers to.
#[derive(Debug)]
pub(crate) struct RelationPlan {
    pub(crate) field: FieldId,
    pub(crate) record: RecordPlan,
}

/// The unbound arguments of an aggregate.
#[derive(Debug)]
pub(crate) struct AggregateSlot {
    pub(crate) collection: CollectionId,
    /// The slot of the list whose records are aggregated.
    pub(crate) list: usize,
    /// Its position among the aggregates of that list.
    pub(crate) position: usize,
    /// As in [`super::tree::ListSlot`].
    pub(crate) within: Option<usize>,
    pub(crate) name: Box<str>,
    pub(crate) location: (u32, u32),
    pub(crate) filter: Option<Template>,
    pub(crate) aggregations: Vec<FieldAggregate>,
    pub(crate) groups: Option<GroupTemplates>,
    /// Without groups: whether the count of the records or of a field is selected.
    pub(crate) shows_counts: bool,
}

/// The arguments of `groups` or `groupCount`.
#[derive(Debug)]
pub(crate) struct GroupTemplates {
    pub(crate) by: Template,
    pub(crate) time_zone: Option<Template>,
    pub(crate) having: Option<Template>,
    pub(crate) order: Option<Template>,
    pub(crate) first: Option<Template>,
    pub(crate) offset: Option<Template>,
    /// The groups are only counted.
    pub(crate) is_count: bool,
    pub(crate) nodes: Vec<NodesTemplates>,
}

/// The arguments of a group's `nodes`.
#[derive(Debug)]
pub(crate) struct NodesTemplates {
    pub(crate) name: Box<str>,
    pub(crate) location: (u32, u32),
    pub(crate) order: Option<Template>,
    pub(crate) first: Option<Template>,
}

/// A field of an aggregate.
#[derive(Debug)]
pub(crate) enum AggregateField {
    Typename(Box<[u8]>),
    Count,
    Aggregation { aggregation: usize, fields: Vec<Selected<AggregationField>> },
}

/// One statistic of an aggregated field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AggregationField {
    Typename,
    Count,
    CountDistinct,
    Sum,
    Average,
    Deviation,
    Min,
    Max,
}

/// A field of a group.
#[derive(Debug)]
pub(crate) enum GroupField {
    Typename(Box<[u8]>),
    Key(Vec<Selected<KeyField>>),
    Aggregate(Vec<Selected<AggregateField>>),
    /// An index into [`AggregateNode::nodes`].
    Nodes(usize),
}

/// A field of a group's key.
#[derive(Debug)]
pub(crate) enum KeyField {
    Typename(Box<[u8]>),
    Value {
        field: FieldId,
        leaf: Leaf,
    },
    /// An index into [`AggregateNode::relations`].
    Record {
        field: FieldId,
        relation: usize,
    },
}

impl AggregateField {
    pub(super) fn shows_a_count(&self) -> bool {
        match self {
            AggregateField::Typename(_) => false,
            AggregateField::Count => true,
            AggregateField::Aggregation { fields, .. } => fields.iter().any(|it| it.kind == AggregationField::Count),
        }
    }
}

impl RequiredStatistics {
    fn add(&mut self, field: AggregationField) {
        match field {
            AggregationField::Typename | AggregationField::Count => {}
            AggregationField::CountDistinct => self.distinct = true,
            AggregationField::Sum | AggregationField::Average => self.sum = true,
            AggregationField::Deviation => self.deviation = true,
            AggregationField::Min | AggregationField::Max => self.extremes = true,
        }
    }
}

impl<'d> Builder<'d> {
    /// Plans `aggregate`. All its selections in one connection share one list of aggregations.
    pub(super) fn aggregate(
        &mut self,
        field: &CollectedField<'d>,
        collection: &'d Collection,
        aggregations: &mut Vec<FieldAggregate>,
    ) -> Result<Vec<Selected<AggregateField>>, ApiError> {
        let collected = self.collect(&collection.aggregate_type(), &field.selections())?;
        let mut fields = Vec::with_capacity(collected.len());
        for (at, field) in collected.iter().enumerate() {
            let kind = match field.name() {
                "__typename" => AggregateField::Typename(json_string(&collection.aggregate_type())),
                "count" => AggregateField::Count,
                name => {
                    let plan = match collection.any_field_named(name) {
                        None if name == "id" => Some(FieldAggregate::ids()),
                        known => known.and_then(FieldAggregate::of),
                    };
                    let mut plan = plan.ok_or_else(|| unplanned(field.field()))?;
                    let fields = self.aggregation_fields(field)?;
                    fields.iter().for_each(|field| plan.wants.add(field.kind));
                    AggregateField::Aggregation { aggregation: add_field_aggregate(aggregations, plan), fields }
                }
            };
            fields.push(selected(self.lines, field, at, kind));
        }
        Ok(fields)
    }

    fn aggregation_fields(&mut self, field: &CollectedField<'d>) -> Result<Vec<Selected<AggregationField>>, ApiError> {
        self.simple(field, |name| match name {
            "__typename" => Some(AggregationField::Typename),
            "count" => Some(AggregationField::Count),
            "countDistinct" => Some(AggregationField::CountDistinct),
            "sum" => Some(AggregationField::Sum),
            "avg" => Some(AggregationField::Average),
            "stddev" => Some(AggregationField::Deviation),
            "min" => Some(AggregationField::Min),
            "max" => Some(AggregationField::Max),
            _ => None,
        })
    }

    /// Plans `groups`. Each selection is an aggregate of its own.
    pub(super) fn groups(
        &mut self,
        field: &CollectedField<'d>,
        collection: &'d Collection,
        list: usize,
    ) -> Result<(AggregateNode, Vec<Selected<GroupField>>), ApiError> {
        let arguments = field.field();
        let argument = |name| self.argument(arguments, name);
        let groups = GroupTemplates {
            by: argument("by").expect("by is required"),
            time_zone: argument("timeZone"),
            having: argument("having"),
            order: argument("orderBy"),
            first: argument("first"),
            offset: argument("offset"),
            is_count: false,
            nodes: Vec::new(),
        };
        let place = (field.key, location(self.lines, field));
        let slot = self.aggregate_slot(list, place, Vec::new(), Some(groups));
        self.within.push(slot);
        let (mut aggregations, mut node) = (Vec::new(), AggregateNode::new(slot));
        let collected = self.collect(&collection.group_type(), &field.selections())?;
        let mut fields = Vec::with_capacity(collected.len());
        for (at, field) in collected.iter().enumerate() {
            let kind = match field.name() {
                "__typename" => GroupField::Typename(json_string(&collection.group_type())),
                "key" => GroupField::Key(self.key_fields(field, collection, &mut node.relations)?),
                "nodes" => self.group_nodes(field, collection, &mut node)?,
                "aggregate" => GroupField::Aggregate(self.aggregate(field, collection, &mut aggregations)?),
                _ => return Err(unplanned(field.field())),
            };
            fields.push(selected(self.lines, field, at, kind));
        }
        self.within.pop();
        if let Slot::Aggregate(aggregate) = &mut self.slots[slot] {
            aggregate.aggregations = aggregations;
        }
        Ok((node, fields))
    }

    /// Plans a group's `nodes`.
    fn group_nodes(
        &mut self,
        field: &CollectedField<'d>,
        collection: &'d Collection,
        node: &mut AggregateNode,
    ) -> Result<GroupField, ApiError> {
        let [order, first] = ["orderBy", "first"].map(|name| self.argument(field.field(), name));
        let templates = NodesTemplates { name: field.key.into(), location: location(self.lines, field), order, first };
        if let Slot::Aggregate(aggregate) = &mut self.slots[node.slot]
            && let Some(groups) = &mut aggregate.groups
        {
            groups.nodes.push(templates);
        }
        let nth = node.nodes.len();
        let slot = self.slot(Slot::GroupNodes { groups: node.slot, nth });
        self.within.push(slot);
        node.nodes.push(self.record(collection, &field.selections())?);
        node.nodes_slots.push(slot);
        self.within.pop();
        Ok(GroupField::Nodes(nth))
    }

    /// Plans `groupCount`, as an empty page of groups.
    pub(super) fn group_count(&mut self, field: &CollectedField<'d>, list: usize) -> AggregateNode {
        let [by, time_zone, having] = ["by", "timeZone", "having"].map(|name| self.argument(field.field(), name));
        let (by, nodes) = (by.expect("by is required"), Vec::new());
        let groups =
            GroupTemplates { by, time_zone, having, order: None, first: None, offset: None, is_count: true, nodes };
        let place = (field.key, location(self.lines, field));
        AggregateNode::new(self.aggregate_slot(list, place, Vec::new(), Some(groups)))
    }

    /// Adds the slot of an aggregate over a list.
    pub(super) fn aggregate_slot(
        &mut self,
        list_slot: usize,
        (name, location): (&str, (u32, u32)),
        aggregations: Vec<FieldAggregate>,
        groups: Option<GroupTemplates>,
    ) -> usize {
        let slot = self.slots.len();
        let Slot::List(list) = &mut self.slots[list_slot] else { unreachable!("records of a list are folded") };
        meter::keep(list.filter.as_ref().map_or(0, |filter| filter.bytes(self.conditions.variables)));
        let aggregate = AggregateSlot {
            collection: list.collection,
            list: list_slot,
            position: list.aggregates.len(),
            within: list.within,
            name: format!("{}.{name}", list.name).into(),
            location,
            filter: list.filter.clone(),
            aggregations,
            groups,
            shows_counts: false,
        };
        list.aggregates.push(slot);
        self.slot(Slot::Aggregate(Box::new(aggregate)))
    }

    fn key_fields(
        &mut self,
        field: &CollectedField<'d>,
        collection: &'d Collection,
        relations: &mut Vec<RelationPlan>,
    ) -> Result<Vec<Selected<KeyField>>, ApiError> {
        let catalog = self.catalog;
        let collected = self.collect(&collection.group_values_type(), &field.selections())?;
        let mut fields = Vec::with_capacity(collected.len());
        for (at, field) in collected.iter().enumerate() {
            let kind = match (field.name(), collection.any_field_named(field.name())) {
                ("__typename", _) => KeyField::Typename(json_string(&collection.group_values_type())),
                (_, Some(known)) => match known.relation() {
                    Some((target, _)) => {
                        let target = catalog.collection(target).expect("a catalog resolves its own relations");
                        let record = self.record(target, &field.selections())?;
                        relations.push(RelationPlan { field: known.id, record });
                        KeyField::Record { field: known.id, relation: relations.len() - 1 }
                    }
                    None => KeyField::Value { field: known.id, leaf: self.leaf(known) },
                },
                (_, None) => return Err(unplanned(field.field())),
            };
            fields.push(selected(self.lines, field, at, kind));
        }
        Ok(fields)
    }
}
