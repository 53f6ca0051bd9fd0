//! TLS settings and clients for outgoing HTTPS requests.

use crate::text_file;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};
use ureq::http::Uri;
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use ureq::{Agent, Proxy};
use vivarium_consensus::crypto_provider;

/// Trusts the certificate authorities in the PEM file `ca_file`, or else those of the system.
///
/// # Errors
/// A message fragment, when the file is unreadable or holds no certificate.
pub fn client_config(ca_file: Option<&Path>) -> Result<TlsConfig, String> {
    let roots: Vec<_> = authorities(ca_file)?.iter().map(|root| Certificate::from_der(root).to_owned()).collect();
    Ok(TlsConfig::builder()
        .root_certs(RootCerts::new_with_certs(&roots))
        .unversioned_rustls_crypto_provider(crypto_provider())
        .build())
}

/// A client of an issuer or a provider. It follows no redirect and no proxy of the environment, so only the configuration
/// decides whom it asks. The error is a message fragment.
pub(crate) fn agent(ca_file: Option<&Path>, proxy: Option<&str>, timeout: Duration) -> Result<Agent, String> {
    // The error is dropped, since it may quote the proxy's password.
    let proxy = proxy.map(tunnelling_proxy).transpose();
    let config = Agent::config_builder()
        .tls_config(client_config(ca_file)?)
        .max_redirects(0)
        .http_status_as_error(false)
        .proxy(proxy.map_err(|_| "`proxy` must be a URL such as http://proxy.example.com:3128")?)
        .timeout_global(Some(timeout))
        .user_agent(concat!("vivarium/", env!("CARGO_PKG_VERSION")));
    Ok(config.build().into())
}

/// The proxy at a URL. It gets `CONNECT` also for a target without TLS, because some proxies forward nothing.
fn tunnelling_proxy(url: &str) -> Result<Proxy, ureq::Error> {
    let parsed = Proxy::new(url)?;
    let mut builder = Proxy::builder(parsed.protocol()).host(parsed.host()).port(parsed.port()).force_tunnel(true);
    if let Some(username) = parsed.username() {
        builder = builder.username(username);
    }
    if let Some(password) = parsed.password() {
        builder = builder.password(password);
    }
    builder.build()
}

/// As [`client_config`], for connections on tokio.
pub(crate) fn connector(ca_file: Option<&Path>) -> Result<TlsConnector, String> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(authorities(ca_file)?);
    let builder = ClientConfig::builder_with_provider(crypto_provider());
    let builder = builder.with_safe_default_protocol_versions().map_err(|error| error.to_string())?;
    Ok(Arc::new(builder.with_root_certificates(roots).with_no_client_auth()).into())
}

fn authorities(ca_file: Option<&Path>) -> Result<Vec<CertificateDer<'static>>, String> {
    // Without system certificates every handshake fails, and reports an unknown issuer.
    ca_file.map_or_else(|| Ok(rustls_native_certs::load_native_certs().certs), read_certificates)
}

/// The error is a message fragment.
pub(crate) fn read_certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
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
    match (url.scheme_str(), url.host()) {
        (Some("https"), Some(_)) => true,
        (Some("http"), Some(host)) => is_loopback(host),
        _ => false,
    }
}

/// Whether the host of a URL is this machine.
pub(crate) fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.trim_matches(['[', ']']).parse().is_ok_and(|address: IpAddr| address.is_loopback())
}
