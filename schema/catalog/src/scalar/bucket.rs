//! Calendar buckets, in UTC or in a time zone. Weeks begin on Monday.

use super::time::{DATE_TIME_MIN, MICROS_PER_DAY, MICROS_PER_SECOND, calendar, days_since_1970};
use jiff::Timestamp;
use jiff::tz::{TimeZone, TimeZoneTransition};
use std::ops::Range;

const MICROS_PER_HOUR: i64 = MICROS_PER_DAY / 24;

/// A calendar unit that instants or dates are grouped by.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bucket {
    /// An hour.
    Hour,
    /// A day.
    Day,
    /// A week.
    Week,
    /// A month.
    Month,
    /// A quarter of a year.
    Quarter,
    /// A year.
    Year,
}

impl Bucket {
    /// The bucket with this name in the API.
    pub fn named(name: &str) -> Option<Bucket> {
        Some(match name {
            "HOUR" => Bucket::Hour,
            "DAY" => Bucket::Day,
            "WEEK" => Bucket::Week,
            "MONTH" => Bucket::Month,
            "QUARTER" => Bucket::Quarter,
            "YEAR" => Bucket::Year,
            _ => return None,
        })
    }

    /// The bucket that contains an instant, in microseconds since 1970.
    pub fn of_instant(self, micros: i64) -> Range<i64> {
        if self == Bucket::Hour {
            let start = micros.div_euclid(MICROS_PER_HOUR) * MICROS_PER_HOUR;
            return start..start + MICROS_PER_HOUR;
        }
        let days = self.of_day(micros.div_euclid(MICROS_PER_DAY));
        days.start * MICROS_PER_DAY..days.end * MICROS_PER_DAY
    }

    /// The bucket that contains a day, in days since 1970-01-01. Units shorter than a day yield the day itself.
    pub fn of_day(self, days: i64) -> Range<i64> {
        let months = match self {
            Bucket::Hour | Bucket::Day => return days..days + 1,
            Bucket::Week => {
                // 1970-01-01 was a Thursday.
                let start = days - (days + 3).rem_euclid(7);
                return start..start + 7;
            }
            Bucket::Month => 1,
            Bucket::Quarter => 3,
            Bucket::Year => 12,
        };
        let (year, month, _) = calendar(days);
        let first = year * 12 + (month - 1) / months * months;
        let start_of = |month: i64| i64::from(days_since_1970(month.div_euclid(12), month.rem_euclid(12) + 1, 1));
        start_of(first)..start_of(first + months)
    }
}

/// A time zone of the data that is built in.
#[derive(Clone, Debug)]
pub struct Zone(TimeZone);

impl Zone {
    /// The zone with this IANA name.
    pub fn named(name: &str) -> Option<Zone> {
        crate::catalog::time_zone(name).map(Zone)
    }

    /// The first instant of the bucket that contains an instant, and instants around this one that are in it too.
    ///
    /// The bucket may have more: where clocks go back just after midnight, a day resumes after the next has begun.
    pub fn bucket(&self, bucket: Bucket, micros: i64) -> (i64, Range<i64>) {
        let (offset, span) = self.offset_at(micros);
        let local = bucket.of_instant(micros + offset);
        let around = (local.start - offset).max(span.start)..(local.end - offset).min(span.end);
        let first = match bucket {
            // An hour that the clocks repeat is a bucket of its own.
            Bucket::Hour => around.start,
            _ => self.first_reaching(local.start),
        };
        (first.max(DATE_TIME_MIN), around)
    }

    /// The first instant at which the clocks show a local time, or have skipped it.
    fn first_reaching(&self, local: i64) -> i64 {
        // No offset is as great as this.
        let mut instant = local - 2 * MICROS_PER_DAY;
        loop {
            let (offset, span) = self.offset_at(instant);
            let first = (local - offset).max(span.start);
            if first < span.end {
                return first;
            }
            instant = span.end;
        }
    }

    /// The offset from UTC at an instant, and the instants between the transitions around it.
    fn offset_at(&self, micros: i64) -> (i64, Range<i64>) {
        // A DateTime reaches a day further than a Timestamp.
        let second = micros.div_euclid(MICROS_PER_SECOND).min(Timestamp::MAX.as_second() - 1);
        let [now, next] = [second, second + 1].map(|it| Timestamp::from_second(it).unwrap_or(Timestamp::MIN));
        let micros_of = |transition: TimeZoneTransition<'_>| transition.timestamp().as_microsecond();
        let start = self.0.preceding(next).next().map_or(i64::MIN, micros_of);
        let end = self.0.following(now).next().map_or(i64::MAX, micros_of);
        (i64::from(self.0.to_offset(now).seconds()) * MICROS_PER_SECOND, start..end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: [Bucket; 5] = [Bucket::Day, Bucket::Week, Bucket::Month, Bucket::Quarter, Bucket::Year];

    #[test]
    fn buckets_follow_each_other_without_gaps() {
        for bucket in ALL {
            // From before the year 0001 to after the year 9999.
            for day in (-719_200..2_933_000).step_by(97) {
                let range = bucket.of_day(day);
                assert!(range.contains(&day), "{bucket:?} {day}");
                assert_eq!(bucket.of_day(range.start), range);
                assert_eq!(bucket.of_day(range.end - 1), range);
                assert_eq!(bucket.of_day(range.end).start, range.end);
            }
        }
    }

    #[test]
    fn buckets_start_at_calendar_boundaries() {
        let day = |year, month, day| i64::from(days_since_1970(year, month, day));
        let leap = day(2024, 2, 29);
        let starts = ALL.map(|bucket| bucket.of_day(leap).start);
        assert_eq!(starts, [leap, day(2024, 2, 26), day(2024, 2, 1), day(2024, 1, 1), day(2024, 1, 1)]);
        assert_eq!(Bucket::Hour.of_instant(-1), -MICROS_PER_HOUR..0);
        assert_eq!(Bucket::Month.of_instant(-1).end, 0);
    }
}
