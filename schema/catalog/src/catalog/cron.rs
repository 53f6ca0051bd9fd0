//! The five fields of a cron line, as crontab(5) has them, and the local times that they name.
//!
//! A local time is the number of seconds from 1970 to what a clock in some zone shows.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;

const DAY_MINUTES: i64 = 1_440;
/// A 29 February falls on each day of the week within 40 years.
const SEARCHED_DAYS: i64 = 40 * 366;
const ALL_HOURS: u64 = (1 << 24) - 1;
/// The days of the months in a leap year.
const MONTH_DAYS: [u32; 12] = [31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];

const NICKNAMES: [(&str, &str); 7] = [
    ("@hourly", "0 * * * *"),
    ("@daily", "0 0 * * *"),
    ("@midnight", "0 0 * * *"),
    ("@weekly", "0 0 * * 0"),
    ("@monthly", "0 0 1 * *"),
    ("@yearly", "0 0 1 1 *"),
    ("@annually", "0 0 1 1 *"),
];

const MINUTE: Field = Field { name: "minute", first: 0, last: 59, words: &[] };
const HOUR: Field = Field { name: "hour", first: 0, last: 23, words: &[] };
const DAY: Field = Field { name: "day of the month", first: 1, last: 31, words: &[] };
const MONTH: Field = Field {
    name: "month",
    first: 1,
    last: 12,
    words: &["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"],
};
/// Sunday is both 0 and 7.
const WEEKDAY: Field =
    Field { name: "day of the week", first: 0, last: 7, words: &["sun", "mon", "tue", "wed", "thu", "fri", "sat"] };

/// A line that names at least one time. Each field has a bit for each of its values.
pub(crate) struct Cron {
    minutes: u64,
    hours: u64,
    days: u64,
    months: u64,
    weekdays: u64,
    /// Neither field of days has a `*`, so a day needs to match only one of them.
    takes_either_day: bool,
}

struct Field {
    name: &'static str,
    first: u32,
    last: u32,
    /// The names of its values, from `first` on.
    words: &'static [&'static str],
}

impl Cron {
    /// # Errors
    /// What is wrong with the line, in sentences.
    pub(crate) fn parse(line: &str) -> Result<Cron, String> {
        let nickname = NICKNAMES.iter().find(|(name, _)| name.eq_ignore_ascii_case(line));
        let fields = Vec::from_iter(nickname.map_or(line, |(_, fields)| *fields).split_whitespace());
        let [minute, hour, day, month, weekday] = fields[..] else {
            return Err("It needs five fields: minute, hour, day of the month, month and day of the week, as in \
                        \"30 4 * * mon-fri\". Or write @hourly, @daily, @weekly, @monthly or @yearly."
                .to_owned());
        };
        let cron = Cron {
            minutes: MINUTE.values(minute)?,
            hours: HOUR.values(hour)?,
            days: DAY.values(day)?,
            months: MONTH.values(month)?,
            weekdays: WEEKDAY.values(weekday).map(|days| days | (days >> 7))?,
            takes_either_day: !day.contains('*') && !weekday.contains('*'),
        };
        let first_day = cron.days.trailing_zeros();
        let has_date = (1..).zip(MONTH_DAYS).any(|(month, days)| has(cron.months, month) && first_day <= days);
        if !has_date && !cron.takes_either_day {
            return Err(format!("It would never run, because none of its months has a day {first_day}."));
        }
        Ok(cron)
    }

    /// Whether it runs in all hours of a day, and so names intervals rather than times of day.
    pub(super) fn has_all_hours(&self) -> bool {
        self.hours == ALL_HOURS
    }

    /// The first local time after `local` that it names; `None` beyond the year 9999.
    pub(super) fn next_after(&self, local: i64) -> Option<i64> {
        let start = local.div_euclid(60) + 1;
        let first_day = start.div_euclid(DAY_MINUTES);
        for day in first_day..first_day + SEARCHED_DAYS {
            let midnight = day * DAY_MINUTES;
            if !self.has_day(date_time(midnight * 60)?) {
                continue;
            }
            let mut minutes = (start - midnight).max(0)..DAY_MINUTES;
            if let Some(minute) = minutes.find(|minute| has(self.hours, minute / 60) && has(self.minutes, minute % 60))
            {
                return Some((midnight + minute) * 60);
            }
        }
        None
    }

    fn has_day(&self, time: DateTime) -> bool {
        let by_date = has(self.days, time.day().into());
        let by_weekday = has(self.weekdays, time.weekday().to_sunday_zero_offset().into());
        let is_day = if self.takes_either_day { by_date || by_weekday } else { by_date && by_weekday };
        is_day && has(self.months, time.month().into())
    }
}

impl Field {
    /// The values of a list such as `1,10-20/5`.
    fn values(&self, list: &str) -> Result<u64, String> {
        let mut values = 0;
        for item in list.split(',') {
            let (range, step) = item.split_once('/').map_or((item, None), |(range, step)| (range, Some(step)));
            let (first, last) = match range.split_once('-') {
                Some((first, last)) => self.range(first, last)?,
                None if range == "*" => (self.first, self.last),
                None => match (self.value(range)?, step) {
                    (only, None) => (only, only),
                    (_, Some(step)) => {
                        return Err(format!("A step follows * or a range: write \"{range}-{}/{step}\".", self.last));
                    }
                },
            };
            let step = step.map_or(Ok(1), |step| self.step(step))?;
            values = (first..=last).step_by(step).fold(values, |values, value| values | (1 << value));
        }
        Ok(values)
    }

    fn range(&self, first: &str, last: &str) -> Result<(u32, u32), String> {
        match (self.value(first)?, self.value(last)?) {
            (start, end) if start <= end => Ok((start, end)),
            (start, 0) if self.name == WEEKDAY.name => Ok((start, self.last)),
            _ => Err(format!(
                "The range \"{first}-{last}\" goes backwards: write \"{first}-{},{}-{last}\".",
                self.last, self.first
            )),
        }
    }

    fn value(&self, text: &str) -> Result<u32, String> {
        let Field { name, first, last, words } = *self;
        let named = (first..).zip(words).find(|(_, word)| word.eq_ignore_ascii_case(text)).map(|(value, _)| value);
        named.or_else(|| text.parse().ok()).filter(|value| (first..=last).contains(value)).ok_or_else(|| {
            let or_name = words.get(1).map(|word| format!(" or a name like \"{word}\"")).unwrap_or_default();
            format!("The {name} is a number from {first} to {last}{or_name}, not {text:?}.")
        })
    }

    fn step(&self, text: &str) -> Result<usize, String> {
        let count = (self.first..=self.last).count();
        text.parse().ok().filter(|step| (1..=count).contains(step)).ok_or_else(|| {
            let name = self.name;
            format!("A step of the {name} is from 1 to {count}, not {text:?}. For other intervals use \"every\".")
        })
    }
}

/// What the clock shows at a local time.
pub(super) fn date_time(local: i64) -> Option<DateTime> {
    Some(Offset::UTC.to_datetime(Timestamp::from_second(local).ok()?))
}

fn has(values: u64, value: i64) -> bool {
    values & (1 << value) != 0
}
