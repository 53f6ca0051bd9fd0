//! What is folded of a connection's records, into one row or into groups: its nodes in the plan.

use super::build::{Builder, unplanned};
use super::collect::Collected;
use super::selection::{json_string, location, selected};
use super::template::Template;
use super::tree::{Leaf, RecordPlan, Selected, Slot};
use crate::Failure;
use crate::catalog::{Aggregation, Collection, FieldKind};
use crate::query::RequiredStatistics;
use crate::query::aggregate::FieldAggregate;
use crate::query::aggregate::add_field_aggregate;
use vivarium_storage::{CollectionId, FieldId};

/// One fold over the records of a connection, for each parent.
#[derive(Debug)]
pub(crate) struct AggregateNode {
    pub(crate) slot: usize,
    /// The records that groups are named by, once for each selection of them.
    pub(crate) relations: Vec<RelationPlan>,
}

/// A selection over the records that a key of groups refers to.
#[derive(Debug)]
pub(crate) struct RelationPlan {
    pub(crate) field: FieldId,
    pub(crate) record: RecordPlan,
}

/// What a fold is told before it is executed.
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
}

/// The arguments of `groups`.
#[derive(Debug)]
pub(crate) struct GroupTemplates {
    pub(crate) by: Template,
    pub(crate) having: Option<Template>,
    pub(crate) order: Option<Template>,
    pub(crate) first: Option<Template>,
    pub(crate) offset: Option<Template>,
}

/// A field of an aggregate.
#[derive(Debug)]
pub(crate) enum AggregateField {
    Typename(Box<[u8]>),
    Count,
    Aggregation { aggregation: usize, fields: Vec<Selected<AggregationField>> },
}

/// A field of what one field is folded to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AggregationField {
    Typename,
    Count,
    CountDistinct,
    Sum,
    Average,
    Least,
    Greatest,
}

/// A field of a group.
#[derive(Debug)]
pub(crate) enum GroupField {
    Typename(Box<[u8]>),
    Key(Vec<Selected<KeyField>>),
    Aggregate(Vec<Selected<AggregateField>>),
}

/// A field of a group's key.
#[derive(Debug)]
pub(crate) enum KeyField {
    Typename(Box<[u8]>),
    Value {
        field: FieldId,
        leaf: Leaf,
    },
    /// A number in [`AggregateNode::relations`].
    Record {
        field: FieldId,
        relation: usize,
    },
}

impl RequiredStatistics {
    fn add(&mut self, field: AggregationField) {
        match field {
            AggregationField::Typename | AggregationField::Count => {}
            AggregationField::CountDistinct => self.distinct = true,
            AggregationField::Sum | AggregationField::Average => self.sum = true,
            AggregationField::Least | AggregationField::Greatest => self.extremes = true,
        }
    }
}

impl<'d> Builder<'d> {
    /// `aggregate`. All selections of it in one connection are one fold, whose measures are gathered.
    pub(super) fn aggregate(
        &mut self,
        field: &Collected<'d>,
        collection: &'d Collection,
        aggregations: &mut Vec<FieldAggregate>,
    ) -> Result<Vec<Selected<AggregateField>>, Failure> {
        let collected = self.collect(&collection.aggregate_type(), &field.selections())?;
        let mut fields = Vec::with_capacity(collected.len());
        for (at, field) in collected.iter().enumerate() {
            let kind = match field.name() {
                "__typename" => AggregateField::Typename(json_string(&collection.aggregate_type())),
                "count" => AggregateField::Count,
                name => {
                    let plan = match collection.field_named(name) {
                        None if name == "id" => Some(FieldAggregate::ids()),
                        known => known.and_then(FieldAggregate::of),
                    };
                    let mut plan = plan.ok_or_else(|| unplanned(field.field()))?;
                    let fields = self.aggregation_fields(plan.aggregation, field)?;
                    fields.iter().for_each(|field| plan.wants.add(field.kind));
                    AggregateField::Aggregation { aggregation: add_field_aggregate(aggregations, plan), fields }
                }
            };
            fields.push(selected(self.lines, field, at, kind));
        }
        Ok(fields)
    }

    fn aggregation_fields(
        &mut self,
        aggregation: Aggregation,
        field: &Collected<'d>,
    ) -> Result<Vec<Selected<AggregationField>>, Failure> {
        self.simple(aggregation.type_name(), field, |name| match name {
            "__typename" => Some(AggregationField::Typename),
            "count" => Some(AggregationField::Count),
            "countDistinct" => Some(AggregationField::CountDistinct),
            "sum" => Some(AggregationField::Sum),
            "avg" => Some(AggregationField::Average),
            "min" => Some(AggregationField::Least),
            "max" => Some(AggregationField::Greatest),
            _ => None,
        })
    }

    /// `groups`: a fold of its own.
    pub(super) fn groups(
        &mut self,
        field: &Collected<'d>,
        collection: &'d Collection,
        list: usize,
    ) -> Result<(AggregateNode, Vec<Selected<GroupField>>), Failure> {
        let arguments = field.field();
        let argument = |name| self.argument(arguments, name);
        let groups = GroupTemplates {
            by: argument("by").expect("by is required"),
            having: argument("having"),
            order: argument("orderBy"),
            // Its default is no demand: a page may hold fewer.
            first: self.given(arguments, "first"),
            offset: argument("offset"),
        };
        let place = (field.key, location(self.lines, field));
        let slot = self.aggregate_slot(list, place, Vec::new(), Some(groups));
        self.within.push(slot);
        let (mut aggregations, mut relations) = (Vec::new(), Vec::new());
        let collected = self.collect(&collection.group_type(), &field.selections())?;
        let mut fields = Vec::with_capacity(collected.len());
        for (at, field) in collected.iter().enumerate() {
            let kind = match field.name() {
                "__typename" => GroupField::Typename(json_string(&collection.group_type())),
                "key" => GroupField::Key(self.key_fields(field, collection, &mut relations)?),
                "aggregate" => GroupField::Aggregate(self.aggregate(field, collection, &mut aggregations)?),
                _ => return Err(unplanned(field.field())),
            };
            fields.push(selected(self.lines, field, at, kind));
        }
        self.within.pop();
        if let Slot::Aggregate(aggregate) = &mut self.slots[slot] {
            aggregate.aggregations = aggregations;
        }
        Ok((AggregateNode { slot, relations }, fields))
    }

    /// The slot of a fold over the records of the list in another slot.
    pub(super) fn aggregate_slot(
        &mut self,
        list_slot: usize,
        (name, location): (&str, (u32, u32)),
        aggregations: Vec<FieldAggregate>,
        groups: Option<GroupTemplates>,
    ) -> usize {
        let slot = self.slots.len();
        let Slot::List(list) = &mut self.slots[list_slot] else { unreachable!("records of a list are folded") };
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
        };
        list.aggregates.push(slot);
        self.slot(Slot::Aggregate(Box::new(aggregate)))
    }

    fn key_fields(
        &mut self,
        field: &Collected<'d>,
        collection: &'d Collection,
        relations: &mut Vec<RelationPlan>,
    ) -> Result<Vec<Selected<KeyField>>, Failure> {
        let catalog = self.catalog;
        let collected = self.collect(&collection.group_values_type(), &field.selections())?;
        let mut fields = Vec::with_capacity(collected.len());
        for (at, field) in collected.iter().enumerate() {
            let kind = match (field.name(), collection.field_named(field.name())) {
                ("__typename", _) => KeyField::Typename(json_string(&collection.group_values_type())),
                (_, Some(known)) => match known.kind {
                    FieldKind::ToOne { target, .. } => {
                        let target = catalog.collection(target).expect("a catalog resolves its own relations");
                        let record = self.referred(target, field)?;
                        relations.push(RelationPlan { field: known.id, record });
                        KeyField::Record { field: known.id, relation: relations.len() - 1 }
                    }
                    _ => KeyField::Value { field: known.id, leaf: self.leaf(known) },
                },
                (_, None) => return Err(unplanned(field.field())),
            };
            fields.push(selected(self.lines, field, at, kind));
        }
        Ok(fields)
    }
}
