//! Scalar and enum values: how each compares, appears in a response and may be written in a request.

use crate::literal::Literal;
use serde_json::{Value as Json, json};
use std::cmp::Ordering;

/// A non-null value. `==` also compares how it is written, unlike [`Scalar::equals`].
#[derive(Clone, Debug, PartialEq)]
pub struct Scalar {
    /// What filters and orders compare.
    pub comparable: Comparable,
    /// The value in a response.
    pub json: Json,
    /// Equivalent ways to write it in a request; at least one.
    pub forms: Vec<Literal>,
}

/// A value reduced to what decides its order.
#[derive(Clone, Debug, PartialEq)]
pub enum Comparable {
    /// Integers, booleans, durations, and enum values by their position.
    Int(i64),
    /// Never NaN.
    Float(f64),
    /// Compared by code point. Dates and times are fixed-width text.
    Text(String),
    /// Compared lexicographically.
    Bytes(Vec<u8>),
    /// Decimal digits, with an optional sign and point.
    Decimal(String),
    /// A JSON document, which has no order.
    Json,
}

impl Scalar {
    /// The same value with another of its forms first. `form` wraps around.
    pub fn with_form(mut self, form: usize) -> Scalar {
        let form = form % self.forms.len();
        self.forms.rotate_left(form);
        self
    }

    /// Its first form.
    pub fn literal(&self) -> Literal {
        self.forms[0].clone()
    }

    /// Whether two scalars of one type are the same value.
    pub fn equals(&self, other: &Scalar) -> bool {
        match (&self.comparable, &other.comparable) {
            (Comparable::Json, Comparable::Json) => self.json == other.json,
            (one, other) => one.compare(other).is_eq(),
        }
    }
}

impl Comparable {
    /// The order of two values of one type.
    pub fn compare(&self, other: &Comparable) -> Ordering {
        match (self, other) {
            (Self::Int(one), Self::Int(other)) => one.cmp(other),
            (Self::Float(one), Self::Float(other)) => one.partial_cmp(other).expect("no value is NaN"),
            (Self::Text(one), Self::Text(other)) => one.chars().cmp(other.chars()),
            (Self::Bytes(one), Self::Bytes(other)) => one.cmp(other),
            (Self::Decimal(one), Self::Decimal(other)) => crate::decimal::compare(one, other),
            _ => panic!("{self:?} and {other:?} are not of one type"),
        }
    }

    pub(crate) fn count(count: usize) -> Comparable {
        Comparable::Int(count as i64)
    }
}

/// A String, or a value of another type that compares as its text.
pub fn text(text: &str) -> Scalar {
    Scalar { comparable: Comparable::Text(text.to_owned()), json: json!(text), forms: vec![Literal::text(text)] }
}

/// A Boolean.
pub fn boolean(value: bool) -> Scalar {
    Scalar { comparable: Comparable::Int(i64::from(value)), json: json!(value), forms: vec![Literal::Bool(value)] }
}

/// An Int.
pub fn int(number: i64) -> Scalar {
    Scalar { comparable: Comparable::Int(number), json: json!(number), forms: vec![Literal::number(number)] }
}

/// A BigInt.
pub fn big_int(number: i64) -> Scalar {
    let forms = vec![Literal::text(number.to_string()), Literal::number(number)];
    Scalar { comparable: Comparable::Int(number), json: json!(number.to_string()), forms }
}

/// A Float.
pub fn float(number: f64) -> Scalar {
    let json = json!(number);
    Scalar { comparable: Comparable::Float(number), forms: vec![Literal::number(&json)], json }
}

/// A Decimal.
pub fn decimal(digits: &str) -> Scalar {
    let forms = vec![Literal::text(digits), Literal::number(digits)];
    Scalar { comparable: Comparable::Decimal(digits.to_owned()), json: json!(digits), forms }
}

/// A UUID, from its lowercase hyphenated text.
pub fn uuid(uuid: &str) -> Scalar {
    let forms = vec![Literal::text(uuid), Literal::text(uuid.to_uppercase()), Literal::text(uuid.replace('-', ""))];
    Scalar { forms, ..text(uuid) }
}

/// A value of an enum. Enums sort in the order of their declaration.
pub fn enum_value(declared: &[impl AsRef<str>], name: &str) -> Scalar {
    let position = declared.iter().position(|value| value.as_ref() == name).expect("the enum has the value");
    Scalar { comparable: Comparable::count(position), json: json!(name), forms: vec![Literal::Enum(name.to_owned())] }
}

/// A JSON document.
pub fn json(json: &Json) -> Scalar {
    Scalar { comparable: Comparable::Json, json: json.clone(), forms: vec![Literal::from(json)] }
}
