//! The closed set of GraphQL error codes, and the error type that carries one. This is the only file that names them.

use serde::{Deserialize, Serialize};

/// `extensions.code`: the machine-readable error code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
#[allow(missing_docs, reason = "the names are the documentation; docs/reference/errors.md explains each")]
pub enum Code {
    GraphqlParseFailed,
    GraphqlValidationFailed,
    BadUserInput,
    OperationResolutionFailure,
    PersistedQueryNotFound,
    PersistedQueryNotSupported,
    OperationNotAllowed,
    QueryTooComplex,
    PageTooLarge,
    InvalidCursor,
    Unauthenticated,
    Forbidden,
    NotFound,
    UniqueViolation,
    ReferenceViolation,
    CheckViolation,
    PreconditionFailed,
    AffectedLimitExceeded,
    Rejected,
    FunctionFailed,
    TransactionConflict,
    DeadlineExceeded,
    Cancelled,
    RateLimited,
    Unavailable,
    DiskFull,
    InternalServerError,
}

/// `extensions.kind`: tells an error from the others of its code. Code that reacts to one error checks its kind, never
/// its message. An error has a kind only if such code exists, and a released name never changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// A write gives a required field no value.
    RequiredValue,
    /// A variable does not fit its type. The members `variable` and `problem` are the two parts of the message.
    InvalidVariable,
    /// An operand from a variable would make the filter of a write match every record.
    MatchesEverything,
    /// `Prefer-Version` is not the version of a commit.
    InvalidVersion,
    /// A key or a session token is not valid.
    InvalidToken,
    /// The caller may not read the record that a mutation has written.
    HiddenPayload,
    /// The caller may not read the record that a function returns.
    HiddenResult,
    /// A merge would change a part of a value that the caller may not read.
    HiddenMerge,
    /// The database's jobs are paused, which stops its actions too.
    ActionsPaused,
    /// The operation has reached its own timeout.
    OperationTimeout,
}

impl ErrorKind {
    /// The member of `extensions` that has the kind.
    pub const MEMBER: &str = "kind";

    /// The value of that member.
    pub fn name(self) -> &'static str {
        match self {
            ErrorKind::RequiredValue => "REQUIRED_VALUE",
            ErrorKind::InvalidVariable => "INVALID_VARIABLE",
            ErrorKind::MatchesEverything => "MATCHES_EVERYTHING",
            ErrorKind::InvalidVersion => "INVALID_VERSION",
            ErrorKind::InvalidToken => "INVALID_TOKEN",
            ErrorKind::HiddenPayload => "HIDDEN_PAYLOAD",
            ErrorKind::HiddenResult => "HIDDEN_RESULT",
            ErrorKind::HiddenMerge => "HIDDEN_MERGE",
            ErrorKind::ActionsPaused => "ACTIONS_PAUSED",
            ErrorKind::OperationTimeout => "OPERATION_TIMEOUT",
        }
    }

    /// Whether this is the kind of an error whose [`ErrorKind::MEMBER`] has this value.
    pub fn matches(self, member: Option<&serde_json::Value>) -> bool {
        member.and_then(serde_json::Value::as_str) == Some(self.name())
    }
}

/// A field of a collection or of an embedded type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Coordinate {
    /// The name of the type.
    pub owner: String,
    /// The name of the field.
    pub field: String,
}

/// A step of a response path or an input path.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum PathItem {
    /// A response key or an input field.
    Name(String),
    /// An index in a list.
    Index(usize),
}

/// One entry of a response's `errors`.
#[derive(Clone, Debug, PartialEq)]
pub struct ApiError {
    /// The machine-readable error code.
    pub code: Code,
    /// A message that says how to fix the error.
    pub message: String,
    /// Positions in the operation's text, as 1-based (line, column).
    pub locations: Vec<(u32, u32)>,
    /// The path in the response.
    pub path: Vec<PathItem>,
    /// Further members of `extensions`: `inputPath`, `constraint`, `fields`, `cost`, `limit`, ...
    pub extra: Vec<(&'static str, serde_json::Value)>,
    /// The field that cannot take the given value. It is not sent to clients.
    pub coordinate: Option<Box<Coordinate>>,
    /// Where a guess at the mistake begins in the message, in bytes. It is not sent to clients.
    pub hint_start: Option<u16>,
    /// Further errors, reported in the same response.
    pub next: Option<Box<ApiError>>,
}

/// Maximum errors per response: more would add no information.
const REPORTED_MAX: usize = 50;

impl ApiError {
    /// An error without a location.
    pub fn new(code: Code, message: impl Into<String>) -> ApiError {
        ApiError {
            code,
            message: message.into(),
            locations: Vec::new(),
            path: Vec::new(),
            extra: Vec::new(),
            coordinate: None,
            hint_start: None,
            next: None,
        }
    }

    /// Adds a member of `extensions`.
    pub fn with(mut self, name: &'static str, value: impl Into<serde_json::Value>) -> ApiError {
        self.extra.push((name, value.into()));
        self
    }

    /// A member of `extensions`.
    pub fn member(&self, name: &str) -> Option<&serde_json::Value> {
        self.extra.iter().find(|(each, _)| *each == name).map(|(_, value)| value)
    }

    /// Sets `extensions.kind`.
    pub fn of_kind(self, kind: ErrorKind) -> ApiError {
        self.with(ErrorKind::MEMBER, kind.name())
    }

    /// Whether the error has this kind.
    pub fn is(&self, kind: ErrorKind) -> bool {
        kind.matches(self.member(ErrorKind::MEMBER))
    }

    /// Records which field of which type cannot take the given value.
    pub fn of_coordinate(mut self, owner: &str, field: &str) -> ApiError {
        self.coordinate = Some(Box::new(Coordinate { owner: owner.to_owned(), field: field.to_owned() }));
        self
    }

    /// Appends a guess at the mistake, which [`ApiError::drop_hint`] can take back.
    pub fn with_hint(mut self, hint: &str) -> ApiError {
        self.hint_start = u16::try_from(self.message.len()).ok();
        self.message.push_str(hint);
        self
    }

    /// Removes the guess, for a caller that knows the real cause.
    pub fn drop_hint(&mut self) {
        if let Some(start) = self.hint_start.take() {
            self.message.truncate(start.into());
        }
    }

    /// Appends a later error.
    pub fn and(mut self, other: ApiError) -> ApiError {
        let (mut end, mut count) = (&mut self.next, 1);
        while end.is_some() && count < REPORTED_MAX {
            end = &mut end.as_mut().expect("it was just seen").next;
            count += 1;
        }
        end.get_or_insert_with(|| Box::new(other));
        self
    }

    /// Flattens the chain of errors.
    pub fn all(self) -> Vec<ApiError> {
        let mut next = Some(Box::new(self));
        let mut one = || {
            let mut failure = next.take()?;
            next = failure.next.take();
            Some(*failure)
        };
        std::iter::from_fn(&mut one).take(REPORTED_MAX).collect()
    }

    /// Modifies every error in the chain.
    pub fn each(&mut self, change: &mut dyn FnMut(&mut ApiError)) {
        let mut next = Some(self);
        while let Some(failure) = next {
            change(failure);
            next = failure.next.as_deref_mut();
        }
    }

    /// Names the offending field, unless one is named already.
    pub fn of_field(mut self, name: &str) -> ApiError {
        self.each(&mut |failure| {
            if failure.extra.iter().all(|(member, _)| *member != "fields") {
                failure.extra.push(("fields", vec![name].into()));
            }
        });
        self
    }
}

/// Collects the errors of one input.
#[derive(Default)]
pub struct ApiErrorCollector(Option<ApiError>);

impl ApiErrorCollector {
    /// Returns the value, or records the error.
    pub fn take<T>(&mut self, read: Result<T, ApiError>) -> Option<T> {
        match read {
            Ok(value) => Some(value),
            Err(failure) => {
                self.0 = Some(match self.0.take() {
                    Some(first) => first.and(failure),
                    None => failure,
                });
                None
            }
        }
    }

    /// # Errors
    /// The collected errors, if any.
    pub fn end(self) -> Result<(), ApiError> {
        self.0.map_or(Ok(()), Err)
    }
}

/// `BAD_USER_INPUT` at a path in the arguments.
pub fn bad_input(message: &str, path: &[PathItem]) -> ApiError {
    let path = serde_json::to_value(path).expect("names and numbers are JSON");
    ApiError::new(Code::BadUserInput, message).with("inputPath", path)
}

/// `BAD_USER_INPUT` at one argument.
pub fn bad_argument(name: &str, message: &str) -> ApiError {
    bad_input(message, &[PathItem::Name(name.to_owned())])
}
