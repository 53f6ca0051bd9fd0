//! Recognizes the exports of DynamoDB, Dgraph and Fauna, whose objects are not records as they stand.
//!
//! Invariant: the first object decides, and all others are checked against it. Members that the collection can store
//! as they are written stay so, which lets an export of our own come back equal.

use super::cell::CellType;
use super::columns::Targets;
use super::tagged;
use serde_json::{Map, Value};
use vivarium_storage::runtime::mutant;

type Members = Map<String, Value>;

/// What to do about Dgraph's export, as JSON or as RDF.
pub const DGRAPH: &str = "An export of Dgraph has an entry for each value and not for each record, so it cannot be \
                          imported. Query each type instead, as in { queryPost { id title author { id } } }, save the \
                          response as Post.json, and import that.";
const INCREMENTAL: &str =
    "This is an incremental export of DynamoDB, which lists changes and not records. Import a full export.";

/// The program that wrote a file of objects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    /// Any other.
    Plain,
    /// Items with typed attributes. An export has each in a member `Item`; the response to a scan has not.
    DynamoDb { is_wrapped: bool },
    /// Documents of this collection, with `id`, `coll` and `ts` beside their values.
    Fauna(String),
    /// So far each object has had a `uid` and only this member: a query of Dgraph, or the start of its export.
    Dgraph(String),
}

impl Origin {
    /// The origin of a file, by its first object.
    ///
    /// # Errors
    /// What the file is, if it cannot be imported.
    pub fn of(first: &Members, targets: &Targets) -> Result<Origin, String> {
        if mutant("import-ignores-the-origin") {
            return Ok(Origin::Plain);
        }
        let holds_objects = |name: &str| {
            let target = targets.find(name).ok().flatten();
            target.is_some_and(|target| matches!(target.kind, CellType::Json | CellType::Members(_)))
        };
        // Every item has a key, which is a string, a number or bytes.
        let is_key = |(name, value): (&String, &Value)| {
            ["S", "N", "B"].iter().any(|kind| value.get(kind).is_some()) && !holds_objects(name)
        };
        if first.contains_key("Metadata") && first.get("Keys").and_then(Value::as_object).and_then(item).is_some() {
            return Err(INCREMENTAL.to_owned());
        }
        Ok(if wrapped_item(first).is_some() && !holds_objects("Item") {
            Origin::DynamoDb { is_wrapped: true }
        } else if item(first).is_some() && first.iter().any(is_key) {
            Origin::DynamoDb { is_wrapped: false }
        } else if let Some(name) = fauna_collection(first).filter(|_| !targets.has("coll") || !targets.has("ts")) {
            Origin::Fauna(name)
        } else {
            predicate(first).map_or(Origin::Plain, |name| Origin::Dgraph(name.to_owned()))
        })
    }

    /// The record that an object means.
    ///
    /// # Errors
    /// Why the file cannot be imported.
    pub fn record(&mut self, mut members: Members, targets: &Targets) -> Result<Members, String> {
        match self {
            Origin::Plain => {}
            Origin::DynamoDb { is_wrapped } => {
                let record = if *is_wrapped { wrapped_item(&members) } else { item(&members) };
                let reason = "The file begins with an item of DynamoDB, and this object is none. Import it separately.";
                return record.ok_or_else(|| reason.to_owned());
            }
            Origin::Fauna(name) => {
                if fauna_collection(&members).as_ref() != Some(&*name) {
                    return Err(format!(
                        "The file begins with a document of Fauna's collection {name}, and this object is none. \
                         Import each collection from a file of its own."
                    ));
                }
                members.retain(|name, _| !matches!(name.as_str(), "coll" | "ts") || targets.has(name));
            }
            Origin::Dgraph(first) => {
                let has_namespace = members.get("namespace").is_some_and(is_uid) && !targets.has("namespace");
                match predicate(&members) {
                    Some(name) if name == first && !has_namespace && !name.starts_with("dgraph.") => {}
                    Some(_) => return Err(DGRAPH.to_owned()),
                    None => *self = Origin::Plain,
                }
            }
        }
        Ok(members)
    }

    /// A phrase for the summary, if records differ from their objects.
    pub fn describe(&self) -> Option<&'static str> {
        match self {
            Origin::DynamoDb { .. } => Some("items of DynamoDB"),
            Origin::Fauna(_) => Some("documents of Fauna, whose coll and ts are left out unless they are fields"),
            Origin::Plain | Origin::Dgraph(_) => None,
        }
    }
}

fn wrapped_item(members: &Members) -> Option<Members> {
    item(members.get("Item").filter(|_| members.len() == 1)?.as_object()?)
}

/// The values of an item; `None` unless it has members, and all are typed attributes.
fn item(members: &Members) -> Option<Members> {
    attributes(members).filter(|values| !values.is_empty())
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

/// The collection of a document as Fauna exports it, with or without tags.
fn fauna_collection(members: &Members) -> Option<String> {
    let text = |name: &str| Some(tagged::untagged(members.get(name)?.clone()).as_str()?.to_owned());
    let is_document =
        members.get("id")?.as_str()?.parse::<u64>().is_ok() && text("ts")?.parse::<jiff::Timestamp>().is_ok();
    text("coll").filter(|_| is_document)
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
