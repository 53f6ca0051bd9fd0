//! The types that the operations of a release send and receive. Validation sees neither a result nor the value of a variable.
//!
//! Types are compared by their structure, because JSON does not have their names.

use crate::plan::document::PreparedDocument;
use apollo_compiler::Schema;
use apollo_compiler::ast::Type;
use apollo_compiler::executable::Selection;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The input types that variables reach, and the enums of variables and results.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Types {
    inputs: BTreeMap<String, BTreeMap<String, InputField>>,
    enums: BTreeMap<String, BTreeSet<String>>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct InputField {
    #[serde(rename = "type")]
    of: String,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_required: bool,
}

/// Compares what the variables of one operation may have held with what a later API accepts.
pub(super) struct VariableWalk<'a> {
    saved: &'a Types,
    schema: &'a Schema,
    /// Pairs of a saved input type and the later type in its place.
    visited: BTreeSet<(&'a str, &'a str)>,
    /// One sentence for each value that is no longer accepted.
    pub(super) changes: Vec<String>,
}

/// How a selected field differs.
pub(super) enum ResultChange {
    /// The app may get a value of another form.
    Incompatible,
    /// Its enum has these additional values.
    NewValues(Vec<String>),
    /// Its enum has lost this value and gained another, as in a rename.
    ReplacedValue(String),
}

impl Types {
    /// Adds those of one operation.
    pub(super) fn add(&mut self, schema: &Schema, prepared: &PreparedDocument) {
        let of_variables = prepared.operation.variables.iter().map(|variable| &*variable.ty);
        let mut ahead = Vec::from_iter(of_variables.chain(results(prepared).into_values()));
        while let Some(of) = ahead.pop() {
            let name = of.inner_named_type().as_str();
            if let Some(enumeration) = schema.get_enum(name) {
                self.enums.insert(name.to_owned(), enumeration.values.keys().map(ToString::to_string).collect());
            }
            let Some(input) = schema.get_input_object(name).filter(|_| !self.inputs.contains_key(name)) else {
                continue;
            };

            let mut fields = BTreeMap::new();
            for (name, field) in &input.fields {
                fields.insert(
                    name.to_string(),
                    InputField { of: field.ty.to_string(), is_required: field.is_required() },
                );
                ahead.push(&*field.ty);
            }
            self.inputs.insert(name.to_owned(), fields);
        }
    }

    /// `None` if code that was written for the type `saved` can read every value of `later`.
    pub(super) fn result_change(&self, saved: &str, later: &Type, schema: &Schema) -> Option<ResultChange> {
        if saved.ends_with('!') && !later.is_non_null() {
            return Some(ResultChange::Incompatible);
        }
        match (item_of(saved), later.is_list()) {
            (Some(item), true) => return self.result_change(item, later.item_type(), schema),
            (None, false) => {}
            _ => return Some(ResultChange::Incompatible),
        }

        let saved = saved.trim_end_matches('!');
        let later = later.inner_named_type().as_str();
        match (self.enums.get(saved), schema.get_enum(later)) {
            (Some(known), Some(enumeration)) => {
                let values = enumeration.values.keys().map(ToString::to_string);
                let added = Vec::from_iter(values.filter(|value| !known.contains(value)));
                let lost = known.iter().find(|value| !enumeration.values.contains_key(value.as_str()));
                (!added.is_empty())
                    .then(|| lost.cloned().map_or(ResultChange::NewValues(added), ResultChange::ReplacedValue))
            }
            // The fields of an object have their own paths.
            (None, None) if saved == later || schema.get_scalar(later).is_none() => None,
            _ => Some(ResultChange::Incompatible),
        }
    }
}

impl<'a> VariableWalk<'a> {
    pub(super) fn of(saved: &'a Types, schema: &'a Schema, prepared: &'a PreparedDocument) -> VariableWalk<'a> {
        let mut walk = VariableWalk { saved, schema, visited: BTreeSet::new(), changes: Vec::new() };
        for variable in &prepared.operation.variables {
            let name = variable.ty.inner_named_type().as_str();
            if !walk.compare_named(name, name) {
                walk.changes.push(format!("{name} is now another kind of type."));
            }
        }
        walk
    }

    /// Each field that a variable may set, after the later name of its input type.
    pub(super) fn fields(&self) -> Vec<(&'a str, &'a str)> {
        let mut fields = Vec::new();
        for (saved, later) in &self.visited {
            fields.extend(self.saved.inputs[*saved].keys().map(|field| (*later, field.as_str())));
        }
        fields
    }

    /// Whether `later` has the form of `saved`. Differences within an input type or an enum become changes.
    fn compare(&mut self, saved: &'a str, later: &'a Type) -> bool {
        if later.is_non_null() && !saved.ends_with('!') {
            return false;
        }
        match item_of(saved) {
            Some(item) => later.is_list() && self.compare(item, later.item_type()),
            // A list accepts a single item.
            None => self.compare_named(saved.trim_end_matches('!'), later.inner_named_type().as_str()),
        }
    }

    fn compare_named(&mut self, saved: &'a str, later: &'a str) -> bool {
        let types = self.saved;
        let schema = self.schema;
        if let Some(values) = types.enums.get(saved) {
            let Some(enumeration) = schema.get_enum(later) else { return false };
            let removed = values.iter().filter(|value| !enumeration.values.contains_key(value.as_str()));
            self.changes.extend(removed.map(|value| format!("{saved} no longer has the value {value}.")));
            return true;
        }
        let Some(fields) = types.inputs.get(saved) else { return saved == later && schema.get_scalar(later).is_some() };
        let Some(input) = schema.get_input_object(later) else { return false };
        if !self.visited.insert((saved, later)) {
            return true;
        }

        for (name, field) in fields {
            match input.fields.get(name.as_str()) {
                None => self.changes.push(format!("{saved} no longer has the field {name}.")),
                Some(now) if !self.compare(&field.of, &now.ty) => {
                    self.changes.push(format!("{saved}.{name} changes from {} to {}.", field.of, now.ty));
                }
                Some(_) => {}
            }
        }
        for (name, now) in &input.fields {
            if now.is_required() && !fields.get(name.as_str()).is_some_and(|field| field.is_required) {
                self.changes.push(format!("{saved} now requires the field {name}."));
            }
        }
        true
    }
}

/// The type of each selected field, by its path in the response. Validation gives all fields of one path the same form.
pub(super) fn results(prepared: &PreparedDocument) -> BTreeMap<String, &Type> {
    let mut results = BTreeMap::new();
    let mut ahead = vec![(String::new(), &prepared.operation.selection_set)];
    while let Some((prefix, selections)) = ahead.pop() {
        for selection in &selections.selections {
            match selection {
                Selection::Field(field) => {
                    let path = format!("{prefix}{}", field.response_name());
                    ahead.extend(field.selection_set.iter().map(|inner| (format!("{path}."), inner)));
                    results.insert(path, field.ty());
                }
                Selection::InlineFragment(fragment) => ahead.push((prefix.clone(), &fragment.selection_set)),
                Selection::FragmentSpread(spread) => {
                    let fragment = spread.fragment_def(&prepared.document);
                    ahead.extend(fragment.map(|fragment| (prefix.clone(), &fragment.selection_set)));
                }
            }
        }
    }
    results
}

/// The type within the brackets of a list.
fn item_of(of: &str) -> Option<&str> {
    of.trim_end_matches('!').strip_prefix('[')?.strip_suffix(']')
}
