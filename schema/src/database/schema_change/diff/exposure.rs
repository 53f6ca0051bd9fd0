//! The access that changes although no rule does: through the values that rules read, and through conversions.

use super::effect::Effect;
use super::{Differ, Owner, Safety};
use crate::Input;
use crate::access::PUBLIC;
use crate::catalog::{AccessOperation, Catalog, Field, FieldKind, Rule, Scalar};
use std::collections::BTreeSet;

/// Fields, by the name of their type and their own.
type FieldNames<'c> = BTreeSet<(&'c str, &'c str)>;

impl Differ<'_> {
    /// Other values in a field that a rule reads can change which records the rule admits.
    pub(super) fn rule_fields(&mut self, before: Owner<'_>, after: Owner<'_>) {
        const VALUES: &str = "its new values can change who has access to a record";
        let next = self.next;
        let mut read = read_by_rules(next);
        if let Some(collection) = after.records.and_then(|id| next.collection(id)) {
            for field in &collection.fields {
                if read.contains(&(after.name, field.name.as_str())) {
                    read.extend(collection.sources(field).into_iter().map(|source| (after.name, source.name.as_str())));
                }
            }
        }
        for field in after.fields.iter().filter(|field| read.contains(&(after.name, field.name.as_str()))) {
            let is_replaced =
                self.converted(before, field).is_some() || before.fields.iter().any(|old| old.name == field.name);
            let (what, effect) = match self.predecessor(before, field) {
                Some(old) if field.fills_nulls_of(old) => (
                    "the default can change who has access to a record",
                    before.records.map_or(Effect::None, |id| Effect::ConcernsNulls(id, old.id)),
                ),
                Some(old) if old.computed != field.computed => (VALUES, Effect::None),
                Some(old) if old.name != field.name && before.fields.iter().any(|each| each.name == field.name) => {
                    (VALUES, Effect::None)
                }
                Some(old) if old.default != field.default => {
                    ("the default can change who has access to a new record", Effect::None)
                }
                None if is_replaced => (VALUES, Effect::None),
                _ => continue,
            };
            let sentence = format!("A rule reads the field, so {what}.");
            self.add_with(format!("{}.{}", after.name, field.name), Safety::Access, sentence, effect);
        }
    }

    /// The members of an embedded value that its conversion makes readable.
    pub(super) fn revealed_members(&mut self, coordinate: &str, old: &Field, field: &Field) {
        let members = self.revealed(old, field);
        if !members.is_empty() {
            let sentence = format!("Whoever reads the field can read what was hidden in it: {}.", members.join(", "));
            self.add(coordinate, Safety::Access, sentence);
        }
    }

    /// The paths below `old` that some callers cannot read, and that `field` shows.
    fn revealed(&self, old: &Field, field: &Field) -> Vec<String> {
        let mut paths = Vec::new();
        for member in members(self.previous, old).iter().filter(|_| !field.hidden) {
            let Some(successor) = self.successor_of(member, field).filter(|successor| !successor.hidden) else {
                continue;
            };
            if member.hidden || (successor.relation().is_none() && rules_hide_target(self.previous, member)) {
                paths.push(member.name.clone());
            } else {
                paths.extend(self.revealed(member, successor).iter().map(|path| format!("{}.{path}", member.name)));
            }
        }
        paths
    }

    /// What takes a member when its value is converted to `field`: its namesake, or JSON, which takes all.
    pub(super) fn successor_of<'f>(&'f self, member: &Field, field: &'f Field) -> Option<&'f Field> {
        match field.kind {
            FieldKind::Scalar(Scalar::Json) => Some(field),
            _ => members(self.next, field).iter().find(|each| each.name == member.name),
        }
    }
}

/// The fields of an embedded value; none for any other field.
pub(super) fn members<'c>(catalog: &'c Catalog, field: &Field) -> &'c [Field] {
    let FieldKind::Embedded(id) = field.kind else { return &[] };
    catalog.embedded(id).map_or(&[][..], |embedded| &embedded.fields)
}

/// Whether the field refers to records that not every caller may read.
fn rules_hide_target(catalog: &Catalog, field: &Field) -> bool {
    let shows_all = |rule: &Rule| {
        rule.operations.contains(&AccessOperation::Read)
            && rule.filter.is_none()
            && (rule.roles.is_empty() || rule.roles.iter().any(|role| role == PUBLIC))
    };
    let target = field.relation().and_then(|(target, _)| catalog.collection(target));
    catalog.has_rules() && target.is_some_and(|target| !target.rules.iter().any(shows_all))
}

/// The fields that the `where` of any rule reads, also through relations and as `$user` values.
fn read_by_rules(catalog: &Catalog) -> FieldNames<'_> {
    let mut read = FieldNames::new();
    for collection in &catalog.collections {
        let rules = collection.rules.iter().chain(collection.fields.iter().flat_map(|field| &field.rules));
        for filter in rules.filter_map(|rule| rule.filter.as_ref()) {
            add_read(catalog, &collection.name, &collection.fields, filter, &mut read);
        }
    }
    read
}

fn add_read<'c>(
    catalog: &'c Catalog,
    owner: &'c str,
    fields: &'c [Field],
    filter: &'c Input,
    read: &mut FieldNames<'c>,
) {
    match filter {
        Input::String(text) => {
            read.extend(catalog.users().map(|users| users.name.as_str()).zip(text.strip_prefix("$user.")));
        }
        Input::List(parts) => parts.iter().for_each(|part| add_read(catalog, owner, fields, part, read)),
        Input::Object(parts) => {
            for (name, part) in parts {
                // Any other name is an operator.
                let Some(field) = fields.iter().find(|field| field.name == *name) else {
                    add_read(catalog, owner, fields, part, read);
                    continue;
                };
                read.insert((owner, field.name.as_str()));
                let inner = match (field.kind, field.relation()) {
                    (FieldKind::Embedded(id), _) => {
                        catalog.embedded(id).map(|each| (each.name.as_str(), each.fields.as_slice()))
                    }
                    (_, Some((target, _))) => {
                        catalog.collection(target).map(|each| (each.name.as_str(), each.fields.as_slice()))
                    }
                    _ => None,
                };
                let (inner_name, inner_fields) = inner.unwrap_or_default();
                add_read(catalog, inner_name, inner_fields, part, read);
            }
        }
        _ => {}
    }
}
