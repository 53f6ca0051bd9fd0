//! Verification of JSON Web Tokens from an external issuer.
//!
//! Invariant: a token selects one of the configured issuer's keys, but never the algorithm or the source of keys.

mod key_set;
mod key_source;
mod settings;
#[cfg(test)]
mod tests;
mod token;
mod verifier;

pub use settings::IssuerSettings;
pub use token::Rejection;
pub use verifier::Verifier;
