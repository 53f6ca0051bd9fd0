//! The record of an imported line, parsed straight into the form that the writer's inputs have.
//!
//! Invariant: it equals [`plain`] of the line's JSON value. So it has no `Enum` or `Coerced`, and no member twice.

use crate::Input;
use crate::untrusted_json::NUMBER_MEMBER;
use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fmt;

/// An object with at most so many members is searched for a repeated name by comparing all pairs.
const PAIRWISE_MAX: usize = 32;

/// The members of an object.
pub(super) type Members = Vec<(String, Input)>;

/// A JSON value, as an export writes a record.
#[derive(Clone, Debug, PartialEq)]
pub struct Line(pub(super) Input);

struct LineVisitor;

impl From<&Value> for Line {
    fn from(value: &Value) -> Line {
        Line(plain(value))
    }
}

impl<'de> Deserialize<'de> for Line {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Line, D::Error> {
        deserializer.deserialize_any(LineVisitor).map(Line)
    }
}

impl<'de> Visitor<'de> for LineVisitor {
    type Value = Input;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any valid JSON value")
    }

    fn visit_unit<E>(self) -> Result<Input, E> {
        Ok(Input::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Input, E> {
        Ok(Input::Bool(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Input, E> {
        Ok(Input::Int(value))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Input, E> {
        Ok(i64::try_from(value).map_or_else(|_| Input::Number(value.to_string()), Input::Int))
    }

    fn visit_i128<E>(self, value: i128) -> Result<Input, E> {
        Ok(number(value.to_string()))
    }

    fn visit_u128<E>(self, value: u128) -> Result<Input, E> {
        Ok(number(value.to_string()))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Input, E> {
        Ok(plain(&value.into()))
    }

    fn visit_str<E>(self, text: &str) -> Result<Input, E> {
        Ok(Input::String(text.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut given: A) -> Result<Input, A::Error> {
        let mut items = Vec::new();
        while let Some(Line(item)) = given.next_element()? {
            items.push(item);
        }
        Ok(Input::List(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut given: A) -> Result<Input, A::Error> {
        let mut members = Members::new();
        while let Some(name) = given.next_key::<String>()? {
            if members.is_empty() && name == NUMBER_MEMBER {
                return given.next_value().map(number);
            }
            members.push((name, given.next_value::<Line>()?.0));
        }
        Ok(Input::Object(without_repeats(members)))
    }
}

/// JSON as an input. Numbers keep their digits.
pub(super) fn plain(value: &Value) -> Input {
    match value {
        Value::Null => Input::Null,
        Value::Bool(value) => Input::Bool(*value),
        Value::Number(number) => number.as_i64().map_or_else(|| Input::Number(number.to_string()), Input::Int),
        Value::String(text) => Input::String(text.clone()),
        Value::Array(items) => Input::List(items.iter().map(plain).collect()),
        Value::Object(members) => plain_object(members),
    }
}

/// As [`plain`], for an object.
pub(super) fn plain_object(members: &Map<String, Value>) -> Input {
    Input::Object(members.iter().map(|(name, value)| (name.clone(), plain(value))).collect())
}

/// A member of an object, if it is an object and has that member.
pub(super) fn member_mut<'i>(object: &'i mut Input, name: &str) -> Option<&'i mut Input> {
    let Input::Object(members) = object else { return None };
    members.iter_mut().find(|(member, _)| member == name).map(|(_, value)| value)
}

/// A member of an object, which is appended if it is missing.
pub(super) fn member_or<'m>(members: &'m mut Members, name: &str, missing: impl FnOnce() -> Input) -> &'m mut Input {
    let at = members.iter().position(|(member, _)| member == name).unwrap_or_else(|| {
        members.push((name.to_owned(), missing()));
        members.len() - 1
    });
    &mut members[at].1
}

fn number(digits: String) -> Input {
    digits.parse().map_or(Input::Number(digits), Input::Int)
}

/// As in a JSON value, a repeated name has its first position and its last value.
fn without_repeats(members: Members) -> Members {
    let is_repeat = |at: usize| members[..at].iter().any(|(earlier, _)| *earlier == members[at].0);
    if members.len() <= PAIRWISE_MAX && !(1..members.len()).any(is_repeat) {
        return members;
    }

    let mut positions = BTreeMap::new();
    let mut kept = Members::with_capacity(members.len());
    for (name, value) in members {
        match positions.entry(name) {
            Entry::Occupied(position) => {
                let at: usize = *position.get();
                kept[at].1 = value;
            }
            Entry::Vacant(position) => {
                kept.push((position.key().clone(), value));
                position.insert(kept.len() - 1);
            }
        }
    }
    kept
}
