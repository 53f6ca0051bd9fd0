//! Writes the response's JSON in one pass over the read results.
//!
//! A null in a non-null position propagates to the nearest nullable ancestor, as the specification says.

use super::abstract_type::AbstractTypeLevel;
use super::json_introspection::Introspection;
use super::json_size::ResponseSize;
use super::level::{Child, ConnectionLevel, Level, Resolver};
use super::roots::RootLevel;
use crate::plan::bound::Bound;
use crate::plan::tree::*;
use crate::query::read::sort::SortKeys;
use crate::query::{Cursor, Order, Page};
use crate::view::Record;
use crate::{ApiError, Code, GlobalId, PathItem, TransactionError, filter, scalar};
use vivarium_storage::document::FieldTable;
use vivarium_storage::engine::Quoted;
use vivarium_storage::meter;
use vivarium_storage::value::RecordRef;
use vivarium_storage::{CollectionId, DocumentId, FieldId, ValueRef, Version};

/// A placeholder for a value that is known only after the commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Placeholder {
    Version,
    Time,
}

/// A response's data, possibly with placeholders that are filled in after the commit.
#[derive(Debug, Default)]
pub(crate) struct ResponseData {
    pub(crate) data: Vec<u8>,
    /// Placeholders by ascending byte offset.
    pub(crate) patches: Vec<(usize, Placeholder)>,
    pub(crate) failures: Vec<ApiError>,
    /// What functions have written to the console, for a caller that gets diagnostics.
    pub(crate) logs: Vec<String>,
    /// What the data leaves out, or a write has left undone. For every caller.
    pub(crate) warnings: Vec<String>,
}

impl ResponseData {
    /// Adds a warning, unless it has the same one.
    pub(crate) fn warn(&mut self, warning: String) {
        if !self.warnings.contains(&warning) {
            self.warnings.push(warning);
        }
    }
}

/// A null that propagates to the parent.
#[derive(Debug)]
pub(crate) struct Null;

pub(crate) type Written = Result<(), Null>;

/// Writes one response.
pub(crate) struct JsonWriter<'a> {
    pub(crate) answer: ResponseData,
    pub(crate) bound: &'a Bound,
    /// The snapshot that was read, for cursors.
    pub(crate) version: Version,
    /// The version that records are shown at: the snapshot's, or that of the upcoming commit.
    pub(crate) shown: Version,
    /// Whether that is a version which the caller has asked for, by `@asOf` or in a history.
    pub(crate) is_past: bool,
    /// Set if the operation has `__schema`, `__type` or `_service`.
    pub(crate) introspection: Option<&'a Introspection<'a>>,
    pub(crate) size: ResponseSize<'a>,
    /// The error that replaces the whole response, such as that of a limit.
    pub(crate) refusal: Option<Box<ApiError>>,
    /// What it has shown so far. Only for a response that will be stored does it begin as nothing.
    pub(crate) quoted: Quoted,
}

/// Where a field's value comes from.
#[derive(Clone, Copy)]
struct Scope<'a> {
    source: Source<'a>,
    fields: FieldTable<'a>,
    /// The plans and results nested below the record, also used for references in embedded values.
    plans: &'a [ChildPlan],
    children: &'a [Child],
}

#[derive(Clone, Copy)]
enum Source<'a> {
    /// A record, and its index in its level.
    Record {
        record: &'a Record,
        at: usize,
        collection: CollectionId,
    },
    Embedded,
}

impl<'a> Scope<'a> {
    fn field(&self, field: FieldId) -> ValueRef<'a> {
        self.fields.field(field)
    }
    fn within(&self, value: RecordRef<'a>) -> Scope<'a> {
        Scope { source: Source::Embedded, fields: value.table(), ..*self }
    }
}

impl JsonWriter<'_> {
    /// Writes the fields of `Query` within a mutation's payload.
    pub(crate) fn query(&mut self, roots: &[Selected<Root>], levels: &[RootLevel]) -> Written {
        self.object(roots, |out, at, root| out.root(root, &levels[at]))
    }

    /// Writes the fields of `Query`, yielding between them.
    ///
    /// # Errors
    /// The deadline.
    pub(crate) async fn whole_query(
        &mut self,
        roots: &[Selected<Root>],
        levels: &[RootLevel],
        resolver: &mut Resolver<'_>,
    ) -> Result<Written, TransactionError> {
        self.answer.data.push(b'{');
        for (root, level) in roots.iter().zip(levels) {
            if resolver.reader.view.compute(|| self.named(root, |out| out.root(root, level)))?.is_err() {
                return Ok(Err(Null));
            }
            resolver.reader.view.pause().await?;
        }
        self.answer.data.push(b'}');
        Ok(Ok(()))
    }

    pub(super) fn root(&mut self, root: &Selected<Root>, level: &RootLevel) -> Written {
        match (&root.kind, level) {
            (Root::Typename(name), _) => self.raw(name),
            (kind, RootLevel::Unanswered) => {
                let message = "An argument of the field is null, and its type allows no null: give it a value.";
                let mut failure = ApiError::new(Code::BadUserInput, message);
                failure.locations = vec![root.location];
                self.report(failure)?;
                if matches!(kind, Root::Nodes { .. }) { Err(Null) } else { self.null() }
            }
            (Root::Introspection, _) => self.introspection(&root.key),
            (Root::AbstractType(plan), RootLevel::AbstractType(level)) => self.abstract_type(plan, level, 0),
            (Root::Get { record, .. }, RootLevel::Get(level)) => match level.records.first() {
                Some(found) => self.nullable(|out| out.record(record, found, &level.children, 0)),
                None => self.null(),
            },
            (Root::List(connection), RootLevel::List(level)) => self.connection(connection, level, 0),
            (Root::Node { variants, .. }, RootLevel::Nodes { places, variants: levels }) => {
                self.node(variants, levels, places.first().copied().flatten())
            }
            (Root::Nodes { variants, .. }, RootLevel::Nodes { places, variants: levels }) => {
                self.list(places.iter(), |out, place| out.node(variants, levels, *place))
            }
            (Root::History(plan), RootLevel::History(level)) => self.history(plan, level),
            (Root::Kv(plan), RootLevel::Kv(outcome)) => self.kv(plan, outcome),
            (Root::Function(plan), RootLevel::Function(Ok(level))) => self.call(plan, level),
            (Root::Function(plan), RootLevel::Function(Err(failure))) => {
                for failure in failure.clone().all() {
                    self.report(ApiError { locations: vec![root.location], ..failure })?;
                }
                if plan.required { Err(Null) } else { self.null() }
            }
            _ => unreachable!("each root has its own level"),
        }
    }

    fn node(&mut self, variants: &[RecordPlan], levels: &[Level], place: Option<(usize, usize)>) -> Written {
        let Some((variant, at)) = place else { return self.null() };
        let level = &levels[variant];
        self.nullable(|out| out.record(&variants[variant], &level.records[at], &level.children, at))
    }

    /// Writes a record as an object. `at` is its index in its level.
    pub(super) fn record(&mut self, plan: &RecordPlan, record: &Record, children: &[Child], at: usize) -> Written {
        self.quoted.add(record.id);
        let source = Source::Record { record, at, collection: plan.collection };
        let scope = Scope { source, fields: record.document().table(), plans: &plan.children, children };
        self.object(&plan.fields, |out, _, field| out.field(field, &scope))
    }

    /// Writes the only field of a record that is not stored.
    pub(super) fn only_field(&mut self, plan: &RecordPlan, level: &Level) -> Written {
        let fields = level.records[0].document().table();
        self.field(
            &plan.fields[0],
            &Scope { source: Source::Embedded, fields, plans: &plan.children, children: &level.children },
        )
    }

    /// Most fields are leaves, so these are written within the loop over a record's fields.
    #[inline]
    fn field(&mut self, selected: &Selected<RecordField>, scope: &Scope<'_>) -> Written {
        let RecordField::Leaf { field, leaf, required } = &selected.kind else {
            return self.other_field(selected, scope);
        };
        let value = scope.fields.encoded(*field);
        match (leaf, value.utf8()) {
            (Leaf::Scalar(_), Some(text)) => scalar::write_utf8(text, &mut self.answer.data),
            _ => match value.decode() {
                ValueRef::Null => return self.absent(*required, selected),
                value => self.leaf(leaf, value),
            },
        }
        Ok(())
    }

    fn other_field(&mut self, selected: &Selected<RecordField>, scope: &Scope<'_>) -> Written {
        match &selected.kind {
            RecordField::Leaf { .. } => unreachable!("`field` writes leaves"),
            RecordField::Id => {
                let Source::Record { record, collection, .. } = scope.source else {
                    unreachable!("only records have an id")
                };
                self.id(collection, record.id)
            }
            RecordField::Typename(name) => self.raw(name),
            RecordField::Leaves { field, leaf, required, element_required } => match scope.field(*field) {
                ValueRef::List(list) => self.nullable_unless(*required, |out| {
                    out.list(list.iter(), |out, value| match value {
                        ValueRef::Null => out.absent(*element_required, selected),
                        value => {
                            out.leaf(leaf, value);
                            Ok(())
                        }
                    })
                }),
                _ => self.absent(*required, selected),
            },
            RecordField::Json { field, slot, required } => {
                let bound = self.bound;
                match filter::walk(scope.field(*field), bound.path(*slot)) {
                    ValueRef::Null => self.absent(*required, selected),
                    value => {
                        scalar::write_json(crate::catalog::Scalar::Json, value, &mut self.answer.data);
                        Ok(())
                    }
                }
            }
            RecordField::Embedded { field, fields, required } => match scope.field(*field) {
                ValueRef::Record(value) => {
                    let inner = scope.within(value);
                    self.nullable_unless(*required, |out| out.object(fields, |out, _, field| out.field(field, &inner)))
                }
                _ => self.absent(*required, selected),
            },
            RecordField::Elements { field, fields, required, element_required } => match scope.field(*field) {
                ValueRef::List(list) => self.nullable_unless(*required, |out| {
                    out.list(list.iter(), |out, value| match value {
                        ValueRef::Record(value) => {
                            let inner = scope.within(value);
                            out.nullable_unless(*element_required, |out| {
                                out.object(fields, |out, _, field| out.field(field, &inner))
                            })
                        }
                        _ => out.absent(*element_required, selected),
                    })
                }),
                _ => self.absent(*required, selected),
            },
            RecordField::ToOne { .. } | RecordField::OneToOne { .. } | RecordField::Connection { .. } => {
                self.related(selected, scope)
            }
            RecordField::First { child, .. } | RecordField::Derived { child, .. } => {
                let Source::Record { at, .. } = scope.source else { unreachable!("only records have derived fields") };
                self.derived(selected, (&scope.plans[*child], &scope.children[*child]), at)
            }
            RecordField::Meta(fields) => {
                let Source::Record { record, .. } = scope.source else { unreachable!("only records have a version") };
                self.meta(fields, record)
            }
        }
    }

    fn related(&mut self, selected: &Selected<RecordField>, scope: &Scope<'_>) -> Written {
        match selected.kind {
            RecordField::ToOne { field, child, required } => {
                let (ChildPlan::Reference { record, .. }, Child::Reference(level)) =
                    (&scope.plans[child], &scope.children[child])
                else {
                    unreachable!("each child was read as it was planned")
                };
                let place = match scope.field(field) {
                    ValueRef::Uuid(id) => level.place(id),
                    _ => None,
                };
                self.one_related(selected, required, record, level, place)
            }
            RecordField::OneToOne { child, required } => {
                let (ChildPlan::OneToOne { record, .. }, Child::OneToOne { level, of }, Source::Record { at, .. }) =
                    (&scope.plans[child], &scope.children[child], scope.source)
                else {
                    unreachable!("each child was read as it was planned")
                };
                self.one_related(selected, required, record, level, of[at])
            }
            RecordField::Connection { child } => match (&scope.plans[child], &scope.children[child], scope.source) {
                (ChildPlan::Connection(plan), Child::Connection(level), Source::Record { at, .. }) => {
                    self.connection(plan, level, at)
                }
                (ChildPlan::Merged(plan, _), Child::Merged(level), Source::Record { at, .. }) => {
                    self.abstract_type(plan, level, at)
                }
                _ => unreachable!("each child was read as it was planned"),
            },
            _ => unreachable!("these are all relations"),
        }
    }

    fn one_related(
        &mut self,
        selected: &Selected<RecordField>,
        required: bool,
        plan: &RecordPlan,
        level: &Level,
        place: Option<usize>,
    ) -> Written {
        let Some(at) = place else { return self.absent(required, selected) };
        self.nullable_unless(required, |out| out.record(plan, &level.records[at], &level.children, at))
    }

    /// Writes the page of the parent at `parent`.
    fn connection(&mut self, plan: &ConnectionPlan, level: &ConnectionLevel, parent: usize) -> Written {
        let page = level.pages[parent];
        self.object(&plan.fields, |out, _, field| match &field.kind {
            ConnectionField::Typename(name) => out.raw(name),
            ConnectionField::Nodes { view } => out.list(page.start..page.start + page.count, |out, at| {
                out.record(&plan.views[*view], &level.records[at], &level.views[*view], at)
            }),
            ConnectionField::Edges(fields) => out.list(page.start..page.start + page.count, |out, at| {
                out.object(fields, |out, _, field| match &field.kind {
                    EdgeField::Typename(name) => out.raw(name),
                    EdgeField::Cursor => out.cursor(&out.bound.list(plan.slot).order, &level.keys[at]),
                    EdgeField::Distance => out.edge_distance(plan, level, at),
                    EdgeField::Score => out.score(&level.records[at], level.ranks.get(at)),
                    EdgeField::Depth => out.depth(level, at),
                    EdgeField::Highlights { slot, fields } => out.highlights(
                        (out.bound.list(plan.slot), &level.records[at], level.ranks.get(at)),
                        *slot,
                        fields,
                    ),
                    EdgeField::Node { view } => {
                        out.record(&plan.views[*view], &level.records[at], &level.views[*view], at)
                    }
                })
            }),
            ConnectionField::PageInfo(fields) => {
                out.page_info(fields, &out.bound.list(plan.slot).order, &level.keys, page)
            }
            ConnectionField::TotalCount => out.raw(page.total.to_string().as_bytes()),
            ConnectionField::Corrections(fields) => out.corrections(level.corrections.get(parent), fields),
            ConnectionField::Aggregate { aggregate, fields } => {
                out.aggregate(&plan.aggregates[*aggregate], fields, &level.aggregates[*aggregate], parent)
            }
            ConnectionField::Groups { aggregate, fields } => {
                out.groups(&plan.aggregates[*aggregate], fields, &level.aggregates[*aggregate], parent)
            }
            ConnectionField::GroupCount { aggregate } => out.group_count(&level.aggregates[*aggregate], parent),
        })
    }

    /// Writes a page of records of several collections.
    fn abstract_type(&mut self, plan: &AbstractTypePlan, level: &AbstractTypeLevel, parent: usize) -> Written {
        let lists = &self.bound.abstract_type(plan.slot).lists;
        let order = &lists[0].order;
        let page = level.pages[parent];
        let all = page.start..page.start + page.count;
        let node = |out: &mut Self, view: usize, at: usize| {
            let (member, place) = level.order[at];
            let record = &level.records[member][place];
            out.record(&plan.views[view][member], record, &level.views[view][member], place)
        };
        self.object(&plan.fields, |out, _, field| match &field.kind {
            ConnectionField::Typename(name) => out.raw(name),
            ConnectionField::Nodes { view } => out.list(all.clone(), |out, at| node(out, *view, at)),
            ConnectionField::Edges(fields) => out.list(all.clone(), |out, at| {
                let (member, place) = level.order[at];
                let (record, rank) = (&level.records[member][place], level.ranks.get(at));
                out.object(fields, |out, _, field| match &field.kind {
                    EdgeField::Typename(name) => out.raw(name),
                    EdgeField::Cursor => out.cursor(order, &level.keys[at]),
                    EdgeField::Distance => out.distance(order, &level.keys[at]),
                    EdgeField::Score => out.score(record, rank),
                    EdgeField::Depth => out.null(),
                    EdgeField::Highlights { slot, fields } => {
                        out.highlights((&lists[member], record, rank), *slot, fields)
                    }
                    EdgeField::Node { view } => node(out, *view, at),
                })
            }),
            ConnectionField::PageInfo(fields) => out.page_info(fields, order, &level.keys, page),
            ConnectionField::TotalCount => out.raw(page.total.to_string().as_bytes()),
            ConnectionField::Corrections(fields) => out.corrections(level.corrections.get(parent), fields),
            ConnectionField::Aggregate { .. } | ConnectionField::Groups { .. } | ConnectionField::GroupCount { .. } => {
                unreachable!("a family's records are not folded")
            }
        })
    }

    fn page_info(&mut self, fields: &[Selected<PageInfoField>], order: &Order, keys: &SortKeys, page: Page) -> Written {
        self.object(fields, |out, _, field| match field.kind {
            PageInfoField::Typename => out.raw(b"\"PageInfo\""),
            PageInfoField::HasNextPage => out.boolean(page.next),
            PageInfoField::HasPreviousPage => out.boolean(page.previous),
            PageInfoField::StartCursor | PageInfoField::EndCursor if page.count == 0 => out.null(),
            PageInfoField::StartCursor => out.cursor(order, &keys[page.start]),
            PageInfoField::EndCursor => out.cursor(order, &keys[page.start + page.count - 1]),
        })
    }

    pub(super) fn cursor(&mut self, order: &Order, position: &[u8]) -> Written {
        // A position has the values that it is sorted by, also those of related records.
        self.quoted = Quoted::Any;
        let version = if self.bound.keeps_version { self.version } else { Version(0) };
        self.answer.data.push(b'"');
        Cursor::write(order, version, self.bound.signature, position, &mut self.answer.data);
        self.answer.data.push(b'"');
        Ok(())
    }

    pub(super) fn distance(&mut self, order: &Order, position: &[u8]) -> Written {
        // It may be that of a related record.
        self.quoted = Quoted::Any;
        let distance = order.distance(position).map_or(ValueRef::Null, ValueRef::Float);
        scalar::write_json(crate::catalog::Scalar::Float, distance, &mut self.answer.data);
        Ok(())
    }

    /// A record's global id.
    pub(super) fn id(&mut self, collection: CollectionId, document: DocumentId) -> Written {
        self.answer.data.push(b'"');
        GlobalId { collection, document }.write(&mut self.answer.data);
        self.answer.data.push(b'"');
        Ok(())
    }

    pub(super) fn leaf(&mut self, leaf: &Leaf, value: ValueRef<'_>) {
        match (leaf, value) {
            (Leaf::Scalar(kind), value) => scalar::write_json(*kind, value, &mut self.answer.data),
            (Leaf::Enum(names), ValueRef::Int(number)) => {
                // A removed enum value cannot occur: the schema change that removes it is rejected while documents hold
                // it.
                let found = names.binary_search_by_key(&number, |(number, _)| *number);
                let name = found.map_or(b"null".as_slice(), |at| &names[at].1);
                self.answer.data.extend_from_slice(name);
            }
            (Leaf::FileUrl, ValueRef::String(url)) if self.is_past => {
                scalar::write_string(&format!("{url}?at={}", self.shown), &mut self.answer.data);
            }
            (Leaf::FileUrl, value) => scalar::write_json(crate::catalog::Scalar::String, value, &mut self.answer.data),
            (Leaf::Enum(_), _) => self.answer.data.extend_from_slice(b"null"),
        }
    }

    /// Writes a null, or reports an error if the type is non-null.
    pub(super) fn absent(&mut self, required: bool, selected: &Selected<RecordField>) -> Written {
        if !required {
            return self.null();
        }
        let mut failure =
            ApiError::new(Code::InternalServerError, format!("the required field {} is null in storage", selected.key));
        failure.locations = vec![selected.location];
        self.report(failure)?;
        Err(Null)
    }

    /// Writes a nullable value, which stops null propagation.
    pub(super) fn nullable(&mut self, write: impl FnOnce(&mut Self) -> Written) -> Written {
        let mark = self.answer.data.len();
        match write(self) {
            Ok(()) => Ok(()),
            Err(Null) if self.refusal.is_some() => Err(Null),
            Err(Null) => {
                // The size of the response will not show this work.
                meter::charge(self.answer.data.len() - mark);
                self.answer.data.truncate(mark);
                self.answer.patches.retain(|(at, _)| *at < mark);
                self.null()
            }
        }
    }

    pub(super) fn nullable_unless(&mut self, required: bool, write: impl FnOnce(&mut Self) -> Written) -> Written {
        if required { write(self) } else { self.nullable(write) }
    }

    /// Writes an object. The field's name is prepended to the paths of nested errors.
    pub(super) fn object<T>(
        &mut self,
        fields: &[Selected<T>],
        mut write: impl FnMut(&mut Self, usize, &Selected<T>) -> Written,
    ) -> Written {
        self.answer.data.push(b'{');
        for (at, field) in fields.iter().enumerate() {
            self.named(field, |out| write(out, at, field))?;
        }
        self.answer.data.push(b'}');
        Ok(())
    }

    /// Writes a field with its name.
    fn named<T>(&mut self, field: &Selected<T>, write: impl FnOnce(&mut Self) -> Written) -> Written {
        self.check_size()?;
        self.answer.data.extend_from_slice(&field.prefix);
        let failures = self.answer.failures.len();
        let written = write(self);
        if self.answer.failures.len() > failures {
            self.place(failures, &PathItem::Name(field.key.to_string()))?;
        }
        written
    }

    /// Writes a list.
    pub(super) fn list<T>(
        &mut self,
        items: impl Iterator<Item = T>,
        mut write: impl FnMut(&mut Self, T) -> Written,
    ) -> Written {
        self.answer.data.push(b'[');
        for (at, item) in items.enumerate() {
            self.check_size()?;
            if at > 0 {
                self.answer.data.push(b',');
            }
            let failures = self.answer.failures.len();
            let written = write(self, item);
            if self.answer.failures.len() > failures {
                self.place(failures, &PathItem::Index(at))?;
            }
            written?;
        }
        self.answer.data.push(b']');
        Ok(())
    }

    pub(super) fn boolean(&mut self, value: bool) -> Written {
        self.raw(if value { b"true" } else { b"false" })
    }

    pub(super) fn text(&mut self, text: &str) -> Written {
        scalar::write_string(text, &mut self.answer.data);
        Ok(())
    }

    pub(super) fn null(&mut self) -> Written {
        self.raw(b"null")
    }

    pub(super) fn raw(&mut self, json: &[u8]) -> Written {
        self.answer.data.extend_from_slice(json);
        Ok(())
    }
}
