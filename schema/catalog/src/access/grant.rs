//! The rules of a catalog as a flat table, for people to read.

use super::obstacle::RuleOperation;
use super::principal::{ADMIN, PUBLIC, USER};
use super::roles::Roles;
use crate::Input;
use crate::api::literal;
use crate::catalog::{AccessOperation, Catalog, Rule};
use std::collections::BTreeMap;

/// One operation that one rule grants to one role.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grant {
    /// The role.
    pub role: String,
    /// The collection's type, or `bucket NAME`.
    pub collection: String,
    /// The field, for a field-level rule.
    pub field: Option<String>,
    /// What is allowed.
    pub operation: AccessOperation,
    /// The rule's `where`, or a bucket rule's `owner`, as GraphQL.
    pub filter: Option<String>,
    /// The rule's `check`, as GraphQL, if the operation has one.
    pub check: Option<String>,
    /// Why the role cannot use it, as a clause. Only [`grants`] sets it.
    pub obstacle: Option<String>,
}

/// A grant for each rule, role and operation.
pub fn grants(catalog: &Catalog) -> Vec<Grant> {
    let anybody = Roles::all(catalog);
    let mut callers = BTreeMap::new();
    let mut grants = Vec::new();
    for granted in catalog.collections.iter().flat_map(RuleOperation::all_of) {
        let field = granted.field.map(|field| field.name.as_str());
        let rule = Rule { operations: vec![granted.operation], ..granted.rule.clone() };
        let obstacle = granted.obstacle(catalog, &anybody).map(|obstacle| obstacle.cause);
        let cause = obstacle.or_else(|| granted.omission(catalog, &anybody));
        for mut grant in Grant::of(&granted.collection.name, field, &[rule]) {
            let own = callers.entry(grant.role.clone()).or_insert_with(|| roles_with(catalog, &grant.role));
            grant.obstacle = match &cause {
                _ if grant.role == ADMIN => None,
                Some(cause) => Some(cause.clone()),
                None if granted.rule.roles.is_empty() => None,
                None => {
                    granted.obstacle(catalog, own).map(|it| format!("{}, unless the caller has another role", it.cause))
                }
            };
            grants.push(grant);
        }
    }
    for each in &catalog.buckets {
        let owner = |owner| Input::Object(vec![("owner".to_owned(), Input::String(owner))]);
        let rule = Rule { filter: each.owner.clone().map(owner), ..each.rule.clone() };
        grants.extend(Grant::of(&format!("bucket {}", each.bucket), None, &[rule]));
    }
    grants
}

impl Grant {
    /// The grants of one type or field.
    pub fn of(collection: &str, field: Option<&str>, rules: &[Rule]) -> Vec<Grant> {
        let (every_role, mut grants) = ([PUBLIC.to_owned()], Vec::new());
        let text = |condition: &Option<Input>| condition.as_ref().map(literal);
        for rule in rules {
            for role in if rule.roles.is_empty() { &every_role } else { rule.roles.as_slice() } {
                grants.extend(rule.operations.iter().map(|&operation| Grant {
                    role: role.clone(),
                    collection: collection.to_owned(),
                    field: field.map(str::to_owned),
                    operation,
                    filter: text(&rule.filter),
                    check: text(&rule.check).filter(|_| operation.has_check()),
                    obstacle: None,
                }));
            }
        }
        grants
    }
}

/// The roles of a visitor, or of a user who has one more.
fn roles_with(catalog: &Catalog, role: &str) -> Roles {
    let held = [PUBLIC, role, if role == PUBLIC { PUBLIC } else { USER }];
    Roles::new(catalog, held.map(str::to_owned).into())
}
