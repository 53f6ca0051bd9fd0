//! Paths into JSON documents, and filter operators on them.

use crate::logic::Truth;
use crate::operator::{self, Operator};
use crate::scalar::{Comparable, Scalar};
use serde_json::Value as Json;

/// An operator on a part of a document. Only integers and strings are modelled as ordered.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "named as in the API")]
pub enum JsonOperator {
    Eq(Scalar),
    Ne(Scalar),
    Contains(Scalar),
    HasKey(String),
    /// `gt`, `gte`, `lt` or `lte`.
    Compare(&'static str, Scalar),
    Text(Vec<Operator>),
    IsNull(bool),
}

/// The part of a document at a path: names lead into objects, numbers into lists.
pub fn at_path<'j>(document: &'j Json, path: &[String]) -> &'j Json {
    let step = |value: &'j Json, step: &String| match value {
        Json::Object(fields) => fields.get(step).unwrap_or(&Json::Null),
        Json::Array(items) => step.parse::<usize>().ok().and_then(|at| items.get(at)).unwrap_or(&Json::Null),
        _ => &Json::Null,
    };
    path.iter().fold(document, step)
}

impl JsonOperator {
    pub(crate) fn evaluate(&self, found: &Json) -> Truth {
        if let JsonOperator::IsNull(wanted) = self {
            return Some(found.is_null() == *wanted);
        }
        if let (JsonOperator::Text(operators), Json::String(_) | Json::Null) = (self, found) {
            return operator::all(operators, found.as_str().map(|text| Comparable::Text(text.to_owned())).as_ref());
        }
        if found.is_null() {
            return None;
        }
        Some(match self {
            // Maps of `serde_json` are equal whatever the order of their members.
            JsonOperator::Eq(operand) => operand.json == *found,
            JsonOperator::Ne(operand) => operand.json != *found,
            JsonOperator::Contains(operand) => contains(&operand.json, found),
            JsonOperator::HasKey(key) => found.as_object().is_some_and(|fields| fields.contains_key(key)),
            JsonOperator::Compare(name, operand) => {
                let order = match (found, &operand.json) {
                    (Json::String(found), Json::String(operand)) => found.chars().cmp(operand.chars()),
                    (Json::Number(found), Json::Number(operand)) => found.as_i64().cmp(&operand.as_i64()),
                    // Nothing else has an order.
                    _ => return Some(false),
                };
                match *name {
                    "gt" => order.is_gt(),
                    "gte" => order.is_ge(),
                    "lt" => order.is_lt(),
                    _ => order.is_le(),
                }
            }
            JsonOperator::Text(_) => false,
            JsonOperator::IsNull(_) => unreachable!("handled above"),
        })
    }
}

/// Recursive containment of members and elements. A list also contains each plain value among its elements.
fn contains(operand: &Json, found: &Json) -> bool {
    match (operand, found) {
        (Json::Object(wanted), Json::Object(fields)) => {
            wanted.iter().all(|(name, wanted)| fields.get(name).is_some_and(|found| contains(wanted, found)))
        }
        (Json::Array(wanted), Json::Array(items)) => {
            wanted.iter().all(|wanted| items.iter().any(|found| contains(wanted, found)))
        }
        (Json::Object(_), Json::Array(_)) => false,
        (operand, Json::Array(items)) => items.contains(operand),
        (operand, found) => operand == found,
    }
}
