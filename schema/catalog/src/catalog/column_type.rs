//! `@column(type:)`: the SQL type of a field, and what its length or precision demands of the field's values.
//!
//! Invariant: every stored value has passed [`Field::fit`], whichever API wrote it. Only a `real`, or a `time` without a
//! precision, may hold a value of an earlier release that has not.

use super::{Field, FieldKind, Scalar};
use crate::search::vector;
use crate::{Input, scalar};
use serde::{Deserialize, Serialize};
use vivarium_pattern::half;
use vivarium_pattern::inet::Inet;
use vivarium_storage::runtime::Runtime;
use vivarium_storage::{DocumentId, Value};

/// The digits that every Decimal can hold.
pub const DECIMAL_DIGITS_MAX: u32 = 28;
/// PostgreSQL's bounds.
const LENGTH_MAX: u32 = 10_485_760;
const NUMERIC_DIGITS_MAX: u32 = 1_000;
const SECOND_PLACES_MAX: u32 = 6;
const JSONB_WHOLE_DIGITS_MAX: i64 = 131_072;
const JSONB_PLACES_MAX: i64 = 16_383;
/// The year 2000, around which PostgreSQL rounds halves away from zero.
const ROUNDING_ORIGIN_MICROS: i64 = 946_684_800_000_000;
/// The beginning of the year 10000, which no DateTime reaches.
const END_MICROS: i64 = 253_402_300_800_000_000;
const NO_NUL: &str = "no character U+0000";

/// An SQL type that says more than the field's own type. Catalogs contain the variant names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "named after the SQL types")]
pub enum ColumnType {
    SmallInt,
    Real,
    Timestamp,
    Time,
    Json,
    TimestampTz,
    Varchar,
    Char,
    Numeric,
    /// Keeps numbers of any length.
    Jsonb,
    /// The type of the field's enum, and not `text`.
    Enum,
    /// An IP address with an optional prefix length, stored as the text that PostgreSQL writes.
    Inet,
    /// A vector whose components are rounded to floats of 16 bits.
    HalfVec,
}

impl ColumnType {
    /// Every type, with its name in `@column(type:)` and the scalar that holds its values.
    pub const ALL: [(ColumnType, &str, Option<Scalar>); 13] = [
        (ColumnType::SmallInt, "smallint", Some(Scalar::Int)),
        (ColumnType::Real, "real", Some(Scalar::Float)),
        (ColumnType::Numeric, "numeric", Some(Scalar::Decimal)),
        (ColumnType::Varchar, "varchar", Some(Scalar::String)),
        (ColumnType::Char, "char", Some(Scalar::String)),
        (ColumnType::Timestamp, "timestamp", Some(Scalar::DateTime)),
        (ColumnType::TimestampTz, "timestamptz", Some(Scalar::DateTime)),
        (ColumnType::Time, "time", Some(Scalar::String)),
        (ColumnType::Json, "json", Some(Scalar::Json)),
        (ColumnType::Jsonb, "jsonb", Some(Scalar::Json)),
        (ColumnType::Enum, "enum", None),
        (ColumnType::Inet, "inet", Some(Scalar::String)),
        (ColumnType::HalfVec, "halfvec", Some(Scalar::Vector)),
    ];

    /// Reads a type with its modifiers, such as `numeric(38,2)`. `None` if it is unknown, or does not take those.
    pub fn parse(text: &str) -> Option<(ColumnType, Vec<u32>)> {
        let (name, modifiers) = match text.split_once('(') {
            Some((name, rest)) => {
                let numbers = rest.strip_suffix(')')?.split(',').map(|number| number.trim().parse().ok());
                (name, numbers.collect::<Option<Vec<u32>>>()?)
            }
            None => (text, Vec::new()),
        };
        let (found, ..) = ColumnType::ALL.into_iter().find(|(_, each, _)| *each == name)?;
        let fits = match (found, &modifiers[..]) {
            (ColumnType::Varchar | ColumnType::Char, [length]) => (1..=LENGTH_MAX).contains(length),
            (ColumnType::Timestamp | ColumnType::TimestampTz | ColumnType::Time, [places]) => {
                *places <= SECOND_PLACES_MAX
            }
            (ColumnType::Numeric, [digits, scale]) => {
                (1..=NUMERIC_DIGITS_MAX).contains(digits) && *scale <= NUMERIC_DIGITS_MAX
            }
            (found, modifiers) => modifiers.is_empty() && !matches!(found, ColumnType::Char | ColumnType::Numeric),
        };
        fits.then_some((found, modifiers))
    }

    /// The inverse of [`ColumnType::parse`].
    pub fn text(self, modifiers: &[u32]) -> String {
        let (_, name, _) = self.row();
        let numbers = Vec::from_iter(modifiers.iter().map(u32::to_string)).join(",");
        if modifiers.is_empty() { name.to_owned() } else { format!("{name}({numbers})") }
    }

    /// The scalar that holds its values; `None` for an enum.
    pub fn scalar(self) -> Option<Scalar> {
        self.row().2
    }

    /// Whether fields of this kind can have it.
    pub fn suits(self, kind: FieldKind) -> bool {
        self.scalar().map_or(matches!(kind, FieldKind::Enum(_)), |scalar| kind == FieldKind::Scalar(scalar))
    }

    /// Whether [`Field::fit`] could refuse or change a value of `old`, if it had this type with these modifiers.
    pub fn narrows(self, modifiers: &[u32], old: &Field) -> bool {
        match (modifiers, old.column_type()) {
            _ if self == ColumnType::Real && old.computed.is_some() => false,
            _ if self != ColumnType::Real && !self.fits_every_value(modifiers) => false,
            ([new], Some((was, [old]))) if self == was => new < old,
            (_, old) => old != Some((self, modifiers)),
        }
    }

    /// Whether every stored value has passed [`Field::fit`], and not only those of newer releases.
    pub fn fits_every_value(self, modifiers: &[u32]) -> bool {
        !modifiers.is_empty() || matches!(self, ColumnType::Inet | ColumnType::HalfVec)
    }

    fn row(self) -> (ColumnType, &'static str, Option<Scalar>) {
        ColumnType::ALL.into_iter().find(|(each, ..)| *each == self).expect("every type is listed")
    }
}

impl Field {
    /// Its `@column(type:)`, with the modifiers.
    pub fn column_type(&self) -> Option<(ColumnType, &[u32])> {
        let column = self.column.as_ref()?;
        Some((column.column_type?, &column.modifiers))
    }

    /// Coerces an input to the field's scalar, which is `scalar`. [`Field::fit`] comes next.
    ///
    /// # Errors
    /// As [`scalar::coerce`].
    pub fn coerce(&self, scalar: Scalar, input: &Input) -> Result<Value, String> {
        match self.column_type() {
            Some((ColumnType::Jsonb, _)) => scalar::coerce_exact_json(input),
            _ if self.vector.is_some() => self.fit(scalar::coerce(scalar, None, input)?),
            _ => scalar::coerce(scalar, self.precision, input),
        }
    }

    /// A value, or an element of a list, as the field's SQL type keeps it: a timestamp, a `real` or a `halfvec` is rounded, an
    /// address gets its usual form, and a text or a time loses the spaces or zeros at its end that do not count.
    ///
    /// # Errors
    /// A message, if it is too long, has too many digits, or is none that SQL could read or load.
    pub fn fit(&self, value: Value) -> Result<Value, String> {
        if let (Some(space), Value::Bytes(bytes)) = (self.vector, &value) {
            space.check(bytes)?;
        }
        let Some((ty, modifiers)) = self.column_type() else {
            return Ok(value);
        };
        let refusal = |what: &str| Err(format!("Its SQL type {} takes {what}.", ty.text(modifiers)));
        match (value, modifiers) {
            (Value::DateTime(micros), [places]) => Ok(Value::DateTime(rounded(micros, *places))),
            // Earlier releases have indexed computed values as they are.
            (value, []) if self.computed.is_some() && matches!(ty, ColumnType::Real | ColumnType::Time) => Ok(value),
            (Value::Float(number), _) if ty == ColumnType::Real => match nearest_real(number) {
                Some(real) => Ok(Value::Float(real)),
                None => refusal("zero, and magnitudes from 1e-45 to 3.4e38"),
            },
            (Value::String(time), []) if ty == ColumnType::Time => Ok(Value::String(shortest_time(time))),
            (Value::String(time), [places]) if ty == ColumnType::Time => {
                let fraction = time.split_once('.').map_or("", |(_, fraction)| fraction.trim_end_matches('0'));
                if fraction.len() > *places as usize {
                    return refusal(&format!("at most {places} digits after the point"));
                }
                Ok(Value::String(shortest_time(time)))
            }
            (Value::String(text), _) if ty == ColumnType::Inet => match Inet::parse(&text) {
                Some(inet) => Ok(Value::String(inet.to_string())),
                None => refusal("an IP address with an optional prefix length, such as 10.0.0.1 or 2001:db8::/32"),
            },
            (Value::Bytes(bytes), _) if ty == ColumnType::HalfVec => {
                let Some(halves) = vector::components(&bytes).map(half::nearest).collect::<Option<Vec<f32>>>() else {
                    return refusal("numbers of at most 65504 in size");
                };
                let bytes = vector::to_bytes(halves.into_iter());
                // Small components may all have become zero.
                self.vector.map_or(Ok(()), |space| space.check(&bytes)).map(|()| Value::Bytes(bytes))
            }
            (value, _) if ty == ColumnType::Jsonb => outside_jsonb(&value).map_or(Ok(value), refusal),
            (Value::String(text), _) if ty != ColumnType::Json && text.contains('\0') => refusal(NO_NUL),
            (Value::String(mut text), [length]) => {
                let significant = text.trim_end_matches(' ').len();
                let end = text.char_indices().nth(*length as usize).map_or(text.len(), |(end, _)| end);
                if significant > end {
                    return refusal(&format!("at most {length} characters"));
                }
                text.truncate(if ty == ColumnType::Char { significant } else { end });
                Ok(Value::String(text))
            }
            (Value::Decimal(number), [digits, scale]) => {
                let mut number = number.normalize();
                let length = number.mantissa().unsigned_abs().checked_ilog10().map_or(0, |log| log + 1);
                if number.scale() > *scale || length > 0 && length + scale > digits + number.scale() {
                    return refusal(&format!("at most {digits} digits, {scale} of them after the point"));
                }
                // It gets as many zeros as a Decimal has room for. None shows a greater scale, so that one gets none.
                if *scale <= DECIMAL_DIGITS_MAX {
                    number.rescale(*scale);
                }
                Ok(Value::Decimal(number))
            }
            (value, _) => Ok(value),
        }
    }

    /// A value for `@default(uuid: true)`.
    pub fn random_uuid(&self, runtime: &Runtime) -> Value {
        let bits = u128::from(runtime.random()) << 64 | u128::from(runtime.random());
        let uuid = uuid::Builder::from_random_bytes(bits.to_be_bytes()).into_uuid();
        match self.kind {
            FieldKind::Scalar(Scalar::Uuid) => Value::Uuid(DocumentId(uuid.into_bytes())),
            _ => Value::String(uuid.to_string()),
        }
    }
}

/// The shortest decimal of the nearest `f32`: 0.1, and not 0.10000000149. `None` on overflow or underflow.
fn nearest_real(number: f64) -> Option<f64> {
    let real: f32 = format!("{number:e}").parse().ok()?;
    let is_in_range = real.is_finite() && (real != 0.0 || number == 0.0);
    format!("{real:e}").parse().ok().filter(|_| is_in_range)
}

/// A time as SQL writes it, without zeros at the end of its fraction.
fn shortest_time(mut time: String) -> String {
    if time.contains('.') && time.ends_with('0') {
        let trimmed = time.trim_end_matches('0');
        let length = trimmed.strip_suffix('.').unwrap_or(trimmed).len();
        time.truncate(length);
    }
    time
}

/// What `jsonb` demands and a JSON value does not meet.
fn outside_jsonb(value: &Value) -> Option<&'static str> {
    match value {
        Value::String(text) => text.contains('\0').then_some(NO_NUL),
        Value::Bytes(digits) => (!is_numeric(&String::from_utf8_lossy(digits))).then_some("no number that long"),
        Value::List(items) => items.iter().find_map(outside_jsonb),
        Value::Map(members) => members
            .iter()
            .find_map(|(name, each)| name.contains('\0').then_some(NO_NUL).or_else(|| outside_jsonb(each))),
        _ => None,
    }
}

/// Whether a JSON number is within the range of SQL's `numeric`.
fn is_numeric(number: &str) -> bool {
    let (digits, exponent) = number.split_once(['e', 'E']).unwrap_or((number, "0"));
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let length = |digits: &str| i64::try_from(digits.trim_start_matches('-').len()).unwrap_or(i64::MAX);
    let exponents = length(fraction) - JSONB_PLACES_MAX..=JSONB_WHOLE_DIGITS_MAX - length(whole);
    exponent.parse::<i64>().is_ok_and(|exponent| exponents.contains(&exponent))
}

fn rounded(micros: i64, places: u32) -> i64 {
    let (unit, offset) = (10i64.pow(SECOND_PLACES_MAX - places), micros - ROUNDING_ORIGIN_MICROS);
    (ROUNDING_ORIGIN_MICROS + offset.signum() * ((offset.abs() + unit / 2) / unit * unit)).min(END_MICROS - unit)
}
