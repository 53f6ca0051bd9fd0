//! Intervals: months, days and time, kept apart because their lengths vary.

use std::{
    fmt::{self, Display},
    str::FromStr,
};

use super::datetime::{DAY, HOUR, MINUTE, SECOND, clock_text, overflow, parse_clock};
use crate::{Error, Result, SqlState, error::excerpt};

/// An `interval`. `Display` is PostgreSQL's default style; `FromStr` reads that and ISO 8601.
#[derive(Clone, Copy, Debug, Default)]
pub struct Interval {
    /// Whole months.
    pub months: i32,
    /// Whole days.
    pub days: i32,
    /// The rest, in microseconds.
    pub micros: i64,
}

impl Interval {
    /// Returns the microseconds by which intervals compare: a month has 30 days of 24 hours.
    pub fn span(self) -> i128 {
        (i128::from(self.months) * 30 + i128::from(self.days)) * i128::from(DAY) + i128::from(self.micros)
    }

    pub(crate) fn new(months: i128, days: i128, micros: i128) -> Result<Self> {
        match (months.try_into(), days.try_into(), micros.try_into()) {
            (Ok(months), Ok(days), Ok(micros)) => Ok(Self { months, days, micros }),
            _ => Err(overflow("interval")),
        }
    }

    /// Splits microseconds into days and a remainder.
    pub(crate) fn in_days(micros: i128) -> Result<Self> {
        Self::new(0, micros / i128::from(DAY), micros % i128::from(DAY))
    }

    pub(crate) fn plus(self, other: Self) -> Result<Self> {
        let sum = |left: i64, right: i64| i128::from(left) + i128::from(right);
        let (months, days) = (sum(self.months.into(), other.months.into()), sum(self.days.into(), other.days.into()));
        Self::new(months, days, sum(self.micros, other.micros))
    }

    pub(crate) fn negated(self) -> Result<Self> {
        Self::new(-i128::from(self.months), -i128::from(self.days), -i128::from(self.micros))
    }

    /// Multiplies or divides each part. Fractional months carry into days, and fractional days into time.
    pub(crate) fn scaled(self, scale: impl Fn(f64) -> f64) -> Result<Self> {
        let six_places = |float: f64| (float * 1e6).round_ties_even() / 1e6;
        let (months, days, micros) = (scale(self.months.into()), scale(self.days.into()), scale(self.micros as f64));
        if !(0.0..1e19).contains(&(months.abs() + days.abs() + micros.abs())) {
            return Err(overflow("interval"));
        }
        let spilled = six_places(months.fract() * 30.0);
        let seconds = six_places((days.fract() + spilled.fract()) * 86_400.0);
        let days = days.trunc() + spilled.trunc() + (seconds / 86_400.0).trunc();
        Self::new(months as i128, days as i128, (micros + seconds % 86_400.0 * 1e6).round_ties_even() as i128)
    }

    /// Returns an interval of one unit, given any spelling of the unit.
    fn unit(word: &str) -> Option<Self> {
        let (months, days, micros) = match unit_name(word)? {
            "microsecond" => (0, 0, 1),
            "millisecond" => (0, 0, 1000),
            "second" => (0, 0, SECOND),
            "minute" => (0, 0, MINUTE),
            "hour" => (0, 0, HOUR),
            "day" => (0, 1, 0),
            "week" => (0, 7, 0),
            "month" => (1, 0, 0),
            "year" => (12, 0, 0),
            "decade" => (120, 0, 0),
            "century" => (1200, 0, 0),
            _ => (12_000, 0, 0),
        };
        Some(Self { months, days, micros })
    }

    fn amount(number: &str, unit: &str) -> Option<Result<Self>> {
        let unit = Self::unit(unit)?;
        if let Ok(whole) = number.parse::<i64>() {
            let times = |part: i64| i128::from(part) * i128::from(whole);
            return Some(Self::new(times(unit.months.into()), times(unit.days.into()), times(unit.micros)));
        }
        let factor: f64 = number.parse().ok()?;
        // A fraction of a year is rounded to whole months.
        Some(unit.scaled(|part| if unit.months >= 12 { (part * factor).round() } else { part * factor }))
    }

    /// Reads the parts of `1 year 2 mons -3 days 04:05:06`, or of `p1y2m3dt4h5m6s` without its `p`.
    fn parts(mut text: &str, iso: bool) -> Option<Vec<Result<Self>>> {
        let (mut parts, mut in_time) = (Vec::new(), false);
        while !text.is_empty() {
            if let Some(rest) = text.strip_prefix('t').filter(|_| iso) {
                (text, in_time) = (rest, true);
            }
            let (number, rest) =
                text.split_at(text.find(|c: char| c.is_alphabetic() || c == ' ').unwrap_or(text.len()));
            let rest = rest.trim_start();
            let length = if iso { 1 } else { rest.find(|c: char| !c.is_alphabetic()).unwrap_or(rest.len()) };
            let (word, rest) = rest.split_at_checked(length)?;
            text = rest.trim_start_matches([' ', ',']);
            let unsigned = number.strip_prefix(['-', '+']).unwrap_or(number);
            let sign = if number.starts_with('-') { -1 } else { 1 };
            parts.push(match (word, unsigned.split_once('-')) {
                ("", _) if number.contains(':') => Self::new(0, 0, sign * i128::from(parse_clock(unsigned)?)),
                ("", Some((years, months))) => {
                    let months = i128::from(years.parse::<u32>().ok()?) * 12 + i128::from(months.parse::<u8>().ok()?);
                    Self::new(sign * months, 0, 0)
                }
                ("", None) => Self::amount(number, if text.contains(':') { "day" } else { "second" })?,
                ("m", _) if iso && !in_time => Self::amount(number, "month")?,
                _ => Self::amount(number, word)?,
            });
        }
        Some(parts).filter(|parts| !parts.is_empty())
    }
}

impl FromStr for Interval {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self> {
        /// No valid interval is longer, and parsing takes quadratic time at worst.
        const BYTES_MAX: usize = 256;
        let lower = text.to_lowercase();
        let body = lower.trim().trim_start_matches(['@', ' ']);
        let (body, ago) = body.strip_suffix(" ago").map_or((body, false), |body| (body, true));
        let parts = match body.strip_prefix('p') {
            _ if body.len() > BYTES_MAX => None,
            Some(body) => Self::parts(body, true),
            None => Self::parts(body, false),
        };
        let invalid = || {
            Error::new(
                SqlState::INVALID_DATETIME_FORMAT,
                format!("invalid input syntax for type interval: \"{}\"", excerpt(text)),
            )
        };
        let sum = parts.ok_or_else(invalid)?.into_iter().try_fold(Self::default(), |sum, part| sum.plus(part?))?;
        if ago { sum.negated() } else { Ok(sum) }
    }
}

impl Display for Interval {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (mut parts, mut after_negative) = (Vec::new(), false);
        for (amount, unit) in [(self.months / 12, "year"), (self.months % 12, "mon"), (self.days, "day")] {
            if amount != 0 {
                let (plus, s) =
                    (if after_negative && amount > 0 { "+" } else { "" }, if amount == 1 { "" } else { "s" });
                parts.push(format!("{plus}{amount} {unit}{s}"));
                after_negative = amount < 0;
            }
        }
        if self.micros != 0 || parts.is_empty() {
            let plus = if after_negative { "+" } else { "" };
            parts.push(format!(
                "{}{}",
                if self.micros < 0 { "-" } else { plus },
                clock_text(self.micros.unsigned_abs())
            ));
        }
        formatter.write_str(&parts.join(" "))
    }
}

/// Returns the singular name of a unit of time, by any of its lowercase spellings.
pub(crate) fn unit_name(word: &str) -> Option<&'static str> {
    Some(match word {
        "microsecond" | "microseconds" | "us" | "usec" | "usecs" => "microsecond",
        "millisecond" | "milliseconds" | "ms" | "msec" | "msecs" => "millisecond",
        "second" | "seconds" | "s" | "sec" | "secs" => "second",
        "minute" | "minutes" | "m" | "min" | "mins" => "minute",
        "hour" | "hours" | "h" | "hr" | "hrs" => "hour",
        "day" | "days" | "d" => "day",
        "week" | "weeks" | "w" => "week",
        "month" | "months" | "mon" | "mons" => "month",
        "year" | "years" | "y" | "yr" | "yrs" => "year",
        "decade" | "decades" => "decade",
        "century" | "centuries" => "century",
        "millennium" | "millennia" => "millennium",
        _ => return None,
    })
}
