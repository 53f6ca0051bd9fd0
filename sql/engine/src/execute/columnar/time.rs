//! Operations on whole columns of timestamps. Most timestamps differ, but their days and hours repeat: a function that
//! reads only the day is given one instant of each day, and so runs once for each day and not for each row.
//!
//! Invariant: that instant has the same offset from UTC, and the same day on the wall clock, as those it stands for.

use crate::{
    ColumnValues, Session, TimeZone, Type, Unit,
    batch::Packed,
    function::{Body, Callee},
    plan::Op,
    value::{
        datetime::{DAY, HOUR, MINUTE, midnight, offset_at, to_instant, written_zone},
        interval::unit_name,
    },
};

/// The years 1970 to about 9990, in which no offset leads out of the calendar. Other times are computed one by one.
const ORDINARY: std::ops::Range<i64> = 0..2_930_000 * DAY;
/// The most changes of a zone's offset that are listed for a batch.
const CHANGES_MAX: usize = 512;
/// The units that depend only on the date.
const DATE_UNITS: [&str; 12] =
    ["day", "week", "month", "quarter", "year", "decade", "century", "millennium", "dow", "isodow", "doy", "isoyear"];
/// No pattern of `to_char` for a time of day can be written with these.
const DATE_TEMPLATE: &str = "YMDQWONymdqwon-/. ";

/// The offsets of a zone during some timestamps, each with the instant from which it holds.
struct Offsets(Vec<(i64, i64)>);

/// Applies an operation that only shifts times or changes their unit.
pub(super) fn apply(op: &Op, args: &[ColumnValues], session: &dyn Session) -> Option<Packed> {
    match (op, args) {
        (Op::Cast(Type::Date, Type::Timestamp), [dates]) => {
            Some(dates.as_packed()?.map(Unit::Timestamp, |days| midnight(days as i32)))
        }
        (Op::Cast(Type::TimestampTz, Type::Timestamp), [times]) => to_local(times, &session.time_zone()),
        (Op::Cast(Type::Timestamp, Type::TimestampTz), [times]) => from_local(times, &session.time_zone()),
        (Op::Call(callee), [word, times]) if is_built_in(callee) => match (callee.name.as_str(), callee.result) {
            ("timezone", Type::Timestamp) => to_local(times, &written_zone(text(word)?).ok()?),
            ("timezone", Type::TimestampTz) => from_local(times, &written_zone(text(word)?).ok()?),
            ("extract", _) if text(word)?.eq_ignore_ascii_case("epoch") => {
                Some(Packed { unit: Unit::Numeric(6), ..ordinary(times)?.0.clone() })
            }
            _ => None,
        },
        _ => None,
    }
}

/// Replaces the timestamps among the operands with fewer different ones, for which the operation has the same results.
pub(super) fn coarsen(op: &Op, args: &mut [ColumnValues], session: &dyn Session) {
    let coarse = |(at, grain, zone): (usize, i64, TimeZone)| {
        let (times, offsets) = Offsets::of(&args[at], &zone)?;
        let first = |time: i64| {
            let (since, offset) = offsets.at(time);
            since.max(time - (time + offset).rem_euclid(grain))
        };
        Some((at, times.map(Unit::Timestamp, first)))
    };
    if let Some((at, times)) = dependence(op, args, session).and_then(coarse) {
        args[at] = times.into();
    }
}

/// Returns the length of the wall clock's periods in which a unit of `date_trunc` or `extract` does not change.
pub(super) fn grain(unit: &str) -> Option<i64> {
    let unit = unit.to_lowercase();
    match unit_name(&unit).unwrap_or(&unit) {
        "minute" => Some(MINUTE),
        "hour" => Some(HOUR),
        unit => DATE_UNITS.contains(&unit).then_some(DAY),
    }
}

/// Returns the position of an operation's timestamp, and the grain and the zone in which it reads it.
fn dependence(op: &Op, args: &[ColumnValues], session: &dyn Session) -> Option<(usize, i64, TimeZone)> {
    let zone = |ty: Type| if ty == Type::TimestampTz { session.time_zone() } else { TimeZone::UTC };
    let callee = match op {
        Op::Cast(from, Type::Date) => return Some((0, DAY, zone(*from))),
        Op::Call(callee) if is_built_in(callee) => callee,
        _ => return None,
    };
    match (callee.name.as_str(), args) {
        ("date_trunc" | "extract" | "date_part", [unit, _]) => Some((1, grain(text(unit)?)?, zone(callee.types[1]))),
        ("date_trunc", [unit, _, zone]) => Some((1, grain(text(unit)?)?, written_zone(text(zone)?).ok()?)),
        ("to_char", [_, template]) if text(template)?.chars().all(|letter| DATE_TEMPLATE.contains(letter)) => {
            Some((0, DAY, zone(callee.types[0])))
        }
        _ => None,
    }
}

fn to_local(times: &ColumnValues, zone: &TimeZone) -> Option<Packed> {
    let (times, offsets) = Offsets::of(times, zone)?;
    Some(times.map(Unit::Timestamp, |time| time + offsets.at(time).1))
}

/// Only for a zone with one offset. In others, a time may be skipped or repeated.
fn from_local(times: &ColumnValues, zone: &TimeZone) -> Option<Packed> {
    let offset = zone.to_fixed_offset().ok().map(|_| offset_at(0, zone))?;
    Some(ordinary(times)?.0.map(Unit::Timestamp, |time| time - offset))
}

/// Returns timestamps that are all [`ORDINARY`], with a lower and an upper bound.
fn ordinary(times: &ColumnValues) -> Option<(&Packed, i64, i64)> {
    let times = times.as_packed().filter(|times| times.unit == Unit::Timestamp)?;
    let (first, last) = (*times.numbers.iter().min()?, *times.numbers.iter().max()?);
    (ORDINARY.contains(&first) && ORDINARY.contains(&last)).then_some((times, first, last))
}

fn is_built_in(callee: &Callee) -> bool {
    matches!(callee.body, Body::Strict(_))
}

fn text(values: &ColumnValues) -> Option<&str> {
    values.as_constant()?.as_text().ok()
}

impl Offsets {
    fn of<'t>(times: &'t ColumnValues, zone: &TimeZone) -> Option<(&'t Packed, Offsets)> {
        let (times, first, last) = ordinary(times)?;
        // From before the first day, so that all batches choose the same instant for a day.
        let start = (first - 2 * DAY).max(0);
        let changes = zone.following(to_instant(start)).map(|change| change.timestamp().as_microsecond());
        let starts = std::iter::once(start).chain(changes.take_while(|change| *change <= last).take(CHANGES_MAX));
        let offsets = Vec::from_iter(starts.map(|since| (since, offset_at(since, zone))));
        (offsets.len() <= CHANGES_MAX).then_some((times, Offsets(offsets)))
    }

    #[inline]
    fn at(&self, time: i64) -> (i64, i64) {
        self.0[self.0.partition_point(|(since, _)| *since <= time) - 1]
    }
}
