//! Request fingerprints, which detect an idempotency key that is reused for another mutation.
//!
//! Invariant: variables with equal values have one fingerprint, however they are written. An outbox in a JSON column
//! returns them with their keys in another order.

use super::Request;
use crate::database::hash::{Fingerprint, hash};
use crate::{scalar, untrusted_json};
use serde_json::Value;

/// The fingerprint over the canonical form of the variables.
pub fn of(request: &Request) -> Fingerprint {
    let given = request.variables.as_deref().unwrap_or_default();
    let canonical = untrusted_json::from_str(given).map(|mut variables: Value| {
        variables.sort_all_objects();
        shorten(&mut variables);
        variables.to_string()
    });
    with_variables(request, canonical.as_deref().unwrap_or(given))
}

/// The fingerprint over the variables as they were sent: the only one that releases up to 0.1 write and compare.
pub(in crate::database) fn verbatim(request: &Request) -> Fingerprint {
    with_variables(request, request.variables.as_deref().unwrap_or_default())
}

/// Whether a stored fingerprint of either kind matches this request.
pub fn is_of(fingerprint: &Fingerprint, request: &Request) -> bool {
    *fingerprint == verbatim(request) || *fingerprint == of(request)
}

fn with_variables(request: &Request, variables: &str) -> Fingerprint {
    if let Some(original) = &request.original {
        return hash([original.as_bytes()].into_iter());
    }
    let parts = [request.query.as_str(), request.operation_name.as_deref().unwrap_or_default(), variables];
    hash(parts.iter().map(|part| part.as_bytes()))
}

/// Writes each number in its shortest form without an exponent, where it has one.
fn shorten(value: &mut Value) {
    match value {
        Value::Number(number) => {
            let shortest = scalar::exact(number.as_str()).and_then(|exact| exact.normalize().to_string().parse().ok());
            *number = shortest.unwrap_or_else(|| number.clone());
        }
        Value::Array(elements) => elements.iter_mut().for_each(shorten),
        Value::Object(fields) => fields.values_mut().for_each(shorten),
        _ => {}
    }
}
