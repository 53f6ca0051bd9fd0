//! The hash by which requests, rights, modules and keys are compared.

use sha2::{Digest, Sha256};

pub(super) type Fingerprint = [u8; 32];

/// Hashes each part with its length, so that different lists of parts have different encodings.
pub(super) fn hash<'p>(parts: impl Iterator<Item = &'p [u8]>) -> Fingerprint {
    let mut hasher = Sha256::new();
    for part in parts {
        hasher.update((part.len() as u64).to_be_bytes());
        hasher.update(part);
    }
    hasher.finalize().into()
}
