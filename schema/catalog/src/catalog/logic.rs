//! Functions, triggers, hooks and schedules, and the JavaScript module whose exports they run.

use super::{ChangeKind, Field, List, Rule, Scalar, TypeId};
use crate::Input;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use vivarium_storage::CollectionId;

/// Everything in a schema that runs code.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Logic {
    /// `@function`, in SDL order.
    pub functions: Vec<RootFunction>,
    /// The `input` types of their arguments, in SDL order.
    pub inputs: Vec<InputType>,
    /// `@trigger`, in SDL order, which is the order in which they run.
    pub triggers: Vec<Trigger>,
    /// `@hook`.
    pub hooks: Vec<Hook>,
    /// `@schedule`.
    pub schedules: Vec<Schedule>,
    /// The export of `@account(mail:)`.
    pub mail: Option<String>,
    /// It is applied beside the SDL, and stays when only that changes.
    pub module: Option<Module>,
}

/// The source of a JavaScript module that has compiled.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Module {
    /// Its file's name, for stack traces.
    pub name: String,
    /// Its source.
    pub text: Arc<str>,
    /// SHA-256 over both, in hexadecimal.
    pub digest: String,
    /// The functions that it exports, ascending.
    pub exports: Vec<String>,
}

/// A field of `Query` or `Mutation` that runs the export of its name.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RootFunction {
    /// Its name, description and type. A record is a `ToOne`, which may be a list here.
    pub field: Field,
    /// It is a field of `Mutation`.
    pub is_mutation: bool,
    /// In SDL order.
    pub arguments: Vec<Argument>,
    /// The roles that may call it. It has no operations and no conditions.
    pub rule: Rule,
}

/// An `input` type.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct InputType {
    /// The GraphQL type.
    pub name: String,
    /// The SDL's description.
    pub description: Option<String>,
    /// In SDL order.
    pub fields: Vec<Argument>,
}

/// An argument of a function, or a field of an input type.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Argument {
    /// Its GraphQL name.
    pub name: String,
    /// The SDL's description.
    pub description: Option<String>,
    /// Its type, or that of its elements.
    pub kind: ArgumentKind,
    /// `!`: never null.
    pub required: bool,
    /// `Some` for a list.
    pub list: Option<List>,
    /// Its value if it is omitted.
    pub default: Option<Input>,
}

/// The named type of an argument.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "named after GraphQL's kinds of type")]
pub enum ArgumentKind {
    Scalar(Scalar),
    Enum(TypeId),
    Input(String),
}

/// `@trigger`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trigger {
    /// The collection that it watches.
    pub collection: CollectionId,
    /// The export.
    pub run: String,
    /// Some of `Created`, `Updated` and `Deleted`, in this order.
    pub on: Vec<ChangeKind>,
}

/// `@hook`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hook {
    /// The last segment of its URL.
    pub name: String,
    /// The export.
    pub run: String,
    /// The name of a secret in the node's configuration.
    pub secret: String,
}

/// `@schedule`: runs at `offset` past each multiple of `every` since 1970.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    /// The export.
    pub run: String,
    /// Positive.
    pub every_micros: i64,
    /// Less than `every_micros`.
    pub offset_micros: i64,
}

impl Logic {
    /// Whether the schema runs no code, and has no module.
    pub fn is_empty(&self) -> bool {
        self.module.is_none() && self.named_exports().next().is_none()
    }

    /// The function of this name.
    pub fn function(&self, name: &str) -> Option<&RootFunction> {
        self.functions.iter().find(|function| function.field.name == name)
    }

    /// The input type that an [`ArgumentKind::Input`] names.
    pub fn input(&self, name: &str) -> &InputType {
        self.inputs.iter().find(|input| input.name == name).expect("a catalog resolves its own types")
    }

    /// Whether the module exports a function of this name.
    pub fn exports(&self, name: &str) -> bool {
        self.module.as_ref().is_some_and(|module| module.exports.iter().any(|export| export == name))
    }

    /// Whether the module's source has this text in quotes. Any other text of a call has come to it as data.
    pub fn has_literal(&self, text: &str) -> bool {
        self.module.as_ref().is_some_and(|module| module.line_of_literal(text).is_some())
    }

    /// The exports that the SDL names. One may occur several times.
    pub fn named_exports(&self) -> impl Iterator<Item = &str> {
        let functions = self.functions.iter().map(|each| &each.field.name);
        let others = self.triggers.iter().map(|each| &each.run).chain(self.hooks.iter().map(|each| &each.run));
        functions.chain(others).chain(self.schedules.iter().map(|each| &each.run)).chain(&self.mail).map(String::as_str)
    }
}

impl Module {
    /// The line, from 1, on which its source first has exactly this text in quotes. That may be inside an operation.
    pub fn line_of_literal(&self, text: &str) -> Option<usize> {
        const QUOTES: [char; 3] = ['"', '\'', '`'];
        let is_quoted = |at: &usize| {
            self.text[..*at].ends_with(QUOTES)
                && self.text[at + text.len()..].trim_start_matches('\\').starts_with(QUOTES)
        };
        let at = self.text.match_indices(text).map(|(at, _)| at).find(is_quoted)?;
        Some(self.text[..at].matches('\n').count() + 1)
    }

    /// A warning for a field that a trigger no longer gets, if the module has that word. No check can tell what its code
    /// reads.
    pub fn warn_of_lost_field(&self, field: &str) -> Option<String> {
        let is_of_name = |letter: char| letter.is_alphanumeric() || letter == '_';
        let has_word = |line: &str| line.split(|letter| !is_of_name(letter)).any(|word| word == field);
        let line = self.text.lines().position(has_word)? + 1;
        Some(format!(
            "{}:{line} names {field}. If a trigger reads it from before or after, it now gets undefined: change the \
             module with `vivarium schema apply --functions`",
            self.name
        ))
    }
}

impl RootFunction {
    /// `Mutation.checkout`.
    pub fn coordinate(&self) -> String {
        format!("{}.{}", if self.is_mutation { "Mutation" } else { "Query" }, self.field.name)
    }
}

impl Schedule {
    /// Its first time after `micros`.
    pub fn next_after(&self, micros: i64) -> i64 {
        let passed = micros.saturating_sub(self.offset_micros).rem_euclid(self.every_micros);
        micros.saturating_add(self.every_micros - passed)
    }
}
