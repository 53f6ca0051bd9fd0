//! The position of a value in an operation's arguments, reported as `inputPath`.
//!
//! A path is a linked list on the stack, so valid inputs cost no allocation.

use crate::{ApiError, Code, PathItem};

/// A position in the arguments.
#[derive(Clone, Copy)]
pub enum InputPath<'a> {
    /// The path of the input, as given by the caller.
    Root(&'a [PathItem]),
    /// As `Root`, but all errors below it are reported at the root itself.
    Whole(&'a [PathItem]),
    /// A field of an input object.
    Name(&'a InputPath<'a>, &'a str),
    /// An element of a list.
    Index(&'a InputPath<'a>, usize),
}

impl<'a> InputPath<'a> {
    /// The path of a field below this one.
    pub fn name(&'a self, name: &'a str) -> InputPath<'a> {
        InputPath::Name(self, name)
    }

    /// The path of a list element below this one.
    pub fn at(&'a self, index: usize) -> InputPath<'a> {
        InputPath::Index(self, index)
    }

    /// The whole path.
    pub fn items(&self) -> Vec<PathItem> {
        match self {
            InputPath::Root(path) | InputPath::Whole(path) => path.to_vec(),
            InputPath::Name(up, _) | InputPath::Index(up, _) if up.is_whole() => up.items(),
            InputPath::Name(up, name) => with(up.items(), PathItem::Name((*name).to_owned())),
            InputPath::Index(up, index) => with(up.items(), PathItem::Index(*index)),
        }
    }

    fn is_whole(&self) -> bool {
        match self {
            InputPath::Root(_) => false,
            InputPath::Whole(_) => true,
            InputPath::Name(up, _) | InputPath::Index(up, _) => up.is_whole(),
        }
    }

    /// An error at this path.
    pub fn fail(&self, code: Code, message: impl Into<String>) -> ApiError {
        self.blame(ApiError::new(code, message))
    }

    /// `BAD_USER_INPUT` at this path, for a value that a field cannot take. The message is `Owner.field`, then `rest`.
    pub fn bad_value(&self, owner: &str, field: &str, rest: &str) -> ApiError {
        self.fail(Code::BadUserInput, format!("{owner}.{field}{rest}")).of_coordinate(owner, field)
    }

    /// Adds this path to an error.
    pub fn blame(&self, failure: ApiError) -> ApiError {
        let path = serde_json::to_value(self.items()).expect("names and numbers are JSON");
        failure.with("inputPath", path)
    }
}

fn with(mut path: Vec<PathItem>, item: PathItem) -> Vec<PathItem> {
    path.push(item);
    path
}
