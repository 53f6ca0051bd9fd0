//! `@condition(name:, where:)`: a named filter of a collection, which rules and other conditions use as `_is: "NAME"`.
//!
//! Invariant: every use is replaced by its filter before the document is sorted, so the catalog has no names. The
//! reasons are in docs/decisions/schema-changes.md#extensions-and-conditions.

use super::report::Report;
use crate::did_you_mean;
use apollo_compiler::ast::{Definition, DirectiveList, Document, ObjectTypeDefinition, Value};
use apollo_compiler::{Name, Node, name};
use std::collections::BTreeMap;

/// The member of a filter that names conditions. No field begins with `_`.
const USE: &str = "_is";
/// Bounds the catalog: a few conditions that each use the next one twice would fill any memory.
const INLINED_VALUES_MAX: usize = 100_000;
/// Bounds the stack. No filter that is nested deeper could be compiled.
const DEPTH_MAX: usize = 64;

type Members = Vec<(Name, Node<Value>)>;

/// Replaces each use of a condition in `@access` and `@condition`, and reports those that cannot be resolved.
pub(super) fn inline(document: &mut Document, report: &mut Report<'_>) {
    let objects = document.definitions.iter().filter_map(|definition| match definition {
        Definition::ObjectTypeDefinition(object) => Some((object.name.to_string(), object.clone())),
        _ => None,
    });
    let objects: BTreeMap<_, _> = objects.collect();
    let mut inliner = Inliner { objects: &objects, report, chain: Vec::new(), depth: 0, values: 0 };
    for definition in &mut document.definitions {
        let Definition::ObjectTypeDefinition(object) = definition else { continue };
        let declared = object.clone();
        inliner.check_names(&declared);
        let object = object.make_mut();
        inliner.directives(&declared, &mut object.directives);
        for field in &mut object.fields {
            inliner.directives(&declared, &mut field.make_mut().directives);
        }
    }
}

struct Inliner<'a, 'r> {
    /// The types as they were written, by name.
    objects: &'a BTreeMap<String, Node<ObjectTypeDefinition>>,
    report: &'a mut Report<'r>,
    /// The conditions that are being inlined, as `Type.name`, outermost first.
    chain: Vec<String>,
    /// The filters around the current one.
    depth: usize,
    /// The values that inlining has added so far.
    values: usize,
}

impl Inliner<'_, '_> {
    fn check_names(&mut self, object: &ObjectTypeDefinition) {
        let mut seen = std::collections::BTreeSet::new();
        for (name, filter) in conditions(object).filter(|(name, _)| !seen.insert(*name)) {
            let message = format!("{} has two conditions called \"{name}\": rename one of them.", object.name);
            self.report.add(filter.location(), "condition", message);
        }
    }

    fn directives(&mut self, owner: &ObjectTypeDefinition, directives: &mut DirectiveList) {
        for directive in directives.0.iter_mut().filter(|each| each.name == "access" || each.name == "condition") {
            let arguments = directive.make_mut().arguments.iter_mut();
            for argument in arguments.filter(|each| each.name == "where" || each.name == "check") {
                let inlined = self.filter(owner, &argument.value);
                argument.make_mut().value = inlined;
            }
        }
    }

    /// A filter of `owner`, or a list of them. What is no filter stays as it is, for the compiler of filters to refuse.
    fn filter(&mut self, owner: &ObjectTypeDefinition, filter: &Node<Value>) -> Node<Value> {
        let members = match &**filter {
            Value::Object(members) => members,
            Value::List(parts) => {
                return filter.same_location(Value::List(parts.iter().map(|part| self.filter(owner, part)).collect()));
            }
            _ => return filter.clone(),
        };
        let mut inlined = Members::new();
        // Conditions that have a member in common with another part, and so need an object of their own.
        let mut apart = Vec::new();
        self.depth += 1;
        for (name, value) in members {
            if name != USE {
                inlined.push((name.clone(), self.member(owner, name, value)));
                continue;
            }
            for used in self.uses(owner, value) {
                let is_taken = |name: &Name| members.iter().chain(&inlined).any(|(other, _)| other == name);
                match used.as_object().filter(|parts| !parts.iter().any(|(name, _)| is_taken(name))) {
                    Some(parts) => inlined.extend_from_slice(parts),
                    None => apart.push(used),
                }
            }
        }
        self.depth -= 1;
        if !apart.is_empty() {
            if let Some(at) = inlined.iter().position(|(name, _)| name == "and") {
                apart.push(Node::new(Value::Object(vec![inlined.remove(at)])));
            }
            inlined.push((name!("and"), Node::new(Value::List(apart))));
        }
        filter.same_location(Value::Object(inlined))
    }

    /// Only relations and embedded values hold further filters: a `JSON` operand may have a member called `_is`.
    fn member(&mut self, owner: &ObjectTypeDefinition, name: &Name, value: &Node<Value>) -> Node<Value> {
        if ["and", "or", "not"].contains(&name.as_str()) {
            return self.filter(owner, value);
        }
        let objects = self.objects;
        let Some(field) = owner.fields.iter().find(|field| field.name == *name) else { return value.clone() };
        let Some(target) = objects.get(field.ty.inner_named_type().as_str()) else { return value.clone() };
        if !field.ty.is_list() {
            return self.filter(target, value);
        }
        let Some(operators) = value.as_object() else { return value.clone() };
        let operators = operators.iter().map(|(operator, operand)| match operator.as_str() {
            "some" | "every" | "none" | "where" => (operator.clone(), self.filter(target, operand)),
            _ => (operator.clone(), operand.clone()),
        });
        value.same_location(Value::Object(operators.collect()))
    }

    /// The filters of the conditions that one `_is` names.
    fn uses(&mut self, owner: &ObjectTypeDefinition, names: &Node<Value>) -> Vec<Node<Value>> {
        let names = names.as_list().filter(|list| !list.is_empty()).unwrap_or(std::slice::from_ref(names));
        let mut filters = Vec::new();
        for name in names {
            // The limit has been reported.
            if self.values > INLINED_VALUES_MAX {
                break;
            }
            match self.named(owner, name) {
                Ok(filter) => filters.push(filter),
                Err(message) => self.report.add(name.location(), "condition", message),
            }
        }
        filters
    }

    fn named(&mut self, owner: &ObjectTypeDefinition, name: &Value) -> Result<Node<Value>, String> {
        let Some(name) = name.as_str() else {
            return Err(format!("{USE} takes the name of a @condition as a string, or a list of them."));
        };
        let Some((_, filter)) = conditions(owner).find(|(own, _)| *own == name) else {
            let meant = did_you_mean(name, conditions(owner).map(|(own, _)| own));
            return Err(format!("{} has no @condition called \"{name}\".{meant}", owner.name));
        };
        self.values += size(filter);
        if self.values > INLINED_VALUES_MAX {
            return Err(format!("Written out, the uses of conditions have more than {INLINED_VALUES_MAX} values."));
        }
        let coordinate = format!("{}.{name}", owner.name);
        if self.chain.contains(&coordinate) {
            return Err(format!(
                "The condition \"{name}\" of {} uses itself, which would recurse forever.",
                owner.name
            ));
        }
        if self.depth > DEPTH_MAX {
            return Err(format!("Written out, this condition is nested more than {DEPTH_MAX} levels deep."));
        }
        // It would vanish among the other members, and the rule would grant more.
        if filter.as_object().is_some_and(<[_]>::is_empty) {
            return Err(format!("The condition \"{name}\" of {} is empty.", owner.name));
        }
        self.chain.push(coordinate);
        let inlined = self.filter(owner, filter);
        self.chain.pop();
        Ok(inlined)
    }
}

/// The conditions of a type, each with its name. Malformed ones are reported with the other directives.
fn conditions(object: &ObjectTypeDefinition) -> impl Iterator<Item = (&str, &Node<Value>)> {
    object.directives.0.iter().filter(|each| each.name == "condition").filter_map(|each| {
        Some((each.specified_argument_by_name("name")?.as_str()?, each.specified_argument_by_name("where")?))
    })
}

/// The number of values, in which a long string counts as several.
fn size(value: &Value) -> usize {
    const VALUE_BYTES: usize = 16;
    1 + match value {
        Value::List(elements) => elements.iter().map(|element| size(element)).sum(),
        Value::Object(members) => members.iter().map(|(_, member)| size(member)).sum(),
        Value::String(text) => text.len() / VALUE_BYTES,
        _ => 0,
    }
}
