//! The options of `serve` and `demo`.

use super::{ExposureFlags, LogFormat, PeerTlsFiles, TokenFlags};
use std::path::PathBuf;

/// Settings from the command line and the environment, already merged by clap.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct ServeFlags {
    /// The data folder; created when it is not there [default: ./vivarium-data]
    #[arg(long, env = "VIVARIUM_DATA", value_name = "DIR")]
    pub data: Option<PathBuf>,
    /// Where to listen; port 0 takes any free one [default: 127.0.0.1:4000]
    #[arg(long, env = "VIVARIUM_LISTEN", value_name = "ADDRESS")]
    pub listen: Option<String>,
    /// Where to listen for PostgreSQL's clients, as in 127.0.0.1:5432 [default: nowhere]
    #[arg(long, env = "VIVARIUM_SQL_LISTEN", value_name = "ADDRESS")]
    pub sql_listen: Option<String>,
    /// How clients on other machines and pages of other origins reach the server
    #[command(flatten)]
    pub exposure: ExposureFlags,
    /// Install the cluster admin key in this file; a new key is written there if the file does not exist
    #[arg(long, env = "VIVARIUM_ADMIN_KEY_FILE", value_name = "FILE")]
    pub admin_key_file: Option<PathBuf>,
    /// Where to listen for other nodes of the cluster, as HOST:PORT; a node alone needs none
    #[arg(long, env = "VIVARIUM_CLUSTER_LISTEN", value_name = "ADDRESS")]
    pub cluster_listen: Option<String>,
    /// Where other nodes reach this one, as HOST:PORT [default: where it listens for them]
    #[arg(long, env = "VIVARIUM_ADVERTISE", value_name = "ADDRESS")]
    pub advertise: Option<String>,
    /// This node's failure domain, such as a rack or a data centre; the replicas of a shard are placed in different ones
    #[arg(long, env = "VIVARIUM_ZONE", value_name = "NAME")]
    pub zone: Option<String>,
    /// The peer addresses of all nodes. With the join token, a new folder joins them, or founds the cluster if all are new
    #[arg(long, env = "VIVARIUM_JOIN", value_name = "HOST:PORT,...", value_delimiter = ',')]
    pub join: Vec<String>,
    /// The join token, for --join
    #[command(flatten)]
    pub token: TokenFlags,
    /// Bytes a second, at most, of the stores and shards that this node sends to others [default: 67108864]
    #[arg(long, env = "VIVARIUM_CHECKPOINT_BYTES_PER_SECOND_MAX", value_name = "BYTES")]
    pub checkpoint_bytes_per_second_max: Option<u64>,
    /// How this node's connections with other nodes are kept private
    #[command(flatten)]
    pub peer_tls: PeerTlsFiles,
    /// A schema to apply before serving; a change that breaks clients or loses data is refused
    #[arg(long, env = "VIVARIUM_SCHEMA", value_name = "FILE")]
    pub schema: Option<PathBuf>,
    /// Let the schema file break clients or lose data at this place, as in "Review.text"; may be repeated
    #[arg(long, value_name = "COORDINATE")]
    pub accept: Vec<String>,
    /// A configuration file (TOML)
    #[arg(long, env = "VIVARIUM_CONFIG", value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Development: apply the schema file again whenever it changes, let pages of localhost in, and ask local tools for no key
    #[arg(long, env = "VIVARIUM_DEV", value_parser = clap::builder::BoolishValueParser::new())]
    pub dev: bool,
    /// The access of --dev without a schema file: for the nodes of a demo
    #[arg(long, hide = true)]
    pub dev_access: bool,
    /// How to write the log [default: text]
    #[arg(long, env = "VIVARIUM_LOG", value_name = "FORMAT")]
    pub log: Option<LogFormat>,
    /// What to log, as in "info,vivarium_consensus=debug" [default: info]
    #[arg(long, env = "VIVARIUM_LOG_FILTER", value_name = "FILTER")]
    pub log_filter: Option<String>,
    /// Stop when standard input ends: for a program that starts servers and must not leave them behind
    #[arg(long, hide = true)]
    pub until_input_ends: bool,
}
