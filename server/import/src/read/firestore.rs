//! Firestore's documents as its REST API writes them, and the subcollections that export tools put inside a document.

use super::columns::Targets;
use super::omissions::Omissions;
use super::tagged;
use serde_json::{Map, Value};

type Members = Map<String, Value>;

/// The member that holds the collections of a database or of a document.
pub const COLLECTIONS: &str = "__collections__";
/// The times that every document has.
pub const TIMES: [&str; 2] = ["createTime", "updateTime"];

/// The parts of a document.
pub struct Document {
    /// The last part of its name.
    pub id: Option<Value>,
    /// Its fields, without their types.
    pub values: Members,
    /// Those of [`TIMES`] that it has.
    pub times: Members,
}

/// Reads `{"name", "fields", "createTime", "updateTime"}`, also in the `document` of a query's response.
pub fn document(members: &Members) -> Option<Document> {
    let members = match members.get("document") {
        Some(Value::Object(document)) if members.contains_key("readTime") => document,
        _ => members,
    };
    let is_known = |name: &String| name == "name" || name == "fields" || TIMES.contains(&name.as_str());
    if !members.keys().all(is_known) {
        return None;
    }
    let id = match members.get("name") {
        Some(name) => Some(name.as_str().filter(|name| name.contains("/documents/"))?.rsplit('/').next()?.into()),
        None => None,
    };
    let values = match members.get("fields") {
        Some(fields) => values(fields.as_object()?)?,
        None => Members::new(),
    };
    let times = members.iter().filter(|(name, _)| TIMES.contains(&name.as_str()));
    let times = times.map(|(name, time)| (name.clone(), time.clone())).collect();
    (id.is_some() || !values.is_empty()).then_some(Document { id, values, times })
}

/// The values of fields; `None` unless all have a type.
pub fn values(fields: &Members) -> Option<Members> {
    fields.iter().map(|(name, typed)| Some((name.clone(), value(typed)?))).collect()
}

/// The value of `{"stringValue": "a"}` and its like. The API omits empty lists, empty maps and zero degrees.
fn value(typed: &Value) -> Option<Value> {
    let (kind, inner) = typed.as_object().filter(|typed| typed.len() == 1)?.iter().next()?;
    let degrees = |name: &str| inner.get(name).cloned().unwrap_or_else(|| 0.into());
    match (kind.as_str(), inner) {
        ("nullValue", _) => Some(Value::Null),
        ("stringValue" | "timestampValue" | "bytesValue", Value::String(_)) | ("booleanValue", Value::Bool(_)) => {
            Some(inner.clone())
        }
        ("integerValue" | "doubleValue", _) => Some(tagged::number(inner)),
        // A relation needs the id, and a text the path.
        ("referenceValue", Value::String(_)) => Some(typed.clone()),
        ("geoPointValue", Value::Object(_)) => Some(tagged::point(degrees("latitude"), degrees("longitude"))),
        ("arrayValue", Value::Object(list)) => match list.get("values") {
            Some(items) => items.as_array()?.iter().map(value).collect(),
            None => Some(Value::Array(Vec::new())),
        },
        ("mapValue", Value::Object(map)) => match map.get("fields") {
            Some(fields) => values(fields.as_object()?).map(Value::Object),
            None => Some(Value::Object(Members::new())),
        },
        _ => None,
    }
}

/// Leaves a document's subcollections out, and counts their documents.
pub fn omit_subcollections(record: &mut Members, targets: &Targets, omissions: &mut Omissions) {
    if !record.get(COLLECTIONS).is_some_and(Value::is_object) || targets.claims(COLLECTIONS, &[]) {
        return;
    }
    let Some(Value::Object(collections)) = record.shift_remove(COLLECTIONS) else { return };
    for (name, documents) in collections {
        omissions.add(&format!("{COLLECTIONS}.{name}"), documents.as_object().map_or(1, Map::len) as u64);
    }
}
