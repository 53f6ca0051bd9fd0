//! What the API does not show: each `@check`, unique key and `@precision`, the fields that an update must not set to null,
//! and the fields whose values a `@rename` replaces.
//!
//! Invariant: a check counts as tighter unless a saved one plainly implies it.

use crate::api::literal;
use crate::catalog::{Check, Field, Index, Precision};
use crate::plan::document::PreparedDocument;
use crate::sdl::waypoint;
use crate::{Catalog, Input};
use apollo_compiler::Schema;
use apollo_compiler::ast::{Type, Value};
use apollo_compiler::executable::Selection;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// By the name of their collection or embedded type.
#[derive(Serialize, Deserialize)]
pub(super) struct Constraints(BTreeMap<String, OfType>);

#[derive(Serialize, Deserialize)]
struct OfType {
    checks: Vec<Input>,
    required: BTreeSet<String>,
    #[serde(default)]
    keys: Vec<BTreeSet<String>>,
    #[serde(default)]
    precisions: BTreeMap<String, Precision>,
    #[serde(default)]
    sources: BTreeMap<String, String>,
}

/// The fields that a mutation may set, each after the name of its input type.
#[derive(Default)]
pub(super) struct Writes<'a> {
    all: BTreeSet<(&'a str, &'a str)>,
    nullable: BTreeSet<(&'a str, &'a str)>,
}

/// A collection or an embedded type.
struct Owner<'a> {
    name: &'a str,
    fields: &'a [Field],
    checks: &'a [Check],
    /// The input types that set its fields.
    inputs: Vec<String>,
    /// The elements of each unique key.
    keys: Vec<BTreeSet<String>>,
    /// For each field with a `@rename`, the field that it takes its values from.
    sources: BTreeMap<String, String>,
}

impl Constraints {
    pub(super) fn of(whole: &Catalog) -> Constraints {
        let mut types = BTreeMap::new();
        for owner in owners(whole) {
            let checks = owner.checks.iter().map(|check| check.predicate.clone()).collect();
            let required = owner.fields.iter().filter(|field| field.required).map(|field| field.name.clone()).collect();
            let precisions = owner.fields.iter().filter_map(|it| Some((it.name.clone(), it.precision?))).collect();
            let Owner { name, keys, sources, .. } = owner;
            types.insert(name.to_owned(), OfType { checks, required, keys, precisions, sources });
        }
        Constraints(types)
    }

    /// One sentence for each written field that `later` constrains more tightly.
    pub(super) fn tightened(&self, later: &Catalog, writes: &Writes<'_>) -> Vec<String> {
        let mut changes = Vec::new();
        for owner in owners(later) {
            let saved = self.0.get(owner.name);
            let is_known =
                |check: &&Check| saved.iter().flat_map(|it| &it.checks).any(|old| implies(old, &check.predicate));
            let tighter = Vec::from_iter(owner.checks.iter().filter(|check| !is_known(check)));

            for written @ Field { name, required, .. } in owner.fields {
                let is_among = |fields: &BTreeSet<(&str, &str)>| {
                    fields.iter().any(|(input, field)| field == name && owner.inputs.iter().any(|own| own == input))
                };
                for check in tighter.iter().filter(|check| is_among(&writes.all) && owner.constrains(check, written)) {
                    changes.push(format!(
                        "It writes {}.{name}, which must now match {}.",
                        owner.name,
                        literal(&check.predicate)
                    ));
                }
                if *required && saved.is_some_and(|it| !it.required.contains(name)) && is_among(&writes.nullable) {
                    changes.push(format!("It can set {}.{name} to null, which is now required.", owner.name));
                }
                if let Some(saved) = saved.filter(|_| is_among(&writes.all)) {
                    let limits = owner.new_limits(saved, written).into_iter();
                    changes.extend(limits.map(|limit| format!("It writes {}.{name}, which {limit}.", owner.name)));
                }
            }
        }
        changes
    }

    /// One finding for each of the [`named_fields`] that has the values of another field in `later`, perhaps in another unit.
    pub(super) fn replaced(&self, later: &Catalog, schema: &Schema, named: &BTreeSet<(&str, &str)>) -> Vec<String> {
        let owners = owners(later);
        // The name of a generated type, such as a filter or a sum, begins with that of its owner.
        let owner_of = |of: &str| {
            owners.iter().filter(|it| of.starts_with(it.name)).map(|it| it.name).max_by_key(|name| name.len())
        };

        let mut changes = Vec::new();
        for owner in &owners {
            let Some(saved) = self.0.get(owner.name) else { continue };
            let is_own = |of: &str| owner_of(of) == Some(owner.name) || schema.is_subtype(of, owner.name);
            for (name, source) in &owner.sources {
                let is_named = named.iter().any(|&(of, field)| field == name.as_str() && is_own(of));
                if is_named && saved.sources.get(name) != Some(source) {
                    changes.push(format!(
                        "It uses {}.{name}, whose values are replaced by those of {source}. If their unit or meaning \
                         differs, keep the name {source}.",
                        owner.name
                    ));
                }
            }
        }
        changes
    }
}

impl Owner<'_> {
    /// Whether a check tests a field, or one that is computed from it.
    fn constrains(&self, check: &Check, written: &Field) -> bool {
        self.fields.iter().any(|field| mentions(&check.predicate, &field.name) && comes_from(field, written))
    }

    /// The precisions and unique keys that can newly reject a value of a field. Each continues "which".
    fn new_limits(&self, saved: &OfType, written: &Field) -> Vec<String> {
        let mut limits = Vec::new();
        for field in self.fields.iter().filter(|field| comes_from(field, written)) {
            if let Some(Precision { digits, scale }) = field.precision {
                let had_more = |old: &Precision| old.scale > scale || old.digits + scale > digits + old.scale;
                if saved.precisions.get(&field.name).is_none_or(had_more) {
                    limits.push(format!("must now fit @precision(digits: {digits}, scale: {scale})"));
                }
            }

            for key in &self.keys {
                let has_field = key.iter().any(|element| element.split('.').next() == Some(field.name.as_str()));
                let has = |old: &String| key.iter().any(|new| new == old || self.sources.get(new) == Some(old));
                if has_field && !saved.keys.iter().any(|old| old.iter().all(has)) {
                    let elements = Vec::from_iter(key.iter().map(String::as_str)).join(", ");
                    limits.push(format!("is in the new unique key ({elements})"));
                }
            }
        }
        limits
    }
}

/// Whether a field is the written one, or is computed from it.
fn comes_from(field: &Field, written: &Field) -> bool {
    let mut sources = vec![field.id];
    if let Some(computed) = &field.computed {
        computed.expression.fields(&mut sources);
    }
    sources.contains(&written.id)
}

impl<'a> Writes<'a> {
    /// `of_variables` are the fields within its variables.
    pub(super) fn of(
        schema: &'a Schema,
        prepared: &'a PreparedDocument,
        of_variables: &[(&'a str, &'a str)],
    ) -> Writes<'a> {
        let mut writes = Writes::default();
        writes.all.extend(of_variables);
        writes.nullable.extend(of_variables);
        for root in prepared.operation.root_fields(&prepared.document) {
            for argument in &root.arguments {
                if let Some(definition) = root.definition.argument_by_name(&argument.name) {
                    writes.add_literal(schema, prepared, &definition.ty, &argument.value);
                }
            }
        }
        writes
    }

    fn add_literal(&mut self, schema: &'a Schema, prepared: &PreparedDocument, of: &'a Type, value: &'a Value) {
        for item in value.as_list().unwrap_or_default() {
            self.add_literal(schema, prepared, of, item);
        }

        let Some(input) = schema.get_input_object(of.inner_named_type()) else { return };
        for (name, member) in value.as_object().unwrap_or_default() {
            let field = (input.name.as_str(), name.as_str());
            let variable = prepared.operation.variables.iter().find(|each| member.as_variable() == Some(&each.name));
            self.all.insert(field);
            if member.is_null() || variable.is_some_and(|variable| !variable.ty.is_non_null()) {
                self.nullable.insert(field);
            }
            if let Some(definition) = input.fields.get(name) {
                self.add_literal(schema, prepared, &definition.ty, member);
            }
        }
    }
}

/// The fields that an operation selects, or has in its arguments or variables, each after the name of its type.
pub(super) fn named_fields<'a>(
    schema: &'a Schema,
    prepared: &'a PreparedDocument,
    of_variables: &[(&'a str, &'a str)],
) -> BTreeSet<(&'a str, &'a str)> {
    let mut named = Writes::default();
    named.all.extend(of_variables);
    let mut ahead = vec![&prepared.operation.selection_set];
    ahead.extend(prepared.document.fragments.values().map(|fragment| &fragment.selection_set));
    while let Some(selections) = ahead.pop() {
        for selection in &selections.selections {
            match selection {
                Selection::Field(field) => {
                    named.all.insert((selections.ty.as_str(), field.name.as_str()));
                    for argument in &field.arguments {
                        if let Some(definition) = field.definition.argument_by_name(&argument.name) {
                            named.add_literal(schema, prepared, &definition.ty, &argument.value);
                        }
                    }
                    ahead.extend(field.selection_set.as_ref());
                }
                Selection::InlineFragment(fragment) => ahead.push(&fragment.selection_set),
                Selection::FragmentSpread(_) => {}
            }
        }
    }
    named.all
}

fn owners(whole: &Catalog) -> Vec<Owner<'_>> {
    // The text is parsed for each operation, and most have no such directive.
    let declared = if whole.sdl.contains("@rename") { waypoint::declarations(&whole.sdl) } else { BTreeMap::new() };
    let sources_of = |owner: &str, fields: &[Field]| {
        BTreeMap::from_iter(fields.iter().filter_map(|field| {
            let source = declared.get(&format!("{owner}.{}", field.name))?.source.as_deref()?;
            Some((field.name.clone(), source.split_once('.')?.1.to_owned()))
        }))
    };

    let mut owners = Vec::new();
    for each in &whole.collections {
        let mut inputs = vec![
            each.create_type(),
            each.update_type(),
            each.increment_type(),
            each.list_change_type(),
            each.merge_type(),
        ];
        inputs.extend(each.fields.iter().map(|field| each.create_without_type(field)));
        let key = |index: &Index| BTreeSet::from_iter(index.elements.iter().map(|it| each.element_name(whole, it)));
        let keys = each.indexes.iter().filter(|index| index.unique).map(key).collect();
        let sources = sources_of(&each.name, &each.fields);
        owners.push(Owner { name: &each.name, fields: &each.fields, checks: &each.checks, inputs, keys, sources });
    }
    for each in &whole.embedded {
        let inputs = vec![each.input_type(), each.patch_type()];
        let keys = Vec::new();
        let sources = sources_of(&each.name, &each.fields);
        owners.push(Owner { name: &each.name, fields: &each.fields, checks: &each.checks, inputs, keys, sources });
    }
    owners
}

/// Whether every value that matches `old` matches `new`. It sees only conditions that were dropped, and bounds and lists
/// that were widened.
pub(crate) fn implies(old: &Input, new: &Input) -> bool {
    let (Input::Object(old), Input::Object(new)) = (old, new) else { return false };
    // It is no condition, but changes the meaning of those beside it.
    if old.iter().chain(new).any(|(name, _)| name == "ignoreCase") {
        return old == new;
    }

    new.iter().all(|(name, new)| {
        let Some((_, old)) = old.iter().find(|(known, _)| known == name) else { return false };
        let is_subset = |few: &Input, many: &Input| {
            matches!((few, many), (Input::List(few), Input::List(many)) if few.iter().all(|item| many.contains(item)))
        };
        let is_below = |low: &Input, high: &Input| number(low).zip(number(high)).is_some_and(|(low, high)| low < high);
        old == new
            || match name.as_str() {
                "lt" | "lte" => is_below(old, new),
                "gt" | "gte" => is_below(new, old),
                "in" => is_subset(old, new),
                "notIn" => is_subset(new, old),
                // These negate their operand, or compare it as a whole.
                "not" | "none" | "eq" | "ne" | "contains" | "containedIn" | "within" | "near" => false,
                _ => implies(old, new),
            }
    })
}

fn number(input: &Input) -> Option<f64> {
    match input {
        Input::Int(number) => Some(*number as f64),
        Input::Number(digits) => digits.parse().ok(),
        _ => None,
    }
}

/// Whether a predicate has a condition on the field.
pub(crate) fn mentions(predicate: &Input, field: &str) -> bool {
    match predicate {
        Input::Object(members) => members.iter().any(|(name, inner)| {
            name == field || (matches!(name.as_str(), "and" | "or" | "not") && mentions(inner, field))
        }),
        Input::List(items) => items.iter().any(|item| mentions(item, field)),
        _ => false,
    }
}
