//! Dates, times and timestamps as counts since 1970: their calendar, zones and text. Years run from 1 to 9999.
//! A "local" timestamp counts as if its wall clock were UTC's.

use std::sync::LazyLock;

use jiff::{
    SignedDuration, Timestamp,
    civil::{self, Date, DateTime},
    tz::{AmbiguousOffset, Offset, TimeZone, TimeZoneDatabase},
};

use crate::{DateOrder, Error, Interval, Result, Session, SqlState, Type, Value, error::excerpt};

pub(crate) const SECOND: i64 = 1_000_000;
pub(crate) const MINUTE: i64 = 60 * SECOND;
pub(crate) const HOUR: i64 = 60 * MINUTE;
pub(crate) const DAY: i64 = 24 * HOUR;
pub(crate) const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];

const EPOCH: DateTime = civil::datetime(1970, 1, 1, 0, 0, 0, 0);
/// The days of the years 1 to 9999.
const DAYS: std::ops::Range<i64> = -719_162..2_932_897;

/// The zones that are built in, so that all nodes agree, whatever their systems have.
static ZONES: LazyLock<TimeZoneDatabase> = LazyLock::new(TimeZoneDatabase::bundled);

/// Returns the zone named, for example, `Europe/Berlin`, `UTC` or `UTC+3`. As in POSIX, `UTC+3` is west of Greenwich.
///
/// # Errors
/// 22023 if there is no such zone.
pub fn time_zone(name: &str) -> Result<TimeZone> {
    let lower = name.to_lowercase();
    let offset = lower.strip_prefix("utc").or_else(|| lower.strip_prefix("gmt")).unwrap_or(&lower);
    if matches!(lower.as_str(), "utc" | "gmt" | "z" | "etc/utc") {
        return Ok(TimeZone::UTC);
    }
    let zone = match parse_offset(offset) {
        Some(offset) => Some(TimeZone::fixed(-offset)),
        None => ZONES.get(name).or_else(|_| TimeZone::posix(name)).ok(),
    };
    zone.ok_or_else(|| Error::invalid_argument(format!("time zone \"{}\" not recognized", excerpt(name))))
}

/// Returns the zone of a literal or of `AT TIME ZONE`, where an abbreviation means one offset all year.
pub(crate) fn written_zone(name: &str) -> Result<TimeZone> {
    let hours = match name.to_lowercase().as_str() {
        "pst" => -8,
        "pdt" | "mst" => -7,
        "mdt" | "cst" => -6,
        "cdt" | "est" => -5,
        "edt" => -4,
        "wet" => 0,
        "cet" | "met" | "bst" => 1,
        "cest" | "eet" => 2,
        "eest" => 3,
        "jst" => 9,
        _ => return time_zone(name),
    };
    Ok(TimeZone::fixed(Offset::constant(hours)))
}

pub(crate) fn overflow(what: &str) -> Error {
    Error::new(SqlState::DATETIME_FIELD_OVERFLOW, format!("{what} out of range"))
}

pub(crate) fn is_infinite(micros: i64) -> bool {
    micros == i64::MIN || micros == i64::MAX
}

pub(crate) fn checked(micros: i128) -> Result<i64> {
    i64::try_from(micros)
        .ok()
        .filter(|micros| DAYS.contains(&micros.div_euclid(DAY)))
        .ok_or_else(|| overflow("timestamp"))
}

pub(crate) fn checked_date(days: i64) -> Result<Value> {
    if DAYS.contains(&days) { Ok(Value::Date(days as i32)) } else { Err(overflow("date")) }
}

pub(crate) fn midnight(days: i32) -> i64 {
    // The infinite dates saturate to the infinite timestamps.
    i64::from(days).saturating_mul(DAY)
}

pub(crate) fn date_of(local: i64) -> i32 {
    match local {
        i64::MIN => i32::MIN,
        i64::MAX => i32::MAX,
        _ => local.div_euclid(DAY) as i32,
    }
}

pub(crate) fn to_civil(local: i64) -> Result<DateTime> {
    EPOCH.checked_add(SignedDuration::from_micros(local)).map_err(|_| overflow("timestamp"))
}

pub(crate) fn from_civil(civil: impl Into<DateTime>) -> i64 {
    civil.into().duration_since(EPOCH).as_micros() as i64
}

/// Returns the local midnight of a date.
pub(crate) fn from_parts(year: i64, month: i64, day: i64) -> Result<i64> {
    let date =
        || Date::new(year.try_into().ok().filter(|year| *year > 0)?, month.try_into().ok()?, day.try_into().ok()?).ok();
    date().map(from_civil).ok_or_else(|| overflow(&format!("date {year}-{month:02}-{day:02}")))
}

pub(crate) fn to_instant(micros: i64) -> Timestamp {
    Timestamp::from_microsecond(micros).unwrap_or(if micros < 0 { Timestamp::MIN } else { Timestamp::MAX })
}

/// Returns how far a zone is ahead of UTC at an instant.
pub(crate) fn offset_at(micros: i64, zone: &TimeZone) -> i64 {
    i64::from(zone.to_offset(to_instant(micros)).seconds()) * SECOND
}

pub(crate) fn to_local(micros: i64, zone: &TimeZone) -> i64 {
    if is_infinite(micros) { micros } else { micros.saturating_add(offset_at(micros, zone)) }
}

pub(crate) fn from_local(local: i64, zone: &TimeZone) -> Result<i64> {
    if is_infinite(local) {
        return Ok(local);
    }
    // PostgreSQL reads a time that is skipped or repeated as standard time.
    let (AmbiguousOffset::Unambiguous { offset }
    | AmbiguousOffset::Gap { before: offset, .. }
    | AmbiguousOffset::Fold { after: offset, .. }) = zone.to_ambiguous_timestamp(to_civil(local)?).offset();
    checked(i128::from(local) - i128::from(offset.seconds()) * i128::from(SECOND))
}

/// Adds months, then days, by the zone's wall clock, and then the time.
pub(crate) fn add(mut micros: i64, interval: Interval, zone: &TimeZone) -> Result<i64> {
    if is_infinite(micros) {
        return Ok(micros);
    }
    if interval.months != 0 {
        let months = jiff::Span::new().try_months(interval.months).map_err(|_| overflow("timestamp"))?;
        let moved = to_civil(to_local(micros, zone))?.checked_add(months).map_err(|_| overflow("timestamp"))?;
        micros = from_local(from_civil(moved), zone)?;
    }
    if interval.days != 0 {
        let moved = i128::from(to_local(micros, zone)) + i128::from(interval.days) * i128::from(DAY);
        micros = from_local(checked(moved)?, zone)?;
    }
    checked(i128::from(micros) + i128::from(interval.micros))
}

pub(crate) fn clock_text(micros: u64) -> String {
    let (seconds, fraction) = (micros / 1_000_000, micros % 1_000_000);
    let text = format!("{:02}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60);
    if fraction == 0 { text } else { format!("{text}.{fraction:06}").trim_end_matches('0').to_owned() }
}

/// Returns `+01` or `-03:30`.
pub(crate) fn offset_text(offset: i64) -> String {
    let clock = clock_text(offset.unsigned_abs());
    format!("{}{}", if offset < 0 { '-' } else { '+' }, clock.trim_end_matches(":00"))
}

pub(crate) fn date_text(days: i32) -> Result<String> {
    Ok(match days {
        i32::MIN => "-infinity".to_owned(),
        i32::MAX => "infinity".to_owned(),
        _ => to_civil(midnight(days))?.date().to_string(),
    })
}

pub(crate) fn timestamp_text(micros: i64, zone: Option<&TimeZone>) -> Result<String> {
    if is_infinite(micros) {
        return date_text(date_of(micros));
    }
    let offset = zone.map(|zone| offset_at(micros, zone));
    let local = micros.saturating_add(offset.unwrap_or(0));
    let (date, clock) = (date_text(date_of(local))?, clock_text(local.rem_euclid(DAY) as u64));
    Ok(format!("{date} {clock}{}", offset.map(offset_text).unwrap_or_default()))
}

/// Reads `H:M`, `H:M:S` or `H:M:S.F` with any number of hours.
pub(crate) fn parse_clock(text: &str) -> Option<i64> {
    let mut parts = text.splitn(3, ':');
    let (hours, minutes) = (parts.next()?.parse::<u32>().ok()?, parts.next()?.parse::<u8>().ok()?);
    let seconds = parts.next().unwrap_or("0");
    let seconds: f64 = seconds.parse().ok().filter(|_| seconds.bytes().all(|b| b.is_ascii_digit() || b == b'.'))?;
    let rest =
        (minutes < 60 && seconds < 61.0).then(|| i64::from(minutes) * MINUTE + (seconds * 1e6).round() as i64)?;
    i64::from(hours).checked_mul(HOUR)?.checked_add(rest)
}

/// Reads a `date`, a `time`, a `timestamp` or a `timestamptz`.
pub(crate) fn parse(text: &str, ty: Type, session: &dyn Session) -> Result<Value> {
    let invalid = || {
        Error::new(
            SqlState::INVALID_DATETIME_FORMAT,
            format!("invalid input syntax for type {ty}: \"{}\"", excerpt(text)),
        )
    };
    let now = || to_local(session.now(), &session.time_zone());
    let day = |ahead: i64| (Some(midnight(date_of(now())) + ahead * DAY), None, None);
    let (date, clock, zone) = match text.trim().to_lowercase().as_str() {
        "infinity" => (Some(i64::MAX), None, None),
        "-infinity" => (Some(i64::MIN), None, None),
        "epoch" => (Some(0), None, Some(TimeZone::UTC)),
        "now" if ty == Type::TimestampTz => return Ok(Value::Timestamp(session.now())),
        "now" => (day(0).0, Some(now().rem_euclid(DAY)), None),
        "today" => day(0),
        "tomorrow" => day(1),
        "yesterday" => day(-1),
        lower if lower.ends_with(" bc") => return Err(Error::unsupported("a date before the year 1")),
        lower => fields(lower, session.style().date_order).ok_or_else(invalid)??,
    };
    if ty == Type::Time {
        return clock.map(Value::Time).ok_or_else(invalid);
    }
    let date = date.ok_or_else(invalid)?;
    let local = date + clock.unwrap_or(0);
    Ok(match ty {
        Type::Date => Value::Date(date_of(date)),
        _ if is_infinite(local) => Value::Timestamp(local),
        Type::Timestamp => Value::Timestamp(checked(local.into())?),
        _ => Value::Timestamp(from_local(local, &zone.unwrap_or_else(|| session.time_zone()))?),
    })
}

type Fields = (Option<i64>, Option<i64>, Option<TimeZone>);

/// Splits a text into a date, a time and a zone, each optional. Returns `None` for any other format.
fn fields(text: &str, order: DateOrder) -> Option<Result<Fields>> {
    let (date, rest) = match split_date(text, order) {
        Some(([year, month, day], rest)) => match from_parts(year, month, day) {
            Ok(date) => (Some(date), rest.strip_prefix('t').unwrap_or(rest).trim_start()),
            Err(error) => return Some(Err(error)),
        },
        None => (None, text),
    };
    let (clock, rest) = rest.split_at(rest.find(|c: char| !matches!(c, '0'..='9' | ':' | '.')).unwrap_or(rest.len()));
    let mut zone = rest.trim_start();
    let mut clock = match parse_clock(clock) {
        Some(micros) if micros <= DAY => Some(micros),
        _ if clock.is_empty() => None,
        _ => return clock.contains(':').then(|| Err(overflow("time"))),
    };
    if let (Some(micros), Some((half @ ("am" | "pm"), rest))) = (clock, zone.split_at_checked(2))
        && !rest.starts_with(char::is_alphabetic)
    {
        clock = Some(micros % (12 * HOUR) + if half == "pm" { 12 * HOUR } else { 0 });
        zone = rest.trim_start();
    }
    let zone = match parse_offset(zone) {
        Some(offset) => Some(TimeZone::fixed(offset)),
        None if zone.is_empty() => None,
        None => Some(written_zone(zone).ok()?),
    };
    Some(Ok((date, clock, zone)))
}

/// Reads `2024-01-31`, `20240131`, `1/31/2024`, `Jan 31, 2024` or `31 January 2024` from the start of a text.
fn split_date(text: &str, order: DateOrder) -> Option<([i64; 3], &str)> {
    fn word(text: &str) -> (&str, &str) {
        let text = text.trim_start_matches(['-', '/', '.', ',', ' ']);
        let digits = text.starts_with(|c: char| c.is_ascii_digit());
        let ends = |c: char| if digits { !c.is_ascii_digit() } else { !c.is_alphabetic() };
        text.split_at(text.find(ends).unwrap_or(text.len()))
    }
    let named = |word: &str| MONTHS.iter().position(|name| word.len() >= 3 && name.to_lowercase().starts_with(word));
    let (first, rest) = word(text);
    if let (8, Ok(digits)) = (first.len(), first.parse::<i64>()) {
        return Some(([digits / 10_000, digits / 100 % 100, digits % 100], rest));
    }
    let (second, rest) = word(rest);
    let (third, rest) = word(rest);
    let (year, month, day) = match first.len() {
        4.. if named(first).is_none() => (first, second, third),
        _ if third.len() < 4 => return None,
        _ if named(second).is_some() => (third, second, first),
        _ if named(first).is_some() || order == DateOrder::MonthFirst => (third, first, second),
        _ if order == DateOrder::DayFirst => (third, second, first),
        _ => (first, second, third),
    };
    let month = month.parse().ok().or_else(|| Some(named(month)? as i64 + 1))?;
    Some(([year.parse().ok()?, month, day.parse().ok()?], rest))
}

/// Reads `+1`, `-0330` or `+01:00:00`, east of Greenwich.
fn parse_offset(text: &str) -> Option<Offset> {
    let digits = text.strip_prefix(['+', '-'])?;
    let micros = match digits.parse::<u16>().map(i64::from) {
        Ok(hours) if digits.len() <= 2 => hours * HOUR,
        Ok(both) => both / 100 * HOUR + both % 100 * MINUTE,
        Err(_) => parse_clock(digits)?,
    };
    let seconds = (micros < 16 * HOUR).then_some((micros / SECOND) as i32)?;
    Offset::from_seconds(if text.starts_with('-') { -seconds } else { seconds }).ok()
}
