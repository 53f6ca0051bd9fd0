//! TLS 1.3 between nodes, when certificates are given: each side presents one that the cluster's authority signed.
//!
//! TLS provides confidentiality. Membership is still proved by the handshake inside it.

use super::PeerTls;
use super::connection::Duplex;
use super::crypto::crypto_provider;
use super::disconnect::DisconnectReason;
use super::handshake::HANDSHAKE_MAX;
use arc_swap::ArcSwap;
use std::io::Error as IoError;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio_rustls::rustls::client::WebPkiServerVerifier;
use tokio_rustls::rustls::client::danger::ServerCertVerifier;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::version::TLS13;
use tokio_rustls::rustls::{AlertDescription, ClientConfig, Error as TlsError, RootCertStore, ServerConfig};
use tokio_rustls::{TlsAcceptor, TlsConnector};
use vivarium_storage::runtime::timeout;

/// The certificates of new connections.
pub(super) struct Tls(ArcSwap<Configs>);

/// The client and server configurations.
struct Configs {
    connector: TlsConnector,
    acceptor: TlsAcceptor,
}

impl Configs {
    fn new(files: &PeerTls) -> Result<Configs, String> {
        let chain = certificates("certificate", &files.certificate)?;
        let key = PrivateKeyDer::from_pem_slice(&files.key).map_err(|error| format!("the private key: {error}"))?;
        let roots = roots(files)?;
        let provider = crypto_provider();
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
        Ok(Configs { connector: Arc::new(client).into(), acceptor: Arc::new(server).into() })
    }
}

impl Tls {
    /// Reads the certificates.
    ///
    /// # Errors
    /// A certificate or the key is invalid.
    pub fn new(files: &PeerTls) -> Result<Tls, String> {
        Ok(Tls(ArcSwap::from_pointee(Configs::new(files)?)))
    }

    /// Takes other certificates, for the node that its peers dial at `address`.
    ///
    /// # Errors
    /// As [`Tls::new`]; a peer with the same authorities would refuse the certificate. Open connections would hide that
    /// until they end.
    pub fn replace(&self, files: &PeerTls, address: &str, now_micros: u64) -> Result<(), String> {
        let (configs, chain) = (Configs::new(files)?, certificates("certificate", &files.certificate)?);
        let roots = roots(files)?;
        let provider = crypto_provider();
        let of_servers = WebPkiServerVerifier::builder_with_provider(roots.clone(), provider.clone()).build();
        let of_clients = WebPkiClientVerifier::builder_with_provider(roots, provider).build();
        let unusable = |error| format!("the authority: {error}");
        let (of_servers, of_clients) = (of_servers.map_err(unusable)?, of_clients.map_err(unusable)?);
        let (name, now) = (server_name(address)?, UnixTime::since_unix_epoch(Duration::from_micros(now_micros)));
        let refused = |error: TlsError| format!("other nodes would reject the certificate: {error}");
        of_servers.verify_server_cert(&chain[0], &chain[1..], &name, &[], now).map_err(refused)?;
        of_clients.verify_client_cert(&chain[0], &chain[1..], now).map_err(refused)?;
        self.0.store(Arc::new(configs));
        Ok(())
    }

    /// Performs the client handshake; the server's certificate must match the host.
    pub async fn dial(&self, address: &str, stream: TcpStream) -> Result<Box<dyn Duplex>, DisconnectReason> {
        let handshake = self.0.load().connector.connect(server_name(address).map_err(DisconnectReason::Tls)?, stream);
        let stream = finished(timeout(HANDSHAKE_MAX, handshake).await)?;
        Ok(Box::new(stream))
    }

    /// Performs the server handshake; the client's certificate must be signed by the authority.
    pub async fn accept(&self, stream: TcpStream) -> Result<Box<dyn Duplex>, DisconnectReason> {
        let handshake = self.0.load().acceptor.accept(stream);
        let stream = finished(timeout(HANDSHAKE_MAX, handshake).await)?;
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

fn server_name(address: &str) -> Result<ServerName<'static>, String> {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let host = host.trim_start_matches('[').trim_end_matches(']').to_owned();
    ServerName::try_from(host).map_err(|error| error.to_string())
}

fn roots(files: &PeerTls) -> Result<Arc<RootCertStore>, String> {
    let mut roots = RootCertStore::empty();
    for authority in certificates("authority", &files.authority)? {
        roots.add(authority).map_err(|error| format!("the authority: {error}"))?;
    }
    Ok(Arc::new(roots))
}

fn certificates(what: &str, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    match found {
        Ok(found) if found.is_empty() => Err(format!("the {what}: it holds no PEM certificate")),
        Ok(found) => Ok(found),
        Err(error) => Err(format!("the {what}: {error}")),
    }
}
