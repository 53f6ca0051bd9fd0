//! Format templates: `to_char`, `to_date` and `to_timestamp`. PostgreSQL patterns that are not implemented are
//! rejected.

use super::{Body::*, Call, Definition};
use crate::{
    Error, Result, SqlState, Type, Value,
    value::datetime::{
        DAY, HOUR, MINUTE, MONTHS, SECOND, date_of, from_local, from_parts, is_infinite, offset_at, offset_text,
        overflow, to_civil, to_instant, to_local,
    },
};

pub(super) static FUNCTIONS: &[Definition] = &[
    ("to_char(T, text) text for timestamptz timestamp interval", Strict(write_time)),
    ("to_char(T, text) text for int4 int8 numeric float8", Strict(write_number)),
    ("to_date(text, text) date; to_timestamp(text, text) timestamptz", Strict(read_time)),
    ("pg_size_pretty(T) text for int8 numeric", Strict(size)),
];

/// If one pattern is a prefix of another, the longer comes first.
const PATTERNS: &str = "HH24 HH12 HH MI SSSSS SSSS SS MS US FF1 FF2 FF3 FF4 FF5 FF6 AM PM A.M. P.M. Y,YYY \
    YYYY YYY YY Y IYYY IYY IY IW IDDD ID I MONTH MON MM DAY DY DDD DD D WW W CC Q J RM TZH TZM TZ OF BC AD B.C. A.D. \
    FX TM";
const WEEKDAYS: [&str; 7] = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];
const TEMPLATE_BYTES_MAX: usize = 1000;

enum Piece<'a> {
    Literal(&'a str),
    Pattern {
        name: &'static str,
        /// The pattern as written, which determines the case of the output.
        written: &'a str,
        /// Whether `FM` precedes it, which drops padding.
        bare: bool,
        /// A `TH` that follows it.
        ordinal: Option<&'a str>,
    },
}

fn template<'a>(call: &Call<'a>) -> Result<&'a str> {
    let template = Some(call.text(1)?).filter(|template| template.len() <= TEMPLATE_BYTES_MAX);
    template.ok_or_else(|| {
        Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, format!("a template is longer than {TEMPLATE_BYTES_MAX} bytes"))
    })
}

fn pieces(mut rest: &str) -> Vec<Piece<'_>> {
    let mut pieces = Vec::new();
    while !rest.is_empty() {
        let bare = take(&mut rest, "FM").is_some();
        if let Some((name, written)) = PATTERNS.split(' ').find_map(|name| Some((name, take_pattern(&mut rest, name)?)))
        {
            pieces.push(Piece::Pattern { name, written, bare, ordinal: take(&mut rest, "TH") });
        } else if take(&mut rest, "\"").is_some() {
            while !rest.is_empty() && take(&mut rest, "\"").is_none() {
                rest = rest.strip_prefix('\\').filter(|escaped| !escaped.is_empty()).unwrap_or(rest);
                pieces.push(character(&mut rest));
            }
        } else {
            // Outside quotes, a backslash escapes only a quote.
            rest = rest.strip_prefix('\\').filter(|escaped| escaped.starts_with('"')).unwrap_or(rest);
            pieces.push(character(&mut rest));
        }
    }
    pieces
}

/// Removes the first character of a text, and returns it as a literal.
fn character<'a>(text: &mut &'a str) -> Piece<'a> {
    let (first, rest) = text.split_at(text.ceil_char_boundary(1));
    *text = rest;
    Piece::Literal(first)
}

/// Removes a word, in any case, from the start of a text, and returns it as it was written.
fn take<'a>(text: &mut &'a str, word: &str) -> Option<&'a str> {
    let (head, rest) = text.split_at_checked(word.len()).filter(|(head, _)| head.eq_ignore_ascii_case(word))?;
    *text = rest;
    Some(head)
}

/// As [`take`], for a pattern. It is in upper case or in lower case; only that of a name may be capitalized.
fn take_pattern<'a>(text: &mut &'a str, pattern: &str) -> Option<&'a str> {
    let mut rest = *text;
    let written = take(&mut rest, pattern)?;
    let is_lower = |part: &str| !part.bytes().any(|byte| byte.is_ascii_uppercase());
    let is_name = matches!(pattern, "MONTH" | "MON" | "DAY" | "DY");
    if written != pattern && !is_lower(&written[usize::from(is_name)..]) {
        return None;
    }
    *text = rest;
    Some(written)
}

fn unsupported(pattern: &str) -> Error {
    Error::unsupported(format_args!("the template pattern {pattern} in this place"))
}

fn in_case_of(written: &str, word: &str) -> String {
    match written.as_bytes() {
        [b'a'..=b'z', ..] => word.to_lowercase(),
        [_, b'a'..=b'z', ..] => word.to_owned(),
        _ => word.to_uppercase(),
    }
}

fn write_time(call: &Call) -> Result<Value> {
    if matches!(call.args[0], Value::Timestamp(micros) if is_infinite(micros)) || call.text(1)?.is_empty() {
        return Ok(Value::Null);
    }
    let mut out = String::new();
    for piece in pieces(template(call)?) {
        match piece {
            Piece::Literal(literal) => out += literal,
            Piece::Pattern { name, written, bare, ordinal } => match number(call, name)? {
                Some((number, digits)) => {
                    // The sign of the days of an interval counts as one of their digits.
                    let digits = if bare { 0 } else { digits + usize::from(number < 0 && name != "DD") };
                    let suffix =
                        ["th", "st", "nd", "rd"].get((number % 10) as usize).filter(|_| number % 100 / 10 != 1);
                    out += &format!("{number:0digits$}");
                    out.extend(ordinal.map(|written| in_case_of(written, suffix.unwrap_or(&"th"))));
                }
                None => {
                    let width = if !bare && matches!(name, "MONTH" | "DAY") { 9 } else { 0 };
                    out += &format!("{:width$}", in_case_of(written, &word(call, name)?));
                }
            },
        }
    }
    Ok(out.into())
}

/// Returns the number that a pattern stands for, and its digits.
fn number(call: &Call, pattern: &str) -> Result<Option<(i64, usize)>> {
    let (date, [year, month, day], clock) = match call.args[0] {
        Value::Interval(interval) => {
            (None, [interval.months / 12, interval.months % 12, interval.days].map(i64::from), interval.micros)
        }
        _ => {
            let local = to_local(call.count(0)?, &call.zone(0));
            let date = to_civil(local)?.date();
            (Some(date), [date.year().into(), date.month().into(), date.day().into()], local.rem_euclid(DAY))
        }
    };
    let last = |number: i64, digits: usize| (number % 10i64.pow(digits as u32), digits);
    let fraction = |digits: usize| (clock % SECOND / 10i64.pow(6 - digits as u32), digits);
    Ok(Some(match (pattern, date) {
        ("HH24", _) => (clock / HOUR, 2),
        ("HH12" | "HH", _) => ((clock / HOUR + 11) % 12 + 1, 2),
        ("MI", _) => (clock / MINUTE % 60, 2),
        ("SS", _) => (clock / SECOND % 60, 2),
        ("SSSS" | "SSSSS", _) => (clock / SECOND, 1),
        ("MS", _) => fraction(3),
        ("US", _) => fraction(6),
        ("FF1" | "FF2" | "FF3" | "FF4" | "FF5" | "FF6", _) => fraction(usize::from(pattern.as_bytes()[2] - b'0')),
        ("YYYY" | "YYY" | "YY" | "Y", _) => last(year, pattern.len()),
        ("MM", _) => (month, 2),
        ("DD", _) => (day, 2),
        ("IYYY" | "IYY" | "IY" | "I", Some(date)) => last(date.iso_week_date().year().into(), pattern.len()),
        ("IW", Some(date)) => (date.iso_week_date().week().into(), 2),
        ("ID", Some(date)) => (date.weekday().to_monday_one_offset().into(), 1),
        ("D", Some(date)) => (date.weekday().to_sunday_one_offset().into(), 1),
        ("DDD", Some(date)) => (date.day_of_year().into(), 3),
        ("WW", Some(date)) => (i64::from(date.day_of_year() + 6) / 7, 2),
        ("W", Some(_)) => ((day + 6) / 7, 1),
        ("Q", Some(_)) => ((month + 2) / 3, 1),
        ("CC", Some(_)) => ((year + 99) / 100, 2),
        _ => return Ok(None),
    }))
}

fn word(call: &Call, pattern: &str) -> Result<String> {
    let (micros, zone) = (call.count(0).map_err(|_| unsupported(pattern))?, call.zone(0));
    let (civil, offset) = (to_civil(to_local(micros, &zone))?, offset_at(micros, &zone));
    let (month, weekday) =
        (MONTHS[civil.month() as usize - 1], WEEKDAYS[civil.weekday().to_sunday_zero_offset() as usize]);
    Ok(match pattern {
        "MONTH" => month.to_owned(),
        "MON" => month[..3].to_owned(),
        "DAY" => weekday.to_owned(),
        "DY" => weekday[..3].to_owned(),
        "AM" | "PM" => if civil.hour() < 12 { "AM" } else { "PM" }.to_owned(),
        "TZ" if call.callee.types[0] == Type::Timestamp => String::new(),
        "TZ" => zone.to_offset_info(to_instant(micros)).abbreviation().to_owned(),
        "OF" => offset_text(offset),
        "TZH" => offset_text(offset)[..3].to_owned(),
        "TZM" => format!("{:02}", offset.abs() / MINUTE % 60),
        _ => return Err(unsupported(pattern)),
    })
}

fn read_time(call: &Call) -> Result<Value> {
    let (mut rest, [mut year, mut month, mut day], mut clock, mut afternoon) = (call.text(0)?, [0, 1, 1], 0, None);
    let template = template(call)?;
    if rest.trim_start().starts_with('-') && take(&mut template.trim_start(), "YY").is_some() {
        return Err(Error::unsupported("a year with a minus sign"));
    }
    for piece in pieces(template) {
        let name = match piece {
            Piece::Pattern { name, .. } => name,
            Piece::Literal(literal) => {
                take(&mut rest, literal);
                continue;
            }
        };
        rest = rest.trim_start_matches(|c: char| !c.is_alphanumeric());
        let invalid = || Error::new(SqlState::INVALID_DATETIME_FORMAT, format!("invalid value for \"{name}\""));
        let ended = rest.is_empty();
        let mut digits = |most: usize| {
            let (digits, after) = rest.split_at(rest.bytes().take(most).take_while(u8::is_ascii_digit).count());
            rest = after;
            digits.parse::<i64>().map(|number| (number, digits.len() as u32)).map_err(|_| invalid())
        };
        let below = |(number, _), end: i64| if number < end { Ok(number) } else { Err(overflow("time")) };
        match name {
            _ if ended => {}
            "YYYY" => year = digits(4)?.0,
            "YY" => year = (digits(2)?.0 + 30) % 100 + 1970,
            "MM" => month = digits(2)?.0,
            "DD" => day = digits(2)?.0,
            "HH24" => clock += below(digits(2)?, 24)? * HOUR,
            "HH12" | "HH" => clock += below(digits(2)?, 13)? % 12 * HOUR,
            "MI" => clock += below(digits(2)?, 60)? * MINUTE,
            "SS" => clock += below(digits(2)?, 60)? * SECOND,
            "MS" | "US" => clock += digits(6).map(|(number, count)| number * 10i64.pow(6 - count))?,
            "AM" | "PM" => {
                afternoon =
                    Some(["AM", "PM"].iter().position(|half| take(&mut rest, half).is_some()).ok_or_else(invalid)?
                        as i64)
            }
            "MONTH" | "MON" => {
                let found = MONTHS
                    .iter()
                    .position(|month| take(&mut rest, if name == "MON" { &month[..3] } else { month }).is_some());
                month = found.ok_or_else(invalid)? as i64 + 1;
            }
            _ => return Err(unsupported(name)),
        }
    }
    let clock = afternoon.map_or(clock, |afternoon| clock % (12 * HOUR) + afternoon * 12 * HOUR);
    let date = from_parts(year, month, day)?;
    Ok(match call.callee.result {
        Type::Date => Value::Date(date_of(date)),
        _ => Value::Timestamp(from_local(date + clock, &call.session().time_zone())?),
    })
}

/// Supports `9`, `0`, a decimal point, commas, `FM`, and literal text before and after them.
fn write_number(call: &Call) -> Result<Value> {
    let mut template = template(call)?;
    let bare = take(&mut template, "FM").is_some();
    let is_digit = |c: char| matches!(c, '9' | '0' | '.' | ',' | 'D' | 'G');
    let (prefix, rest) = template.split_at(template.find(is_digit).unwrap_or(0));
    let (digits, suffix) = rest.split_at(rest.find(|c| !is_digit(c)).unwrap_or(rest.len()));
    let digits = digits.replace('D', ".").replace('G', ",");
    let (whole, fraction) = digits.split_once('.').unwrap_or((&digits, ""));
    if whole.is_empty()
        || fraction.contains(['.', ','])
        || [prefix, suffix].concat().contains(|c: char| c.is_alphanumeric() || c == '"')
    {
        return Err(unsupported(template));
    }
    let rounded = match call.args[0] {
        Value::Float(float) => format!("{float:.*}", fraction.len()).parse()?,
        _ => call.numeric(0)?.round(fraction.len() as i64),
    };
    let text = rounded.abs().to_string();
    let (given, places) = text.split_once('.').unwrap_or((&text, ""));
    let given = if given == "0" && !fraction.is_empty() { "" } else { given };
    let room = whole.matches(['9', '0']).count();
    let shown = given.len().max(whole.find('0').map_or(0, |at| whole[at..].matches(['9', '0']).count()));
    let (given, places) = if shown > room {
        ("#".repeat(room), "#".repeat(places.len()))
    } else {
        (format!("{given:0>shown$}"), places.to_owned())
    };
    let mut left = given.chars().rev().peekable();
    let reversed: Vec<char> =
        whole.chars().rev().map_while(|c| if c == ',' { left.peek().map(|_| c) } else { left.next() }).collect();
    let signed: String = (rounded.signum() < 0).then_some('-').into_iter().chain(reversed.into_iter().rev()).collect();
    let kept = if bare {
        places.trim_end_matches('0').len().max(fraction.rfind('0').map_or(0, |at| at + 1))
    } else {
        places.len()
    };
    let signed = if bare && signed.is_empty() && kept == 0 { "0".to_owned() } else { signed };
    let (width, point) = (if bare { 0 } else { whole.len() + 1 }, if digits.contains('.') { "." } else { "" });
    Ok(format!("{prefix}{signed:>width$}{point}{}{suffix}", &places[..kept]).into())
}

fn size(call: &Call) -> Result<Value> {
    let bytes = i128::from(call.numeric(0)?.to_i64().ok_or_else(|| Error::out_of_range("size"))?);
    let in_unit = |power: usize| (bytes.abs() + (1 << (10 * power)) / 2) >> (10 * power);
    let power = (0..5).find(|power| in_unit(*power) < 10 * 1024).unwrap_or(5);
    Ok(format!("{} {}", bytes.signum() * in_unit(power), ["bytes", "kB", "MB", "GB", "TB", "PB"][power]).into())
}
