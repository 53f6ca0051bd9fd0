//! `increment` and `multiply`. Integers and decimals stay exact, except that a product is rounded to a declared scale.

use crate::catalog::{Collection, Field, FieldKind};
use crate::input_path::InputPath;
use crate::{ApiError, Code, Input, scalar};
use num_bigint::{BigInt, Sign};
use vivarium_storage::Value;
use vivarium_storage::value::Decimal;

/// How an update combines a stored number with its operand.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Arithmetic {
    Increment,
    Multiply,
}

impl Arithmetic {
    /// Its argument in the API.
    pub(super) fn argument(self) -> &'static str {
        match self {
            Arithmetic::Increment => "increment",
            Arithmetic::Multiply => "multiply",
        }
    }

    /// An amount or a factor, in the field's own type.
    pub(super) fn operand(
        self,
        collection: &Collection,
        field: &Field,
        input: &Input,
        path: &InputPath<'_>,
    ) -> Result<Value, ApiError> {
        let FieldKind::Scalar(scalar) = field.kind else { unreachable!("only numbers take increments") };
        if *input == Input::Null {
            let message = format!("{} takes a number, not null: leave the field out.", self.argument());
            return Err(path.fail(Code::BadUserInput, message));
        }
        let named = |message| path.bad_value(&collection.name, &field.name, &format!(": {message}"));
        scalar::coerce(scalar, None, input).map_err(named)
    }

    /// The result, as the field stores it.
    pub(super) fn apply(self, field: &Field, there: Value, by: &Value) -> Result<Value, String> {
        let FieldKind::Scalar(scalar) = field.kind else { unreachable!("only numbers take increments") };
        let adds = self == Arithmetic::Increment;
        let (verb, noun) = if adds { ("add to", "sum") } else { ("multiply", "product") };
        let result = match (there, by) {
            (Value::Null, _) => return Err(format!("there is no number to {verb}: set one with data.")),
            (Value::Int(there), Value::Int(by)) if adds => there.checked_add(*by).map(Input::Int),
            (Value::Int(there), Value::Int(by)) => there.checked_mul(*by).map(Input::Int),
            (Value::Float(there), Value::Float(by)) => {
                let result = if adds { there + by } else { there * by };
                result.is_finite().then(|| Input::Number(format!("{result:e}")))
            }
            (Value::Decimal(there), Value::Decimal(by)) => {
                let result = if adds { sum(there, *by) } else { product(there, *by, declared_scale(field)) };
                result.map(|result| Input::String(result.to_string()))
            }
            (there, by) => unreachable!("a field has one type of number, not {there:?} and {by:?}"),
        };
        let result = result.ok_or_else(|| format!("the {noun} does not fit."))?;
        field.fit(scalar::coerce(scalar, field.precision, &result)?)
    }
}

/// The scale of `@precision`, or of SQL's `numeric`.
fn declared_scale(field: &Field) -> Option<u32> {
    let of_column = || field.column_type().and_then(|(_, modifiers)| modifiers.get(1).copied());
    field.precision.map(|precision| precision.scale).or_else(of_column)
}

/// `None` if it has more digits than a Decimal holds, and would be rounded.
fn sum(one: Decimal, other: Decimal) -> Option<Decimal> {
    one.checked_add(other).filter(|sum| sum.checked_sub(one) == Some(other) && sum.checked_sub(other) == Some(one))
}

/// Rounded half away from zero to `scale_max`, with no more zeros at its end than `there` has places. `None` as above.
fn product(there: Decimal, factor: Decimal, scale_max: Option<u32>) -> Option<Decimal> {
    let mut mantissa = BigInt::from(there.mantissa()) * factor.mantissa();
    let mut scale = there.scale() + factor.scale();
    if let Some(kept) = scale_max.filter(|kept| *kept < scale) {
        let unit = BigInt::from(10_u32).pow(scale - kept);
        let half = &unit / if mantissa.sign() == Sign::Minus { -2_i32 } else { 2 };
        mantissa = (mantissa + half) / unit;
        scale = kept;
    }
    loop {
        let fitting = i128::try_from(&mantissa).ok().and_then(|it| Decimal::try_from_i128_with_scale(it, scale).ok());
        let ends_in_zero = scale > 0 && &mantissa % 10_u32 == BigInt::ZERO;
        if !ends_in_zero || fitting.is_some() && scale <= there.scale() {
            return fitting;
        }
        (mantissa, scale) = (mantissa / 10_u32, scale - 1);
    }
}
