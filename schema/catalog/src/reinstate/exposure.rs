//! Finds the ways in which data that comes back could be read by callers that could not read it then.
//!
//! Conditions are compared as text, so a rule that is only written differently is reported too.

use super::{AbsenceTest, Object, Reach, Selection, absence_tests};
use crate::Input;
use crate::access::{Grant, PUBLIC};
use crate::catalog::{AccessOperation, Catalog, Field, FieldKind, Owner, Rule, foreign_keys};
use std::collections::BTreeSet;
use vivarium_storage::CollectionId;
use vivarium_storage::runtime::mutant;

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
            if loses_mark(|field| field.hidden, (then, old), (later, new)) {
                found.push(format!("{coordinate} shows what was @hidden."));
            }
            if loses_mark(|field| field.encrypted, (then, old), (later, new)) {
                found.push(format!("{coordinate} stores data in plaintext that was @encrypted."));
            }
        }
        let rules = new.rules.iter().chain(fields.iter().flat_map(|(_, new)| &new.rules));
        let filters = Vec::from_iter(rules.filter(|rule| is_for_reads(rule)).filter_map(|rule| rule.filter.as_ref()));
        for name in replaced_fields(selection, &filters, then, later) {
            found.push(format!("A rule of {} may read {name}, which is another field or has other values.", new.name));
        }
    }
    let absences = absence_tests(later);
    found.extend(BTreeSet::from_iter(absences.iter().filter_map(|test| absence(selection, test, later))));
    let role = |catalog: &Catalog| catalog.account.map(|account| (account.collection, account.role));
    if role(then).zip(role(later)).is_some_and(|(then, later)| then != later) {
        found.push("The roles of users come from another field.".to_owned());
    }
    found
}

/// Why related records would be missing where a rule tests that, for good or for a moment.
fn absence(selection: &Selection, test: &AbsenceTest<'_>, later: &Catalog) -> Option<String> {
    let (ruled, holder, target) = (test.ruled, test.place.holder, test.target);
    let is_chosen = |id: CollectionId| selection.collections.contains(&id);
    // A collection that is declared again stays closed until all is back, and also afterwards if something is lost.
    let is_closed = |id: CollectionId| selection.dropped_collections.contains(&id);
    let gains_records = is_chosen(holder.id) && !is_closed(holder.id);
    if !(is_chosen(ruled.id) || gains_records && test.place.reach == Reach::Granting) {
        return None;
    }
    let is_late = test.is_for_reads && !is_closed(ruled.id);
    let (rule_of, name) = (&ruled.name, &target.name);
    let problem = match test.field.kind {
        FieldKind::OneToOne { .. } | FieldKind::OneToMany { .. }
            if gains_records && !is_chosen(target.id) && !mutant("restore-forgets-what-a-rule-needs") =>
        {
            format!("those would not come back: add --collection {name}")
        }
        FieldKind::ManyToMany { .. } if is_late => format!("those come back later, and not if the {name} is gone"),
        // Such a record comes back after its target, and only with it.
        FieldKind::ToOne { .. }
            if test.place.reach == Reach::Own && !leads_to(selection, later, target.id, holder.id) =>
        {
            return None;
        }
        _ if is_late && is_chosen(target.id) => "those come back later".to_owned(),
        _ => return None,
    };
    Some(format!(
        "A rule of {rule_of} tests that related records are absent ({}), and {problem}.",
        test.coordinate(later)
    ))
}

/// Whether references lead from one collection to another, through chosen ones.
fn leads_to(selection: &Selection, catalog: &Catalog, start: CollectionId, end: CollectionId) -> bool {
    let (keys, mut reached, mut ahead) = (foreign_keys(catalog), BTreeSet::from([start]), vec![start]);
    while let Some(id) = ahead.pop() {
        let targets = keys.iter().filter(|key| key.collection.id == id).map(|key| key.target);
        ahead.extend(targets.filter(|target| selection.collections.contains(target) && reached.insert(*target)));
    }
    reached.contains(&end)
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

/// Whether a value, or a member of it, had a mark that its new field does not give it.
fn loses_mark(
    is_marked: fn(&Field) -> bool,
    (then, old): (&Catalog, &Field),
    (later, new): (&Catalog, &Field),
) -> bool {
    if is_marked(new) || is_marked(old) {
        return !is_marked(new);
    }
    let Some(before) = embedded(then, old) else { return false };
    before.fields.iter().any(|member| match embedded(later, new) {
        Some(after) => {
            before.counterpart(member, after).is_some_and(|new| loses_mark(is_marked, (then, member), (later, new)))
        }
        // JSON takes all members.
        None => loses_mark(is_marked, (then, member), (later, new)),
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
