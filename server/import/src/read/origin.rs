//! Recognizes the exports of other databases, whose objects are not records as they stand.
//!
//! Invariant: the first object decides, and all others are checked against it. Members that the collection can store
//! as they are written stay so, which lets an export of our own come back equal.

use super::Reason;
use super::amplify::{self, Model};
use super::cell::{CellType, normalize_name};
use super::columns::Targets;
use super::omissions::Omissions;
use super::{fauna, firestore};
use serde_json::{Map, Value};
use vivarium_catalog::untrusted_json;

type Members = Map<String, Value>;

/// What to do about Dgraph's export, as JSON or as RDF.
pub const DGRAPH: &str = "An export of Dgraph has an entry for each value and not for each record, so it cannot be \
                          imported. Query each type instead, as in { queryPost { id title author { id } } }, save the \
                          response as Post.json, and import that.";
const AIRTABLE_ID_BYTES: usize = 17;
const INCREMENTAL: &str =
    "This is an incremental export of DynamoDB, which lists changes and not records. Import a full export.";

/// The program that wrote a file of objects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    /// Any other.
    Plain,
    /// Items with typed attributes. An export has each in a member `Item`, and a batch of writes in `PutRequest.Item`;
    /// the response to a scan has not. Amplify's have a model.
    DynamoDb { is_wrapped: bool, model: Option<Model> },
    /// Records of Amplify with plain values.
    Amplify(Model),
    /// Documents of this collection, with `id`, `coll` and `ts` beside their values.
    Fauna(String),
    /// Documents with typed values, which are in `fields` or stand alone.
    Firestore { is_wrapped: bool },
    /// Records with their values in `fields`.
    Airtable,
    /// So far each object has had a `uid` and only this member: a query of Dgraph, or the start of its export.
    Dgraph(String),
}

impl Origin {
    /// The origin of a file, by its first object.
    ///
    /// # Errors
    /// What the file is, if it cannot be imported.
    pub fn of(first: &Members, targets: &Targets) -> Result<Origin, String> {
        let holds_objects = |name: &str| {
            let target = targets.find(name).ok().flatten();
            target.is_some_and(|it| matches!(it.kind, CellType::Json | CellType::Spatial | CellType::Members(_)))
        };
        // Every item has a key, which is a string, a number or bytes.
        let is_key = |(name, value): (&String, &Value)| {
            ["S", "N", "B"].iter().any(|kind| value.get(kind).is_some()) && !holds_objects(name)
        };
        if first.contains_key("Metadata") && first.get("Keys").and_then(Value::as_object).and_then(item).is_some() {
            return Err(INCREMENTAL.to_owned());
        }
        let wrappers = ["Item", "PutRequest", "document", "fields"];
        let is_stored_whole = wrappers.into_iter().any(|name| first.contains_key(name) && holds_objects(name));
        Ok(if wrapped_item(first).is_some() && !is_stored_whole {
            Origin::DynamoDb { is_wrapped: true, model: None }
        } else if item(first).is_some() && first.iter().any(is_key) {
            Origin::DynamoDb { is_wrapped: false, model: None }
        } else if let Some(name) = fauna::collection(first).filter(|_| !targets.has("coll") || !targets.has("ts")) {
            Origin::Fauna(name)
        } else if firestore::document(first).is_some() && !is_stored_whole {
            Origin::Firestore { is_wrapped: true }
        } else if firestore::values(first).is_some() && !first.keys().all(|name| holds_objects(name)) {
            Origin::Firestore { is_wrapped: false }
        } else if is_airtable(first) && !is_stored_whole {
            Origin::Airtable
        } else if amplify::is_model(&titles(first), targets) {
            Origin::Amplify(Model::default())
        } else {
            predicate(first).map_or(Origin::Plain, |name| Origin::Dgraph(name.to_owned()))
        })
    }

    /// The record that an object means; `None` if it is left out.
    ///
    /// # Errors
    /// Why the file cannot be imported.
    pub fn record(
        &mut self,
        mut members: Members,
        targets: &Targets,
        omissions: &mut Omissions,
    ) -> Result<Option<Members>, Reason> {
        let stray = |what: &str| format!("The file begins with {what}, and this object is none. Import it separately.");
        match self {
            Origin::Plain => {}
            Origin::DynamoDb { is_wrapped, model } => {
                let record = if *is_wrapped { wrapped_item(&members) } else { item(&members) };
                members = record.ok_or_else(|| stray("an item of DynamoDB"))?;
                if model.is_some() || amplify::is_item(&titles(&members)) {
                    return model.get_or_insert_default().record(members, targets, omissions);
                }
            }
            Origin::Amplify(model) => return model.record(members, targets, omissions),
            Origin::Fauna(name) => {
                if fauna::collection(&members).as_ref() != Some(&*name) {
                    return Err(format!(
                        "The file begins with a document of Fauna's collection {name}, and this object is none. \
                         Import each collection from a file of its own."
                    )
                    .into());
                }
                members.retain(|name, _| !matches!(name.as_str(), "coll" | "ts") || targets.has(name));
                fauna::lift_reserved(&mut members, targets);
            }
            Origin::Firestore { is_wrapped: false } => {
                members = firestore::values(&members).ok_or_else(|| stray("a document of Firestore"))?;
            }
            // The response to a query may end with an entry that only has its time.
            Origin::Firestore { .. } if members.contains_key("readTime") && !members.contains_key("document") => {
                return Ok(None);
            }
            Origin::Firestore { .. } => {
                let document = firestore::document(&members).ok_or_else(|| stray("a document of Firestore"))?;
                members = with_metadata(document.values, document.times, targets, omissions);
                document.id.into_iter().for_each(|id| add_key(&mut members, id, targets));
            }
            Origin::Airtable => {
                let fields = if is_airtable(&members) { members.shift_remove("fields") } else { None };
                let (Some(Value::Object(fields)), Some(id)) = (fields, members.shift_remove("id")) else {
                    return Err(stray("a record of Airtable").into());
                };
                members = with_metadata(fields, members, targets, omissions);
                add_key(&mut members, id, targets);
            }
            Origin::Dgraph(first) => {
                let has_namespace = members.get("namespace").is_some_and(is_uid) && !targets.has("namespace");
                match predicate(&members) {
                    Some(name) if name == first && !has_namespace && !name.starts_with("dgraph.") => {}
                    Some(_) => return Err(DGRAPH.into()),
                    None => *self = Origin::Plain,
                }
            }
        }
        Ok(Some(members))
    }

    /// A phrase for the summary, if records differ from their objects.
    pub fn describe(&self) -> Option<&'static str> {
        match self {
            Origin::DynamoDb { model: None, .. } => Some("items of DynamoDB"),
            Origin::DynamoDb { .. } | Origin::Amplify(_) => Some("items of Amplify"),
            Origin::Fauna(_) => Some("documents of Fauna, whose coll and ts are left out unless they are fields"),
            Origin::Firestore { .. } => Some("documents of Firestore"),
            Origin::Airtable => Some("rows of Airtable"),
            Origin::Plain | Origin::Dgraph(_) => None,
        }
    }
}

/// Adds the id under which a database kept a record, as its first member.
pub fn add_key(record: &mut Members, key: Value, targets: &Targets) {
    let wanted = targets.key_column();
    let name = if record.get(wanted).is_none_or(|own| *own == key) { wanted } else { "_key" };
    record.shift_insert(0, name.to_owned(), key);
}

/// Adds what a database knows about a record, such as the time of its creation, if there is a field for it.
fn with_metadata(mut record: Members, metadata: Members, targets: &Targets, omissions: &mut Omissions) -> Members {
    for (name, value) in metadata {
        let normalized = normalize_name(&name);
        if targets.takes(&name) && record.keys().all(|own| normalize_name(own) != normalized) {
            record.insert(name, value);
        } else {
            omissions.add(&name, 1);
        }
    }
    record
}

fn titles(members: &Members) -> Vec<&str> {
    members.keys().map(String::as_str).collect()
}

fn is_airtable(members: &Members) -> bool {
    let is_generated = |id: &str| id.len() == AIRTABLE_ID_BYTES && id.bytes().all(|byte| byte.is_ascii_alphanumeric());
    let is_id = |id: &str| id.starts_with("rec") && (members.contains_key("createdTime") || is_generated(id));
    members.keys().all(|name| matches!(name.as_str(), "id" | "createdTime" | "fields" | "commentCount"))
        && members.get("id").and_then(Value::as_str).is_some_and(is_id)
        && members.get("fields").is_some_and(Value::is_object)
}

fn wrapped_item(members: &Members) -> Option<Members> {
    let (name, inner) = members.iter().next().filter(|_| members.len() == 1)?;
    match name.as_str() {
        "Item" => item(inner.as_object()?),
        "PutRequest" => wrapped_item(inner.as_object()?),
        _ => None,
    }
}

/// The values of an item; `None` unless it has members, and all are typed attributes.
fn item(members: &Members) -> Option<Members> {
    attributes(members).filter(|values| !values.is_empty())
}

/// A list or a map as DynamoDB's console writes it into a cell, without its type tags. Returns `None` for other text.
pub fn untagged_cell(text: &str) -> Option<Value> {
    match untrusted_json::from_str(text).ok()? {
        Value::Array(items) => items.iter().map(attribute).collect(),
        Value::Object(members) => attributes(&members).map(Value::Object),
        _ => None,
    }
}

fn attributes(members: &Members) -> Option<Members> {
    members.iter().map(|(name, value)| Some((name.clone(), attribute(value)?))).collect()
}

/// The value of `{"S": "a"}` and its like. Bytes stay in base64, and a set becomes a list.
fn attribute(typed: &Value) -> Option<Value> {
    let text = |value: &Value| value.is_string().then(|| value.clone());
    let number = |value: &Value| Some(value.as_str()?.parse().map_or_else(|_| value.clone(), Value::Number));
    let (kind, value) = typed.as_object().filter(|typed| typed.len() == 1)?.iter().next()?;
    match (kind.as_str(), value) {
        ("S" | "B", _) => text(value),
        ("N", _) => number(value),
        ("BOOL", Value::Bool(_)) => Some(value.clone()),
        ("NULL", Value::Bool(true)) => Some(Value::Null),
        ("M", Value::Object(members)) => attributes(members).map(Value::Object),
        ("L", Value::Array(items)) => items.iter().map(attribute).collect(),
        ("SS" | "BS", Value::Array(items)) => items.iter().map(text).collect(),
        ("NS", Value::Array(items)) => items.iter().map(number).collect(),
        _ => None,
    }
}

/// The only predicate of an object with a `uid`. Its facets are named `predicate|facet`.
fn predicate(members: &Members) -> Option<&str> {
    let is_predicate = |name: &&String| !matches!(name.as_str(), "uid" | "namespace") && !name.contains('|');
    let mut names = members.keys().filter(is_predicate);
    let only = names.next().filter(|_| names.next().is_none())?;
    is_uid(members.get("uid")?).then_some(only.as_str())
}

fn is_uid(value: &Value) -> bool {
    let digits = value.as_str().and_then(|text| text.strip_prefix("0x"));
    digits.is_some_and(|digits| u64::from_str_radix(digits, 16).is_ok())
}
