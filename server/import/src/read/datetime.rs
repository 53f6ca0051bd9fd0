//! Converts dates and times in common notations to RFC 3339.

use super::Reason;
use super::options::{DateOrder, InputError, ReadOptions};
use jiff::civil::{Date, DateTime, Time};
use jiff::tz::{AmbiguousOffset, Offset, TimeZone, TimeZoneDatabase};

/// What separates the parts of a date.
const SEPARATORS: [char; 5] = ['-', '/', '.', ' ', ','];

/// How to settle the order of day and month.
pub const ORDER_ADVICE: &str = ": pass --date-order dmy if the day comes first, or mdy if the month does.";

/// The first two numbers of a date that ends with its year.
#[derive(Clone, Copy)]
pub struct DayAndMonth {
    /// The first number.
    pub first: u8,
    /// The second.
    pub second: u8,
    /// They are separated by a dot.
    pub has_dots: bool,
    /// The year has four digits.
    pub has_century: bool,
}

/// A date: `2024-03-04`, `2012/01/01`, `04.03.2024`, `4 Mar 2024`, optionally with a time of midnight.
///
/// # Errors
/// When the date is invalid or ambiguous.
pub fn date(text: &str, options: &ReadOptions, order: DateOrder) -> Result<String, InputError> {
    let (date, rest) = split(text);
    let found = day(date, options, order)?;
    match clock(rest) {
        Some((time, _)) if time == Time::midnight() => Ok(found.to_string()),
        Some(_) => Err(InputError::invalid(format!("\"{text}\" has a time, and the field holds dates."))),
        None => Err(no_date(text)),
    }
}

/// An instant: a date, a time and an offset or time zone.
///
/// # Errors
/// When the time is invalid or has no known zone.
pub fn instant(text: &str, options: &ReadOptions, order: DateOrder) -> Result<String, InputError> {
    let (date, rest) = split(text);
    let day = day(date, options, order)?;
    let (time, offset) = clock(rest).ok_or_else(|| InputError::invalid(format!("\"{text}\" is not a time.")))?;
    let local = DateTime::from_parts(day, time);
    let zone = match (offset, &options.time_zone) {
        (Some(offset), _) => TimeZone::fixed(offset),
        (None, Some(name)) => zone(name)?,
        (None, None) => {
            let reason = Reason::advised(
                format_args!("\"{text}\" has no time zone"),
                ": pass --time-zone UTC, +02:00 or Europe/Berlin.",
            );
            return Err(InputError::ambiguous("time-zone", reason));
        }
    };
    let instant = zone.to_ambiguous_zoned_datetime(local);
    let clocks = match instant.offset() {
        // A date without a time means the start of the day.
        _ if rest.is_empty() => None,
        AmbiguousOffset::Unambiguous { .. } => None,
        AmbiguousOffset::Gap { .. } => Some("never"),
        AmbiguousOffset::Fold { .. } => Some("twice"),
    };
    if let (Some(clocks), Some(name)) = (clocks, &options.time_zone) {
        let reason = format!("Clocks in {name} showed \"{text}\" {clocks}: append the offset, as in +01:00.");
        return Err(InputError::invalid(reason));
    }
    instant
        .compatible()
        .map(|instant| instant.timestamp().to_string())
        .map_err(|_| InputError::invalid(format!("\"{text}\" is out of range.")))
}

/// The numbers of a date whose meaning depends on the order of day and month.
pub fn day_and_month(text: &str) -> Option<DayAndMonth> {
    let mut parts = text.split(SEPARATORS).filter(|part| !part.is_empty());
    let mut number = || parts.next().filter(|part| part.len() != 4)?.parse::<u8>().ok();
    let (first, second) = (number()?, number()?);
    let has_century = parts.next()?.bytes().take_while(u8::is_ascii_digit).count() == 4;
    let has_dots = text.trim_start_matches(|letter: char| letter.is_ascii_digit()).starts_with('.');
    Some(DayAndMonth { first, second, has_dots, has_century })
}

/// Whether a text begins with a valid date in this order.
pub fn begins_with_date(text: &str, options: &ReadOptions, order: DateOrder) -> bool {
    day(split(text).0, options, order).is_ok()
}

/// Whether a time has an offset or is in UTC, by a look at its end.
pub fn has_zone(text: &str) -> bool {
    text.ends_with('Z') || text.split_once(':').is_some_and(|(_, rest)| rest.contains(['+', '-', 'U', 'G']))
}

/// The zone of `--time-zone`.
pub fn zone(name: &str) -> Result<TimeZone, InputError> {
    let unknown =
        || InputError::ambiguous("time-zone", format!("Unknown time zone {name}: use UTC, +02:00 or Europe/Berlin."));
    match offset(name) {
        Some(offset) => Ok(TimeZone::fixed(offset)),
        None => TimeZoneDatabase::bundled().get(name).map_err(|_| unknown()),
    }
}

/// The date and what follows it. Its parts may be separated by spaces when the month has a name.
fn split(text: &str) -> (&str, &str) {
    let text = text.trim();
    match text.char_indices().find(|(at, letter)| {
        let follows_time =
            text[*at..].trim_start().split(':').next().is_some_and(|hour| {
                !hour.is_empty() && hour.len() <= 2 && hour.bytes().all(|byte| byte.is_ascii_digit())
            });
        matches!(letter, 'T' | 't') && text[at + 1..].starts_with(|next: char| next.is_ascii_digit())
            || *letter == ' ' && follows_time && text[*at..].contains(':')
    }) {
        Some((at, _)) => (&text[..at], text[at + 1..].trim()),
        None => (text, ""),
    }
}

fn day(text: &str, options: &ReadOptions, order: DateOrder) -> Result<Date, InputError> {
    let parts: Vec<&str> = text.split(SEPARATORS).filter(|part| !part.is_empty()).collect();
    let whole = text.len() == 8 && text.bytes().all(|byte| byte.is_ascii_digit());
    let parts = if whole { vec![&text[..4], &text[4..6], &text[6..]] } else { parts };
    let [first, second, third] = parts.as_slice() else { return Err(no_date(text)) };
    let number = |part: &str| part.parse::<i16>().ok().filter(|_| part.bytes().all(|byte| byte.is_ascii_digit()));
    let made = |year: i16, month: i16, day: i16| {
        let month = i8::try_from(month).ok()?;
        Date::new(year, month, i8::try_from(day).ok()?).ok()
    };
    if let Some(reason) =
        options.date_order.filter(|_| first.len() != 4 || number(first).is_none()).and_then(|_| two_centuries(third))
    {
        return Err(InputError::invalid(reason));
    }
    // A named month makes the day unambiguous.
    let named = if let Some(month) = month(second) {
        number(first).zip(year(third, options)).and_then(|(day, year)| made(year, month, day))
    } else if let Some(month) = month(first) {
        number(second).zip(year(third, options)).and_then(|(day, year)| made(year, month, day))
    } else {
        None
    };
    if let Some(date) = named {
        return Ok(date);
    }
    let (Some(a), Some(b)) = (number(first), number(second)) else { return Err(no_date(text)) };
    if first.len() == 4 {
        return number(third).and_then(|day| made(a, b, day)).ok_or_else(|| no_date(text));
    }
    if options.date_order.is_none() && third.len() == 2 && number(third).is_some() && a.max(b) <= 31 {
        return Err(ambiguous(text));
    }
    let (day, month) = if order == DateOrder::Dmy { (a, b) } else { (b, a) };
    year(third, options).and_then(|year| made(year, month, day)).ok_or_else(|| no_date(text))
}

/// Parses a year. Two digits are accepted only with `--date-order`, which shows that the user has checked the dates.
fn year(text: &str, options: &ReadOptions) -> Option<i16> {
    let year: i16 = text.parse().ok()?;
    match text.len() {
        4 => Some(year),
        2 if options.date_order.is_some() => Some(if year < CENTURY_ENDS { 2000 + year } else { 1900 + year }),
        _ => None,
    }
}

/// From here on, spreadsheets read two-digit years as 19xx and databases as 20xx.
const CENTURY_OPEN: i16 = 30;
/// From here on, both read them as 19xx.
const CENTURY_ENDS: i16 = 70;

/// The message for a two-digit year whose century is ambiguous.
fn two_centuries(text: &str) -> Option<String> {
    let year = text.parse().ok().filter(|year| text.len() == 2 && (CENTURY_OPEN..CENTURY_ENDS).contains(year))?;
    Some(format!("The year {text} can be {} or {}: write it with four digits.", 1900 + year, 2000 + year))
}

fn month(name: &str) -> Option<i16> {
    const MONTHS: [&str; 12] = [
        "january",
        "february",
        "march",
        "april",
        "may",
        "june",
        "july",
        "august",
        "september",
        "october",
        "november",
        "december",
    ];
    let name = name.to_ascii_lowercase();
    let at = MONTHS.iter().position(|month| name.len() >= 3 && month.starts_with(&name))?;
    i16::try_from(at + 1).ok()
}

/// A time of day (midnight if absent), and its offset if it has one.
fn clock(text: &str) -> Option<(Time, Option<Offset>)> {
    if text.is_empty() {
        return Some((Time::midnight(), None));
    }
    let end =
        text.find(|letter: char| !letter.is_ascii_digit() && !matches!(letter, ':' | '.' | ',')).unwrap_or(text.len());
    let (time, mut rest) = (&text[..end], text[end..].trim());
    let (time, fraction) = time.split_once(['.', ',']).unwrap_or((time, ""));
    let mut parts = time.split(':').map(|part| part.parse::<i8>().ok().filter(|_| (1..=2).contains(&part.len())));
    let (mut hour, minute) = (parts.next()??, parts.next()??);
    let second = parts.next().unwrap_or(Some(0))?;
    if parts.next().is_some() || !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    // Times are kept to the microsecond, as PostgreSQL keeps them.
    let micros: i32 = format!("{fraction:0<6}")[..6].parse().ok()?;
    let half = rest.get(..2).map(str::to_ascii_lowercase);
    if let Some("am" | "pm") = half.as_deref() {
        if !(1..=12).contains(&hour) {
            return None;
        }
        hour = hour % 12 + if half.as_deref() == Some("pm") { 12 } else { 0 };
        rest = rest[2..].trim();
    }
    let time = Time::new(hour, minute, second, micros * 1_000).ok()?;
    if rest.is_empty() { Some((time, None)) } else { offset(rest).map(|offset| (time, Some(offset))) }
}

/// `Z`, `UTC`, `+02`, `+0200`, `+02:00`.
fn offset(text: &str) -> Option<Offset> {
    if matches!(text.to_ascii_uppercase().as_str(), "Z" | "UTC" | "GMT") {
        return Some(Offset::UTC);
    }
    let sign = match text.as_bytes().first()? {
        b'+' => 1,
        b'-' => -1,
        _ => return None,
    };
    let digits: String = text[1..].chars().filter(|letter| *letter != ':').collect();
    if !digits.bytes().all(|byte| byte.is_ascii_digit()) || !matches!(digits.len(), 2 | 4) {
        return None;
    }
    let hours: i32 = digits[..2].parse().ok()?;
    let minutes: i32 = digits.get(2..).filter(|rest| !rest.is_empty()).map_or(Some(0), |rest| rest.parse().ok())?;
    Offset::from_seconds(sign * (hours * 3_600 + minutes * 60)).ok()
}

fn no_date(text: &str) -> InputError {
    // A spreadsheet's serial date: days since 1900.
    if text.len() >= 5 && text.parse().is_ok_and(|days: f64| (10_000.0..100_000.0).contains(&days)) {
        let reason = format!(
            "\"{text}\" is a serial day number: give its column a date format in the spreadsheet, and save it again."
        );
        return InputError::invalid(reason);
    }
    InputError::invalid(format!("\"{text}\" is not a date. Write it as 2024-03-31."))
}

/// The question for a date with two readings.
pub fn ambiguous(text: &str) -> InputError {
    InputError::ambiguous("date-order", Reason::advised(format_args!("\"{text}\" is an ambiguous date"), ORDER_ADVICE))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn date(text: &str, options: &ReadOptions) -> Result<String, InputError> {
        super::date(text, options, options.date_order.unwrap_or(DateOrder::Dmy))
    }

    fn instant(text: &str, options: &ReadOptions) -> Result<String, InputError> {
        super::instant(text, options, options.date_order.unwrap_or(DateOrder::Dmy))
    }

    fn options(order: Option<DateOrder>, zone: Option<&str>) -> ReadOptions {
        ReadOptions { date_order: order, time_zone: zone.map(str::to_owned), ..ReadOptions::default() }
    }

    #[test]
    fn dates_of_many_programs_are_read() {
        let none = options(None, None);
        for text in [
            "2024-03-31",
            "2024/3/31",
            "31.03.2024",
            "31/3/2024",
            "20240331",
            "31 Mar 2024",
            "March 31, 2024",
            "31-Mar-2024",
            "2024-03-31 00:00:00",
            " 2024-03-31T00:00:00.000Z ",
        ] {
            assert_eq!(date(text, &none).as_deref(), Ok("2024-03-31"), "{text}");
        }
        assert_eq!(date("3/31/2024", &options(Some(DateOrder::Mdy), None)).as_deref(), Ok("2024-03-31"));
        assert_eq!(date("3/4/24", &none).unwrap_err().option, Some("date-order"));
        assert_eq!(date("3/4/2024", &options(Some(DateOrder::Mdy), None)).as_deref(), Ok("2024-03-04"));
        assert_eq!(date("3/4/24", &options(Some(DateOrder::Dmy), None)).as_deref(), Ok("2024-04-03"));
        let explicit = options(Some(DateOrder::Dmy), None);
        assert_eq!(
            [date("1/2/29", &explicit), date("1/2/70", &explicit)],
            [Ok("2029-02-01".into()), Ok("1970-02-01".into())]
        );
        assert_eq!(date("2024-03-31", &explicit).as_deref(), Ok("2024-03-31"));
        assert!(date("1/2/68", &explicit).unwrap_err().reason.contains("1968 or 2068"));
        assert!(date("29284", &none).unwrap_err().reason.contains("serial day number"));
        for text in ["2024-13-01", "2024-02-30", "x", "", "12", "2024-03-31 07:00"] {
            assert_eq!(date(text, &none).unwrap_err().option, None, "{text}");
        }
    }

    #[test]
    fn a_time_without_a_zone_is_ambiguous() {
        let none = options(None, None);
        for text in [
            "2024-05-06T07:08:09Z",
            "2024-05-06 07:08:09+00",
            "2024-05-06 09:08:09 +0200",
            "2024-05-06 07:08:09 UTC",
            "2024-05-06T07:08:09.0000000Z",
            "6 May 2024 7:08:09 AM Z",
        ] {
            assert_eq!(instant(text, &none).as_deref(), Ok("2024-05-06T07:08:09Z"), "{text}");
        }
        assert_eq!(instant("2024-05-06 07:08:09", &none).unwrap_err().option, Some("time-zone"));
        let berlin = options(None, Some("Europe/Berlin"));
        assert_eq!(instant("2024-05-06 09:08:09.5", &berlin).as_deref(), Ok("2024-05-06T07:08:09.5Z"));
        assert_eq!(instant("2024-01-01", &berlin).as_deref(), Ok("2023-12-31T23:00:00Z"));
        for text in ["2024-10-27 02:30", "2024-03-31 02:30"] {
            assert!(instant(text, &berlin).unwrap_err().reason.contains("offset"), "{text}");
            assert!(instant(&format!("{text}+01"), &berlin).is_ok(), "{text}");
        }
        assert_eq!(instant("2024-01-01", &options(None, Some("+02:00"))).as_deref(), Ok("2023-12-31T22:00:00Z"));
    }

    proptest! {
        #[test]
        fn any_text_is_read_or_refused(text in "[0-9:./ +TZamp-]{0,24}|\\PC{0,12}") {
            let _ = (date(&text, &options(None, None)), instant(&text, &options(Some(DateOrder::Mdy), Some("UTC"))));
        }

        #[test]
        fn a_date_is_read_back(days in 0_i32..40_000) {
            let day = Date::constant(1970, 1, 1).checked_add(jiff::Span::new().days(days)).unwrap();
            prop_assert_eq!(date(&day.to_string(), &options(None, None)), Ok(day.to_string()));
            let german = day.strftime("%d.%m.%Y").to_string();
            prop_assert_eq!(date(&german, &options(None, None)), Ok(day.to_string()));
        }
    }
}
