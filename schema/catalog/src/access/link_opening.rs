//! The many-to-many fields that `LINK` rules open, for the plan of a schema change.

use super::principal::{ADMIN, PUBLIC};
use super::roles::{Coverage, Roles};
use crate::catalog::AccessOperation::{Create, Link, Read, Update};
use crate::catalog::{Catalog, Collection, Field, FieldKind, Rule};
use std::collections::BTreeSet;

/// A field in which a role can add and remove records that it may not update.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LinkOpening {
    /// The field, as `Type.field`.
    pub field: String,
    /// The type of its records.
    pub target: String,
    /// The other side of its relation, as `Type.field`.
    pub inverse: Option<String>,
    /// Whether the rule is on the target's type, and so holds for all its relations. Otherwise it is on `inverse`.
    pub is_by_type: bool,
    /// The role of the rule.
    pub role: String,
}

impl LinkOpening {
    /// Its line in a plan.
    pub fn sentence(&self) -> String {
        let LinkOpening { target, role, .. } = self;
        let owner = match &self.inverse {
            Some(inverse) if !self.is_by_type => inverse,
            _ => target,
        };
        let who = if role == PUBLIC { "every caller that may write this field" } else { role };
        format!("LINK on {owner} lets {who} add and remove {target} records here, without the right to update them.")
    }
}

/// What the `LINK` rules of a catalog open. A field counts if any caller but an admin may write it.
pub fn link_openings(catalog: &Catalog) -> BTreeSet<LinkOpening> {
    let mut openings = BTreeSet::new();
    if !catalog.rules().any(|rule| rule.operations.contains(&Link)) {
        return openings;
    }
    let anybody = Roles::all(catalog);
    for collection in &catalog.collections {
        for field in &collection.fields {
            openings.extend(of_field(catalog, &anybody, collection, field));
        }
    }
    openings
}

fn of_field(catalog: &Catalog, anybody: &Roles, collection: &Collection, field: &Field) -> Vec<LinkOpening> {
    let FieldKind::ManyToMany { target, inverse, .. } = field.kind else { return Vec::new() };
    let target = catalog.collection(target).expect("a catalog resolves its own relations");
    let allows = |owner: &Collection, operation| anybody.coverage(&owner.rules, operation) != Coverage::None;
    let writes = |operation| allows(collection, operation) && anybody.writes(catalog, field, operation);
    if !(allows(target, Read) && (writes(Create) || writes(Update))) {
        return Vec::new();
    }
    let inverse = inverse.and_then(|inverse| target.field(inverse));
    let opening = |role: &str, is_by_type| LinkOpening {
        field: format!("{}.{}", collection.name, field.name),
        target: target.name.clone(),
        inverse: inverse.map(|inverse| format!("{}.{}", target.name, inverse.name)),
        is_by_type,
        role: role.to_owned(),
    };
    let mut openings = Vec::new();
    if inverse.is_none_or(|inverse| anybody.field_coverage(inverse, Update) != Coverage::None) {
        openings.extend(linking_roles(&target.rules).into_iter().map(|role| opening(role, true)));
    }
    if let Some(inverse) = inverse {
        openings.extend(linking_roles(&inverse.rules).into_iter().map(|role| opening(role, false)));
    }
    openings
}

fn linking_roles(rules: &[Rule]) -> Vec<&str> {
    let mut roles = Vec::new();
    for rule in rules.iter().filter(|rule| rule.operations.contains(&Link)) {
        if rule.roles.is_empty() {
            roles.push(PUBLIC);
        }
        roles.extend(rule.roles.iter().map(String::as_str).filter(|role| *role != ADMIN));
    }
    roles
}
