//! The member `boost` of a search: numbers and times of a record that raise its score.
//!
//! Invariant: a factor is a function of the argument and of fields that the caller may read on every visible record,
//! with the same bits on every platform.

use super::Search;
use crate::catalog::{Collection, Field, FieldKind, Scalar};
use crate::error::bad_input;
use crate::scalar::{self, Representation};
use crate::{ApiError, Input, PathItem, did_you_mean};
use rust_decimal::prelude::ToPrimitive;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Document, FieldId, Value, ValueRef};

/// The boosts of one search, and the weight of each. Scores then stay far from overflow.
const BOOSTS_MAX: usize = 8;
const WEIGHT_MAX: f64 = 1_000.0;
const DAY_MICROS: f64 = 86_400e6;

/// One field's share of a factor.
#[derive(Clone, Copy, Debug)]
pub(super) struct Boost {
    field: FieldId,
    weight: f64,
    curve: Curve,
}

/// Turns a value into a signal from 0 to 1.
#[derive(Clone, Copy, Debug)]
enum Curve {
    /// It is a half at this number.
    Saturation { pivot: f64 },
    /// It halves with each half-life before or after the origin. Both are microseconds.
    Decay { origin: f64, half_life: f64 },
}

impl Search {
    /// Whether [`Search::boost`] can differ from 1.
    pub fn has_boosts(&self) -> bool {
        !self.boosts.is_empty()
    }

    /// What a record's own values multiply its score by.
    pub fn boost(&self, document: Document<'_>) -> f64 {
        self.boosts.iter().fold(1.0, |factor, boost| factor + boost.weight * boost.signal(document.field(boost.field)))
    }
}

impl Boost {
    /// Compiles the member against a collection of the caller's catalog.
    pub(super) fn compile_all(collection: &Collection, search: &Input) -> Result<Vec<Boost>, ApiError> {
        let given = match member(search, "boost") {
            None => &[],
            Some(Input::List(given)) => given.as_slice(),
            Some(one) => std::slice::from_ref(one),
        };
        let path = ["search", "boost"].map(|name| PathItem::Name(name.to_owned()));
        if given.len() > BOOSTS_MAX {
            return Err(bad_input(&format!("A search has at most {BOOSTS_MAX} boosts."), &path));
        }
        let one = |(at, input): (usize, &Input)| {
            let failure = |message: String| bad_input(&message, &[&path[..], &[PathItem::Index(at)]].concat());
            Boost::compile(collection, input).map_err(failure)
        };
        given.iter().enumerate().map(one).collect()
    }

    /// Differs between boosts that give different factors.
    pub(super) fn identity(&self) -> String {
        let numbers = match self.curve {
            Curve::Saturation { pivot } => [self.weight, pivot, 0.0],
            Curve::Decay { origin, half_life } => [self.weight, origin, half_life],
        };
        let [weight, first, second] = numbers.map(f64::to_bits);
        format!("boost {} {weight} {first} {second} ", self.field.0)
    }

    fn compile(collection: &Collection, input: &Input) -> Result<Boost, String> {
        use Representation::{Date, DateTime, Decimal, Float, Int32, Int64};
        let name = if let Some(Input::String(name)) = member(input, "field") { name.as_str() } else { "" };
        let is_open = |field: &&Field| field.is_queryable() || mutant("closed-field-boosts");
        let fields = || collection.fields.iter().filter(is_open);
        let Some(field) = fields().find(|field| field.name == name) else {
            let meant = did_you_mean(name, fields().map(|field| field.name.as_str()));
            return Err(format!("{} has no field \"{name}\" to boost by.{meant}", collection.name));
        };
        let weight = number(input, "weight", Scalar::Float)?.unwrap_or(1.0);
        if !(0.0..=WEIGHT_MAX).contains(&weight) {
            return Err(format!("The weight of a boost is from 0 to {WEIGHT_MAX}."));
        }
        let (pivot, origin) = (number(input, "pivot", Scalar::Float)?, number(input, "origin", Scalar::DateTime)?);
        let representation = match field.kind {
            FieldKind::Scalar(scalar) if field.list.is_none() => Some(scalar.representation()),
            _ => None,
        };
        let curve = match (representation, pivot, origin, number(input, "halfLife", Scalar::Duration)?) {
            (Some(Int32 | Int64 | Float | Decimal), Some(pivot), None, None) if pivot > 0.0 => {
                Curve::Saturation { pivot }
            }
            (Some(Int32 | Int64 | Float | Decimal), ..) => {
                return Err(format!("{name} is a number: give its boost a pivot above 0, and no origin or halfLife."));
            }
            (Some(DateTime | Date), None, Some(origin), Some(half_life)) if half_life > 0.0 => {
                Curve::Decay { origin, half_life }
            }
            (Some(DateTime | Date), ..) => {
                return Err(format!(
                    "{name} is a time: give its boost an origin and a halfLife above 0, and no pivot."
                ));
            }
            _ => return Err(format!("{name} is not a number, Date or DateTime, and so cannot boost.")),
        };
        Ok(Boost { field: field.id, weight, curve })
    }

    fn signal(&self, value: ValueRef<'_>) -> f64 {
        match (self.curve, as_number(value)) {
            (Curve::Saturation { pivot }, Some(number)) if number > 0.0 => 1.0 / (1.0 + pivot / number),
            (Curve::Decay { origin, half_life }, Some(time)) => libm::exp2(-(time - origin).abs() / half_life),
            _ => 0.0,
        }
    }
}

/// Times and durations are microseconds. A day begins at midnight in UTC.
fn as_number(value: ValueRef<'_>) -> Option<f64> {
    match value {
        ValueRef::Int(number) | ValueRef::DateTime(number) | ValueRef::Duration(number) => Some(number as f64),
        ValueRef::Float(number) => Some(number),
        ValueRef::Decimal(number) => number.to_f64(),
        ValueRef::Date(days) => Some(f64::from(days) * DAY_MICROS),
        _ => None,
    }
}

fn number(input: &Input, name: &str, of: Scalar) -> Result<Option<f64>, String> {
    let value = member(input, name).map(|given| scalar::coerce(of, None, given)).transpose()?;
    Ok(value.as_ref().and_then(Value::scalar).and_then(as_number))
}

fn member<'i>(input: &'i Input, name: &str) -> Option<&'i Input> {
    input.field(name).filter(|given| **given != Input::Null)
}
