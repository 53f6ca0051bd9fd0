//! The fingerprints that tell whether an idempotency key is reused for another mutation.

use sha2::{Digest, Sha256};
use vivarium_schema::Request;
use vivarium_schema::internals::{fingerprint, is_fingerprint_of};

fn request(variables: &str) -> Request {
    Request { query: "mutation { a }".to_owned(), variables: Some(variables.to_owned()), ..Request::default() }
}

#[test]
fn equal_values_have_one_fingerprint() {
    let first = fingerprint(&request(r#"{"text":"é","card":{"no":8,"by":1e2},"list":[1.50,2]}"#));
    assert_eq!(first, fingerprint(&request(r#"{"card": {"by": 100, "no": 8}, "list": [1.5, 2], "text": "\u00e9"}"#)));
    for other in [r#"{"text":"é","card":{"no":8,"by":100},"list":[2,1.5]}"#, r#"{"text":"é"}"#, ""] {
        assert_ne!(first, fingerprint(&request(other)), "{other}");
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
    let remembered: [u8; 32] = Sha256::digest(&bytes).into();
    assert!(is_fingerprint_of(&remembered, &sent));
    assert!(!is_fingerprint_of(&remembered, &request(r#"{"b": 1, "a": 3}"#)));
}
