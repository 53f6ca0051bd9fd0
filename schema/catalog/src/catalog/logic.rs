//! Functions, triggers, hooks and schedules, and the JavaScript module whose exports they run.

use super::{ChangeKind, Field, List, Rule, Scalar, Schedule, TypeId};
use crate::Input;
use crate::javascript::{LazySourceMap, Place, split_map_url};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use vivarium_storage::CollectionId;

/// Everything in a schema that runs code.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Logic {
    /// `@function` and `@action`, in SDL order.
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
    /// The source map in its text.
    #[serde(skip)]
    pub source_map: LazySourceMap,
}

/// A field of `Query` or `Mutation` that runs the export of its name.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RootFunction {
    /// Its name, description and type. A record is a `ToOne`, which may be a list here.
    pub field: Field,
    /// It is a field of `Mutation`.
    pub is_mutation: bool,
    /// `@action`: it runs outside any transaction.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_action: bool,
    /// In SDL order.
    pub arguments: Vec<Argument>,
    /// The roles that may call it. It has no operations and no conditions.
    pub rule: Rule,
    /// Of a query, the step to which its time is rounded down. Without one it has no clock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_micros: Option<i64>,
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
    Upload,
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
    /// The HTTP methods that it accepts. Empty for only POST.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub methods: Vec<String>,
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

    /// Whether this export is an action, which only a client can call.
    pub fn is_action(&self, name: &str) -> bool {
        self.function(name).is_some_and(|function| function.is_action)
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
        self.module.as_ref().is_some_and(|module| module.offset_of_literal(text).is_some())
    }

    /// `message` with the files and lines of the module's sources in the frames of its stacks.
    pub fn locate_frames(&self, message: String) -> String {
        let Some(module) = self.module.as_ref().filter(|module| message.contains(&module.name)) else { return message };
        let Some(map) = module.source_map.of(&module.text) else { return message };
        map.locate_frames((&module.name, &module.text), &message)
    }

    /// The exports that the SDL names. One may occur several times.
    pub fn named_exports(&self) -> impl Iterator<Item = &str> {
        let functions = self.functions.iter().map(|each| &each.field.name);
        let others = self.triggers.iter().map(|each| &each.run).chain(self.hooks.iter().map(|each| &each.run));
        functions.chain(others).chain(self.schedules.iter().map(|each| &each.run)).chain(&self.mail).map(String::as_str)
    }
}

impl Module {
    /// Where a line and a column of its text come from. Both count from 1.
    pub fn locate(&self, line: u32, column: u32) -> Place {
        match self.source_map.of(&self.text) {
            Some(map) => map.locate(&self.text, line, column),
            None => Place { file: self.name.clone(), line, column },
        }
    }

    /// A warning for a field that a trigger no longer gets, if the module has that word outside of its packages. No
    /// check can tell what its code reads.
    pub fn warn_of_lost_field(&self, field: &str) -> Option<String> {
        let map = self.source_map.of(&self.text);
        let is_of_name = |letter: char| letter.is_alphanumeric() || letter == '_';
        let (line, column) = (1..).zip(split_map_url(&self.text).0.lines()).find_map(|(number, line)| {
            let is_word =
                |at: &usize| !line[..*at].ends_with(is_of_name) && !line[at + field.len()..].starts_with(is_of_name);
            let words = line.match_indices(field).map(|(at, _)| at).filter(is_word);
            let mut places = words.map(|at| (number, at as u32 + 1));
            places.find(|(line, column)| map.is_none_or(|map| map.is_own(*line, *column)))
        })?;
        let Place { file, line, .. } = self.locate(line, column);
        Some(format!(
            "{file}:{line} names {field}. If a trigger reads it from before or after, it now gets undefined: change the \
             module with `vivarium schema apply --functions`"
        ))
    }

    fn offset_of_literal(&self, text: &str) -> Option<usize> {
        const QUOTES: [char; 3] = ['"', '\'', '`'];
        let is_quoted = |at: &usize| {
            self.text[..*at].ends_with(QUOTES)
                && self.text[at + text.len()..].trim_start_matches('\\').starts_with(QUOTES)
        };
        self.text.match_indices(text).map(|(at, _)| at).find(is_quoted)
    }
}

impl Hook {
    /// The HTTP methods that it accepts.
    pub fn accepted_methods(&self) -> Vec<&str> {
        if self.methods.is_empty() { vec!["POST"] } else { self.methods.iter().map(String::as_str).collect() }
    }
}

impl RootFunction {
    /// The name of its directive.
    pub fn kind(&self) -> &'static str {
        if self.is_action { "action" } else { "function" }
    }

    /// `Mutation.checkout`.
    pub fn coordinate(&self) -> String {
        format!("{}.{}", if self.is_mutation { "Mutation" } else { "Query" }, self.field.name)
    }
}
