//! The Prometheus metric of the certificates that this node presents.
//!
//! A scrape does not fail when one expires, because Prometheus keeps its connection open.

use crate::certificate;
use crate::http::Tls;
use jiff::Timestamp;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock};
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use vivarium_consensus::PeerTls;

/// When each certificate expires.
#[derive(Default)]
pub struct CertificateGauges {
    for_clients: OnceLock<Arc<Tls>>,
    expiry: Family<[(&'static str, &'static str); 1], Gauge<f64, AtomicU64>>,
}

impl CertificateGauges {
    pub(super) fn register(&self, registry: &mut Registry) {
        let help = "When the certificate in use expires; NaN without TLS";
        registry.register("certificate_expiry_timestamp_seconds", help, self.expiry.clone());
    }

    /// Reports the certificate for clients from now on, also after its renewals.
    pub(crate) fn follow_clients(&self, tls: &Arc<Tls>) {
        self.for_clients.get_or_init(|| Arc::clone(tls));
    }

    /// Records the certificate for other nodes.
    pub fn set_peers(&self, tls: Option<&PeerTls>) {
        let own = tls.and_then(|tls| CertificateDer::from_pem_slice(&tls.certificate).ok());
        self.set("peers", own.and_then(|own| certificate::expiry(&own)));
    }

    pub(super) fn sample(&self) {
        self.set("clients", self.for_clients.get().and_then(|tls| tls.expiry()));
    }

    fn set(&self, audience: &'static str, expiry: Option<Timestamp>) {
        let seconds = expiry.map_or(f64::NAN, |expiry| expiry.as_second() as f64);
        self.expiry.get_or_create(&[("audience", audience)]).set(seconds);
    }
}
