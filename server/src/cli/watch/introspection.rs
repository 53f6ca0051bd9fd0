//! Finds a collection's change stream and default selection by introspection, which shows only what the caller may read.

use crate::client::Client;
use crate::terminal::{CliError, Exit};
use serde_json::{Value, json};

const INTROSPECTION: &str = "{ __schema { subscriptionType { name } types { name kind fields { name args { name }
  type { name ofType { name ofType { name ofType { name ofType { name ofType { name } } } } } } } } } }";
/// Embedded types may be recursive.
const EMBEDDED_DEPTH_MAX: usize = 4;

/// The names that a subscription to a collection needs.
pub struct ChangeStream {
    /// The root field, such as `customerChanges`.
    pub field: String,
    /// The field of a change that holds the record.
    pub record_field: String,
    /// The record's own values, and the ids of its to-one relations.
    pub selection: String,
}

impl ChangeStream {
    /// Looks up the stream of a collection, by its type name.
    pub fn find(client: &Client, collection: &str) -> Result<ChangeStream, CliError> {
        let result = client.subscribe(&json!({ "query": INTROSPECTION }), None)?.next_result()?;
        let result: Value = serde_json::from_str(&result).unwrap_or_default();
        let schema = &result["data"]["__schema"];
        let mut known = Vec::new();
        for root in list(&type_of(schema, &schema["subscriptionType"])["fields"]) {
            let Some(record) = record_field(schema, root) else { continue };
            let record_type = type_of(schema, &record["type"]);
            if name(record_type) == collection {
                let selection = selection(schema, record_type, EMBEDDED_DEPTH_MAX);
                return Ok(ChangeStream { field: name(root).into(), record_field: name(record).into(), selection });
            }
            known.push(name(record_type));
        }
        let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
        let message = format!(
            "There is no collection {collection}, or no rule gives this caller SUBSCRIBE on it. Collections that it can \
             watch: {known}."
        );
        Err(CliError::new(Exit::Refused, message))
    }
}

/// The field with the changed record, if `root` is a change stream: the sibling of `previous` that has the same type.
fn record_field<'a>(schema: &'a Value, root: &Value) -> Option<&'a Value> {
    find(&root["args"], "kinds")?;
    let fields = &type_of(schema, &root["type"])["fields"];
    let previous = find(fields, "previous")?;
    list(fields).find(|field| *field != previous && field["type"] == previous["type"])
}

fn selection(schema: &Value, parent: &Value, depth: usize) -> String {
    let select = |field: &Value| {
        let target = type_of(schema, &field["type"]);
        let inner = match target["kind"].as_str()? {
            "SCALAR" | "ENUM" => return Some(name(field).to_owned()),
            _ if name(field) == "_meta" || list(&field["args"]).next().is_some() => return None,
            _ if find(&target["fields"], "id").is_some() => "id".to_owned(),
            _ => selection(schema, target, depth.checked_sub(1)?),
        };
        Some(format!("{} {{ {inner} }}", name(field)))
    };
    let fields: Vec<String> = list(&parent["fields"]).filter_map(select).collect();
    if fields.is_empty() { "__typename".to_owned() } else { fields.join(" ") }
}

/// The named type inside a type reference.
fn type_of<'a>(schema: &'a Value, mut reference: &Value) -> &'a Value {
    while reference["ofType"].is_object() {
        reference = &reference["ofType"];
    }
    find(&schema["types"], name(reference)).unwrap_or(&Value::Null)
}

fn find<'a>(items: &'a Value, wanted: &str) -> Option<&'a Value> {
    list(items).find(|item| name(item) == wanted)
}

fn list(items: &Value) -> impl Iterator<Item = &Value> {
    items.as_array().into_iter().flatten()
}

fn name(item: &Value) -> &str {
    item["name"].as_str().unwrap_or_default()
}
