//! Cluster settings: peer addresses, TLS files and the rate limit of state transfers.

use crate::terminal::{Exit, Failure};
use crate::text_file;
use serde::Deserialize;
use std::net::SocketAddr;
use std::path::PathBuf;
use vivarium_consensus::{CHECKPOINT_BYTES_PER_SECOND_MIN, ClusterOptions, PeerTls};

/// The files for TLS between nodes: all three, or none.
#[derive(Clone, Debug, Default, clap::Args, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct PeerTlsFiles {
    /// TLS between nodes: this node's certificate (PEM), for the host under which the others reach it
    #[arg(long = "cluster-certificate", env = "VIVARIUM_CLUSTER_CERTIFICATE", value_name = "FILE")]
    pub certificate: Option<PathBuf>,
    /// TLS between nodes: the private key of the certificate (PEM)
    #[arg(long = "cluster-key", env = "VIVARIUM_CLUSTER_KEY", value_name = "FILE")]
    pub key: Option<PathBuf>,
    /// TLS between nodes: the authorities that sign the certificates of all nodes (PEM)
    #[arg(long = "cluster-authority", env = "VIVARIUM_CLUSTER_AUTHORITY", value_name = "FILE")]
    pub authority: Option<PathBuf>,
}

impl PeerTlsFiles {
    /// Fills missing paths from the configuration file.
    pub(super) fn or(self, file: PeerTlsFiles) -> PeerTlsFiles {
        PeerTlsFiles {
            certificate: self.certificate.or(file.certificate),
            key: self.key.or(file.key),
            authority: self.authority.or(file.authority),
        }
    }

    /// # Errors
    /// When only some of the three are given, or one is unreadable.
    pub fn read(&self) -> Result<Option<PeerTls>, Failure> {
        let read = |path: &PathBuf| {
            text_file::read(path).map(String::into_bytes).map_err(|error| Failure::file("read", path, &error))
        };
        match (&self.certificate, &self.key, &self.authority) {
            (None, None, None) => Ok(None),
            (Some(certificate), Some(key), Some(authority)) => {
                Ok(Some(PeerTls { certificate: read(certificate)?, key: read(key)?, authority: read(authority)? }))
            }
            _ => Err(Failure::new(
                Exit::Usage,
                "TLS between nodes needs three files: --cluster-certificate, --cluster-key and --cluster-authority.",
            )),
        }
    }
}

/// Builds the cluster options. A wildcard listen address requires an advertised address.
///
/// # Errors
/// When an address is invalid or unusable for peers, or TLS files are missing.
pub fn cluster(
    listen: Option<String>,
    advertise: Option<String>,
    tls: &PeerTlsFiles,
) -> Result<Option<ClusterOptions>, Failure> {
    let Some(listen) = listen else {
        return match advertise {
            None => Ok(None),
            Some(_) => Err(Failure::new(
                Exit::Usage,
                "--advertise says where other nodes reach this one: say with --cluster-listen where it listens for them.",
            )),
        };
    };
    check_peer_address(&listen)?;
    match &advertise {
        Some(advertise) => check_peer_address(advertise)?,
        None => {
            let everywhere = listen.parse::<SocketAddr>().is_ok_and(|address| address.ip().is_unspecified());
            if everywhere {
                let message = format!(
                    "Listening on {listen} does not say where other nodes reach this one. Say it with --advertise \
                     HOST:PORT, or in the file as cluster.advertise."
                );
                return Err(Failure::new(Exit::Usage, message));
            }
        }
    }
    Ok(Some(ClusterOptions { advertise, tls: tls.read()?, ..ClusterOptions::new(listen) }))
}

/// Adds the seed addresses of `--join`.
pub(super) fn with_seeds(
    cluster: Option<ClusterOptions>,
    others: Vec<String>,
) -> Result<Option<ClusterOptions>, Failure> {
    others.iter().try_for_each(|address| check_peer_address(address))?;
    match cluster {
        None if !others.is_empty() => Err(Failure::new(
            Exit::Usage,
            "--join says where other nodes listen: say with --cluster-listen where this one listens for them.",
        )),
        cluster => Ok(cluster.map(|cluster| ClusterOptions { others, ..cluster })),
    }
}

/// Adds the rate limit of state transfers.
pub(super) fn with_rate_limit(
    cluster: ClusterOptions,
    bytes_per_second_max: Option<u64>,
) -> Result<ClusterOptions, Failure> {
    let bytes = bytes_per_second_max.unwrap_or(cluster.checkpoint_bytes_per_second_max);
    if bytes < CHECKPOINT_BYTES_PER_SECOND_MIN {
        let message = format!(
            "The setting cluster.checkpoint_bytes_per_second_max is {bytes}. It must be at least \
             {CHECKPOINT_BYTES_PER_SECOND_MIN}: a node that fetches a store does not wait for ever for a part of it."
        );
        return Err(Failure::new(Exit::Usage, message));
    }
    Ok(ClusterOptions { checkpoint_bytes_per_second_max: bytes, ..cluster })
}

/// Checks the HOST:PORT syntax only; the transport resolves the name.
fn check_peer_address(text: &str) -> Result<(), Failure> {
    let parts =
        text.rsplit_once(':').filter(|(host, _)| !host.is_empty() && text.chars().all(|c| c.is_ascii_graphic()));
    if parts.is_some_and(|(_, port)| port.parse::<u16>().is_ok()) {
        return Ok(());
    }
    let message = format!("\"{text}\" is not an address of a node. Write it as HOST:PORT, as in 127.0.0.1:4100.");
    Err(Failure::new(Exit::Usage, message))
}
