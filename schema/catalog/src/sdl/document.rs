//! An SDL document, parsed and sorted into collections, embedded types and enums.
//!
//! Unsupported constructs are reported here, with their names and locations.

use super::SchemaError;
use super::directive::{self, DirectiveUse, Directives, Location};
use super::report::{ERRORS_MAX, Report};
use crate::catalog::Scalar;
use crate::convert::advice;
use apollo_compiler::ast::{
    self, Definition, EnumTypeDefinition, InputObjectTypeDefinition, InterfaceTypeDefinition, ObjectTypeDefinition,
    UnionTypeDefinition,
};
use apollo_compiler::diagnostic::ToCliReport;
use apollo_compiler::validation::WithErrors;
use apollo_compiler::{Name, Node};
use std::collections::BTreeMap;

/// Larger than any handwritten schema; parsing this much takes tens of milliseconds.
pub(super) const SDL_BYTES_MAX: usize = 1 << 20;
/// Deeper nesting than any default value needs, and far below the stack limit.
const RECURSION_MAX: usize = 64;
/// The parser keeps hundreds of bytes for each syntax error, and any token can be one. So it gets so many more at a time.
const STEP_TOKENS: usize = 1 << 16;
/// Keeps the generated API within what clients can load.
pub(super) const TYPES_MAX: usize = 1_000;
/// Keeps documents and input types readable; ids would allow 65,535.
const FIELDS_MAX: usize = 500;
/// As [`FIELDS_MAX`], for an enum.
const VALUES_MAX: usize = 1_000;

/// A document's declarations, in source order.
#[derive(Default)]
pub(super) struct Document<'a> {
    pub(super) objects: Vec<Object<'a>>,
    pub(super) enums: Vec<Enum<'a>>,
    pub(super) interfaces: Vec<Interface<'a>>,
    pub(super) unions: Vec<Union<'a>>,
    pub(super) buckets: Vec<DirectiveUse<'a>>,
    pub(super) sql_schemas: Vec<DirectiveUse<'a>>,
    pub(super) sequences: Vec<DirectiveUse<'a>>,
    pub(super) hooks: Vec<DirectiveUse<'a>>,
    pub(super) schedules: Vec<DirectiveUse<'a>>,
    pub(super) is_strict: bool,
    pub(super) roots: Vec<RootType<'a>>,
    pub(super) inputs: Vec<&'a Node<InputObjectTypeDefinition>>,
}

/// A definition or an extension of `Query` or `Mutation`.
pub(super) struct RootType<'a> {
    pub(super) name: &'a Name,
    pub(super) fields: &'a [Node<ast::FieldDefinition>],
}

/// An interface.
pub(super) struct Interface<'a> {
    pub(super) definition: &'a Node<InterfaceTypeDefinition>,
    pub(super) uses: Directives<'a>,
    /// One for each field, in order.
    pub(super) field_uses: Vec<Directives<'a>>,
}

/// A union.
pub(super) struct Union<'a> {
    pub(super) definition: &'a Node<UnionTypeDefinition>,
    pub(super) uses: Directives<'a>,
}

/// An object type.
pub(super) struct Object<'a> {
    pub(super) definition: &'a Node<ObjectTypeDefinition>,
    pub(super) uses: Directives<'a>,
    pub(super) fields: Vec<Field<'a>>,
}

/// A field as it is written.
pub(super) struct Field<'a> {
    pub(super) definition: &'a Node<ast::FieldDefinition>,
    pub(super) uses: Directives<'a>,
}

/// An enum.
pub(super) struct Enum<'a> {
    pub(super) definition: &'a Node<EnumTypeDefinition>,
    pub(super) uses: Directives<'a>,
    /// One for each value, in order.
    pub(super) value_uses: Vec<Directives<'a>>,
}

impl Document<'_> {
    /// The names of all interfaces and unions.
    pub(super) fn abstract_types(&self) -> impl Iterator<Item = &Name> {
        let interfaces = self.interfaces.iter().map(|each| &each.definition.name);
        interfaces.chain(self.unions.iter().map(|each| &each.definition.name))
    }
}

impl Object<'_> {
    pub(super) fn is_collection(&self) -> bool {
        self.uses.one("collection").is_some()
    }
}

/// Parses the text.
///
/// # Errors
/// The syntax errors, or the first of very many.
pub(crate) fn parse(sdl: &str) -> Result<ast::Document, Vec<SchemaError>> {
    if sdl.len() > SDL_BYTES_MAX {
        let message = format!("The schema has {} bytes; the limit is {SDL_BYTES_MAX}. Split the database.", sdl.len());
        return Err(vec![SchemaError { message, line: 1, column: 1, rule: "limit" }]);
    }
    // The parser rejects an empty text, but here it means a database without collections.
    let blank = sdl
        .split(['\n', '\r'])
        .all(|line| line.split('#').next().unwrap_or_default().replace(['\u{feff}', ','], "").trim().is_empty());
    if blank {
        return Ok(ast::Document::new());
    }
    parse_in_steps(sdl).map_err(|failed| {
        if let Some(error) = advice::of_language(sdl) {
            return vec![error];
        }
        let mut report = Report::new(&failed.partial.sources);
        let mut lines = std::collections::BTreeSet::new();
        for diagnostic in failed.errors.iter().take(ERRORS_MAX) {
            // Further errors on the same line are mostly consequences of the first.
            let line = diagnostic.line_column_range().map(|range| range.start.line);
            if lines.insert(line) {
                let text = diagnostic.error.to_string();
                let text = in_plain_words(text.trim_start_matches("syntax error: ").trim_end_matches('.'));
                let location = diagnostic.error.location();
                let around = location.and_then(|span| sdl.split_at_checked(span.offset()));
                let advice = around.map_or("", |(before, after)| syntax_advice(before, after));
                report.add(location, "syntax", format!("This cannot be read as SDL: {text}.{advice}"));
            }
        }
        report.stop_on_errors().expect_err("a document that does not parse has an error")
    })
}

/// Parses ever longer beginnings of the text, until one is the whole text or has enough errors.
fn parse_in_steps(sdl: &str) -> Result<ast::Document, Box<WithErrors<ast::Document>>> {
    let mut tokens_max = STEP_TOKENS;
    loop {
        let mut parser = ast::Document::parser().recursion_limit(RECURSION_MAX).token_limit(tokens_max);
        match parser.parse_ast(sdl, "schema.graphql") {
            Err(failed) if parser.tokens_reached() > tokens_max && failed.errors.len() <= ERRORS_MAX => {
                tokens_max += STEP_TOKENS;
            }
            parsed => return parsed.map_err(Box::new),
        }
    }
}

/// The parser's message, without its own names for tokens.
fn in_plain_words(message: &str) -> String {
    const WORDS: [(&str, &str); 7] = [
        ("expected R_CURLY", "expected a closing }"),
        ("expected R_PAREN", "expected a closing )"),
        ("expected R_BRACK", "expected a closing ]"),
        (", got EOF", ", but the schema ends here"),
        ("expected Field Definition", "expected a field, such as name: String"),
        ("expected definition", "expected a definition, such as type or enum"),
        ("expected a StringValue, Name or OperationDefinition", "expected a definition, such as type or enum"),
    ];
    WORDS.iter().fold(message.to_owned(), |text, &(theirs, ours)| text.replace(theirs, ours))
}

/// What may have been meant at a syntax error, which lies between the two texts.
fn syntax_advice(before: &str, after: &str) -> &'static str {
    if before.trim_end().ends_with("@default(") {
        if after.starts_with("\"$user") {
            " Arguments have names, and the caller's id is $user.id: write @default(value: \"$user.id\")."
        } else {
            " Arguments have names: write @default(value: ...)."
        }
    } else if before.ends_with('-') || after.starts_with('-') {
        " Names have letters, digits and _, but no -."
    } else if after.starts_with(';') {
        " A schema has no semicolons: remove this one."
    } else {
        ""
    }
}

/// Sorts definitions, checks names and directives.
pub(super) fn sort<'a>(document: &'a ast::Document, report: &mut Report<'_>) -> Document<'a> {
    let mut sorted = Document::default();
    let mut names: BTreeMap<&str, ()> = BTreeMap::new();
    for definition in &document.definitions {
        match definition {
            Definition::ObjectTypeDefinition(object) if has_functions(&object.name) => {
                sorted.roots.extend(sort_root(definition, (&object.name, &object.fields), report));
            }
            Definition::ObjectTypeExtension(object) if has_functions(&object.name) => {
                sorted.roots.extend(sort_root(definition, (&object.name, &object.fields), report));
            }
            Definition::InputObjectTypeDefinition(input) => {
                if type_name(&input.name, &mut names, report) {
                    sorted.inputs.push(input);
                }
            }
            Definition::ObjectTypeDefinition(object) => {
                if type_name(&object.name, &mut names, report) {
                    sorted.objects.push(sort_object(object, report));
                }
            }
            Definition::EnumTypeDefinition(enum_type) => {
                if type_name(&enum_type.name, &mut names, report) {
                    sorted.enums.push(sort_enum(enum_type, report));
                }
            }
            Definition::InterfaceTypeDefinition(interface) => {
                if type_name(&interface.name, &mut names, report) {
                    sorted.interfaces.push(sort_interface(interface, report));
                }
            }
            Definition::UnionTypeDefinition(union) => {
                if type_name(&union.name, &mut names, report) {
                    let uses = directive::read(&union.directives, Location::AbstractType, report);
                    sorted.unions.push(Union { definition: union, uses });
                }
            }
            Definition::SchemaExtension(schema) if schema.root_operations.is_empty() => {
                let uses = directive::read(&schema.directives, Location::Schema, report);
                sorted.buckets.extend(uses.all("bucket"));
                sorted.sql_schemas.extend(uses.all("sqlSchema"));
                sorted.sequences.extend(uses.all("sequence"));
                sorted.hooks.extend(uses.all("hook"));
                sorted.schedules.extend(uses.all("schedule"));
                sorted.is_strict |= uses.one("strict").is_some();
            }
            other => refuse(other, report),
        }
    }
    if names.len() > TYPES_MAX {
        report.add(None, "limit", format!("The schema declares {} types; the limit is {TYPES_MAX}.", names.len()));
    }
    sorted
}

fn has_functions(name: &Name) -> bool {
    name == "Query" || name == "Mutation"
}

fn sort_root<'a>(
    definition: &Definition,
    (name, fields): (&'a Name, &'a [Node<ast::FieldDefinition>]),
    report: &mut Report<'_>,
) -> Option<RootType<'a>> {
    if definition.directives().0.is_empty() {
        return Some(RootType { name, fields });
    }
    report.add(name.location(), "reserved-name", root_name(name));
    None
}

fn sort_object<'a>(object: &'a Node<ObjectTypeDefinition>, report: &mut Report<'_>) -> Object<'a> {
    if object.fields.is_empty() {
        let message = format!("{} has no fields: declare at least one.", object.name);
        report.add(object.name.location(), "empty-type", message);
    }
    if object.fields.len() > FIELDS_MAX {
        let message = format!(
            "{} has {} fields; the limit is {FIELDS_MAX}. Move some into an embedded type.",
            object.name,
            object.fields.len()
        );
        report.add(object.name.location(), "limit", message);
    }
    let mut names = BTreeMap::new();
    let mut fields = Vec::new();
    for definition in &object.fields {
        field_name(&object.name, &definition.name, report);
        if names.insert(definition.name.as_str(), ()).is_some() {
            let message = format!("{} declares the field {} twice: remove one of them.", object.name, definition.name);
            report.add(definition.name.location(), "duplicate-name", message);
            continue;
        }
        if let Some(argument) = definition.arguments.first() {
            let message = format!(
                "{}.{} has arguments, but the fields of a schema are data: remove them.",
                object.name, definition.name
            );
            report.add(argument.name.location(), "field-arguments", message);
        }
        let uses = directive::read(&definition.directives, Location::Field, report);
        fields.push(Field { definition, uses });
    }
    Object { definition: object, uses: directive::read(&object.directives, Location::Object, report), fields }
}

fn sort_interface<'a>(interface: &'a Node<InterfaceTypeDefinition>, report: &mut Report<'_>) -> Interface<'a> {
    let name = &interface.name;
    for other in &interface.implements_interfaces {
        let message =
            format!("{name} is an interface, which implements no other: write the fields of {other} into it.");
        report.add(other.location(), "interface", message);
    }
    if interface.fields.len() > FIELDS_MAX {
        let message = format!("{name} has {} fields; the limit is {FIELDS_MAX}.", interface.fields.len());
        report.add(name.location(), "limit", message);
    }
    let mut names = BTreeMap::new();
    let mut field_uses = Vec::new();
    for definition in &interface.fields {
        field_name(name, &definition.name, report);
        let field = &definition.name;
        if names.insert(field.as_str(), ()).is_some() {
            let message = format!("{name} declares the field {field} twice: remove one of them.");
            report.add(field.location(), "duplicate-name", message);
        }
        if let Some(argument) = definition.arguments.first() {
            let message = format!("{name}.{field} has arguments, but the fields of a schema are data: remove them.");
            report.add(argument.name.location(), "field-arguments", message);
        }
        let misplaced = definition.directives.0.iter().find(|each| each.name != "deprecated" || field == "id");
        if let Some(directive) = misplaced {
            let message = match directive.name.as_str() {
                "deprecated" => format!("{name}.id is the identity of its records: remove @deprecated."),
                other => format!(
                    "@{other} belongs on the field of each type that implements {name}: remove it from the interface."
                ),
            };
            report.add(directive.location(), "interface", message);
            field_uses.push(Directives::default());
        } else {
            field_uses.push(directive::read(&definition.directives, Location::Field, report));
        }
    }
    let uses = directive::read(&interface.directives, Location::AbstractType, report);
    Interface { definition: interface, uses, field_uses }
}

fn sort_enum<'a>(enum_type: &'a Node<EnumTypeDefinition>, report: &mut Report<'_>) -> Enum<'a> {
    if enum_type.values.is_empty() {
        let message = format!("The enum {} has no values: declare at least one.", enum_type.name);
        report.add(enum_type.name.location(), "empty-type", message);
    }
    if enum_type.values.len() > VALUES_MAX {
        let message =
            format!("The enum {} has {} values; the limit is {VALUES_MAX}.", enum_type.name, enum_type.values.len());
        report.add(enum_type.name.location(), "limit", message);
    }
    let mut names = BTreeMap::new();
    let mut value_uses = Vec::new();
    for value in &enum_type.values {
        if value.value.starts_with('_') {
            let message = format!("{} begins with \"_\", which is reserved: choose another name.", value.value);
            report.add(value.value.location(), "reserved-name", message);
        }
        if ["true", "false", "null"].contains(&value.value.as_str()) {
            let message = format!(
                "{} cannot be a value of an enum, because it is a GraphQL keyword: choose another name.",
                value.value
            );
            report.add(value.value.location(), "reserved-name", message);
        }
        if names.insert(value.value.as_str(), ()).is_some() {
            let message = format!("The enum {} declares {} twice: remove one of them.", enum_type.name, value.value);
            report.add(value.value.location(), "duplicate-name", message);
        }
        value_uses.push(directive::read(&value.directives, Location::EnumValue, report));
    }
    Enum { definition: enum_type, uses: directive::read(&enum_type.directives, Location::Enum, report), value_uses }
}

/// Checks a type's name; returns false if it is a duplicate.
fn type_name<'a>(name: &'a Name, names: &mut BTreeMap<&'a str, ()>, report: &mut Report<'_>) -> bool {
    if name.starts_with('_') {
        report.add(
            name.location(),
            "reserved-name",
            format!("{name} begins with \"_\", which is reserved: choose another name."),
        );
    }
    if Scalar::named(name).is_some() || RESERVED_SCALARS.contains(&name.as_str()) {
        report.add(
            name.location(),
            "reserved-name",
            format!("{name} is a built-in scalar: choose another name for this type."),
        );
    } else if ROOT_TYPES.contains(&name.as_str()) {
        report.add(name.location(), "reserved-name", root_name(name));
    }
    if names.insert(name, ()).is_some() {
        report.add(
            name.location(),
            "duplicate-name",
            format!("{name} is declared twice: remove or rename one of them."),
        );
        return false;
    }
    true
}

fn field_name(object: &Name, name: &Name, report: &mut Report<'_>) {
    if name.starts_with('_') {
        let message = format!(
            "{object}.{name} begins with \"_\", which is reserved for fields that are generated: choose another name."
        );
        report.add(name.location(), "reserved-name", message);
    }
    if ["and", "or", "not"].contains(&name.as_str()) {
        let message = format!("{object}.{name} conflicts with the \"{name}\" of filters: choose another name.");
        report.add(name.location(), "reserved-name", message);
    }
}

fn root_name(name: &str) -> String {
    match name {
        "Subscription" => {
            "Subscription is generated, and has every function of Query as a live query: remove this type.".into()
        }
        _ => {
            format!("{name} is a root type of the API, which can have only fields with @function: choose another name.")
        }
    }
}

/// The types of the root fields.
pub(crate) const ROOT_TYPES: [&str; 3] = ["Query", "Mutation", "Subscription"];

/// Scalar names reserved for future releases.
pub(super) const RESERVED_SCALARS: [&str; 1] = ["GeoShape"];

fn refuse(definition: &Definition, report: &mut Report<'_>) {
    let at = definition.name().and_then(Name::location).or_else(|| definition.location());
    let name = definition.name().map_or("", Name::as_str);
    let (rule, message) = match definition {
        Definition::InputObjectTypeExtension(_) => {
            ("extension", format!("An input cannot be extended: write these fields into the definition of {name}."))
        }
        Definition::ScalarTypeDefinition(_) if Scalar::named(name).is_some() => {
            ("definition", format!("{name} is built in: remove its declaration."))
        }
        Definition::ScalarTypeDefinition(_) => {
            let known = Scalar::ALL.map(Scalar::name).join(", ");
            (
                "definition",
                format!("Custom scalars are not supported: remove the scalar {name} and use one of {known}."),
            )
        }
        Definition::DirectiveDefinition(_) => {
            ("definition", format!("Directives are built in: remove the definition of @{name}."))
        }
        Definition::SchemaDefinition(_) | Definition::SchemaExtension(_) => {
            ("definition", "The root types are generated: remove the \"schema\" definition.".to_owned())
        }
        Definition::OperationDefinition(_) | Definition::FragmentDefinition(_) => {
            ("definition", "This is an operation, not a schema: send it to /graphql instead.".to_owned())
        }
        Definition::ObjectTypeExtension(_) if ROOT_TYPES.contains(&name) => ("reserved-name", root_name(name)),
        // All other extensions were merged into their definitions.
        _ => {
            ("extension", format!("The schema declares no {name} of this kind to extend: declare it, or remove this."))
        }
    };
    report.add(at, rule, message);
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each of its lines has two tokens.
    fn long_enum(lines: usize) -> String {
        format!("enum Letter {{\n{}}}\n", "A\n".repeat(lines))
    }

    #[test]
    fn a_text_of_several_steps_is_read_to_its_end() {
        for lines in [STEP_TOKENS / 2 - 5, STEP_TOKENS / 2 - 4, STEP_TOKENS] {
            let long = long_enum(lines);
            assert_eq!(parse(&long).unwrap().definitions.len(), 1);
            let errors = parse(&format!(")\n{long})")).unwrap_err();
            assert_eq!(Vec::from_iter(errors.iter().map(|error| error.line as usize)), [1, lines + 4]);
        }
    }

    #[test]
    fn a_text_full_of_errors_is_read_only_for_one_step() {
        let text = ")\n".repeat(SDL_BYTES_MAX / 2);
        assert!(parse_in_steps(&text).unwrap_err().errors.len() <= STEP_TOKENS);
        let errors = parse(&text).unwrap_err();
        assert_eq!((errors.len(), errors[0].line), (ERRORS_MAX, 1));
    }
}
