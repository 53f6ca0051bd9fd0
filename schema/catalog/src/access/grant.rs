//! The rules of a catalog as a flat table, for people to read.

use super::principal::PUBLIC;
use crate::Input;
use crate::api::literal;
use crate::catalog::{AccessOperation, Catalog, Rule};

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
}

/// A grant for each rule, role and operation.
pub fn grants(catalog: &Catalog) -> Vec<Grant> {
    let mut grants = Vec::new();
    for collection in &catalog.collections {
        grants.extend(Grant::of(&collection.name, None, &collection.rules));
        for field in &collection.fields {
            grants.extend(Grant::of(&collection.name, Some(&field.name), &field.rules));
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
                }));
            }
        }
        grants
    }
}
