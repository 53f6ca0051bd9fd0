//! Functions and operators of `inet`. Those that return a `cidr` do not exist here.

use std::cmp::Ordering;

use super::{Body::*, Call, Definition};
use crate::{Error, Inet, Result, Value};

pub(super) static FUNCTIONS: &[Definition] = &[
    ("host(inet) text", Strict(|call| Ok(inet(call, 0)?.host().into()))),
    ("abbrev(inet) text", Strict(|call| Ok(inet(call, 0)?.to_string().into()))),
    ("family(inet) int4", Strict(|call| Ok(Value::Int(if inet(call, 0)?.address().is_ipv4() { 4 } else { 6 })))),
    ("masklen(inet) int4", Strict(|call| Ok(Value::Int(inet(call, 0)?.prefix().into())))),
    ("set_masklen(inet, int4) inet", Strict(with_prefix)),
    ("netmask hostmask broadcast ~(inet) inet", Strict(mask)),
    ("inet_same_family(inet, inet) bool", Strict(|call| Ok((inet(call, 0)?.width() == inet(call, 1)?.width()).into()))),
    ("<< <<= >> >>= &&(inet, inet) bool", Strict(contains)),
    ("& |(inet, inet) inet", Strict(bitwise)),
    ("+ -(inet, int8) inet; +(int8, inet) inet", Strict(offset)),
    ("-(inet, inet) int8", Strict(distance)),
];

fn inet(call: &Call, at: usize) -> Result<Inet> {
    if let Value::Inet(inet) = call.args[at] { Ok(inet) } else { Err(Error::mistyped("inet")) }
}

fn of_one_family(call: &Call) -> Result<(Inet, Inet)> {
    let (left, right) = (inet(call, 0)?, inet(call, 1)?);
    if left.width() != right.width() {
        return Err(Error::invalid_argument(format!("cannot apply {} to inet values of different sizes", call.name())));
    }
    Ok((left, right))
}

/// A length of -1 stands for the whole address.
fn with_prefix(call: &Call) -> Result<Value> {
    let (address, length) = (inet(call, 0)?.address(), call.int(1)?);
    let changed = match length {
        -1 => Some(Inet::from(address)),
        _ => u8::try_from(length).ok().and_then(|prefix| Inet::new(address, prefix)),
    };
    changed.map(Value::Inet).ok_or_else(|| Error::invalid_argument(format!("invalid mask length: {length}")))
}

fn mask(call: &Call) -> Result<Value> {
    let inet = inet(call, 0)?;
    let whole = Inet::from(inet.address());
    Ok(Value::Inet(match call.name() {
        "netmask" => whole.with_bits(!inet.host_mask()),
        "hostmask" => whole.with_bits(inet.host_mask()),
        "broadcast" => inet.with_bits(inet.bits() | inet.host_mask()),
        _ => inet.with_bits(!inet.bits()),
    }))
}

fn contains(call: &Call) -> Result<Value> {
    let (left, right) = (inet(call, 0)?, inet(call, 1)?);
    let has_prefixes = match left.prefix().cmp(&right.prefix()) {
        Ordering::Greater => !call.name().starts_with('>'),
        Ordering::Equal => !matches!(call.name(), "<<" | ">>"),
        Ordering::Less => !call.name().starts_with('<'),
    };
    Ok((has_prefixes && left.compare_networks(right).is_eq()).into())
}

/// The result has the longer prefix.
fn bitwise(call: &Call) -> Result<Value> {
    let (left, right) = of_one_family(call)?;
    let bits = if call.name() == "&" { left.bits() & right.bits() } else { left.bits() | right.bits() };
    Ok(Value::Inet(std::cmp::max_by_key(left, right, |inet| inet.prefix()).with_bits(bits)))
}

fn offset(call: &Call) -> Result<Value> {
    let at = usize::from(matches!(call.args[0], Value::Int(_)));
    let (inet, amount) = (inet(call, at)?, i128::from(call.int(1 - at)?));
    let bits = inet.bits().checked_add_signed(if call.name() == "-" { -amount } else { amount });
    let moved = bits.map(|bits| inet.with_bits(bits)).filter(|moved| Some(moved.bits()) == bits);
    moved.map(Value::Inet).ok_or_else(|| Error::out_of_range("result is"))
}

/// As in PostgreSQL, the difference of two IPv6 addresses wraps around.
fn distance(call: &Call) -> Result<Value> {
    let (left, right) = of_one_family(call)?;
    let difference = left.bits().wrapping_sub(right.bits()).cast_signed();
    i64::try_from(difference).map(Value::Int).map_err(|_| Error::out_of_range("result is"))
}
