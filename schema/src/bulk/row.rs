//! Converts an imported line, a JSON object, to an input of the collection's Create type.
//!
//! In a line a relation is a unique key of the other record, its id, or its only unique value; lists of records are lists of these.
//! Nested keys are resolved before, by [`references`](super::references).
//! Null under a dotted name, such as `home.city`, clears that member of a stored embedded value, and has no other effect.

use super::line::member_or;
use super::sql_texts;
use crate::catalog::{ACCOUNT_MEMBERS, Catalog, Collection, Field, FieldKind, PASSWORD_HASH_MEMBER, natural_key};
use crate::input_path::InputPath;
use crate::write::violation::input_json;
use crate::{ApiError, Code, GlobalId, Input, spelling};
use serde_json::{Map, Value};
use std::borrow::Cow;
use vivarium_storage::{CollectionId, Document, FieldId, ValueRef};

/// Whether an id or a unique key identifies the record, so that it can be matched without its source.
pub fn has_identity(collection: &Collection, record: &Map<String, Value>) -> bool {
    is_identified(collection, |name| record.get(name).is_some_and(|value| !value.is_null()))
}

/// As [`has_identity`], for a record in which `is_given` tells the members that are not null.
pub(super) fn is_identified(collection: &Collection, is_given: impl Fn(&str) -> bool) -> bool {
    is_given("id") || identities(collection).any(|fields| fields.iter().all(|field| is_given(&field.name)))
}

/// The fields of each unique key that is made of plain values.
pub(super) fn identities(collection: &Collection) -> impl Iterator<Item = Vec<&Field>> {
    collection.keys().filter_map(|index| {
        let field = |element: &crate::catalog::IndexElement| {
            let field = if element.path.len() == 1 { collection.field(element.path[0])? } else { return None };
            let is_plain = matches!(field.kind, FieldKind::Scalar(_) | FieldKind::Enum(_)) && field.list.is_none();
            (is_plain && !element.each && element.json.is_empty() && field.computed.is_none()).then_some(field)
        };
        index.elements.iter().map(field).collect()
    })
}

/// Parses a record of a collection, without what its line has of an account.
///
/// # Errors
/// `BAD_USER_INPUT` with `inputPath`.
pub(super) fn create(
    catalog: &Catalog,
    collection: &Collection,
    record: &Input,
    path: &InputPath<'_>,
) -> Result<Input, ApiError> {
    let is_of_account = |name: &str| ACCOUNT_MEMBERS.contains(&name) || name == PASSWORD_HASH_MEMBER;
    match record {
        Input::Object(given)
            if catalog.has_users_in(collection) && given.iter().any(|(name, _)| is_of_account(name)) =>
        {
            let fields = given.iter().filter(|(name, _)| !is_of_account(name)).cloned().collect();
            members(catalog, collection, &Input::Object(fields), path)
        }
        record => members(catalog, collection, record, path),
    }
}

/// As [`create`], for a record that exists. Null then also removes the partner that holds a one-to-one reference.
pub(super) fn update(catalog: &Catalog, collection: &Collection, record: &Input) -> Result<Input, ApiError> {
    let mut input = create(catalog, collection, record, &InputPath::Root(&[]))?;

    let is_cleared = |field: &&Field| {
        let is_written = matches!(field.kind, FieldKind::OneToOne { .. }) && !field.is_by_value();
        is_written && record.field(&field.name).is_some_and(names_none)
    };
    if let Input::Object(fields) = &mut input {
        fields.extend(collection.fields.iter().filter(is_cleared).map(|field| (field.name.clone(), Input::Null)));
    }
    Ok(input)
}

/// A line in which each dotted name has become a null member of its embedded value, if the document has that value.
pub(super) fn with_cleared_members<'r>(
    catalog: &Catalog,
    collection: &Collection,
    record: &'r Input,
    document: Document<'_>,
) -> Cow<'r, Input> {
    let mut cleared = Cow::Borrowed(record);
    let Input::Object(members) = record else { return cleared };
    for (name, _) in members.iter().filter(|(name, _)| name.contains('.')) {
        clear_member(catalog, &collection.fields, &|field| document.field(field), name, cleared.to_mut());
    }
    cleared
}

fn clear_member<'d>(
    catalog: &Catalog,
    fields: &[Field],
    stored: &dyn Fn(FieldId) -> ValueRef<'d>,
    path: &str,
    given: &mut Input,
) {
    let Input::Object(given) = given else { return };
    let Some((name, rest)) = path.split_once('.') else {
        member_or(given, path, || Input::Null);
        return;
    };

    let Some(field) = fields.iter().find(|field| field.name == name) else { return };
    let FieldKind::Embedded(id) = field.kind else { return };
    let ValueRef::Record(record) = stored(field.id) else { return };
    let embedded = catalog.embedded(id).expect("a catalog resolves its own types");
    let inner = member_or(given, name, || Input::Object(Vec::new()));
    clear_member(catalog, &embedded.fields, &|member| record.field(member), rest, inner);
}

/// Whether a name is the dotted path of a member of an embedded value.
fn is_member_path(catalog: &Catalog, fields: &[Field], path: &str) -> bool {
    let Some((name, rest)) = path.split_once('.') else { return fields.iter().any(|field| field.name == path) };
    let Some(field) = fields.iter().find(|field| field.name == name) else { return false };
    let FieldKind::Embedded(id) = field.kind else { return false };
    field.list.is_none() && catalog.embedded(id).is_some_and(|inner| is_member_path(catalog, &inner.fields, rest))
}

/// As [`create`], for a line that has nothing of an account.
pub(super) fn members(
    catalog: &Catalog,
    collection: &Collection,
    record: &Input,
    path: &InputPath<'_>,
) -> Result<Input, ApiError> {
    let Input::Object(members) = record else {
        return Err(path.fail(Code::BadUserInput, "The line is not a JSON object."));
    };

    let mut fields = Vec::with_capacity(members.len());
    for (name, value) in members {
        let path = path.name(name);
        let value = match collection.field_named(name) {
            None if name == "id" => match value {
                Input::Null => continue,
                value => Input::String(id(collection, value).ok_or_else(|| no_id(collection, value, &path))?),
            },
            None if name == spelling::MEMBER => continue,
            None if *value == Input::Null && is_member_path(catalog, &collection.fields, name) => continue,
            None => return Err(unknown(&collection.name, &collection.fields, name, &path)),
            // The writer looks it up. The record that has its values here may have another id.
            Some(field) if field.is_by_value() => continue,
            Some(field) if field.computed.is_some() => {
                return Err(path.fail(Code::BadUserInput, "The server computes this field. Leave it out."));
            }
            Some(field) => match of_field(catalog, field, value, &path)? {
                Some(value) => value,
                None => continue,
            },
        };
        fields.push((name.clone(), value));
    }
    let mut input = Input::Object(fields);
    if let Some(texts) = record.field(spelling::MEMBER) {
        sql_texts::add(&mut input, texts, path)?;
    }
    Ok(input)
}

/// `None` if the value counts as absent.
pub(super) fn of_field(
    catalog: &Catalog,
    field: &Field,
    value: &Input,
    path: &InputPath<'_>,
) -> Result<Option<Input>, ApiError> {
    let connect = |target: Input| Input::Object(vec![("connect".to_owned(), target)]);
    Ok(Some(match field.kind {
        FieldKind::Scalar(_) | FieldKind::Enum(_) => value.clone(),
        FieldKind::Embedded(_) if field.is_file() => value.clone(),
        FieldKind::Embedded(id) => {
            let embedded = catalog.embedded(id).expect("a catalog resolves its own types");
            let one = |value: &Input, path: &InputPath<'_>| match value {
                Input::Object(members) => within(catalog, &embedded.name, &embedded.fields, members, path),
                value => Ok(value.clone()),
            };
            match value {
                Input::List(items) => {
                    let items = items.iter().enumerate().map(|(at, item)| one(item, &path.at(at)));
                    Input::List(items.collect::<Result<_, _>>()?)
                }
                value => one(value, path)?,
            }
        }
        FieldKind::ToOne { .. } if names_none(value) => Input::Null,
        FieldKind::OneToOne { .. } if names_none(value) => return Ok(None),
        _ if *value == Input::Null => return Ok(None),
        FieldKind::ToOne { target, .. } | FieldKind::OneToOne { target, .. } => {
            connect(key(catalog, target, value, path)?)
        }
        FieldKind::OneToMany { target, .. } | FieldKind::ManyToMany { target, .. } => {
            let keys = match value {
                Input::List(items) => {
                    let items = items.iter().enumerate();
                    items.map(|(at, item)| key(catalog, target, item, &path.at(at))).collect::<Result<_, _>>()?
                }
                // A single key is coerced to a list, as in GraphQL.
                value => vec![key(catalog, target, value, path)?],
            };
            connect(Input::List(keys))
        }
    }))
}

/// An embedded value.
fn within(
    catalog: &Catalog,
    owner: &str,
    fields: &[Field],
    members: &[(String, Input)],
    path: &InputPath<'_>,
) -> Result<Input, ApiError> {
    let mut read = Vec::with_capacity(members.len());
    for (name, value) in members {
        let path = path.name(name);
        let Some(field) = fields.iter().find(|field| field.name == *name) else {
            return Err(unknown(owner, fields, name, &path));
        };
        let value = match (field.kind, value) {
            (FieldKind::ToOne { .. }, value) if names_none(value) => Input::Null,
            (FieldKind::ToOne { target, .. }, value) => {
                let target = catalog.collection(target).expect("a relation leads to a collection");
                let value = value.field("id").unwrap_or(value);
                Input::String(id(target, value).ok_or_else(|| no_id(target, value, &path))?)
            }
            _ => match of_field(catalog, field, value, &path)? {
                Some(value) => value,
                None => continue,
            },
        };
        read.push((name.clone(), value));
    }
    Ok(Input::Object(read))
}

/// Whether a reference is empty: null, or an all-null key, as in tabular sources.
pub(super) fn names_none(value: &Input) -> bool {
    match value {
        Input::Object(members) => !members.is_empty() && members.iter().all(|(_, member)| names_none(member)),
        value => *value == Input::Null,
    }
}

/// The Key input of a related record.
fn key(catalog: &Catalog, target: CollectionId, value: &Input, path: &InputPath<'_>) -> Result<Input, ApiError> {
    let target = catalog.collection(target).expect("a relation leads to a collection");
    let of_id = |id: String| Input::Object(vec![("id".to_owned(), Input::String(id))]);
    match value {
        Input::Object(members) => match value.field("id").and_then(|value| id(target, value)) {
            Some(id) if members.len() == 1 => Ok(of_id(id)),
            _ => Ok(value.clone()),
        },
        Input::String(_) | Input::Int(_) | Input::Number(_) => {
            match (id(target, value), natural_key(catalog, target)) {
                (Some(id), _) => Ok(of_id(id)),
                (None, Some(field)) => Ok(Input::Object(vec![(field.name.clone(), value.clone())])),
                (None, None) => Err(no_id(target, value, path)),
            }
        }
        _ => {
            let example = natural_key(catalog, target).map_or("id", |field| &field.name);
            let message = format!("A relation is written as a key of the other record, as in {{\"{example}\": ...}}.");
            Err(path.fail(Code::BadUserInput, message))
        }
    }
}

/// Rewrites an id for this collection. An id from a recreated collection or another server has a different collection
/// number.
fn id(collection: &Collection, value: &Input) -> Option<String> {
    let Input::String(text) = value else { return None };
    let given = GlobalId::parse(text)?;
    Some(GlobalId { collection: collection.id, ..given }.to_string())
}

fn no_id(collection: &Collection, value: &Input, path: &InputPath<'_>) -> ApiError {
    let message = format!(
        "{} is not an id of {}: the server makes ids. Keep the number of another database in a field of your own, with @unique.",
        input_json(value),
        collection.name
    );
    path.fail(Code::BadUserInput, message)
}

fn unknown(owner: &str, fields: &[Field], name: &str, path: &InputPath<'_>) -> ApiError {
    let letters =
        |name: &str| name.chars().filter(char::is_ascii_alphanumeric).collect::<String>().to_ascii_lowercase();
    let near = fields.iter().find(|field| letters(&field.name) == letters(name));
    let hint = match near {
        Some(field) => format!("Did you mean {}?", field.name),
        None => format!("It has {}.", fields.iter().map(|field| field.name.as_str()).collect::<Vec<_>>().join(", ")),
    };
    path.fail(Code::BadUserInput, format!("{owner} has no field {name}. {hint}"))
}
