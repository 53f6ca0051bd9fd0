//! The options of every command that talks to a server.

use crate::client::{Client, ClientOptions, Credential};
use crate::project;
use crate::terminal::CliError;
use clap::Args;
use std::path::PathBuf;
use std::sync::LazyLock;

/// In a project whose `vivarium dev` runs, commands go to that server, whatever its port.
static URL_DEFAULT: LazyLock<String> = LazyLock::new(|| match project::running_server() {
    Some(address) => format!("http://{address}"),
    None => "http://127.0.0.1:4000".to_owned(),
});

/// The server, database and key of a command.
#[derive(Clone, Debug, Args)]
pub struct ServerArgs {
    /// The server's URL
    #[arg(
        long,
        env = "VIVARIUM_URL",
        value_name = "URL",
        default_value = URL_DEFAULT.as_str(),
        help_heading = "Connection"
    )]
    url: String,
    /// The database [default: main]
    #[arg(long, env = "VIVARIUM_DATABASE", value_name = "NAME", help_heading = "Connection")]
    pub database: Option<String>,
    /// Read the API key from this file [default: VIVARIUM_KEY, or the admin key of a local server]
    #[arg(long, env = "VIVARIUM_KEY_FILE", value_name = "FILE", help_heading = "Connection")]
    key_file: Option<PathBuf>,
    /// Trust the certificate authorities in this PEM file instead of the system's
    #[arg(long, env = "VIVARIUM_CA_FILE", value_name = "FILE", help_heading = "Connection")]
    ca_file: Option<PathBuf>,
}

impl ServerArgs {
    /// A client with these options.
    ///
    /// # Errors
    /// An invalid URL, database name or key; an unreadable file.
    pub fn client(&self) -> Result<Client, CliError> {
        self.client_at(&self.url, self.database.as_deref())
    }

    /// As [`ServerArgs::client`], followed by a client for each of the other nodes.
    pub fn clients(&self, fallbacks: &[String]) -> Result<Vec<Client>, CliError> {
        let mut clients = vec![self.client()?];
        for url in fallbacks {
            clients.push(self.client_at(url, clients[0].database())?.replacing(&clients[0]));
        }
        Ok(clients)
    }

    /// A client of another URL, with the same key.
    pub(super) fn client_at(&self, url: &str, database: Option<&str>) -> Result<Client, CliError> {
        let options = ClientOptions {
            database,
            credential: Credential::given(self.key_file.as_deref())?,
            ca_file: self.ca_file.as_deref(),
            finds_local_key: true,
        };
        Client::with_options(url, options)
    }
}
