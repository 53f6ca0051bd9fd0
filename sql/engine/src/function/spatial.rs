//! Functions of positions. The host computes their distances, so that its scans and the engine agree on an order.

use super::{Body::*, Call, Definition};
use crate::{Error, Result, SqlState, Value};

pub(super) static FUNCTIONS: &[Definition] = &[
    ("point(float8, float8) point", Strict(|call| Ok(Value::position([call.float(0)?, call.float(1)?])))),
    (
        "[](point, int4) float8",
        Strict(|call| Ok(usize::try_from(call.int(1)?).ok().and_then(|at| call.args[0].coordinates().nth(at)).into())),
    ),
    ("meters(point, point) float8", Host { volatile: false }),
    ("<-> <=> <#> l2_distance cosine_distance inner_product(T, T) float8 for vector halfvec", Host { volatile: false }),
    ("<+> l1_distance(T, T) float8 for vector halfvec", Strict(taxicab_distance)),
    ("vector_dims(T) int4 for vector halfvec", Strict(|call| Ok(Value::Int(call.args[0].components().len() as i64)))),
    (
        "vector_norm(vector) float8; l2_norm(halfvec) float8",
        Strict(|call| {
            Ok(call.args[0].components().iter().map(|it| f64::from(*it) * f64::from(*it)).sum::<f64>().sqrt().into())
        }),
    ),
];

/// Whether a function measures between two positions, which the host has to compute.
pub fn is_distance(name: &str) -> bool {
    matches!(name, "meters" | "<->" | "<=>" | "<#>" | "l2_distance" | "cosine_distance" | "inner_product")
}

/// The error for two vectors of different lengths.
pub fn different_dimensions(one: &Value, other: &Value) -> Error {
    let [one, other] = [one, other].map(|vector| vector.components().len());
    Error::new(SqlState::DATA_EXCEPTION, format!("different vector dimensions {one} and {other}"))
}

fn taxicab_distance(call: &Call) -> Result<Value> {
    let (one, other) = (call.args[0].components(), call.args[1].components());
    if one.len() != other.len() {
        return Err(different_dimensions(&call.args[0], &call.args[1]));
    }
    Ok(one.iter().zip(other).map(|(one, other)| (f64::from(*one) - f64::from(*other)).abs()).sum::<f64>().into())
}
