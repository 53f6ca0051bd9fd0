//! `vivarium serve`.

use crate::schema_file::SchemaFile;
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
        let schema = settings.schema.as_deref().map(|path| SchemaFile::read(path, &settings.accept)).transpose()?;
        serve::run(settings, schema, None)
    }
}
