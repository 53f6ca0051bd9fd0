//! Arithmetic, comparisons and casts of whole columns, in loops that the compiler vectorises.
//!
//! Invariant: a result is identical to that of the operation on each row. Where a row might fail, or a number might not
//! fit in 64 bits, there is none, and the caller applies the operation to each value.

use crate::{
    ColumnValues, Comparison, Type, Unit,
    batch::{Packed, SCALE_MAX, power_of_ten},
    function::{Body, Callee},
    plan::Op,
};

/// Two numbers of so many bits can be added without overflow.
const ADDEND_BITS_MAX: u32 = 62;
/// Integers of so many bits are floats exactly.
const FLOAT_BITS_MAX: u32 = 53;
/// Finite dates have at most so many bits.
const DATE_BITS_MAX: u32 = 22;

/// Applies an operation to `rows` rows.
pub(super) fn apply(op: &Op, args: &[ColumnValues], rows: usize) -> Option<Packed> {
    let flags = |flags: Vec<bool>| Packed::new(Unit::Bool, flags.into_iter().map(i64::from).collect(), Vec::new());
    match (op, args) {
        (Op::IsNull, [arg]) if arg.as_packed().is_some() => Some(flags(arg.nulls(rows))),
        (Op::IsNotNull, [arg]) if arg.as_packed().is_some() => {
            Some(flags(arg.nulls(rows)).map(Unit::Bool, |it| 1 - it))
        }
        (Op::Not, [arg]) => Some(arg.as_packed()?.map(Unit::Bool, |truth| 1 - truth)),
        (Op::Compare(comparison), [left, right]) => {
            compare(*comparison, &*left.to_packed(rows)?, &*right.to_packed(rows)?)
        }
        (Op::Cast(from, to), [arg]) if from.is_number() || *from == Type::Bool => cast(arg.as_packed()?, *to),
        (Op::Fit(Type::Numeric, modifier @ 4.., _), [arg]) => {
            let fitted = round(arg.as_packed()?, i64::from(modifier - 4) & 0xffff)?;
            let limit = 10_u64.checked_pow((modifier - 4).cast_unsigned() >> 16).unwrap_or(u64::MAX);
            fitted.numbers.iter().fold(true, |all, number| all & (number.unsigned_abs() < limit)).then_some(fitted)
        }
        (Op::Call(callee), _) if matches!(callee.body, Body::Strict(_) | Body::Lax(_)) => call(callee, args, rows),
        _ => None,
    }
}

fn call(callee: &Callee, args: &[ColumnValues], rows: usize) -> Option<Packed> {
    match (callee.name.as_str(), args) {
        (name @ ("+" | "-" | "*" | "/" | "%" | "mod"), [left, right]) => {
            let (left, right) = (left.to_packed(rows)?, right.to_packed(rows)?);
            match (left.unit, right.unit, callee.result) {
                (Unit::Int, Unit::Int, ty) => fitting(integers(name, &left, &right)?, ty),
                (Unit::Numeric(_), Unit::Numeric(_), Type::Numeric) => numerics(name, &left, &right),
                (Unit::Float, Unit::Float, Type::Float8) => floats(name, &left, &right),
                (Unit::Date, Unit::Date, Type::Int4) if left.bits().max(right.bits()) <= DATE_BITS_MAX => {
                    integers(name, &left, &right)
                }
                _ => None,
            }
        }
        ("-", [arg]) => signed(arg.as_packed()?, callee.result, i64::wrapping_neg),
        ("abs" | "@", [arg]) => signed(arg.as_packed()?, callee.result, i64::wrapping_abs),
        ("round", [arg]) => round(arg.as_packed()?, 0),
        ("round", [arg, places]) => round(arg.as_packed()?, places.as_constant()?.as_int().ok()?),
        ("nullif", [left, right]) => {
            let left = left.as_packed()?;
            let equal = compare(Comparison::Equal, left, &*right.to_packed(rows)?)?;
            let nulls = equal.numbers.iter().enumerate().map(|(row, is_equal)| left.is_null(row) | (*is_equal != 0));
            Some(Packed::new(left.unit, left.numbers.clone(), nulls.collect()).showing(left.scales.clone()))
        }
        _ => None,
    }
}

fn integers(name: &str, left: &Packed, right: &Packed) -> Option<Packed> {
    let operands = Operands { left: &left.numbers, right: &right.numbers, nulls: either_null(left, right) };
    let (left_bits, right_bits) = (left.bits(), right.bits());
    // The result of a division by zero fits no type.
    Some(match name {
        _ if left_bits.max(right_bits) > ADDEND_BITS_MAX => return None,
        "+" => operands.zip(Unit::Int, i64::wrapping_add),
        "-" => operands.zip(Unit::Int, i64::wrapping_sub),
        "*" if left_bits + right_bits <= ADDEND_BITS_MAX => operands.zip(Unit::Int, i64::wrapping_mul),
        "*" => return None,
        "/" => operands.zip(Unit::Int, |left, right| left.checked_div(right).unwrap_or(i64::MIN)),
        _ => operands.zip(Unit::Int, |left, right| left.checked_rem(right).unwrap_or(i64::MIN)),
    })
}

/// Returns the integers, if they are sure to be values of the type.
fn fitting(integers: Packed, ty: Type) -> Option<Packed> {
    let bits_max = match ty {
        Type::Int2 => i16::BITS - 1,
        Type::Int4 => i32::BITS - 1,
        Type::Int8 => ADDEND_BITS_MAX,
        _ => return None,
    };
    (integers.bits() <= bits_max).then_some(integers)
}

fn numerics(name: &str, left: &Packed, right: &Packed) -> Option<Packed> {
    let (nulls, is_uniform) = (either_null(left, right), left.scales.is_empty() && right.scales.is_empty());
    let scales = |of: fn(u8, u8) -> u8| -> Vec<u8> {
        let rows = if is_uniform { 0 } else { left.numbers.len() };
        (0..rows).map(|row| of(left.scale(row), right.scale(row))).collect()
    };
    if name == "*" {
        let scale = left.unit.scale().checked_add(right.unit.scale()).filter(|scale| *scale <= SCALE_MAX)?;
        let product = Packed { unit: Unit::Numeric(scale), ..integers(name, left, right)? };
        return Some(product.showing(scales(u8::wrapping_add)));
    }
    let unit = left.unit.common(right.unit).filter(|_| left.bits().max(right.bits()) <= ADDEND_BITS_MAX)?;
    let operands = Operands { left: &left.numbers_in(unit)?, right: &right.numbers_in(unit)?, nulls };
    let sum = match name {
        "+" => operands.zip(unit, i64::wrapping_add),
        "-" => operands.zip(unit, i64::wrapping_sub),
        _ => return None,
    };
    Some(sum.showing(scales(u8::max)))
}

fn floats(name: &str, left: &Packed, right: &Packed) -> Option<Packed> {
    let operands = Operands { left: &left.numbers, right: &right.numbers, nulls: either_null(left, right) };
    // Underflow is an error too.
    let checked = |result: f64, left: f64, right: f64| {
        if result == 0.0 && left != 0.0 && right != 0.0 { f64::NAN } else { result }
    };
    let result = match name {
        "+" => operands.zip_floats(|left, right| left + right),
        "-" => operands.zip_floats(|left, right| left - right),
        "*" => operands.zip_floats(|left, right| checked(left * right, left, right)),
        "/" => operands.zip_floats(|left, right| checked(left / right, left, right)),
        _ => return None,
    };
    are_finite(&result).then_some(result)
}

fn signed(arg: &Packed, ty: Type, function: impl Fn(i64) -> i64) -> Option<Packed> {
    let result = (arg.bits() <= ADDEND_BITS_MAX).then(|| arg.map(arg.unit, function))?;
    match arg.unit {
        Unit::Int => fitting(result, ty),
        Unit::Numeric(_) => Some(result.showing(arg.scales.clone())),
        _ => None,
    }
}

fn compare(comparison: Comparison, left: &Packed, right: &Packed) -> Option<Packed> {
    let unit = left.unit.common(right.unit)?;
    if unit == Unit::Float {
        // Adding zero turns -0 into 0. The bits of negative floats descend.
        let rank = |bits: i64| match of_float(float(bits) + 0.0) {
            negative @ ..0 => negative ^ i64::MAX,
            positive => positive,
        };
        let ranks = |floats: &Packed| are_finite(floats).then(|| floats.map(Unit::Int, rank));
        return compare(comparison, &ranks(left)?, &ranks(right)?);
    }
    let nulls = either_null(left, right);
    let operands = Operands { left: &left.numbers_in(unit)?, right: &right.numbers_in(unit)?, nulls };
    Some(match comparison {
        Comparison::Equal => operands.zip(Unit::Bool, |left, right| (left == right).into()),
        Comparison::NotEqual => operands.zip(Unit::Bool, |left, right| (left != right).into()),
        Comparison::Less => operands.zip(Unit::Bool, |left, right| (left < right).into()),
        Comparison::LessOrEqual => operands.zip(Unit::Bool, |left, right| (left <= right).into()),
        Comparison::Greater => operands.zip(Unit::Bool, |left, right| (left > right).into()),
        Comparison::GreaterOrEqual => operands.zip(Unit::Bool, |left, right| (left >= right).into()),
    })
}

fn cast(arg: &Packed, to: Type) -> Option<Packed> {
    match (arg.unit, to) {
        (Unit::Int, Type::Numeric) => Some(Packed { unit: Unit::Numeric(0), ..arg.clone() }),
        (Unit::Int, Type::Float8) => Some(arg.map(Unit::Float, |int| of_float(int as f64))),
        (Unit::Int | Unit::Bool, _) => fitting(Packed { unit: Unit::Int, ..arg.clone() }, to),
        // The quotient of two exact floats is the float nearest to the number.
        (Unit::Numeric(scale @ ..=SCALE_MAX), Type::Float8) if arg.bits() <= FLOAT_BITS_MAX => {
            let divisor = power_of_ten(scale) as f64;
            Some(arg.map(Unit::Float, |digits| of_float(digits as f64 / divisor)))
        }
        (Unit::Numeric(_), _) if to.is_integer() => fitting(Packed { unit: Unit::Int, ..round(arg, 0)? }, to),
        _ => None,
    }
}

/// Rounds numerics half away from zero.
fn round(arg: &Packed, places: i64) -> Option<Packed> {
    let unit = Unit::Numeric(places.try_into().ok()?);
    let common = arg.unit.common(unit).filter(|_| arg.bits() <= ADDEND_BITS_MAX)?;
    if common == unit {
        return Some(Packed::new(unit, arg.numbers_in(unit)?.into_owned(), arg.nulls.clone()));
    }
    let divisor = power_of_ten(common.scale() - unit.scale());
    Some(arg.map(unit, |digits| (digits + digits.signum() * (divisor / 2)) / divisor))
}

/// The numbers of two columns, and the rows in which one of them is null.
struct Operands<'a> {
    left: &'a [i64],
    right: &'a [i64],
    nulls: Vec<bool>,
}

impl Operands<'_> {
    fn zip(self, unit: Unit, function: impl Fn(i64, i64) -> i64) -> Packed {
        let numbers = self.left.iter().zip(self.right).map(|(left, right)| function(*left, *right));
        Packed::new(unit, numbers.collect(), self.nulls)
    }

    fn zip_floats(self, function: impl Fn(f64, f64) -> f64) -> Packed {
        self.zip(Unit::Float, |left, right| of_float(function(float(left), float(right))))
    }
}

fn either_null(left: &Packed, right: &Packed) -> Vec<bool> {
    match (&left.nulls[..], &right.nulls[..]) {
        (nulls, []) | ([], nulls) => nulls.to_vec(),
        (left, right) => left.iter().zip(right).map(|(left, right)| left | right).collect(),
    }
}

fn are_finite(floats: &Packed) -> bool {
    floats.numbers.iter().fold(true, |all, bits| all & float(*bits).is_finite())
}

#[inline]
pub(super) fn float(bits: i64) -> f64 {
    f64::from_bits(bits.cast_unsigned())
}

#[inline]
fn of_float(float: f64) -> i64 {
    float.to_bits().cast_signed()
}
