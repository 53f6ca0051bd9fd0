//! Update operators other than setting fields: arithmetic, list changes and merges.
//!
//! Invariant: only one argument may change a field, except that `pull` may be followed by `push`.

use super::arithmetic::Arithmetic;
use super::coerce::{self, Coercer, Draft, Source, fields_of, refuse_unknown};
use super::hidden::Hidden;
use crate::catalog::{Collection, Embedded, Field, FieldKind, Scalar};
use crate::error::ApiErrorCollector;
use crate::input_path::InputPath;
use crate::{ApiError, Code, ErrorKind, Input, PathItem, scalar};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::meter;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Document, DocumentBuilder, FieldId, Value};

/// The arguments of an update.
#[derive(Clone, Debug)]
pub struct Edit<'a> {
    /// The argument that `data` comes from, for `inputPath`.
    pub argument: &'static str,
    /// An input of the collection's Update type: absent = unchanged, null = clear; relations take `connect`,
    /// `disconnect` and `set`.
    pub data: Option<Cow<'a, Input>>,
    /// An input of its Increment type: amounts to add.
    pub increment: Option<Cow<'a, Input>>,
    /// An input of its Increment type: factors.
    pub multiply: Option<Cow<'a, Input>>,
    /// An input of its ListChange type: elements to append.
    pub push: Option<Cow<'a, Input>>,
    /// An input of its ListChange type: elements whose occurrences are all removed.
    pub pull: Option<Cow<'a, Input>>,
    /// An input of its Merge type: JSON merge patches (RFC 7396), and members of embedded values.
    pub merge: Option<Cow<'a, Input>>,
    /// The input paths, starting at the argument, whose values came from variables.
    pub supplied: Vec<Vec<PathItem>>,
}

impl Default for Edit<'_> {
    fn default() -> Self {
        Edit {
            argument: "data",
            data: None,
            increment: None,
            multiply: None,
            push: None,
            pull: None,
            merge: None,
            supplied: Vec::new(),
        }
    }
}

impl Edit<'_> {
    /// An update that only sets fields.
    pub fn of(data: Input) -> Self {
        Edit { data: Some(Cow::Owned(data)), ..Edit::default() }
    }

    /// Whether both only set fields, and to the same values. Embedded values differ if a member has a random default.
    pub(super) fn repeats(&self, other: &Edit<'_>, collection: &Collection) -> bool {
        let only_sets = |edit: &Edit<'_>| {
            [&edit.increment, &edit.multiply, &edit.push, &edit.pull, &edit.merge].into_iter().all(Option::is_none)
        };
        let is_embedded = |(name, _): &(String, Input)| {
            collection.field_named(name).is_some_and(|field| matches!(field.kind, FieldKind::Embedded(_)))
        };
        self.data == other.data
            && only_sets(self)
            && only_sets(other)
            && matches!(self.data.as_deref(), Some(Input::Object(members)) if !members.iter().any(is_embedded))
    }
}

/// A coerced update, ready to be applied to any record.
#[derive(Clone, Debug)]
pub(super) struct Changes {
    /// The input path of its parts.
    base: Vec<PathItem>,
    /// What `data` sets, and the references of all parts.
    pub(super) draft: Draft,
    arithmetic: Vec<(FieldId, Arithmetic, Value)>,
    pushes: BTreeMap<FieldId, Vec<Value>>,
    pulls: BTreeMap<FieldId, Vec<Value>>,
    merges: Vec<(Source, Merge)>,
    /// The part that changes each field. The name is empty if the fields are at `base` itself.
    parts: BTreeMap<FieldId, &'static str>,
    /// The first part that is given.
    first: &'static str,
}

/// A merge into a value.
#[derive(Clone, Debug)]
enum Merge {
    Set(Value),
    /// A JSON merge patch.
    Json(Value),
    Members {
        members: Vec<(FieldId, Merge)>,
        /// The result if the stored value is null.
        fresh: Result<Value, ApiError>,
    },
}

impl Changes {
    /// Coerces the arguments of an update. `None` if there are none.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` with `inputPath`.
    pub(super) fn read(
        coercer: Coercer<'_>,
        collection: &Collection,
        edit: &Edit<'_>,
    ) -> Result<Option<Changes>, ApiError> {
        let given = [
            (edit.argument, &edit.data),
            ("increment", &edit.increment),
            ("multiply", &edit.multiply),
            ("push", &edit.push),
            ("pull", &edit.pull),
            ("merge", &edit.merge),
        ];
        let coercer = Coercer { supplied: &edit.supplied, ..coercer };
        let Some((first, _)) = given.into_iter().find(|(_, input)| input.is_some()) else { return Ok(None) };
        let mut changes = Changes::from_draft(Draft::default(), Vec::new());
        changes.first = first;
        let mut errors = ApiErrorCollector::default();
        for (part, input) in given {
            if let Some(input) = input {
                errors.take(changes.part(coercer, collection, part, input));
            }
        }
        if let Err(errors) = errors.end() {
            let before = changes.draft.errors.take();
            changes.draft.errors = Some(Box::new(before.map_or(errors.clone(), |before| before.and(errors))));
        }
        Ok(Some(changes))
    }

    /// Coerces an input of the collection's Update type that has its own input path.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` with `inputPath`.
    pub(super) fn of(
        coercer: Coercer<'_>,
        collection: &Collection,
        input: &Input,
        path: &InputPath<'_>,
    ) -> Result<Changes, ApiError> {
        Ok(Changes::from_draft(coercer.update(collection, input, path)?, path.items()))
    }

    /// Wraps an already coerced draft whose fields are at `base`.
    pub(super) fn from_draft(draft: Draft, base: Vec<PathItem>) -> Changes {
        Changes {
            base,
            draft,
            arithmetic: Vec::new(),
            pushes: BTreeMap::new(),
            pulls: BTreeMap::new(),
            merges: Vec::new(),
            parts: BTreeMap::new(),
            first: "",
        }
    }

    /// The input path of the parts.
    pub(super) fn base(&self) -> &[PathItem] {
        &self.base
    }

    fn part(
        &mut self,
        coercer: Coercer<'_>,
        collection: &Collection,
        part: &'static str,
        input: &Input,
    ) -> Result<(), ApiError> {
        let root = InputPath::Root(&[]);
        let place = root.name(part);
        if matches!(part, "data" | "update") {
            self.draft = coercer.update(collection, input, &place)?;
            let set = collection.fields.iter().filter(|field| input.field(&field.name).is_some());
            self.parts.extend(set.map(|field| (field.id, part)));
            return Ok(());
        }
        let (type_name, takes): (String, fn(&Field) -> bool) = match part {
            "increment" | "multiply" => (collection.increment_type(), Field::takes_increments),
            "merge" => (collection.merge_type(), Field::takes_merges),
            _ => (collection.list_change_type(), Field::takes_list_changes),
        };
        let given = fields_of(&type_name, input, &place)?;
        let names = || collection.fields.iter().map(|field| field.name.as_str());
        let known = |name: &str| collection.field_named(name).is_some_and(takes);
        let mut errors = ApiErrorCollector::default();
        errors.take(refuse_unknown(&type_name, given, known, names, &place));
        for field in collection.fields.iter().filter(|field| takes(field)) {
            let Some(input) = input.field(&field.name) else { continue };
            let read = self.part_of(coercer, (collection, field), part, input, &place.name(&field.name));
            errors.take(read.map_err(|failure| failure.of_field(&field.name)));
        }
        errors.end()
    }

    /// Coerces one field of an operator argument, as opposed to `data`.
    fn part_of(
        &mut self,
        coercer: Coercer<'_>,
        (collection, field): (&Collection, &Field),
        part: &'static str,
        input: &Input,
        path: &InputPath<'_>,
    ) -> Result<(), ApiError> {
        self.claim(collection, field, part, path)?;
        self.draft.given.extend(coercer.caller.map(|_| field.id));
        match part {
            "increment" | "multiply" => {
                let operation = if part == "increment" { Arithmetic::Increment } else { Arithmetic::Multiply };
                self.arithmetic.push((field.id, operation, operation.operand(collection, field, input, path)?));
            }
            "merge" if *input == Input::Null => {
                coercer.given((collection, field), false, input, path, &mut self.draft)?;
            }
            "merge" => {
                let merge = Merge::read(coercer, &collection.name, field, input, path, &mut self.draft)?;
                self.merges.push((Source { field: field.id, input: input.clone(), path: path.items() }, merge));
            }
            _ => {
                let values = coercer.value(&collection.name, field, input, path, &mut self.draft.references)?;
                let Value::List(values) = values else {
                    let message = format!("{part} takes a list of elements, not null: leave it out.");
                    return Err(path.fail(Code::BadUserInput, message));
                };
                if part == "push" { &mut self.pushes } else { &mut self.pulls }.insert(field.id, values);
            }
        }
        Ok(())
    }

    /// Records which part changes a field.
    fn claim(
        &mut self,
        collection: &Collection,
        field: &Field,
        part: &'static str,
        path: &InputPath<'_>,
    ) -> Result<(), ApiError> {
        match self.parts.insert(field.id, part) {
            None | Some("push") => Ok(()),
            Some(other) => {
                let name = format!("{}.{}", collection.name, field.name);
                let message = format!("{name} is changed by {other} and by {part}: change it in one of them.");
                Err(path.fail(Code::BadUserInput, message))
            }
        }
    }

    /// The fields whose new values depend on what the caller reads of the stored ones.
    pub(super) fn compared_fields(&self) -> Vec<FieldId> {
        self.draft
            .sources
            .iter()
            .chain(self.merges.iter().map(|(source, _)| source))
            .map(|source| source.field)
            .collect()
    }

    /// The fields that are set to null, and that the caller reads as null. They are not written.
    pub(super) fn null_over_null(
        &self,
        collection: &Collection,
        before: Document<'_>,
        hidden: &Hidden<'_>,
    ) -> Vec<FieldId> {
        let nulls = self.draft.sources.iter().filter(|source| source.input == Input::Null);
        let fields = nulls.filter_map(|source| collection.field(source.field));
        fields
            .filter(|field| hidden.reads_null(field, &before.field(field.id).to_value()))
            .map(|field| field.id)
            .collect()
    }

    /// The value that `data` sets a field to, with the hidden parts of the stored one.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` with `inputPath` for null in a required field, and as [`Hidden::carry_over`].
    pub(super) fn value(
        &self,
        collection: &Collection,
        before: Document<'_>,
        hidden: &Hidden<'_>,
        (id, value): &(FieldId, Value),
    ) -> Result<Value, ApiError> {
        let Some(source) = self.draft.sources.iter().find(|source| source.field == *id) else {
            return Ok(value.clone());
        };
        let field = collection.field(*id).expect("a change is of one of the collection's fields");
        let path = InputPath::Root(&source.path);
        let value = match &source.input {
            Input::Null => coerce::null(&collection.name, field, &path),
            input => hidden
                .carry_over(field, &before.field(*id).to_value(), value.clone(), Some(input))
                .map_err(|failure| path.blame(failure)),
        };
        value.map_err(|failure| failure.of_field(&field.name))
    }

    /// Applies the operators to the fields of one record.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` with `inputPath` if a sum or a product overflows, or if a merge into null lacks required fields;
    /// `FORBIDDEN` for a merge into a value that rules hide.
    pub(super) fn apply(
        &self,
        collection: &Collection,
        before: Document<'_>,
        hidden: &Hidden<'_>,
        fields: &mut DocumentBuilder,
    ) -> Result<(), ApiError> {
        let field_of = |id| collection.field(id).expect("a change is of one of the collection's fields");
        for (id, operation, by) in &self.arithmetic {
            let field = field_of(*id);
            let result = operation.apply(field, before.field(*id).to_value(), by).map_err(|reason| {
                let path = [PathItem::Name(operation.argument().into()), PathItem::Name(field.name.clone())];
                InputPath::Root(&path).bad_value(&collection.name, &field.name, &format!(": {reason}"))
            })?;
            fields.set(*id, result);
        }
        let lists: BTreeSet<FieldId> = self.pulls.keys().chain(self.pushes.keys()).copied().collect();
        for id in lists {
            let there = before.field(id).to_value();
            let was_null = there.is_null();
            let mut list = if let Value::List(list) = there { list } else { Vec::new() };
            if let Some(pulled) = self.pulls.get(&id) {
                list.retain(|element| {
                    meter::charge(size_of_val(pulled.as_slice()));
                    !pulled.contains(element)
                });
            }
            list.extend(self.pushes.get(&id).into_iter().flatten().cloned());
            if !(was_null && list.is_empty()) {
                fields.set(id, Value::List(list));
            }
        }
        for (Source { field: id, input, path }, merge) in &self.merges {
            let (field, stored, path) = (field_of(*id), before.field(*id).to_value(), InputPath::Root(path));
            // Whether such a merge succeeds would tell what the value has. A patch that is no object replaces it.
            let is_partial = matches!(merge, Merge::Members { .. } | Merge::Json(Value::Map(_)));
            if is_partial && hidden.is_unreadable(field) && !mutant("merge-reaches-hidden-value") {
                let message = collection.merge_refusal(field) + " Replace the whole value.";
                let failure = path.fail(Code::Forbidden, message).with("type", collection.name.as_str());
                return Err(failure.of_kind(ErrorKind::HiddenMerge));
            }
            let merged = hidden.carry_over(field, &stored, merge.applied(stored.clone())?, Some(input));
            fields.set(*id, merged.map_err(|failure| path.blame(failure).of_field(&field.name))?);
        }
        Ok(())
    }

    /// True for a field that the input specifies.
    fn changes(&self, field: FieldId) -> bool {
        let Draft { values, creates, changes, .. } = &self.draft;
        self.parts.contains_key(&field)
            || values.iter().any(|(changed, _)| *changed == field)
            || self.draft.keyed_references().any(|(changed, _)| changed == field)
            || creates.iter().any(|(changed, _)| *changed == field)
            || changes.iter().any(|change| change.field == field)
    }

    /// Points a record-level error at the argument that caused it.
    pub(super) fn locate(&self, collection: &Collection, failure: &mut ApiError) {
        failure.each(&mut |failure| self.locate_one(collection, failure));
    }

    fn locate_one(&self, collection: &Collection, failure: &mut ApiError) {
        let named = |name: &serde_json::Value| name.as_str().and_then(|name| collection.field_named(name));
        let is_sent = |name: &&serde_json::Value| named(name).is_some_and(|field| self.changes(field.id));
        let fields = failure.extra.iter().find(|(name, _)| *name == "fields").and_then(|(_, fields)| fields.as_array());
        // A type-level check involves several fields, but a form can only mark those that it sent.
        let sent = fields.and_then(|fields| fields.iter().find(is_sent)).cloned();
        let path = failure.extra.iter_mut().find(|(name, _)| *name == "inputPath");
        let Some((_, serde_json::Value::Array(path))) = path else { return };
        if path.first().is_some_and(|first| named(first).is_some() && !is_sent(&first)) {
            *path = sent.into_iter().collect();
        }
        let part = path.first().and_then(named).and_then(|field| self.parts.get(&field.id).copied());
        let part = part.unwrap_or(self.first);
        if !part.is_empty() {
            path.insert(0, part.into());
        }
        let base = self.base.iter().map(|item| serde_json::to_value(item).expect("names and numbers are JSON"));
        path.splice(0..0, base);
    }
}

impl Merge {
    fn read(
        coercer: Coercer<'_>,
        owner: &str,
        field: &Field,
        input: &Input,
        path: &InputPath<'_>,
        draft: &mut Draft,
    ) -> Result<Merge, ApiError> {
        match field.kind {
            _ if *input == Input::Null => {
                coercer.value(owner, field, input, path, &mut draft.references).map(Merge::Set)
            }
            FieldKind::Scalar(Scalar::Json) if field.list.is_none() => {
                let patch = scalar::coerce(Scalar::Json, None, input);
                let named = |message| path.bad_value(owner, &field.name, &format!(": {message}"));
                patch.map(Merge::Json).map_err(named)
            }
            FieldKind::Embedded(id) if field.list.is_none() => {
                let embedded = coercer.catalog.embedded(id).expect("a field's type is in the catalog");
                Merge::members(coercer, embedded, input, path, draft)
            }
            _ => unreachable!("only fields that take merges come here"),
        }
    }

    fn members(
        coercer: Coercer<'_>,
        embedded: &Embedded,
        input: &Input,
        path: &InputPath<'_>,
        draft: &mut Draft,
    ) -> Result<Merge, ApiError> {
        let type_name = embedded.patch_type();
        let given = fields_of(&type_name, input, path)?;
        let known = |name: &str| embedded.field_named(name).is_some_and(Field::is_written);
        let names = || embedded.fields.iter().map(|field| field.name.as_str());
        refuse_unknown(&type_name, given, known, names, path)?;
        let mut members = Vec::with_capacity(given.len());
        for field in &embedded.fields {
            let Some(input) = input.field(&field.name) else { continue };
            let path = path.name(&field.name);
            let merge = if field.takes_merges() {
                Merge::read(coercer, &embedded.name, field, input, &path, draft)?
            } else {
                Merge::Set(coercer.member(embedded, field, input, &path, &mut draft.references)?)
            };
            members.push((field.id, merge));
        }
        // Its references are those of the members.
        let fresh = coercer.record(embedded, input, path, &mut Vec::new());
        Ok(Merge::Members { members, fresh })
    }

    /// The result of merging into a value.
    fn applied(&self, there: Value) -> Result<Value, ApiError> {
        match (self, there) {
            (Merge::Set(value), _) => Ok(value.clone()),
            (Merge::Json(patch), there) => Ok(patched(there, patch)),
            (Merge::Members { members, .. }, Value::Record(mut record)) => {
                for (field, merge) in members {
                    let at = record.binary_search_by_key(field, |(id, _)| *id);
                    let before = at.map_or(Value::Null, |at| record[at].1.clone());
                    match (at, merge.applied(before)?) {
                        (Ok(at), Value::Null) => drop(record.remove(at)),
                        (Ok(at), value) => record[at].1 = value,
                        (Err(_), Value::Null) => {}
                        (Err(at), value) => record.insert(at, (*field, value)),
                    }
                }
                Ok(Value::Record(record))
            }
            (Merge::Members { fresh, .. }, _) => fresh.clone(),
        }
    }
}

/// RFC 7396, section 2: `MergePatch`.
fn patched(there: Value, patch: &Value) -> Value {
    let Value::Map(patch) = patch else { return patch.clone() };
    let mut members = if let Value::Map(members) = there { members } else { Vec::new() };
    for (name, change) in patch {
        meter::charge(size_of_val(members.as_slice()));
        let at = members.iter().position(|(there, _)| there == name);
        match (at, change) {
            (Some(at), Value::Null) => drop(members.remove(at)),
            (None, Value::Null) => {}
            (Some(at), change) => {
                let before = std::mem::replace(&mut members[at].1, Value::Null);
                members[at].1 = patched(before, change);
            }
            (None, change) => members.push((name.clone(), patched(Value::Null, change))),
        }
    }
    Value::Map(members)
}
