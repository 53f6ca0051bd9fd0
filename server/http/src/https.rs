//! TLS settings for outgoing HTTPS requests.

use crate::text_file;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use ureq::http::Uri;
use ureq::tls::{Certificate, RootCerts, TlsConfig};

/// Trusts the certificate authorities in the PEM file `ca_file`, or else those of the system.
///
/// # Errors
/// A message fragment, when the file is unreadable or holds no certificate.
pub fn client_config(ca_file: Option<&Path>) -> Result<TlsConfig, String> {
    let roots = match ca_file {
        Some(path) => read_certificates(path)?,
        // Without system certificates every handshake fails, and reports an unknown issuer.
        None => rustls_native_certs::load_native_certs().certs,
    };
    let roots: Vec<_> = roots.iter().map(|root| Certificate::from_der(root).to_owned()).collect();
    Ok(TlsConfig::builder()
        .root_certs(RootCerts::new_with_certs(&roots))
        .unversioned_rustls_crypto_provider(Arc::new(ring::default_provider()))
        .build())
}

fn read_certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let pem = text_file::read(path)
        .map(String::into_bytes)
        .map_err(|error| format!("cannot read {}: {error}", path.display()))?;
    match CertificateDer::pem_slice_iter(&pem).collect::<Result<Vec<_>, _>>() {
        Ok(certificates) if !certificates.is_empty() => Ok(certificates),
        _ => Err(format!("{} is not a PEM file of certificates", path.display())),
    }
}

/// Whether nobody between this machine and a URL can read or change a request: https, or http on loopback.
pub(crate) fn is_confidential(url: &Uri) -> bool {
    let is_loopback =
        |host: &str| host.trim_matches(['[', ']']).parse().is_ok_and(|address: IpAddr| address.is_loopback());
    match (url.scheme_str(), url.host()) {
        (Some("https"), Some(_)) => true,
        (Some("http"), Some(host)) => host == "localhost" || is_loopback(host),
        _ => false,
    }
}
