//! A caller's roles, and what the rules allow them regardless of the data.

use super::parameter::{parameters, user_value};
use super::principal::{ADMIN, MONITOR, PUBLIC, Principal};
use crate::Input;
use crate::catalog::{AccessOperation, Catalog, Collection, Default, Field, FieldKind, Rule};
use std::collections::BTreeSet;
use vivarium_storage::Document;
use vivarium_storage::runtime::mutant;

/// The caller's roles that appear in the catalog. Callers with equal `Roles` share one API.
#[derive(Clone, Debug, PartialEq, Eq, Hash, serde::Serialize)]
pub struct Roles(BTreeSet<String>);

/// The records on which an operation is allowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Coverage {
    /// No record.
    None,
    /// The records that match a condition.
    Some,
    /// Every record.
    All,
}

/// All roles of a caller whose record is `user`.
pub fn all_roles(catalog: &Catalog, principal: &Principal, user: Option<Document<'_>>) -> BTreeSet<String> {
    let stored = || {
        let field = catalog.users()?.field(catalog.account?.role?)?;
        Some(user_value(catalog, field, user?))
    };
    let stored = match stored() {
        Some(Input::List(roles)) => roles,
        role => Vec::from_iter(role),
    };
    let stored = stored.into_iter().filter_map(|role| match role {
        Input::String(role) if role != ADMIN && role != MONITOR => Some(role),
        _ => None,
    });
    stored.chain(principal.roles.iter().cloned()).chain([PUBLIC.to_owned()]).collect()
}

impl Catalog {
    /// Whether a user's role, subject or `$user` values depend on their login.
    pub fn trusts_login(&self) -> bool {
        let Some((account, users)) = self.account.zip(self.users()) else { return false };
        let Some(login) = account.login else { return false };

        let every_role = Roles::new(self, self.rules().flat_map(|rule| rule.roles.clone()).collect());
        let parameters = every_role.parameters(self);
        users.fields.iter().filter(|field| users.depends_on(field, login)).any(|field| {
            [account.role, account.subject].contains(&Some(field.id))
                || parameters.contains(&format!("$user.{}", field.name))
        })
    }
}

impl Roles {
    /// The roles of a caller that holds `held`.
    pub fn new(catalog: &Catalog, mut held: BTreeSet<String>) -> Roles {
        held.retain(|role| catalog.rules().any(|rule| rule.roles.contains(role)));
        Roles(held)
    }

    /// The roles of a caller that holds every role but `admin`.
    pub fn all(catalog: &Catalog) -> Roles {
        Roles(catalog.rules().flat_map(|rule| &rule.roles).filter(|role| *role != ADMIN).cloned().collect())
    }

    /// Whether a rule is for one of these roles.
    pub fn applies(&self, rule: &Rule) -> bool {
        rule.roles.is_empty() || rule.roles.iter().any(|role| self.0.contains(role))
    }

    /// What the rules of one type or field allow.
    pub fn coverage(&self, rules: &[Rule], operation: AccessOperation) -> Coverage {
        let applicable = rules.iter().filter(|rule| self.applies(rule) && rule.operations.contains(&operation));
        let of = |rule: &Rule| if rule.conditions().next().is_some() { Coverage::Some } else { Coverage::All };
        applicable.map(of).max().unwrap_or(Coverage::None)
    }

    /// On which of the visible records a field can be read.
    pub fn reads(&self, catalog: &Catalog, field: &Field) -> Coverage {
        let own = self.field_coverage(field, AccessOperation::Read);
        let Some((target, inverse)) = field.relation() else { return own };
        let target = catalog.collection(target).expect("a catalog resolves its own relations");
        if self.coverage(&target.rules, AccessOperation::Read) == Coverage::None {
            return Coverage::None;
        }
        let inverse = inverse.and_then(|inverse| target.field(inverse));
        inverse.map_or(own, |inverse| own.min(self.field_coverage(inverse, AccessOperation::Read)))
    }

    /// Whether a create or an update may set a field of `collection` on at least some records.
    pub fn sets(&self, catalog: &Catalog, collection: &Collection, field: &Field, operation: AccessOperation) -> bool {
        let is_protected = operation == AccessOperation::Update && catalog.is_protected_login(collection, field);
        (!is_protected || mutant("type-rule-opens-login")) && self.writes(catalog, field, operation)
    }

    /// As [`Roles::sets`], for a field that is not the login.
    pub(super) fn writes(&self, catalog: &Catalog, field: &Field, operation: AccessOperation) -> bool {
        let allows = |field: &Field, operation| self.field_coverage(field, operation) != Coverage::None;
        // An explicit value advances the sequence even if the write is then rejected.
        if field.read_only || !field.is_written() || field.auto_increment.is_some() || !allows(field, operation) {
            return false;
        }
        // `disconnect`, `set` and nested writes would reveal which records are related.
        if operation == AccessOperation::Update && !field.is_stored() && self.reads(catalog, field) == Coverage::None {
            return false;
        }
        let inverse = field.relation().and_then(|(target, inverse)| catalog.collection(target)?.field(inverse?));
        inverse.is_none_or(|inverse| match inverse.kind {
            // The writer checks each record whose reference is set.
            FieldKind::ToOne { .. } => {
                !inverse.read_only
                    && (allows(inverse, AccessOperation::Create) || allows(inverse, AccessOperation::Update))
            }
            FieldKind::ManyToMany { .. } if inverse.read_only => false,
            _ => allows(inverse, AccessOperation::Update) || allows(inverse, AccessOperation::Link),
        })
    }

    /// The parameters of the applicable rules and of all defaults.
    pub fn parameters(&self, catalog: &Catalog) -> BTreeSet<String> {
        let fields = catalog.collections.iter().flat_map(|collection| &collection.fields);
        let defaults = fields.filter_map(|field| match &field.default {
            Some(Default::Caller(parameter)) => Some(parameter.clone()),
            _ => None,
        });
        self.rule_parameters(catalog).chain(defaults).collect()
    }

    /// The parameters of the applicable rules.
    pub(crate) fn rule_parameters(&self, catalog: &Catalog) -> impl Iterator<Item = String> {
        let conditions = catalog.rules().filter(|rule| self.applies(rule)).flat_map(Rule::conditions);
        let buckets = catalog.buckets.iter().filter(|each| self.applies(&each.rule));
        conditions.flat_map(parameters).chain(buckets.filter_map(|each| each.owner.clone()))
    }

    pub(super) fn field_coverage(&self, field: &Field, operation: AccessOperation) -> Coverage {
        if field.rules.is_empty() { Coverage::All } else { self.coverage(&field.rules, operation) }
    }
}
