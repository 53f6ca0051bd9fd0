//! Random operations that are valid in the API of a caller other than an admin.

use super::filter::Generator;
use super::mutation::client_id;
use super::query::QueryGenerator;
use super::transaction::random_writes;
use crate::model::policy::Policy;
use crate::model::world::World;
use crate::mutation::{Action, OnConflict, RelationWrite, ToMany, UpdateOperators, Write, WriteInput};
use crate::query::{Operation, leaf};
use crate::rng::Rng;
use crate::rule::ACCOUNT;
use crate::rule::Right::{self, Create, Delete, Read, Update};
use crate::schema::{Field, Object, SCHEMA};
use crate::value::{Id, Value};

/// Mutations drawn in search of a valid one: some callers may write nothing.
const DRAWS_MAX: usize = 30;

pub struct Restricted<'a> {
    world: &'a World,
    visible: &'a World,
    policy: &'a Policy,
    rng: &'a mut Rng,
}

impl<'a> Restricted<'a> {
    pub fn new(world: &'a World, visible: &'a World, rng: &'a mut Rng) -> Restricted<'a> {
        Restricted { world, visible, policy: world.policy.as_ref().expect("the caller is not an admin"), rng }
    }

    /// A query whose cursors belong to visible records. A few use names that the API lacks.
    pub fn query(mut self) -> Operation {
        loop {
            let world = self.source(50);
            let operation = QueryGenerator::new(Generator { world }, Rng::new(self.rng.next())).operation();
            let lists = operation.lists_with_cursors();
            let is_visible = |id: &Id| self.visible.records.values().any(|records| records.contains_key(id));
            let is_wanted = match self.policy.accepts_query(&operation.selections) {
                true => lists.iter().all(|list| list.after.iter().chain(&list.before).all(is_visible)),
                false => lists.is_empty() && self.rng.percent(5),
            };
            if is_wanted {
                return operation;
            }
        }
    }

    /// A mutation that leaves the caller's own roles and values as they are. Every record that it creates has an id.
    pub fn mutation(mut self) -> Option<Vec<Write>> {
        for _ in 0..DRAWS_MAX {
            let mut writes = random_writes(self.source(25), self.rng);
            writes.retain_mut(|write| self.fit(write));
            if writes.is_empty() {
                continue;
            }
            // Most random mutations fail, so successes are preferred.
            let is_wanted = match self.world.after(&writes) {
                Ok((after, _)) => after.user_values() == self.world.user_values(),
                Err(_) => self.rng.percent(50),
            };
            if is_wanted {
                return Some(writes);
            }
        }
        None
    }

    /// Where ids and operands come from: sometimes from hidden data too.
    fn source(&mut self, whole_percent: usize) -> &'a World {
        if self.rng.percent(whole_percent) { self.world } else { self.visible }
    }

    /// Removes from a write what the API lacks. Like the other `fit` methods, returns whether the rest is valid.
    fn fit(&mut self, write: &mut Write) -> bool {
        let (object, policy) = (SCHEMA.object(&write.collection), self.policy);
        write.condition.take_if(|condition| !policy.accepts_filter(object, condition));
        if !policy.accepts_query(&write.query) {
            write.query.clear();
        }
        if !policy.offers(Read, object) || !policy.accepts_selections(object, &write.selections) || self.rng.percent(30)
        {
            write.selections.clear();
            write.query.push(leaf("__typename"));
        }
        match &mut write.action {
            Action::CreateOne(id, input) => self.fit_create(object, id, input),
            Action::Create(records, on_conflict) => {
                on_conflict.take_if(|on_conflict| !self.accepts_on_conflict(object, on_conflict));
                records.iter_mut().all(|(id, input)| self.fit_create(object, id, input))
            }
            Action::Update(_, input, edits) => self.fit_update(object, input, edits),
            Action::UpdateMany(filter, _, input, edits) => {
                policy.accepts_filter(object, filter) && self.fit_update(object, input, edits)
            }
            Action::Upsert { key, id, create, update, edits } => {
                policy.accepts_key(object, key)
                    && key.fields().all(|name| policy.is_writable(Create, object, name))
                    && self.fit_create(object, id, create)
                    && self.fit_update(object, update.as_mut().unwrap_or(&mut WriteInput::default()), edits)
            }
            Action::Delete(_) => policy.offers(Delete, object),
            Action::DeleteMany(filter, _) => policy.offers(Delete, object) && policy.accepts_filter(object, filter),
        }
    }

    fn accepts_on_conflict(&self, object: &Object, on_conflict: &OnConflict) -> bool {
        let policy = self.policy;
        let is_writable = |name: &String| [Create, Update].iter().all(|right| self.has_input(*right, object, name));
        policy.offers(Update, object)
            && on_conflict.key.iter().flatten().all(|name| policy.is_open(object, name))
            && on_conflict.fields.iter().flatten().all(is_writable)
            && on_conflict.filter.iter().all(|filter| policy.accepts_filter(object, filter))
    }

    fn fit_create(&mut self, object: &Object, id: &mut Option<Id>, input: &mut WriteInput) -> bool {
        *id = id.take().or_else(|| client_id(self.world, object, self.rng));
        id.is_some() && self.fit_input(Create, object, input)
    }

    fn fit_update(&mut self, object: &Object, input: &mut WriteInput, edits: &mut UpdateOperators) -> bool {
        let is_editable = |name: &str| self.policy.is_open(object, name) && self.has_input(Update, object, name);
        edits.increments.retain(|(name, _)| is_editable(name));
        edits.factors.retain(|(name, _)| is_editable(name));
        edits.pushes.retain(|(name, _)| is_editable(name));
        edits.pulls.retain(|(name, _)| is_editable(name));
        self.fit_input(Update, object, input)
    }

    fn fit_input(&mut self, right: Right, object: &Object, input: &mut WriteInput) -> bool {
        let is_required = |name: &str| object.field(name).required && object.field(name).is_stored();
        let required = |input: &WriteInput| input.fields().filter(|name| is_required(name)).count();
        let required_before = required(input);
        input
            .values
            .retain(|(name, value)| self.has_input(right, object, name) && !(value.is_null() && is_required(name)));
        for (name, value) in &mut input.values {
            self.fit_value(object.field(name), value);
        }
        input.relations.retain_mut(|(name, write)| {
            // A create with all its relations would hardly ever be allowed.
            let is_kept = right == Update || is_required(name) || self.rng.percent(50);
            let is_readable = self.policy.field_rules(Read, object, name).is_none_or(|rules| !rules.is_empty());
            is_kept
                && (is_readable || right == Create)
                && self.has_input(right, object, name)
                && self.fit_relation(object.field(name), write)
        });
        // Every create here has an id, and only admins choose that of a user.
        let is_allowed = self.policy.offers(right, object) && (right == Update || object.name != ACCOUNT);
        is_allowed && (right == Update || required(input) == required_before)
    }

    fn has_input(&self, right: Right, object: &Object, name: &str) -> bool {
        let (declared, policy) = (object.field(name), self.policy);
        policy.is_writable(right, object, name) && (!declared.is_relation() || policy.offers(Read, declared.target()))
    }

    /// Removes embedded references to closed collections.
    fn fit_value(&self, declared: &Field, value: &mut Value) {
        match value {
            Value::List(items) => items.iter_mut().for_each(|item| self.fit_value(declared, item)),
            Value::Object(fields) => fields.retain(|name, _| self.policy.is_open(declared.target(), name)),
            _ => {}
        }
    }

    fn fit_relation(&mut self, declared: &Field, write: &mut RelationWrite) -> bool {
        let target = declared.target();
        match write {
            RelationWrite::One(_) => true,
            RelationWrite::Create(_, input) => self.fit_input(Create, target, input),
            RelationWrite::UpdateOne(input) => self.fit_input(Update, target, input),
            RelationWrite::DeleteOne => self.policy.offers(Delete, target),
            RelationWrite::ToMany(many) => {
                self.fit_many(declared, many);
                true
            }
        }
    }

    fn fit_many(&mut self, declared: &Field, many: &mut ToMany) {
        let (target, policy) = (declared.target(), self.policy);
        many.create.retain_mut(|(_, input)| self.fit_input(Create, target, input));
        many.connect_or_create.retain_mut(|each| {
            each.update.take_if(|input| !self.fit_input(Update, target, input));
            self.fit_input(Create, target, &mut each.create)
        });
        many.update.retain_mut(|(_, input)| self.fit_input(Update, target, input));
        many.delete.retain(|_| policy.offers(Delete, target));
        many.delete_many.take_if(|filter| !policy.offers(Delete, target) || !policy.accepts_filter(target, filter));
    }
}
