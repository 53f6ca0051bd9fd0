//! Improves apollo-compiler's validation errors with suggested names, the right syntax and the exact location.
//!
//! The library's messages quote names in backticks.

use super::did_you_mean::{argument, enum_value, input_field, object_form, output_field};
use crate::PathItem;
use crate::suggest::did_you_mean;
use apollo_compiler::ast::{Definition, Document};
use apollo_compiler::executable::{Selection, SelectionSet, Value};
use apollo_compiler::schema::ExtendedType;
use apollo_compiler::{ExecutableDocument, Name, Schema};

/// A document that is invalid against the schema.
pub(super) struct Hints<'d> {
    pub(super) schema: &'d Schema,
    pub(super) text: &'d str,
    pub(super) ast: &'d Document,
    /// The part of the document that could be typed.
    pub(super) typed: &'d ExecutableDocument,
}

/// The rank of an error: likely root causes sort first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    Cause,
    /// Something is missing, usually because it is misspelled.
    Missing,
    /// It only follows from another error.
    Follows,
}

impl<'d> Hints<'d> {
    pub(super) fn weight(&self, message: &str) -> Rank {
        let says = |words: &str| message.contains(words);
        let names = names(message);
        let known = |at: usize| names.get(at).is_some_and(|name| self.schema.types.contains_key(named(name)));
        let follows = (says("does not have a field") && !is_composite(self.schema, names[0]))
            || (says("cannot find fragment") && self.fragments().any(|known| known == names[0]))
            || (says("cannot be used for argument") && !known(1));
        if follows {
            Rank::Follows
        } else if says("is not provided") || says("unused variable") || says("must be used in an operation") {
            Rank::Missing
        } else {
            Rank::Cause
        }
    }

    /// The message for an error at `offset`, and the hint that follows it, which may be empty.
    pub(super) fn describe(&self, message: &str, offset: usize) -> (String, String) {
        let schema = self.schema;
        let says = |words: &str| message.contains(words);
        let hint = match names(message).as_slice() {
            [owner, given] if says("does not have a field") => output_field(schema, owner, given),
            [given, owner] if says("does not exist on") => match schema.types.get(*owner) {
                Some(ExtendedType::InputObject(input)) => input_field(schema, input, given),
                Some(ExtendedType::Enum(each)) => enum_value(each, given),
                _ => String::new(),
            },
            [given, place] if says("is not supported by") => argument(schema, place, given),
            [input] if says("exactly one key") && input.ends_with("Order") => {
                " Give a list to sort by several: [{ ...: ASC }, { ...: DESC }].".to_owned()
            }
            [given] if says("cannot find fragment") => did_you_mean(given, self.fragments()),
            ["@defer"] if says("cannot find directive") => {
                " A response comes in one piece: send the slow part as a second query.".to_owned()
            }
            ["@stream"] if says("cannot find directive") => {
                " A response comes in one piece: read a long list page by page, with first and after.".to_owned()
            }
            [given] if says("cannot find directive") => {
                let known = schema.directive_definitions.keys().map(Name::as_str);
                did_you_mean(given.trim_start_matches('@'), known)
            }
            [given] if says("cannot find type") => return self.no_type(given, ExtendedType::is_input_type),
            [given, ..] if says("is not a type defined") => {
                return self.no_type(given, |ty| is_composite(schema, ty.name()));
            }
            [given] if says("variable") && says("is not defined") => {
                did_you_mean(given.trim_start_matches('$'), self.variables())
            }
            [variable, _, place, wanted] if says("cannot be used for argument") => {
                self.declaration(variable, place, wanted)
            }
            _ => return (self.form(message, offset), String::new()),
        };
        (sentence(message), hint)
    }

    fn no_type(&self, given: &str, fits: impl Fn(&ExtendedType) -> bool) -> (String, String) {
        let known = self.schema.types.values().filter(|ty| fits(ty)).map(|ty| ty.name().as_str());
        (format!("There is no type `{given}`."), did_you_mean(given, known))
    }

    /// The declaration that a variable needs for the position where it is used.
    fn declaration(&self, variable: &str, place: &str, wanted: &str) -> String {
        let name = variable.trim_start_matches('$');
        let sets = self.typed.operations.iter().map(|operation| &operation.selection_set);
        let sets = sets.chain(self.typed.fragments.values().map(|fragment| &fragment.selection_set));
        let one_of = sets.flat_map(|set| self.one_of(set, place, name)).next();
        let reason = one_of.map(|input| format!(" {input} takes exactly one field, which is never null."));
        format!("{} Declare it as {variable}: {wanted}.", reason.unwrap_or_default())
    }

    /// The `@oneOf` input type for which a variable is passed, if any.
    fn one_of(&self, set: &SelectionSet, place: &str, variable: &str) -> Option<&'d Name> {
        set.selections.iter().find_map(|selection| match selection {
            Selection::Field(field) => {
                let found = field.arguments.iter().find_map(|argument| {
                    let ty = field.definition.argument_by_name(&argument.name)?.ty.inner_named_type();
                    self.one_of_within(ty, &argument.value, place, variable)
                });
                found.or_else(|| self.one_of(field.selection_set.as_ref()?, place, variable))
            }
            Selection::InlineFragment(fragment) => self.one_of(&fragment.selection_set, place, variable),
            Selection::FragmentSpread(_) => None,
        })
    }

    fn one_of_within(&self, ty: &str, value: &Value, place: &str, variable: &str) -> Option<&'d Name> {
        let Some(ExtendedType::InputObject(input)) = self.schema.types.get(ty) else { return None };
        match value {
            Value::List(elements) => {
                elements.iter().find_map(|element| self.one_of_within(ty, element, place, variable))
            }
            Value::Object(fields) => fields.iter().find_map(|(name, value)| match &**value {
                Value::Variable(given) if name.as_str() == place && given.as_str() == variable => {
                    input.directives.has("oneOf").then_some(&input.name)
                }
                value => {
                    let ty = input.fields.get(name)?.ty.inner_named_type();
                    self.one_of_within(ty, value, place, variable)
                }
            }),
            _ => None,
        }
    }

    fn fragments(&self) -> impl Iterator<Item = &'d str> {
        self.ast.definitions.iter().filter_map(|definition| match definition {
            Definition::FragmentDefinition(fragment) => Some(fragment.name.as_str()),
            _ => None,
        })
    }

    fn variables(&self) -> impl Iterator<Item = &'d str> {
        let operations = self.ast.definitions.iter().filter_map(|definition| match definition {
            Definition::OperationDefinition(operation) => Some(operation),
            _ => None,
        });
        operations.flat_map(|operation| &operation.variables).map(|variable| variable.name.as_str())
    }

    /// The hint for a value or selection whose form does not match its type.
    fn form(&self, message: &str, offset: usize) -> String {
        let at = self.text.get(offset..).unwrap_or_default();
        let name = first_word(at);
        if message.contains("must have a subselection set") {
            return format!("`{name}` has fields of its own: select some of them, as in {name} {{ ... }}.");
        }
        if let Some((_, ty)) = message.strip_suffix("` must not have subselections").and_then(|it| it.rsplit_once('`'))
        {
            return format!("`{name}` is of type `{ty}`, which has no fields: remove its selection.");
        }
        let wanted = message.strip_prefix("expected value of type ").and_then(|rest| rest.split(", found").next());
        let hint = match wanted.and_then(|wanted| self.schema.types.get(named(wanted))) {
            Some(ExtendedType::Enum(each)) => {
                let quoted = at.strip_prefix('"');
                let quotes = if quoted.is_some() { " Write it without quotes." } else { "" };
                format!("{quotes}{}", enum_value(each, first_word(quoted.unwrap_or(at))))
            }
            Some(ExtendedType::InputObject(input)) if !at.starts_with(['[', '{']) => object_form(input, name),
            _ if message.ends_with("found an enum") => " Write text in double quotes.".to_owned(),
            _ => String::new(),
        };
        sentence(message) + &hint
    }
}

/// Converts a library message to our sentence style.
pub(super) fn sentence(message: &str) -> String {
    let mut letters = message.chars();
    let first = letters.next().map(|first| first.to_uppercase().to_string()).unwrap_or_default();
    let stop = if message.ends_with(['.', '!', '?']) { "" } else { "." };
    format!("{first}{}{stop}", letters.as_str())
}

/// Truncates overlong words in a message, since names come from the client.
pub(super) fn short(message: &str) -> String {
    const WORD_CHARS_MAX: usize = 100;
    let word = |word: &str| match word.char_indices().nth(WORD_CHARS_MAX) {
        Some((end, _)) => format!("{}...", &word[..end]),
        None => word.to_owned(),
    };
    message.split(' ').map(word).collect::<Vec<_>>().join(" ")
}

/// A client's name in the path of an input's error. A very long one is truncated, since each error has a copy.
pub(crate) fn path_item(name: &str) -> PathItem {
    const NAME_BYTES_MAX: usize = 256;
    let end = name.floor_char_boundary(NAME_BYTES_MAX);
    PathItem::Name(if end < name.len() { format!("{}...", &name[..end]) } else { name.to_owned() })
}

/// The offset of the offending word. The library's span, at `offset`, usually covers the enclosing construct.
pub(super) fn word(text: &str, offset: usize, message: &str) -> usize {
    let rest = text.get(offset..).unwrap_or_default();
    let name = message.split('`').nth(1).unwrap_or_default();
    let names_it = ["cannot find fragment", "cannot find type"].into_iter().any(|words| message.starts_with(words));
    let found = if names_it || message.contains("cannot be used for argument") {
        rest.find(name)
    } else if message.contains("is declared multiple times") {
        rest.find(name).map(|dollar| dollar + 1)
    } else if message.contains("composite type in its type condition") {
        rest.find("on ").map(|on| on + 3)
    } else if message.contains("fragment cannot reference itself") {
        rest.find(&format!("...{name}"))
    } else {
        None
    };
    offset + found.unwrap_or(0)
}

/// The names quoted in a message.
fn names(message: &str) -> Vec<&str> {
    message.split('`').skip(1).step_by(2).collect()
}

fn is_composite(schema: &Schema, name: &str) -> bool {
    schema.types.get(name).is_some_and(|ty| ty.is_object() || ty.is_interface() || ty.is_union())
}

/// The named type in a type expression.
fn named(ty: &str) -> &str {
    ty.trim_matches(['[', ']', '!'])
}

fn first_word(text: &str) -> &str {
    text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_').next().unwrap_or_default()
}
