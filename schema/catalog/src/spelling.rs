//! What SQL tells apart and a field's value does not: the text of a `json`, an interval's months, days and time, `-0`.
//!
//! A document keeps such texts beside its values, under a number that no field has. Filters, indexes and the other APIs
//! see only the values. Invariant: SQL shows a spelling only while it equals its field's value.

use crate::catalog::{Catalog, Collection, ColumnType, Default, Field, FieldKind, Scalar};
use vivarium_storage::{Document, DocumentBuilder, FieldId, Value, ValueRef};

/// The member of an input, or of an exported line, that holds spellings by the dotted names of their fields.
pub const MEMBER: &str = "$sql";
/// The text in [`MEMBER`] that turns a null into JSON's `null`. Its path may have the indexes of lists.
pub const JSON_NULL: &str = "null";
/// Where a document keeps them. Fields are numbered from 1.
pub const SPELLINGS: FieldId = FieldId(0);

/// Sets the spelling of the field at a path, or with `None` removes all at and below it.
pub type Change = (Vec<FieldId>, Option<String>);

/// The spelling of the field at a path.
pub fn get<'d>(document: Document<'d>, path: &[FieldId]) -> Option<&'d str> {
    find(document.field(SPELLINGS), path)
}

/// As [`get`], in a document's value of [`SPELLINGS`].
pub fn find<'d>(spellings: ValueRef<'d>, path: &[FieldId]) -> Option<&'d str> {
    let ValueRef::Map(entries) = spellings else { return None };
    let wanted = key(path);
    match entries.iter().find(|(key, _)| *key == wanted)? {
        (_, ValueRef::String(text)) => Some(text),
        _ => None,
    }
}

/// The spellings of a document as changes that set them, in the order of their paths.
pub fn all(document: Document<'_>) -> Vec<Change> {
    let ValueRef::Map(entries) = document.field(SPELLINGS) else { return Vec::new() };
    let texts = entries.iter().filter_map(|(key, text)| match text {
        ValueRef::String(text) => Some((path_of(key), Some(text.to_owned()))),
        _ => None,
    });
    let mut all: Vec<Change> = texts.collect();
    all.sort();
    all
}

/// The spellings at and below the field `from`, for the field `to` of another document.
pub fn moved(document: Document<'_>, from: FieldId, to: FieldId) -> Vec<Change> {
    let moved = |(path, text): Change| Some(([&[to][..], path.strip_prefix(&[from])?].concat(), text));
    all(document).into_iter().filter_map(moved).collect()
}

/// Applies changes in their order. A null has no spelling.
pub fn apply(fields: &mut DocumentBuilder, changes: &[Change]) {
    if changes.is_empty() {
        return;
    }
    let mut entries = if let Some(Value::Map(entries)) = fields.get(SPELLINGS) { entries.clone() } else { Vec::new() };
    for (path, text) in changes {
        entries.retain(|(key, _)| !path_of(key).starts_with(path));
        let text = text.clone().filter(|_| value_at(fields, path).is_some());
        entries.extend(text.map(|text| (key(path), Value::String(text))));
    }
    entries.sort_by(|(one, _), (other, _)| one.cmp(other));
    fields.set(SPELLINGS, if entries.is_empty() { Value::Null } else { Value::Map(entries) });
}

/// Removes the spellings of the values that differ from those of `before`.
pub fn forget_changed(before: Document<'_>, fields: &mut DocumentBuilder) {
    let is_changed = |path: &[FieldId]| value_at(fields, path) != Some(&crate::value_at(before, path).to_value());
    let changed = all(before).into_iter().filter(|(path, _)| is_changed(path)).map(|(path, _)| (path, None));
    let changed: Vec<Change> = changed.collect();
    apply(fields, &changed);
}

/// The path of the field that dotted names lead to, through embedded values that are no lists.
pub fn resolve(catalog: &Catalog, collection: &Collection, names: &str) -> Option<Vec<FieldId>> {
    let (mut fields, mut path) = (collection.fields.as_slice(), Vec::new());
    for name in names.split('.') {
        let field = fields.iter().find(|field| field.name == name)?;
        path.push(field.id);
        fields = match (field.kind, field.list) {
            (FieldKind::Embedded(id), None) => &catalog.embedded(id)?.fields,
            _ => &[],
        };
    }
    Some(path)
}

/// The inverse of [`resolve`].
pub fn names(catalog: &Catalog, collection: &Collection, path: &[FieldId]) -> Option<String> {
    let name = |end: usize| collection.field_at(catalog, &path[..end]).map(|field| field.name.as_str());
    Some((1..=path.len()).map(name).collect::<Option<Vec<_>>>()?.join("."))
}

/// The spelling of a field's constant default: the literal that SQL has declared.
pub fn of_default(field: &Field) -> Option<Change> {
    let is_json = matches!(field.column_type(), Some((ColumnType::Json, _)));
    if !matches!(field.default, Some(Default::Value(_)))
        || !is_json && field.kind != FieldKind::Scalar(Scalar::Duration)
    {
        return None;
    }
    let (literal, _) = field.column.as_ref()?.declared.as_ref()?.strip_prefix('\'')?.rsplit_once("'::")?;
    Some((vec![field.id], Some(literal.replace("''", "'"))))
}

fn key(path: &[FieldId]) -> String {
    Vec::from_iter(path.iter().map(|field| field.0.to_string())).join(".")
}

fn path_of(key: &str) -> Vec<FieldId> {
    key.split('.').filter_map(|number| number.parse().ok().map(FieldId)).collect()
}

fn value_at<'f>(fields: &'f DocumentBuilder, path: &[FieldId]) -> Option<&'f Value> {
    let (first, inner) = path.split_first()?;
    inner.iter().try_fold(fields.get(*first)?, |value, id| match value {
        Value::Record(members) => members.iter().find(|(member, _)| member == id).map(|(_, value)| value),
        _ => None,
    })
}
