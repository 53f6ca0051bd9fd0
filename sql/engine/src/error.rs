//! Statement errors, with the fields of PostgreSQL's protocol.

use crate::SqlState;
use std::fmt::{self, Display};

/// The result of anything in this crate.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// A failure with its SQLSTATE.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    /// The SQLSTATE.
    pub code: SqlState,
    /// What went wrong, as a lowercase fragment.
    pub message: String,
    /// Additional information about the error.
    pub detail: Option<String>,
    /// What the user can do about it.
    pub hint: Option<String>,
    /// The objects that a violation concerns.
    pub names: Vec<(Object, String)>,
}

/// The kinds of object that an error can name in a separate protocol field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names are self-explanatory")]
pub enum Object {
    Schema,
    Table,
    Column,
    Constraint,
}

impl Error {
    /// Returns an error with neither detail nor hint.
    pub fn new(code: SqlState, message: impl Into<String>) -> Self {
        Self { code, message: message.into(), detail: None, hint: None, names: Vec::new() }
    }

    /// Returns 0A000: "`what` is not supported".
    pub fn unsupported(what: impl Display) -> Self {
        Self::new(SqlState::FEATURE_NOT_SUPPORTED, format!("{what} is not supported"))
    }

    /// Returns 42601.
    pub fn syntax(message: impl Into<String>) -> Self {
        Self::new(SqlState::SYNTAX_ERROR, message)
    }

    /// Adds a detail.
    pub fn with_detail(self, detail: impl Into<String>) -> Self {
        Self { detail: Some(detail.into()), ..self }
    }

    /// Adds a hint.
    pub fn with_hint(self, hint: impl Into<String>) -> Self {
        Self { hint: Some(hint.into()), ..self }
    }

    /// Names an object, for drivers.
    pub fn with_name(mut self, object: Object, name: &str) -> Self {
        self.names.push((object, name.to_owned()));
        self
    }

    pub(crate) fn out_of_range(what: impl Display) -> Self {
        Self::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, format!("{what} out of range"))
    }

    pub(crate) fn invalid_argument(message: impl Into<String>) -> Self {
        Self::new(SqlState::INVALID_PARAMETER_VALUE, message)
    }

    pub(crate) fn invalid_text(ty: impl Display, text: &str) -> Self {
        Self::new(
            SqlState::INVALID_TEXT_REPRESENTATION,
            format!("invalid input syntax for type {ty}: \"{}\"", excerpt(text)),
        )
    }

    pub(crate) fn division_by_zero() -> Self {
        Self::new(SqlState::DIVISION_BY_ZERO, "division by zero")
    }

    pub(crate) fn too_complex(message: impl Into<String>) -> Self {
        Self::new(SqlState::STATEMENT_TOO_COMPLEX, message)
    }

    /// The source returned a value that does not match its column's type.
    pub(crate) fn mistyped(expected: impl Display) -> Self {
        Self::new(SqlState::INTERNAL_ERROR, format!("a value is not of type {expected}"))
    }
}

impl Display for Error {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} (SQLSTATE {})", self.message, self.code)
    }
}

impl std::error::Error for Error {}

/// Truncates user input for quoting in a message.
pub(crate) fn excerpt(text: impl Display) -> String {
    const CHARACTERS_MAX: usize = 100;
    let mut text = text.to_string();
    if let Some((end, _)) = text.char_indices().nth(CHARACTERS_MAX) {
        text.replace_range(end.., "...");
    }
    text
}
