//! Makes up values that a field accepts, for the simulator and for the probe of access rules.

mod domain;
mod pattern;
mod upload;

pub use domain::Domain;

use crate::catalog::Scalar;
use crate::scalar;
use serde_json::Value as Json;
use vivarium_storage::Value;

/// The source of choices. It returns a number below its argument.
pub type Below<'a> = &'a mut dyn FnMut(u64) -> u64;

/// A value as a client sends it for a variable of this scalar.
pub fn to_json(scalar: Scalar, value: &Value) -> Json {
    let mut text = Vec::new();
    match value {
        Value::Decimal(number) if scalar == Scalar::Float => text.extend(number.to_string().bytes()),
        _ => scalar::write_json(scalar, value.scalar().expect("the value is no list or object"), &mut text),
    }
    serde_json::from_slice(&text).expect("a scalar is written as JSON")
}
