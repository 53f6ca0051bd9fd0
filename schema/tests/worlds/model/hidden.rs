//! What an update keeps of a record because its caller cannot read it.

use super::world::{ErrorCode, World};
use crate::mutation::WriteInput;
use crate::rule::Right;
use crate::schema::{Field, Kind, Object};
use crate::value::{Value, equal, field};

impl World {
    /// The input without its nulls for fields that the caller reads as null.
    pub(super) fn without_null_over_null(&self, object: &Object, id: &str, change: &WriteInput) -> WriteInput {
        let mut change = change.clone();
        let (Some(policy), Some(stored)) = (&self.policy, self.get(&object.name, id)) else { return change };
        change.values.retain(|(name, value)| {
            let declared = object.field(name);
            let is_closed = policy.field_rules(Right::Read, object, name).is_some_and(|rules| rules.is_empty())
                || declared.is_relation() && policy.type_rules(Right::Read, declared.target()).is_empty();
            let reads_null = self.is_masked(object, id, name) || self.seen(declared, field(stored, name)).is_null();
            !value.is_null() || is_closed || !reads_null
        });
        change
    }

    /// A new value with the hidden references of the stored one.
    pub(super) fn carry_over(&self, declared: &Field, stored: &Value, new: &Value) -> Result<Value, ErrorCode> {
        Ok(match (&declared.kind, stored, new) {
            (Kind::Embedded, Value::Object(stored), Value::Object(new)) => {
                let member = |member: &Field| {
                    let name = &member.name;
                    let is_kept = field(new, name).is_null() && self.seen(member, field(stored, name)).is_null();
                    (name.clone(), field(if is_kept { stored } else { new }, name).clone())
                };
                Value::Object(declared.target().fields.iter().map(member).collect())
            }
            (Kind::Embedded, Value::List(stored), Value::List(new)) => {
                let seen = Vec::from_iter(stored.iter().map(|element| self.seen(declared, element)));
                let is_edit =
                    seen.len() == new.len() && seen.iter().zip(new).filter(|(a, b)| !is_alike(a, b)).count() <= 1;
                let mut left = Vec::from_iter(0..stored.len());
                let mut origin = |element: &Value| {
                    let found = left.iter().position(|at| is_edit || is_alike(&seen[*at], element));
                    found.map(|found| left.remove(found))
                };
                let origins = Vec::from_iter(new.iter().map(&mut origin));
                left.retain(|at| self.may_hide(declared, &seen[*at]));
                let mut list = Vec::new();
                for (element, origin) in new.iter().zip(origins) {
                    let may_be = |at: &usize| origin.is_none() || is_alike(&seen[*at], element);
                    if self.may_hide(declared, element) && left.iter().any(may_be) {
                        return Err("BAD_USER_INPUT");
                    }
                    list.push(self.carry_over(declared, origin.map_or(&Value::Null, |at| &stored[at]), element)?);
                }
                Value::List(list)
            }
            _ => new.clone(),
        })
    }

    /// Whether rules hide a field of a record.
    pub(super) fn is_masked(&self, object: &Object, id: &str, name: &str) -> bool {
        let rules = self.policy.as_ref().and_then(|policy| policy.field_rules(Right::Read, object, name));
        rules.is_some_and(|rules| !rules.iter().any(|rule| self.satisfies(rule.filter.as_ref(), object, id)))
    }

    /// A value without its references to hidden records.
    fn seen(&self, declared: &Field, value: &Value) -> Value {
        match value {
            Value::Reference(id) if !self.is_visible(declared.target(), id) => Value::Null,
            Value::List(items) => Value::List(items.iter().map(|item| self.seen(declared, item)).collect()),
            Value::Object(members) => {
                let seen =
                    |(name, value): (&String, &Value)| (name.clone(), self.seen(declared.target().field(name), value));
                Value::Object(members.iter().map(seen).collect())
            }
            _ => value.clone(),
        }
    }

    /// Whether an embedded value has a null that could stand for a hidden record.
    fn may_hide(&self, declared: &Field, value: &Value) -> bool {
        let (Some(policy), Value::Object(members)) = (&self.policy, value) else { return false };
        let hides = |target| policy.type_rules(Right::Read, target).iter().all(|rule| rule.filter.is_some());
        let mut references = declared.target().fields.iter().filter(|member| member.is_own_reference());
        references.any(|member| field(members, &member.name).is_null() && hides(member.target()))
    }
}

fn is_alike(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Null, Value::Null) => true,
        (Value::Object(one), Value::Object(other)) => {
            one.keys().chain(other.keys()).all(|name| is_alike(field(one, name), field(other, name)))
        }
        _ => equal(one, other),
    }
}
