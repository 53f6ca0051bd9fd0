//! What a change stream reads under one catalog: the fields that it names, and the rules that guard them.
//!
//! Fields are found by the words of the operation, from the stream's collection on. That may find too many, but
//! never too few.

use crate::access::{Arguments, PUBLIC, Parameter, Principal, USER, all_roles, parameters, substitute};
use crate::catalog::{AccessOperation, Catalog, Field, FieldKind, Owner, Rule, owner_below};
use crate::{Request, api};
use std::collections::BTreeSet;
use vivarium_storage::{CollectionId, Document};

/// A caller with one state of its user record.
#[derive(Clone, Copy)]
pub(super) struct Viewer<'a> {
    pub(super) principal: &'a Principal,
    pub(super) user: Option<Document<'a>>,
}

pub(super) struct Footprint<'c> {
    catalog: &'c Catalog,
    /// Those that the operation names, then those that its caller's rules name.
    fields: Vec<(Owner, &'c Field)>,
    /// Empty for an admin.
    guards: Vec<Guard<'c>>,
}

/// An operation on a collection or on one of its fields.
#[derive(Clone, Copy)]
struct Guard<'c> {
    collection: CollectionId,
    field: Option<&'c str>,
    operation: AccessOperation,
}

impl<'c> Footprint<'c> {
    /// Empty if the catalog lacks the collection.
    pub(super) fn new(
        catalog: &'c Catalog,
        root: CollectionId,
        request: &Request,
        viewer: Viewer<'_>,
    ) -> Footprint<'c> {
        let texts = [request.query.as_str(), request.variables.as_deref().unwrap_or_default()];
        let words: BTreeSet<&str> = texts.into_iter().flat_map(crate::database::words::words).collect();
        let mut footprint =
            Footprint { catalog, fields: named_fields(catalog, root, |name| words.contains(name)), guards: Vec::new() };
        if viewer.principal.is_admin() || catalog.collection(root).is_none() {
            return footprint;
        }
        footprint.guards = guards(root, &footprint.fields);
        let roles = all_roles(catalog, viewer.principal, viewer.user);
        for guard in &footprint.guards {
            let rules = guard.rules(catalog).filter(|rule| applies(rule, &roles));
            for filter in rules.filter_map(|rule| rule.filter.as_ref()) {
                footprint.fields.extend(named_fields(catalog, guard.collection, |name| filter.names(name)));
            }
        }
        footprint
    }

    /// A field whose name gives other values under `next`, as a schema coordinate.
    pub(super) fn altered_field(&self, next: &Catalog) -> Option<String> {
        let is_altered = |(owner, old): &&(Owner, &Field)| {
            let field = fields_of(next, *owner).1.into_iter().find(|field| field.name == old.name);
            field.is_none_or(|field| !has_same_values((self.catalog, old), (next, field)))
        };
        let (owner, field) = self.fields.iter().find(is_altered)?;
        Some(format!("{}.{}", fields_of(self.catalog, *owner).0, field.name))
    }

    /// Whether `other` may see other records or fields under `next` than `viewer` does under this catalog.
    pub(super) fn has_other_rights(&self, viewer: Viewer<'_>, (next, other): (&Catalog, Viewer<'_>)) -> bool {
        self.guards.iter().any(|guard| guard.conditions(self.catalog, viewer) != guard.conditions(next, other))
    }

    /// The conditions that limit what the viewer sees, as text. Viewers with equal ones see the same.
    pub(super) fn restrictions(&self, viewer: Viewer<'_>) -> BTreeSet<String> {
        let restriction = |guard: &Guard<'_>| {
            let conditions = guard.conditions(self.catalog, viewer)?;
            Some(serde_json::json!([guard.collection.0, guard.field, guard.operation, conditions]).to_string())
        };
        self.guards.iter().filter_map(restriction).collect()
    }

    /// Whether a write to a user's record can change what it sees.
    pub(super) fn depends_on_user_record(&self) -> bool {
        let has_stored_roles = self.catalog.account.is_some_and(|account| account.role.is_some());
        let is_user_field = |text: String| matches!(Parameter::parse(&text), Some(Parameter::UserField(_)));
        self.guards.iter().flat_map(|guard| guard.rules(self.catalog)).any(|rule| {
            has_stored_roles && rule.roles.iter().any(|role| role != USER && role != PUBLIC)
                || rule.filter.iter().flat_map(parameters).any(is_user_field)
        })
    }
}

impl Guard<'_> {
    /// All rules of its collection or field.
    fn declared(self, catalog: &Catalog) -> &[Rule] {
        let collection = catalog.collection(self.collection);
        let rules = match self.field {
            Some(name) => collection.and_then(|each| each.any_field_named(name)).map(|field| &field.rules),
            None => collection.map(|each| &each.rules),
        };
        rules.map_or(&[], Vec::as_slice)
    }

    fn rules(self, catalog: &Catalog) -> impl Iterator<Item = &Rule> {
        let operation = self.operation;
        self.declared(catalog).iter().filter(move |rule| rule.operations.contains(&operation))
    }

    /// The alternative conditions under which a viewer passes, with its values filled in; `None` if it always does.
    fn conditions(self, catalog: &Catalog, Viewer { principal, user }: Viewer<'_>) -> Option<BTreeSet<String>> {
        if self.field.is_some() && self.declared(catalog).is_empty() {
            return None;
        }
        let (roles, mut conditions) = (all_roles(catalog, principal, user), BTreeSet::new());
        for rule in self.rules(catalog).filter(|rule| applies(rule, &roles)) {
            let filter = rule.filter.as_ref()?;
            let arguments = Arguments::of(catalog, &parameters(filter).into_iter().collect(), principal, user);
            // A rule whose value the caller lacks allows nothing.
            let bound = substitute(filter, &mut |parameter| arguments.get(parameter).cloned().ok_or(()));
            conditions.extend(bound.ok().as_ref().map(api::literal_for_tokens));
        }
        Some(conditions)
    }
}

fn applies(rule: &Rule, roles: &BTreeSet<String>) -> bool {
    rule.roles.is_empty() || rule.roles.iter().any(|role| roles.contains(role))
}

/// The named fields of a collection and of the types that those lead to, with all that the derived ones read.
fn named_fields(catalog: &Catalog, root: CollectionId, is_named: impl Fn(&str) -> bool) -> Vec<(Owner, &Field)> {
    let (mut found, mut ahead, mut visited) = (Vec::new(), vec![Owner::Collection(root)], BTreeSet::new());
    while let Some(owner) = ahead.pop() {
        if !visited.insert(owner) {
            continue;
        }
        let first = found.len();
        for field in fields_of(catalog, owner).1.into_iter().filter(|field| is_named(&field.name)) {
            found.push((owner, field));
            if let Owner::Collection(collection) = owner {
                found.extend(catalog.fields_read_by(collection, field));
            }
        }
        ahead.extend(found[first..].iter().filter_map(|(_, field): &(Owner, &Field)| owner_below(field)));
    }
    found
}

fn guards<'c>(root: CollectionId, fields: &[(Owner, &'c Field)]) -> Vec<Guard<'c>> {
    let read = |collection, field| Guard { collection, field, operation: AccessOperation::Read };
    let mut guards = vec![read(root, None), Guard { operation: AccessOperation::Subscribe, ..read(root, None) }];
    for &(owner, field) in fields {
        if let Owner::Collection(id) = owner {
            guards.push(read(id, Some(field.name.as_str())));
        }
        guards.extend(field.relation().map(|(target, _)| read(target, None)));
    }
    guards
}

/// The name and the fields of a type; none if the catalog lacks it.
fn fields_of(catalog: &Catalog, owner: Owner) -> (&str, Vec<&Field>) {
    match owner {
        Owner::Collection(id) => catalog.collection(id).map(|each| (each.name.as_str(), each.all_fields().collect())),
        Owner::Embedded(id) => catalog.embedded(id).map(|each| (each.name.as_str(), each.fields.iter().collect())),
    }
    .unwrap_or_default()
}

/// Whether every record reads the same in both fields. Earlier releases filled and rescaled values under the same ID.
fn has_same_values((previous, old): (&Catalog, &Field), (next, field): (&Catalog, &Field)) -> bool {
    let is_same_kind = match (old.kind, field.kind) {
        (FieldKind::Enum(id), FieldKind::Enum(_)) => {
            let (known, values) = (previous.enum_type(id), next.enum_type(id));
            let mut known = known.iter().flat_map(|each| &each.values);
            known.all(|old| values.and_then(|each| each.value(old.number)).is_none_or(|new| new.name == old.name))
        }
        (FieldKind::ToOne { .. }, FieldKind::ToOne { .. }) => true,
        (FieldKind::ManyToMany { links: old, .. }, FieldKind::ManyToMany { links: new, .. }) => old == new,
        (old, new) => old == new,
    };
    let is_rescaled = field.precision.is_some_and(|new| old.precision.is_none_or(|old| old.scale != new.scale));
    old.id == field.id && is_same_kind && !is_rescaled && !field.fills_nulls_of(old)
}
