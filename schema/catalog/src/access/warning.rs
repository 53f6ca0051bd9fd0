//! Rules that are valid, but probably not what their author meant.

use super::principal::{ADMIN, MONITOR, PUBLIC, USER};
use crate::catalog::AccessOperation::{History, Read};
use crate::catalog::{AccessOperation, Catalog, Collection, FieldKind};
use crate::did_you_mean;
use std::collections::BTreeSet;

const BUILT_IN: [&str; 4] = [PUBLIC, USER, ADMIN, MONITOR];

/// One sentence for each.
pub(crate) fn warnings(catalog: &Catalog) -> Vec<String> {
    let mut warnings = unknown_roles(catalog).unwrap_or_default();
    warnings.extend(catalog.collections.iter().flat_map(|collection| hidden_past(catalog, collection)));
    warnings
}

/// The roles that no user's record can hold; `None` unless these are an enum.
fn unknown_roles(catalog: &Catalog) -> Option<Vec<String>> {
    let FieldKind::Enum(id) = catalog.users()?.field(catalog.account?.role?)?.kind else { return None };
    let roles = catalog.enum_type(id)?;
    let known = || roles.values.iter().map(|value| value.name.as_str()).chain(BUILT_IN);
    let named: BTreeSet<&str> = catalog.rules().flat_map(|rule| &rule.roles).map(String::as_str).collect();
    let sentence = |role: &str| {
        format!(
            "A rule references the role \"{role}\", which is not in the enum {}, so only an API key or a JWT can have \
             it.{}",
            roles.name,
            did_you_mean(role, known())
        )
    };
    Some(named.into_iter().filter(|role| !known().any(|name| name == *role)).map(sentence).collect())
}

/// The references that are null in a collection's history, although their targets can be read today.
fn hidden_past(catalog: &Catalog, collection: &Collection) -> Vec<String> {
    let allows = |each: &Collection, operation: AccessOperation| {
        each.rules.iter().any(|rule| rule.operations.contains(&operation))
    };
    let references = collection.fields.iter().filter(|_| allows(collection, History)).filter_map(|field| {
        let FieldKind::ToOne { target, .. } = field.kind else { return None };
        let target = catalog.collection(target).filter(|target| allows(target, Read) && !allows(target, History))?;
        Some(format!(
            "In the history of {}, {} is null for all but admins, and never among changedFields: {} has no \
             HISTORY rule.",
            collection.name, field.name, target.name
        ))
    });
    references.collect()
}
