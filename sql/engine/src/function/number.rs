//! Arithmetic and mathematical functions. Overflow is an error, never a wrapped or an infinite result.

use super::{Body::*, Call, Definition};
use crate::{
    Error, Numeric, Result, Rows, SqlState, Type, Value,
    value::cast::{checked_int, convert},
};

pub(super) static FUNCTIONS: &[Definition] = &[
    ("+ - * / % mod & | #(T, T) T; << >>(T, int4) T for int2 int4 int8", Strict(integers)),
    ("gcd lcm(T, T) T for int4 int8", Strict(integers)),
    ("+ - * / % mod div(numeric, numeric) numeric", Strict(numerics)),
    ("+ - * /(float8, T) float8; + - * /(T, float8) float8; + - * /(T, T) T for float4 float8", Strict(floats)),
    ("+ - @ abs(T) T for int2 int4 int8 numeric float4 float8", Strict(signed)),
    ("~(T) T for int2 int4 int8", Strict(|call| Ok(Value::Int(!call.int(0)?)))),
    ("round trunc(numeric, int4?) numeric; floor ceil ceiling sign trim_scale(numeric) numeric", Strict(rounded)),
    ("scale(numeric) int4", Strict(|call| Ok(call.numeric(0)?.scale().into()))),
    ("^ power pow(T, T) T for float8 numeric", Strict(power)),
    ("sqrt exp ln log log10(float8) float8", Strict(real)),
    ("sqrt exp ln log log10(numeric) numeric; log(numeric, numeric) numeric", Strict(inexact)),
    ("atan2(float8, float8) float8; pi() float8", Strict(real)),
    ("round trunc floor ceil ceiling sign |/ cbrt ||/ degrees radians(float8) float8", Strict(real)),
    ("sin cos tan cot asin acos atan sinh cosh tanh(float8) float8", Strict(real)),
    ("width_bucket(T, T, T, int4) int4 for float8 numeric", Strict(width_bucket)),
    (
        "random() float8",
        Volatile(|call| Ok(Value::Float((call.context.source.random() >> 11) as f64 / (1u64 << 53) as f64))),
    ),
    ("generate_series(T, T, T?) T for int4 int8 numeric", Set(series)),
];

fn integers(call: &Call) -> Result<Value> {
    let (left, right, ty) = (i128::from(call.int(0)?), i128::from(call.int(1)?), call.callee.result);
    let bits = i128::from(ty.length()) * 8;
    let gcd = || {
        std::iter::successors(Some((left.abs(), right.abs())), |(a, b)| Some((*b, a.checked_rem(*b)?)))
            .last()
            .map_or(0, |pair| pair.0)
    };
    let result = match call.name() {
        "+" => left + right,
        "-" => left - right,
        "*" => left * right,
        "/" => left.checked_div(right).ok_or_else(Error::division_by_zero)?,
        "&" => left & right,
        "|" => left | right,
        "#" => left ^ right,
        "<<" => left << (right & (bits.max(32) - 1)) << (128 - bits) >> (128 - bits),
        ">>" => left >> (right & (bits.max(32) - 1)),
        "gcd" => gcd(),
        "lcm" => (left * right).abs().checked_div(gcd()).unwrap_or(0),
        _ => left.checked_rem(right).ok_or_else(Error::division_by_zero)?,
    };
    checked_int(result, ty)
}

fn numerics(call: &Call) -> Result<Value> {
    let operation = match call.name() {
        "+" => Numeric::plus,
        "-" => Numeric::minus,
        "*" => Numeric::times,
        "/" => Numeric::divide,
        "div" => Numeric::divide_whole,
        _ => Numeric::remainder,
    };
    operation(&call.numeric(0)?, &call.numeric(1)?).map(Value::Numeric)
}

fn floats(call: &Call) -> Result<Value> {
    let (left, right) = (call.float(0)?, call.float(1)?);
    let result = match call.name() {
        "+" => left + right,
        "-" => left - right,
        "*" => left * right,
        _ if right == 0.0 && !left.is_nan() => return Err(Error::division_by_zero()),
        _ => left / right,
    };
    if result == 0.0 && left != 0.0 && right != 0.0 && right.is_finite() && matches!(call.name(), "*" | "/") {
        return Err(Error::out_of_range("value"));
    }
    finite(result, call)
}

/// Returns a float as the call's result, unless it has overflowed.
fn finite(result: f64, call: &Call) -> Result<Value> {
    if result.is_infinite() && !call.args.iter().any(|arg| matches!(arg, Value::Float(float) if float.is_infinite())) {
        return Err(Error::out_of_range("value"));
    }
    convert(Value::Float(result), Type::Float8, call.callee.result, call.session())
}

fn signed(call: &Call) -> Result<Value> {
    let is_negative = |value: &Value| super::float(value).is_ok_and(f64::is_sign_negative);
    match &call.args[0] {
        value if call.name() == "+" || (call.name() != "-" && !is_negative(value)) => Ok(value.clone()),
        Value::Int(int) => checked_int(-i128::from(*int), call.callee.result),
        Value::Float(float) => Ok(Value::Float(-float)),
        _ => Ok(call.numeric(0)?.negated().into()),
    }
}

fn rounded(call: &Call) -> Result<Value> {
    let (number, places) = (call.numeric(0)?, call.int_or(1, 0)?);
    Ok(Value::Numeric(match call.name() {
        "round" => number.round(places),
        "trunc" => number.truncate(places),
        "floor" => number.floor(),
        "sign" => number.signum().into(),
        "trim_scale" => number.trimmed(),
        _ => number.negated().floor().negated(),
    }))
}

fn power(call: &Call) -> Result<Value> {
    let undefined = || Error::new(SqlState::INVALID_ARGUMENT_FOR_POWER_FUNCTION, "the power is undefined");
    if let [Value::Numeric(base), Value::Numeric(exponent)] = call.args {
        let is_whole = exponent.trimmed().scale() == 0;
        let power = match exponent.to_i64().filter(|_| is_whole).map(i32::try_from) {
            _ if (base.is_zero() && exponent.signum() < 0) || (base.signum() < 0 && !is_whole) => Err(undefined()),
            Some(Ok(exponent)) => base.power(exponent),
            _ if base.signum() < 0 && !exponent.remainder(&2.into())?.is_zero() => {
                base.abs().real_power(exponent).map(|power| power.negated())
            }
            _ => base.abs().real_power(exponent),
        };
        return power.map(Value::Numeric);
    }
    let (base, exponent) = (call.float(0)?, call.float(1)?);
    match base.powf(exponent) {
        _ if (base == 0.0 && exponent < 0.0) || (base < 0.0 && exponent.fract().abs() > 0.0) => Err(undefined()),
        0.0 if base.is_normal() && exponent.is_finite() => Err(Error::out_of_range("value")),
        power => finite(power, call),
    }
}

/// The functions of a `numeric` whose results are rounded.
fn inexact(call: &Call) -> Result<Value> {
    let number = call.numeric(call.args.len() - 1)?;
    let base = if call.args.len() > 1 { call.numeric(0)? } else { 10.into() };
    Ok(Value::Numeric(match call.name() {
        "sqrt" if number.signum() < 0 => return Err(negative_root()),
        "sqrt" => number.sqrt(None),
        "exp" => number.exp()?,
        _ if number.signum() <= 0 || base.signum() <= 0 => return Err(undefined_logarithm()),
        "ln" => number.ln()?,
        _ => number.log(&base)?,
    }))
}

fn negative_root() -> Error {
    Error::new(SqlState::INVALID_ARGUMENT_FOR_POWER_FUNCTION, "cannot take square root of a negative number")
}

fn undefined_logarithm() -> Error {
    Error::new(SqlState::INVALID_ARGUMENT_FOR_LOGARITHM, "cannot take logarithm of zero or a negative number")
}

fn real(call: &Call) -> Result<Value> {
    let x = if call.args.is_empty() { 0.0 } else { call.float(0)? };
    let y = if call.args.len() < 2 { 1.0 } else { call.float(1)? };
    let result = match call.name() {
        "sqrt" | "|/" if x < 0.0 => return Err(negative_root()),
        "sqrt" | "|/" => x.sqrt(),
        "ln" | "log" | "log10" if x <= 0.0 => return Err(undefined_logarithm()),
        "asin" | "acos" if x.abs() > 1.0 => return Err(Error::out_of_range("input is")),
        "ln" => x.ln(),
        "log" | "log10" => x.log10(),
        "exp" => x.exp(),
        "cbrt" | "||/" => x.cbrt(),
        "round" => x.round_ties_even(),
        "trunc" => x.trunc(),
        "floor" => x.floor(),
        "ceil" | "ceiling" => x.ceil(),
        "sign" => f64::from(i8::from(x > 0.0) - i8::from(x < 0.0)),
        "degrees" => x.to_degrees(),
        "radians" => x.to_radians(),
        "sin" => x.sin(),
        "cos" => x.cos(),
        "tan" => x.tan(),
        "cot" => x.tan().recip(),
        "asin" => x.asin(),
        "acos" => x.acos(),
        "atan" => x.atan(),
        "atan2" => x.atan2(y),
        "sinh" => x.sinh(),
        "cosh" => x.cosh(),
        "tanh" => x.tanh(),
        _ => std::f64::consts::PI,
    };
    finite(result, call)
}

fn width_bucket(call: &Call) -> Result<Value> {
    let exact = |at| if let Value::Float(float) = call.args[at] { Numeric::from_f64(float) } else { call.numeric(at) };
    let (offset, width, count) = (exact(0)?.minus(&exact(1)?)?, exact(2)?.minus(&exact(1)?)?, call.int(3)?);
    if count <= 0 || width.is_zero() {
        return Err(Error::new(
            SqlState::INVALID_ARGUMENT_FOR_WIDTH_BUCKET_FUNCTION,
            "width_bucket needs two different bounds and a count greater than zero",
        ));
    }
    let bucket = offset.times(&count.into())?.divide_whole(&width)?.to_i64().unwrap_or(count).min(count);
    checked_int(if offset.signum() * width.signum() < 0 { 0 } else { i128::from(bucket) + 1 }, Type::Int4)
}

fn series(call: &Call) -> Result<Rows> {
    let step = if call.args.len() > 2 { call.numeric(2)? } else { 1.into() };
    let (sign, int_step) = (step.signum(), step.to_i64().unwrap_or(0));
    super::array::series(call, sign, move |value| match value {
        Value::Int(int) => Ok(int.checked_add(int_step).map(Value::Int)),
        other => Ok(Some(super::numeric(other)?.plus(&step)?.into())),
    })
}
