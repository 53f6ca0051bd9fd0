//! Verification of JSON Web Tokens from external issuers.
//!
//! Invariant: a token selects a configured issuer and one of its keys, but never the source of keys, nor an
//! algorithm that the key is not for.

mod discovery;
mod issuers;
mod key_set;
mod key_source;
mod lead;
mod settings;
#[cfg(test)]
mod tests;
mod token;
mod verifier;

pub use discovery::Discovery;
pub use issuers::Issuers;
pub use settings::IssuerSettings;
pub(super) use settings::one_or_many;
pub use token::{Rejection, TOKEN_BYTES_MAX};
pub use verifier::Verifier;
