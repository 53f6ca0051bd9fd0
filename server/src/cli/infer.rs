//! `vivarium schema infer`.

use crate::terminal::{CliError, output};
use clap::Args;
use std::path::PathBuf;
use vivarium_import::infer;
use vivarium_import::read::ReadOptions;

/// Infer a schema from CSV and JSON files.
#[derive(Args)]
pub struct Infer {
    /// The input files; files with the same name before the first dot form one collection
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Treat all files as one collection with this name
    #[arg(long, value_name = "NAME")]
    collection: Option<String>,
    #[command(flatten)]
    read: ReadOptions,
}

impl Infer {
    /// Prints the SDL. It needs no server.
    ///
    /// # Errors
    /// When a file is unreadable, or no schema can hold it without loss.
    pub fn run(self) -> Result<(), CliError> {
        output::data(&infer(&self.files, self.collection.as_deref(), &self.read)?)
    }
}
