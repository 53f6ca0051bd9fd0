//! Which values a field would not give back as they were written, and so need their text kept beside them.
//!
//! Invariant: a text is shown only if it equals the stored value, whoever has written either.

use super::value::DAY_MICROS;
use serde_json::Value as Json;
use vivarium_schema::{scalar, untrusted_json};
use vivarium_sql_engine::{Type, Utc, Value};

/// Whether some equal values of the type have different texts that their field does not keep.
pub(crate) fn is_spelled(ty: Type) -> bool {
    matches!(ty.element().unwrap_or(ty), Type::Json | Type::Interval | Type::Float4 | Type::Float8)
}

/// The text to keep for a value, if it needs one.
pub(crate) fn of(ty: Type, value: &Value) -> Option<String> {
    (is_spelled(ty) && !is_plain(value)).then(|| value.to_text(ty, &Utc).ok())?
}

/// A stored value as its text spells it.
pub(crate) fn applied(ty: Type, stored: Value, text: &str) -> Value {
    Value::from_text(text, ty, &Utc).ok().filter(|spelled| is_equal(spelled, &stored)).unwrap_or(stored)
}

fn is_plain(value: &Value) -> bool {
    match value {
        Value::Array(array) => array.items.iter().all(is_plain),
        Value::Float(number) => *number != 0.0 || number.is_sign_positive(),
        Value::Interval(interval) => {
            interval.months == 0 && i128::from(interval.days) == interval.span() / i128::from(DAY_MICROS)
        }
        Value::Text(text) => untrusted_json::from_str::<Json>(text).is_ok_and(|json| {
            has_plain_numbers(&json) && serde_json::to_string(&json).is_ok_and(|plain| plain == **text)
        }),
        _ => true,
    }
}

/// Whether each number is stored with the digits that it has.
fn has_plain_numbers(json: &Json) -> bool {
    match json {
        Json::Array(items) => items.iter().all(has_plain_numbers),
        Json::Object(members) => members.values().all(has_plain_numbers),
        Json::Number(number) => {
            let digits = number.as_str();
            scalar::exact(digits).is_some_and(|exact| !(exact.is_zero() && digits.starts_with('-')))
                && !digits.contains(['e', 'E'])
        }
        _ => true,
    }
}

fn is_equal(spelled: &Value, stored: &Value) -> bool {
    match (spelled, stored) {
        (Value::Array(one), Value::Array(other)) => {
            one.items.len() == other.items.len() && one.items.iter().zip(&other.items).all(|(a, b)| is_equal(a, b))
        }
        (Value::Text(one), Value::Text(other)) => {
            let [one, other] = [one, other].map(|text| untrusted_json::from_str::<Json>(text).ok());
            one.zip(other).is_some_and(|(one, other)| is_same_json(&one, &other))
        }
        _ => spelled == stored,
    }
}

fn is_same_json(one: &Json, other: &Json) -> bool {
    match (one, other) {
        (Json::Array(one), Json::Array(other)) => {
            one.len() == other.len() && one.iter().zip(other).all(|(one, other)| is_same_json(one, other))
        }
        (Json::Object(one), Json::Object(other)) => {
            one.len() == other.len()
                && one.iter().all(|(name, one)| other.get(name).is_some_and(|other| is_same_json(one, other)))
        }
        (Json::Number(one), Json::Number(other)) if one != other => {
            let [one, other] = [one, other].map(|number| number.as_str().parse().ok().map(Value::Numeric));
            one.is_some() && one == other
        }
        _ => one == other,
    }
}
