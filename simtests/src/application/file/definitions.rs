//! The definitions of all files, sorted into the schema, operations and fragments.

use super::destination::Route;
use super::directive::{self, Use};
use super::source::{Error, Errors, Excerpt, Position, Source, range};
use super::{BYTES_MAX, GENERATED, OPERATIONS_MAX, SEED_OPERATIONS};
use apollo_compiler::Node;
use apollo_compiler::ast::{
    Definition, Directive, DirectiveLocation, Document, FragmentDefinition, OperationDefinition,
};
use apollo_compiler::diagnostic::ToCliReport;
use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;
use vivarium_schema::{Catalog, plan, sdl};

const DESTINATION: &str = "destination";
const ENV: &str = "env";
const GUESSED: &str = "guessed";
/// The deepest nesting of a file, as of a request. It guards the parser's stack.
const RECURSION_MAX: usize = 128;
/// The parser's names for tokens, and the reader's.
const TOKENS: [(&str, &str); 8] = [
    ("a StringValue, Name or OperationDefinition", "a definition"),
    ("L_CURLY", "{"),
    ("R_CURLY", "}"),
    ("L_PAREN", "("),
    ("R_PAREN", ")"),
    ("R_BRACK", "]"),
    ("COLON", ":"),
    ("EOF", "the end of the file"),
];

/// Files whose syntax is valid.
pub(crate) struct Definitions<'a> {
    pub(crate) schema: Excerpt<'a>,
    pub(crate) operations: Vec<Located<'a, OperationDefinition>>,
    pub(crate) fragments: BTreeMap<String, Located<'a, FragmentDefinition>>,
    /// The position of errors that concern no definition.
    pub(crate) start: Position,
    /// Each `@destination`, with the name of its type.
    destinations: Vec<(Located<'a, Directive>, Option<String>)>,
    /// Each `@env`, by its name.
    pub(super) env: BTreeMap<String, String>,
    /// Whether a file has `@guessed`.
    pub(super) is_guessed: bool,
    /// The object types by name. Those that record requests have their SDL, since a next schema needs them too.
    pub(super) types: BTreeMap<String, Option<String>>,
}

/// A definition with its file.
pub(crate) struct Located<'a, T> {
    pub(crate) source: &'a Source,
    pub(crate) node: Node<T>,
}

impl<'a> Definitions<'a> {
    /// # Errors
    /// The first syntax error of each file, names that are taken, and exceeded bounds.
    pub(crate) fn parse(sources: &'a [Source]) -> Result<Definitions<'a>, Errors> {
        let file = sources.first().map(|source| source.name.clone()).unwrap_or_default();
        let start = Position { file, line: 1, column: 1 };
        let (schema, operations, fragments, destinations, types) = Default::default();
        let mut found =
            Self { schema, operations, fragments, start, destinations, env: BTreeMap::new(), is_guessed: false, types };
        let mut errors = Vec::new();
        let mut bytes = 0;
        for (at, source) in sources.iter().enumerate() {
            bytes += if source.name == GENERATED { 0 } else { source.text.len() };
            if bytes > BYTES_MAX {
                return Err(source.error(None, "With this file, the files are larger than 1 MiB together.").into());
            }
            if sources[..at].contains(source) {
                errors.push(source.error(None, "This file is given twice."));
                continue;
            }
            if source.has_records() {
                continue;
            }
            match document(source) {
                Ok(document) => found.add(source, document, &mut errors),
                Err(error) => errors.push(error),
            }
        }
        let mut names = BTreeMap::new();
        for operation in found.operations.iter().take(OPERATIONS_MAX) {
            if let Some(first) = names.insert(operation.name(), operation) {
                let (name, first) = (operation.name(), first.position());
                errors.push(operation.error(format!("There is already an operation {name}, at {first}.")));
            }
        }
        if let Some(operation) = found.operations.get(OPERATIONS_MAX) {
            let count = found.operations.len();
            errors.push(operation.error(format!("There are {count} operations; the limit is {OPERATIONS_MAX}.")));
        }
        Errors::check(errors).map(|()| found)
    }

    /// Compiles the type definitions.
    ///
    /// # Errors
    /// There are none, or they are invalid.
    pub(crate) fn catalog(&self, previous: Option<&Catalog>) -> Result<Catalog, Errors> {
        if self.schema.text.is_empty() {
            return Err(Error::new(&self.start, "There are no type definitions: name the schema's file too.").into());
        }
        let located = |error: sdl::SchemaError| {
            Error::new(&self.schema.position((error.line, error.column), |_| 1), error.message)
        };
        sdl::declare(&self.schema.text, previous).map_err(|errors| Errors(errors.into_iter().map(located).collect()))
    }

    /// Whether there are no operations, except for the setup of a project's seed.
    pub(super) fn lacks_workload(&self) -> bool {
        self.operations.iter().all(|operation| {
            Path::new(&operation.source.name).ends_with(SEED_OPERATIONS) && operation.node.directives.has("setup")
        })
    }

    fn add(&mut self, source: &'a Source, document: Document, errors: &mut Vec<Error>) {
        let is_of_workload = |definition: &&Definition| match definition {
            Definition::SchemaExtension(it) => {
                it.root_operations.is_empty()
                    && it.directives.iter().all(|each| [DESTINATION, ENV, GUESSED].contains(&each.name.as_str()))
            }
            _ => definition.is_executable_definition(),
        };
        let mut cuts =
            Vec::from_iter(document.definitions.iter().filter(is_of_workload).map(|it| range(it.location())));
        let has_schema = cuts.len() < document.definitions.len();
        for definition in &document.definitions {
            cuts.extend(self.add_outside(source, definition, errors));
        }
        if has_schema {
            self.schema.push(source, source.content(), cuts);
        }
        for definition in document.definitions {
            match definition {
                Definition::OperationDefinition(node) => self.operations.push(Located { source, node }),
                Definition::FragmentDefinition(node) => {
                    let (name, at) = (node.name.to_string(), node.location());
                    if let Some(first) = self.fragments.insert(name.clone(), Located { source, node }) {
                        let first = first.position();
                        errors.push(source.error(at, format!("There is already a fragment {name}, at {first}.")));
                    }
                }
                _ => {}
            }
        }
    }

    /// Adds each `@destination`, `@env` and `@guessed`. Returns their places, since the server must not see them.
    fn add_outside(&mut self, source: &'a Source, at: &Definition, errors: &mut Vec<Error>) -> Vec<Range<usize>> {
        let (owner, location) = match at {
            Definition::ObjectTypeDefinition(object) => (Some(object.name.to_string()), DirectiveLocation::Object),
            Definition::SchemaExtension(_) => (None, DirectiveLocation::Schema),
            _ => return Vec::new(),
        };
        errors.extend(directive::check(source, at.directives(), location));
        let mut cuts = Vec::new();
        for node in at.directives().get_all(DESTINATION) {
            cuts.push(range(node.location()));
            self.destinations.push((Located { source, node: node.clone() }, owner.clone()));
        }
        for node in at.directives().get_all(ENV) {
            cuts.push(range(node.location()));
            let text = |argument| Use { source, node }.text(argument).map(str::to_owned);
            self.env.extend(text("name").zip(text("value")));
        }
        for node in at.directives().get_all(GUESSED) {
            cuts.push(range(node.location()));
            self.is_guessed = true;
        }
        if let Some(owner) = owner {
            let mut sdl = Excerpt::default();
            sdl.push(source, range(at.location()), cuts.clone());
            self.types.insert(owner, (!cuts.is_empty()).then_some(sdl.text));
        }
        cuts
    }

    /// # Errors
    /// The first mistake in a `@destination`.
    pub(super) fn routes(&self, catalog: &Catalog) -> Result<Vec<Route>, Error> {
        let route = |(Located { source, node }, owner): &(Located<'_, Directive>, Option<String>)| {
            Route::compile(Use { source, node }, owner.as_deref(), catalog)
        };
        self.destinations.iter().map(route).collect()
    }
}

impl<T> Located<'_, T> {
    pub(super) fn position(&self) -> Position {
        self.source.position(range(self.node.location()).start)
    }

    pub(super) fn error(&self, message: impl Into<String>) -> Error {
        Error::new(&self.position(), message)
    }
}

impl Located<'_, OperationDefinition> {
    pub(super) fn name(&self) -> String {
        let unnamed = || format!("{}:{}", self.source.name, self.position().line);
        self.node.name.as_ref().map_or_else(unnamed, ToString::to_string)
    }
}

fn document(source: &Source) -> Result<Document, Error> {
    // The parser refuses a text without definitions.
    if source.is_blank() {
        return Ok(Document::new());
    }
    let mut parser = Document::parser().recursion_limit(RECURSION_MAX);
    parser.parse_ast(plan::without_commas(&source.text), &source.name).map_err(|failed| {
        // Later errors are mostly consequences of the first.
        let first = failed.errors.iter().next().expect("a document that does not parse has an error");
        let text = first.error.to_string();
        let text = text.trim_start_matches("syntax error: ").trim_end_matches('.');
        let text = TOKENS.iter().fold(text.to_owned(), |text, (token, words)| text.replace(token, words));
        source.error(ToCliReport::location(first.error), format!("This cannot be read as GraphQL: {text}."))
    })
}
