//! Proposes a schema for an uploaded file, as `vivarium schema infer` does for one on disk.

use crate::import_preview::{Question, camel, read_options};
use serde::{Deserialize, Serialize};
use vivarium_import::{Extent, InferError, Inferred, infer_from_start};

/// The query parameters.
#[derive(Deserialize)]
pub struct ProposalParams {
    /// The file name, whose extension selects the format.
    file: String,
    /// Replaces the file name as the source of the type name.
    collection: Option<String>,
    /// The read options, as JSON.
    options: Option<String>,
    /// The body is only the start of the file.
    #[serde(default)]
    partial: bool,
}

/// A schema, or why there is none.
#[derive(Default, Serialize)]
pub struct Proposal {
    sdl: Option<String>,
    collection: Option<String>,
    rows: u64,
    /// All records of the file were read.
    complete: bool,
    question: Option<Question>,
}

/// Reads the start of a file.
///
/// # Errors
/// When the options are invalid, or the file cannot be unpacked.
pub fn propose(file: Vec<u8>, params: &ProposalParams) -> Result<Proposal, String> {
    let options = read_options(params.options.as_deref())?;
    let extent = if params.partial { Extent::Start } else { Extent::Whole };
    match infer_from_start(&params.file, (file, extent), params.collection.as_deref(), &options) {
        Ok(Inferred { sdl, collection, rows, extent }) => {
            let complete = extent == Extent::Whole;
            Ok(Proposal { sdl: Some(sdl), collection: Some(collection), rows, complete, question: None })
        }
        Err(InferError::Unreadable(message)) => Err(message),
        Err(error) => {
            let option = error.option().map(camel);
            let question = Question { option, message: error.to_string(), line: None, column: None };
            Ok(Proposal { question: Some(question), ..Proposal::default() })
        }
    }
}
