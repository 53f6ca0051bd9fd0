//! Converts PostgreSQL's text form of a value to the importer's JSON. Nothing is rounded or truncated.

use crate::tables::{input_json, spelling, value::to_input};
use serde_json::Value as Json;
use vivarium_schema::catalog::Scalar;
use vivarium_schema::spelling::JSON_NULL;
use vivarium_schema::{Input, scalar, untrusted_json};
use vivarium_sql_engine::{TimeZone, Type, Value};

/// The maximum depth that the scalar `JSON` accepts.
const JSON_DEPTH_MAX: usize = 64;
const JSON_VALUES_MAX: usize = 200_000;

/// Whether some values of the type cannot be represented in the scalar that it maps to.
pub(super) fn may_misfit(ty: Type) -> bool {
    use Type::{Bool, Bpchar, Bytea, Inet, Int2, Int4, Int8, Text, Time, Uuid, Varchar};
    !matches!(ty, Bool | Int2 | Int4 | Int8 | Text | Varchar | Bpchar | Bytea | Uuid | Inet | Time)
}

/// Returns `None` for a value that no scalar can represent, and for a text that is invalid for the type.
pub fn convert(text: &str, ty: Type, zone: &TimeZone) -> Option<Json> {
    match ty {
        Type::Text | Type::Varchar | Type::Bpchar | Type::Time => Some(text.into()),
        Type::Json | Type::Jsonb => {
            let (json, mut room) = (untrusted_json::from_str(text).ok()?, JSON_VALUES_MAX);
            is_kept(&json, JSON_DEPTH_MAX, &mut room).then_some(json)
        }
        Type::Array(element) => {
            let Value::Array(array) = Value::from_text(text, Type::Text.array()?, zone).ok()? else { return None };
            let item = |item: &Value| match item {
                Value::Text(text) => convert(text, *element, zone),
                _ => Some(Json::Null),
            };
            array.items.iter().map(item).collect::<Option<Json>>().filter(|_| array.lower == 1)
        }
        Type::Timestamp => convert(text, Type::TimestampTz, zone),
        _ => match Value::from_text(text, ty, zone).ok()? {
            Value::Numeric(number) => {
                let digits = Some(number.to_string()).filter(|digits| is_decimal(digits));
                digits
                    .or_else(|| Some(number.trimmed().to_string()).filter(|digits| is_decimal(digits)))
                    .map(Json::from)
            }
            value => to_input(ty, &value).ok().as_ref().map(input_json),
        },
    }
}

/// What the converted value of a field lacks, by path: where it is JSON's `null`, and its spelling.
pub(super) fn sql_texts(field: &str, text: &str, ty: Type, zone: &TimeZone) -> Vec<(String, Json)> {
    let is_json = matches!(ty.element().unwrap_or(ty), Type::Json | Type::Jsonb);
    let is_null = |text: &str| is_json && text.trim_ascii() == JSON_NULL;
    let mut texts = Vec::new();
    if is_json
        && ty.element().is_some()
        && let Some(Ok(Value::Array(array))) = Type::Text.array().map(|texts| Value::from_text(text, texts, zone))
    {
        let nulls =
            array.items.iter().enumerate().filter(|(_, item)| matches!(item, Value::Text(text) if is_null(text)));
        texts.extend(nulls.map(|(at, _)| (format!("{field}.{at}"), Json::from(JSON_NULL))));
    }
    let value = spelling::is_spelled(ty).then(|| Value::from_text(text, ty, zone).ok()).flatten();
    let own = value.and_then(|value| spelling::of(ty, &value)).or_else(|| is_null(text).then(|| JSON_NULL.to_owned()));
    texts.extend(own.map(|own| (field.to_owned(), Json::from(own))));
    texts
}

fn is_decimal(digits: &str) -> bool {
    scalar::coerce(Scalar::Decimal, None, &Input::String(digits.to_owned())).is_ok()
}

/// Whether a document is within the bounds of `JSON`, and each of its numbers is stored exactly.
fn is_kept(json: &Json, depth_left: usize, room: &mut usize) -> bool {
    let Some(left) = room.checked_sub(1) else { return false };
    *room = left;
    match json {
        Json::Array(items) => depth_left > 0 && items.iter().all(|item| is_kept(item, depth_left - 1, room)),
        Json::Object(members) => depth_left > 0 && members.values().all(|item| is_kept(item, depth_left - 1, room)),
        Json::Number(number) if !number.is_i64() && !is_decimal(number.as_str()) => {
            let exact = |digits: &str| digits.parse().ok().map(Value::Numeric);
            let nearest = number.as_f64().and_then(|float| exact(&format!("{float:e}")));
            nearest.is_some() && nearest == exact(number.as_str())
        }
        _ => true,
    }
}
