//! Why a grant has no effect, whatever the records are: the operation also needs something that other rules close.
//!
//! Invariant: an obstacle is certain. If any request could use the grant, it has none.

use super::roles::{Coverage, Roles};
use crate::Input;
use crate::catalog::AccessOperation::{self, Create, Delete, Link, Read, Subscribe, Update};
use crate::catalog::{Catalog, Collection, Field, FieldKind, Rule};

/// What keeps a caller from using a grant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Obstacle {
    /// A clause such as "it also needs READ of Post".
    pub cause: String,
    /// The edit that makes the grant usable, as an imperative without a full stop.
    pub remedy: String,
}

/// One operation of one rule.
#[derive(Clone, Copy)]
pub struct RuleOperation<'c> {
    /// The type that has the rule, or its field.
    pub collection: &'c Collection,
    /// The field that has the rule.
    pub field: Option<&'c Field>,
    /// The rule's position among those of its type or field, from 0.
    pub index: usize,
    /// The rule.
    pub rule: &'c Rule,
    /// One of its operations.
    pub operation: AccessOperation,
}

impl<'c> RuleOperation<'c> {
    /// Those of a collection and of its fields.
    pub fn all_of(collection: &'c Collection) -> impl Iterator<Item = RuleOperation<'c>> {
        let of_fields = collection.fields.iter().map(|field| (Some(field), &field.rules));
        let owners = [(None, &collection.rules)].into_iter().chain(of_fields);
        let rules = owners.flat_map(|(field, rules)| rules.iter().enumerate().map(move |rule| (field, rule)));
        rules.flat_map(move |(field, (index, rule))| {
            rule.operations.iter().map(move |&operation| RuleOperation { collection, field, index, rule, operation })
        })
    }

    /// `Type` or `Type.field`.
    pub fn coordinate(&self) -> String {
        let name = &self.collection.name;
        self.field.map_or_else(|| name.clone(), |field| format!("{name}.{}", field.name))
    }

    /// What keeps a caller with these roles from using it.
    pub fn obstacle(&self, catalog: &Catalog, roles: &Roles) -> Option<Obstacle> {
        let caller = Caller { catalog, roles, collection: self.collection };
        match (self.field, self.operation) {
            (Some(field), Create | Update) => caller.closed_by_inverse(field),
            (Some(_), _) | (None, Read) => None,
            (None, Create) => caller.closed_create(self.rule),
            (None, _) if !caller.has(self.collection, Read) => Some(Obstacle {
                cause: format!("it also needs READ of {}", self.collection.name),
                remedy: format!("Grant READ of {}", self.collection.name),
            }),
            (None, Update) => caller.closed_update(),
            (None, _) => None,
        }
    }

    /// Why its type does not offer the operation at all, as a clause. Reports mark such a grant, but the schema is valid.
    pub(super) fn omission(&self, catalog: &Catalog, anybody: &Roles) -> Option<String> {
        let RuleOperation { collection, operation, .. } = *self;
        let name = &collection.name;
        if let Some(field) = self.field {
            // The rules of a relation also govern its other side, and those of the login govern /auth/email.
            let is_plain = field.relation().is_none() && catalog.login_of(collection.id) != Some(field.id);
            let is_closed = operation != Read && anybody.coverage(&collection.rules, operation) == Coverage::None;
            return (is_plain && is_closed).then(|| format!("no rule of {name} grants {}", operation.name()));
        }

        // Sign-ups and links need no mutation of this collection.
        let has_users = catalog.users().is_some_and(|users| users.id == collection.id);
        let has_inverse = |field: &Field| field.relation().is_some_and(|(_, inverse)| inverse.is_some());
        let is_linked = is_link_target(catalog, collection) || collection.fields.iter().any(has_inverse);
        let offered = &collection.operations;
        let is_offered = match operation {
            Create => offered.create || offered.upsert || has_users,
            Update => offered.update || offered.upsert || has_users || is_linked,
            Delete => offered.delete,
            Subscribe => offered.subscribe,
            _ => true,
        };
        (!is_offered).then(|| format!("@collection(operations:) of {name} omits {}", operation.name()))
    }
}

/// A set of roles that writes to one collection.
struct Caller<'c> {
    catalog: &'c Catalog,
    roles: &'c Roles,
    collection: &'c Collection,
}

impl Caller<'_> {
    fn has(&self, collection: &Collection, operation: AccessOperation) -> bool {
        self.roles.coverage(&collection.rules, operation) != Coverage::None
    }

    fn closed_create(&self, rule: &Rule) -> Option<Obstacle> {
        // Sign-up supplies the login.
        let login = self.catalog.login_of(self.collection.id);
        let required = self.collection.fields.iter().filter(|field| field.must_be_given() && Some(field.id) != login);
        let mut closed = required.filter_map(|field| Some((field, self.closed_field(field, Create)?)));

        let checks = self.collection.checks.iter().map(|check| &check.predicate);
        let mut conditions = rule.check.as_ref().or(rule.filter.as_ref()).into_iter().chain(checks);
        let (field, Obstacle { cause, remedy }) =
            closed.next().or_else(|| conditions.find_map(|condition| self.closed_reference_in(condition)))?;
        let cause = format!("a new {0} needs {0}.{1}, but {cause}", self.collection.name, field.name);
        Some(Obstacle { cause, remedy })
    }

    /// `UPDATE` also allows a change of the login, and a link from the other side.
    fn closed_update(&self) -> Option<Obstacle> {
        let Caller { catalog, collection, .. } = *self;
        if catalog.login_of(collection.id).is_some()
            || is_link_target(catalog, collection)
            || collection.fields.iter().any(|field| self.closed_field(field, Update).is_none())
        {
            return None;
        }

        let closed = collection.fields.iter().filter(|field| field.is_written());
        let names = Vec::from_iter(closed.map(|field| field.name.as_str())).join(", ");
        let cause = match names.as_str() {
            "" => format!("{} has no field to update", collection.name),
            names => format!("every field of {} is closed to updates ({names})", collection.name),
        };
        Some(Obstacle { cause, remedy: "Open a field to UPDATE".to_owned() })
    }

    /// A reference that the caller cannot set, and without which a condition is false.
    fn closed_reference_in(&self, condition: &Input) -> Option<(&Field, Obstacle)> {
        let members = match condition {
            Input::List(parts) => return parts.iter().find_map(|part| self.closed_reference_in(part)),
            Input::Object(members) => members,
            _ => return None,
        };
        members.iter().find_map(|(name, member)| match (name.as_str(), member) {
            ("or", Input::List(parts)) => {
                let closed: Option<Vec<_>> = parts.iter().map(|part| self.closed_reference_in(part)).collect();
                closed?.into_iter().next()
            }
            ("and" | "or", _) => self.closed_reference_in(member),
            _ => {
                let field = self.collection.field_named(name).filter(|field| is_null_unless_given(field))?;
                let admits_null = member.field("isNull").is_some_and(|operand| *operand != Input::Bool(false));
                Some((field, self.closed_field(field, Create).filter(|_| !admits_null)?))
            }
        })
    }

    /// Why a write cannot set a field.
    fn closed_field(&self, field: &Field, operation: AccessOperation) -> Option<Obstacle> {
        let name = format!("{}.{}", self.collection.name, field.name);
        let target = field.relation().and_then(|(target, _)| self.catalog.collection(target));
        if let Some(target) = target.filter(|target| !self.has(target, Read) && !self.has(target, Create)) {
            return Some(Obstacle {
                cause: format!("setting it needs READ of {}", target.name),
                remedy: format!("Grant READ of {}", target.name),
            });
        }
        if self.roles.sets(self.catalog, self.collection, field, operation) {
            return None;
        }

        let operation = operation.name();
        self.closed_by_inverse(field).or_else(|| {
            Some(if field.read_only {
                Obstacle { cause: "it is @readOnly".to_owned(), remedy: format!("Give {name} a default") }
            } else {
                Obstacle {
                    cause: format!("its rules do not grant {operation}"),
                    remedy: format!("Add {operation} to the rules of {name}"),
                }
            })
        })
    }

    /// The rules of the other side of a relation govern a reference too.
    fn closed_by_inverse(&self, field: &Field) -> Option<Obstacle> {
        let FieldKind::ToOne { target, inverse, .. } = field.kind else { return None };
        let target = self.catalog.collection(target)?;
        let inverse = target.field(inverse?)?;
        let is_open = |operation| self.roles.field_coverage(inverse, operation) != Coverage::None;
        if is_open(Update) || is_open(Link) {
            return None;
        }

        let name = format!("{}.{}", target.name, inverse.name);
        Some(Obstacle {
            cause: format!("the rules of {name} close both sides of the relation"),
            remedy: format!("Add LINK to the rules of {name}, as in @access(to: [READ, LINK])"),
        })
    }
}

fn is_link_target(catalog: &Catalog, collection: &Collection) -> bool {
    let is_link = |field: &Field| matches!(field.kind, FieldKind::ManyToMany { target, .. } if target == collection.id);
    catalog.collections.iter().any(|other| other.fields.iter().any(is_link))
}

fn is_null_unless_given(field: &Field) -> bool {
    matches!(field.kind, FieldKind::ToOne { .. }) && field.computed.is_none() && field.default.is_none()
}
