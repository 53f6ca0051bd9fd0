//! Why no schema is proposed.

use super::input_file::InputFile;
use crate::read::ReadOptions;
use clap::{Args, Command};
use std::io;

/// Why no schema is proposed. Each variant holds the complete message.
#[derive(Debug, thiserror::Error)]
pub enum InferError {
    /// The arguments or options are invalid.
    #[error("{0}")]
    Usage(String),
    /// No schema accepts the data without loss.
    #[error("{0}")]
    Refused(String),
    /// A file cannot be read.
    #[error("{0}")]
    Unreadable(String),
}

impl InferError {
    /// The first option that the message proposes, without its dashes.
    pub fn option(&self) -> Option<String> {
        let (message, options) = (self.to_string(), ReadOptions::augment_args(Command::new("infer")));
        let names = options.get_arguments().filter_map(|option| option.get_long());
        let proposed = names.filter_map(|name| Some((message.find(&format!(" --{name}"))?, name)));
        proposed.min().map(|(_, name)| name.to_owned())
    }

    pub(super) fn unreadable(file: &InputFile, error: &io::Error) -> InferError {
        InferError::Unreadable(format!("Cannot read {}: {error}.", file.display()))
    }
}
