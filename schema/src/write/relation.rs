//! Coerces the relation fields of inputs: connect, disconnect, and nested create, upsert, update and delete.
//!
//! Nothing is read here. Nested inputs are coerced completely, at any depth.

use super::coerce::{Coercer, Draft, Target, fields_of, refuse_unknown};
use super::edit::Changes;
use super::upsert::{self, Upsert};
use crate::catalog::{AccessOperation, Collection, Field, FieldKind};
use crate::error::ApiErrorCollector;
use crate::filter::Filter;
use crate::input_path::InputPath;
use crate::{ApiError, Code, Input, PathItem, scalar};
use vivarium_storage::FieldId;

/// A record that is created through a relation.
#[derive(Clone, Debug)]
pub(super) struct Nested {
    pub(super) draft: Draft,
    /// Its input path.
    pub(super) path: Vec<PathItem>,
}

/// A change to a to-one relation.
#[derive(Clone, Debug)]
pub(super) enum One {
    /// Points it to the record with this key.
    To(Box<Target>),
    /// Clears it.
    Nothing,
    /// Points it to a new record.
    Create(Box<Nested>),
    /// Points it to the record with a key, which is created if it is missing.
    Upsert(Box<Upsert>),
    /// Updates the related record.
    Update(Box<Changes>),
    /// Clears it, and deletes the related record.
    Delete,
}

/// The changes of a to-many relation, in the order in which they are applied. A record that is both disconnected and
/// connected stays.
#[derive(Clone, Debug, Default)]
pub(super) struct Many {
    pub(super) update: Vec<(Target, Changes)>,
    pub(super) delete: Vec<Target>,
    pub(super) delete_many: Option<Box<Filter>>,
    pub(super) set: Option<Vec<Target>>,
    pub(super) disconnect: Vec<Target>,
    pub(super) connect: Vec<Target>,
    pub(super) create: Vec<Nested>,
    /// Those that are there are connected with `connect`, and the others created last.
    pub(super) upsert: Vec<Upsert>,
}

/// A change to a relation stored in other records or links, or to the record that this one refers to.
#[derive(Clone, Debug)]
pub(super) struct Change {
    pub(super) field: FieldId,
    /// The field's input path.
    pub(super) path: Vec<PathItem>,
    pub(super) action: Action,
}

/// The ways in which a relation changes.
#[derive(Clone, Debug)]
pub(super) enum Action {
    /// For a to-one relation.
    One(One),
    /// For a to-many relation.
    Many(Box<Many>),
}

impl Action {
    /// Every record that is identified by a key.
    pub(super) fn targets(&self) -> impl Iterator<Item = &Target> {
        let (one, many) = match self {
            Action::One(One::To(target)) => (Some(target.as_ref()), None),
            Action::One(One::Upsert(upsert)) => (Some(&upsert.target), None),
            Action::One(_) => (None, None),
            Action::Many(many) => {
                let updated = many.update.iter().map(|(target, _)| target);
                let gone = many.delete.iter().chain(&many.disconnect);
                let added = many.connect.iter().chain(many.upsert.iter().map(|upsert| &upsert.target));
                (None, Some(updated.chain(gone).chain(many.set.iter().flatten()).chain(added)))
            }
        };
        one.into_iter().chain(many.into_iter().flatten())
    }

    /// Removes and returns the nested creates.
    pub(super) fn take_creates(&mut self) -> Vec<Nested> {
        match self {
            Action::Many(many) => std::mem::take(&mut many.create),
            Action::One(one @ One::Create(_)) => match std::mem::replace(one, One::Nothing) {
                One::Create(nested) => vec![*nested],
                _ => unreachable!("it was just seen"),
            },
            Action::One(_) => Vec::new(),
        }
    }
}

/// A relation that an input may change.
#[derive(Clone, Copy)]
pub(super) struct Related<'c> {
    /// The target collection.
    pub(super) target: &'c Collection,
    /// The field on the other side, which is set from here.
    inverse: Option<FieldId>,
    /// The parent is being created, so it has no related records yet.
    is_new: bool,
    can_be_empty: bool,
}

impl<'c> Related<'c> {
    pub(super) fn of(coercer: Coercer<'c>, field: &Field, is_new: bool) -> Related<'c> {
        let (target, inverse) = field.relation().expect("only relations come here");
        let target = coercer.catalog.collection(target).expect("a relation leads to a collection");
        Related { target, inverse, is_new, can_be_empty: !field.required }
    }

    pub(super) fn nested(&self, coercer: Coercer<'_>, input: &Input, path: &InputPath<'_>) -> Result<Nested, ApiError> {
        let draft = coercer.below(path)?.create(self.target, input, path, self.inverse)?;
        Ok(Nested { draft, path: path.items() })
    }
}

/// Coerces null, or an object with exactly one of `create`, `connect`, `connectOrCreate`, `disconnect`, `update`, `delete`.
pub(super) fn one(
    coercer: Coercer<'_>,
    related: Related<'_>,
    input: &Input,
    path: &InputPath<'_>,
) -> Result<One, ApiError> {
    let fields = match input {
        Input::Null => return Ok(One::Nothing),
        Input::Object(fields) => fields,
        other => {
            let message = format!("A relation is an object with connect, not {}.", scalar::found(other));
            return Err(path.fail(Code::BadUserInput, message));
        }
    };
    let takes = |name: &str| match name {
        "connect" | "create" | upsert::MEMBER | "disconnect" => true,
        "update" | "delete" => !related.is_new,
        _ => false,
    };
    let names = || ["connect", "create", upsert::MEMBER, "disconnect", "update", "delete"].into_iter();
    refuse_unknown("This relation", fields, takes, names, path)?;
    let said = |(_, input): &&(String, Input)| !matches!(input, Input::Null | Input::Bool(false));
    let mut said = fields.iter().filter(said);
    let (Some((name, input)), rest) = (said.next(), said.next()) else {
        let message = "A relation takes connect with a key, create with a record, or disconnect: true.";
        return Err(path.fail(Code::BadUserInput, message));
    };
    if let Some((other, _)) = rest {
        let message = format!("A relation takes {name} or {other}, not both.");
        return Err(path.fail(Code::BadUserInput, message));
    }
    let path = path.name(name);
    match name.as_str() {
        "connect" => coercer.target(related.target.id, input, &path).map(|target| One::To(Box::new(target))),
        "create" => related.nested(coercer, input, &path).map(|nested| One::Create(Box::new(nested))),
        upsert::MEMBER => Upsert::read(coercer, related, input, &path).map(|upsert| One::Upsert(Box::new(upsert))),
        "delete" if !coercer.may_delete => Err(deletes_in_upsert(&path)),
        "update" => {
            let changes = Changes::of(coercer.below(&path)?, related.target, input, &path)?;
            Ok(One::Update(Box::new(changes)))
        }
        "delete" if !related.can_be_empty => {
            let message =
                "A required relation cannot be emptied: connect another record, and delete this one by itself.";
            Err(path.fail(Code::BadUserInput, message))
        }
        name => match (name, input) {
            ("disconnect", Input::Bool(true)) => Ok(One::Nothing),
            (_, Input::Bool(true)) => Ok(One::Delete),
            (name, other) => {
                let message = format!("{name} is true or is left out, not {}.", scalar::found(other));
                Err(path.fail(Code::BadUserInput, message))
            }
        },
    }
}

/// Coerces the input for a relation stored in other records or links.
pub(super) fn change(
    coercer: Coercer<'_>,
    field: &Field,
    is_new: bool,
    input: &Input,
    path: &InputPath<'_>,
) -> Result<Change, ApiError> {
    let related = Related::of(coercer, field, is_new);
    let action = match field.kind {
        FieldKind::OneToOne { .. } => Action::One(one(coercer, related, input, path)?),
        FieldKind::OneToMany { .. } | FieldKind::ManyToMany { .. } => {
            Action::Many(Box::new(many(coercer, related, input, path)?))
        }
        _ => unreachable!("only relations that others hold come here"),
    };
    Ok(Change { field: field.id, path: path.items(), action })
}

fn many(coercer: Coercer<'_>, related: Related<'_>, input: &Input, path: &InputPath<'_>) -> Result<Many, ApiError> {
    let Input::Object(fields) = input else {
        let message =
            format!("A relation to many is an object with connect, disconnect or set, not {}.", scalar::found(input));
        return Err(path.fail(Code::BadUserInput, message));
    };
    let takes = |name: &str| match name {
        "connect" | "create" | upsert::MEMBER | "disconnect" | "set" => true,
        "update" | "delete" | "deleteMany" => !related.is_new,
        _ => false,
    };
    let names =
        || ["connect", "create", upsert::MEMBER, "disconnect", "set", "update", "delete", "deleteMany"].into_iter();
    refuse_unknown("This relation", fields, takes, names, path)?;
    let mut many = Many::default();
    for (name, input) in fields {
        let path = path.name(name);
        let target = |key: &Input, path: &InputPath<'_>| coercer.target(related.target.id, key, path);
        match name.as_str() {
            "connect" => many.connect = each(input, &path, target)?,
            "disconnect" => many.disconnect = each(input, &path, target)?,
            "set" => many.set = Some(each(input, &path, target)?),
            upsert::MEMBER => many.upsert = each(input, &path, |it, path| Upsert::read(coercer, related, it, path))?,
            "delete" | "deleteMany" if !coercer.may_delete => return Err(deletes_in_upsert(&path)),
            "delete" => many.delete = each(input, &path, target)?,
            "create" => {
                many.create = each(input, &path, |record, path| related.nested(coercer, record, path))?;
            }
            "update" => many.update = each(input, &path, |update, path| updated(coercer, related, update, path))?,
            _ => {
                let filter = Filter::compile(coercer.catalog, related.target, input, &path.items(), coercer.supplied)?;
                many.delete_many = Some(Box::new(Filter { requires: Some(AccessOperation::Delete), ..filter }));
            }
        }
    }
    Ok(many)
}

fn deletes_in_upsert(path: &InputPath<'_>) -> ApiError {
    let message =
        "The update of connectOrCreate cannot delete records: delete them in a separate field of the mutation.";
    path.fail(Code::BadUserInput, message)
}

/// Coerces `{ by, data }`.
fn updated(
    coercer: Coercer<'_>,
    related: Related<'_>,
    input: &Input,
    path: &InputPath<'_>,
) -> Result<(Target, Changes), ApiError> {
    let type_name = related.target.update_in_type();
    let given = fields_of(&type_name, input, path)?;
    refuse_unknown(&type_name, given, |name| matches!(name, "by" | "data"), || ["by", "data"].into_iter(), path)?;
    let (Some(by), Some(data)) = (input.field("by"), input.field("data")) else {
        let message = format!("{type_name} takes by, which identifies the record, and data.");
        return Err(path.fail(Code::BadUserInput, message));
    };
    let target = coercer.target(related.target.id, by, &path.name("by"))?;
    let changes = Changes::of(coercer.below(path)?, related.target, data, &path.name("data"))?;
    Ok((target, changes))
}

/// Coerces a list. As in GraphQL, a single element counts as a list.
fn each<T>(
    input: &Input,
    path: &InputPath<'_>,
    one: impl Fn(&Input, &InputPath<'_>) -> Result<T, ApiError>,
) -> Result<Vec<T>, ApiError> {
    match input {
        Input::Null => {
            let message = "null is not a valid list here: leave it out, or use an empty list.";
            Err(path.fail(Code::BadUserInput, message))
        }
        Input::List(items) => {
            let mut errors = ApiErrorCollector::default();
            let read = items.iter().enumerate().filter_map(|(at, item)| errors.take(one(item, &path.at(at)))).collect();
            errors.end().map(|()| read)
        }
        item => Ok(vec![one(item, path)?]),
    }
}
