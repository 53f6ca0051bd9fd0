//! `vivarium schema infer`.

use crate::terminal::{CliError, output};
use clap::Args;
use std::path::PathBuf;
use vivarium_import::infer;
use vivarium_import::read::ReadOptions;

/// Propose a schema for CSV and JSON files.
#[derive(Args)]
pub struct Infer {
    /// Files; those whose names are equal up to the first dot are one collection
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Make all files one collection, with this name
    #[arg(long, value_name = "NAME")]
    collection: Option<String>,
    #[command(flatten)]
    read: ReadOptions,
}

impl Infer {
    /// Prints the SDL. It needs no server.
    ///
    /// # Errors
    /// A file that cannot be read, or that no schema takes without loss.
    pub fn run(self) -> Result<(), CliError> {
        output::data(&infer(&self.files, self.collection.as_deref(), &self.read)?)
    }
}
