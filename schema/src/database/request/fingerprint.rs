//! Request fingerprints, which detect an idempotency key that is reused for another mutation.
//!
//! Invariant: variables with equal values have one fingerprint, however they are written. An outbox in a JSON column
//! returns them with their keys in another order.

use super::Request;
use crate::{scalar, untrusted_json};
use serde_json::Value;
use sha2::{Digest, Sha256};

pub(in crate::database) type Fingerprint = [u8; 32];

/// The fingerprint over the canonical form of the variables.
pub(in crate::database) fn of(request: &Request) -> Fingerprint {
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
pub(in crate::database) fn is_of(fingerprint: &Fingerprint, request: &Request) -> bool {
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

/// Hashes each part with its length, so that different lists of parts have different encodings.
pub(in crate::database) fn hash<'p>(parts: impl Iterator<Item = &'p [u8]>) -> Fingerprint {
    let mut hasher = Sha256::new();
    for part in parts {
        hasher.update((part.len() as u64).to_be_bytes());
        hasher.update(part);
    }
    hasher.finalize().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(variables: &str) -> Request {
        Request { query: "mutation { a }".to_owned(), variables: Some(variables.to_owned()), ..Request::default() }
    }

    #[test]
    fn equal_values_have_one_fingerprint() {
        let first = of(&request(r#"{"text":"é","card":{"no":8,"by":1e2},"list":[1.50,2]}"#));
        assert_eq!(first, of(&request(r#"{"card": {"by": 100, "no": 8}, "list": [1.5, 2], "text": "\u00e9"}"#)));
        for other in [r#"{"text":"é","card":{"no":8,"by":100},"list":[2,1.5]}"#, r#"{"text":"é"}"#, ""] {
            assert_ne!(first, of(&request(other)), "{other}");
        }
    }

    #[test]
    fn fingerprints_of_the_first_release_still_count() {
        let sent = request(r#"{"b": 1, "a": 2}"#);
        // SHA-256 over the parts, each prefixed with its length in eight bytes.
        let mut bytes = Vec::new();
        for part in ["mutation { a }", "", r#"{"b": 1, "a": 2}"#] {
            bytes.extend((part.len() as u64).to_be_bytes());
            bytes.extend(part.as_bytes());
        }
        let remembered: Fingerprint = Sha256::digest(&bytes).into();
        assert!(is_of(&remembered, &sent));
        assert!(!is_of(&remembered, &request(r#"{"b": 1, "a": 3}"#)));
    }
}
