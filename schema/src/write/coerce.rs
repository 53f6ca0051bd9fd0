//! Coerces Create and Update inputs to field values: types, defaults, required fields, lists, embedded values.
//!
//! Nothing is read here: values that depend on other records are passed on as a [`Draft`]'s references.

use super::file::GivenFile;
use super::relation::{self, Action, One, Related};
use super::upsert::Upsert;
use super::{Origin, hidden, violation};
use crate::access::Arguments;
use crate::catalog::{Catalog, Collection, Default, Embedded, Field, FieldKind, Scalar, TypeId};
use crate::enum_value::enum_value;
use crate::error::ApiErrorCollector;
use crate::file::Upload;
use crate::input_path::InputPath;
use crate::record_key::{self, RecordKey};

use crate::suggest::did_you_mean;
use crate::{ApiError, Code, ErrorKind, GlobalId, Input, PathItem, TransactionError, scalar, spelling};
use std::fmt::{self, Display};
use vivarium_storage::meter::{self, Exceeded, Meter};
use vivarium_storage::runtime::Runtime;
use vivarium_storage::{CollectionId, DatabaseId, DocumentId, FieldId, Value};

/// The maximum depth of nested writes, which bounds the stack.
pub const NESTED_DEPTH_MAX: usize = 16;

/// The steps of the meter for looking at one member of an embedded value.
const MEMBER_STEPS: usize = 16;

/// Bounds the defaults of one write: each omitted field gets a copy, so a short input can take any amount of memory.
pub(super) struct DefaultsMeter(Meter);

impl DefaultsMeter {
    pub(super) fn new() -> DefaultsMeter {
        DefaultsMeter(Meter::default().keeping(Default::BYTES_MAX))
    }

    /// Coerces one input of the write.
    pub(super) fn run<T>(&mut self, coerce: impl FnOnce() -> T) -> Result<T, TransactionError> {
        self.0.run(coerce).map_err(|exceeded| match exceeded {
            Exceeded::Memory => {
                let message = format!(
                    "The defaults of the omitted fields take more than {} bytes: write fewer records or list \
                     elements in one request.",
                    Default::BYTES_MAX
                );
                ApiError::new(Code::QueryTooComplex, message).with("limit", Default::BYTES_MAX).into()
            }
            other => other.into(),
        })
    }
}

/// The coerced input of one record, before any lookup.
#[derive(Clone, Debug, std::default::Default)]
pub(super) struct Draft {
    /// The id that the client chose, with its input path.
    pub(super) id: Option<(DocumentId, Vec<PathItem>)>,
    /// The fields that a restricted caller set, as opposed to defaults.
    pub(super) given: Vec<FieldId>,
    /// Values as they are stored. Null clears.
    pub(super) values: Vec<(FieldId, Value)>,
    /// The uploads among them. Only the record tells whether one is a new file, and gives that its URL.
    pub(super) files: Vec<GivenFile>,
    /// The texts that SQL shows for some of them.
    pub(super) spellings: Vec<spelling::Change>,
    /// The inputs of those values that may stand for hidden ones, or omit hidden members.
    pub(super) sources: Vec<Source>,
    /// This record's references, with targets identified by key.
    pub(super) connects: Vec<(FieldId, Target)>,
    /// References inside embedded values, whose targets must exist.
    pub(super) references: Vec<Reference>,
    /// `@autoIncrement` fields that were omitted.
    pub(super) numbered: Vec<FieldId>,
    /// References of this record to records that are created before it.
    pub(super) creates: Vec<(FieldId, Box<relation::Nested>)>,
    /// References of this record to records that are found or created before it.
    pub(super) upserts: Vec<(FieldId, Box<Upsert>)>,
    /// Changes to relations stored in other records or links, and to the records that this one refers to.
    pub(super) changes: Vec<relation::Change>,
    /// The errors of invalid fields. The others are still coerced, so that all errors are reported at once.
    pub(super) errors: Option<Box<ApiError>>,
}

impl Draft {
    /// The record's own references whose targets are given by key.
    pub(super) fn keyed_references(&self) -> impl Iterator<Item = (FieldId, &Target)> {
        let upserts = self.upserts.iter().map(|(field, upsert)| (*field, &upsert.target));
        self.connects.iter().map(|(field, target)| (*field, target)).chain(upserts)
    }
}

/// The input of a field, for an update to compare with what its caller reads.
#[derive(Clone, Debug)]
pub(super) struct Source {
    pub(super) field: FieldId,
    pub(super) input: Input,
    pub(super) path: Vec<PathItem>,
}

/// A record identified by a key.
#[derive(Debug, Clone)]
pub(super) struct Target {
    pub(super) collection: CollectionId,
    pub(super) record: RecordKey,
    /// It is the schema's default, so the caller need not be able to read it.
    pub(super) is_default: bool,
    /// The key as it was given, for the error. `None` for an id, which has only one spelling.
    key: Option<Input>,
    pub(super) path: Vec<PathItem>,
}

impl Target {
    /// The key as it was given.
    pub(super) fn key_json(&self) -> serde_json::Value {
        match &self.record {
            RecordKey::Id(id) => {
                serde_json::json!({ "id": GlobalId { collection: self.collection, document: *id }.text() })
            }
            _ => self.key.as_ref().map_or_default(violation::input_json),
        }
    }
}

/// A reference by id inside an embedded value.
#[derive(Clone, Debug)]
pub(super) struct Reference {
    pub(super) embedded: TypeId,
    pub(super) field: FieldId,
    pub(super) target: CollectionId,
    pub(super) id: DocumentId,
    pub(super) path: Vec<PathItem>,
}

/// Coerces the inputs of one request.
#[derive(Clone, Copy)]
pub(super) struct Coercer<'a> {
    pub(super) catalog: &'a Catalog,
    pub(super) database: DatabaseId,
    pub(super) now_micros: i64,
    pub(super) runtime: &'a Runtime,
    pub(super) origin: Origin,
    pub(super) is_for_function: bool,
    /// The values of a restricted caller.
    pub(super) caller: Option<&'a Arguments>,
    /// The input paths whose values came from variables.
    pub(super) supplied: &'a [Vec<PathItem>],
    /// The current depth of nested writes.
    pub(super) depth: usize,
    /// False within the update of an [`Upsert`].
    pub(super) may_delete: bool,
}

impl<'a> Coercer<'a> {
    /// A coercer for the next nesting level.
    pub(super) fn below(self, path: &InputPath<'_>) -> Result<Coercer<'a>, ApiError> {
        if self.depth == NESTED_DEPTH_MAX {
            let message =
                format!("Records are written through at most {NESTED_DEPTH_MAX} relations: write the rest in steps.");
            return Err(path.fail(Code::BadUserInput, message).with("limit", NESTED_DEPTH_MAX));
        }
        Ok(Coercer { depth: self.depth + 1, ..self })
    }

    /// Coerces an input of the collection's Create type, or of its variant without the relation that the parent sets.
    pub(super) fn create(
        &self,
        collection: &Collection,
        input: &Input,
        path: &InputPath<'_>,
        without: Option<FieldId>,
    ) -> Result<Draft, ApiError> {
        let without = without.and_then(|field| collection.field(field));
        let type_name =
            lazily(|| without.map_or_else(|| collection.create_type(), |field| collection.create_without_type(field)));
        let given = fields_of(&type_name, input, path)?;
        let known = |name: &str| {
            name == "id"
                || name == spelling::MEMBER
                || collection
                    .field_named(name)
                    .is_some_and(|field| without.is_none_or(|without| without.id != field.id))
        };
        let mut errors = ApiErrorCollector::default();
        let names = || collection.fields.iter().map(|field| field.name.as_str());
        errors.take(refuse_unknown(&type_name, given, known, names, path));
        let mut draft = Draft { values: Vec::with_capacity(given.len()), ..Draft::default() };
        if let Some(id) = input.field("id").filter(|id| **id != Input::Null) {
            let path = path.name("id");
            let id = record_key::global_id(collection, id, &path).map_err(|failure| failure.of_field("id"));
            draft.id = errors.take(id).map(|id| (id, path.items()));
        }
        let from_here = |field: &&Field| without.is_none_or(|without| without.id != field.id);
        for field in collection.fields.iter().filter(from_here) {
            let path = path.name(&field.name);
            let read = match input.field(&field.name) {
                Some(value) => self.given((collection, field), true, value, &path, &mut draft),
                None => self.absent(&collection.name, field, &path, &mut draft),
            };
            errors.take(read.map_err(|failure| failure.of_field(&field.name)));
        }
        draft.spellings.extend(self.spellings(collection, input));
        draft.errors = errors.end().err().map(Box::new);
        Ok(draft)
    }

    /// Coerces an input of the collection's Update type. Absent fields are left unchanged.
    pub(super) fn update(
        &self,
        collection: &Collection,
        input: &Input,
        path: &InputPath<'_>,
    ) -> Result<Draft, ApiError> {
        let type_name = lazily(|| collection.update_type());
        let given = fields_of(&type_name, input, path)?;
        let mut errors = ApiErrorCollector::default();
        let names = || collection.fields.iter().map(|field| field.name.as_str());
        let known = |name: &str| collection.field_named(name).is_some() || name == spelling::MEMBER;
        errors.take(refuse_unknown(&type_name, given, known, names, path));
        let mut draft = Draft::default();
        for field in &collection.fields {
            let path = path.name(&field.name);
            if let Some(value) = input.field(&field.name) {
                let read = self.given((collection, field), false, value, &path, &mut draft);
                errors.take(read.map_err(|failure| failure.of_field(&field.name)));
                // A copy brings all the spellings that its values have.
                draft.spellings.extend((self.origin == Origin::Copy).then(|| (vec![field.id], None)));
            }
        }
        draft.spellings.extend(self.spellings(collection, input));
        draft.errors = errors.end().err().map(Box::new);
        Ok(draft)
    }

    /// The spellings in an input. Only SQL and imports can give any, since their member is no name of GraphQL.
    fn spellings(&self, collection: &Collection, input: &Input) -> Vec<spelling::Change> {
        let Some(Input::Object(given)) = input.field(spelling::MEMBER) else { return Vec::new() };
        let change = |(names, text): &(String, Input)| {
            let text = if let Input::String(text) = text { Some(text.clone()) } else { None };
            Some((spelling::resolve(self.catalog, collection, names)?, text))
        };
        given.iter().filter_map(change).collect()
    }

    /// Coerces a field that the input specifies.
    pub(super) fn given(
        &self,
        (collection, field): (&Collection, &Field),
        is_new: bool,
        input: &Input,
        path: &InputPath<'_>,
        draft: &mut Draft,
    ) -> Result<(), ApiError> {
        let is_given = field.is_written() || self.origin == Origin::Copy && field.computed.is_none();
        if !is_given {
            return Err(path.bad_value(&collection.name, &field.name, " is set by the server: leave it out."));
        }
        draft.given.extend(self.caller.map(|_| field.id));
        let is_compared = self.is_compared(field, input);
        draft.sources.extend(is_compared.then(|| Source { field: field.id, input: input.clone(), path: path.items() }));
        match field.kind {
            // A required field may read as null, so only the record tells whether this is an error.
            _ if is_compared && !is_new && *input == Input::Null => draft.values.push((field.id, Value::Null)),
            FieldKind::ToOne { .. } => {
                let change = |one| relation::Change { field: field.id, path: path.items(), action: Action::One(one) };
                match relation::one(*self, Related::of(*self, field, is_new), input, path)? {
                    One::To(target) => draft.connects.push((field.id, *target)),
                    One::Nothing => draft.values.push((field.id, null(&collection.name, field, path)?)),
                    One::Create(nested) => draft.creates.push((field.id, nested)),
                    One::Upsert(upsert) => draft.upserts.push((field.id, upsert)),
                    One::Delete => {
                        draft.values.push((field.id, Value::Null));
                        draft.changes.push(change(One::Delete));
                    }
                    update @ One::Update(_) => draft.changes.push(change(update)),
                }
            }
            FieldKind::OneToOne { .. } | FieldKind::OneToMany { .. } | FieldKind::ManyToMany { .. } => {
                draft.changes.push(relation::change(*self, field, is_new, input, path)?);
            }
            FieldKind::Embedded(_) if field.is_file() && *input != Input::Null => {
                let fail = |sentence: String| path.bad_value(&collection.name, &field.name, &format!(": {sentence}"));
                let mut upload = Upload::parse(input).map_err(fail)?;
                if self.origin == Origin::Application && !self.is_for_function {
                    upload.refine_type();
                }
                draft.values.push((field.id, upload.members().into_value()));
                draft.files.push(GivenFile { field: field.id, upload, path: path.items() });
            }
            FieldKind::Scalar(_) | FieldKind::Enum(_) | FieldKind::Embedded(_) => {
                let value = self.value(&collection.name, field, input, path, &mut draft.references)?;
                draft.values.push((field.id, value));
            }
        }
        Ok(())
    }

    /// Whether an input of a field may fail to give parts of the stored value, which an update then keeps.
    fn is_compared(&self, field: &Field, input: &Input) -> bool {
        let is_json = |field: &Field| field.kind == FieldKind::Scalar(Scalar::Json);
        if *input == Input::Null {
            return (self.caller.is_some() || self.origin == Origin::Application && is_json(field))
                && field.is_stored();
        }
        let may_be_kept = |member: &Field| {
            member.hidden || !member.is_written() || self.caller.is_some() && member.relation().is_some()
        };
        let has_json_parts =
            is_json(field) && field.list.is_some() || hidden::has_member(self.catalog, field, &is_json);
        self.origin == Origin::Application
            && (hidden::has_member(self.catalog, field, &may_be_kept) || has_json_parts && has_null(input))
    }

    /// Handles a field that a Create input omits.
    fn absent(&self, owner: &str, field: &Field, path: &InputPath<'_>, draft: &mut Draft) -> Result<(), ApiError> {
        if field.computed.is_some() {
            return Ok(());
        }
        if field.auto_increment.is_some() && !field.updated_at && field.default.is_none() {
            draft.numbered.push(field.id);
            return Ok(());
        }
        if let (FieldKind::ToOne { target, .. }, Some(id)) = (field.kind, self.caller_default(field)) {
            let target = self.target(target, &Input::Object(vec![("id".to_owned(), id.clone())]), path)?;
            draft.connects.push((field.id, Target { is_default: true, ..target }));
            return Ok(());
        }
        if let (FieldKind::ToOne { target, .. }, Some(Default::Key(key))) = (field.kind, &field.default) {
            draft.connects.push((field.id, Target { is_default: true, ..self.target(target, key, path)? }));
            return Ok(());
        }
        draft.spellings.extend(spelling::of_default(field));
        match self.default_value(owner, field, path, &mut draft.references)? {
            Value::Null => {}
            value => draft.values.push((field.id, value)),
        }
        Ok(())
    }

    /// The caller's value that a field defaults to, if it has one.
    fn caller_default(&self, field: &Field) -> Option<&'a Input> {
        let Some(Default::Caller(parameter)) = &field.default else { return None };
        self.caller?.get(parameter)
    }

    /// The input that an omitted field stands for, unless its value is generated.
    fn default_input<'f>(&'f self, field: &'f Field) -> Option<&'f Input> {
        if let Some(Default::Value(input)) = &field.default { Some(input) } else { self.caller_default(field) }
    }

    /// The default of an omitted field, or null.
    fn default_value(
        &self,
        owner: &str,
        field: &Field,
        path: &InputPath<'_>,
        references: &mut Vec<Reference>,
    ) -> Result<Value, ApiError> {
        if is_filled(field) {
            meter::keep(self.default_input(field).map_or(size_of::<Value>(), Input::bytes));
        }
        match &field.default {
            _ if field.updated_at => Ok(now(field, self.now_micros)),
            Some(Default::Now) => Ok(now(field, self.now_micros)),
            Some(Default::Later(micros)) => Ok(now(field, self.now_micros.saturating_add(*micros))),
            Some(Default::Sql) => {
                Err(path.bad_value(owner, &field.name, " has a default that only SQL can evaluate: give it a value."))
            }
            Some(Default::Uuid) => Ok(field.random_uuid(self.runtime)),
            Some(Default::Value(default)) => self.value(owner, field, default, path, references),
            Some(Default::Caller(parameter)) => match self.caller_default(field) {
                Some(value) => self.value(owner, field, value, path, references),
                None if field.required => {
                    let rest = format!(" is required, and this caller has no {parameter} to fill it with.");
                    Err(path.bad_value(owner, &field.name, &rest).of_kind(ErrorKind::RequiredValue))
                }
                None => Ok(Value::Null),
            },
            None if field.required && field.is_stored() => {
                let failure = path.bad_value(owner, &field.name, " is required: give it a value.");
                Err(failure.of_kind(ErrorKind::RequiredValue))
            }
            None | Some(Default::Key(_)) => Ok(Value::Null),
        }
    }

    /// A scalar, enum or embedded field, or a list of them.
    pub(super) fn value(
        &self,
        owner: &str,
        field: &Field,
        input: &Input,
        path: &InputPath<'_>,
        references: &mut Vec<Reference>,
    ) -> Result<Value, ApiError> {
        let Some(list) = field.list else {
            return match input {
                Input::Null => null(owner, field, path),
                input => self.one(owner, field, input, path, references),
            };
        };
        match input {
            Input::Null => null(owner, field, path),
            Input::List(items) => {
                let mut item = |(at, item): (usize, &Input)| match item {
                    Input::Null if list.element_required => {
                        Err(path.at(at).bad_value(owner, &field.name, " does not accept null elements."))
                    }
                    Input::Null => Ok(Value::Null),
                    item => self.one(owner, field, item, &path.at(at), references),
                };
                let mut errors = ApiErrorCollector::default();
                let values = items.iter().enumerate().filter_map(|each| errors.take(item(each))).collect();
                errors.end().map(|()| Value::List(values))
            }
            // GraphQL coerces a single value to a list.
            item => Ok(Value::List(vec![self.one(owner, field, item, path, references)?])),
        }
    }

    /// One value of a field, not null.
    fn one(
        &self,
        owner: &str,
        field: &Field,
        input: &Input,
        path: &InputPath<'_>,
        references: &mut Vec<Reference>,
    ) -> Result<Value, ApiError> {
        match field.kind {
            FieldKind::Scalar(Scalar::Id)
                if self.origin == Origin::Application && record_key::is_missing_user(self.catalog, input) =>
            {
                let rest = ": this caller is not a user, so it has no $user.id. In the variables of a function, that \
                            text never refers to the caller: pass tx.user.id.";
                Err(path.bad_value(owner, &field.name, rest))
            }
            FieldKind::Scalar(scalar) => {
                let invalid = |message| path.bad_value(owner, &field.name, &format!(": {message}"));
                let value = field.coerce(scalar, input).map_err(invalid)?;
                field.fit(value).map_err(|message| {
                    let failure = path.fail(Code::CheckViolation, format!("{owner}.{}: {message}", field.name));
                    failure.with("constraint", format!("{owner}.{}", field.name))
                })
            }
            FieldKind::Enum(id) => enum_value(self.catalog, id, input, path),
            FieldKind::Embedded(id) => {
                let embedded = self.catalog.embedded(id).expect("a field's type is in the catalog");
                self.record(embedded, input, path, references)
            }
            _ => unreachable!("relations of a record are read by `given`, those of embedded values by `record`"),
        }
    }

    /// An embedded value.
    pub(super) fn record(
        &self,
        embedded: &Embedded,
        input: &Input,
        path: &InputPath<'_>,
        references: &mut Vec<Reference>,
    ) -> Result<Value, ApiError> {
        let type_name = lazily(|| embedded.input_type());
        let given = fields_of(&type_name, input, path)?;
        let mut errors = ApiErrorCollector::default();
        let names = || embedded.fields.iter().map(|field| field.name.as_str());
        let known = |name: &str| embedded.field_named(name).is_some();
        errors.take(refuse_unknown(&type_name, given, known, names, path));
        meter::charge(embedded.fields.len() * MEMBER_STEPS);
        // Not one for each member: a long list of `{}` would multiply them.
        let mut record = Vec::with_capacity(given.len() + embedded.fields.iter().filter(|it| is_filled(it)).count());
        for field in &embedded.fields {
            let path = path.name(&field.name);
            let value = match input.field(&field.name) {
                None => self.default_value(&embedded.name, field, &path, references),
                Some(input) => self.member(embedded, field, input, &path, references),
            };
            let value = errors.take(value.map_err(|failure| failure.of_field(&field.name)));
            record.extend(value.filter(|value| !value.is_null()).map(|value| (field.id, value)));
        }
        errors.end()?;
        record.sort_by_key(|(field, _)| *field);
        Ok(Value::Record(record))
    }

    /// A member of an embedded value.
    pub(super) fn member(
        &self,
        embedded: &Embedded,
        field: &Field,
        input: &Input,
        place: &InputPath<'_>,
        references: &mut Vec<Reference>,
    ) -> Result<Value, ApiError> {
        match (input, field.kind) {
            (Input::Null, _) => null(&embedded.name, field, place),
            (input, FieldKind::ToOne { target, .. }) => {
                let collection = self.catalog.collection(target).expect("a relation leads to a collection");
                let id = record_key::global_id(collection, input, place)?;
                let path = place.items();
                references.push(Reference { embedded: embedded.id, field: field.id, target, id, path });
                Ok(Value::Uuid(id))
            }
            (input, _) => self.value(&embedded.name, field, input, place, references),
        }
    }

    /// The record that a Key input identifies.
    pub(super) fn target(&self, target: CollectionId, key: &Input, path: &InputPath<'_>) -> Result<Target, ApiError> {
        let collection = self.catalog.collection(target).expect("a relation leads to a collection");
        let record = RecordKey::read(self.catalog, self.database, collection, key, path)?;
        let key = (!matches!(record, RecordKey::Id(_))).then(|| key.clone());
        Ok(Target { collection: target, record, is_default: false, key, path: path.items() })
    }
}

/// The transaction's time, in the field's type.
pub(super) fn now(field: &Field, now_micros: i64) -> Value {
    const MICROS_PER_DAY: i64 = 86_400_000_000;
    match field.kind {
        FieldKind::Scalar(Scalar::Date) => {
            let days = now_micros.div_euclid(MICROS_PER_DAY);
            Value::Date(i32::try_from(days).expect("the days of 64 bits of microseconds fit"))
        }
        _ => field.fit(Value::DateTime(now_micros)).expect("a time is rounded, and never refused"),
    }
}

pub(super) fn null(owner: &str, field: &Field, path: &InputPath<'_>) -> Result<Value, ApiError> {
    if field.required {
        let failure = path.bad_value(owner, &field.name, " is required and cannot be null.");
        return Err(failure.of_kind(ErrorKind::RequiredValue));
    }
    Ok(Value::Null)
}

/// Whether a field may get a value although its input omits it.
fn is_filled(field: &Field) -> bool {
    field.default.is_some() || field.updated_at
}

/// Whether an input is null, or has a null inside.
fn has_null(input: &Input) -> bool {
    match input {
        Input::Null => true,
        Input::List(items) => items.iter().any(has_null),
        Input::Object(members) => members.iter().any(|(_, member)| has_null(member)),
        _ => false,
    }
}

/// A name that is built only if a message shows it.
fn lazily(name: impl Fn() -> String) -> impl Display {
    fmt::from_fn(move |f| f.write_str(&name()))
}

pub(super) fn fields_of<'i>(
    type_name: &(impl Display + ?Sized),
    input: &'i Input,
    path: &InputPath<'_>,
) -> Result<&'i [(String, Input)], ApiError> {
    match input {
        Input::Object(fields) => Ok(fields),
        other => {
            let message = format!("{type_name} is an object, not {}.", scalar::found(other));
            Err(path.fail(Code::BadUserInput, message))
        }
    }
}

/// Rejects unknown input fields. `names` are the candidates for suggestions.
pub(super) fn refuse_unknown<'n, N: Iterator<Item = &'n str>>(
    type_name: &(impl Display + ?Sized),
    given: &[(String, Input)],
    known: impl Fn(&str) -> bool,
    names: impl Fn() -> N,
    path: &InputPath<'_>,
) -> Result<(), ApiError> {
    let mut errors = ApiErrorCollector::default();
    for (name, _) in given.iter().filter(|(name, _)| !known(name)) {
        let meant = did_you_mean(name, names().filter(|name| known(name)));
        let message = format!("{type_name} has no field {name}.{meant}");
        errors.take::<()>(Err(path.name(name).fail(Code::BadUserInput, message).of_field(name)));
    }
    errors.end()
}
