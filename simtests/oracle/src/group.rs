//! Grouping: keys, time buckets, `having`, and the order of groups. Null is a key like any other.
//! A record is in the group of each element of a list or a to-many relation, and in that of null if there is none.

use crate::aggregate::{Column, canonical};
use crate::logic::{Truth, and, not, or};
use crate::operator::{self, Operator};
use crate::order::{Direction, first_difference};
use crate::record::{FieldValue, Record};
use crate::scalar::Comparable;
use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::TimeZoneDatabase;
use serde_json::{Value as Json, json};
use std::cmp::Ordering;

/// The arguments of `groups`.
#[derive(Clone, Debug)]
pub struct GroupBy {
    /// Key fields, each with its bucket (`HOUR` to `YEAR`) if it is a date or time.
    pub by: Vec<(String, Option<&'static str>)>,
    /// The zone of the buckets of times.
    pub time_zone: Option<&'static str>,
    /// Which groups to keep.
    pub having: Option<Having>,
    /// Ties are broken by the keys, ascending.
    pub order: Vec<(GroupOrder, Direction)>,
    /// The page size.
    pub first: Option<usize>,
    /// Groups to skip.
    pub offset: Option<usize>,
}

/// What groups are sorted by.
#[derive(Clone, Debug)]
pub enum GroupOrder {
    /// Their number of records.
    Count,
    /// A key field.
    Key(String),
    /// The sum of a field.
    Sum(String),
}

/// A filter on groups.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "named as in the API")]
pub enum Having {
    And(Vec<Having>),
    Or(Vec<Having>),
    Not(Box<Having>),
    Count(Vec<Operator>),
    /// `field: { function: { operators } }`.
    Field {
        field: String,
        function: &'static str,
        operators: Vec<Operator>,
    },
}

/// Records with equal keys.
pub struct Group<R> {
    /// In the order of [`GroupBy::by`].
    pub keys: Vec<GroupKey>,
    /// At least one.
    pub records: Vec<R>,
}

/// The value of one key field.
#[derive(Clone)]
pub struct GroupKey {
    /// The field's name.
    pub field: String,
    /// The value in a response; for a reference, the id of its target.
    pub json: Json,
    comparable: Option<Comparable>,
}

impl GroupBy {
    /// The requested page of groups.
    pub fn groups<R: Record>(&self, records: &[R]) -> Vec<Group<R>> {
        let mut groups: Vec<Group<R>> = Vec::new();
        for &record in records {
            for keys in self.keys_of(record) {
                match groups.iter_mut().find(|group| compare_keys(&group.keys, &keys).is_eq()) {
                    Some(group) => group.records.push(record),
                    None => groups.push(Group { keys, records: vec![record] }),
                }
            }
        }
        groups.retain(|group| self.having.as_ref().is_none_or(|having| having.evaluate(&group.records) == Some(true)));
        groups.sort_by(|one, other| {
            let orderings =
                self.order.iter().map(|(by, direction)| direction.compare(&by.value(one), &by.value(other)));
            first_difference(orderings).then_with(|| compare_keys(&one.keys, &other.keys))
        });
        groups.into_iter().skip(self.offset.unwrap_or(0)).take(self.first.unwrap_or(usize::MAX)).collect()
    }

    /// The keys of each group of a record.
    fn keys_of<R: Record>(&self, record: R) -> Vec<Vec<GroupKey>> {
        let mut all: Vec<Vec<GroupKey>> = vec![Vec::new()];
        for (field, bucket) in &self.by {
            let mut values = match record.field(field) {
                FieldValue::List(elements) => elements,
                FieldValue::ToMany(targets) => targets.into_iter().map(FieldValue::Object).collect(),
                one => vec![one],
            };
            if values.is_empty() {
                values.push(FieldValue::Null);
            }
            let mut longer = Vec::new();
            for value in values {
                let key = GroupKey::new(record, field, value, *bucket, self.time_zone);
                longer.extend(all.iter().map(|keys| [keys.as_slice(), std::slice::from_ref(&key)].concat()));
            }
            longer.sort_by(|one, other| compare_keys(one, other));
            longer.dedup_by(|one, other| compare_keys(one, other).is_eq());
            all = longer;
        }
        all
    }
}

impl GroupOrder {
    fn value<R: Record>(&self, group: &Group<R>) -> Option<Comparable> {
        match self {
            GroupOrder::Count => Some(Comparable::count(group.records.len())),
            GroupOrder::Key(field) => group.keys.iter().find(|key| key.field == *field)?.comparable.clone(),
            GroupOrder::Sum(field) => Column::read(&group.records, field).sum_sort_key(),
        }
    }
}

impl Having {
    pub(crate) fn evaluate<R: Record>(&self, records: &[R]) -> Truth {
        match self {
            Having::And(parts) => and(parts.iter().map(|part| part.evaluate(records))),
            Having::Or(parts) => or(parts.iter().map(|part| part.evaluate(records))),
            Having::Not(part) => not(part.evaluate(records)),
            Having::Count(operators) => operator::all_on_count(operators, records.len()),
            Having::Field { field, function, operators } => {
                operator::all(operators, Column::read(records, field).comparable(function).as_ref())
            }
        }
    }
}

impl GroupKey {
    fn new<R: Record>(
        record: R,
        field: &str,
        value: FieldValue<R>,
        bucket: Option<&str>,
        zone: Option<&str>,
    ) -> GroupKey {
        let (json, comparable) = match (value, bucket) {
            (FieldValue::Null, _) => (Json::Null, None),
            (FieldValue::Scalar(time), Some(bucket)) => {
                let Comparable::Text(text) = &time.comparable else { panic!("{field} is not a date or time") };
                let start = match zone {
                    Some(zone) if text.contains('T') => bucket_start_in(zone, text, bucket),
                    _ => bucket_start(text, bucket),
                };
                (json!(start), Some(Comparable::Text(start)))
            }
            (FieldValue::Scalar(value), None) => {
                (canonical(&value, record.scale(field)), Some(value.comparable.clone()))
            }
            (FieldValue::Object(target), _) => (json!(target.id()), Some(Comparable::Bytes(target.id_sort_key()))),
            (FieldValue::List(_) | FieldValue::ToMany(_), _) => panic!("{field} has a list as an element"),
        };
        GroupKey { field: field.to_owned(), json, comparable }
    }
}

fn compare_keys(one: &[GroupKey], other: &[GroupKey]) -> Ordering {
    first_difference(
        one.iter().zip(other).map(|(one, other)| Direction::Asc.compare(&one.comparable, &other.comparable)),
    )
}

/// The start of the bucket that contains an ISO 8601 date or UTC time.
fn bucket_start(text: &str, name: &str) -> String {
    let (date, time) = text.split_once('T').map_or((text, None), |(date, time)| (date, Some(time)));
    let month: usize = date[5..7].parse().expect("dates are valid");
    let first = match name {
        "HOUR" => return format!("{date}T{}:00:00Z", &time.expect("dates have no hours")[..2]),
        "DAY" => date.to_owned(),
        "WEEK" => {
            let day: Date = date.parse().expect("dates are valid");
            let passed = i64::from(day.weekday().to_monday_zero_offset());
            day.checked_sub(jiff::Span::new().days(passed)).expect("its Monday is in range").to_string()
        }
        "MONTH" => format!("{}-01", &date[..7]),
        "QUARTER" => format!("{}-{:02}-01", &date[..4], (month - 1) / 3 * 3 + 1),
        _ => format!("{}-01-01", &date[..4]),
    };
    if time.is_some() { format!("{first}T00:00:00Z") } else { first }
}

/// As [`bucket_start`], for a UTC time and the calendar of a zone.
fn bucket_start_in(zone: &str, text: &str, name: &str) -> String {
    let in_year =
        |text: &str, later: i32| format!("{:04}{}", text[..4].parse::<i32>().expect("a year") + later, &text[4..]);
    // The library's years end too early. The calendar and the rules of summer time repeat after 400 years.
    let shift = if text >= "9000" { 400 } else { 0 };
    let instant: Timestamp = format!("{}Z", in_year(&text[..19], -shift)).parse().expect("times are valid");
    let zone = TimeZoneDatabase::bundled().get(zone).expect("tests name real zones");
    let local = zone.to_datetime(instant);
    let first = if name == "HOUR" {
        Timestamp::from_second(instant.as_second() - i64::from(local.minute()) * 60 - i64::from(local.second()))
    } else {
        let day: Date = bucket_start(&local.date().to_string(), name).parse().expect("dates are valid");
        zone.to_timestamp(day.into())
    };
    in_year(&first.expect("it is in range").to_string(), shift).max("0001-01-01T00:00:00Z".to_owned())
}
