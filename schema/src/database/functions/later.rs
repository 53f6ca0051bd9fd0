//! The third argument of `tx.later`, and the key of `tx.cancel`. An error continues "tx.later: ".

use crate::database::jobs::{Due, Later};
use jiff::Timestamp;
use jiff::civil::{Date, Time};
use serde_json::{Map, Value};

/// A hundred years, as for `@ttl`.
const DELAY_MICROS_MAX: i64 = 36_500 * 86_400_000_000;
/// Enough for a prefix and a few ids, or an address.
const KEY_BYTES_MAX: usize = 256;
/// The units of a duration with their seconds, before its `T` and after it. Years and months have no fixed length.
const DATE_UNITS: [(char, Option<f64>); 4] = [('Y', None), ('M', None), ('W', Some(604_800.0)), ('D', Some(86_400.0))];
const TIME_UNITS: [(char, Option<f64>); 3] = [('H', Some(3_600.0)), ('M', Some(60.0)), ('S', Some(1.0))];

const DELAY_FORM: &str = "a delay is a duration like \"PT30M\" or \"P7D\"";

/// Reads a delay, a time, or an object with one of them and a key. A `Date` has become its text.
pub(super) fn read(when: Option<Value>, now_micros: i64) -> Result<Later, String> {
    let later = match when {
        None => Later::default(),
        Some(Value::Object(options)) => read_options(options)?,
        Some(Value::String(text)) if text.trim_start_matches('-').starts_with('P') => {
            Later { due: Due::After(delay_micros(&text)?), key: None }
        }
        Some(Value::String(text)) if text.contains('-') => Later { due: Due::At(time_micros(&text)?), key: None },
        Some(Value::Number(_)) => {
            return Err(format!(
                "a number could be a time or a delay, in any unit. A time is a Date, and {DELAY_FORM}"
            ));
        }
        Some(_) => return Err(format!("the third argument is a Date, a delay or {{ at, delay, key }}; {DELAY_FORM}")),
    };
    let delay = match later.due {
        Due::After(delay) => delay,
        Due::At(time) => time.saturating_sub(now_micros),
    };
    if delay > DELAY_MICROS_MAX {
        return Err("a job waits for at most a hundred years, the duration \"P36500D\"".to_owned());
    }
    Ok(later)
}

pub(super) fn read_key(key: Value) -> Result<String, String> {
    match key {
        Value::String(key) if (1..=KEY_BYTES_MAX).contains(&key.len()) => Ok(key),
        _ => Err(format!("a key is a string of 1 to {KEY_BYTES_MAX} bytes")),
    }
}

fn read_options(mut options: Map<String, Value>) -> Result<Later, String> {
    let [at, delay, key] = ["at", "delay", "key"].map(|name| options.remove(name));
    if let Some(other) = options.keys().next() {
        return Err(format!("the options are at, delay and key, not {other:?}; {DELAY_FORM}"));
    }
    let due = match (at, delay) {
        (None, None) => Due::default(),
        (Some(Value::String(text)), None) => Due::At(time_micros(&text)?),
        (Some(_), None) => return Err("at is a Date, or the text of a DateTime".to_owned()),
        (None, Some(Value::String(text))) => Due::After(delay_micros(&text)?),
        (None, Some(_)) => return Err(DELAY_FORM.to_owned()),
        (Some(_), Some(_)) => return Err("give either at or delay".to_owned()),
    };
    Ok(Later { due, key: key.map(read_key).transpose()? })
}

fn time_micros(text: &str) -> Result<i64, String> {
    let time = text.parse::<Timestamp>().map_err(|_| {
        let part = |range: std::ops::Range<usize>, shape: &str| {
            text.get(range).filter(|part| part.replace(|it: char| it.is_ascii_digit(), "0") == shape)
        };
        if let Some(date) = part(0..10, "0000-00-00").filter(|date| date.parse::<Date>().is_err()) {
            return format!("the date {date} does not exist");
        }
        if let Some(time) = part(11..19, "00:00:00").filter(|time| time.parse::<Time>().is_err()) {
            return format!("the time of day {time} does not exist");
        }
        format!("a time is a Date, or a text with its offset like \"2030-01-31T09:00:00+01:00\"; {DELAY_FORM}")
    })?;
    Ok(time.as_microsecond())
}

/// ISO 8601, as libraries write it: with units that are zero, and with a sign or a fraction in any unit.
fn delay_micros(text: &str) -> Result<i64, String> {
    let (sign, unsigned) = text.strip_prefix('-').map_or((1.0, text), |rest| (-1.0, rest));
    let parts = unsigned.strip_prefix('P').filter(|parts| !parts.is_empty() && !parts.ends_with('T'));
    let parts = parts.ok_or(DELAY_FORM)?;
    let (date, time) = parts.split_once('T').unwrap_or((parts, ""));
    let total = seconds(date, &DATE_UNITS)? + seconds(time, &TIME_UNITS)?;
    Ok((sign * total * 1e6).round() as i64)
}

fn seconds(mut text: &str, units: &[(char, Option<f64>)]) -> Result<f64, &'static str> {
    let mut total = 0.0;
    for (unit, length) in units {
        let Some((number, rest)) = text.split_once(*unit) else { continue };
        // No sum of such numbers is infinite.
        let count = number.parse::<f64>().ok().filter(|count| count.abs() < 1e100).ok_or(DELAY_FORM)?;
        if count != 0.0 {
            total +=
                count * length.ok_or("months and years are not a fixed duration: compute the Date, or give days")?;
        }
        text = rest;
    }
    if text.is_empty() { Ok(total) } else { Err(DELAY_FORM) }
}
