//! `--applied`: the schema that a server has now, for the commands that check a project without a server.

use super::schema_check::declare;
use crate::terminal::CliError;
use clap::Args;
use std::path::PathBuf;
use vivarium_schema::Catalog;

#[derive(Args)]
pub struct AppliedSchema {
    /// The schema that the server has now. A change that only closes access then passes, as does what it already breaks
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
