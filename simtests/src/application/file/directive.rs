//! The simulator's directives. Their uses are checked against `directives.graphql`, which also has their defaults.

use super::DIRECTIVES;
use super::source::{Error, Source};
use apollo_compiler::ast::{Directive, DirectiveList, DirectiveLocation, Type, Value};
use apollo_compiler::{Node, Schema};
use std::sync::LazyLock;
use vivarium_schema::did_you_mean;

static DEFINED: LazyLock<Schema> = LazyLock::new(|| {
    let mut schema = Schema::parse(DIRECTIVES, "directives.graphql").expect("the directives' definitions are valid");
    schema.directive_definitions.retain(|_, definition| !definition.is_built_in());
    schema
});

/// A use of one of our directives that has passed [`check`].
#[derive(Clone, Copy)]
pub(super) struct Use<'a> {
    pub(super) source: &'a Source,
    pub(super) node: &'a Node<Directive>,
}

/// Whether a directive is one of them.
pub(super) fn is_ours(directive: &Directive) -> bool {
    DEFINED.directive_definitions.contains_key(&directive.name)
}

/// The mistakes in our directives at one place.
pub(super) fn check(source: &Source, list: &DirectiveList, location: DirectiveLocation) -> Vec<Error> {
    let mut errors = Vec::new();
    for (at, directive) in list.iter().enumerate() {
        let Some(definition) = DEFINED.directive_definitions.get(&directive.name) else { continue };
        let name = &directive.name;
        let mut refuse = |at, message: String| errors.push(source.error(at, message));
        if !definition.locations.contains(&location) {
            let words = |location: &DirectiveLocation| location.name().to_lowercase().replace('_', " ");
            let allowed = definition.locations.iter().map(words).collect::<Vec<_>>().join(" or a ");
            refuse(directive.location(), format!("@{name} belongs on a {allowed}, not on this {}.", words(&location)));
        } else if let Some(first) = list[..at].iter().find(|other| excludes(other, directive) && !definition.repeatable)
        {
            refuse(directive.location(), format!("@{name} cannot follow @{}: give only one of them.", first.name));
        }
        let known = || definition.arguments.iter().map(|argument| argument.name.as_str());
        let is_misspelt = directive.arguments.iter().any(|given| definition.argument_by_name(&given.name).is_none());
        for (at, given) in directive.arguments.iter().enumerate() {
            let argument = &given.name;
            let Some(defined) = definition.argument_by_name(argument) else {
                let (all, meant) = (known().collect::<Vec<_>>().join(", "), did_you_mean(argument, known()));
                refuse(given.location(), format!("@{name} has no argument {argument}; it has {all}.{meant}"));
                continue;
            };
            if directive.arguments[..at].iter().any(|other| other.name == *argument) {
                refuse(given.location(), format!("@{name} has {argument} twice."));
            } else if let Some(wanted) = mismatch(&defined.ty, &given.value) {
                refuse(given.value.location(), format!("@{name}({argument}:) takes {wanted}."));
            }
        }
        // An argument that is misspelt is not also missing.
        for required in definition.arguments.iter().filter(|argument| argument.is_required() && !is_misspelt) {
            if directive.specified_argument_by_name(&required.name).is_none() {
                refuse(directive.location(), format!("@{name} needs the argument {}.", required.name));
            }
        }
    }
    errors
}

/// Only `@step` and `@webhook` may stand together.
fn excludes(first: &Directive, second: &Directive) -> bool {
    is_ours(first) && !matches!([first.name.as_str(), second.name.as_str()], ["step", "webhook"] | ["webhook", "step"])
}

/// The error for a directive that is neither ours nor the server's.
pub(super) fn unknown(source: &Source, directive: &Node<Directive>, api: &Schema) -> Option<Error> {
    let known = || DEFINED.directive_definitions.keys().chain(api.directive_definitions.keys());
    known().all(|name| *name != directive.name).then(|| {
        let meant = did_you_mean(&directive.name, known().map(|name| name.as_str())).replace("mean ", "mean @");
        source.error(directive.location(), format!("There is no directive @{}.{meant}", directive.name))
    })
}

/// What an argument takes, if the value is not that.
fn mismatch(of: &Type, value: &Value) -> Option<String> {
    let (fits, wanted) = match of.inner_named_type().as_str() {
        _ if of.is_list() => (value.as_list().is_some(), "a list".to_owned()),
        "String" => (value.as_str().is_some(), "a text in double quotes".to_owned()),
        "Int" => (value.to_i32().is_some(), "a whole number".to_owned()),
        "Boolean" => (value.to_bool().is_some(), "true or false".to_owned()),
        other => {
            let values = &DEFINED.get_enum(other)?.values;
            let names: Vec<&str> = values.keys().map(|name| name.as_str()).collect();
            let fits = value.as_enum().is_some_and(|name| values.contains_key(name));
            (fits, format!("one of {}, without quotes", names.join(", ")))
        }
    };
    (!fits).then_some(wanted)
}

impl<'a> Use<'a> {
    pub(super) fn find(source: &'a Source, list: &'a DirectiveList, name: &str) -> Option<Use<'a>> {
        list.get(name).map(|node| Use { source, node })
    }

    /// An argument as it is written.
    pub(super) fn given(self, argument: &str) -> Option<&'a Node<Value>> {
        self.node.specified_argument_by_name(argument)
    }

    pub(super) fn text(self, argument: &str) -> Option<&'a str> {
        self.given(argument)?.as_str()
    }

    /// An error at an argument, or at the directive if that is not given.
    pub(super) fn error(self, argument: &str, message: impl Into<String>) -> Error {
        self.source.error(self.given(argument).map_or(self.node.location(), Node::location), message)
    }
}

/// An argument of a directive, or its default, which also applies where the directive is absent.
pub(super) fn argument<'a>(used: Option<Use<'a>>, directive: &str, name: &str) -> &'a Value {
    let default = || DEFINED.directive_definitions.get(directive)?.argument_by_name(name)?.default_value.as_ref();
    used.and_then(|used| used.given(name)).or(default()).expect("the argument has a default")
}
