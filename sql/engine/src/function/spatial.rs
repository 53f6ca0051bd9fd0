//! Functions of positions. The host computes their distances, so that its scans and the engine agree on an order.

use super::{Body::*, Definition};
use crate::Value;

pub(super) static FUNCTIONS: &[Definition] = &[
    ("point(float8, float8) point", Strict(|call| Ok(Value::position([call.float(0)?, call.float(1)?])))),
    (
        "[](point, int4) float8",
        Strict(|call| Ok(usize::try_from(call.int(1)?).ok().and_then(|at| call.args[0].coordinates().nth(at)).into())),
    ),
    ("meters(point, point) float8", Host { volatile: false }),
    ("<-> <=> <#> l2_distance cosine_distance inner_product(vector, vector) float8", Host { volatile: false }),
    ("vector_dims(vector) int4", Strict(|call| Ok(Value::Int(call.array(0)?.items.len() as i64)))),
    (
        "vector_norm(vector) float8",
        Strict(|call| Ok(call.args[0].coordinates().map(|it| it * it).sum::<f64>().sqrt().into())),
    ),
];

/// Whether a function measures between two positions, which the host has to compute.
pub fn is_distance(name: &str) -> bool {
    matches!(name, "meters" | "<->" | "<=>" | "<#>" | "l2_distance" | "cosine_distance" | "inner_product")
}
