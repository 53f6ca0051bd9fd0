//! An operation of a server's statistics as a step: its fragments are written out, and its values become variables.

use super::writer::Draft;
use crate::application::file::{Api, Definitions, ME};
use apollo_compiler::Node;
use apollo_compiler::ast::{
    Argument, DirectiveList, InputValueDefinition, OperationDefinition, Selection, Type, Value,
};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_schema::Catalog;
use vivarium_schema::catalog::{Collection, Field, capitalize};

/// The most selections of an operation with its fragments written out. It also ends fragments that contain themselves.
const SELECTIONS_MAX: usize = 2_000;
const DEPTH_MAX: usize = 64;
/// Arguments that a run cannot make up. Their variables are optional, and so are left out.
const LEFT_OUT: [&str; 4] = ["after", "before", "offset", "maxAffected"];
/// Booleans that say what is asked, and are no data.
const SWITCHES: [&str; 3] = ["isNull", "ignoreCase", "if"];

/// Writes one operation.
pub(super) struct Shaper<'a> {
    catalog: &'a Catalog,
    api: &'a Api,
    definitions: &'a Definitions<'a>,
    operation: &'a OperationDefinition,
    /// The new names of the operation's own variables that are in use.
    kept: BTreeMap<&'a str, String>,
    names: BTreeSet<String>,
    declarations: Vec<String>,
    selections: usize,
    inputs: Inputs,
}

/// What the values of an operation mean for the choice of its caller.
#[derive(Default)]
pub(super) struct Inputs {
    /// Whether it may create a record without a required field whose default is the caller's.
    pub(super) needs_user: bool,
    /// The types and fields that each variable is the value of, by its name with the `$`.
    pub(super) fields: BTreeMap<String, Vec<(String, String)>>,
}

/// Where a value stands.
#[derive(Clone, Copy)]
struct Slot<'a> {
    /// The argument or the member.
    name: &'a str,
    /// The nearest of them that is a field of the schema, or else the argument. It names a variable.
    subject: &'a str,
    of: &'a Type,
}

impl<'a> Shaper<'a> {
    /// The operation without directives of a workload, named after its first field if it has no name.
    ///
    /// # Errors
    /// Why it cannot be a step of this schema.
    pub(super) fn draft(
        (catalog, api): (&'a Catalog, &'a Api),
        definitions: &'a Definitions<'a>,
        operation: &'a OperationDefinition,
    ) -> Result<(Draft, String, Inputs), String> {
        let names = BTreeSet::from([ME.to_owned()]);
        let mut shaper = Shaper {
            catalog,
            api,
            definitions,
            operation,
            kept: BTreeMap::new(),
            names,
            declarations: Vec::new(),
            selections: 0,
            inputs: Inputs::default(),
        };
        let kind = operation.operation_type.name();
        let root = api.0.root_operation(operation.operation_type).ok_or(format!("the schema has no {kind}"))?;
        let body = shaper.selections(root, &operation.selection_set, 0)?.join("\n  ");
        let directives = shaper.directives(&operation.directives)?;
        let first = operation.selection_set.iter().find_map(|selection| match selection {
            Selection::Field(field) => Some(capitalize(&field.name)),
            _ => None,
        });
        let name = operation.name.as_ref().map(ToString::to_string).or(first).unwrap_or_else(|| capitalize(kind));
        Ok((Draft { kind, name, variables: shaper.declarations, body, preparation: None }, directives, shaper.inputs))
    }

    fn selections(&mut self, owner: &'a str, set: &'a [Selection], depth: usize) -> Result<Vec<String>, String> {
        self.selections += set.len();
        if self.selections > SELECTIONS_MAX || depth > DEPTH_MAX {
            return Err("it is too large with its fragments".to_owned());
        }
        set.iter().map(|selection| self.selection(owner, selection, depth + 1)).collect()
    }

    fn selection(&mut self, owner: &'a str, selection: &'a Selection, depth: usize) -> Result<String, String> {
        let (api, definitions) = (self.api, self.definitions);
        let (head, directives, inner, set): (String, _, &str, &[Selection]) = match selection {
            Selection::Field(field) => {
                let name = &field.name;
                let defined = api.0.type_field(owner, name).map_err(|_| format!("{owner} has no field {name}"))?;
                let alias = field.alias.as_ref().map(|alias| format!("{alias}: ")).unwrap_or_default();
                let head = format!("{alias}{name}{}", self.arguments(name, &field.arguments, &defined.arguments)?);
                let set = field.selection_set.as_deref().unwrap_or_default();
                (head, &field.directives, defined.ty.inner_named_type().as_str(), set)
            }
            Selection::InlineFragment(fragment) => {
                let inner = fragment.type_condition.as_ref().map_or(owner, |name| name.as_str());
                (format!("... on {inner}"), &fragment.directives, inner, fragment.selection_set.as_slice())
            }
            Selection::FragmentSpread(spread) => {
                let name = spread.fragment_name.as_str();
                let fragment =
                    &definitions.fragments.get(name).ok_or(format!("it is missing the fragment {name}"))?.node;
                let inner = fragment.type_condition.as_str();
                (format!("... on {inner}"), &spread.directives, inner, fragment.selection_set.as_slice())
            }
        };
        let head = head + &self.directives(directives)?;
        let below = self.selections(inner, set, depth)?;
        Ok(if below.is_empty() { head } else { format!("{head} {{ {} }}", below.join(" ")) })
    }

    fn directives(&mut self, list: &'a DirectiveList) -> Result<String, String> {
        let api = self.api;
        let mut text = String::new();
        for directive in list.iter() {
            let name = &directive.name;
            let defined = api.0.directive_definitions.get(name).ok_or(format!("there is no directive @{name}"))?;
            text += &format!(" @{name}{}", self.arguments(name, &directive.arguments, &defined.arguments)?);
        }
        Ok(text)
    }

    fn arguments(
        &mut self,
        parent: &str,
        given: &'a [Node<Argument>],
        defined: &'a [Node<InputValueDefinition>],
    ) -> Result<String, String> {
        let mut texts = Vec::new();
        for argument in given {
            let name = argument.name.as_str();
            let of =
                &defined.iter().find(|each| each.name == name).ok_or(format!("{parent} has no argument {name}"))?.ty;
            texts.push(format!("{name}: {}", self.value(&argument.value, Slot { name, subject: name, of })?));
        }
        Ok(if texts.is_empty() { String::new() } else { format!("({})", texts.join(", ")) })
    }

    fn value(&mut self, value: &'a Value, slot: Slot<'a>) -> Result<String, String> {
        let (api, catalog) = (self.api, self.catalog);
        let of = slot.of.inner_named_type().as_str();
        let is_data = catalog.enums.iter().any(|each| each.name == of);
        self.inputs.needs_user |= catalog.collections.iter().any(|each| needs_user(each, of, value));
        Ok(match (value, api.0.get_input_object(of)) {
            (Value::Variable(name), _) => self.keep(name)?,
            (Value::Null, _) => "null".to_owned(),
            (Value::Boolean(switch), _) if SWITCHES.contains(&slot.name) => switch.to_string(),
            (Value::Enum(name), _) if !is_data && api.0.get_enum(of).is_some() => name.to_string(),
            (Value::List(items), _) if slot.of.is_list() => {
                let slot = Slot { of: slot.of.item_type(), ..slot };
                let items: Result<Vec<_>, _> = items.iter().map(|item| self.value(item, slot)).collect();
                format!("[{}]", items?.join(", "))
            }
            (Value::Object(members), Some(input)) => {
                let mut texts = Vec::new();
                for (name, member) in members {
                    let name = name.as_str();
                    let of = &input.fields.get(name).ok_or(format!("{} has no field {name}", input.name))?.ty;
                    let subject = if is_field(catalog, name) { name } else { slot.subject };
                    let text = self.value(member, Slot { name, subject, of })?;
                    texts.push(format!("{name}: {text}"));
                    if text.starts_with('$')
                        && let Some(owner) = owner_of(catalog, input.name.as_str())
                    {
                        self.inputs.fields.entry(text).or_default().push((owner.to_owned(), name.to_owned()));
                    }
                }
                if texts.is_empty() { "{}".to_owned() } else { format!("{{ {} }}", texts.join(", ")) }
            }
            _ => {
                let is_left_out = !slot.of.is_non_null() && (LEFT_OUT.contains(&slot.name) || of == "CommitVersion");
                let of = if is_left_out { slot.of.clone() } else { slot.of.clone().non_null() };
                self.declare(slot.subject, &of)
            }
        })
    }

    /// One of the operation's own variables. A default is a value, so it is dropped, and the variable is then required.
    fn keep(&mut self, name: &'a str) -> Result<String, String> {
        if let Some(kept) = self.kept.get(name) {
            return Ok(kept.clone());
        }
        let operation = self.operation;
        let declared =
            operation.variables.iter().find(|each| each.name == name).ok_or(format!("${name} is not declared"))?;
        let has_default = declared.default_value.as_ref().is_some_and(|default| !matches!(**default, Value::Null));
        let of = Type::clone(&declared.ty);
        let kept = self.declare(name, &if has_default && !LEFT_OUT.contains(&name) { of.non_null() } else { of });
        self.kept.insert(name, kept.clone());
        Ok(kept)
    }

    /// Declares a variable under a free name, and returns that with its `$`.
    fn declare(&mut self, wanted: &str, of: &Type) -> String {
        let name = format!("${}", free_name(wanted, &mut self.names));
        self.declarations.push(format!("{name}: {of}"));
        name
    }
}

/// `wanted`, with a number if it is taken. It is taken afterwards.
pub(super) fn free_name(wanted: &str, taken: &mut BTreeSet<String>) -> String {
    let mut candidates = std::iter::once(wanted.to_owned()).chain((2..).map(|number: u32| format!("{wanted}{number}")));
    candidates.find(|name| taken.insert(name.clone())).expect("there are more numbers than names")
}

/// Whether a value of the input type `of` creates a record of this collection, and may leave a required field to the
/// caller's default. What a variable holds is unknown.
fn needs_user(collection: &Collection, of: &str, value: &Value) -> bool {
    let is_left_out = |field: &Field| match value {
        Value::Object(members) => members.iter().all(|(name, _)| name.as_str() != field.name),
        other => matches!(other, Value::Variable(_)),
    };
    let takes = |field: &Field| {
        let mut others = collection.fields.iter().filter(|other| other.id != field.id);
        collection.create_type() == of || others.any(|parent| collection.create_without_type(parent) == of)
    };
    collection
        .fields
        .iter()
        .any(|field| field.required && field.defaults_to_caller() && is_left_out(field) && takes(field))
}

/// The collection or embedded type after which an input type is named.
fn owner_of<'c>(catalog: &'c Catalog, input: &str) -> Option<&'c str> {
    let embedded = catalog.embedded.iter().map(|it| it.name.as_str());
    let names = catalog.collections.iter().map(|it| it.name.as_str()).chain(embedded);
    names.filter(|name| input.starts_with(*name)).max_by_key(|name| name.len())
}

fn is_field(catalog: &Catalog, name: &str) -> bool {
    let mut fields =
        catalog.collections.iter().map(|it| &it.fields).chain(catalog.embedded.iter().map(|it| &it.fields));
    name == "id" || fields.any(|fields| fields.iter().any(|field| field.name == name))
}
