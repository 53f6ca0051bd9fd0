//! Finds the variables without a value that would remove a condition from a read, or a guard from a write.
//!
//! Invariant: it reads no data, so a request is rejected in every state of the database or in none.

use super::template::{LIST_CONDITIONS, Template};
use super::tree::{ListSlot, Plan, Root, Slot, WritePlan};
use super::variables::Variables;
use crate::{ApiError, Code, Input};
use apollo_compiler::Node;
use apollo_compiler::executable::VariableDefinition;

const CONDITION: &str = "the condition";

/// The first use of a variable that needs a value, has none, and is not `@optional`.
pub(crate) struct Unset {
    variable: usize,
    /// What would be omitted: [`CONDITION`], or the name of an argument.
    purpose: &'static str,
    /// That of the field.
    pub(super) location: (u32, u32),
}

impl Unset {
    /// The error of a request.
    pub(crate) fn error(&self, definitions: &[Node<VariableDefinition>], variables: &Variables) -> ApiError {
        let VariableDefinition { name, ty, .. } = &*definitions[self.variable];
        let purpose = self.purpose;
        let mut message = format!(
            "${name} has no value for {purpose}. Send a value, or declare it as `${name}: {ty} @optional` to omit \
             {purpose} when it has none."
        );
        if purpose == CONDITION && variables.get(self.variable).is_some() {
            message.push_str(" To match null values, use isNull.");
        }
        ApiError { locations: vec![self.location], ..ApiError::new(Code::BadUserInput, message) }
    }

    /// What is wrong with the declaration of the variable, as a part of a sentence.
    pub(super) fn problem(&self, definitions: &[Node<VariableDefinition>]) -> String {
        let VariableDefinition { name, ty, .. } = &*definitions[self.variable];
        let purpose = self.purpose;
        format!(
            "${name} may have no value for {purpose}. Declare it as `${name}: {ty}!`, or as `${name}: {ty} @optional` to \
             omit {purpose} when it has none"
        )
    }
}

/// Each such variable of an operation.
pub(crate) fn find(plan: &Plan, variables: &Variables) -> Vec<Unset> {
    let mut search = Search { variables, location: (0, 0), found: Vec::new() };
    for root in &plan.roots {
        if let Root::Write(write) = &root.kind {
            search.location = root.location;
            search.write(write);
        }
    }
    plan.slots.iter().for_each(|slot| search.slot(slot));
    search.found
}

struct Search<'a> {
    variables: &'a Variables,
    /// That of the field whose arguments are searched.
    location: (u32, u32),
    found: Vec<Unset>,
}

impl Search<'_> {
    fn write(&mut self, write: &WritePlan) {
        // A new argument does not compile until it is listed here. The others protect nothing, or need their values.
        let WritePlan {
            version,
            since,
            conflict,
            collection: _,
            action: _,
            data: _,
            edits: _,
            by: _,
            condition: _,
            restore: _,
            erased: _,
            bulk_targets: _,
            payload: _,
        } = write;
        self.guard(version.as_ref(), "ifVersion");
        self.guard(since.as_ref(), "ifUnchangedSince");

        for (member, purpose) in [("where", "onConflict.where"), ("update", "onConflict.update")] {
            match conflict {
                Some(Template::Variable(at)) => {
                    if self.variables.get(*at).and_then(|value| value.field(member)) == Some(&Input::Null) {
                        self.report(*at, purpose);
                    }
                }
                Some(conflict) => self.guard(conflict.field(member), purpose),
                None => {}
            }
        }
    }

    fn slot(&mut self, slot: &Slot) {
        match slot {
            Slot::List(list) => self.list(list),
            // All members have the same arguments.
            Slot::AbstractType(members) => members.iter().take(1).for_each(|list| self.list(list)),
            Slot::Aggregate(aggregate) => {
                let Some(groups) = &aggregate.groups else { return };
                self.location = aggregate.location;
                groups.having.iter().for_each(|having| self.filter(having));
                groups.nodes.iter().flat_map(|nodes| &nodes.order).for_each(|order| self.order(order));
            }
            Slot::Order { order, location, .. } => {
                self.location = *location;
                order.iter().for_each(|order| self.order(order));
            }
            Slot::Changes(changes) => {
                self.location = changes.location;
                changes.filter.iter().for_each(|filter| self.filter(filter));
            }
            Slot::BulkWrite(bulk) => {
                self.location = bulk.location;
                self.guard(bulk.at_most.as_ref(), "maxAffected");
            }
            Slot::Kv(kv) => {
                self.location = kv.location;
                for argument in ["ifVersion", "ifAbsent", "prefix"] {
                    self.guard(kv.arguments.field(argument), argument);
                }
            }
            _ => {}
        }
    }

    fn list(&mut self, list: &ListSlot) {
        self.location = list.location;
        list.filter.iter().for_each(|filter| self.filter(filter));
        list.order.iter().for_each(|order| self.order(order));
    }

    fn guard(&mut self, guard: Option<&Template>, argument: &'static str) {
        if let Some(Template::Variable(at) | Template::Defaulted(at, _)) = guard
            && !self.variables.is_set(*at)
        {
            self.report(*at, argument);
        }
    }

    /// A whole `where` or `having`, which a request may omit.
    fn filter(&mut self, filter: &Template) {
        if !matches!(filter, Template::Variable(_)) {
            self.condition(filter);
        }
    }

    fn condition(&mut self, condition: &Template) {
        match condition {
            Template::Variable(at) if !self.variables.is_set(*at) => self.report(*at, CONDITION),
            // An option such as `ignoreCase` has a default, and is no condition.
            Template::Constant(_) | Template::Variable(_) | Template::Defaulted(..) => {}
            Template::List(elements) => elements.iter().for_each(|element| self.condition(element)),
            Template::Object(fields) => {
                // A `where` among the conditions on a list narrows its records.
                let is_of_list = fields.iter().any(|(name, _)| LIST_CONDITIONS.contains(&name.as_str()));
                for (name, field) in fields {
                    if is_of_list && name == "where" { self.filter(field) } else { self.condition(field) }
                }
            }
        }
    }

    /// A sort key may be an aggregate of the related records that pass a `where`.
    fn order(&mut self, order: &Template) {
        match order {
            Template::List(keys) => keys.iter().for_each(|key| self.order(key)),
            Template::Object(fields) => {
                for (name, field) in fields {
                    if name == "where" { self.filter(field) } else { self.order(field) }
                }
            }
            _ => {}
        }
    }

    fn report(&mut self, variable: usize, purpose: &'static str) {
        if !self.variables.is_optional(variable) && self.found.iter().all(|known| known.variable != variable) {
            self.found.push(Unset { variable, purpose, location: self.location });
        }
    }
}
