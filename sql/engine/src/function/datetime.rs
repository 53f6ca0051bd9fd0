//! The arithmetic and the functions of dates, times and intervals.

use super::{Body::*, Call, Definition};
use crate::{
    Error, Interval, Numeric, Result, Rows, SqlState, TimeZone, Type, Value,
    value::{
        datetime::{
            DAY, HOUR, MINUTE, SECOND, add, checked, checked_date, date_of, from_civil, from_local, from_parts,
            is_infinite, midnight, offset_at, overflow, to_civil, to_local, written_zone,
        },
        interval::unit_name,
    },
};

pub(super) static FUNCTIONS: &[Definition] = &[
    ("+ -(date, int4) date; +(int4, date) date; -(date, date) int4; +(date, time) timestamp", Strict(dates)),
    ("+ -(date, interval) timestamp; +(interval, date) timestamp", Strict(shift)),
    ("+ -(T, interval) T; +(interval, T) T for timestamp timestamptz time interval", Strict(shift)),
    ("-(T, T) interval for timestamp timestamptz time", Strict(difference)),
    ("-(interval) interval", Strict(|call| call.interval(0)?.negated().map(Value::Interval))),
    ("* /(interval, float8) interval; *(float8, interval) interval", Strict(scale)),
    (
        "now transaction_timestamp current_timestamp() timestamptz",
        Strict(|call| Ok(Value::Timestamp(call.session().now()))),
    ),
    ("localtimestamp() timestamp", Strict(|call| Ok(Value::Timestamp(local_now(call))))),
    ("current_date() date", Strict(|call| Ok(Value::Date(date_of(local_now(call)))))),
    ("localtime() time", Strict(|call| Ok(Value::Time(local_now(call).rem_euclid(DAY))))),
    ("timezone(text, timestamptz) timestamp; timezone(text, timestamp) timestamptz", Strict(at_time_zone)),
    ("date_trunc(text, timestamptz, text?) timestamptz; date_trunc(text, timestamp) timestamp", Strict(truncate)),
    ("date_trunc(text, interval) interval", Strict(truncate_interval)),
    ("date_bin(interval, T, T) T for timestamptz timestamp", Strict(bin)),
    (
        "extract(text, T) numeric; date_part(text, T) float8 for timestamptz timestamp date time interval",
        Strict(extract),
    ),
    ("age(T, T?) interval for timestamptz timestamp", Strict(age)),
    ("justify_days justify_hours justify_interval(interval) interval", Strict(justify)),
    ("isfinite(T) bool for timestamptz timestamp date", Strict(|call| Ok((!is_infinite(micros(call, 0)?)).into()))),
    ("to_timestamp(float8) timestamptz", Strict(|call| checked(seconds(call, 0)?).map(Value::Timestamp))),
    ("make_date(int4, int4, int4) date; make_time(int4, int4, float8) time", Strict(make)),
    ("make_timestamp(int4, int4, int4, int4, int4, float8) timestamp", Strict(make)),
    ("make_timestamptz(int4, int4, int4, int4, int4, float8, text?) timestamptz", Strict(make)),
    ("make_interval(int4?, int4?, int4?, int4?, int4?, int4?, float8?) interval", Strict(make_interval)),
    ("generate_series(T, T, interval) T for timestamptz timestamp", Set(series)),
];

fn local_now(call: &Call) -> i64 {
    to_local(call.session().now(), &call.session().time_zone())
}

/// Returns a time or a timestamp, or the midnight of a date.
fn micros(call: &Call, at: usize) -> Result<i64> {
    if let Value::Date(days) = call.args[at] { Ok(midnight(days)) } else { call.count(at) }
}

fn finite(call: &Call, at: usize) -> Result<i64> {
    Some(micros(call, at)?).filter(|micros| !is_infinite(*micros)).ok_or_else(|| overflow("an infinite timestamp is"))
}

/// Returns a number of seconds in microseconds.
fn seconds(call: &Call, at: usize) -> Result<i128> {
    let micros = (call.float(at)? * 1e6).round_ties_even();
    if micros.abs() < 1e19 { Ok(micros as i128) } else { Err(overflow("a number of seconds is")) }
}

fn dates(call: &Call) -> Result<Value> {
    match *call.args {
        [Value::Date(_), Value::Date(_)] => Ok(Value::Int((finite(call, 0)? - finite(call, 1)?) / DAY)),
        [Value::Date(_), Value::Time(time)] => checked((finite(call, 0)? + time).into()).map(Value::Timestamp),
        [Value::Date(date), Value::Int(days)] | [Value::Int(days), Value::Date(date)] => match date {
            i32::MIN | i32::MAX => Ok(Value::Date(date)),
            _ => checked_date(i64::from(date) + if call.name() == "-" { -days } else { days }),
        },
        _ => Err(Error::mistyped("date")),
    }
}

fn shift(call: &Call) -> Result<Value> {
    let at = usize::from(call.callee.types[1] != Type::Interval);
    let interval = if call.name() == "-" { call.interval(1)?.negated()? } else { call.interval(1 - at)? };
    Ok(match call.args[at] {
        Value::Interval(first) => first.plus(interval)?.into(),
        Value::Time(time) => Value::Time((time + interval.micros % DAY).rem_euclid(DAY)),
        _ => Value::Timestamp(add(micros(call, at)?, interval, &call.zone(at))?),
    })
}

fn difference(call: &Call) -> Result<Value> {
    Interval::in_days(i128::from(finite(call, 0)?) - i128::from(finite(call, 1)?)).map(Value::Interval)
}

fn scale(call: &Call) -> Result<Value> {
    let at = usize::from(call.callee.types[1] == Type::Interval);
    let (interval, factor) = (call.interval(at)?, call.float(1 - at)?);
    match call.name() {
        "*" => interval.scaled(|part| part * factor),
        _ if factor == 0.0 => Err(Error::division_by_zero()),
        _ => interval.scaled(|part| part / factor),
    }
    .map(Value::Interval)
}

fn at_time_zone(call: &Call) -> Result<Value> {
    let (zone, micros) = (written_zone(call.text(0)?)?, call.count(1)?);
    Ok(Value::Timestamp(if call.callee.result == Type::Timestamp {
        to_local(micros, &zone)
    } else {
        from_local(micros, &zone)?
    }))
}

fn unit(call: &Call) -> Result<String> {
    let word = call.text(0)?.to_lowercase();
    Ok(unit_name(&word).map_or(word, str::to_owned))
}

fn unknown_unit(call: &Call) -> Error {
    let unit = crate::error::excerpt(call.text(0).unwrap_or_default());
    Error::invalid_argument(format!("unit \"{unit}\" not recognized for type {}", call.callee.types[1]))
}

/// Returns the length of a time-of-day unit.
fn clock_unit(unit: &str) -> Option<i64> {
    let units = [("microsecond", 1), ("millisecond", 1000), ("second", SECOND), ("minute", MINUTE), ("hour", HOUR)];
    units.iter().find(|known| known.0 == unit).map(|known| known.1)
}

fn truncate(call: &Call) -> Result<Value> {
    let (unit, micros) = (unit(call)?, call.count(1)?);
    let zone = if call.args.len() > 2 { written_zone(call.text(2)?)? } else { call.zone(1) };
    if is_infinite(micros) {
        return Ok(Value::Timestamp(micros));
    }
    let local = to_local(micros, &zone);
    if let Some(length) = clock_unit(&unit) {
        return Ok(Value::Timestamp(micros - local.rem_euclid(length)));
    }
    let date = to_civil(local)?.date();
    let (year, month) = (i64::from(date.year()), i64::from(date.month()));
    let start = match unit.as_str() {
        "day" => from_civil(date),
        "week" => from_civil(date) - i64::from(date.weekday().to_monday_zero_offset()) * DAY,
        "month" => from_parts(year, month, 1)?,
        "quarter" => from_parts(year, (month - 1) / 3 * 3 + 1, 1)?,
        "year" => from_parts(year, 1, 1)?,
        "decade" => from_parts(year / 10 * 10, 1, 1)?,
        "century" => from_parts((year - 1) / 100 * 100 + 1, 1, 1)?,
        "millennium" => from_parts((year - 1) / 1000 * 1000 + 1, 1, 1)?,
        _ => return Err(unknown_unit(call)),
    };
    from_local(start, &zone).map(Value::Timestamp)
}

fn truncate_interval(call: &Call) -> Result<Value> {
    let (unit, Interval { months, days, micros }) = (unit(call)?, call.interval(1)?);
    Ok(Value::Interval(match (clock_unit(&unit), unit.as_str()) {
        (Some(length), _) => Interval { months, days, micros: micros / length * length },
        (_, "day") => Interval { months, days, micros: 0 },
        _ => {
            let units = [
                ("month", 1),
                ("quarter", 3),
                ("year", 12),
                ("decade", 120),
                ("century", 1200),
                ("millennium", 12_000),
            ];
            let length = units.iter().find(|known| known.0 == unit).ok_or_else(|| unknown_unit(call))?.1;
            Interval { months: months / length * length, days: 0, micros: 0 }
        }
    }))
}

fn bin(call: &Call) -> Result<Value> {
    let (stride, micros, origin) = (call.interval(0)?, i128::from(finite(call, 1)?), i128::from(finite(call, 2)?));
    match stride.span() {
        _ if stride.months != 0 => Err(Error::unsupported("a stride of months or years")),
        ..=0 => Err(Error::new(SqlState::DATETIME_FIELD_OVERFLOW, "stride must be greater than zero")),
        span => checked(micros - (micros - origin).rem_euclid(span)).map(Value::Timestamp),
    }
}

fn extract(call: &Call) -> Result<Value> {
    let (unit, ty) = (unit(call)?, call.callee.types[1]);
    let field = match call.args[1] {
        Value::Interval(interval) => interval_field(&unit, interval),
        Value::Time(micros) if unit == "epoch" => Some(Numeric::scaled(micros.into(), 6)),
        Value::Time(micros) => clock_field(&unit, micros),
        _ if is_infinite(micros(call, 1)?) => return Err(Error::unsupported("a field of an infinite date")),
        Value::Date(_) if call.name() == "extract" && clock_unit(&unit).is_some() => {
            return Err(Error::unsupported(format_args!("the {unit} of a date")));
        }
        Value::Date(days) if unit == "epoch" => Some((midnight(days) / SECOND).into()),
        _ => timestamp_field(&unit, micros(call, 1)?, (ty == Type::TimestampTz).then(|| call.zone(1)))?,
    };
    let field = field.ok_or_else(|| unknown_unit(call))?;
    Ok(if call.callee.result == Type::Numeric { field.into() } else { field.to_f64().into() })
}

fn clock_field(unit: &str, micros: i64) -> Option<Numeric> {
    Some(match unit {
        "hour" => (micros / HOUR).into(),
        "minute" => (micros / MINUTE % 60).into(),
        _ => Numeric::scaled((micros % MINUTE).into(), clock_unit(unit)?.ilog10()),
    })
}

fn interval_field(unit: &str, Interval { months, days, micros }: Interval) -> Option<Numeric> {
    let (months, days) = (i64::from(months), i64::from(days));
    Some(Numeric::from(match unit {
        "epoch" => {
            let quarter_days = i128::from(months / 12 * 1461 + (months % 12 * 30 + days) * 4);
            return Some(Numeric::scaled(quarter_days * i128::from(DAY / 4) + i128::from(micros), 6));
        }
        "day" => days,
        "month" => months % 12,
        "quarter" => months % 12 / 3 + 1,
        "year" => months / 12,
        "decade" => months / 120,
        "century" => months / 1200,
        "millennium" => months / 12_000,
        _ => return clock_field(unit, micros),
    }))
}

fn timestamp_field(unit: &str, micros: i64, zone: Option<TimeZone>) -> Result<Option<Numeric>> {
    let offset = zone.map(|zone| offset_at(micros, &zone));
    let local = micros + offset.unwrap_or(0);
    let date = to_civil(local)?.date();
    let year = i64::from(date.year());
    Ok(Some(Numeric::from(match (unit, offset) {
        ("epoch", _) => return Ok(Some(Numeric::scaled(micros.into(), 6))),
        ("day", _) => date.day().into(),
        ("month", _) => date.month().into(),
        ("quarter", _) => i64::from(date.month() + 2) / 3,
        ("year", _) => year,
        ("decade", _) => year / 10,
        ("century", _) => (year + 99) / 100,
        ("millennium", _) => (year + 999) / 1000,
        ("dow", _) => date.weekday().to_sunday_zero_offset().into(),
        ("isodow", _) => date.weekday().to_monday_one_offset().into(),
        ("doy", _) => date.day_of_year().into(),
        ("week", _) => date.iso_week_date().week().into(),
        ("isoyear", _) => date.iso_week_date().year().into(),
        ("timezone", Some(offset)) => offset / SECOND,
        ("timezone_hour", Some(offset)) => offset / HOUR,
        ("timezone_minute", Some(offset)) => offset / MINUTE % 60,
        _ => return Ok(clock_field(unit, local.rem_euclid(DAY))),
    })))
}

/// Subtracts field by field, and borrows days from the month of the earlier timestamp.
fn age(call: &Call) -> Result<Value> {
    let local = |at| finite(call, at).map(|micros| to_local(micros, &call.zone(at)));
    let (end, start) =
        if call.args.len() > 1 { (local(0)?, local(1)?) } else { (midnight(date_of(local_now(call))), local(0)?) };
    let (later, earlier) = (to_civil(end.max(start))?, to_civil(end.min(start))?);
    let micros = end.max(start).rem_euclid(DAY) - end.min(start).rem_euclid(DAY);
    let days = i32::from(later.day() - earlier.day()) - i32::from(micros < 0);
    let months = i32::from(later.year() - earlier.year()) * 12 + i32::from(later.month() - earlier.month())
        - i32::from(days < 0);
    let age =
        Interval { months, days: days.rem_euclid(earlier.days_in_month().into()), micros: micros.rem_euclid(DAY) };
    let age = Interval { days: if days < 0 { age.days } else { days }, ..age };
    Ok(if end < start { age.negated()? } else { age }.into())
}

fn justify(call: &Call) -> Result<Value> {
    let (interval, day) = (call.interval(0)?, i128::from(DAY));
    let (months, days, micros) = (i128::from(interval.months), i128::from(interval.days), i128::from(interval.micros));
    match (call.name(), interval.span()) {
        ("justify_hours", _) => Interval::new(months, (days * day + micros) / day, (days * day + micros) % day),
        ("justify_days", _) => Interval::new((months * 30 + days) / 30, (months * 30 + days) % 30, micros),
        (_, span) => Interval::new(span / day / 30, span / day % 30, span % day),
    }
    .map(Value::Interval)
}

fn make(call: &Call) -> Result<Value> {
    let date = || from_parts(call.int(0)?, call.int(1)?, call.int(2)?);
    let clock = |at| match (call.int(at)?, call.int(at + 1)?, seconds(call, at + 2)?) {
        (hour @ 0..24, minute @ 0..60, micros @ 0..=60_000_000) => Ok(hour * HOUR + minute * MINUTE + micros as i64),
        _ => Err(overflow("time")),
    };
    Ok(match call.callee.result {
        Type::Date => Value::Date(date_of(date()?)),
        Type::Time => Value::Time(clock(0)?),
        Type::Timestamp => Value::Timestamp(checked((date()? + clock(3)?).into())?),
        _ => {
            let zone = if call.args.len() > 6 { iso_zone(call.text(6)?)? } else { call.session().time_zone() };
            Value::Timestamp(from_local(date()? + clock(3)?, &zone)?)
        }
    })
}

/// Returns the zone of `make_timestamptz`, where a bare offset is east of Greenwich, unlike in `AT TIME ZONE`.
fn iso_zone(name: &str) -> Result<TimeZone> {
    match name.split_at_checked(1) {
        Some(("+", offset)) => written_zone(&format!("-{offset}")),
        Some(("-", offset)) => written_zone(&format!("+{offset}")),
        _ => written_zone(name),
    }
}

fn make_interval(call: &Call) -> Result<Value> {
    let part = |at, unit: i64| call.int_or(at, 0).map(|count| i128::from(count) * i128::from(unit));
    let micros = part(4, HOUR)? + part(5, MINUTE)? + if call.args.len() > 6 { seconds(call, 6)? } else { 0 };
    Interval::new(part(0, 12)? + part(1, 1)?, part(2, 7)? + part(3, 1)?, micros).map(Value::Interval)
}

fn series(call: &Call) -> Result<Rows> {
    let (step, zone) = (call.interval(2)?, call.zone(0));
    super::array::series(call, step.span().signum() as i64, move |value| match value {
        Value::Timestamp(micros) => Ok(add(*micros, step, &zone).ok().map(Value::Timestamp)),
        _ => Err(Error::mistyped("timestamp")),
    })
}
