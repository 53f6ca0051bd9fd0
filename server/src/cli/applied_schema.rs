//! `--applied`: the schema that a server has now, for the commands that check a project without a server.

use super::schema_check::declare;
use crate::terminal::CliError;
use clap::Args;
use std::path::PathBuf;
use vivarium_schema::Catalog;

#[derive(Args)]
pub struct AppliedSchema {
    /// A file with the server's current schema. With this option, a change that only removes access passes the check,
    /// and operations that the current schema already breaks are ignored
    #[arg(long, env = "VIVARIUM_APPLIED_SCHEMA", value_name = "FILE")]
    applied: Option<PathBuf>,
}

impl AppliedSchema {
    /// `None` without the option.
    ///
    /// # Errors
    /// When the file is missing or invalid.
    pub fn read(&self) -> Result<Option<Catalog>, CliError> {
        self.applied.as_deref().map(|path| declare(path, &super::schema::read(path)?)).transpose()
    }
}
