//! Hidden is not null: what a write keeps of a stored record because its caller cannot read it.
//!
//! Invariant: writing a value as the caller reads it changes nothing. Whether a write is refused here does not depend
//! on hidden values (docs/decisions/security.md#hidden-values).

use super::working_set::WorkingSet;
use crate::access::Coverage;
use crate::catalog::{AccessOperation, Catalog, Collection, Field, FieldKind, Scalar, TypeId};
use crate::view::Policy;
use crate::{ApiError, Code, Input, TransactionError};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::runtime::mutant;
use vivarium_storage::value::Decimal;
use vivarium_storage::{CollectionId, Document, DocumentId, FieldId, Value};

/// What the caller cannot read of one record.
pub(super) struct Hidden<'a> {
    catalog: &'a Catalog,
    policy: Option<&'a Policy>,
    /// The fields that read as null on this record.
    masked: Vec<FieldId>,
    /// The targets of its references that read as null.
    records: BTreeSet<(CollectionId, DocumentId)>,
    /// The caller's API shows JSON's `null`, which only SQL can store, as no value.
    pub(super) hides_json_null: bool,
}

impl<'a> WorkingSet<'a> {
    /// What is hidden in `fields` of a stored record, and in those of its other `versions`.
    pub(super) async fn hidden(
        &mut self,
        (collection, id): (&Collection, DocumentId),
        fields: &[FieldId],
        versions: &[Document<'_>],
    ) -> Result<Hidden<'a>, TransactionError> {
        let (catalog, policy) = (self.catalog, self.view.policy());
        let mut hidden =
            Hidden { catalog, policy, masked: Vec::new(), records: BTreeSet::new(), hides_json_null: false };
        if policy.is_none() || fields.is_empty() {
            return Ok(hidden);
        }
        hidden.masked = self.view.masked_fields(collection.id, id, fields).await?;
        let stored = self.document(collection.id, id).await?;
        let mut targets = BTreeMap::new();
        for document in versions.iter().copied().chain(stored.as_ref().map(|cell| Document::trusted(&cell.value))) {
            for field in collection.fields.iter().filter(|field| fields.contains(&field.id)) {
                hidden.collect_targets(field, &document.field(field.id).to_value(), &mut targets);
            }
        }
        for (target, ids) in targets {
            let visible = self.view.permitted(target, AccessOperation::Read, ids.clone()).await?;
            hidden
                .records
                .extend(ids.into_iter().filter(|id| visible.binary_search(id).is_err()).map(|id| (target, id)));
        }
        Ok(hidden)
    }
}

/// Whether a field's embedded values have a member of which `test` holds, at any depth.
pub(super) fn has_member(catalog: &Catalog, field: &Field, test: &impl Fn(&Field) -> bool) -> bool {
    let FieldKind::Embedded(id) = field.kind else { return false };
    members(catalog, id).iter().any(|member| test(member) || has_member(catalog, member, test))
}

impl Hidden<'_> {
    /// Whether the caller reads a field of the record as null. It reads nothing of a field that is not in its API.
    pub(super) fn reads_null(&self, field: &Field, stored: &Value) -> bool {
        let is_null = stored.is_null() || self.masked.contains(&field.id) || self.is_hidden_null(field, stored);
        is_null && !self.is_closed(field) && !mutant("null-erases-hidden-value")
    }

    /// Whether rules keep the caller from reading a field of the record.
    pub(super) fn is_unreadable(&self, field: &Field) -> bool {
        self.masked.contains(&field.id) || self.policy.is_some_and(|policy| policy.reads(field) == Coverage::None)
    }

    /// The value to store when a field of the record is set to `new`, which was coerced from `input`: `new` with the
    /// hidden parts of `stored`. A value of which the caller reads nothing is replaced entirely.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` for a list whose elements cannot be matched with the stored ones.
    pub(super) fn carry_over(
        &self,
        field: &Field,
        stored: &Value,
        new: Value,
        input: Option<&Input>,
    ) -> Result<Value, ApiError> {
        if self.masked.contains(&field.id) || self.is_closed(field) || mutant("replacement-erases-hidden-members") {
            return Ok(new);
        }
        self.value(field, stored, new, input)
    }

    fn value(&self, field: &Field, stored: &Value, new: Value, input: Option<&Input>) -> Result<Value, ApiError> {
        match (field.kind, stored, new) {
            (_, _, new) if *stored == new => Ok(new),
            (FieldKind::Embedded(id), Value::Record(stored), Value::Record(new)) => self.record(id, stored, new, input),
            (FieldKind::Embedded(_), Value::List(stored), Value::List(new)) => self.list(field, stored, new, input),
            (FieldKind::Scalar(Scalar::Json), Value::List(stored), Value::List(new)) if stored.len() == new.len() => {
                let element = |(stored, new): (&Value, Value)| {
                    if new.is_null() && self.is_hidden_null(field, stored) { stored.clone() } else { new }
                };
                Ok(Value::List(stored.iter().zip(new).map(element).collect()))
            }
            (_, _, new) if self.is_hidden_null(field, stored) && self.seen(field, &new).is_null() => Ok(stored.clone()),
            (_, _, new) => Ok(new),
        }
    }

    fn record(
        &self,
        id: TypeId,
        stored: &[(FieldId, Value)],
        new: Vec<(FieldId, Value)>,
        input: Option<&Input>,
    ) -> Result<Value, ApiError> {
        let mut record = BTreeMap::from_iter(new);
        for member in members(self.catalog, id) {
            let (stored, new) = (member_of(stored, member), record.remove(&member.id).unwrap_or(Value::Null));
            let value = match input.and_then(|input| input.field(&member.name)) {
                // No input has a `@readOnly` member, so one that was read cannot be written back.
                None if self.is_closed_member(member) || !member.is_written() => stored.clone(),
                Some(_) if self.is_closed_member(member) => new,
                given => self.value(member, stored, new, given)?,
            };
            record.extend((!value.is_null()).then_some((member.id, value)));
        }
        Ok(Value::Record(record.into_iter().collect()))
    }

    /// Elements have no identity, so they are matched by what the caller sees of them.
    fn list(&self, field: &Field, stored: &[Value], new: Vec<Value>, input: Option<&Input>) -> Result<Value, ApiError> {
        let [before, after] = [stored, &new[..]].map(|list| Vec::from_iter(list.iter().map(|it| self.seen(field, it))));
        let origins = origins(&before, &after);
        let matched = BTreeSet::from_iter(origins.iter().flatten().copied());
        let is_lost = |at: &usize| !matched.contains(at) && self.is_incomplete(field, &stored[*at], None);
        let mut lost = Vec::from_iter((0..stored.len()).filter(is_lost).map(|at| &before[at]));
        lost.sort_by(|one, other| one.compare(other));
        // It may be a changed form of a lost element, or the lost one of two that look alike.
        let may_be_lost = |at: usize| {
            (origins[at].is_none() || lost.binary_search_by(|lost| lost.compare(&after[at])).is_ok())
                && self.is_incomplete(field, &new[at], element_of(input, at))
        };
        if !lost.is_empty() && (0..new.len()).any(may_be_lost) {
            let message = format!(
                "The elements of {} may have members that you cannot read, and this list does not specify which of \
                 them to keep. Change one element at a time, or remove elements and add others in separate writes.",
                field.name
            );
            return Err(ApiError::new(Code::BadUserInput, message));
        }
        let element = |(at, new): (usize, Value)| match origins[at] {
            Some(origin) => self.value(field, &stored[origin], new, element_of(input, at)),
            None => Ok(new),
        };
        new.into_iter().enumerate().map(element).collect::<Result<_, _>>().map(Value::List)
    }

    /// The part of a value that the caller can both read and write.
    fn seen(&self, field: &Field, value: &Value) -> Value {
        match (field.kind, value) {
            (FieldKind::Embedded(_), Value::List(items)) => {
                Value::List(items.iter().map(|item| self.seen(field, item)).collect())
            }
            (FieldKind::Embedded(id), Value::Record(record)) => {
                let is_open = |member: &&Field| member.is_written() && !self.is_closed_member(member);
                let seen = |member: &Field| (member.id, self.seen(member, member_of(record, member)));
                Value::Record(members(self.catalog, id).iter().filter(is_open).map(seen).collect())
            }
            _ if self.is_hidden_null(field, value) => Value::Null,
            (FieldKind::Scalar(Scalar::Json), _) => canonical(value),
            _ => value.clone(),
        }
    }

    /// Whether, for all that the caller knows, a value may have hidden parts that `input` does not give.
    fn is_incomplete(&self, field: &Field, value: &Value, input: Option<&Input>) -> bool {
        match (field.kind, value) {
            (FieldKind::Embedded(_), Value::List(items)) => {
                items.iter().enumerate().any(|(at, item)| self.is_incomplete(field, item, element_of(input, at)))
            }
            (FieldKind::Embedded(id), Value::Record(record)) => members(self.catalog, id).iter().any(|member| {
                let given = input.and_then(|input| input.field(&member.name));
                if self.is_closed_member(member) {
                    return given.is_none();
                }
                self.is_incomplete(member, member_of(record, member), given)
            }),
            (FieldKind::ToOne { target, .. }, _) => self.hides(target) && self.seen(field, value).is_null(),
            _ => false,
        }
    }

    /// Whether the caller's output types lack the field.
    fn is_closed(&self, field: &Field) -> bool {
        let is_empty = |id| members(self.catalog, id).iter().all(|member| self.is_closed(member));
        field.hidden
            || self.policy.is_some_and(|policy| policy.reads(field) == Coverage::None)
            || matches!(field.kind, FieldKind::Embedded(id) if is_empty(id))
    }

    /// A reference to a closed collection is like any other hidden reference.
    fn is_closed_member(&self, member: &Field) -> bool {
        member.hidden || member.relation().is_none() && self.is_closed(member)
    }

    /// Whether a value only reads as null: a reference to a hidden record, or JSON's `null`.
    fn is_hidden_null(&self, field: &Field, value: &Value) -> bool {
        match (field.kind, value) {
            (FieldKind::ToOne { target, .. }, Value::Uuid(id)) => self.records.contains(&(target, *id)),
            (FieldKind::Scalar(Scalar::Json), Value::Record(_)) => self.hides_json_null,
            _ => false,
        }
    }

    fn hides(&self, collection: CollectionId) -> bool {
        self.policy.is_some_and(|policy| policy.hides(collection))
    }

    /// Collects the targets of references that rules may hide.
    fn collect_targets(&self, field: &Field, value: &Value, targets: &mut BTreeMap<CollectionId, Vec<DocumentId>>) {
        match (field.kind, value) {
            (FieldKind::Embedded(_), Value::List(items)) => {
                items.iter().for_each(|item| self.collect_targets(field, item, targets));
            }
            (FieldKind::Embedded(id), Value::Record(record)) => {
                for member in members(self.catalog, id) {
                    self.collect_targets(member, member_of(record, member), targets);
                }
            }
            (FieldKind::ToOne { target, .. }, Value::Uuid(id)) if self.hides(target) => {
                targets.entry(target).or_default().push(*id);
            }
            _ => {}
        }
    }
}

/// For each element of `after`, the position in `before` that it comes from. If only one element differs, it was
/// changed in place. Otherwise equal elements are matched in their order.
fn origins(before: &[Value], after: &[Value]) -> Vec<Option<usize>> {
    let differing = before.iter().zip(after).filter(|(before, after)| before.compare(after).is_ne());
    if before.len() == after.len() && differing.count() <= 1 {
        return (0..after.len()).map(Some).collect();
    }
    let mut sorted = Vec::from_iter(0..before.len());
    sorted.sort_by(|one, other| before[*one].compare(&before[*other]));
    // By the start of each run of equal elements in `sorted`: how many of them are matched.
    let mut taken = vec![0; before.len() + 1];
    let origin = |element: &Value| {
        let run = sorted.partition_point(|at| before[*at].compare(element).is_lt());
        let found = sorted.get(run + taken[run]).copied().filter(|at| before[*at].compare(element).is_eq());
        taken[run] += usize::from(found.is_some());
        found
    };
    after.iter().map(origin).collect()
}

/// JSON in a form that reading and writing it keeps: SQL and many clients reorder members, and the digits of a double
/// come back as a Decimal.
fn canonical(json: &Value) -> Value {
    match json {
        Value::List(items) => Value::List(items.iter().map(canonical).collect()),
        Value::Map(members) => {
            let sorted = BTreeMap::from_iter(members.iter().map(|(name, member)| (name.clone(), canonical(member))));
            Value::Map(sorted.into_iter().collect())
        }
        Value::Float(number) => {
            Decimal::from_str_exact(&number.to_string()).map_or(Value::Float(*number), Value::Decimal)
        }
        other => other.clone(),
    }
}

fn members(catalog: &Catalog, id: TypeId) -> &[Field] {
    &catalog.embedded(id).expect("a field's type is in the catalog").fields
}

fn member_of<'v>(record: &'v [(FieldId, Value)], member: &Field) -> &'v Value {
    static NULL: Value = Value::Null;
    record.iter().find(|(id, _)| *id == member.id).map_or(&NULL, |(_, value)| value)
}

/// As in GraphQL, a single value counts as a list.
fn element_of(list: Option<&Input>, at: usize) -> Option<&Input> {
    match list? {
        Input::List(items) => items.get(at),
        one => Some(one),
    }
}
