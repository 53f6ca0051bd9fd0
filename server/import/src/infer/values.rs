//! What the values of one column or member have in common.
//!
//! Invariant: a scalar stays a candidate only while every value round-trips through it.

use super::hint::{Notations, Note, may_be_date};
use crate::read::number::significant;
use crate::read::{DateOrder, ReadOptions, cell::MISSING, datetime, number, tagged};
use serde::de::IgnoredAny;
use serde_json::{Map, Value};
use vivarium_catalog::catalog::Scalar;
use vivarium_catalog::{Input, scalar, untrusted_json};

/// The candidates, the narrowest first.
const SCALARS: [Scalar; 10] = [
    Scalar::Boolean,
    Scalar::Int,
    Scalar::BigInt,
    Scalar::Float,
    Scalar::Decimal,
    Scalar::Date,
    Scalar::DateTime,
    Scalar::Uuid,
    Scalar::Bytes,
    Scalar::String,
];
/// Objects with more names than this are maps, whose names are data.
const MEMBERS_MAX: usize = 100;
/// The maximum nesting depth of embedded values, minus one for a list.
const DEPTH_MAX: usize = 7;

/// The values seen so far.
#[derive(Clone, Debug, Default)]
pub struct Values {
    /// The number of non-null values.
    pub count: u64,
    /// Their form.
    pub form: Form,
    /// Some cell has a decimal point, and is exact as a `Decimal`.
    pub has_decimals: bool,
    /// A note on a narrower type and what it would lose.
    pub hint: Option<Box<Note>>,
    /// The notations of a table's cells that an option would give a type.
    pub notations: Notations,
    /// A number has more digits than any scalar can store.
    pub is_rounded: bool,
    /// The currency of the first cell that is an amount. An import does not store it.
    pub currency: Option<&'static str>,
    /// The collection of the first reference, if its tag names one. A field that is not `JSON` does not store it.
    referred: Option<String>,
    /// How many cells hold a list or an object in JSON.
    json_cells: u64,
    /// How many of the values are GeoJSON points.
    points: u64,
    /// One of them has a height.
    has_heights: bool,
}

/// The common form of the values.
#[derive(Clone, Debug, Default)]
pub enum Form {
    /// All were null.
    #[default]
    Unknown,
    /// The scalars that hold them all.
    Scalars(Vec<Scalar>),
    /// Lists, with their elements and how many there were, nulls included.
    List(Box<Values>, u64),
    /// Objects, with their members in the order of appearance.
    Object(Vec<(String, Values)>),
    /// Several forms: only `JSON` can hold them.
    Mixed,
}

impl Values {
    /// Adds a cell of a table.
    pub fn add_cell(&mut self, text: &str, options: &ReadOptions) {
        let mut fitting = self.of_text(text, options);
        let is_missing = MISSING.iter().any(|word| word.eq_ignore_ascii_case(text));
        let amount = self.amount(text);
        if is_missing {
            // The importer reads it as null, except in a string field.
            fitting = SCALARS.into_iter().filter(|scalar| !matches!(scalar, Scalar::Uuid | Scalar::Bytes)).collect();
        } else if text.eq_ignore_ascii_case("true") || text.eq_ignore_ascii_case("false") {
            fitting.push(Scalar::Boolean);
        } else if let Some(digits) = plain_number(options.decimal.and(amount.as_deref()).unwrap_or(text), options) {
            fitting.extend(of_number(&digits));
            self.has_decimals |= digits.contains('.') && !digits.contains(['e', 'E']);
        }
        match &amount {
            Some(_) if options.decimal.is_none() => self.notations.add_amount(),
            _ if is_missing => {}
            _ => self.notations.add(amount.as_deref().unwrap_or(text), &fitting, options),
        }
        self.count += u64::from(!is_missing);
        let is_json = text.starts_with(['[', '{']) && untrusted_json::from_str::<IgnoredAny>(text).is_ok();
        self.json_cells += u64::from(is_json);
        self.narrow(&fitting);
    }

    /// Adds a JSON value, which may have a MongoDB or Fauna type tag.
    pub fn add_json(&mut self, value: Value, options: &ReadOptions, depth: usize) {
        if let Some(collection) = tagged::collection_in_tag(&value)
            && *self.referred.get_or_insert_with(|| collection.clone()) != collection
        {
            self.form = Form::Mixed;
        }
        let tagged = tagged::scalar(&value);
        let mut fitting = match tagged::untagged(value) {
            Value::Null => return,
            Value::Bool(_) => vec![Scalar::Boolean],
            Value::Number(number) => of_number(number.as_str()),
            Value::String(text) => {
                let holds = |scalar: &Scalar| match scalar {
                    Scalar::Decimal | Scalar::Bytes => coerces(*scalar, &text),
                    // A tag says that it is an instant, whatever its offset.
                    Scalar::DateTime => is_exact(&text) && datetime::instant(&text, options, DateOrder::Dmy).is_ok(),
                    _ => false,
                };
                tagged.filter(holds).into_iter().chain(self.of_text(&text, options)).collect()
            }
            Value::Array(items) => return self.add_list(items, options, depth),
            Value::Object(members) => return self.add_object(members, options, depth),
        };
        self.is_rounded |= fitting.is_empty();
        match tagged {
            Some(Scalar::BigInt) => fitting.retain(|scalar| *scalar != Scalar::Int),
            Some(Scalar::Float) => fitting.retain(|scalar| !matches!(scalar, Scalar::Int | Scalar::BigInt)),
            _ => {}
        }
        self.count += 1;
        self.narrow(&fitting);
    }

    /// The narrowest scalar that holds all values, if they are scalars.
    pub fn scalar(&self) -> Option<Scalar> {
        match &self.form {
            Form::Object(_) if self.points == self.count && !self.has_heights => Some(Scalar::GeoPoint),
            Form::Scalars(_) if self.notations.are_codes() => Some(Scalar::String),
            Form::Scalars(fitting) if self.has_decimals && fitting.contains(&Scalar::Decimal) => Some(Scalar::Decimal),
            Form::Scalars(fitting) if self.count > 0 => SCALARS.into_iter().find(|scalar| fitting.contains(scalar)),
            Form::Scalars(_) | Form::Unknown => Some(Scalar::String),
            _ => None,
        }
    }

    /// Whether all values are points, of which a `GeoPoint` would lose a height.
    pub fn are_points_with_heights(&self) -> bool {
        self.points == self.count && self.has_heights
    }

    /// The collection that the values, or their elements, refer to by ids.
    pub fn referred(&self) -> Option<&str> {
        match &self.form {
            Form::Scalars(_) => self.referred.as_deref(),
            Form::List(elements, _) if matches!(elements.form, Form::Scalars(_)) => elements.referred(),
            _ => None,
        }
    }

    /// Whether all values are cells with a list or an object in JSON.
    pub fn are_json_cells(&self) -> bool {
        self.count > 0 && self.json_cells == self.count
    }

    /// The number in a cell, if it is an amount in the currency of its column.
    fn amount(&mut self, text: &str) -> Option<String> {
        let (Some(currency), amount) = number::currency(text) else { return None };
        let is_number = ['.', ','].into_iter().any(|mark| number::number(&amount, mark).is_ok());
        (is_number && *self.currency.get_or_insert(currency) == currency).then(|| amount.into_owned())
    }

    fn add_list(&mut self, items: Vec<Value>, options: &ReadOptions, depth: usize) {
        self.count += 1;
        if let Form::Unknown = self.form {
            self.form = Form::List(Box::default(), 0);
        }
        let Form::List(elements, count) = &mut self.form else { return self.mix(&Value::Array(items)) };
        *count += items.len() as u64;
        items.into_iter().for_each(|item| elements.add_json(item, options, depth));
        self.is_rounded |= elements.is_rounded;
    }

    fn add_object(&mut self, given: Map<String, Value>, options: &ReadOptions, depth: usize) {
        self.count += 1;
        let dimensions = point_dimensions(&given);
        self.points += u64::from(dimensions.is_some());
        self.has_heights |= dimensions > Some(2);
        if let Form::Unknown = self.form {
            self.form = Form::Object(Vec::new());
        }
        let members = match &mut self.form {
            Form::Object(members) if depth < DEPTH_MAX && members.len().max(given.len()) <= MEMBERS_MAX => members,
            _ => return self.mix(&Value::Object(given)),
        };
        for (name, value) in given {
            let member = member(members, &name);
            member.add_json(value, options, depth + 1);
            self.is_rounded |= member.is_rounded;
        }
    }

    fn mix(&mut self, value: &Value) {
        self.form = Form::Mixed;
        match value {
            Value::Number(number) => self.is_rounded |= of_number(number.as_str()).is_empty(),
            Value::Array(items) => items.iter().for_each(|item| self.mix(item)),
            Value::Object(members) => members.values().for_each(|member| self.mix(member)),
            _ => {}
        }
    }

    fn narrow(&mut self, fitting: &[Scalar]) {
        match &mut self.form {
            Form::Unknown => self.form = Form::Scalars(fitting.to_vec()),
            Form::Scalars(candidates) => candidates.retain(|scalar| fitting.contains(scalar)),
            _ => self.form = Form::Mixed,
        }
        if matches!(&self.form, Form::Scalars(candidates) if candidates.is_empty()) {
            self.form = Form::Mixed;
        }
    }

    /// The scalars that can hold a string. Non-UTC times count only if the options specify a time zone.
    fn of_text(&mut self, text: &str, options: &ReadOptions) -> Vec<Scalar> {
        let mut fitting = vec![Scalar::String];
        let is_uuid = text.len() == 36 && text == text.to_ascii_lowercase() && coerces(Scalar::Uuid, text);
        fitting.extend(is_uuid.then_some(Scalar::Uuid));
        let is_dated = (8..=40).contains(&text.len()) && may_be_date(text);
        let is_iso = is_dated && text.get(..10).is_some_and(|date| coerces(Scalar::Date, date));
        if is_dated && !is_iso && has_open_century(text) {
            self.hint = Some(Box::new(Note::new(
                "Dates with a year that fits two centuries. With four digits they have a type.",
            )));
            return fitting;
        }
        let is_ordered = is_dated && options.date_order.is_some();
        if !is_iso && !is_ordered {
            return fitting;
        }
        let order = options.date_order.unwrap_or(DateOrder::Dmy);
        if !text.contains(':') {
            fitting.extend(datetime::date(text, options, order).is_ok().then_some(Scalar::Date));
            return fitting;
        }
        let is_utc = ["Z", "+00", "+00:00", "+0000", "UTC"].iter().any(|zone| text.ends_with(zone));
        match (is_exact(text), is_utc || options.time_zone.is_some()) {
            (true, true) if datetime::instant(text, options, order).is_ok() => fitting.push(Scalar::DateTime),
            (true, true) => {
                let in_utc = ReadOptions { time_zone: Some("UTC".to_owned()), ..options.clone() };
                if datetime::instant(text, &in_utc, order).is_ok() {
                    self.hint = Some(Box::new(Note::new(
                        "Times that the clocks of this zone skipped or repeated. With an offset, as in +01:00, they \
                         have a type.",
                    )));
                }
            }
            (true, false) => {
                self.hint = Some(Box::new(Note::proposing(
                    "Times that are not in UTC. With --time-zone they are a DateTime, which keeps no offset.",
                    &["time-zone"],
                )))
            }
            (false, _) => {
                self.hint = Some(Box::new(Note::new("Times that are finer than the microseconds of a DateTime.")))
            }
        }
        fitting
    }
}

/// The member with this name, which is added if it is new.
pub fn member<'m>(members: &'m mut Vec<(String, Values)>, name: &str) -> &'m mut Values {
    let at = members.iter().position(|(known, _)| known == name).unwrap_or_else(|| {
        members.push((name.to_owned(), Values::default()));
        members.len() - 1
    });
    &mut members[at].1
}

/// Whether a text begins with a date that is rejected only because its year has two digits.
fn has_open_century(text: &str) -> bool {
    let date = if text.contains(':') { text.split(' ').next().unwrap_or(text) } else { text };
    let Some((start, year)) = date.split_at_checked(date.len().saturating_sub(2)) else { return false };

    [DateOrder::Dmy, DateOrder::Mdy].into_iter().any(|order| {
        let options = ReadOptions { date_order: Some(order), ..ReadOptions::default() };
        let is_date = |text: &str| datetime::date(text, &options, order).is_ok();
        !is_date(date) && is_date(&format!("{start}20{year}"))
    })
}

/// Whether a time is no finer than microseconds.
fn is_exact(time: &str) -> bool {
    let fraction = time.rsplit_once('.').map_or("", |(_, rest)| rest).bytes().take_while(u8::is_ascii_digit);
    fraction.skip(6).all(|digit| digit == b'0')
}

/// The number of an object's coordinates, if it is a GeoJSON point whose position a `GeoPoint` holds exactly.
fn point_dimensions(object: &Map<String, Value>) -> Option<usize> {
    let is_float = |it: &Value| it.as_number().is_some_and(|it| of_number(it.as_str()).contains(&Scalar::Float));
    let all = object.get("coordinates").and_then(Value::as_array).filter(|all| all.iter().take(2).all(is_float))?;
    scalar::point(&Input::from_json(&mut object.clone().into())).is_ok().then_some(all.len())
}

/// A cell in JSON's syntax, if it is a number and not a code: `007`, `+49` and `1.` are codes.
fn plain_number(text: &str, options: &ReadOptions) -> Option<String> {
    let unsigned = text.strip_prefix('-').unwrap_or(text).as_bytes();
    if !unsigned.first()?.is_ascii_digit() || matches!(unsigned, [b'0', b'0'..=b'9', ..]) || text == "-0" {
        return None;
    }
    // `12e3` is as likely to be part of a hash as a number.
    let is_code = text.contains(['e', 'E']) && !text[1..].contains(['.', '+', '-']);
    match options.decimal {
        _ if is_code || text.contains(' ') || text.ends_with(['.', ',']) => None,
        Some(mark) => number::number(text, mark).ok(),
        None => text.parse::<serde_json::Number>().is_ok().then(|| text.to_owned()),
    }
}

/// The scalars that hold a number exactly.
fn of_number(digits: &str) -> Vec<Scalar> {
    let is_float = digits.parse::<f64>().is_ok_and(|float| {
        let (given, shortest) = (significant(digits), significant(&format!("{float:e}")));
        // Of two shortest forms that are equally near, other programs print the even one.
        let even = || significant(&format!("{float:.0$e}", shortest.len().saturating_sub(1)));
        given == shortest || given == even()
    });
    let fits = [
        (Scalar::Int, digits.parse::<i32>().is_ok()),
        (Scalar::BigInt, digits.parse::<i64>().is_ok()),
        (Scalar::Float, is_float),
        (Scalar::Decimal, coerces(Scalar::Decimal, digits)),
    ];
    fits.into_iter().filter(|(_, fits)| *fits).map(|(scalar, _)| scalar).collect()
}

fn coerces(scalar: Scalar, text: &str) -> bool {
    scalar::coerce(scalar, None, &Input::String(text.to_owned())).is_ok()
}
