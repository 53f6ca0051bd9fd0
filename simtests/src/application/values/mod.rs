//! The values of variables: the flow's, else that of `@draw`, else one chosen by where the variable is used.
//!
//! They depend only on the seed, the caller's random stream, and the answers so far.

mod choice;
mod claims;
mod place;
mod range;
mod written;

pub(super) use choice::has_many_values;
pub use claims::Holder;

use super::file::{Application, Argument, Caller, Draw, ME, Operation, Selected, Variable, Variables, to_json};
use crate::rng::Rng;
use choice::Choice;
use place::{Inputs, Place, Usage};
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use vivarium_schema::catalog::Scalar;
use vivarium_schema::{Catalog, GlobalId, OperationKind};
use written::Written;

/// The source of the values of one run, which all its clients share.
#[derive(Clone, Debug)]
pub struct Values {
    seed: u64,
    catalog: Arc<Catalog>,
    inputs: Inputs,
    written: Written,
    /// The few values that each field and type gets in this run.
    usual: BTreeMap<(String, String, String), Vec<Json>>,
    /// The unique values so far, as JSON.
    issued: BTreeSet<String>,
    /// The variables of each operation that have run out of unique values.
    exhausted: BTreeMap<String, BTreeSet<String>>,
    /// Counts the attempts at unique values.
    serial: u64,
    /// How often each operation has been bound.
    rounds: BTreeMap<String, usize>,
    /// The newest commit version in an answer.
    version: Option<String>,
    /// Whether data is at times empty, zero or the largest of its type.
    has_edges: bool,
}

impl Values {
    /// The values of a run in which nothing is written yet.
    pub fn new(application: &Application, seed: u64) -> Values {
        let (catalog, inputs) = (application.catalog.clone(), Inputs::new(&application.catalog));
        let (written, usual, issued, exhausted, rounds) = Default::default();
        Values {
            seed,
            catalog,
            inputs,
            written,
            usual,
            issued,
            exhausted,
            serial: 0,
            rounds,
            version: None,
            has_edges: true,
        }
    }

    /// These values, with only ordinary data.
    #[must_use]
    pub fn without_edges(self) -> Values {
        Values { has_edges: false, ..self }
    }

    /// Gives the variables their values, adds those to the flow's, and returns the ones to send.
    ///
    /// `None` ends the flow: a variable needs one value of an exported list that is empty, its `expr` has no value, or
    /// its unique values have run out.
    pub fn bind(&mut self, operation: &Operation, scope: &mut Variables, rng: &mut Rng) -> Option<Variables> {
        let mut sent = Variables::new();
        *self.rounds.entry(operation.name.clone()).or_default() += 1;
        for variable in &operation.variables {
            let is_single = !variable.of.is_list() && variable.of.inner_named_type() != "JSON";
            let value = match scope.get(&variable.name) {
                Some(Json::Array(values)) if is_single => {
                    Some(values.get(rng.below(values.len() as u64) as usize)?.clone())
                }
                Some(value) if !value.is_null() || !variable.of.is_non_null() => Some(value.clone()),
                _ => match self.draw(operation, variable, scope, rng) {
                    None if matches!(variable.draw, Some(Draw::Unique)) => {
                        self.exhausted.entry(operation.name.clone()).or_default().insert(variable.name.clone());
                        return None;
                    }
                    drawn => drawn,
                },
            };
            let Some(value) = value else { continue };
            if value.is_null() && variable.of.is_non_null() {
                return None;
            }
            if variable.is_sent {
                sent.insert(variable.name.clone(), value.clone());
            }
            scope.insert(variable.name.clone(), value);
        }
        Some(sent)
    }

    /// The variables of an operation that have run out of unique values.
    pub fn exhausted(&self, operation: &str) -> BTreeSet<String> {
        self.exhausted.get(operation).cloned().unwrap_or_default()
    }

    /// Notes what a response shows to exist, and what to be gone. `scope` is as [`Values::bind`] left it.
    pub fn learn(&mut self, operation: &Operation, scope: &Variables, response: &Json) {
        let user = user_of(operation, scope);
        let given: Vec<_> = operation.arguments.iter().map(|each| self.given(operation, each, scope)).collect();
        let all = || given.iter().flatten();
        if let Some(error) = response["errors"].get(0) {
            let extensions = &error["extensions"];
            let is_missing = |(place, value): &&(Place, Json)| {
                extensions["type"] == place.owner.as_str() && extensions["key"][&place.field] == *value
            };
            for (place, value) in all().filter(is_missing).filter(|_| extensions["code"] == "NOT_FOUND") {
                match operation.caller {
                    Caller::Admin => self.written.remove(place, value),
                    _ => self.written.miss(place, value, user),
                }
            }
            return;
        }
        if operation.kind == OperationKind::Mutation {
            for (place, value) in all().filter(|(place, _)| place.usage == Usage::Data) {
                self.written.add(place, value, user);
            }
        }
        let mut deleted = Vec::new();
        self.read(&operation.selected, &response["data"], user, &mut deleted);
        for (argument, given) in operation.arguments.iter().zip(&given) {
            let is_delete = operation.kind == OperationKind::Mutation && argument.parent.starts_with("delete");
            if is_delete && argument.name == "by" && given.len() == 1 {
                deleted.extend(given.iter().cloned());
            }
        }
        deleted.iter().for_each(|(place, value)| self.written.remove(place, value));
    }

    /// `None` leaves an optional variable out, or says that no unique value is left.
    fn draw(&mut self, operation: &Operation, variable: &Variable, scope: &Variables, rng: &mut Rng) -> Option<Json> {
        let of = variable.of.inner_named_type().as_str();
        let scalar = Scalar::named(of).unwrap_or(Scalar::String);
        let place = self.place(operation, &variable.name);
        let is_free = place.of_leaf(&self.catalog, of).usage == Usage::Other && self.inputs.usage(of) == Usage::Other;
        let turn = self.rounds[&operation.name] + scope.len();
        let mut choice = Choice { values: self, operation, user: user_of(operation, scope), turn, rng };
        Some(match &variable.draw {
            Some(Draw::Of(choices)) => choice.rng.pick(choices).clone(),
            Some(Draw::Range(min, max)) => to_json(scalar, &range::between(min, max, choice.rng)),
            Some(Draw::Computed(expression)) => to_json(scalar, &expression.value(scope)),
            Some(Draw::Unique) => choice.unique(&place, of)?,
            None if place.owner == "@idempotent" => choice.unique(&place, of)?,
            None if is_free && variable.default.is_some() => return variable.default.clone(),
            // Cursors, versions and the like cannot be made up.
            None if is_free && !variable.of.is_non_null() && is_optional(&place, of) => return None,
            None => choice.value(&place, &variable.of, 0),
        })
    }

    /// The first use of a variable.
    fn place(&self, operation: &Operation, name: &str) -> Place {
        let arguments = operation.arguments.iter();
        let mut leaves =
            arguments.flat_map(|each| self.inputs.leaves(&operation.api.0, Place::of(each), &each.of, &each.value));
        let unused = || Place { field: name.to_owned(), ..Place::default() };
        leaves.find(|leaf| leaf.variable() == Some(name)).map_or_else(unused, |leaf| leaf.place)
    }

    /// The scalars and enums of an argument as it was sent.
    fn given(&self, operation: &Operation, argument: &Argument, scope: &Variables) -> Vec<(Place, Json)> {
        let api = &operation.api.0;
        let leaves = self.inputs.leaves(api, Place::of(argument), &argument.of, &argument.value);
        let leaves = leaves.into_iter().flat_map(|leaf| match leaf.variable().map(|name| scope.get(name)) {
            Some(Some(value)) => self.inputs.leaves(api, leaf.place, leaf.of, value),
            Some(None) => Vec::new(),
            None => vec![leaf],
        });
        let leaves = leaves.filter(|leaf| !leaf.value.is_null() && leaf.of != "JSON");
        leaves.map(|leaf| (leaf.place.of_leaf(&self.catalog, leaf.of), leaf.value.clone())).collect()
    }

    fn read(&mut self, selected: &[Selected], parent: &Json, user: Option<&str>, deleted: &mut Vec<(Place, Json)>) {
        for each in selected {
            let value = &parent[&each.key];
            let values = value.as_array().filter(|_| each.is_list).map_or(std::slice::from_ref(value), Vec::as_slice);
            for value in values.iter().filter(|value| !value.is_null() && each.of != "JSON") {
                let mut place = Place { owner: each.owner.clone(), field: each.field.clone(), usage: Usage::Data };
                let is_declared = place.declared(&self.catalog).is_some();
                let id = value.as_str().filter(|_| each.of == "ID" && !is_declared).and_then(GlobalId::parse);
                if !each.below.is_empty() {
                    self.read(&each.below, value, user, deleted);
                } else if let Some(collection) = id.and_then(|id| self.catalog.collection(id.collection)) {
                    (place.owner, place.field) = (collection.name.clone(), "id".to_owned());
                    // An id is also one for `node`, which takes those of all collections.
                    for place in [Place { owner: String::new(), ..place.clone() }, place] {
                        match each.field.starts_with("deletedId") {
                            true => deleted.push((place, value.clone())),
                            false => self.written.add(&place, value, user),
                        }
                    }
                } else if is_declared {
                    self.written.add(&place, value, user);
                } else if each.of == "CommitVersion" {
                    self.version = self.version.take().max(value.as_str().map(str::to_owned));
                }
            }
        }
    }
}

fn user_of<'a>(operation: &Operation, scope: &'a Variables) -> Option<&'a str> {
    scope.get(ME).filter(|_| operation.caller.is_user())?.as_str()
}

/// Whether an argument that belongs to no field is better left out.
fn is_optional(place: &Place, of: &str) -> bool {
    let is_paging = matches!(place.field.as_str(), "after" | "before" | "last" | "offset" | "maxAffected");
    is_paging || of == "CommitVersion" || place.owner.starts_with('@')
}

#[cfg(test)]
mod values_test;
