//! Follows the location and the `inputPath` of an error to the literal or the variables that have caused it.

use crate::access::USER_ID;
use crate::plan::document::PreparedDocument;
use crate::plan::lines::Lines;
use crate::{ApiError, Code};
use apollo_compiler::ast::{Argument, Value};
use apollo_compiler::executable::{Operation, Selection, SelectionSet};
use apollo_compiler::parser::SourceSpan;
use apollo_compiler::{Name, Node};
use serde_json::Value as Json;

/// The member of an error that names the directive of the operation which it is about.
const DIRECTIVE: &str = "directive";

/// The cause of an error.
pub(super) enum Blame<'d> {
    /// The text at this offset, whatever the variables are.
    Literal { offset: usize },
    /// One of these variables. Without any, the cause is unknown.
    Variables(Vec<&'d Name>),
}

/// A field or a directive.
struct Site<'d> {
    offset: usize,
    arguments: &'d [Node<Argument>],
}

/// The places of a document that have arguments.
pub(super) struct Sites<'d> {
    operation: &'d Operation,
    fields: Vec<Site<'d>>,
    lines: Lines,
}

/// Marks an error as that of a directive of the operation.
pub(super) fn of_directive(error: ApiError, name: &str) -> ApiError {
    error.with(DIRECTIVE, name)
}

impl<'d> Sites<'d> {
    pub(super) fn of(prepared: &'d PreparedDocument, text: &str) -> Sites<'d> {
        let mut fields = Vec::new();
        add_fields(&prepared.operation.selection_set, &mut fields);
        for fragment in prepared.document.fragments.values() {
            add_fields(&fragment.selection_set, &mut fields);
        }
        Sites { operation: &prepared.operation, fields, lines: Lines::of(text) }
    }

    pub(super) fn blame(&self, error: &ApiError) -> Blame<'d> {
        let member = |name: &str| error.extra.iter().find(|(each, _)| *each == name).map(|(_, value)| value);
        let path = member("inputPath").and_then(Json::as_array).map_or(&[][..], Vec::as_slice);
        let directive = member(DIRECTIVE).and_then(|name| self.operation.directives.get(name.as_str()?));
        if let Some(directive) = directive {
            return Site { offset: offset_of(directive.location()), arguments: &directive.arguments }.blame(&[]);
        }

        let location = error.locations.first();
        if let Some(field) = self.fields.iter().find(|field| Some(&self.lines.place(field.offset)) == location) {
            return match error.code {
                // The planner refuses the field itself.
                Code::GraphqlValidationFailed => Blame::Literal { offset: field.offset },
                _ => field.blame(path),
            };
        }

        // The error of a key has no location. It is a literal's only if every field that has its argument agrees.
        let mut offset = None;
        let mut variables = Vec::new();
        let mut is_literal = true;
        for field in self.fields.iter().filter(|field| field.argument(path).is_some()) {
            match field.blame(path) {
                Blame::Literal { offset: found } => offset = offset.or(Some(found)),
                Blame::Variables(names) => {
                    variables.extend(names);
                    is_literal = false;
                }
            }
        }
        offset.filter(|_| is_literal).map_or(Blame::Variables(variables), |offset| Blame::Literal { offset })
    }
}

impl<'d> Site<'d> {
    /// The value of the argument that a path begins with.
    fn argument(&self, path: &[Json]) -> Option<&'d Node<Value>> {
        let name = path.first()?.as_str()?;
        self.arguments.iter().find(|argument| argument.name == name).map(|argument| &argument.value)
    }

    fn blame(&self, path: &[Json]) -> Blame<'d> {
        let all_arguments = || self.arguments.iter().map(|argument| &*argument.value);
        if path.is_empty() {
            return literal_unless_variables(all_arguments(), self.offset);
        }
        let Some(mut value) = self.argument(path) else { return variables_in(all_arguments()) };

        for step in &path[1..] {
            value = match (&**value, step) {
                (Value::Object(fields), Json::String(name)) => {
                    match fields.iter().find(|(field, _)| field == name.as_str()) {
                        Some((_, member)) => member,
                        // The input lacks a member, which the caller's own values may fill in.
                        None => return variables_in([&**value]),
                    }
                }
                (Value::List(elements), Json::Number(at)) => {
                    match at.as_u64().and_then(|at| elements.get(usize::try_from(at).ok()?)) {
                        Some(element) => element,
                        None => return variables_in([&**value]),
                    }
                }
                // GraphQL takes a single value for a list.
                (_, Json::Number(_)) => value,
                _ => break,
            };
        }
        literal_unless_variables([&**value], offset_of(value.location()))
    }
}

fn literal_unless_variables<'d>(values: impl IntoIterator<Item = &'d Value>, offset: usize) -> Blame<'d> {
    let leaves = leaves(values);
    let is_constant = |leaf: &&Value| leaf.as_variable().is_none() && leaf.as_str() != Some(USER_ID);
    if leaves.iter().all(is_constant) { Blame::Literal { offset } } else { variables_in(leaves) }
}

fn variables_in<'d>(values: impl IntoIterator<Item = &'d Value>) -> Blame<'d> {
    Blame::Variables(leaves(values).into_iter().filter_map(Value::as_variable).collect())
}

/// The values that are no list and no object, at any depth.
fn leaves<'d>(values: impl IntoIterator<Item = &'d Value>) -> Vec<&'d Value> {
    let mut ahead = Vec::from_iter(values);
    let mut leaves = Vec::new();
    while let Some(value) = ahead.pop() {
        match value {
            Value::List(elements) => ahead.extend(elements.iter().map(|element| &**element)),
            Value::Object(fields) => ahead.extend(fields.iter().map(|(_, member)| &**member)),
            leaf => leaves.push(leaf),
        }
    }
    leaves
}

fn add_fields<'d>(set: &'d SelectionSet, fields: &mut Vec<Site<'d>>) {
    for selection in &set.selections {
        match selection {
            Selection::Field(field) => {
                fields.push(Site { offset: offset_of(field.location()), arguments: &field.arguments });
                field.selection_set.iter().for_each(|below| add_fields(below, fields));
            }
            Selection::InlineFragment(fragment) => add_fields(&fragment.selection_set, fields),
            Selection::FragmentSpread(_) => {}
        }
    }
}

fn offset_of(span: Option<SourceSpan>) -> usize {
    span.map_or(0, |span| span.offset())
}
