//! TLS as libpq's parameters ask for it.
//!
//! Invariant: the server's certificate is checked whenever libpq would check it.

use super::parameters::Parameters;
use super::{lost, unsupported};
use crate::terminal::{CliError, Exit};
use std::net::TcpStream;
use std::path::Path;
use std::sync::Arc;
use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::client::{WebPkiServerVerifier, verify_server_name};
use tokio_rustls::rustls::crypto::{self, CryptoProvider};
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::sign::{CertifiedKey, SingleCertAndKey};
use tokio_rustls::rustls::{
    self, CertificateError, ClientConfig, ClientConnection, DigitallySignedStruct, Error, RootCertStore,
    SignatureScheme, StreamOwned,
};
use vivarium_consensus::crypto_provider;
use vivarium_http::certificate;

/// libpq's `sslmode`, with its default.
pub fn mode(parameters: &Parameters) -> String {
    let is_system = parameters.text("sslrootcert").as_deref() == Some("system");
    parameters.text("sslmode").unwrap_or_else(|| if is_system { "verify-full" } else { "prefer" }.to_owned())
}

/// Does the handshake on a socket whose server has agreed to TLS.
///
/// # Errors
/// When a file is unusable, or the handshake fails.
pub fn start(
    parameters: &Parameters,
    mut socket: TcpStream,
) -> Result<StreamOwned<ClientConnection, TcpStream>, CliError> {
    let provider = crypto_provider();
    let verifier = Verifier::new(parameters, Arc::clone(&provider))?;
    let versions = match parameters.text("ssl_min_protocol_version") {
        Some(version) if version.eq_ignore_ascii_case("TLSv1.3") => vec![&rustls::version::TLS13],
        _ => rustls::ALL_VERSIONS.to_vec(),
    };
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider)).with_protocol_versions(&versions);
    let builder = builder.map_err(lost)?.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
    let config = match identity(parameters, &provider)? {
        Some(identity) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity))),
        None => builder.with_no_client_auth(),
    };
    let name = ServerName::try_from(parameters.host.clone()).map_err(lost)?;
    let mut connection = ClientConnection::new(Arc::new(config), name).map_err(lost)?;
    while connection.is_handshaking() {
        connection.complete_io(&mut socket).map_err(lost)?;
    }
    Ok(StreamOwned::new(connection, socket))
}

/// The client's certificate, if it has one.
fn identity(parameters: &Parameters, provider: &CryptoProvider) -> Result<Option<CertifiedKey>, CliError> {
    let file = parameters.file("sslcert", ".postgresql/postgresql.crt");
    let Some(file) = file.filter(|_| parameters.text("sslcertmode").as_deref() != Some("disable")) else {
        return Ok(None);
    };
    let key = parameters.file("sslkey", ".postgresql/postgresql.key").and_then(|key| {
        let key = PrivateKeyDer::from_pem_file(&key).ok().or_else(|| std::fs::read(&key).ok()?.try_into().ok());
        provider.key_provider.load_private_key(key?).ok()
    });
    let key = key.ok_or_else(|| {
        unsupported("this sslkey: it needs a file with a key that is not encrypted, as `openssl pkey` writes one")
    })?;
    Ok(Some(CertifiedKey::new(read(&file)?, key)))
}

fn read<T: PemObject>(path: &Path) -> Result<Vec<T>, CliError> {
    let all = T::pem_file_iter(path).and_then(|items| items.collect());
    all.map_err(|error| CliError::new(Exit::File, format!("Cannot read {}: {error}.", path.display())))
}

#[derive(Debug)]
struct Verifier {
    provider: Arc<CryptoProvider>,
    roots: Vec<CertificateDer<'static>>,
    /// `None` without roots: any certificate is taken.
    chain: Option<Arc<WebPkiServerVerifier>>,
    checks_name: bool,
    /// Something depends on the certificate. Otherwise it is not even parsed, since rustls refuses old versions.
    checks_signature: bool,
}

impl Verifier {
    fn new(parameters: &Parameters, provider: Arc<CryptoProvider>) -> Result<Verifier, CliError> {
        let roots = match parameters.file("sslrootcert", ".postgresql/root.crt") {
            _ if parameters.text("sslrootcert").as_deref() == Some("system") => {
                Some(rustls_native_certs::load_native_certs().certs)
            }
            Some(file) => Some(read(&file)?),
            None if mode(parameters).starts_with("verify") => Some(Vec::new()),
            None => None,
        };
        let mut chain = None;
        if let Some(roots) = &roots {
            if parameters.text("sslcrldir").is_some() {
                return Err(unsupported("sslcrldir: name one file with sslcrl"));
            }
            let revoked = parameters.file("sslcrl", ".postgresql/root.crl").map(|file| read(&file)).transpose()?;
            let mut store = RootCertStore::empty();
            store.add_parsable_certificates(roots.iter().cloned());
            let builder = WebPkiServerVerifier::builder_with_provider(Arc::new(store), Arc::clone(&provider));
            chain = Some(builder.with_crls(revoked.unwrap_or_default()).build().map_err(lost)?);
        }
        Ok(Verifier {
            provider,
            roots: roots.unwrap_or_default(),
            checks_name: mode(parameters) == "verify-full",
            checks_signature: chain.is_some() || parameters.text("channel_binding").as_deref() == Some("require"),
            chain,
        })
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(chain) = &self.chain else { return Ok(ServerCertVerified::assertion()) };
        // A self-signed certificate is its own root, which rustls refuses in a chain.
        let checked = match self.roots.iter().any(|root| **root == **own) {
            true => verify_server_name(&ParsedCertificate::try_from(own)?, name),
            false => chain.verify_server_cert(own, intermediates, name, ocsp, now).map(drop),
        };
        match checked {
            // The name is checked last.
            Err(Error::InvalidCertificate(CertificateError::NotValidForNameContext { presented, .. }))
                if !self.checks_name || (presented.is_empty() && certificate::has_common_name(own, &name.to_str())) => {
            }
            checked => checked?,
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if !self.checks_signature {
            return Ok(HandshakeSignatureValid::assertion());
        }
        crypto::verify_tls12_signature(message, own, signed, &self.provider.signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if !self.checks_signature {
            return Ok(HandshakeSignatureValid::assertion());
        }
        crypto::verify_tls13_signature(message, own, signed, &self.provider.signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}
