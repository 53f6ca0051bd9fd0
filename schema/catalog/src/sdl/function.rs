//! `@function` and `@action`: the fields of `Query` and `Mutation`, and the `input` types of their arguments.

use super::directive::{self, DirectiveUse, Location};
use super::document::RootType;
use super::report::Report;
use super::shape::{self, Shapes};
use super::{access, default, lifetime};
use crate::access::{ADMIN, PUBLIC, Roles, USER, role_catalog};
use crate::catalog::{
    Argument, ArgumentKind, Catalog, Field, FieldKind, InputType, OnDelete, Restrictions, RootFunction, Scalar,
};
use crate::function::write_argument;
use crate::input_path::InputPath;
use crate::{Input, api};
use apollo_compiler::ast::{FieldDefinition, InputObjectTypeDefinition, InputValueDefinition};
use apollo_compiler::{Name, Node};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::FieldId;

const RULE: &str = "function";
/// As for embedded types.
const INPUT_DEPTH_MAX: usize = 8;
/// Each step runs the live queries of the function again.
const CLOCK_MICROS_MIN: i64 = 1_000_000;

/// Adds the functions and their input types to a catalog that has all else.
pub(super) fn resolve(catalog: &mut Catalog, shapes: &Shapes<'_>, report: &mut Report<'_>) {
    if shapes.roots.is_empty() && shapes.inputs.is_empty() {
        return;
    }
    let before = report.count();
    let resolver = Resolver { catalog, inputs: shapes.inputs, taken: api::taken_names(catalog) };
    let inputs = Vec::from_iter(shapes.inputs.iter().map(|input| resolver.input(input, report)));
    let mut declared: Vec<(RootFunction, &Name)> = Vec::new();
    for (root, field) in shapes.roots.iter().flat_map(|root| root.fields.iter().map(move |field| (root, field))) {
        if declared.iter().any(|(_, name)| **name == field.name) {
            let message = format!("The function {} is declared twice: remove or rename one of them.", field.name);
            report.add(field.name.location(), "duplicate-name", message);
        }
        declared.extend(resolver.function(root, field, report).map(|function| (function, &field.name)));
    }
    if report.count() > before {
        return;
    }
    let (functions, names): (Vec<_>, Vec<_>) = declared.into_iter().unzip();
    (catalog.logic.functions, catalog.logic.inputs) = (functions, inputs);
    check_inputs(catalog, shapes.inputs, report);
    for (function, name) in catalog.logic.functions.iter().zip(names) {
        check_readable(catalog, function, name, report);
    }
}

struct Resolver<'a> {
    catalog: &'a Catalog,
    inputs: &'a [&'a Node<InputObjectTypeDefinition>],
    taken: api::TakenNames,
}

impl Resolver<'_> {
    fn function(
        &self,
        root: &RootType<'_>,
        written: &FieldDefinition,
        report: &mut Report<'_>,
    ) -> Option<RootFunction> {
        let (name, before) = (&written.name, report.count());
        let uses = directive::read(&written.directives, Location::RootField, report);
        let Some(function) = uses.one("function").or(uses.one("action")) else {
            let message = format!(
                "{}.{name} needs @function(role: \"user\") and a JavaScript function of that name. The fields that read \
                 and write collections are generated: do not declare those.",
                root.name
            );
            if report.count() == before {
                report.add(name.location(), RULE, message);
            }
            return None;
        };
        if let Some(action) = uses.one("action").filter(|_| uses.one("function").is_some()) {
            let message = format!("{name} has @function and @action: it runs either in a transaction or outside one.");
            report.add(action.place("role"), RULE, message);
        }
        if let Err(reason) = access::check_roles(function) {
            report.add(function.place("role"), RULE, format!("The role of {name} cannot be used: {reason}"));
        }
        if name.starts_with('_') || self.taken.root_fields.contains(name.as_str()) {
            let message = format!("The API reserves the root field \"{name}\": choose another name for the function.");
            report.add(name.location(), "generated-name", message);
        }
        let arguments = self.arguments(name, &written.arguments, report);
        let (type_name, required, list) = shape::unwrap(root.name, name, &written.ty, report)?;
        let Some(kind) = self.result_kind(type_name) else {
            let message =
                format!("{name} cannot return {type_name}: use a scalar, an enum or an object type of the schema.");
            report.add(type_name.location(), "unknown-type", message);
            return None;
        };
        let field = Field {
            id: FieldId(1),
            name: name.to_string(),
            description: written.description.as_ref().map(|text| text.to_string()),
            deprecated: uses.deprecation(),
            kind,
            required,
            list,
            default: None,
            updated_at: false,
            auto_increment: None,
            read_only: false,
            hidden: false,
            encrypted: false,
            precision: None,
            vector: None,
            computed: None,
            search: None,
            column: None,
            restrictions: Restrictions::default(),
            rules: Vec::new(),
        };
        Some(RootFunction {
            field,
            is_mutation: root.name == "Mutation",
            is_action: uses.one("action").is_some(),
            arguments,
            rule: access::rule_with_role(function),
            clock_micros: clock_micros(root, function, report),
        })
    }

    fn result_kind(&self, name: &str) -> Option<FieldKind> {
        let catalog = self.catalog;
        let record = |target| FieldKind::ToOne { target, inverse: None, on_delete: OnDelete::Restrict, index: None };
        (Scalar::named(name).map(FieldKind::Scalar))
            .or_else(|| catalog.enums.iter().find(|each| each.name == name).map(|each| FieldKind::Enum(each.id)))
            .or_else(|| catalog.embedded.iter().find(|each| each.name == name).map(|each| FieldKind::Embedded(each.id)))
            .or_else(|| catalog.collection_named(name).map(|each| record(each.id)))
    }

    fn input(&self, written: &InputObjectTypeDefinition, report: &mut Report<'_>) -> InputType {
        let name = &written.name;
        if self.taken.types.contains(name.as_str()) {
            let message = format!("{name} is the name of a type that the API has itself: choose another name.");
            report.add(name.location(), "generated-name", message);
        }
        if written.fields.is_empty() {
            report.add(name.location(), "empty-type", format!("{name} has no fields: declare at least one."));
        }
        if let Some(directive) = written.directives.0.first() {
            report.add(
                directive.location(),
                "directive-place",
                format!("@{} is not allowed on an input.", directive.name),
            );
        }
        let description = written.description.as_ref().map(|text| text.to_string());
        InputType { name: name.to_string(), description, fields: self.arguments(name, &written.fields, report) }
    }

    fn arguments(
        &self,
        owner: &Name,
        written: &[Node<InputValueDefinition>],
        report: &mut Report<'_>,
    ) -> Vec<Argument> {
        let mut names = BTreeSet::new();
        for name in written.iter().map(|each| &each.name).filter(|name| name.starts_with("__") || !names.insert(*name))
        {
            let message = format!("{owner}.{name} is reserved or declared twice: choose another name.");
            report.add(name.location(), "duplicate-name", message);
        }
        written.iter().filter_map(|each| self.argument(owner, each, report)).collect()
    }

    fn argument(&self, owner: &Name, written: &InputValueDefinition, report: &mut Report<'_>) -> Option<Argument> {
        let name = &written.name;
        if let Some(directive) = written.directives.0.first() {
            let message =
                format!("@{} is not allowed on {owner}.{name}: check the value in the function.", directive.name);
            report.add(directive.location(), "directive-place", message);
        }
        let (type_name, required, list) = shape::unwrap(owner, name, &written.ty, report)?;
        let kind = match self.result_kind(type_name) {
            Some(FieldKind::Scalar(scalar)) => ArgumentKind::Scalar(scalar),
            Some(FieldKind::Enum(id)) => ArgumentKind::Enum(id),
            _ if self.catalog.upload_type.as_deref() == Some(type_name.as_str()) => ArgumentKind::Upload,
            _ if self.inputs.iter().any(|input| input.name == *type_name) => ArgumentKind::Input(type_name.to_string()),
            _ => {
                let message = format!(
                    "{owner}.{name} cannot take {type_name}: use a scalar, an enum or an input that the schema declares. \
                     Pass a record as its ID."
                );
                report.add(type_name.location(), "unknown-type", message);
                return None;
            }
        };
        let (description, default) =
            (written.description.as_ref().map(|text| text.to_string()), &written.default_value);
        let default = default.as_ref().map(|value| default::input(value));
        let argument = Argument { name: name.to_string(), description, kind, required, list, default };
        if let Err(reason) = self.check_default(&argument) {
            let place = written.default_value.as_ref().and_then(Node::location);
            report.add(place, "default", format!("The default of {owner}.{name} cannot be used. {reason}"));
        }
        Some(argument)
    }

    fn check_default(&self, argument: &Argument) -> Result<(), String> {
        let Some(default) = &argument.default else { return Ok(()) };
        let elements = if let (Some(_), Input::List(list)) = (argument.list, default) {
            list
        } else {
            std::slice::from_ref(default)
        };
        match argument.kind {
            ArgumentKind::Upload if *default != Input::Null => Err("An upload has no default.".to_owned()),
            // Defaults within defaults could multiply without bound.
            ArgumentKind::Input(_) if elements.iter().any(|element| *element != Input::Null) => {
                Err("Give the defaults to the fields of the input instead.".to_owned())
            }
            ArgumentKind::Enum(_) if elements.iter().any(|element| matches!(element, Input::String(_))) => {
                Err("Write a value of an enum without quotes.".to_owned())
            }
            _ => write_argument(self.catalog, argument, default, &InputPath::Root(&[]), &mut Vec::new())
                .map_err(|failure| failure.message),
        }
    }
}

/// Reports the input types that no function takes, and those that nest too deeply or contain themselves.
fn check_inputs(catalog: &Catalog, written: &[&Node<InputObjectTypeDefinition>], report: &mut Report<'_>) {
    let named = |arguments: &[Argument]| -> Vec<String> {
        let name = |each: &Argument| if let ArgumentKind::Input(name) = &each.kind { Some(name.clone()) } else { None };
        arguments.iter().filter_map(name).collect()
    };
    let mut level: BTreeSet<String> = catalog.logic.functions.iter().flat_map(|each| named(&each.arguments)).collect();
    let mut depths = BTreeMap::new();
    for depth in 1..=INPUT_DEPTH_MAX + 1 {
        depths.extend(level.iter().map(|name| (name.clone(), depth)));
        level = level.iter().flat_map(|name| named(&catalog.logic.input(name).fields)).collect();
    }
    let is_too_deep = depths.values().any(|depth| *depth > INPUT_DEPTH_MAX);
    for name in written.iter().map(|input| &input.name) {
        match depths.get(name.as_str()) {
            Some(depth) if *depth > INPUT_DEPTH_MAX => {
                let message = format!(
                    "{name} contains itself, or is nested more than {INPUT_DEPTH_MAX} deep: use JSON for a tree."
                );
                report.add(name.location(), "limit", message);
            }
            None if !is_too_deep => {
                let message =
                    format!("No function takes the input {name}, and those of collections are generated: remove it.");
                report.add(name.location(), "definition", message);
            }
            _ => {}
        }
    }
}

/// A role whose API lacked the result's type would lack the function too, without a word.
fn check_readable(catalog: &Catalog, function: &RootFunction, name: &Name, report: &mut Report<'_>) {
    if matches!(function.field.kind, FieldKind::Scalar(_) | FieldKind::Enum(_)) {
        return;
    }
    for role in function.rule.roles.iter().filter(|role| *role != ADMIN) {
        let held = [role.as_str(), PUBLIC, if role == PUBLIC { PUBLIC } else { USER }].map(str::to_owned);
        if role_catalog(catalog, &Roles::new(catalog, held.into())).logic.function(name).is_none() {
            let message = format!(
                "No rule lets the role \"{role}\" read what {name} returns: add @access(to: [READ], ...) to that \
                 collection, or return an ID."
            );
            report.add(name.location(), RULE, message);
        }
    }
}

fn clock_micros(root: &RootType<'_>, function: DirectiveUse<'_>, report: &mut Report<'_>) -> Option<i64> {
    let reason = match lifetime::duration(function, RULE, "clock", report)? {
        _ if root.name == "Mutation" => "A function of Mutation has the exact time: remove it.",
        ..CLOCK_MICROS_MIN => "It must be at least \"PT1S\".",
        micros => return Some(micros),
    };
    report.add(function.place("clock"), RULE, format!("\"clock\" of @function cannot be used. {reason}"));
    None
}
