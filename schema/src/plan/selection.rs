//! Selections over records, embedded values and connections, as nodes of the plan.

use super::aggregate::AggregateNode;
use super::build::{Builder, unplanned};
use super::collect::CollectedField;
use super::lines::Lines;
use super::tree::*;
use crate::catalog::{Collection, Field, FieldKind, Scalar};
use crate::query::aggregate::FieldAggregate;
use crate::query::{Outputs, RelationPath};
use crate::{ApiError, scalar};
use apollo_compiler::executable::SelectionSet;
use vivarium_storage::{FieldId, meter};

impl<'d> Builder<'d> {
    /// A selection over records of a collection.
    pub(super) fn record(
        &mut self,
        collection: &'d Collection,
        sets: &[&'d SelectionSet],
    ) -> Result<RecordPlan, ApiError> {
        let mut children = Vec::new();
        let place = SelectionScope { type_name: &collection.name, path: &[], collection: Some(collection) };
        let fields = self.fields_of(&place, &collection.fields, sets, &mut children)?;
        Ok(RecordPlan { collection: collection.id, fields, children })
    }

    fn fields_of(
        &mut self,
        place: &SelectionScope<'_, 'd>,
        known: &'d [Field],
        sets: &[&'d SelectionSet],
        children: &mut Vec<ChildPlan>,
    ) -> Result<Vec<Selected<RecordField>>, ApiError> {
        let collected = self.collect(place.type_name, sets)?;
        let mut fields = Vec::with_capacity(collected.len());
        for (at, field) in collected.iter().enumerate() {
            let kind = match (field.name(), place.collection) {
                ("__typename", _) => RecordField::Typename(json_string(place.type_name)),
                ("id", Some(_)) => RecordField::Id,
                ("_meta", Some(_)) => RecordField::Meta(self.meta(field)?),
                (name, _) => match (known.iter().find(|field| field.name == name), place.collection) {
                    (Some(known), _) => self.record_field(place, known, field, children)?,
                    (None, Some(holder)) => self.derived_field(holder, field, children)?,
                    (None, None) => return Err(unplanned(field.field())),
                },
            };
            fields.push(selected(self.lines, field, at, kind));
        }
        Ok(fields)
    }

    pub(super) fn record_field(
        &mut self,
        place: &SelectionScope<'_, 'd>,
        known: &'d Field,
        field: &CollectedField<'d>,
        children: &mut Vec<ChildPlan>,
    ) -> Result<RecordField, ApiError> {
        let (id, required) = (known.id, known.is_non_null());
        let path = || [place.path, &[id]].concat();
        let catalog = self.catalog;
        let of = |id| catalog.collection(id).expect("a catalog resolves its own relations");
        Ok(match (known.kind, known.list) {
            (FieldKind::Scalar(Scalar::Json), None) => {
                let path = self.argument(field.field(), "path");
                RecordField::Json { field: id, slot: self.slot(Slot::Path(path)), required }
            }
            (FieldKind::Scalar(_) | FieldKind::Enum(_), None) => {
                RecordField::Leaf { field: id, leaf: self.leaf(known), required }
            }
            (FieldKind::Scalar(_) | FieldKind::Enum(_), Some(list)) => {
                let element_required = list.element_required;
                RecordField::Leaves { field: id, leaf: self.leaf(known), required, element_required }
            }
            (FieldKind::Embedded(type_id), list) => {
                let embedded = catalog.embedded(type_id).expect("a catalog resolves its own types");
                let path = path();
                let place = SelectionScope { type_name: &embedded.name, path: &path, collection: None };
                let mut fields = self.fields_of(&place, &embedded.fields, &field.selections(), children)?;
                if known.is_file() {
                    mark_urls(&mut fields);
                }
                match list {
                    None => RecordField::Embedded { field: id, fields, required },
                    Some(list) => {
                        let element_required = list.element_required;
                        RecordField::Elements { field: id, fields, required, element_required }
                    }
                }
            }
            (FieldKind::ToOne { target, .. }, _) => {
                let record = self.record(of(target), &field.selections())?;
                let child = push(children, ChildPlan::Reference { path: path(), record });
                RecordField::ToOne { field: id, child, required }
            }
            (FieldKind::OneToOne { target, index, .. }, _) => {
                let record = self.record(of(target), &field.selections())?;
                self.followed.push(index);
                RecordField::OneToOne { child: push(children, ChildPlan::OneToOne { index, record }), required }
            }
            (FieldKind::OneToMany { target, field: reference, index }, _) => {
                let via = RelationPath::Reference { index, field: reference };
                let connection = self.connection(field, of(target), Some(via))?;
                RecordField::Connection { child: push(children, ChildPlan::Connection(connection)) }
            }
            (FieldKind::ManyToMany { target, links, .. }, _) => {
                let connection = self.connection(field, of(target), Some(RelationPath::Links { index: links }))?;
                RecordField::Connection { child: push(children, ChildPlan::Connection(connection)) }
            }
        })
    }

    pub(super) fn leaf(&self, field: &Field) -> Leaf {
        match field.kind {
            FieldKind::Enum(type_id) => {
                let enum_type = self.catalog.enum_type(type_id).expect("a catalog resolves its own types");
                let name = |value: &crate::catalog::EnumValue| (value.number, json_string(&value.name));
                let mut names: Vec<(i64, Box<[u8]>)> = enum_type.values.iter().map(name).collect();
                meter::keep(names.iter().map(|name| size_of_val(name) + name.1.len()).sum());
                names.sort_unstable();
                Leaf::Enum(names)
            }
            FieldKind::Scalar(scalar) => Leaf::Scalar(scalar),
            _ => unreachable!("leaves are scalars and enums"),
        }
    }

    fn meta(&mut self, field: &CollectedField<'d>) -> Result<Vec<Selected<MetaField>>, ApiError> {
        self.simple(field, |name| match name {
            "__typename" => Some(MetaField::Typename),
            "version" => Some(MetaField::Version),
            "readVersion" => Some(MetaField::ReadVersion),
            "createdAt" => Some(MetaField::CreatedAt),
            "updatedAt" => Some(MetaField::UpdatedAt),
            _ => None,
        })
    }

    pub(super) fn commit(&mut self, field: &CollectedField<'d>) -> Result<Vec<Selected<CommitField>>, ApiError> {
        self.simple(field, |name| match name {
            "__typename" => Some(CommitField::Typename),
            "version" => Some(CommitField::Version),
            "time" => Some(CommitField::Time),
            _ => None,
        })
    }

    /// The fields of a type that has only leaf values.
    pub(super) fn simple<T>(
        &mut self,
        field: &CollectedField<'d>,
        kind: impl Fn(&str) -> Option<T>,
    ) -> Result<Vec<Selected<T>>, ApiError> {
        self.object(field, |_, member| kind(member.name()).ok_or_else(|| unplanned(member.field())))
    }

    /// The selection of a field whose type is an object type.
    pub(super) fn object<T>(
        &mut self,
        field: &CollectedField<'d>,
        kind: impl Fn(&mut Self, &CollectedField<'d>) -> Result<T, ApiError>,
    ) -> Result<Vec<Selected<T>>, ApiError> {
        self.members(field.type_name(), &field.selections(), kind)
    }

    /// Plans each field that `sets` select on an object type.
    pub(super) fn members<T>(
        &mut self,
        type_name: &str,
        sets: &[&'d SelectionSet],
        kind: impl Fn(&mut Self, &CollectedField<'d>) -> Result<T, ApiError>,
    ) -> Result<Vec<Selected<T>>, ApiError> {
        let collected = self.collect(type_name, sets)?;
        let mut fields = Vec::with_capacity(collected.len());
        for (at, field) in collected.iter().enumerate() {
            let kind = kind(self, field)?;
            fields.push(selected(self.lines, field, at, kind));
        }
        Ok(fields)
    }

    /// A connection, at the root or of each parent.
    pub(super) fn connection(
        &mut self,
        field: &CollectedField<'d>,
        collection: &'d Collection,
        via: Option<RelationPath>,
    ) -> Result<ConnectionPlan, ApiError> {
        let slot = self.list_slot(field, collection, via);
        self.connection_of(field, collection, slot)
    }

    /// A connection whose arguments are in `slot`.
    pub(super) fn connection_of(
        &mut self,
        field: &CollectedField<'d>,
        collection: &'d Collection,
        slot: ListSlot,
    ) -> Result<ConnectionPlan, ApiError> {
        let slot = self.slot(Slot::List(Box::new(slot)));
        self.within.push(slot);
        let mut outputs = Outputs::default();
        let (mut views, mut aggregates) = (Vec::new(), Vec::new());
        let fields = self.connection_fields(field, (slot, collection), &mut outputs, &mut views, &mut aggregates)?;
        self.within.pop();
        if let Slot::List(list) = &mut self.slots[slot] {
            list.outputs = outputs;
            list.shown = shown(&fields);
        }
        Ok(ConnectionPlan { slot, collection: collection.id, outputs, fields, views, aggregates })
    }

    /// The arguments of a list of records of a collection.
    pub(super) fn list_slot(
        &self,
        field: &CollectedField<'d>,
        collection: &Collection,
        via: Option<RelationPath>,
    ) -> ListSlot {
        meter::keep(size_of::<ListSlot>() + field.key.len());
        let argument = |name| self.argument(field.field(), name);
        ListSlot {
            collection: collection.id,
            via,
            declared: None,
            within: self.within.last().copied(),
            name: field.key.into(),
            location: location(self.lines, field),
            filter: argument("where"),
            search: argument("search"),
            order: argument("orderBy"),
            first: argument("first"),
            last: argument("last"),
            after: argument("after"),
            before: argument("before"),
            offset: argument("offset"),
            outputs: Outputs::default(),
            shown: Shown::default(),
            aggregates: Vec::new(),
            cached: Default::default(),
        }
    }

    fn connection_fields(
        &mut self,
        field: &CollectedField<'d>,
        (slot, collection): (usize, &'d Collection),
        outputs: &mut Outputs,
        views: &mut Vec<RecordPlan>,
        aggregates: &mut Vec<AggregateNode>,
    ) -> Result<Vec<Selected<ConnectionField>>, ApiError> {
        let collected = self.collect(&collection.connection_type(), &field.selections())?;
        let mut fields = Vec::with_capacity(collected.len());
        let mut ungrouped: Option<usize> = None;
        for (at, field) in collected.iter().enumerate() {
            let kind = match field.name() {
                "__typename" => ConnectionField::Typename(json_string(&collection.connection_type())),
                "nodes" => {
                    outputs.records = true;
                    let record = self.record(collection, &field.selections())?;
                    ConnectionField::Nodes { view: push(views, record) }
                }
                "edges" => {
                    outputs.records = true;
                    let edges = self.edges(field, collection, views)?;
                    outputs.cursors |=
                        edges.iter().any(|edge| matches!(edge.kind, EdgeField::Cursor | EdgeField::Distance));
                    ConnectionField::Edges(edges)
                }
                "pageInfo" => ConnectionField::PageInfo(self.page_info(field, outputs)?),
                "totalCount" => {
                    outputs.total = true;
                    ConnectionField::TotalCount
                }
                "corrections" => self.corrections(field)?,
                "aggregate" => {
                    let aggregate = *ungrouped.get_or_insert_with(|| {
                        let place = (field.key, location(self.lines, field));
                        let slot = self.aggregate_slot(slot, place, Vec::new(), None);
                        push(aggregates, AggregateNode::new(slot))
                    });
                    let mut aggregations = self.take_aggregations(aggregates[aggregate].slot);
                    let fields = self.aggregate(field, collection, &mut aggregations)?;
                    if let Slot::Aggregate(slot) = &mut self.slots[aggregates[aggregate].slot] {
                        slot.aggregations = aggregations;
                        slot.shows_counts |= fields.iter().any(|field| field.kind.shows_a_count());
                    }
                    ConnectionField::Aggregate { aggregate, fields }
                }
                "groups" => {
                    let (aggregate, fields) = self.groups(field, collection, slot)?;
                    ConnectionField::Groups { aggregate: push(aggregates, aggregate), fields }
                }
                "groupCount" => {
                    ConnectionField::GroupCount { aggregate: push(aggregates, self.group_count(field, slot)) }
                }
                _ => return Err(unplanned(field.field())),
            };
            fields.push(selected(self.lines, field, at, kind));
        }
        Ok(fields)
    }

    /// Takes the aggregations that a slot has collected so far.
    fn take_aggregations(&mut self, slot: usize) -> Vec<FieldAggregate> {
        match &mut self.slots[slot] {
            Slot::Aggregate(aggregate) => std::mem::take(&mut aggregate.aggregations),
            _ => unreachable!("the slot was made for a fold"),
        }
    }

    /// The fields of an edge.
    pub(super) fn edges(
        &mut self,
        field: &CollectedField<'d>,
        collection: &'d Collection,
        views: &mut Vec<RecordPlan>,
    ) -> Result<Vec<Selected<EdgeField>>, ApiError> {
        let collected = self.collect(&collection.edge_type(), &field.selections())?;
        let mut fields = Vec::with_capacity(collected.len());
        for (at, field) in collected.iter().enumerate() {
            let kind = match field.name() {
                "__typename" => EdgeField::Typename(json_string(&collection.edge_type())),
                "cursor" => EdgeField::Cursor,
                "distance" => EdgeField::Distance,
                "depth" => EdgeField::Depth,
                "score" => EdgeField::Score,
                "highlights" => self.highlights(field)?,
                "node" => {
                    let record = self.record(collection, &field.selections())?;
                    EdgeField::Node { view: push(views, record) }
                }
                _ => return Err(unplanned(field.field())),
            };
            fields.push(selected(self.lines, field, at, kind));
        }
        Ok(fields)
    }

    pub(super) fn corrections(&mut self, corrections: &CollectedField<'d>) -> Result<ConnectionField, ApiError> {
        Ok(ConnectionField::Corrections(self.simple(corrections, |name| match name {
            "__typename" => Some(CorrectionField::Typename(json_string(corrections.type_name()))),
            "word" => Some(CorrectionField::Word),
            "to" => Some(CorrectionField::To),
            _ => None,
        })?))
    }

    pub(super) fn highlights(&mut self, highlights: &CollectedField<'d>) -> Result<EdgeField, ApiError> {
        let words = self.argument(highlights.field(), "words");
        let slot = self.slot(Slot::Words { words, location: location(self.lines, highlights) });
        let fields = self.object(highlights, |builder, field| match field.name() {
            "__typename" => Ok(HighlightField::Typename(json_string(highlights.type_name()))),
            "field" => Ok(HighlightField::Field),
            "parts" => Ok(HighlightField::Parts(builder.simple(field, |name| match name {
                "__typename" => Some(PartField::Typename(json_string(field.type_name()))),
                "text" => Some(PartField::Text),
                "match" => Some(PartField::Match),
                _ => None,
            })?)),
            _ => Err(unplanned(field.field())),
        })?;
        Ok(EdgeField::Highlights { slot, fields })
    }

    /// The fields of `pageInfo`, and the outputs that they require.
    pub(super) fn page_info(
        &mut self,
        field: &CollectedField<'d>,
        outputs: &mut Outputs,
    ) -> Result<Vec<Selected<PageInfoField>>, ApiError> {
        let fields = self.simple(field, |name| match name {
            "__typename" => Some(PageInfoField::Typename),
            "hasNextPage" => Some(PageInfoField::HasNextPage),
            "hasPreviousPage" => Some(PageInfoField::HasPreviousPage),
            "startCursor" => Some(PageInfoField::StartCursor),
            "endCursor" => Some(PageInfoField::EndCursor),
            _ => None,
        })?;
        for field in &fields {
            match field.kind {
                PageInfoField::Typename => {}
                PageInfoField::HasNextPage => outputs.next = true,
                PageInfoField::HasPreviousPage => outputs.previous = true,
                PageInfoField::StartCursor | PageInfoField::EndCursor => {
                    outputs.cursors = true;
                    outputs.records = true;
                }
            }
        }
        Ok(fields)
    }
}

/// The type whose fields are selected, and where its values are in the document.
pub(super) struct SelectionScope<'p, 'd> {
    pub(super) type_name: &'p str,
    pub(super) path: &'p [FieldId],
    pub(super) collection: Option<&'d Collection>,
}

/// A response field; `at` is its index among its siblings.
pub(super) fn selected<T>(lines: &Lines, field: &CollectedField<'_>, at: usize, kind: T) -> Selected<T> {
    // A fragment's fields are copied for each place that it is spread in.
    meter::keep(size_of::<Selected<T>>() + 2 * field.key.len());
    Selected::new(field.key, at, location(lines, field), kind)
}

/// A name as a JSON string.
pub(super) fn json_string(text: &str) -> Box<[u8]> {
    let mut out = Vec::with_capacity(text.len() + 2);
    scalar::write_string(text, &mut out);
    out.into_boxed_slice()
}

/// The location of a field in the document's text.
pub(super) fn location(lines: &Lines, field: &CollectedField<'_>) -> (u32, u32) {
    field.field().location().map_or((0, 0), |place| lines.place(place.offset()))
}

pub(super) fn shown(fields: &[Selected<ConnectionField>]) -> Shown {
    let mut shown = Shown::default();
    for field in fields {
        match &field.kind {
            ConnectionField::Nodes { .. } | ConnectionField::Edges(_) => shown.records = true,
            ConnectionField::PageInfo(members) => {
                for member in members {
                    shown.end |= matches!(member.kind, PageInfoField::HasNextPage | PageInfoField::EndCursor);
                    shown.start |= matches!(member.kind, PageInfoField::HasPreviousPage | PageInfoField::StartCursor);
                }
            }
            _ => {}
        }
    }
    shown
}

pub(super) fn push<T>(list: &mut Vec<T>, item: T) -> usize {
    list.push(item);
    list.len() - 1
}

fn mark_urls(members_of_file: &mut [Selected<RecordField>]) {
    for member in members_of_file {
        if let RecordField::Leaf { field: crate::catalog::FileMember::URL, leaf, .. } = &mut member.kind {
            *leaf = Leaf::FileUrl;
        }
    }
}
