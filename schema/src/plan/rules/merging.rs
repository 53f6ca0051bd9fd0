//! Fields with one response key must have the same arguments (5.3.2 of the specification), since they share one result.
//!
//! The library compares lists only up to the shorter one's length. It compares the fields' names and types correctly.

use super::{CHECK_STEPS, ERRORS_MAX, Violation, offset};
use apollo_compiler::executable::{Field, Selection, SelectionSet, Value};
use apollo_compiler::schema::ExtendedType;
use apollo_compiler::{ExecutableDocument, Name, Node, Schema};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::meter;

/// Finds fields that cannot be merged.
pub(super) struct FieldMergeValidator<'d> {
    schema: &'d Schema,
    document: &'d ExecutableDocument,
    /// Selections that were already merged, by address: fragments often repeat them.
    seen: BTreeSet<Vec<usize>>,
    mistakes: Vec<Violation>,
}

/// A field, and its parent type.
pub(super) type Found<'d> = (&'d Name, &'d Node<Field>);

impl<'d> FieldMergeValidator<'d> {
    pub(super) fn check(schema: &'d Schema, document: &'d ExecutableDocument) -> Vec<Violation> {
        let mut merging = FieldMergeValidator { schema, document, seen: BTreeSet::new(), mistakes: Vec::new() };
        for operation in document.operations.iter() {
            merging.merge(vec![&operation.selection_set]);
        }
        merging.mistakes
    }

    /// Checks the selections at one response position, and recursively all below them.
    fn merge(&mut self, sets: Vec<&'d SelectionSet>) {
        let mut places: Vec<usize> = sets.iter().map(|set| std::ptr::from_ref(*set).addr()).collect();
        places.sort_unstable();
        if !self.seen.insert(places) {
            return;
        }
        let mut by_key: BTreeMap<&str, Vec<Found<'d>>> = BTreeMap::new();
        let mut spread = BTreeSet::new();
        for set in sets {
            self.expand(set, &mut spread, &mut by_key);
        }
        for fields in by_key.into_values() {
            for fields in overlapping(self.schema, fields) {
                let (_, first) = fields[0];
                for (_, other) in &fields[1..] {
                    if !same_arguments(first, other) {
                        self.differ(first, other);
                    }
                }
                let below: Vec<_> = fields.iter().filter_map(|(_, field)| field.selection_set.as_ref()).collect();
                if !below.is_empty() {
                    self.merge(below);
                }
            }
        }
    }

    fn expand(
        &self,
        set: &'d SelectionSet,
        spread: &mut BTreeSet<&'d str>,
        by_key: &mut BTreeMap<&'d str, Vec<Found<'d>>>,
    ) {
        meter::charge(set.selections.len() * CHECK_STEPS);
        for selection in &set.selections {
            match selection {
                Selection::Field(field) => {
                    by_key.entry(field.response_name().as_str()).or_default().push((&set.ty, field));
                }
                Selection::InlineFragment(fragment) => self.expand(&fragment.selection_set, spread, by_key),
                Selection::FragmentSpread(found) => {
                    let name = found.fragment_name.as_str();
                    let fragment = self.document.fragments.get(name).filter(|_| spread.insert(name));
                    if let Some(fragment) = fragment {
                        self.expand(&fragment.selection_set, spread, by_key);
                    }
                }
            }
        }
    }

    fn differ(&mut self, first: &Node<Field>, other: &Node<Field>) {
        let offset = offset(first.name.location());
        if self.mistakes.len() == ERRORS_MAX || self.mistakes.iter().any(|known| known.offset == offset) {
            return;
        }
        let key = other.response_name();
        let message = format!("\"{key}\" is selected twice with different arguments: give one of them an alias.");
        self.mistakes.push(Violation { offset, message });
    }
}

/// Groups the fields that may apply to one object: those of each object type, plus all those of interfaces and
/// unions.
pub(super) fn overlapping<'d>(schema: &Schema, fields: Vec<Found<'d>>) -> Vec<Vec<Found<'d>>> {
    let is_object = |ty: &Name| matches!(schema.types.get(ty), Some(ExtendedType::Object(_)));
    let (concrete, general): (Vec<_>, Vec<_>) = fields.into_iter().partition(|(ty, _)| is_object(ty));
    if concrete.is_empty() {
        return vec![general];
    }
    let mut groups: BTreeMap<&str, Vec<Found<'d>>> = BTreeMap::new();
    for (ty, field) in concrete {
        groups.entry(ty.as_str()).or_default().push((ty, field));
    }
    groups.values_mut().for_each(|group| group.extend(&general));
    groups.into_values().collect()
}

pub(super) fn same_arguments(one: &Field, other: &Field) -> bool {
    let same = |argument: &Node<apollo_compiler::ast::Argument>| {
        let found = other.arguments.iter().find(|found| found.name == argument.name);
        found.is_some_and(|found| same(&argument.value, &found.value))
    };
    one.arguments.len() == other.arguments.len() && one.arguments.iter().all(same)
}

/// Whether two values are equal. Object fields are unordered and unique.
fn same(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::List(one), Value::List(other)) => {
            one.len() == other.len() && one.iter().zip(other).all(|(one, other)| same(one, other))
        }
        (Value::Object(one), Value::Object(other)) => {
            let found = |name: &Name| other.iter().find(|(known, _)| known == name).map(|(_, value)| value);
            one.len() == other.len()
                && one.iter().all(|(name, value)| found(name).is_some_and(|other| same(value, other)))
        }
        (one, other) => one == other,
    }
}
