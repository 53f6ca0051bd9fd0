//! The options of `serve` and `demo`.

use super::{EncryptionFlags, ExposureFlags, LogFormat, PeerTlsFiles, TokenFlags};
use std::path::PathBuf;
use vivarium_consensus::LinkDelay;

/// Settings from the command line and the environment, already merged by clap.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(
    mut_arg("token", |token| token.help_heading("Cluster")),
    mut_arg("token_file", |file| file.help_heading("Cluster"))
)]
pub struct ServeFlags {
    /// The data directory; created if missing [default: ./vivarium-data]
    #[arg(long, env = "VIVARIUM_DATA", value_name = "DIR")]
    pub data: Option<PathBuf>,
    /// A TOML configuration file; options and environment variables override it
    #[arg(long, env = "VIVARIUM_CONFIG", value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Install the cluster admin key from this file; if the file is missing, generate a key and save it there
    #[arg(long, env = "VIVARIUM_ADMIN_KEY_FILE", value_name = "FILE")]
    pub admin_key_file: Option<PathBuf>,
    /// A schema file to apply at startup; breaking changes and data loss are rejected
    #[arg(long, env = "VIVARIUM_SCHEMA", value_name = "FILE", help_heading = "Schema")]
    pub schema: Option<PathBuf>,
    /// The JavaScript or TypeScript module with the schema's functions; it is applied together with the schema
    /// [default: keep the current module]
    #[arg(long, env = "VIVARIUM_FUNCTIONS", value_name = "FILE", help_heading = "Schema")]
    pub functions: Option<PathBuf>,
    /// Allow breaking changes and data loss in this type or field, such as "Review.text"; may be repeated
    #[arg(long, value_name = "COORDINATE", help_heading = "Schema")]
    pub accept: Vec<String>,
    /// Development mode: apply the schema file and the module whenever they change, allow localhost origins, and require
    /// no key from local clients
    #[arg(long, env = "VIVARIUM_DEV", value_parser = clap::builder::BoolishValueParser::new(), help_heading = "Schema")]
    pub dev: bool,
    /// Grant the access of --dev without a schema file; used by the nodes of a demo
    #[arg(long, hide = true)]
    pub dev_access: bool,
    /// Set by `vivarium demo`
    #[arg(skip)]
    pub is_demo: bool,
    /// Set by `demo --with-key`
    #[arg(skip)]
    pub is_keyed_demo: bool,
    /// Set by `vivarium dev`
    #[arg(skip)]
    pub is_project: bool,
    /// The address for HTTP clients; port 0 selects a free port [default: 127.0.0.1:4000]
    #[arg(long, env = "VIVARIUM_LISTEN", value_name = "ADDRESS", help_heading = "Network")]
    pub listen: Option<String>,
    /// The address for PostgreSQL clients, such as 127.0.0.1:5432 [default: off]
    #[arg(long, env = "VIVARIUM_SQL_LISTEN", value_name = "ADDRESS", help_heading = "Network")]
    pub sql_listen: Option<String>,
    /// Access from other machines and origins
    #[command(flatten)]
    pub exposure: ExposureFlags,
    /// The address for connections from other nodes, as HOST:PORT; not needed for a standalone node
    #[arg(long, env = "VIVARIUM_CLUSTER_LISTEN", value_name = "ADDRESS", help_heading = "Cluster")]
    pub cluster_listen: Option<String>,
    /// The address that other nodes connect to, as HOST:PORT [default: the address of --cluster-listen]
    #[arg(long, env = "VIVARIUM_ADVERTISE", value_name = "ADDRESS", help_heading = "Cluster")]
    pub advertise: Option<String>,
    /// This node's failure domain, such as a rack or a data centre; replicas of a shard are placed in different zones
    #[arg(long, env = "VIVARIUM_ZONE", value_name = "NAME", help_heading = "Cluster")]
    pub zone: Option<String>,
    /// This node's region, a group of zones; replicas and voters are spread over regions first
    #[arg(long, env = "VIVARIUM_REGION", value_name = "NAME", help_heading = "Cluster")]
    pub region: Option<String>,
    /// Simulate a long link to the node at this cluster address, with a round trip in milliseconds
    #[arg(long, hide = true, value_name = "HOST:PORT=MS[/BYTES_PER_SECOND]", value_parser = super::cluster::link_delay)]
    pub delay_link: Vec<(String, LinkDelay)>,
    /// The maximum number of nodes that may vote: 3, 5 or 7. Give every node the same value [default: 7]
    #[arg(long, env = "VIVARIUM_VOTERS_MAX", value_name = "COUNT", help_heading = "Cluster")]
    pub voters_max: Option<usize>,
    /// The cluster addresses of all nodes. With the join token, a new node joins their cluster, or creates the
    /// cluster if all nodes are new
    #[arg(long, env = "VIVARIUM_JOIN", value_name = "HOST:PORT,...", value_delimiter = ',', help_heading = "Cluster")]
    pub join: Vec<String>,
    /// The join token, for --join
    #[command(flatten)]
    pub token: TokenFlags,
    /// The rate limit for copying data to other nodes, in bytes per second [default: 67108864]
    #[arg(long, env = "VIVARIUM_CHECKPOINT_BYTES_PER_SECOND_MAX", value_name = "BYTES", help_heading = "Cluster")]
    pub checkpoint_bytes_per_second_max: Option<u64>,
    /// TLS between nodes
    #[command(flatten)]
    pub peer_tls: PeerTlsFiles,
    /// The master keys
    #[command(flatten)]
    pub encryption: EncryptionFlags,
    /// The log format [default: text]
    #[arg(long, env = "VIVARIUM_LOG", value_name = "FORMAT", help_heading = "Logging")]
    pub log: Option<LogFormat>,
    /// Log levels, such as "info,vivarium_consensus=debug" [default: info,fjall=warn,lsm_tree=warn,poem=warn]
    #[arg(long, env = "VIVARIUM_LOG_FILTER", value_name = "FILTER", help_heading = "Logging")]
    pub log_filter: Option<String>,
    /// Stop when standard input closes, so that the server does not outlive its parent process
    #[arg(long, hide = true)]
    pub until_input_ends: bool,
}
