//! Encryption of single values: master keys wrap data keys, which seal values and key the hashes of blind indexes.
//!
//! Invariant: no type here prints or serialises a key. Formats: docs/internals/format.md, "Encryption".

mod blinder;
mod data_key;
mod master_keys;
mod sealed;
#[cfg(test)]
mod tests;

pub use blinder::Blinder;
pub use data_key::DataKey;
pub use master_keys::{Fingerprint, MasterKeys, WrappedKey};
pub use sealed::{Generation, SEALED_DOCUMENT_OVERHEAD, SEALED_VALUE_OVERHEAD, Sealed};
