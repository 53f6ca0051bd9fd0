//! Finds the ways in which data that comes back could be read by callers that could not read it then.
//!
//! Conditions are compared as text, so a rule that is only written differently is reported too.

use super::{Object, Selection};
use crate::Input;
use crate::access::{Grant, PUBLIC};
use crate::catalog::{AccessOperation, Catalog, Field, FieldKind, Owner, Rule};
use std::collections::BTreeSet;
use vivarium_storage::CollectionId;

/// One sentence for each way. `later` has all declarations of the selection.
pub fn exposures(selection: &Selection, then: &Catalog, later: &Catalog) -> Vec<String> {
    let mut found = Vec::new();
    for old in &then.collections {
        let owner = Owner::Collection(old.id);
        let (Some(new), Some(before), Some(after)) =
            (later.collection(old.id), Object::of(then, owner), Object::of(later, owner))
        else {
            continue;
        };
        let (is_whole, paths) = (selection.collections.contains(&old.id), selection.paths(old.id, then, later));
        let mut fields =
            Vec::from_iter(old.fields.iter().filter_map(|old| Some((old, before.counterpart(old, after)?))));
        fields.retain(|(old, new)| {
            is_whole || selection.fields.contains(&(owner, old.id)) || paths.iter().any(|path| path[0] == new.id)
        });
        if !is_whole && fields.is_empty() {
            continue;
        }
        found
            .extend(new_readers(&old.rules, &new.rules).map(|reader| format!("{} is readable by {reader}.", new.name)));
        for (old, new) in &fields {
            let coordinate = after.coordinate(new);
            if !old.rules.is_empty() && (new.rules.is_empty() || new_readers(&old.rules, &new.rules).next().is_some()) {
                found.push(format!("{coordinate} has wider rules."));
            }
            if is_revealed((then, old), (later, new)) {
                found.push(format!("{coordinate} shows what was @hidden."));
            }
        }
        let rules = new.rules.iter().chain(fields.iter().flat_map(|(_, new)| &new.rules));
        let filters = Vec::from_iter(rules.filter(|rule| is_for_reads(rule)).filter_map(|rule| rule.filter.as_ref()));
        for name in replaced_fields(selection, &filters, then, later) {
            found.push(format!("A rule of {} may read {name}, which is another field or has other values.", new.name));
        }
        // A collection that is declared again stays closed until all is back.
        let is_open = is_whole && !selection.dropped_collections.contains(&old.id);
        let absence = Absence { catalog: later, late: &selection.collections };
        if is_open && filters.iter().any(|filter| absence.is_tested(&new.fields, filter, Sense::Positive)) {
            found.push(format!(
                "A rule of {} tests that related records are absent, and those come back later.",
                new.name
            ));
        }
    }
    let role = |catalog: &Catalog| catalog.account.map(|account| (account.collection, account.role));
    if role(then).zip(role(later)).is_some_and(|(then, later)| then != later) {
        found.push("The roles of users come from another field.".to_owned());
    }
    found
}

/// Whether a rule that is declared again would admit more callers if some related records were missing.
pub fn tests_absence(selection: &Selection, then: &Catalog) -> bool {
    let all = Vec::from_iter(then.collections.iter().map(|each| each.id));
    let absence = Absence { catalog: then, late: &all };
    then.collections.iter().any(|collection| {
        let own = collection.rules.iter().filter(|_| selection.dropped_collections.contains(&collection.id));
        let owner = Owner::Collection(collection.id);
        let fields = collection.fields.iter().filter(|field| selection.declares((owner, field.id)));
        let mut filters = own.chain(fields.flat_map(|field| &field.rules)).filter_map(|rule| rule.filter.as_ref());
        filters.any(|filter| absence.is_tested(&collection.fields, filter, Sense::Positive))
    })
}

fn is_for_reads(rule: &Rule) -> bool {
    rule.operations.contains(&AccessOperation::Read)
}

/// The roles, with their conditions, that the new rules let read and the old ones did not.
fn new_readers(old: &[Rule], new: &[Rule]) -> impl Iterator<Item = String> + use<> {
    let reads = |rules: &[Rule]| {
        Vec::from_iter(Grant::of("", None, rules).into_iter().filter(|each| each.operation == AccessOperation::Read))
    };
    let (old, mut new) = (reads(old), reads(new));
    new.retain(|new| {
        !old.iter().any(|old| {
            (old.role == new.role || old.role == PUBLIC) && (old.filter.is_none() || old.filter == new.filter)
        })
    });
    new.into_iter().map(|Grant { role, filter, .. }| match filter {
        Some(filter) => format!("{role} where {filter}"),
        None => role,
    })
}

/// Whether a field shows a value, or a member of it, that was `@hidden`.
fn is_revealed((then, old): (&Catalog, &Field), (later, new): (&Catalog, &Field)) -> bool {
    if new.hidden || old.hidden {
        return !new.hidden;
    }
    let Some(before) = embedded(then, old) else { return false };
    before.fields.iter().any(|member| match embedded(later, new) {
        Some(after) => before.counterpart(member, after).is_some_and(|new| is_revealed((then, member), (later, new))),
        // JSON takes all members.
        None => is_revealed((then, member), (later, new)),
    })
}

fn embedded<'c>(catalog: &'c Catalog, field: &Field) -> Option<Object<'c>> {
    let FieldKind::Embedded(id) = field.kind else { return None };
    Object::of(catalog, Owner::Embedded(id))
}

/// The fields whose names the filters use, and that were other fields in the earlier catalog.
fn replaced_fields(selection: &Selection, filters: &[&Input], then: &Catalog, later: &Catalog) -> Vec<String> {
    let (mut names, mut ahead) = (BTreeSet::new(), filters.to_vec());
    while let Some(input) = ahead.pop() {
        match input {
            Input::String(text) => names.extend(text.strip_prefix("$user.")),
            Input::List(parts) => ahead.extend(parts),
            Input::Object(members) => {
                names.extend(members.iter().map(|(name, _)| name.as_str()));
                ahead.extend(members.iter().map(|(_, value)| value));
            }
            _ => {}
        }
    }
    let mut replaced = Vec::new();
    for before in Object::all(then) {
        let Some(after) = Object::of(later, before.owner) else { continue };
        for old in before.fields.iter().filter(|old| names.contains(old.name.as_str())) {
            let key = (before.owner, old.id);
            let is_other = after.fields.iter().any(|new| new.name == old.name && new.id != old.id);
            if is_other && !selection.declares(key) {
                replaced.push(after.coordinate(old));
            }
        }
    }
    replaced
}

/// Whether a filter stands under a negation.
#[derive(Clone, Copy, PartialEq)]
enum Sense {
    Positive,
    Negative,
}

/// Finds the conditions that hold while related records are still missing.
struct Absence<'c> {
    catalog: &'c Catalog,
    /// The collections to which references may be missing. Links always may.
    late: &'c [CollectionId],
}

impl Absence<'_> {
    fn is_tested(&self, fields: &[Field], filter: &Input, sense: Sense) -> bool {
        let members = match filter {
            Input::List(parts) => return parts.iter().any(|part| self.is_tested(fields, part, sense)),
            Input::Object(members) => members,
            _ => return false,
        };
        members.iter().any(|(name, part)| {
            let Some(field) = fields.iter().find(|field| field.name == *name) else {
                return self.is_tested(fields, part, if name == "not" { Sense::Negative } else { sense });
            };
            let sense = if is_negation(part) { Sense::Negative } else { sense };
            match field.relation().and_then(|(target, _)| self.catalog.collection(target)) {
                Some(target) => {
                    let is_late = matches!(field.kind, FieldKind::ManyToMany { .. }) || self.late.contains(&target.id);
                    is_late && sense == Sense::Negative || self.is_tested(&target.fields, part, sense)
                }
                None => embedded(self.catalog, field).is_some_and(|inner| self.is_tested(inner.fields, part, sense)),
            }
        })
    }
}

/// Whether the filter of a relation may hold for fewer related records.
fn is_negation(filter: &Input) -> bool {
    match filter {
        Input::List(parts) => parts.iter().any(is_negation),
        Input::Object(members) => members.iter().any(|(name, part)| match name.as_str() {
            "none" | "every" | "count" | "isNull" | "not" => true,
            "and" | "or" => is_negation(part),
            _ => false,
        }),
        _ => false,
    }
}
