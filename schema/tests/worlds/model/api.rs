//! The expected API of a caller's roles: the types, fields and operations that a request may name.

use super::policy::Policy;
use crate::query::{Arguments, Key, List, Selection};
use crate::rule::{Right, Rule};
use crate::schema::{Field, Kind, Object, SCHEMA};
use vivarium_oracle::filter::{Predicate, Quantifier, Where};
use vivarium_oracle::group::{GroupBy, GroupOrder, Having};
use vivarium_oracle::order::RANDOM;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Exposure {
    Closed,
    /// Readable on some records.
    OutputOnly,
    Open,
}

impl Policy {
    /// Whether the API has an operation on a type.
    pub fn offers(&self, right: Right, object: &Object) -> bool {
        if !object.members.is_empty() {
            return object.members.iter().any(|member| self.offers(right, SCHEMA.object(member)));
        }
        let has_rule = |right| object.roots.is_none() || !self.type_rules(right, object).is_empty();
        if right != Right::Create {
            return has_rule(right) && has_rule(Right::Read);
        }
        let mut required = object.fields.iter().filter(|field| field.required && field.is_stored() && !field.computed);
        has_rule(right) && required.all(|field| self.is_writable(right, object, &field.name))
    }

    /// Whether the rules of a field, if it has any, let it be written on some records.
    pub fn is_writable(&self, right: Right, object: &Object, name: &str) -> bool {
        let is_blind = right == Right::Update && !object.field(name).is_stored() && !self.is_open(object, name);
        !is_blind && self.field_rules(right, object, name).is_none_or(|rules| !rules.is_empty())
    }

    pub fn exposure(&self, object: &Object, name: &str) -> Exposure {
        let Some(field) = object.fields.iter().find(|field| field.name == name) else { return Exposure::Open };
        if !self.offers(Right::Read, object) || (field.is_relation() && !self.offers(Right::Read, field.target())) {
            return Exposure::Closed;
        }
        let mut members = object.members.iter().map(|member| SCHEMA.object(member));
        if members.any(|member| self.offers(Right::Read, member) && !self.is_open(member, name)) {
            return Exposure::Closed;
        }
        self.field_rules(Right::Read, object, name).map_or(Exposure::Open, |rules| exposure_under(&rules))
    }

    pub fn is_open(&self, object: &Object, name: &str) -> bool {
        self.exposure(object, name) == Exposure::Open
    }

    /// Whether selections of `Query` name only what the API has.
    pub fn accepts_query(&self, selections: &[Selection]) -> bool {
        selections.iter().all(|selection| match selection {
            Selection::Fragment(fragment) => self.accepts_query(&fragment.selections),
            Selection::Field(field) => {
                let mut types = SCHEMA.collections().chain(&SCHEMA.abstract_types);
                match types.find(|object| <[&str; 2]>::from(object.root_fields()).contains(&field.name.as_str())) {
                    Some(object) => {
                        self.offers(Right::Read, object)
                            && self.accepts_arguments(object, &field.arguments)
                            && self.accepts_selections(object, &field.selections)
                    }
                    // Like a union, `Node` has declared fields only in fragments.
                    None => self.accepts_selections(SCHEMA.object("Thing"), &field.selections),
                }
            }
        })
    }

    /// The same for selections of a record, or of a connection of records.
    pub fn accepts_selections(&self, object: &Object, selections: &[Selection]) -> bool {
        self.accepts_at(Exposure::OutputOnly, object, selections)
    }

    fn accepts_at(&self, needed: Exposure, object: &Object, selections: &[Selection]) -> bool {
        selections.iter().all(|selection| match selection {
            Selection::Fragment(fragment) => {
                let mut types = SCHEMA.collections().chain(&SCHEMA.abstract_types);
                let on = types.find(|object| Some(&object.name) == fragment.on.as_ref());
                on.is_none_or(|on| self.offers(Right::Read, on))
                    && self.accepts_at(needed, on.unwrap_or(object), &fragment.selections)
            }
            Selection::Field(field) => {
                let (name, below) = (field.name.as_str(), field.selections.as_slice());
                match object.fields.iter().find(|declared| declared.name == name) {
                    Some(_) if self.exposure(object, name) < needed => false,
                    Some(Field { kind: Kind::Scalar | Kind::Enum, .. }) => true,
                    Some(declared) => {
                        self.accepts_arguments(declared.target(), &field.arguments)
                            && self.accepts_selections(declared.target(), below)
                    }
                    None if name == "groups" => {
                        self.accepts_arguments(object, &field.arguments) && self.accepts_group(object, below)
                    }
                    None if name == "aggregate" => self.accepts_at(Exposure::Open, object, below),
                    None => self.accepts_at(needed, object, below),
                }
            }
        })
    }

    fn accepts_group(&self, object: &Object, selections: &[Selection]) -> bool {
        selections.iter().all(|selection| match selection {
            Selection::Fragment(fragment) => self.accepts_group(object, &fragment.selections),
            Selection::Field(field) if field.name == "nodes" => {
                self.accepts_arguments(object, &field.arguments) && self.accepts_selections(object, &field.selections)
            }
            Selection::Field(field) => self.accepts_at(Exposure::Open, object, &field.selections),
        })
    }

    fn accepts_arguments(&self, object: &Object, arguments: &Arguments) -> bool {
        match arguments {
            Arguments::By(key) => self.accepts_key(object, key),
            Arguments::List(list) | Arguments::GroupNodes(list) => self.accepts_list(object, list),
            Arguments::Groups(groups) => {
                let GroupBy { by, having, order, .. } = &groups.group_by;
                by.iter().all(|(name, _)| self.is_open(object, name))
                    && having.iter().all(|having| self.accepts_having(object, having))
                    && order.iter().all(|(by, _)| !matches!(by, GroupOrder::Sum(name) if !self.is_open(object, name)))
            }
            Arguments::None | Arguments::Node(_) | Arguments::Nodes(_) | Arguments::Path(_) => true,
        }
    }

    pub fn accepts_key(&self, object: &Object, key: &Key) -> bool {
        key.fields().all(|name| self.is_open(object, name))
    }

    pub fn accepts_list(&self, object: &Object, list: &List) -> bool {
        self.offers(Right::Read, object)
            && list.filter.iter().all(|filter| self.accepts_filter(object, filter))
            && list.order.iter().all(|key| self.accepts_path(object, &key.path))
    }

    fn accepts_path(&self, object: &Object, path: &[String]) -> bool {
        self.is_open(object, &path[0])
            && (path.len() == 1 || path[0] == RANDOM || self.accepts_path(object.field(&path[0]).target(), &path[1..]))
    }

    fn accepts_having(&self, object: &Object, having: &Having) -> bool {
        match having {
            Having::And(parts) | Having::Or(parts) => parts.iter().all(|part| self.accepts_having(object, part)),
            Having::Not(part) => self.accepts_having(object, part),
            Having::Count(_) => true,
            Having::Field { field, .. } => self.is_open(object, field),
        }
    }

    pub fn accepts_filter(&self, object: &Object, filter: &Where) -> bool {
        let below = |name: &str, inner| self.accepts_filter(object.field(name).target(), inner);
        filter.predicates.iter().all(|predicate| match predicate {
            Predicate::And(parts) | Predicate::Or(parts) => parts.iter().all(|part| self.accepts_filter(object, part)),
            Predicate::Not(part) => self.accepts_filter(object, part),
            Predicate::Id(_) => true,
            Predicate::IsNull(_) => object.roots.is_none() || self.is_optional_target(object),
            Predicate::Value { field, .. } | Predicate::List { field, .. } | Predicate::Json { field, .. } => {
                self.is_open(object, field)
            }
            Predicate::Embedded { field, inner } | Predicate::ToOne { field, inner } => {
                self.is_open(object, field) && below(field, inner)
            }
            Predicate::ToMany { field, operators } => {
                self.is_open(object, field)
                    && operators.iter().filter_map(Quantifier::filter).all(|inner| below(field, inner))
            }
        })
    }

    /// Whether the API has a nullable relation to a collection, whose Where then has `isNull`.
    fn is_optional_target(&self, target: &Object) -> bool {
        let is_partial = exposure_under(&self.type_rules(Right::Read, target)) != Exposure::Open;
        let is_nullable =
            |field: &&Field| field.of == target.name && field.is_to_one() && (is_partial || !field.required);
        let has =
            |owner: &Object| owner.fields.iter().filter(is_nullable).any(|field| self.is_open(owner, &field.name));
        SCHEMA.objects.iter().any(has)
    }
}

fn exposure_under(rules: &[&Rule]) -> Exposure {
    let of = |rule: &&Rule| {
        if rule.filter.is_some() || rule.check.is_some() { Exposure::OutputOnly } else { Exposure::Open }
    };
    rules.iter().map(of).max().unwrap_or(Exposure::Closed)
}
