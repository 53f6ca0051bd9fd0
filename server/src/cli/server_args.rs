//! The `--url` option, shared by all commands that talk to a server.

use clap::Args;

/// Which server a command speaks to.
#[derive(Clone, Debug, Args)]
pub struct ServerArgs {
    /// Where the server listens
    #[arg(long, env = "VIVARIUM_URL", value_name = "URL", default_value = "http://127.0.0.1:4000")]
    pub url: String,
}
