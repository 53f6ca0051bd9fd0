//! Keyed hashes, which let an index find a value without holding it.

use ring::hmac;
use std::fmt;
use std::sync::Arc;

/// The key of one kind of hashes. Cheap to clone.
#[derive(Clone)]
pub struct Blinder(pub(super) Arc<hmac::Key>);

impl Blinder {
    /// The first 16 bytes of the HMAC-SHA-256 of `bytes`.
    pub fn digest(&self, bytes: &[u8]) -> [u8; 16] {
        *hmac::sign(&self.0, bytes).as_ref().first_chunk().expect("SHA-256 has 32 bytes")
    }
}

impl fmt::Debug for Blinder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Blinder")
    }
}
