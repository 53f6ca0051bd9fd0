//! `vivarium cluster init`.

use super::failure;
use super::node_commands::{HOST_PORT, NodeCommands};
use crate::terminal::{CliError, output};
use clap::Args;
use std::path::{Path, PathBuf};
use vivarium_consensus::initialise;
use vivarium_http::config::PeerTlsFiles;
use vivarium_storage::runtime::Runtime;

/// The first node's default cluster address.
const LISTEN: &str = "127.0.0.1:4100";

/// Initialize a data folder as the first node of a cluster, and print the join token.
#[derive(Args)]
pub struct Init {
    /// The data directory: a new one, or that of a standalone node
    #[arg(long, env = "VIVARIUM_DATA", value_name = "DIR")]
    data: PathBuf,
    /// This node's address for peer connections, as HOST:PORT [default: 127.0.0.1:4100]
    #[arg(long, env = "VIVARIUM_CLUSTER_LISTEN", value_name = "ADDRESS")]
    cluster_listen: Option<String>,
    /// The address that peers connect to, as HOST:PORT [default: the listening address]
    #[arg(long, env = "VIVARIUM_ADVERTISE", value_name = "ADDRESS")]
    advertise: Option<String>,
    #[command(flatten)]
    tls: PeerTlsFiles,
}

impl Init {
    /// Prints the join token; idempotent. Addresses and certificates only appear in the printed commands and are not
    /// stored.
    ///
    /// # Errors
    /// When the folder is unusable or the certificates are unreadable.
    pub fn run(self) -> Result<(), CliError> {
        self.tls.read()?;
        let token = initialise(&self.data, &Runtime::system()).map_err(|error| failure(&self.data, &error))?;
        let listen = self.cluster_listen.as_deref().unwrap_or(LISTEN);
        let first = NodeCommands {
            data: &self.data,
            cluster_listen: listen,
            advertise: self.advertise.as_deref(),
            zone: None,
            region: None,
            tls: &self.tls,
        };
        let other = NodeCommands {
            data: Path::new("./node-2"),
            cluster_listen: HOST_PORT,
            advertise: None,
            zone: None,
            region: None,
            tls: &self.tls,
        };
        output::print_info(&format!(
            "The directory {dir} is the first node of a cluster. The line below is its join token. Anyone with it can \
             join and read all data, so treat it as a password. Start this node:\n\n    {serve}\n\nand then set up \
             each other node, with a directory, {files} of its own, and the token in a file:\n\n    {join}\n    \
             {serve_other}\n\n`vivarium cluster add` prints these commands for a running cluster.\n",
            dir = self.data.display(),
            serve = first.serve(),
            files = if self.tls.certificate.is_some() { "an address and a certificate" } else { "an address" },
            join = other.join(self.advertise.as_deref().unwrap_or(listen)),
            serve_other = other.serve(),
        ));
        output::data(&token.to_string())
    }
}
