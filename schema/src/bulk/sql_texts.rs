//! The member `$sql` of a line: what SQL tells apart and the JSON of a field does not.
//!
//! It has the spellings, and the places where null is JSON's `null`, by dotted path. A line without it is complete for
//! every other API.

use crate::catalog::{Catalog, Collection, Field, FieldKind, Scalar};
use crate::input_path::InputPath;
use crate::{ApiError, Code, Input, scalar, spelling};
use serde_json::{Map, Value};
use vivarium_storage::{Document, ValueRef};

/// The member's content for one field of a document.
pub(super) fn of_field(
    catalog: &Catalog,
    (collection, field): (&Collection, &Field),
    document: Document<'_>,
    texts: &mut Map<String, Value>,
) {
    for (path, text) in spelling::all(document).into_iter().filter(|(path, _)| path.starts_with(&[field.id])) {
        texts.extend(spelling::names(catalog, collection, &path).map(|names| (names, text.into())));
    }
    json_nulls(catalog, field, document.field(field.id), &|| field.name.clone(), texts);
}

/// Adds a line's member to the input that was made of its fields.
///
/// # Errors
/// `BAD_USER_INPUT` unless it is an object of strings.
pub(super) fn add(input: &mut Input, texts: &Input, path: &InputPath<'_>) -> Result<(), ApiError> {
    let invalid = || {
        let message = format!("{} is an object of strings, as an export writes it.", spelling::MEMBER);
        path.name(spelling::MEMBER).fail(Code::BadUserInput, message)
    };
    let Input::Object(texts) = texts else { return Err(invalid()) };

    let mut spellings = Vec::new();
    for (names, text) in texts {
        let Input::String(text) = text else { return Err(invalid()) };
        let Some(value) = names.split('.').try_fold(&mut *input, step) else { continue };
        if *value == Input::Null && text.trim_ascii() == spelling::JSON_NULL {
            *value = scalar::json_null();
        }
        spellings.extend((text != spelling::JSON_NULL).then(|| (names.clone(), Input::String(text.to_owned()))));
    }
    if let Input::Object(fields) = input {
        fields.push((spelling::MEMBER.to_owned(), Input::Object(spellings)));
    }
    Ok(())
}

/// Whether an input gives a spelling at or below a field that a document does not have.
pub(super) fn differ(
    catalog: &Catalog,
    (collection, field): (&Collection, &Field),
    document: Document<'_>,
    input: &Input,
) -> bool {
    let Some(Input::Object(given)) = input.field(spelling::MEMBER) else { return false };
    given.iter().any(|(names, text)| {
        let path = spelling::resolve(catalog, collection, names).filter(|path| path.starts_with(&[field.id]));
        path.is_some_and(
            |path| !matches!(text, Input::String(text) if spelling::get(document, &path) == Some(text.as_str())),
        )
    })
}

fn step<'i>(input: &'i mut Input, name: &str) -> Option<&'i mut Input> {
    match input {
        Input::Object(members) => members.iter_mut().find(|(member, _)| member == name).map(|(_, value)| value),
        Input::List(items) => items.get_mut(name.parse::<usize>().ok()?),
        _ => None,
    }
}

fn json_nulls(
    catalog: &Catalog,
    field: &Field,
    value: ValueRef<'_>,
    names: &dyn Fn() -> String,
    texts: &mut Map<String, Value>,
) {
    match (field.kind, value) {
        (FieldKind::Scalar(Scalar::Json), ValueRef::Record(_)) => {
            texts.entry(names()).or_insert_with(|| spelling::JSON_NULL.into());
        }
        (FieldKind::Scalar(Scalar::Json) | FieldKind::Embedded(_), ValueRef::List(items)) if field.list.is_some() => {
            for (at, item) in items.iter().enumerate() {
                json_nulls(catalog, field, item, &|| format!("{}.{at}", names()), texts);
            }
        }
        (FieldKind::Embedded(id), ValueRef::Record(record)) => {
            for member in catalog.embedded(id).into_iter().flat_map(|embedded| &embedded.fields) {
                json_nulls(catalog, member, record.field(member.id), &|| format!("{}.{}", names(), member.name), texts);
            }
        }
        _ => {}
    }
}
