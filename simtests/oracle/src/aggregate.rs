//! Aggregate functions. Nulls are ignored; sums are exact and rounded once.

use crate::decimal;
use crate::record::{FieldValue, Record};
use crate::scalar::{self, Comparable, Scalar};
use serde_json::{Value as Json, json};
use std::sync::Arc;

/// Placeholder in an expected response for a result that overflows its type: the database returns null and an error.
pub const OVERFLOW: &str = "\u{2}overflow";

/// The prefix of a placeholder for a number whose last digits may differ: see [`is_near`].
const ABOUT: &str = "\u{3}about ";

/// Whether an expected text is the placeholder for a number, and this one is within rounding errors of it.
pub fn is_near(expected: &str, found: f64) -> bool {
    let number = expected.strip_prefix(ABOUT).and_then(|digits| digits.parse::<f64>().ok());
    number.is_some_and(|number| (number - found).abs() <= number * 1e-12 + 1e-322)
}

/// The non-null values of one field in a set of records.
pub struct Column {
    /// Ascending.
    values: Vec<Arc<Scalar>>,
    scale: Option<usize>,
}

/// A sum, which may exceed the range of its field's type.
enum Sum {
    Int(i128),
    Float(f64),
    Decimal(String),
}

impl Column {
    /// Reads a scalar field, a reference or `id` from each record.
    pub fn read<R: Record>(records: &[R], name: &str) -> Column {
        let value = |record: &R| {
            let value = if name == "id" { FieldValue::Object(*record) } else { record.field(name) };
            match value {
                FieldValue::Null => None,
                FieldValue::Scalar(scalar) => Some(scalar),
                FieldValue::Object(target) => Some(Arc::new(scalar::text(target.id()))),
                FieldValue::List(_) | FieldValue::ToMany(_) => panic!("{name} cannot be aggregated"),
            }
        };
        let scale = records.first().filter(|_| name != "id").and_then(|record| record.scale(name));
        Column::new(records.iter().filter_map(value).collect(), scale)
    }

    fn new(mut values: Vec<Arc<Scalar>>, scale: Option<usize>) -> Column {
        values.sort_by(|one, other| one.comparable.compare(&other.comparable));
        Column { values, scale }
    }

    /// The result of `count`, `countDistinct`, `min`, `max`, `sum`, `avg` or `stddev`, as a response shows it.
    pub fn aggregate(&self, function: &str) -> Json {
        let result = match function {
            "count" => Some(json!(self.values.len())),
            "countDistinct" => Some(json!(self.distinct().count())),
            "min" => self.values.first().map(|value| canonical(value, self.scale)),
            "max" => self.values.last().map(|value| canonical(value, self.scale)),
            "sum" => self.sum().map(|sum| match sum {
                Sum::Int(sum) => i64::try_from(sum).map_or(json!(OVERFLOW), |sum| json!(sum.to_string())),
                Sum::Float(sum) => float_json(sum),
                Sum::Decimal(sum) => match decimal::format(&sum, self.scale) {
                    Some(exact) => json!(exact),
                    None => decimal_json(&decimal::divide(&sum, 1), None),
                },
            }),
            "avg" => self.sum().map(|sum| match sum {
                Sum::Int(sum) => float_json(self.average(sum as f64)),
                Sum::Float(sum) => float_json(self.average(sum)),
                Sum::Decimal(sum) => decimal_json(&decimal::divide(&sum, self.values.len() as u64), None),
            }),
            "stddev" => self
                .deviation()
                .map(|it| json!(if it.is_finite() { format!("{ABOUT}{it:e}") } else { OVERFLOW.into() })),
            _ => panic!("{function} is not an aggregate function"),
        };
        result.unwrap_or(Json::Null)
    }

    /// The result of a function, in the type that `having` compares it as.
    pub(crate) fn comparable(&self, function: &str) -> Option<Comparable> {
        Some(match function {
            "min" => self.values.first()?.comparable.clone(),
            "max" => self.values.last()?.comparable.clone(),
            "sum" => match self.sum()? {
                Sum::Int(sum) => Comparable::Int(i64::try_from(sum).expect("tests compare sums of Int, not of BigInt")),
                Sum::Float(sum) => saturated(sum),
                Sum::Decimal(sum) => Comparable::Decimal(sum),
            },
            "avg" => match self.sum()? {
                Sum::Int(sum) => Comparable::Decimal(self.average(sum as f64).to_string()),
                Sum::Float(sum) => saturated(self.average(sum)),
                Sum::Decimal(sum) => Comparable::Decimal(decimal::divide(&sum, self.values.len() as u64)),
            },
            _ => panic!("having has no {function}"),
        })
    }

    /// The sum as groups are sorted by it, even where it overflows.
    pub(crate) fn sum_sort_key(&self) -> Option<Comparable> {
        Some(match self.sum()? {
            Sum::Int(sum) => Comparable::Decimal(sum.to_string()),
            Sum::Float(sum) => saturated(sum),
            Sum::Decimal(sum) => Comparable::Decimal(sum),
        })
    }

    /// Each value once, with the number of its occurrences.
    fn distinct(&self) -> impl Iterator<Item = (&Comparable, i64)> {
        self.values.chunk_by(|one, other| one.equals(other)).map(|run| (&run[0].comparable, run.len() as i64))
    }

    /// The digits of each value, with the number of its occurrences.
    fn terms(&self) -> Vec<(String, i64)> {
        let digits = |value: &Comparable| match value {
            Comparable::Int(value) => value.to_string(),
            // The decimal expansion of every double ends within 1,074 places.
            Comparable::Float(value) => format!("{value:.1074}").trim_end_matches('0').to_owned(),
            Comparable::Decimal(digits) => digits.clone(),
            other => panic!("{other:?} has no sum"),
        };
        self.distinct().map(|(value, times)| (digits(value), times)).collect()
    }

    /// The deviation of a sample, from the exact distance of each value from the mean.
    fn deviation(&self) -> Option<f64> {
        let (terms, count) = (self.terms(), self.values.len() as i64);
        let sum = decimal::sum(&terms);
        let distance = |digits: &String| decimal::sum(&[(digits.clone(), count), (sum.clone(), -1)]);
        let distances = Vec::from_iter(terms.iter().map(|(digits, times)| (distance(digits), *times as f64)));
        // They are `count` times too great, and may exceed a double.
        let scaled = |digits: &str, exponent: i32| format!("{digits}e{exponent}").parse::<f64>().expect("a number");
        let shift = if distances.iter().any(|(digits, _)| scaled(digits, 0).abs() > 1e280) { 20 } else { 0 };
        let length =
            distances.iter().fold(0.0, |all, (digits, times)| libm::hypot(all, scaled(digits, -shift) * times.sqrt()));
        (count > 1).then(|| length / (count as f64 * (count as f64 - 1.0).sqrt()) * scaled("1", shift))
    }

    fn sum(&self) -> Option<Sum> {
        let sum = decimal::sum(&self.terms());
        Some(match self.values.first()?.comparable {
            Comparable::Int(_) => Sum::Int(sum.parse().expect("a sum of integers fits 128 bits")),
            Comparable::Float(_) => Sum::Float(sum.parse().expect("digits are a number")),
            _ => Sum::Decimal(sum),
        })
    }

    fn average(&self, sum: f64) -> f64 {
        sum / self.values.len() as f64
    }
}

/// A minimum, maximum or group key in a response: equal Decimals look the same, however they were written.
pub(crate) fn canonical(value: &Scalar, scale: Option<usize>) -> Json {
    match &value.comparable {
        Comparable::Decimal(digits) => decimal_json(digits, scale),
        _ => value.json.clone(),
    }
}

fn saturated(value: f64) -> Comparable {
    Comparable::Float(value.clamp(f64::MIN, f64::MAX))
}

fn decimal_json(digits: &str, scale: Option<usize>) -> Json {
    json!(decimal::format(digits, scale).as_deref().unwrap_or(OVERFLOW))
}

fn float_json(value: f64) -> Json {
    if !value.is_finite() {
        return json!(OVERFLOW);
    }
    // Responses have no negative zero.
    json!(if value == 0.0 { 0.0 } else { value })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn column<T: Copy>(scalar: impl Fn(T) -> Scalar, values: &[T]) -> Column {
        Column::new(values.iter().map(|value| Arc::new(scalar(*value))).collect(), None)
    }

    #[test]
    fn a_sum_of_doubles_is_rounded_once() {
        let sum = |values: &[f64]| column(scalar::float, values).aggregate("sum");
        assert_eq!(sum(&[]), Json::Null);
        assert_eq!(sum(&[0.1; 10]), 1.0);
        assert_eq!(sum(&[1e300, 1e-9, -1e300]), 1e-9);
        assert_eq!(sum(&[1.0, 1e300, 1.0, -1e300]), 2.0);
        // Halfway to the next double, and slightly more or less.
        let half = f64::EPSILON / 2.0;
        assert_eq!(sum(&[1.0, half]), 1.0);
        assert_eq!(sum(&[1.0, half, 1e-40]), 1.0 + f64::EPSILON);
        assert_eq!(sum(&[1.0 + f64::EPSILON, half, -1e-40]), 1.0 + f64::EPSILON);
    }

    #[test]
    fn only_the_final_sum_can_overflow() {
        assert_eq!(column(scalar::big_int, &[i64::MAX, 1]).aggregate("sum"), OVERFLOW);
        assert_eq!(column(scalar::big_int, &[i64::MIN, -1, i64::MAX]).aggregate("sum"), "-2");
        assert_eq!(column(scalar::float, &[f64::MIN, f64::MIN]).aggregate("sum"), OVERFLOW);
        assert_eq!(column(scalar::float, &[f64::MIN, f64::MIN, f64::MAX]).aggregate("sum"), f64::MIN);
    }

    #[test]
    fn decimals_are_aggregated_by_value() {
        let column = column(scalar::decimal, &["1.0", "-2.50", "1"]);
        let results = ["countDistinct", "min", "sum", "avg"].map(|function| column.aggregate(function));
        assert_eq!(json!(results), json!([2, "-2.5", "-0.5", "-0.1666666667"]));
    }
}
