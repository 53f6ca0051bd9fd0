//! Arrays, and the functions that take values of any type.

use std::{collections::BTreeSet, sync::Arc};

use super::{Body::*, Call, Definition, column};
use crate::{
    Array, Error, Result, Rows, Type, Value,
    value::{bounded, text::join},
};

pub(super) static FUNCTIONS: &[Definition] = &[
    (
        "[](_E, int4) E",
        Strict(|call| {
            Ok(usize::try_from(call.int(1)? - lower(call)?)
                .ok()
                .and_then(|at| call.array(0).ok()?.items.get(at).cloned())
                .into())
        }),
    ),
    ("[:](_E, int4, int4) _E", Strict(slice)),
    ("|| array_cat(_E, _E) _E; || array_append(_E, E) _E; || array_prepend(E, _E) _E", Lax(concatenate)),
    ("@> <@ &&(_E, _E) bool", Strict(contains)),
    (
        "cardinality(_E) int4; array_ndims(_E) int4; array_length array_lower array_upper(_E, int4) int4",
        Strict(measure),
    ),
    ("array_position(_E, E) int4; array_positions(_E, E) _int4", Lax(positions)),
    ("array_remove(_E, E) _E; array_replace(_E, E, E) _E", Lax(replace)),
    ("array_to_string(_E, text, text?) text", Lax(to_string)),
    ("string_to_array(text, text, text?) _text", Lax(split)),
    ("unnest(_E) E", Set(|call| Ok(column(call.array(0)?.items.clone())))),
    ("generate_subscripts(_E, int4, bool?) int4", Set(subscripts)),
    (
        "_pg_expandarray(_E) x:E n:int4",
        Set(|call| {
            Ok(Box::new(call.array(0)?.items.clone().into_iter().zip(1..).map(|(x, n)| Ok(vec![x, Value::Int(n)]))))
        }),
    ),
    ("greatest(E, E*) E", Lax(|call| Ok(call.args.iter().rev().filter(|arg| !arg.is_null()).max().cloned().into()))),
    ("least(E, E*) E", Lax(|call| Ok(call.args.iter().min().cloned().into()))),
    ("nullif(E, any) E", Lax(null_if)),
    (
        "num_nulls num_nonnulls(any, any*) int4",
        Lax(|call| {
            Ok(Value::Int(call.args.iter().filter(|arg| arg.is_null() == (call.name() == "num_nulls")).count() as i64))
        }),
    ),
];

/// Returns the values from the first argument to the second. `sign` is that of the step that `next` takes.
pub(super) fn series(
    call: &Call,
    sign: i64,
    next: impl Fn(&Value) -> Result<Option<Value>> + Send + 'static,
) -> Result<Rows> {
    if sign == 0 {
        return Err(Error::invalid_argument("step size cannot equal zero"));
    }
    let end = call.args[1].clone();
    let values =
        std::iter::successors(Some(Ok(call.args[0].clone())), move |last| next(last.as_ref().ok()?).transpose());
    let within = values.take_while(move |value| !value.as_ref().is_ok_and(|value| value.cmp(&end) as i64 == sign));
    Ok(Box::new(within.map(|value| value.map(|value| vec![value]))))
}

fn lower(call: &Call) -> Result<i64> {
    Ok(call.array(0)?.lower.into())
}

fn slice(call: &Call) -> Result<Value> {
    let items = &call.array(0)?.items;
    let position = |subscript: i64| Ok((subscript - lower(call)?).clamp(0, items.len() as i64) as usize);
    Ok(Value::array(items.get(position(call.int(1)?)?..position(call.int(2)? + 1)?).unwrap_or_default().to_vec()))
}

fn concatenate(call: &Call) -> Result<Value> {
    let (mut items, mut lower, mut given) = (Vec::new(), None, false);
    for (arg, ty) in call.args.iter().zip(&call.callee.types) {
        match (arg, ty) {
            (Value::Array(array), _) => {
                lower = lower.or(array.items.first().map(|_| array.lower));
                items.extend_from_slice(&array.items);
            }
            (_, Type::Array(_)) => continue,
            (item, _) => items.push(item.clone()),
        }
        given = true;
    }
    Ok(given.then(|| Value::Array(Arc::new(Array { items, lower: lower.unwrap_or(1) }))).into())
}

fn contains(call: &Call) -> Result<Value> {
    let whole = usize::from(call.name() == "<@");
    let held: BTreeSet<&Value> = call.array(whole)?.items.iter().filter(|item| !item.is_null()).collect();
    let mut wanted = call.array(1 - whole)?.items.iter();
    Ok(Value::Bool(if call.name() == "&&" {
        wanted.any(|item| held.contains(item))
    } else {
        wanted.all(|item| held.contains(item))
    }))
}

fn measure(call: &Call) -> Result<Value> {
    let length = call.array(0)?.items.len() as i64;
    Ok(Value::Int(match call.name() {
        "cardinality" => length,
        _ if length == 0 || call.int_or(1, 1)? != 1 => return Ok(Value::Null),
        "array_ndims" => 1,
        "array_length" => length,
        "array_lower" => lower(call)?,
        _ => lower(call)? + length - 1,
    }))
}

fn positions(call: &Call) -> Result<Value> {
    let Value::Array(array) = &call.args[0] else { return Ok(Value::Null) };
    let mut found = array
        .items
        .iter()
        .zip(lower(call)?..)
        .filter(|(item, _)| **item == call.args[1])
        .map(|found| Value::Int(found.1));
    Ok(if call.callee.result == Type::Int4 { found.next().into() } else { Value::array(found) })
}

fn replace(call: &Call) -> Result<Value> {
    let Value::Array(array) = &call.args[0] else { return Ok(Value::Null) };
    let items = array.items.iter().filter_map(|item| if *item == call.args[1] { call.args.get(2) } else { Some(item) });
    Ok(Value::Array(Arc::new(Array { items: items.cloned().collect(), lower: array.lower })))
}

fn to_string(call: &Call) -> Result<Value> {
    let (Value::Array(array), Value::Text(separator)) = (&call.args[0], &call.args[1]) else { return Ok(Value::Null) };
    let element = call.callee.types[0].element().unwrap_or(Type::Text);
    let items = array.items.iter().map(|item| if item.is_null() { call.args.get(2).unwrap_or(item) } else { item });
    Ok(join(items.filter(|item| !item.is_null()).map(|item| item.to_text(element, call.session())), separator)?.into())
}

fn split(call: &Call) -> Result<Value> {
    let Value::Text(text) = &call.args[0] else { return Ok(Value::Null) };
    let item = |part: &str| Some(Value::from(part)).filter(|item| Some(item) != call.args.get(2)).into();
    Ok(Value::array(match &call.args[1] {
        _ if text.is_empty() => Vec::new(),
        Value::Text(separator) if separator.is_empty() => vec![item(text)],
        Value::Text(separator) => bounded(text.split(&**separator).map(item).map(Ok))?,
        _ => bounded(text.split_inclusive(|_| true).map(item).map(Ok))?,
    }))
}

fn subscripts(call: &Call) -> Result<Rows> {
    let count = if call.int(1)? == 1 { call.array(0)?.items.len() } else { 0 };
    let mut subscripts: Vec<Value> = (lower(call)?..).take(count).map(Value::Int).collect();
    if call.args.get(2).is_some_and(Value::is_true) {
        subscripts.reverse();
    }
    Ok(column(subscripts))
}

/// The binder has converted the second argument to the type in which the two are compared.
fn null_if(call: &Call) -> Result<Value> {
    let compared = call.args[0].clone().cast(call.callee.types[0], call.callee.types[1], call.session())?;
    Ok((compared != call.args[1]).then(|| call.args[0].clone()).into())
}
