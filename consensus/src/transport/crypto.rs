//! The cryptography of all TLS connections: between nodes, from clients, and to other services.

use std::sync::Arc;
use tokio_rustls::rustls::crypto::{CryptoProvider, ring};

/// Returns the algorithms of *ring*, which have no post-quantum key exchange.
#[expect(deprecated, reason = "the binary has ring for signatures and ciphers, and aws-lc would be a second C library")]
pub fn crypto_provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}
