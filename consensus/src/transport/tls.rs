//! TLS 1.3 between nodes, when certificates are given: each side presents one that the cluster's authority signed.
//!
//! TLS provides confidentiality. Membership is still proved by the handshake inside it.

use super::PeerTls;
use super::connection::Duplex;
use super::disconnect::DisconnectReason;
use super::handshake::HANDSHAKE_MAX;
use std::io::Error as IoError;
use std::sync::Arc;
use tokio::net::TcpStream;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::version::TLS13;
use tokio_rustls::rustls::{AlertDescription, ClientConfig, Error as TlsError, RootCertStore, ServerConfig};
use tokio_rustls::{TlsAcceptor, TlsConnector};
use vivarium_storage::runtime::timeout;

/// The client and server configurations.
pub(super) struct Tls {
    connector: TlsConnector,
    acceptor: TlsAcceptor,
}

impl Tls {
    /// Reads the certificates.
    ///
    /// # Errors
    /// A certificate or the key is invalid.
    pub fn new(files: &PeerTls) -> Result<Tls, String> {
        let chain = certificates("certificate", &files.certificate)?;
        let key = PrivateKeyDer::from_pem_slice(&files.key).map_err(|error| format!("the private key: {error}"))?;
        let mut roots = RootCertStore::empty();
        for authority in certificates("authority", &files.authority)? {
            roots.add(authority).map_err(|error| format!("the authority: {error}"))?;
        }
        let (roots, provider) = (Arc::new(roots), Arc::new(ring::default_provider()));
        let unusable = |error: TlsError| format!("the certificate and its key: {error}");
        let verifier = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone())
            .build()
            .map_err(|error| format!("the authority: {error}"))?;
        let server = ServerConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&[&TLS13])
            .and_then(|builder| {
                builder.with_client_cert_verifier(verifier).with_single_cert(chain.clone(), key.clone_key())
            })
            .map_err(unusable)?;
        let client = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&TLS13])
            .and_then(|builder| builder.with_root_certificates(roots).with_client_auth_cert(chain, key))
            .map_err(unusable)?;
        Ok(Tls { connector: Arc::new(client).into(), acceptor: Arc::new(server).into() })
    }

    /// Performs the client handshake; the server's certificate must match the host.
    pub async fn dial(&self, address: &str, stream: TcpStream) -> Result<Box<dyn Duplex>, DisconnectReason> {
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        let host = host.trim_start_matches('[').trim_end_matches(']').to_owned();
        let name = ServerName::try_from(host).map_err(|error| DisconnectReason::Tls(error.to_string()))?;
        let stream = finished(timeout(HANDSHAKE_MAX, self.connector.connect(name, stream)).await)?;
        Ok(Box::new(stream))
    }

    /// Performs the server handshake; the client's certificate must be signed by the authority.
    pub async fn accept(&self, stream: TcpStream) -> Result<Box<dyn Duplex>, DisconnectReason> {
        let stream = finished(timeout(HANDSHAKE_MAX, self.acceptor.accept(stream)).await)?;
        Ok(Box::new(stream))
    }
}

/// Classifies a failed read. In TLS 1.3 a client learns only at its first read that its certificate was rejected.
pub(super) fn read_failure(error: &IoError) -> DisconnectReason {
    match error.get_ref().and_then(|cause| cause.downcast_ref()) {
        Some(TlsError::AlertReceived(AlertDescription::UnsupportedCertificate)) => DisconnectReason::Tls(format!(
            "{error}: the other node does not accept this node's certificate as a client certificate. Its extended key \
             usage must include clientAuth as well as serverAuth: issue a new one and restart this node"
        )),
        _ => DisconnectReason::Broken(error.to_string()),
    }
}

fn finished<T, E>(handshake: Result<Result<T, IoError>, E>) -> Result<T, DisconnectReason> {
    match handshake {
        Ok(Ok(stream)) => Ok(stream),
        Ok(Err(error)) => Err(DisconnectReason::Tls(error.to_string())),
        Err(_) => Err(DisconnectReason::TimedOut("TLS handshake", HANDSHAKE_MAX)),
    }
}

fn certificates(what: &str, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    match found {
        Ok(found) if found.is_empty() => Err(format!("the {what}: it holds no PEM certificate")),
        Ok(found) => Ok(found),
        Err(error) => Err(format!("the {what}: {error}")),
    }
}
