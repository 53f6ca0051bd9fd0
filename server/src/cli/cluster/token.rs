//! `vivarium cluster token`.

use super::failure;
use crate::terminal::{CliError, Exit, output};
use clap::Args;
use std::path::PathBuf;
use vivarium_storage::runtime::Runtime;

/// Print the join token of a data folder's cluster, or generate one for a new cluster.
#[derive(Args)]
pub struct Token {
    /// The data directory of any node; its server may be running
    #[arg(long, env = "VIVARIUM_DATA", value_name = "DIR", required_unless_present = "new")]
    data: Option<PathBuf>,
    /// Generate a token for creating a cluster with `serve --join`; no directory is read or changed
    #[arg(long)]
    new: bool,
}

impl Token {
    /// Prints the join token.
    ///
    /// # Errors
    /// When the folder has no token.
    pub fn run(self) -> Result<(), CliError> {
        // --new wins rather than conflicts, because images set VIVARIUM_DATA.
        let Some(data) = self.data.filter(|_| !self.new) else {
            return output::data(&vivarium_consensus::Token::generate(&Runtime::system()).to_string());
        };
        if !data.is_dir() {
            let message = format!("The data directory {} does not exist.", data.display());
            return Err(CliError::new(Exit::Folder, message));
        }
        match vivarium_consensus::token(&data).map_err(|error| failure(&data, &error))? {
            Some(token) => output::data(&token.to_string()),
            None => {
                let dir = data.display();
                let message = format!(
                    "The directory {dir} belongs to no cluster. Make it the first node of one with `vivarium cluster \
                     init --data {dir}`."
                );
                Err(CliError::new(Exit::Folder, message))
            }
        }
    }
}
