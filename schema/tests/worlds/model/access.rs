//! What the world's caller may read and write, evaluated record by record. Without a policy the caller is an admin.

use super::policy::{Policy, is_void};
use super::record::RecordRef;
use super::world::{ErrorCode, World, clear_references};
use crate::rule::{ACCOUNT, Caller, Right, Rule, USER_FIELDS};
use crate::schema::{Kind, Object, SCHEMA};
use crate::value::{Id, Value, field};
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::rc::Rc;
use vivarium_oracle::filter::Where;

/// The right to write one record, pending the checks of its next version.
#[derive(Clone, Debug)]
pub(super) struct Permit {
    object: &'static Object,
    id: Id,
    /// Alternatives for the type, and for each written field that has rules.
    checks: Vec<Vec<Option<Where>>>,
}

impl Permit {
    pub(super) fn check(&self, record: Option<RecordRef<'_>>) -> Result<(), ErrorCode> {
        let holds = |check: &Option<Where>| {
            check.as_ref().is_none_or(|check| record.is_some_and(|record| check.matches(record)))
        };
        require(self.checks.iter().all(|checks| checks.iter().any(holds)))
    }
}

impl World {
    pub fn set_caller(&mut self, rules: &[Rule], caller: Caller) {
        let user = caller.user.as_ref().and_then(|id| self.get(ACCOUNT, id));
        self.policy = Some(Rc::new(Policy::new(rules, caller, user)));
    }

    /// What rules read of the caller's record.
    pub fn user_values(&self) -> Option<[Value; 3]> {
        let user = self.get(ACCOUNT, self.policy.as_ref()?.caller.user.as_ref()?)?;
        Some(USER_FIELDS.map(|name| field(user, name).clone()))
    }

    /// The smaller database that the caller sees: no hidden records, no references or links to them, no hidden values.
    pub fn visible(&self) -> Cow<'_, World> {
        let Some(policy) = &self.policy else { return Cow::Borrowed(self) };
        let hidden = self.hidden();
        let mut visible = self.clone();
        visible.policy = None;
        for pairs in visible.links.values_mut() {
            pairs.retain(|(one, other)| !hidden.contains(one) && !hidden.contains(other));
        }
        for object in SCHEMA.collections() {
            let records = visible.records.entry(object.name.clone()).or_default();
            records.retain(|id, _| !hidden.contains(id));
            for (id, record) in records.iter_mut() {
                for name in object.keys.iter().flatten().filter(|name| policy.is_open(object, name)) {
                    if let Value::Reference(target) = field(record, name)
                        && hidden.contains(target)
                    {
                        visible.hidden_key_parts.insert((id.clone(), target.clone()));
                    }
                }
                record.values_mut().for_each(|value| clear_references(value, &hidden));
            }
            for field in &object.fields {
                let Some(rules) = policy.field_rules(Right::Read, object, &field.name) else { continue };
                for (id, record) in records.iter_mut() {
                    if !rules.iter().any(|rule| self.satisfies(rule.filter.as_ref(), object, id)) {
                        record.insert(field.name.clone(), Value::Null);
                    }
                }
                if let (Kind::Links { name, .. }, true) = (&field.kind, rules.is_empty()) {
                    visible.links.remove(name);
                }
            }
        }
        Cow::Owned(visible)
    }

    /// The records that the caller may not read.
    pub fn hidden(&self) -> BTreeSet<Id> {
        let of = |object| self.all_of(object).map(|(id, _)| id).filter(move |id| !self.is_visible(object, id));
        SCHEMA.collections().flat_map(of).cloned().collect()
    }

    /// Whether a record exists and the caller may read it.
    pub fn is_visible(&self, object: &Object, id: &str) -> bool {
        self.get(&object.name, id).is_some() && self.has_right(Right::Read, object, id)
    }

    /// Whether the `where` of some rule for `right` holds of a record.
    pub fn has_right(&self, right: Right, object: &Object, id: &str) -> bool {
        let holds = |rule: &&Rule| self.satisfies(rule.filter.as_ref(), object, id);
        self.policy.as_ref().is_none_or(|policy| policy.type_rules(right, object).iter().any(holds))
    }

    pub(super) fn visible_relatives(&self, object: &Object, id: &str, name: &str) -> Vec<Id> {
        let mut relatives = self.relatives(object, id, name);
        relatives.retain(|relative| self.is_visible(object.field(name).target(), relative));
        relatives
    }

    /// Evaluates `where` before a create or an update of `fields`, or before a change at the far end of a link.
    pub(super) fn permit(&self, right: Right, object: &Object, id: &str, fields: &[&str]) -> Result<Permit, ErrorCode> {
        let mut permit = Permit { object: SCHEMA.object(&object.name), id: id.to_owned(), checks: Vec::new() };
        let Some(policy) = &self.policy else { return Ok(permit) };
        require(fields.iter().all(|name| policy.is_writable(right, object, name)))?;
        let stored = fields.iter().filter(|name| object.field(name).is_stored());
        let of_fields = stored.filter_map(|name| policy.field_rules(right, object, name));
        let applies = |rule: &&Rule| match right {
            Right::Create => !is_void(rule),
            _ => self.satisfies(rule.filter.as_ref(), object, id),
        };
        let check = |rule: &Rule| {
            let defaults_to_filter = right != Right::Link || !rule.to.contains(&Right::Link);
            rule.check.as_ref().or(rule.filter.as_ref().filter(|_| defaults_to_filter)).cloned()
        };
        let all = of_fields.chain([policy.type_rules(right, object)]);
        permit.checks = all.map(|rules| rules.into_iter().filter(applies).map(check).collect()).collect();
        require(!permit.checks.iter().any(Vec::is_empty)).map(|()| permit)
    }

    /// Evaluates `check` on the stored record.
    pub(super) fn confirm(&self, permit: &Permit) -> Result<(), ErrorCode> {
        permit.check(self.get(&permit.object.name, &permit.id).map(|_| self.record(permit.object, &permit.id)))
    }

    /// Evaluates a record's `check` again after its links have changed.
    pub(super) fn reconfirm(&self, object: &Object, id: &str) -> Result<(), ErrorCode> {
        self.confirm(&self.permits[&(object.name.clone(), id.to_owned())])
    }

    pub(super) fn permit_delete(&self, object: &Object, id: &str) -> Result<(), ErrorCode> {
        self.get(&object.name, id).ok_or("NOT_FOUND")?;
        require(self.has_right(Right::Delete, object, id))
    }

    /// Whether the caller could make a record give up a unique key.
    pub(super) fn may_change(&self, object: &Object, id: &str) -> bool {
        let may = |right| self.has_right(right, object, id);
        may(Right::Read) && (may(Right::Update) || may(Right::Delete))
    }

    pub(super) fn satisfies(&self, condition: Option<&Where>, object: &Object, id: &str) -> bool {
        condition
            .is_none_or(|condition| self.get(&object.name, id).is_some() && condition.matches(self.record(object, id)))
    }
}

pub(super) fn require(is_allowed: bool) -> Result<(), ErrorCode> {
    if is_allowed { Ok(()) } else { Err("FORBIDDEN") }
}
