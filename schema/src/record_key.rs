//! Resolves a Key input to a record: by id, or by the entry of a unique index.
//!
//! Queries, mutations and relation inputs all parse keys here, so that one key means one record everywhere.

use crate::access::USER_ID;
use crate::catalog::{Catalog, Collection, Field, FieldKind, Index};
use crate::enum_value::enum_value;
use crate::input_path::InputPath;
use crate::login::normalize_login;
use crate::{ApiError, Code, GlobalId, Input, scalar};
use vivarium_storage::{Cell, DatabaseId, DocumentId, IndexId, Key, Space, Value, key};

/// The key of one record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RecordKey {
    /// An id, whose record may not exist.
    Id(DocumentId),
    /// The key of a unique entry, whose value is the id.
    Unique(Key),
    /// Two such keys: with a login as it was spelled, and in its normal form.
    Login(Box<[Key; 2]>),
    /// Matches nothing: it is not an id of the collection, or it exceeds the maximum key length.
    NoMatch,
}

impl RecordKey {
    /// The cells to look up. The first that exists decides.
    pub(crate) fn cells(&self, database: DatabaseId, collection: &Collection) -> Vec<(Space, Key)> {
        match self {
            RecordKey::Id(id) => vec![(Space::Document, key::document(database, collection.id, *id))],
            _ => self.entries().iter().map(|key| (Space::Index, key.clone())).collect(),
        }
    }

    /// The unique entries to look up. The first that exists decides.
    pub(crate) fn entries(&self) -> &[Key] {
        match self {
            RecordKey::Unique(key) => std::slice::from_ref(key),
            RecordKey::Login(keys) => &keys[..],
            RecordKey::Id(_) | RecordKey::NoMatch => &[],
        }
    }

    /// The unique index that it is looked up in.
    pub(crate) fn index(&self) -> Option<IndexId> {
        key::index_id(self.entries().first()?).ok()
    }

    /// The record's id, given one of its cells.
    pub(crate) fn found(&self, cell: Option<&Cell>) -> vivarium_storage::Result<Option<DocumentId>> {
        match (self, cell) {
            (RecordKey::Id(id), Some(_)) => Ok(Some(*id)),
            (RecordKey::Unique(_) | RecordKey::Login(_), Some(cell)) => key::document_id(&cell.value).map(Some),
            (RecordKey::NoMatch, _) | (_, None) => Ok(None),
        }
    }

    /// Parses an input of the collection's Key type: an object with exactly one field.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` with `inputPath`.
    pub(crate) fn read(
        catalog: &Catalog,
        database: DatabaseId,
        collection: &Collection,
        input: &Input,
        path: &InputPath<'_>,
    ) -> Result<RecordKey, ApiError> {
        let Input::Object(fields) = input else {
            let message = format!("{} is an object with one key, not {}.", collection.key_type(), scalar::found(input));
            return Err(path.fail(Code::BadUserInput, message));
        };
        let [(name, value)] = fields.as_slice() else {
            let message = format!(
                "{} takes exactly one of {}, not {}.",
                collection.key_type(),
                key_names(catalog, collection),
                fields.len()
            );
            return Err(path.fail(Code::BadUserInput, message));
        };
        let path = path.name(name);
        if name == "id" {
            // Clients may send stale or foreign ids, which simply match nothing.
            return Ok(parse(collection, value).map_or(RecordKey::NoMatch, RecordKey::Id));
        }
        let Some(index) = collection.key_named(catalog, name) else {
            let message =
                format!("{} has no {name}: use one of {}.", collection.key_type(), key_names(catalog, collection));
            return Err(path.fail(Code::BadUserInput, message));
        };
        RecordKey::of(catalog, database, (collection, index), (name, value), &path)
    }

    /// Parses the value of the unique key `name`, which is backed by `index`.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` with `inputPath`.
    pub(crate) fn of(
        catalog: &Catalog,
        database: DatabaseId,
        (collection, index): (&Collection, &Index),
        (name, input): (&str, &Input),
        path: &InputPath<'_>,
    ) -> Result<RecordKey, ApiError> {
        let (mut single, mut several);
        let values = if let [element] = index.elements.as_slice() {
            let field = collection.field_at(catalog, &element.path).expect("an index's path leads to a field");
            single = key_value(catalog, field, input, (&collection.name, name), path)?;
            single.as_mut().map(std::slice::from_mut)
        } else {
            several = compound(catalog, (collection, index), input, path)?.into_iter().collect::<Option<Vec<Value>>>();
            several.as_deref_mut()
        };
        let Some(values) = values else { return Ok(RecordKey::NoMatch) };
        let encode = |values: &[Value]| -> Result<Option<Key>, ApiError> {
            let mut bytes = key::index(database, index.id);
            for (value, element) in values.iter().zip(&index.elements) {
                element.encoder()?.encode_value(value, &mut bytes);
            }
            Ok(key::finish(bytes).ok())
        };
        let Some(as_given) = encode(values)? else { return Ok(RecordKey::NoMatch) };
        let login = catalog.login_of(collection.id);
        if let Some(at) = login.and_then(|login| index.elements.iter().position(|element| element.path == [login]))
            && let Value::String(login) = &mut values[at]
        {
            *login = normalize_login(login);
            if let Some(normal) = encode(values)?.filter(|normal| *normal != as_given) {
                return Ok(RecordKey::Login(Box::new([as_given, normal])));
            }
        }
        Ok(RecordKey::Unique(as_given))
    }
}

fn key_names(catalog: &Catalog, collection: &Collection) -> String {
    let keys = collection.keys().map(|index| collection.key_field(catalog, index));
    std::iter::once("id".to_owned()).chain(keys).collect::<Vec<_>>().join(", ")
}

/// Parses a record id, which must belong to this collection.
///
/// # Errors
/// `BAD_USER_INPUT` with `inputPath`.
pub(crate) fn global_id(collection: &Collection, input: &Input, path: &InputPath<'_>) -> Result<DocumentId, ApiError> {
    parse(collection, input).ok_or_else(|| {
        let message =
            format!("{} is not an id of {}: use one that the server gave.", scalar::found(input), collection.name);
        path.fail(Code::BadUserInput, message)
    })
}

/// Whether an `ID` is a `"$user.id"` that no id has replaced: its caller has no record, or a function has passed it as data.
pub(crate) fn is_missing_user(catalog: &Catalog, input: &Input) -> bool {
    catalog.account.is_some() && matches!(input, Input::String(text) if text == USER_ID)
}

fn parse(collection: &Collection, input: &Input) -> Option<DocumentId> {
    let Input::String(text) = input else { return None };
    GlobalId::parse(text).filter(|id| id.collection == collection.id).map(|id| id.document)
}

fn compound(
    catalog: &Catalog,
    (collection, index): (&Collection, &Index),
    input: &Input,
    path: &InputPath<'_>,
) -> Result<Vec<Option<Value>>, ApiError> {
    let parts = collection.key_parts(catalog, index);
    let Input::Object(given) = input else {
        let message = format!("This key is an object with {}, not {}.", parts.join(", "), scalar::found(input));
        return Err(path.fail(Code::BadUserInput, message));
    };
    if let Some((name, _)) = given.iter().find(|(name, _)| !parts.contains(name)) {
        let message = format!("This key has no {name}: it is made of {}.", parts.join(", "));
        return Err(path.name(name).fail(Code::BadUserInput, message));
    }
    let mut values = Vec::with_capacity(parts.len());
    for (element, part) in index.elements.iter().zip(&parts) {
        let field = collection.field_at(catalog, &element.path).expect("an index's path leads to a field");
        let path = path.name(part);
        let value = input.field(part).unwrap_or(&Input::Null);
        values.push(key_value(catalog, field, value, (&collection.name, part), &path)?);
    }
    Ok(values)
}

/// The stored value of one part of a key; `None` for the id of a caller that is no user.
pub(crate) fn key_value(
    catalog: &Catalog,
    field: &Field,
    input: &Input,
    (owner, name): (&str, &str),
    path: &InputPath<'_>,
) -> Result<Option<Value>, ApiError> {
    if matches!(field.kind, FieldKind::ToOne { .. }) && is_missing_user(catalog, input) {
        return Ok(None);
    }
    if *input == Input::Null {
        return Err(path.bad_value(owner, name, " is needed here: null does not identify a record."));
    }
    let value = match field.kind {
        FieldKind::Scalar(scalar) => scalar::coerce(scalar, field.precision, input)
            .map(|value| match field.column_type() {
                // A key that is too long for its SQL type is one that no record has.
                Some((ty, modifiers)) if ty.fits_every_value(modifiers) => field.fit(value.clone()).unwrap_or(value),
                // Earlier releases have stored a `real` or a `time` as it was given.
                _ => value,
            })
            .map_err(|message| path.bad_value(owner, name, &format!(": {message}"))),
        FieldKind::Enum(id) => enum_value(catalog, id, input, path),
        FieldKind::ToOne { target, .. } => {
            let target = catalog.collection(target).expect("a relation leads to a collection");
            global_id(target, input, path).map(Value::Uuid)
        }
        _ => Err(path.bad_value(owner, name, " is not a key.")),
    };
    value.map(Some)
}
