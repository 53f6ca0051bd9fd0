//! The closed set of GraphQL error codes, and a failure that carries one. This is the only file that names them.

use serde::Serialize;

/// `extensions.code`: what a client switches on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
#[allow(missing_docs, reason = "the names are the documentation; docs/errors.md explains each")]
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
    TransactionConflict,
    DeadlineExceeded,
    RateLimited,
    Unavailable,
    InternalServerError,
}

/// A step of a response path or an input path.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum PathItem {
    /// A response key or an input field.
    Name(String),
    /// A place in a list.
    Index(usize),
}

/// One entry of a response's `errors`.
#[derive(Clone, Debug, PartialEq)]
pub struct Failure {
    /// What a client switches on.
    pub code: Code,
    /// A sentence that says what to do.
    pub message: String,
    /// Where in the operation's text, as (line, column) from 1.
    pub locations: Vec<(u32, u32)>,
    /// Where in the answer.
    pub path: Vec<PathItem>,
    /// Further members of `extensions`: `inputPath`, `constraint`, `fields`, `cost`, `limit`, ...
    pub extra: Vec<(&'static str, serde_json::Value)>,
    /// What else is wrong: all of it is told at once.
    pub next: Option<Box<Failure>>,
}

/// Failures of one answer: of a thousand wrong records the last ones tell a client nothing new.
const REPORTED_MAX: usize = 50;

impl Failure {
    /// A failure without a place yet.
    pub fn new(code: Code, message: impl Into<String>) -> Failure {
        Failure {
            code,
            message: message.into(),
            locations: Vec::new(),
            path: Vec::new(),
            extra: Vec::new(),
            next: None,
        }
    }
    /// Adds a member of `extensions`.
    pub fn with(mut self, name: &'static str, value: impl Into<serde_json::Value>) -> Failure {
        self.extra.push((name, value.into()));
        self
    }

    /// The same, and another one that came later.
    pub(crate) fn and(mut self, other: Failure) -> Failure {
        let (mut end, mut count) = (&mut self.next, 1);
        while end.is_some() && count < REPORTED_MAX {
            end = &mut end.as_mut().expect("it was just seen").next;
            count += 1;
        }
        end.get_or_insert_with(|| Box::new(other));
        self
    }

    /// It and what else is wrong, one by one.
    pub(crate) fn all(self) -> Vec<Failure> {
        let mut next = Some(Box::new(self));
        let mut one = || {
            let mut failure = next.take()?;
            next = failure.next.take();
            Some(*failure)
        };
        std::iter::from_fn(&mut one).take(REPORTED_MAX).collect()
    }

    /// Changes it and what else is wrong.
    pub(crate) fn each(&mut self, change: &mut dyn FnMut(&mut Failure)) {
        let mut next = Some(self);
        while let Some(failure) = next {
            change(failure);
            next = failure.next.as_deref_mut();
        }
    }

    /// Says which field is wrong, where that is not said.
    pub(crate) fn of_field(mut self, name: &str) -> Failure {
        self.each(&mut |failure| {
            if failure.extra.iter().all(|(member, _)| *member != "fields") {
                failure.extra.push(("fields", vec![name].into()));
            }
        });
        self
    }
}

/// Gathers what is wrong with one input.
#[derive(Default)]
pub(crate) struct FailureCollector(Option<Failure>);

impl FailureCollector {
    /// Takes what was read, or why it cannot be.
    pub(crate) fn take<T>(&mut self, read: Result<T, Failure>) -> Option<T> {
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
    /// All that was gathered.
    pub(crate) fn end(self) -> Result<(), Failure> {
        self.0.map_or(Ok(()), Err)
    }
}

/// What ends a transaction's work: something to tell the client, or something to retry or reroute.
#[derive(Debug)]
pub enum Abort {
    /// Tell the client; everything is rolled back.
    Failed(Box<Failure>),
    /// The layer below: conflict (run again), unavailable, storage.
    Consensus(vivarium_consensus::Error),
}

impl From<Failure> for Abort {
    fn from(failure: Failure) -> Abort {
        Abort::Failed(Box::new(failure))
    }
}

impl From<vivarium_consensus::Error> for Abort {
    fn from(error: vivarium_consensus::Error) -> Abort {
        Abort::Consensus(error)
    }
}

impl From<vivarium_storage::Error> for Abort {
    fn from(error: vivarium_storage::Error) -> Abort {
        Abort::Consensus(error.into())
    }
}
