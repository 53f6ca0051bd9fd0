//! TLS for clients: the certificate with its reloading, and the stream that a connection reads and writes.
//!
//! Invariant: the certificate in use matches its key. Handshakes run on the request threads, so they never delay Raft.

use crate::certificate;
use crate::config::{SettingsError, TlsFiles};
use crate::text_file;
use arc_swap::ArcSwap;
use jiff::Timestamp;
use poem::Request;
use poem::http::uri::Scheme;
use std::io;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::{Timeout, sleep, timeout};
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::server::TlsStream;
use tokio_rustls::{Accept, TlsAcceptor};
use vivarium_consensus::crypto_provider;
use vivarium_storage::runtime::BoxFuture;

/// The interval of checks for changed files.
const RELOAD_INTERVAL: Duration = Duration::from_secs(1);
/// Several round trips on a poor mobile network.
const HANDSHAKE_MAX: Duration = Duration::from_secs(10);
/// The keys and buffers of an idle encrypted connection.
const CONNECTION_BYTES: usize = 8 << 10;

/// The server's certificate.
pub struct Tls {
    certificate: PathBuf,
    key: PathBuf,
    config: ArcSwap<Loaded>,
    at_start: PemPair,
    handshake_max: Duration,
}

/// A certificate with its key, ready for use.
struct Loaded {
    server: Arc<ServerConfig>,
    end_point: Option<Vec<u8>>,
    expiry: Option<Timestamp>,
}

impl Loaded {
    fn expired_at(&self) -> Option<Timestamp> {
        self.expiry.filter(|expiry| *expiry < Timestamp::now())
    }
}

/// The contents of both files.
#[derive(Clone, PartialEq)]
struct PemPair {
    certificate: Vec<u8>,
    key: Vec<u8>,
}

impl Tls {
    /// Loads the configured certificate, if there is one. A handshake may take `arrival_max`, and 10 seconds at most.
    ///
    /// # Errors
    /// When a file is unreadable, or the two are not a certificate and its key.
    pub fn load(files: &TlsFiles, arrival_max: Duration) -> Result<Option<Arc<Tls>>, SettingsError> {
        let (Some(certificate), Some(key)) = (files.certificate.clone(), files.key.clone()) else { return Ok(None) };
        let at_start = PemPair::read(&certificate, &key)?;
        let config = ArcSwap::new(at_start.config().map_err(|reason| {
            let message = format!("Cannot use {} and {} for TLS: {reason}.", certificate.display(), key.display());
            SettingsError::invalid(message)
        })?);
        Ok(Some(Arc::new(Tls { certificate, key, config, at_start, handshake_max: arrival_max.min(HANDSHAKE_MAX) })))
    }

    /// A copy of the current configuration, and the hash of its certificate for channel binding. For the SQL port.
    pub fn config(&self) -> (ServerConfig, Option<Vec<u8>>) {
        let loaded = self.config.load();
        (ServerConfig::clone(&loaded.server), loaded.end_point.clone())
    }

    /// When the certificate in use expires.
    pub fn expiry(&self) -> Option<Timestamp> {
        self.config.load().expiry
    }

    /// Uses this pair for new connections, unless an expired certificate would replace a valid one.
    fn replace(&self, pair: &PemPair) -> Result<(), String> {
        let loaded = pair.config()?;
        if let (Some(expiry), None) = (loaded.expired_at(), self.config.load().expired_at()) {
            return Err(format!("the certificate expired at {expiry}"));
        }
        self.config.store(loaded);
        Ok(())
    }

    /// Logs an error if the certificate in use has expired, once for each.
    fn report_expiry(&self, reported: &mut Option<Timestamp>) {
        let expired_at = self.config.load().expired_at();
        if let Some(expiry) = expired_at.filter(|_| expired_at != *reported) {
            tracing::error!(certificate = %self.certificate.display(), %expiry, "the TLS certificate has expired");
        }
        *reported = expired_at;
    }

    /// Reloads the files whenever they change, until it is dropped. Open connections are unaffected.
    pub fn watch(self: Arc<Tls>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut seen = Ok(self.at_start.clone());
            let mut unreported = None;
            let mut reported_expiry = None;
            loop {
                self.report_expiry(&mut reported_expiry);
                sleep(RELOAD_INTERVAL).await;
                let tls = Arc::clone(&self);
                let read = tokio::task::spawn_blocking(move || PemPair::read(&tls.certificate, &tls.key));
                let Ok(read) = read.await else { return };
                let read = read.map_err(|error| error.to_string());
                if read == seen {
                    // Reported one round late, because a renewal replaces the two files one after the other.
                    if let Some(reason) = unreported.take() {
                        tracing::error!(reason, "TLS certificate not reloaded: the previous one stays in use");
                    }
                    continue;
                }
                unreported = read.clone().and_then(|pair| self.replace(&pair)).err();
                if unreported.is_none() {
                    tracing::info!(certificate = %self.certificate.display(), "TLS certificate reloaded");
                }
                seen = read;
            }
        })
    }
}

impl PemPair {
    fn read(certificate: &Path, key: &Path) -> Result<PemPair, SettingsError> {
        let read = |path| {
            text_file::read(path).map(String::into_bytes).map_err(|error| SettingsError::unreadable(path, &error))
        };
        Ok(PemPair { certificate: read(certificate)?, key: read(key)? })
    }

    fn config(&self) -> Result<Arc<Loaded>, String> {
        // The parser's errors are dropped: they may quote a line of the key.
        let chain = CertificateDer::pem_slice_iter(&self.certificate).collect::<Result<Vec<_>, _>>().ok();
        let chain = chain.filter(|chain| !chain.is_empty()).ok_or("the certificate file holds no PEM certificate")?;
        let key = PrivateKeyDer::from_pem_slice(&self.key).map_err(|_| "the key file holds no unencrypted PEM key")?;
        let end_point = certificate::end_point(&chain[0]);
        let expiry = certificate::expiry(&chain[0]);
        let mut config = ServerConfig::builder_with_provider(crypto_provider())
            .with_safe_default_protocol_versions()
            .expect("ring supports the default versions")
            .with_no_client_auth()
            .with_single_cert(chain, key)
            .map_err(|error| format!("the key does not match the certificate ({error})"))?;
        config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        Ok(Arc::new(Loaded { server: Arc::new(config), end_point, expiry }))
    }
}

/// A stream of plaintext in both directions.
pub trait Duplex: AsyncRead + AsyncWrite + Unpin {}
impl<T: AsyncRead + AsyncWrite + Unpin> Duplex for T {}

/// A client's socket. The handshake happens at its first use, so a slow client does not block the acceptor.
pub enum ClientStream {
    Plain(TcpStream),
    Handshaking(Pin<Box<Timeout<Accept<TcpStream>>>>),
    Encrypted(Box<TlsStream<TcpStream>>),
    Failed,
}

/// The memory that TLS takes for the connection of a request.
pub fn connection_bytes(request: &Request) -> usize {
    if *request.scheme() == Scheme::HTTPS { CONNECTION_BYTES } else { 0 }
}

impl ClientStream {
    /// Wraps an accepted socket.
    pub fn new(socket: TcpStream, tls: Option<&Tls>) -> ClientStream {
        let Some(tls) = tls else { return ClientStream::Plain(socket) };
        let handshake = TlsAcceptor::from(Arc::clone(&tls.config.load().server)).accept(socket);
        ClientStream::Handshaking(Box::pin(timeout(tls.handshake_max, handshake)))
    }

    /// Completes the handshake, then polls `operation` on the plaintext.
    pub fn poll<T>(
        &mut self,
        context: &mut Context<'_>,
        operation: impl FnOnce(Pin<&mut dyn Duplex>, &mut Context<'_>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if let ClientStream::Handshaking(handshake) = self {
            *self = match ready!(handshake.as_mut().poll(context)).unwrap_or_else(|elapsed| Err(elapsed.into())) {
                Ok(stream) => ClientStream::Encrypted(Box::new(stream)),
                Err(error) => {
                    tracing::debug!(%error, "TLS handshake failed");
                    ClientStream::Failed
                }
            };
        }
        match self {
            ClientStream::Plain(stream) => operation(Pin::new(stream), context),
            ClientStream::Encrypted(stream) => operation(Pin::new(stream), context),
            ClientStream::Handshaking(_) | ClientStream::Failed => Poll::Ready(Err(io::ErrorKind::NotConnected.into())),
        }
    }
}
