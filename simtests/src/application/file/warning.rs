//! What is valid in workload files, but tests less than it seems to: probable typing errors, and exports that
//! `lost-update` cannot follow.

use super::answer::Export;
use super::exported_field::ExportedField;
use super::flow::{Flow, Step};
use super::source::Error;
use super::variable::{Draw, Variable};
use super::{Application, Claim, Expression, Operation};
use vivarium_schema::{OperationKind, did_you_mean};

/// Something to tell before the first seed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Warning {
    /// Where it is, and what.
    pub error: Error,
    /// The operation that tests nothing because of it, and so fails `coverage`.
    pub voids: Option<String>,
}

/// A variable that gets drawn values, without `@draw`.
struct Drawn<'a> {
    flow: &'a Flow,
    /// The index of its step.
    at: usize,
    variable: &'a Variable,
}

impl Application {
    /// In the order of their positions.
    pub fn warnings(&self) -> Vec<Warning> {
        let drawn: Vec<Drawn<'_>> = self.flows.iter().flat_map(drawn_variables).collect();
        let mut warnings = Vec::new();
        for flow in &self.flows {
            warnings.extend(self.stray_step(flow));
            for (at, step) in flow.steps.iter().enumerate() {
                let unused = step.operation.exports.iter().filter(|export| !is_used(flow, at, export));
                warnings.extend(unused.map(|export| unused_export(flow, at, export, &drawn)));
                warnings.extend(self.unfollowed_exports(flow, step));
                warnings.extend(invalid_step(step));
            }
        }
        for invariant in self.invariants.iter().filter(|invariant| !invariant.expression.reads_answer()) {
            let name = &invariant.operation.name;
            let message = format!("The invariant {name} reads nothing from its response, so no data can break it.");
            let error = Error::new(&invariant.expression.position, message);
            warnings.push(Warning { error, voids: Some(name.clone()) });
        }
        warnings.extend(self.invariants.iter().filter_map(|invariant| self.hidden_roles(&invariant.operation)));
        warnings.extend(self.claims.iter().filter_map(|claim| self.single_tenant(claim)));
        warnings.sort();
        warnings.dedup();
        warnings
    }

    /// An invariant whose later users cannot be told from those with other roles.
    fn hidden_roles(&self, invariant: &Operation) -> Option<Warning> {
        self.users.iter().find(|users| users.caller == invariant.caller && users.newest.is_none())?;
        let name = &invariant.name;
        let message =
            format!("The field of the roles is @hidden, so {name} is checked only for the users of the setup.");
        Some(Warning { error: Error::new(&invariant.position, message), voids: None })
    }

    /// A claim for which all callers with claims name the same value.
    fn single_tenant(&self, claim: &Claim) -> Option<Warning> {
        let mut named = self.operations().filter_map(|it| Some((&it.position, it.claims.as_ref()?.get(&claim.path))));
        let (position, value) = named.next()?;
        let message = format!(
            "All callers have {} as their claim {}, so none meets the data of another tenant.",
            value?, claim.path
        );
        named.all(|(_, other)| other == value).then(|| Warning { error: Error::new(position, message), voids: None })
    }

    /// A step that is alone in a flow whose name is nearly that of another.
    fn stray_step(&self, flow: &Flow) -> Option<Warning> {
        let others = self.flows.iter().filter(|other| other.name != flow.name && is_named(other));
        let meant = did_you_mean(&flow.name, others.map(|other| other.name.as_str()));
        let Operation { name, position, .. } = &flow.steps[0].operation;
        let message = format!("{name} is the only step of the flow \"{}\".{meant}", flow.name);
        (is_stray(flow) && !meant.is_empty()).then(|| Warning { error: Error::new(position, message), voids: None })
    }

    /// The exports that `step` may write back without `lost-update` seeing it.
    fn unfollowed_exports(&self, flow: &Flow, step: &Step) -> Vec<Warning> {
        let writer = &step.operation;
        let is_function = |name: &str| self.catalog.logic.functions.iter().any(|it| it.field.name == name);
        let stores = writer.stored_variables().next().is_some();
        let calls = writer.kind == OperationKind::Mutation && writer.selected.iter().any(|it| is_function(&it.field));
        let mut warnings = Vec::new();
        for at in &step.derives_from {
            let reader = &flow.steps[at.step].operation;
            let export = &reader.exports[at.export];
            let is_lost =
                reader.kind == OperationKind::Mutation && ExportedField::of(&self.catalog, reader, export).is_none();
            let reason = match (stores, calls) {
                _ if export.is_id() => continue,
                (true, _) if is_lost => "of a mutation it follows only the fields of one record",
                (false, true) if !self.is_guessed => "it does not know what a function does with its arguments",
                _ => continue,
            };
            let message = format!(
                "lost-update does not follow \"{}\" to {}: {reason}. An invariant can check the result.",
                export.name, writer.name
            );
            warnings.push(Warning { error: Error::new(&export.position, message), voids: None });
        }
        warnings
    }
}

/// A step that must be refused, and that its caller's API refuses before any rule is asked.
fn invalid_step(step: &Step) -> Option<Warning> {
    let Error { position, message } = step.invalidity.as_ref()?;
    let message = format!("{} tests only that the API rejects this: {message}", step.operation.name);
    Some(Warning { error: Error::new(position, message), voids: None })
}

/// It voids the step that was evidently meant to use it.
fn unused_export(flow: &Flow, at: usize, export: &Export, drawn: &[Drawn<'_>]) -> Warning {
    let is_near = |one: &str, other: &str| !did_you_mean(one, [other]).is_empty();
    let is_meant = |drawn: &&Drawn<'_>| match drawn.flow.name == flow.name {
        true => {
            drawn.at > at
                && drawn.variable.of.inner_named_type().as_str() == export.of
                && is_near(&export.name, &drawn.variable.name)
        }
        false => {
            let are_named = is_named(flow) && is_named(drawn.flow) && (is_stray(flow) || is_stray(drawn.flow));
            are_named && drawn.variable.name == export.name && is_near(&flow.name, &drawn.flow.name)
        }
    };
    let meant = drawn.iter().find(is_meant);
    let name_of = |drawn: &Drawn<'_>| drawn.flow.steps[drawn.at].operation.name.clone();
    let mut message = format!("No step of the flow \"{}\" uses the export \"{}\"", flow.name, export.name);
    match meant {
        Some(meant) => {
            let place = if meant.flow.name == flow.name {
                String::new()
            } else {
                format!(" in the flow \"{}\"", meant.flow.name)
            };
            message += &format!(", and ${} of {}{place} gets generated values.", meant.variable.name, name_of(meant));
        }
        None => message.push('.'),
    }
    Warning { error: Error::new(&export.position, message), voids: meant.map(name_of) }
}

/// Whether a variable or an expression reads an export of the step `at`.
fn is_used(flow: &Flow, at: usize, export: &Export) -> bool {
    let reads = |expression: &Expression| expression.variables().any(|name| name == export.name);
    let takes = |variable: &Variable| {
        variable.name == export.name || matches!(&variable.draw, Some(Draw::Computed(expression)) if reads(expression))
    };
    let uses = |step: &Step| step.condition.iter().any(reads) || step.operation.variables.iter().any(takes);
    flow.steps[at..].iter().any(|step| step.expect.iter().any(reads)) || flow.steps[at + 1..].iter().any(uses)
}

fn drawn_variables(flow: &Flow) -> Vec<Drawn<'_>> {
    let mut known: Vec<&String> = Vec::new();
    let mut drawn = Vec::new();
    for (at, Step { operation, .. }) in flow.steps.iter().enumerate() {
        let free = operation.variables.iter().filter(|it| it.draw.is_none() && !known.contains(&&it.name));
        drawn.extend(free.map(|variable| Drawn { flow, at, variable }));
        known.extend(operation.variables.iter().map(|variable| &variable.name));
        known.extend(operation.exports.iter().map(|export| &export.name));
    }
    drawn
}

/// Whether its name comes from `flow:`.
fn is_named(flow: &Flow) -> bool {
    flow.steps.len() > 1 || flow.name != flow.steps[0].operation.name
}

fn is_stray(flow: &Flow) -> bool {
    flow.steps.len() == 1 && is_named(flow)
}
