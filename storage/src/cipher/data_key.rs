//! A key of 256 bits, from which HKDF derives one for each write and each blind index.

use super::Blinder;
use crate::runtime::{Runtime, mutant};
use ring::{aead, hkdf, hmac};
use std::sync::Arc;

pub(super) const KEY_BYTES: usize = 32;
pub(super) const SALT_BYTES: usize = 16;

/// A secret key. It encrypts nothing itself.
#[derive(Clone)]
pub struct DataKey {
    pub(super) bytes: [u8; KEY_BYTES],
    extracted: hkdf::Prk,
}

impl DataKey {
    /// A new random key.
    pub fn generate(runtime: &Runtime) -> DataKey {
        DataKey::new(runtime.random_bytes())
    }

    /// The key for one `purpose` of a random secret that may serve others too.
    pub fn derived(secret: [u8; KEY_BYTES], purpose: &[u8]) -> DataKey {
        let mut bytes = [0; KEY_BYTES];
        let parent = DataKey::new(secret);
        parent.derive(&[b"key", purpose], hkdf::HKDF_SHA256).fill(&mut bytes).expect("SHA-256 has 32 bytes");
        DataKey::new(bytes)
    }

    /// The key of the hashes for `purpose`.
    pub fn blinder(&self, purpose: &[u8]) -> Blinder {
        Blinder(Arc::new(self.derive(&[b"hash", purpose], hmac::HMAC_SHA256).into()))
    }

    pub(super) fn new(bytes: [u8; KEY_BYTES]) -> DataKey {
        DataKey { bytes, extracted: hkdf::Salt::new(hkdf::HKDF_SHA256, b"vivarium").extract(&bytes) }
    }

    /// The cipher of one write to the cell `place`. It encrypts one message, so its nonce can be zero.
    pub(super) fn cipher(&self, salt: &[u8; SALT_BYTES], place: &[u8]) -> (aead::LessSafeKey, aead::Nonce) {
        // A planted bug: a sealed value can be moved to another cell.
        let place = if mutant("seal-ignores-the-cell") { &[] } else { place };
        let key = self.derive(&[b"seal", salt, place], &aead::AES_256_GCM).into();
        (aead::LessSafeKey::new(key), aead::Nonce::assume_unique_for_key([0; aead::NONCE_LEN]))
    }

    fn derive<'a, K: hkdf::KeyType>(&'a self, info: &'a [&'a [u8]], kind: K) -> hkdf::Okm<'a, K> {
        self.extracted.expand(info, kind).expect("HKDF can make 32 bytes")
    }
}
