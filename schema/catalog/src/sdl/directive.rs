//! The SDL directives: their locations and arguments.

use super::report::Report;
use crate::convert::advice;
use apollo_compiler::Node;
use apollo_compiler::ast::{Directive, DirectiveList, Value};
use apollo_compiler::parser::SourceSpan;

/// The reason of a `@deprecated` that gives none, as the specification has it.
const DEPRECATION_DEFAULT: &str = "No longer supported";
/// The catalog is stored as JSON, whose parser reads 128 levels. This leaves room for what surrounds a value.
const STORED_DEPTH_MAX: usize = 112;

/// Where a directive may appear.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Location {
    Object,
    Field,
    /// A field of `Query` or `Mutation`.
    RootField,
    Enum,
    EnumValue,
    /// An interface or a union.
    AbstractType,
    Schema,
}

impl Location {
    fn words(self) -> &'static str {
        match self {
            Location::Object => "a type",
            Location::Field => "a field",
            Location::RootField => "a field of Query or Mutation",
            Location::Enum => "an enum",
            Location::EnumValue => "a value of an enum",
            Location::AbstractType => "an interface or a union",
            Location::Schema => "\"extend schema\"",
        }
    }
}

/// The type of an argument.
#[derive(Clone, Copy)]
enum ArgumentType {
    Text,
    TextOrNull,
    Texts,
    Boolean,
    Number,
    Numbers,
    /// One of these names.
    Name(&'static [&'static str]),
    /// A list of these names.
    Names(&'static [&'static str]),
    /// An object of the Where language.
    Predicate,
    Anything,
}

struct Rule {
    name: &'static str,
    on: &'static [Location],
    repeatable: bool,
    /// Name, type, required.
    arguments: &'static [(&'static str, ArgumentType, bool)],
}

const OPERATIONS: &[&str] = &["GET", "LIST", "AGGREGATE", "CREATE", "UPDATE", "UPSERT", "DELETE", "SUBSCRIBE"];
const ACCESS_OPERATIONS: &[&str] = &["READ", "CREATE", "UPDATE", "DELETE", "LINK", "SUBSCRIBE", "HISTORY"];
const BUCKET_OPERATIONS: &[&str] = &["READ", "CREATE", "UPDATE", "DELETE"];
const TRIGGER_KINDS: &[&str] = &["CREATED", "UPDATED", "DELETED"];
const HOOK_METHODS: &[&str] = &["GET", "POST", "PUT", "PATCH", "DELETE"];
const SIGN_IN_METHODS: &[&str] = &["PASSWORD", "CODE", "PROVIDER", "PASSKEY"];
const ON_DELETE: &[&str] = &["RESTRICT", "CASCADE", "SET_NULL"];
const ON_UPDATE: &[&str] = &["NO_ACTION", "RESTRICT", "CASCADE", "SET_NULL"];
const DEFERRALS: &[&str] = &["IMMEDIATE", "DEFERRED"];
const KEY_CONSTRAINTS: &[&str] = &["PRIMARY", "UNIQUE", "NONE"];
const METRICS: &[&str] = &["COSINE", "EUCLIDEAN", "DOT"];
const INDEX_KINDS: &[&str] = &["BTREE", "TRIGRAM", "HASH", "GEO"];

const fn now(
    name: &'static str,
    on: &'static [Location],
    arguments: &'static [(&'static str, ArgumentType, bool)],
) -> Rule {
    Rule { name, on, repeatable: false, arguments }
}

const fn repeatable(
    name: &'static str,
    on: &'static [Location],
    arguments: &'static [(&'static str, ArgumentType, bool)],
) -> Rule {
    Rule { name, on, repeatable: true, arguments }
}

const RULES: &[Rule] = &[
    now(
        "collection",
        &[Location::Object, Location::AbstractType],
        &[
            ("plural", ArgumentType::Text, false),
            ("name", ArgumentType::Text, false),
            ("operations", ArgumentType::Names(OPERATIONS), false),
        ],
    ),
    repeatable(
        "unique",
        &[Location::Object, Location::Field],
        &[
            ("fields", ArgumentType::Texts, false),
            ("name", ArgumentType::Text, false),
            ("sql", ArgumentType::Text, false),
            ("constraint", ArgumentType::Name(KEY_CONSTRAINTS), false),
            ("deferrable", ArgumentType::Name(DEFERRALS), false),
            ("expressions", ArgumentType::Texts, false),
            ("options", ArgumentType::Texts, false),
            ("include", ArgumentType::Texts, false),
            ("predicate", ArgumentType::Text, false),
        ],
    ),
    repeatable(
        "index",
        &[Location::Object, Location::Field],
        &[
            ("fields", ArgumentType::Texts, false),
            ("kind", ArgumentType::Name(INDEX_KINDS), false),
            ("name", ArgumentType::Text, false),
            ("sql", ArgumentType::Text, false),
            ("using", ArgumentType::Text, false),
            ("parameters", ArgumentType::Texts, false),
            ("expressions", ArgumentType::Texts, false),
            ("options", ArgumentType::Texts, false),
            ("include", ArgumentType::Texts, false),
            ("predicate", ArgumentType::Text, false),
        ],
    ),
    now(
        "relation",
        &[Location::Field],
        &[
            ("inverse", ArgumentType::TextOrNull, false),
            ("onDelete", ArgumentType::Name(ON_DELETE), false),
            ("field", ArgumentType::Text, false),
            ("holdsReference", ArgumentType::Boolean, false),
        ],
    ),
    now(
        "default",
        &[Location::Field],
        &[
            ("value", ArgumentType::Anything, false),
            ("now", ArgumentType::Boolean, false),
            ("plus", ArgumentType::Text, false),
            ("uuid", ArgumentType::Boolean, false),
            ("json", ArgumentType::Text, false),
            ("key", ArgumentType::Anything, false),
            ("sql", ArgumentType::Text, false),
            ("expr", ArgumentType::Text, false),
        ],
    ),
    now("updatedAt", &[Location::Field], &[]),
    now("autoIncrement", &[Location::Field], &[("start", ArgumentType::Number, false)]),
    now(
        "sequence",
        &[Location::Field, Location::Schema],
        &[
            ("name", ArgumentType::Text, false),
            ("kind", ArgumentType::Name(&["SERIAL", "BY_DEFAULT", "ALWAYS"]), false),
            ("schema", ArgumentType::Text, false),
            ("bytes", ArgumentType::Number, false),
            ("start", ArgumentType::Number, false),
            ("min", ArgumentType::Number, false),
            ("max", ArgumentType::Number, false),
            ("cycle", ArgumentType::Boolean, false),
            ("cache", ArgumentType::Number, false),
        ],
    ),
    now(
        "computed",
        &[Location::Field],
        &[
            ("expr", ArgumentType::Text, true),
            ("stored", ArgumentType::Boolean, false),
            ("where", ArgumentType::Predicate, false),
            ("orderBy", ArgumentType::Anything, false),
            ("sql", ArgumentType::Text, false),
        ],
    ),
    now("readOnly", &[Location::Field], &[]),
    now("hidden", &[Location::Field], &[]),
    now("encrypted", &[Location::Field], &[]),
    repeatable(
        "check",
        &[Location::Object, Location::Field],
        &[
            ("expr", ArgumentType::Predicate, true),
            ("message", ArgumentType::Text, false),
            ("sql", ArgumentType::Text, false),
            ("condition", ArgumentType::Text, false),
        ],
    ),
    now(
        "precision",
        &[Location::Field],
        &[("digits", ArgumentType::Number, true), ("scale", ArgumentType::Number, true)],
    ),
    now(
        "rename",
        &[Location::Object, Location::Field, Location::Enum, Location::EnumValue],
        &[("from", ArgumentType::Text, true)],
    ),
    repeatable(
        "access",
        &[Location::Object, Location::Field],
        &[
            ("to", ArgumentType::Names(ACCESS_OPERATIONS), true),
            ("role", ArgumentType::Texts, false),
            ("where", ArgumentType::Predicate, false),
            ("check", ArgumentType::Predicate, false),
        ],
    ),
    now(
        "account",
        &[Location::Object],
        &[
            ("login", ArgumentType::Text, false),
            ("role", ArgumentType::Text, false),
            ("subject", ArgumentType::Text, false),
            ("verified", ArgumentType::Text, false),
            ("pendingSignUps", ArgumentType::Boolean, false),
            ("mail", ArgumentType::Text, false),
            ("methods", ArgumentType::Names(SIGN_IN_METHODS), false),
        ],
    ),
    now(
        "function",
        &[Location::RootField],
        &[("role", ArgumentType::Texts, true), ("clock", ArgumentType::Text, false)],
    ),
    now("action", &[Location::RootField], &[("role", ArgumentType::Texts, true)]),
    repeatable(
        "trigger",
        &[Location::Object],
        &[("run", ArgumentType::Text, true), ("on", ArgumentType::Names(TRIGGER_KINDS), false)],
    ),
    repeatable(
        "hook",
        &[Location::Schema],
        &[
            ("name", ArgumentType::Text, true),
            ("run", ArgumentType::Text, true),
            ("secret", ArgumentType::Text, true),
            ("methods", ArgumentType::Names(HOOK_METHODS), false),
        ],
    ),
    repeatable(
        "schedule",
        &[Location::Schema],
        &[
            ("run", ArgumentType::Text, true),
            ("every", ArgumentType::Text, false),
            ("offset", ArgumentType::Text, false),
            ("cron", ArgumentType::Text, false),
            ("timeZone", ArgumentType::Text, false),
        ],
    ),
    now("strict", &[Location::Schema], &[]),
    now("migrated", &[Location::Schema], &[("to", ArgumentType::Text, true)]),
    now("largeCascade", &[Location::Object], &[]),
    now("history", &[Location::Object], &[("retain", ArgumentType::Text, false)]),
    now("ttl", &[Location::Object], &[("field", ArgumentType::Text, true), ("after", ArgumentType::Text, false)]),
    repeatable(
        "bucket",
        &[Location::Schema],
        &[
            ("name", ArgumentType::Text, true),
            ("to", ArgumentType::Names(BUCKET_OPERATIONS), true),
            ("role", ArgumentType::Texts, false),
            ("owner", ArgumentType::Text, false),
        ],
    ),
    now(
        "table",
        &[Location::Object, Location::Field],
        &[
            ("name", ArgumentType::Text, false),
            ("schema", ArgumentType::Text, false),
            ("key", ArgumentType::Texts, false),
            ("foreignKeysDisabled", ArgumentType::Boolean, false),
        ],
    ),
    repeatable(
        "sqlComment",
        &[Location::Object],
        &[("constraint", ArgumentType::Text, true), ("text", ArgumentType::Text, true)],
    ),
    repeatable("sqlSchema", &[Location::Schema], &[("name", ArgumentType::Text, true)]),
    now(
        "column",
        &[Location::Field],
        &[
            ("name", ArgumentType::Texts, false),
            ("type", ArgumentType::Text, false),
            ("default", ArgumentType::Text, false),
            ("references", ArgumentType::Texts, false),
        ],
    ),
    now(
        "foreignKey",
        &[Location::Field],
        &[
            ("name", ArgumentType::Text, false),
            ("onUpdate", ArgumentType::Name(ON_UPDATE), false),
            ("deferrable", ArgumentType::Name(DEFERRALS), false),
            ("matchFull", ArgumentType::Boolean, false),
            ("order", ArgumentType::Numbers, false),
            ("types", ArgumentType::Texts, false),
            ("fields", ArgumentType::Texts, false),
            ("parts", ArgumentType::Numbers, false),
        ],
    ),
    now("convert", &[Location::Field], &[("from", ArgumentType::Texts, true)]),
    now(
        "sql",
        &[Location::Enum, Location::EnumValue],
        &[("name", ArgumentType::Text, true), ("schema", ArgumentType::Text, false)],
    ),
    now(
        "deprecated",
        &[Location::Field, Location::RootField, Location::EnumValue],
        &[("reason", ArgumentType::Text, false)],
    ),
    repeatable(
        "condition",
        &[Location::Object],
        &[("name", ArgumentType::Text, true), ("where", ArgumentType::Predicate, true)],
    ),
    now(
        "search",
        &[Location::Field],
        &[
            ("language", ArgumentType::Text, false),
            ("weight", ArgumentType::Number, false),
            ("per", ArgumentType::Text, false),
            ("analyzer", ArgumentType::Number, false),
        ],
    ),
    repeatable("synonyms", &[Location::Object], &[("words", ArgumentType::Texts, true)]),
    now(
        "vector",
        &[Location::Field],
        &[
            ("dimensions", ArgumentType::Number, true),
            ("metric", ArgumentType::Name(METRICS), false),
            ("approximate", ArgumentType::Boolean, false),
        ],
    ),
];

/// The directives on one definition. Invalid ones were reported and are omitted.
#[derive(Default)]
pub(super) struct Directives<'a> {
    uses: Vec<DirectiveUse<'a>>,
}

/// One directive with its arguments.
#[derive(Clone, Copy)]
pub(super) struct DirectiveUse<'a> {
    directive: &'a Node<Directive>,
}

impl<'a> Directives<'a> {
    /// A non-repeatable directive.
    pub(super) fn one(&self, name: &str) -> Option<DirectiveUse<'a>> {
        self.uses.iter().find(|each| each.directive.name == name).copied()
    }
    /// All uses of a repeatable directive.
    pub(super) fn all<'b>(&'b self, name: &'b str) -> impl Iterator<Item = DirectiveUse<'a>> + 'b {
        self.uses.iter().filter(move |each| each.directive.name == name).copied()
    }
    /// The reason that `@deprecated` gives.
    pub(super) fn deprecation(&self) -> Option<String> {
        self.one("deprecated").map(|each| each.text("reason").unwrap_or(DEPRECATION_DEFAULT).to_owned())
    }
    /// The old name that `@rename` gives.
    pub(super) fn renamed_from(&self) -> Option<&'a str> {
        self.one("rename").and_then(|rename| rename.text("from"))
    }
}

impl<'a> DirectiveUse<'a> {
    /// The value of an argument, if it was given.
    pub(super) fn value(&self, argument: &str) -> Option<&'a Node<Value>> {
        self.directive.specified_argument_by_name(argument)
    }
    /// A string.
    pub(super) fn text(&self, argument: &str) -> Option<&'a str> {
        self.value(argument).and_then(|value| value.as_str())
    }
    /// The elements of a list of strings, each with its location.
    pub(super) fn texts(&self, argument: &str) -> Option<Vec<(&'a str, Option<SourceSpan>)>> {
        let list = self.value(argument)?;
        match list.as_list() {
            Some(elements) => elements.iter().map(|element| Some((element.as_str()?, element.location()))).collect(),
            None => Some(vec![(list.as_str()?, list.location())]),
        }
    }
    /// An enum value.
    pub(super) fn name(&self, argument: &str) -> Option<&'a str> {
        self.value(argument).and_then(|value| value.as_enum()).map(|name| name.as_str())
    }
    /// A list of enum values.
    pub(super) fn names(&self, argument: &str) -> Option<Vec<&'a str>> {
        let list = self.value(argument)?;
        match list.as_list() {
            Some(elements) => elements.iter().map(|element| element.as_enum().map(|name| name.as_str())).collect(),
            None => Some(vec![list.as_enum()?.as_str()]),
        }
    }
    /// An integer.
    pub(super) fn number(&self, argument: &str) -> Option<i64> {
        self.value(argument).and_then(|value| as_number(value))
    }
    /// A list of integers; empty if it was not given.
    pub(super) fn numbers(&self, argument: &str) -> Vec<i64> {
        let elements = self.value(argument).map(|list| list.as_list().unwrap_or(std::slice::from_ref(list)));
        elements.into_iter().flatten().filter_map(|element| as_number(element)).collect()
    }
    /// Whether a boolean was given as true.
    pub(super) fn is_true(&self, argument: &str) -> bool {
        self.value(argument).and_then(|value| value.to_bool()) == Some(true)
    }
    /// The source location of an argument, or else of the directive.
    pub(super) fn place(&self, argument: &str) -> Option<SourceSpan> {
        self.value(argument).map_or_else(|| self.directive.location(), |value| value.location())
    }
}

fn as_number(value: &Value) -> Option<i64> {
    match value {
        Value::Int(number) => number.as_str().parse().ok(),
        _ => None,
    }
}

/// Parses the directives on one definition.
pub(super) fn read<'a>(directives: &'a DirectiveList, on: Location, report: &mut Report<'_>) -> Directives<'a> {
    let mut uses: Vec<DirectiveUse<'a>> = Vec::new();
    for directive in &directives.0 {
        if let Some(message) = advice::of_directive(directive) {
            report.add(directive.location(), "foreign-schema", message);
            continue;
        }
        let Some(rule) = RULES.iter().find(|rule| rule.name == directive.name.as_str()) else {
            let known: Vec<String> =
                RULES.iter().filter(|rule| rule.on.contains(&on)).map(|rule| format!("@{}", rule.name)).collect();
            let message = format!(
                "There is no directive @{}. On {} these are allowed: {}.",
                directive.name,
                on.words(),
                known.join(", ")
            );
            report.add(directive.location(), "unknown-directive", message);
            continue;
        };
        if !rule.on.contains(&on) {
            let is_implied = |place: &&Location| **place == Location::RootField && rule.on.contains(&Location::Field);
            let places = Vec::from_iter(rule.on.iter().filter(|place| !is_implied(place)).map(|place| place.words()));
            let message = format!("@{} is not allowed on {}, only on {}.", rule.name, on.words(), places.join(" or "));
            report.add(directive.location(), "directive-place", message);
            continue;
        }
        if !rule.repeatable && uses.iter().any(|earlier| earlier.directive.name == directive.name) {
            let message = format!("@{} appears here twice: remove one of them.", rule.name);
            report.add(directive.location(), "directive-repeated", message);
            continue;
        }
        if arguments_fit(rule, directive, report) {
            uses.push(DirectiveUse { directive });
        }
    }
    Directives { uses }
}

fn arguments_fit(rule: &Rule, directive: &Node<Directive>, report: &mut Report<'_>) -> bool {
    let before = report.count();
    for (at, argument) in directive.arguments.iter().enumerate() {
        let Some((name, takes, _)) = rule.arguments.iter().find(|(name, ..)| *name == argument.name.as_str()) else {
            let known: Vec<&str> = rule.arguments.iter().map(|(name, ..)| *name).collect();
            let message = match known.as_slice() {
                [] => format!("@{} takes no arguments: remove \"{}\".", rule.name, argument.name),
                known => {
                    format!("@{} has no argument \"{}\". It takes: {}.", rule.name, argument.name, known.join(", "))
                }
            };
            report.add(argument.name.location(), "directive-argument", message);
            continue;
        };
        if directive.arguments[..at].iter().any(|earlier| earlier.name == argument.name) {
            let message = format!("@{} is given \"{name}\" twice: remove one of them.", rule.name);
            report.add(argument.name.location(), "directive-argument", message);
        }
        if stored_depth(&argument.value) > STORED_DEPTH_MAX {
            let message = format!("\"{name}\" of @{} is nested too deeply to be stored: simplify it.", rule.name);
            report.add(argument.value.location(), "limit", message);
        }
        if !takes.fits(&argument.value) {
            let message = format!(
                "\"{name}\" of @{} takes {}, not {}.",
                rule.name,
                takes.words(),
                argument.value.serialize().no_indent()
            );
            report.add(argument.value.location(), "directive-argument", message);
        }
    }
    for (name, takes, required) in rule.arguments {
        if *required && directive.specified_argument_by_name(name).is_none() {
            let message = format!("@{} needs the argument \"{name}\": {}.", rule.name, takes.words());
            report.add(directive.location(), "directive-argument", message);
        }
    }
    report.count() == before
}

/// The levels of JSON that a value has as a stored [`crate::Input`].
fn stored_depth(value: &Value) -> usize {
    match value {
        Value::List(elements) => 2 + elements.iter().map(|element| stored_depth(element)).max().unwrap_or(0),
        Value::Object(members) => 3 + members.iter().map(|(_, member)| stored_depth(member)).max().unwrap_or(0),
        _ => 1,
    }
}

impl ArgumentType {
    fn fits(self, value: &Value) -> bool {
        // A single value is coerced to a list, as everywhere in GraphQL.
        let each = |test: &dyn Fn(&Value) -> bool| match value {
            Value::List(elements) => elements.iter().all(|element| test(element)),
            single => test(single),
        };
        let one_of = |value: &Value, names: &[&str]| value.as_enum().is_some_and(|name| names.contains(&name.as_str()));
        match self {
            ArgumentType::Text => value.as_str().is_some(),
            ArgumentType::TextOrNull => value.as_str().is_some() || value.is_null(),
            ArgumentType::Texts => each(&|element| element.as_str().is_some()),
            ArgumentType::Boolean => value.to_bool().is_some(),
            ArgumentType::Number => as_number(value).is_some(),
            ArgumentType::Numbers => each(&|element| as_number(element).is_some()),
            ArgumentType::Name(names) => one_of(value, names),
            ArgumentType::Names(names) => each(&|element| one_of(element, names)),
            ArgumentType::Predicate => value.as_object().is_some(),
            ArgumentType::Anything => true,
        }
    }

    fn words(self) -> String {
        match self {
            ArgumentType::Text => "a string".to_owned(),
            ArgumentType::TextOrNull => "a string or null".to_owned(),
            ArgumentType::Texts => "a list of strings".to_owned(),
            ArgumentType::Boolean => "true or false".to_owned(),
            ArgumentType::Number => "a whole number".to_owned(),
            ArgumentType::Numbers => "a list of whole numbers".to_owned(),
            ArgumentType::Name(names) => format!("one of {}", names.join(", ")),
            ArgumentType::Names(names) => format!("a list of {}", names.join(", ")),
            ArgumentType::Predicate => "a filter like { gte: 0 }".to_owned(),
            ArgumentType::Anything => "a value".to_owned(),
        }
    }
}
