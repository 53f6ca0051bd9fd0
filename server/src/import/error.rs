//! Why an import ends early, and what it then says about the records that it has written.

use crate::terminal::{CliError, Exit};
use vivarium_import::read::{InputError, Place, RowProblem, Stop};
use vivarium_schema::ApiError;

/// Why an import ends early.
#[derive(Debug)]
pub enum ImportError {
    /// An invalid row, its file, and the option that would resolve it.
    Row(Box<RowProblem>, String, Option<&'static str>),
    /// A file cannot be read as it is.
    InputError(Box<InputError>, String),
    /// The database in this process refused a batch.
    Database(Box<ApiError>),
    /// The server or the source failed.
    Fatal(CliError),
}

/// What an import has written before its end.
#[derive(Clone, Copy, Debug, Default)]
pub struct Imported {
    /// The records that the server has confirmed.
    pub records: u64,
    /// A batch was sent without a result. Whatever the last answer says, an earlier attempt may have committed.
    pub may_be_more: bool,
}

impl ImportError {
    /// For a file with this name that cannot be read as a whole.
    pub fn of_file(stop: Stop, name: &str) -> ImportError {
        match stop {
            Stop::Unreadable(error) => CliError::new(Exit::File, format!("{name} cannot be read: {error}.")).into(),
            Stop::Input(input_error) => ImportError::InputError(Box::new(input_error), name.to_owned()),
        }
    }

    /// The failure with its location, for a command that lacks the options of `import`.
    pub fn without_advice(self) -> CliError {
        let message = match self {
            ImportError::Row(problem, name, _) => {
                let RowProblem { line, field, reason, .. } = *problem;
                format!("{}: {reason}", place(&name, line, &field))
            }
            ImportError::InputError(input_error, name) => match &input_error.place {
                Some(at) => format!("{}: {}", place(&name, at.line, &at.field), input_error.reason),
                None => format!("{name}: {}", input_error.reason),
            },
            ImportError::Database(failure) => failure.message,
            ImportError::Fatal(failure) => return failure,
        };
        CliError::new(Exit::Refused, message)
    }

    /// The failure with location and advice.
    pub fn failure(self, imported: Imported) -> CliError {
        let again = "running the same import again does not duplicate them.";
        let resume = match imported {
            Imported { records: 0, may_be_more: false } => "Nothing has been imported yet.".to_owned(),
            Imported { records: 1, may_be_more: false } => {
                "1 record is imported; running the same import again does not duplicate it.".to_owned()
            }
            Imported { records, may_be_more: false } => format!("{records} records are imported; {again}"),
            Imported { records: 0 | 1, may_be_more: true } => format!("Some records may be imported; {again}"),
            Imported { records, may_be_more: true } => format!("At least {records} records are imported; {again}"),
        };
        match self {
            ImportError::Row(problem, name, option) => {
                let RowProblem { line, field, reason, .. } = *problem;
                let way_out = match option {
                    Some(_) => "",
                    None => "Correct the line in place, or collect such lines with --keep-going. ",
                };
                CliError::new(Exit::Refused, format!("{}: {reason}\n{way_out}{resume}", place(&name, line, &field)))
            }
            ImportError::InputError(input_error, name) => match *input_error {
                InputError { reason, place: Some(at), .. } => {
                    let Place { line, field } = *at;
                    CliError::new(Exit::Refused, format!("{}: {reason}\n{resume}", place(&name, line, &field)))
                }
                InputError { reason, option, .. } => {
                    let exit = if option == Some("format") { Exit::Usage } else { Exit::Refused };
                    CliError::new(exit, format!("{name}: {reason}"))
                }
            },
            ImportError::Database(failure) => CliError::new(Exit::Refused, format!("{}\n{resume}", failure.message)),
            ImportError::Fatal(failure) => CliError::new(failure.exit, format!("{}\n{resume}", failure.message)),
        }
    }
}

fn place(name: &str, line: u64, field: &str) -> String {
    let field = if field.is_empty() { String::new() } else { format!(", field {field}") };
    format!("{name}, line {line}{field}")
}

impl From<CliError> for ImportError {
    fn from(failure: CliError) -> ImportError {
        ImportError::Fatal(failure)
    }
}
