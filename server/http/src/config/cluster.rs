//! Cluster settings: peer addresses, the zone and the region, the join token, TLS files and the rate limit of state transfers.

use super::SettingsError;
use crate::text_file;
use serde::Deserialize;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;
use vivarium_consensus::shards::ZONE_BYTES_MAX;
use vivarium_consensus::{CHECKPOINT_BYTES_PER_SECOND_MIN, ClusterOptions, LinkDelay, NODES_MAX, PeerTls, Token};

/// The files for TLS between nodes: all three, or none.
#[derive(Clone, Debug, Default, clap::Args, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct PeerTlsFiles {
    /// This node's certificate for TLS between nodes (PEM); it must be valid for the advertised host
    #[arg(
        long = "cluster-certificate",
        env = "VIVARIUM_CLUSTER_CERTIFICATE",
        value_name = "FILE",
        help_heading = "TLS"
    )]
    pub certificate: Option<PathBuf>,
    /// The private key of --cluster-certificate (PEM)
    #[arg(long = "cluster-key", env = "VIVARIUM_CLUSTER_KEY", value_name = "FILE", help_heading = "TLS")]
    pub key: Option<PathBuf>,
    /// The certificate authorities that sign the certificates of all nodes (PEM)
    #[arg(long = "cluster-authority", env = "VIVARIUM_CLUSTER_AUTHORITY", value_name = "FILE", help_heading = "TLS")]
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
    pub fn read(&self) -> Result<Option<PeerTls>, SettingsError> {
        let read = |path: &PathBuf| {
            text_file::read(path).map(String::into_bytes).map_err(|error| SettingsError::unreadable(path, &error))
        };
        match (&self.certificate, &self.key, &self.authority) {
            (None, None, None) => Ok(None),
            (Some(certificate), Some(key), Some(authority)) => {
                Ok(Some(PeerTls { certificate: read(certificate)?, key: read(key)?, authority: read(authority)? }))
            }
            _ => Err(SettingsError::invalid(
                "TLS between nodes needs three files: --cluster-certificate, --cluster-key and --cluster-authority.",
            )),
        }
    }
}

/// The join token, or the file that holds it.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct TokenFlags {
    /// The cluster's join token, from `vivarium cluster token` or `vivarium cluster init`
    #[arg(long, env = "VIVARIUM_TOKEN", value_name = "TOKEN", hide_env_values = true)]
    pub token: Option<String>,
    /// Read the join token from this file, which keeps it out of the process list
    #[arg(long, env = "VIVARIUM_TOKEN_FILE", value_name = "FILE", conflicts_with = "token")]
    pub token_file: Option<PathBuf>,
}

impl TokenFlags {
    /// # Errors
    /// When the file is unreadable, or the text is not a token.
    pub fn read(&self) -> Result<Option<Token>, SettingsError> {
        let text = match (&self.token, &self.token_file) {
            (Some(token), _) => token.clone(),
            (None, Some(file)) if file.to_str().is_some_and(|text| text.parse::<Token>().is_ok()) => {
                return Err(SettingsError::invalid(
                    "--token-file takes a path, not a token. Save the token in a file.",
                ));
            }
            (None, Some(file)) => text_file::read(file).map_err(|error| SettingsError::unreadable(file, &error))?,
            (None, None) => return Ok(None),
        };
        let invalid = |reason: String| SettingsError::invalid(format!("That is not a join token: {reason}."));
        text.parse().map(Some).map_err(invalid)
    }
}

/// The token with which `serve` joins a new folder to the cluster at the seed addresses.
pub(super) fn join_token(cluster: Option<&ClusterOptions>, flags: &TokenFlags) -> Result<Option<Token>, SettingsError> {
    let usage = |message: &str| Err(SettingsError::invalid(message));
    let Some(cluster) = cluster.filter(|cluster| !cluster.others.is_empty()) else {
        // VIVARIUM_TOKEN alone is not an error: it may be set for `cluster join`.
        return match flags.token_file {
            Some(_) => usage("--token-file is for joining or founding a cluster: list its nodes with --join."),
            None => Ok(None),
        };
    };
    let Some(token) = flags.read()? else { return Ok(None) };
    if cluster.others.len() > NODES_MAX {
        return usage(&format!("--join lists {} nodes, and a cluster has at most {NODES_MAX}.", cluster.others.len()));
    }
    check_fixed_port(cluster)?;
    Ok(Some(token))
}

/// A node that joins registers its address before it listens there as a member.
///
/// # Errors
/// When that address has port 0.
pub fn check_fixed_port(cluster: &ClusterOptions) -> Result<(), SettingsError> {
    if cluster.advertise.is_none() && cluster.listen.ends_with(":0") {
        let message = "Port 0 changes at every start: specify a fixed port for this node with --cluster-listen.";
        return Err(SettingsError::invalid(message));
    }
    Ok(())
}

/// Builds the cluster options. A wildcard listen address requires an advertised address.
///
/// # Errors
/// When an address is invalid or unusable for peers, or TLS files are missing.
pub fn cluster(
    listen: Option<String>,
    advertise: Option<String>,
    tls: &PeerTlsFiles,
) -> Result<Option<ClusterOptions>, SettingsError> {
    let Some(listen) = listen else {
        return match advertise {
            None => Ok(None),
            Some(_) => Err(SettingsError::invalid(
                "--advertise requires --cluster-listen, the address on which this node listens for other nodes.",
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
                    "Listening on {listen} gives other nodes no address to connect to. Specify one with --advertise \
                     HOST:PORT, or in the file as cluster.advertise."
                );
                return Err(SettingsError::invalid(message));
            }
        }
    }
    Ok(Some(ClusterOptions { advertise, tls: tls.read()?, ..ClusterOptions::new(listen) }))
}

/// Adds the seed addresses of `--join`.
pub(super) fn with_seeds(
    cluster: Option<ClusterOptions>,
    others: Vec<String>,
) -> Result<Option<ClusterOptions>, SettingsError> {
    others.iter().try_for_each(|address| check_peer_address(address))?;
    match cluster {
        None if !others.is_empty() => Err(SettingsError::invalid(
            "--join requires --cluster-listen, the address on which this node listens for other nodes.",
        )),
        cluster => Ok(cluster.map(|cluster| ClusterOptions { others, ..cluster })),
    }
}

/// Adds the zone. Nodes without a zone have the empty name.
pub(super) fn with_zone(
    cluster: Option<ClusterOptions>,
    zone: Option<String>,
) -> Result<Option<ClusterOptions>, SettingsError> {
    let zone = zone.unwrap_or_default();
    check_zone(&zone)?;
    match cluster {
        None if !zone.is_empty() => Err(SettingsError::invalid(
            "--zone requires --cluster-listen, the address on which this node listens for other nodes.",
        )),
        cluster => Ok(cluster.map(|cluster| ClusterOptions { zone, ..cluster })),
    }
}

/// # Errors
/// When the name is too long, or has characters that could make different names look alike.
pub fn check_zone(zone: &str) -> Result<(), SettingsError> {
    if zone.len() <= ZONE_BYTES_MAX && zone.chars().all(|letter| letter.is_ascii_graphic()) {
        return Ok(());
    }
    let message = format!(
        "{zone:?} is not a valid zone name. Use at most {ZONE_BYTES_MAX} ASCII letters, digits and punctuation marks, \
         as in eu-west-1a."
    );
    Err(SettingsError::invalid(message))
}

/// Adds the region. Nodes without a region have the empty name.
pub(super) fn with_region(
    cluster: Option<ClusterOptions>,
    region: Option<String>,
) -> Result<Option<ClusterOptions>, SettingsError> {
    let region = region.unwrap_or_default();
    check_region(&region)?;
    match cluster {
        None if !region.is_empty() => Err(SettingsError::invalid(
            "--region requires --cluster-listen, the address on which this node listens for other nodes.",
        )),
        cluster => Ok(cluster.map(|cluster| ClusterOptions { region, ..cluster })),
    }
}

/// # Errors
/// As [`check_zone`], and for a name that `vivarium cluster regions --prefer` could not take.
pub fn check_region(region: &str) -> Result<(), SettingsError> {
    if check_zone(region).is_ok() && !region.contains(',') && region != "none" {
        return Ok(());
    }
    let message = format!(
        "{region:?} is not a valid region name. Use at most {ZONE_BYTES_MAX} ASCII letters, digits and punctuation marks \
         without a comma, as in eu-west. The name none is reserved."
    );
    Err(SettingsError::invalid(message))
}

/// Parses the value of `--delay-link`.
pub(super) fn link_delay(text: &str) -> Result<(String, LinkDelay), &'static str> {
    let parse = || {
        let (address, link) = text.split_once('=')?;
        let (millis, rate) = link.split_once('/').map_or((link, None), |(millis, rate)| (millis, Some(rate)));
        let mut delay = LinkDelay::of(Duration::from_millis(millis.parse::<u16>().ok()?.into()));
        if let Some(rate) = rate {
            delay.bytes_per_second = rate.parse().ok().filter(|rate| *rate > 0)?;
        }
        Some((address.to_owned(), delay))
    };
    parse().ok_or("write it as 127.0.0.1:4101=150, or with a bandwidth as 127.0.0.1:4101=150/5000000")
}

/// Adds the number of voters. An even number would tolerate no more failures than the odd one below it.
pub(super) fn with_voters(cluster: ClusterOptions, voters_max: Option<usize>) -> Result<ClusterOptions, SettingsError> {
    match voters_max.unwrap_or(cluster.voters_max) {
        voters_max @ (3 | 5 | 7) => Ok(ClusterOptions { voters_max, ..cluster }),
        other => {
            Err(SettingsError::invalid(format!("The setting cluster.voters_max is {other}. It must be 3, 5 or 7.")))
        }
    }
}

/// Adds the rate limit of state transfers.
pub(super) fn with_rate_limit(
    cluster: ClusterOptions,
    bytes_per_second_max: Option<u64>,
) -> Result<ClusterOptions, SettingsError> {
    let bytes = bytes_per_second_max.unwrap_or(cluster.checkpoint_bytes_per_second_max);
    if bytes < CHECKPOINT_BYTES_PER_SECOND_MIN {
        let message = format!(
            "The setting cluster.checkpoint_bytes_per_second_max is {bytes}. It must be at least \
             {CHECKPOINT_BYTES_PER_SECOND_MIN}: at a lower rate, a node that fetches a store would time out."
        );
        return Err(SettingsError::invalid(message));
    }
    Ok(ClusterOptions { checkpoint_bytes_per_second_max: bytes, ..cluster })
}

/// Checks the HOST:PORT syntax only; the transport resolves the name.
fn check_peer_address(text: &str) -> Result<(), SettingsError> {
    let parts =
        text.rsplit_once(':').filter(|(host, _)| !host.is_empty() && text.chars().all(|c| c.is_ascii_graphic()));
    if parts.is_some_and(|(_, port)| port.parse::<u16>().is_ok()) {
        return Ok(());
    }
    let message = format!("\"{text}\" is not a valid node address. Write it as HOST:PORT, as in 127.0.0.1:4100.");
    Err(SettingsError::invalid(message))
}
