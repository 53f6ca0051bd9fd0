//! Type definitions of the API, and their printing as SDL.

use crate::catalog::Field;
use std::collections::{BTreeMap, BTreeSet};

/// The kind of a definition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Form {
    /// The text after its name: `on QUERY`.
    Directive(&'static str),
    /// The URL of its specification, if it has one.
    Scalar(Option<&'static str>),
    Interface,
    /// The interfaces that it implements.
    Object(&'static [&'static str]),
    Union,
    Enum,
    Input,
    OneOf,
}

/// A type or directive of the API.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Definition {
    pub(super) form: Form,
    pub(super) name: String,
    pub(super) description: Option<String>,
    /// Fields, arguments or values.
    pub(super) members: Vec<Member>,
    /// The declared type that it is generated for; empty for built-in types.
    pub(super) declared_by: String,
    /// Additional interfaces that it implements, or the members of a union.
    pub(super) types: Vec<String>,
}

/// A field, an input field, a directive's argument, or an enum's value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Member {
    pub(super) name: String,
    pub(super) description: Option<String>,
    /// The arguments of an output field.
    pub(super) arguments: Vec<Member>,
    /// The type in SDL syntax: `[String!]!`. Empty for an enum value.
    pub(super) of: String,
    /// The default in SDL syntax.
    pub(super) default: Option<String>,
    /// Why it is deprecated.
    pub(super) deprecated: Option<String>,
    /// The declared type that it is generated for, if that differs from its definition's.
    pub(super) declared_by: String,
}

/// Names that generated change and bucket types must avoid, because user schemas may use them.
pub(super) struct TypeNames(BTreeSet<String>);

impl TypeNames {
    pub(super) fn of(definitions: &[Definition]) -> TypeNames {
        TypeNames(definitions.iter().map(|definition| definition.name.clone()).collect())
    }
    pub(super) fn extend(&mut self, names: impl IntoIterator<Item = String>) {
        self.0.extend(names);
    }
    /// The name, with underscores appended while it is taken.
    pub(super) fn unused(&self, name: &str) -> String {
        let mut name = name.to_owned();
        while self.0.contains(&name) {
            name.push('_');
        }
        name
    }
    /// As [`TypeNames::unused`], for a name that later ones must avoid too.
    pub(super) fn claim(&mut self, name: &str) -> String {
        let name = self.unused(name);
        self.0.insert(name.clone());
        name
    }
}

impl Definition {
    pub(super) fn new(form: Form, name: impl Into<String>, members: Vec<Member>) -> Definition {
        Definition {
            form,
            name: name.into(),
            description: None,
            members,
            declared_by: String::new(),
            types: Vec::new(),
        }
    }
    pub(super) fn described(mut self, description: impl Into<String>) -> Definition {
        self.description = Some(description.into());
        self
    }
    pub(super) fn by(mut self, declared: &str) -> Definition {
        declared.clone_into(&mut self.declared_by);
        self
    }
    pub(super) fn of_types(mut self, types: Vec<String>) -> Definition {
        self.types = types;
        self
    }
    /// False for a directive, whose name is in a namespace of its own.
    pub(super) fn is_type(&self) -> bool {
        !matches!(self.form, Form::Directive(_))
    }
    /// True for the declared type itself, which is the one that can be renamed.
    pub(super) fn is_declared(&self) -> bool {
        self.name == self.declared_by
    }
    /// Whether a member may be marked as deprecated. GraphQL forbids that for a required input field. And most tools do
    /// not fetch deprecated input fields, and reject an input type that then has none.
    fn may_deprecate(&self, member: &Member) -> bool {
        let is_required = |member: &Member| member.of.ends_with('!') && member.default.is_none();
        let stays = |other: &Member| other.deprecated.is_none() || is_required(other);
        !matches!(self.form, Form::Input | Form::OneOf) || !is_required(member) && self.members.iter().any(stays)
    }
    fn references(&self) -> impl Iterator<Item = &str> {
        let own = self.members.iter().map(|member| member.of.as_str());
        let arguments =
            self.members.iter().flat_map(|member| member.arguments.iter().map(|argument| argument.of.as_str()));
        let interfaces = if let Form::Object(interfaces) = self.form { interfaces } else { &[] };
        own.chain(arguments)
            .map(|of| of.trim_matches(['[', ']', '!']))
            .chain(interfaces.iter().copied())
            .chain(self.types.iter().map(String::as_str))
    }
}

impl Member {
    pub(super) fn new(name: impl Into<String>, of: impl Into<String>) -> Member {
        Member { name: name.into(), of: of.into(), ..Member::default() }
    }
    /// The member that stands for a declared field, and is deprecated with it.
    pub(super) fn of_field(field: &Field, of: impl Into<String>) -> Member {
        Member { deprecated: field.deprecated.clone(), ..Member::new(&field.name, of) }
    }
    pub(super) fn described(mut self, description: impl Into<String>) -> Member {
        self.description = Some(description.into());
        self
    }
    pub(super) fn with(mut self, arguments: Vec<Member>) -> Member {
        self.arguments = arguments;
        self
    }
    pub(super) fn or(mut self, default: impl Into<String>) -> Member {
        self.default = Some(default.into());
        self
    }
    pub(super) fn by(mut self, declared: &str) -> Member {
        declared.clone_into(&mut self.declared_by);
        self
    }
}

/// Prints the definitions reachable from the roots and directives, in order.
pub(super) fn write(definitions: &[Definition]) -> String {
    let reached = reached(definitions);
    let mut out = String::new();
    for definition in definitions {
        if !definition.is_type() || reached.contains(definition.name.as_str()) {
            if !out.is_empty() {
                out.push('\n');
            }
            write_definition(definition, &mut out);
        }
    }
    out
}

fn reached(definitions: &[Definition]) -> BTreeSet<&str> {
    let named: BTreeMap<&str, &Definition> =
        definitions.iter().filter(|each| each.is_type()).map(|each| (each.name.as_str(), each)).collect();
    let is_root = |each: &&Definition| {
        // Every record is a Node, and so is always reachable from the root.
        matches!(each.form, Form::Directive(_) | Form::Object(["Node"]))
            || ["Query", "Mutation", "Subscription"].contains(&each.name.as_str())
    };
    let mut ahead: Vec<&Definition> = definitions.iter().filter(is_root).collect();
    let mut reached: BTreeSet<&str> =
        ahead.iter().filter(|each| each.is_type()).map(|each| each.name.as_str()).collect();
    while let Some(definition) = ahead.pop() {
        for name in definition.references() {
            if let Some(next) = named.get(name)
                && reached.insert(&next.name)
            {
                ahead.push(next);
            }
        }
    }
    reached
}

fn write_definition(definition: &Definition, out: &mut String) {
    write_description(definition.description.as_deref(), "", out);
    let name = &definition.name;
    match &definition.form {
        Form::Directive(places) => {
            out.push_str(&format!("directive @{name}"));
            write_arguments(&definition.members, out);
            out.push_str(&format!(" on {places}\n"));
            return;
        }
        Form::Scalar(None) => out.push_str(&format!("scalar {name}")),
        Form::Scalar(Some(url)) => out.push_str(&format!("scalar {name} @specifiedBy(url: \"{url}\")")),
        Form::Interface => {
            out.push_str(&format!("interface {name}"));
            write_interfaces(definition.types.iter().map(String::as_str), out);
        }
        Form::Object(interfaces) => {
            out.push_str(&format!("type {name}"));
            write_interfaces(interfaces.iter().copied().chain(definition.types.iter().map(String::as_str)), out);
        }
        Form::Union => out.push_str(&format!("union {name} = {}", definition.types.join(" | "))),
        Form::Enum => out.push_str(&format!("enum {name}")),
        Form::Input => out.push_str(&format!("input {name}")),
        Form::OneOf => out.push_str(&format!("input {name} @oneOf")),
    }
    if !definition.members.is_empty() {
        out.push_str(" {\n");
        for member in &definition.members {
            write_description(member.description.as_deref(), "  ", out);
            out.push_str("  ");
            out.push_str(&member.name);
            write_arguments(&member.arguments, out);
            write_type(member, out);
            if let Some(reason) = member.deprecated.as_ref().filter(|_| definition.may_deprecate(member)) {
                out.push_str(" @deprecated(reason: ");
                write_text(reason, out);
                out.push(')');
            }
            out.push('\n');
        }
        out.push('}');
    }
    out.push('\n');
}

fn write_interfaces<'t>(interfaces: impl Iterator<Item = &'t str>, out: &mut String) {
    for (at, interface) in interfaces.enumerate() {
        out.push_str(if at == 0 { " implements " } else { " & " });
        out.push_str(interface);
    }
}

fn write_type(member: &Member, out: &mut String) {
    if !member.of.is_empty() {
        out.push_str(": ");
        out.push_str(&member.of);
    }
    if let Some(default) = &member.default {
        out.push_str(" = ");
        out.push_str(default);
    }
}

/// Prints the arguments on one line, or one per line if they have descriptions.
fn write_arguments(arguments: &[Member], out: &mut String) {
    if arguments.iter().any(|argument| argument.description.is_some()) {
        out.push_str("(\n");
        for argument in arguments {
            write_description(argument.description.as_deref(), "    ", out);
            out.push_str("    ");
            out.push_str(&argument.name);
            write_type(argument, out);
            out.push('\n');
        }
        out.push_str("  )");
        return;
    }
    for (at, argument) in arguments.iter().enumerate() {
        out.push_str(if at == 0 { "(" } else { ", " });
        out.push_str(&argument.name);
        write_type(argument, out);
    }
    if !arguments.is_empty() {
        out.push(')');
    }
}

fn write_description(description: Option<&str>, indent: &str, out: &mut String) {
    let Some(text) = description.filter(|text| !text.is_empty()) else { return };
    out.push_str(indent);
    write_text(text, out);
    out.push('\n');
}

/// Prints a single-line GraphQL string literal.
pub(super) fn write_text(text: &str, out: &mut String) {
    out.push('"');
    for letter in text.chars() {
        match letter {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            control if u32::from(control) < 0x20 || u32::from(control) == 0x7f => {
                out.push_str(&format!("\\u{:04x}", u32::from(control)))
            }
            other => out.push(other),
        }
    }
    out.push('"');
}
