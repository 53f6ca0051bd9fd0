//! The rules that apply to one caller, with its values in place of their variables.

use crate::rule::{Caller, Claim, ROLE_FIELD, Right, Rule};
use crate::schema::Object;
use crate::value::{Document, Value, field};
use std::collections::BTreeSet;
use vivarium_oracle::filter::{Predicate, Quantifier, Where};
use vivarium_oracle::operator::{ListOperator, Operator};
use vivarium_oracle::scalar::{self, Scalar};

#[derive(Debug)]
pub struct Policy {
    pub caller: Caller,
    /// The rules for the caller's roles.
    pub rules: Vec<Rule>,
    /// The fields that have rules, for any role.
    ruled_fields: BTreeSet<(&'static str, &'static str)>,
}

impl Policy {
    /// `user` is the caller's record.
    pub fn new(all: &[Rule], caller: Caller, user: Option<&Document>) -> Policy {
        let variables = Variables { caller: &caller, user };
        let stored = variables.get(&format!("$user.{ROLE_FIELD}")).unwrap_or_default();
        let has = |role: &&str| {
            *role == "public" || caller.roles.contains(*role) || stored.iter().any(|stored| stored.json == *role)
        };
        let applies = |rule: &&Rule| match (rule.roles.as_slice(), rule.field) {
            ([], None) => has(&"user"),
            ([], Some(_)) => true,
            (roles, _) => roles.iter().any(has),
        };
        let mut rules: Vec<Rule> = all.iter().filter(applies).cloned().collect();
        for rule in &mut rules {
            if rule.filter.iter_mut().chain(&mut rule.check).any(|condition| variables.bind(condition).is_none()) {
                (rule.filter, rule.check) = (Some(Where { predicates: vec![Predicate::Or(Vec::new())] }), None);
            }
        }
        let ruled_fields = all.iter().filter_map(|rule| Some((rule.collection, rule.field?))).collect();
        Policy { caller, rules, ruled_fields }
    }

    /// The alternatives that give a right to a collection's records.
    pub fn type_rules(&self, right: Right, object: &Object) -> Vec<&Rule> {
        let rights = if right == Right::Link { &[Right::Link, Right::Update][..] } else { &[right] };
        self.rules_at(rights, &object.name, None)
    }

    /// The alternatives that give a right to a field; `None` if neither it nor its other side has rules.
    pub fn field_rules(&self, right: Right, object: &Object, name: &str) -> Option<Vec<&Rule>> {
        let declared = object.field(name);
        let inverse = if declared.is_relation() { object.inverse(declared) } else { None };
        let sides = [Some((object.name.as_str(), name)), inverse.as_deref().map(|name| (declared.of.as_str(), name))];
        let (owner, name) = sides.into_iter().flatten().find(|side| self.ruled_fields.contains(side))?;
        // From the other side, a write updates the field that has the rules, or sets it in a new record.
        let rights = match right {
            _ if right == Right::Read || name == declared.name => &[right][..],
            _ if declared.target().field(name).is_own_reference() => &[Right::Create, Right::Update],
            _ => &[Right::Update],
        };
        Some(self.rules_at(rights, owner, Some(name)))
    }

    fn rules_at(&self, rights: &[Right], owner: &str, field: Option<&str>) -> Vec<&Rule> {
        let is_there = |rule: &&Rule| {
            rule.collection == owner && rule.field == field && rule.to.iter().any(|right| rights.contains(right))
        };
        self.rules.iter().filter(is_there).collect()
    }
}

/// Whether a rule is false because a value is missing. It still shapes the caller's API.
pub fn is_void(rule: &Rule) -> bool {
    rule.filter
        .as_ref()
        .is_some_and(|filter| matches!(&filter.predicates[..], [Predicate::Or(parts)] if parts.is_empty()))
}

/// The values of `$user` and `$jwt`. Each method returns `None` if it meets a missing one.
struct Variables<'a> {
    caller: &'a Caller,
    user: Option<&'a Document>,
}

impl Variables<'_> {
    fn get(&self, name: &str) -> Option<Vec<Scalar>> {
        match name.strip_prefix("$user.") {
            Some("id") => Some(vec![scalar::text(self.caller.user.as_ref()?)]),
            Some(name) => match field(self.user?, name) {
                Value::Scalar(value) => Some(vec![value.as_ref().clone()]),
                Value::Reference(id) => Some(vec![scalar::text(id)]),
                _ => None,
            },
            None => match self.caller.claims.get(name)? {
                Claim::Valid(values) => Some(values.clone()),
                Claim::Invalid(_) => None,
            },
        }
    }

    fn bind(&self, condition: &mut Where) -> Option<()> {
        condition.predicates.iter_mut().try_for_each(|predicate| match predicate {
            Predicate::And(parts) | Predicate::Or(parts) => parts.iter_mut().try_for_each(|part| self.bind(part)),
            Predicate::Not(inner) => self.bind(inner),
            Predicate::Embedded { inner, .. } | Predicate::ToOne { inner, .. } => self.bind(inner),
            Predicate::ToMany { operators, .. } => operators.iter_mut().try_for_each(|operator| match operator {
                Quantifier::Some(inner) | Quantifier::Every(inner) | Quantifier::None(inner) => self.bind(inner),
                Quantifier::Count(_) | Quantifier::IsNull(_) => Some(()),
            }),
            Predicate::Id(operators) | Predicate::Value { operators, .. } => {
                operators.iter_mut().try_for_each(|operator| self.bind_operator(operator))
            }
            Predicate::List { operators, .. } => operators.iter_mut().try_for_each(|operator| match operator {
                ListOperator::HasAny(operands) => self.bind_list(operands),
                _ => Some(()),
            }),
            Predicate::IsNull(_) | Predicate::Json { .. } => Some(()),
        })
    }

    fn bind_operator(&self, operator: &mut Operator) -> Option<()> {
        match operator {
            Operator::Eq(operand) | Operator::Ne(operand) | Operator::Gte(operand) | Operator::Lte(operand) => {
                *operand = self.resolve(operand)?.remove(0);
            }
            Operator::In(operands) | Operator::NotIn(operands) => self.bind_list(operands)?,
            _ => {}
        }
        Some(())
    }

    fn bind_list(&self, operands: &mut Vec<Scalar>) -> Option<()> {
        *operands = operands.iter().map(|operand| self.resolve(operand)).collect::<Option<Vec<_>>>()?.concat();
        Some(())
    }

    fn resolve(&self, operand: &Scalar) -> Option<Vec<Scalar>> {
        match operand.json.as_str() {
            Some(name) if name.starts_with('$') => self.get(name),
            _ => Some(vec![operand.clone()]),
        }
    }
}
