//! `vivarium serve`.

use crate::schema_file::SchemaPaths;
use crate::serve;
use crate::terminal::CliError;
use clap::Args;
use vivarium_http::config::{ServeFlags, Settings};

/// The default data folder.
pub(super) const DATA_DEFAULT: &str = "./vivarium-data";

/// Start the server.
#[derive(Args)]
pub struct Serve {
    #[command(flatten)]
    flags: ServeFlags,
}

impl Serve {
    /// Serves until a signal.
    ///
    /// # Errors
    /// Invalid settings, and the errors of [`serve::run`].
    pub fn run(self) -> Result<(), CliError> {
        let settings = Settings::resolve(self.flags, DATA_DEFAULT)?;
        let schema = SchemaPaths::of(&settings).map(|paths| paths.read()).transpose()?;
        serve::run(settings, schema, None)
    }
}
