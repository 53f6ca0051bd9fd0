//! The limits of names, keys, values and lifetimes.

use crate::catalog::Scalar;
use crate::catalog::limits::BUCKET_PAGE_MAX as PAGE_MAX;
use crate::error::bad_argument;
use crate::{ApiError, Code, Input, scalar};
use serde_json::value::RawValue;
use std::time::Duration;
use vivarium_storage::Value;

/// The longest key.
pub const KEY_BYTES_MAX: usize = 1 << 10;
/// The largest value, as JSON text.
pub const VALUE_BYTES_MAX: usize = 1 << 20;
/// Common parsers stop at 128 levels, and must still read a response that contains the value.
const VALUE_DEPTH_MAX: usize = 100;
/// A hundred years, which keeps every expiry a valid `DateTime`.
const TTL_MAX: Duration = Duration::from_secs(36_500 * 86_400);

/// Parses a lifetime such as `PT30M`.
///
/// # Errors
/// `BAD_USER_INPUT`.
pub fn parse_ttl(text: &str) -> Result<Duration, ApiError> {
    let value = scalar::coerce(Scalar::Duration, None, &Input::String(text.to_owned()));
    let Value::Duration(micros) = value.map_err(|reason| bad_argument("ttl", &reason))? else {
        unreachable!("it was coerced")
    };
    let ttl = Duration::from_micros(u64::try_from(micros).unwrap_or(0));
    expiry(ttl, 0).map(|_| ttl)
}

/// The end of a lifetime that begins at `now_micros`.
pub(super) fn expiry(ttl: Duration, now_micros: i64) -> Result<i64, ApiError> {
    match i64::try_from(ttl.as_micros()) {
        Ok(micros @ 1..) if ttl <= TTL_MAX => Ok(now_micros.saturating_add(micros)),
        _ => Err(bad_argument(
            "ttl",
            "A ttl is positive and at most 100 years: leave it out for an entry that never expires.",
        )),
    }
}

pub(super) fn check_key(key: &str) -> Result<(), ApiError> {
    if key.is_empty() { Err(bad_argument("key", "A key cannot be empty.")) } else { check_length("key", key) }
}

pub(super) fn check_length(argument: &str, key: &str) -> Result<(), ApiError> {
    if key.len() <= KEY_BYTES_MAX {
        return Ok(());
    }
    Err(bad_argument(argument, &format!("A key has at most {KEY_BYTES_MAX} bytes, not {}.", key.len()))
        .with("limit", KEY_BYTES_MAX))
}

pub(super) fn check_page(first: usize) -> Result<(), ApiError> {
    if first <= PAGE_MAX {
        return Ok(());
    }
    let message = format!("A page has at most {PAGE_MAX} entries: continue after its last key.");
    Err(ApiError { code: Code::PageTooLarge, ..bad_argument("first", &message) }.with("limit", PAGE_MAX))
}

pub(super) fn check_value(value: &[u8]) -> Result<(), ApiError> {
    if value.len() > VALUE_BYTES_MAX {
        let message = format!("A value has at most {VALUE_BYTES_MAX} bytes, not {}.", value.len());
        return Err(bad_argument("value", &message).with("limit", VALUE_BYTES_MAX));
    }
    if let Err(error) = serde_json::from_slice::<&RawValue>(value) {
        return Err(bad_argument("value", &format!("The value is not JSON: {error}. Put a text in double quotes.")));
    }
    if depth(value) > VALUE_DEPTH_MAX {
        return Err(bad_argument("value", &format!("A value nests lists and objects at most {VALUE_DEPTH_MAX} deep.")));
    }
    Ok(())
}

/// The deepest nesting of valid JSON.
fn depth(json: &[u8]) -> usize {
    let (mut bytes, mut in_string, mut open, mut deepest) = (json.iter(), false, 0, 0);
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' => _ = bytes.next(),
            b'"' => in_string = !in_string,
            b'[' | b'{' if !in_string => open += 1,
            b']' | b'}' if !in_string => open -= 1,
            _ => {}
        }
        deepest = deepest.max(open);
    }
    deepest
}
