//! The expected effect and payload of each field of a mutation.

use super::access::require;
use super::query::Evaluator;
use super::world::{ErrorCode, World};
use crate::mutation::{Action, OnConflict, UpdateOperators, Write, WriteInput};
use crate::query::{Key, KeyPart};
use crate::rule::Right;
use crate::schema::{Object, SCHEMA};
use crate::value::{Document, Id, Value, equal, field};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use vivarium_oracle::Record;
use vivarium_oracle::filter::Where;
use vivarium_oracle::order::sort;

impl World {
    /// The world after a mutation, and the mutation's `data`.
    pub fn after(&self, writes: &[Write]) -> Result<(World, Json), ErrorCode> {
        let (mut world, mut data) = (self.clone(), json!({}));
        for (number, write) in writes.iter().enumerate() {
            // A duplicate key that is pending when a later field fails is reported first.
            let pending = world.duplicate_key();
            data[format!("w{number}")] = write.apply(&mut world).map_err(|code| pending.unwrap_or(code))?;
        }
        world.check_unique_keys()?;
        Ok((world, data))
    }
}

impl Write {
    /// Applies the write and returns the expected payload.
    pub fn apply(&self, world: &mut World) -> Result<Json, ErrorCode> {
        let mut payload = self.execute(world)?;
        if self.selections.is_empty() {
            payload.as_object_mut().unwrap().retain(|name, _| !name.starts_with("record"));
        }
        if !self.query.is_empty() {
            payload["query"] = Evaluator::new(&world.visible()).query(&self.query);
        }
        Ok(payload)
    }

    /// The records of the payload, which the caller must be able to read if it selects them.
    fn records(&self, world: &World, object: &Object, ids: &[Id]) -> Result<Vec<Json>, ErrorCode> {
        if self.selections.is_empty() {
            return Ok(Vec::new());
        }
        require(ids.iter().all(|id| world.is_visible(object, id)))?;
        let visible = world.visible();
        let record = |id: &Id| {
            let mut record = json!({ "itsId": id });
            let more = Evaluator::new(&visible).record(object, id, &[&self.selections]);
            record.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
            record
        };
        Ok(ids.iter().map(record).collect())
    }

    fn execute(&self, world: &mut World) -> Result<Json, ErrorCode> {
        let object = SCHEMA.object(&self.collection);
        if let (Action::Update(id, ..) | Action::Delete(id), Some(condition)) = (&self.action, &self.condition) {
            world.check_exists(object, id)?;
            if !condition.matches(world.visible().record(object, id)) {
                return Err("PRECONDITION_FAILED");
            }
        }
        // A failed mutation returns no ids, so its records get distinct placeholders. A random order reads all 20 bytes.
        let numbered = (0..).map(|number| format!("unknown{number:019}A"));
        let existing = world.records.get(&object.name).map(|all| all.keys().cloned().collect::<BTreeSet<Id>>());
        let mut unknown = numbered.filter(|id: &Id| !existing.as_ref().is_some_and(|existing| existing.contains(id)));
        let mut id_of =
            |given: &Option<Id>| given.clone().unwrap_or_else(|| unknown.next().expect("numbers do not end"));
        let shown_all = |world: &World, ids: &[Id]| self.records(world, object, ids);
        let shown = |world: &World, id: &Id| shown_all(world, std::slice::from_ref(id)).map(|mut all| all.pop());
        match &self.action {
            Action::CreateOne(given, change) => {
                let id = id_of(given);
                world.create(object, &id, change, None)?;
                Ok(json!({ "record": shown(world, &id)? }))
            }
            Action::Create(records, on_conflict) => {
                let mut ids: Vec<Id> = records.iter().map(|(given, _)| id_of(given)).collect();
                let mut affected = 0;
                for (id, (given, change)) in ids.iter_mut().zip(records) {
                    let existing = on_conflict
                        .as_ref()
                        .and_then(|on_conflict| on_conflict.existing(world, object, given.as_ref(), change))
                        .filter(|id| world.is_visible(object, id));
                    match (existing, on_conflict) {
                        (Some(existing), Some(on_conflict)) => {
                            affected += usize::from(on_conflict.overwrites(world, object, &existing, change)?);
                            *id = existing;
                        }
                        _ => {
                            world.create(object, id, change, None)?;
                            affected += 1;
                        }
                    }
                }
                let shown = shown_all(world, &ids)?;
                Ok(json!({ "records": shown, "affectedCount": affected }))
            }
            Action::Upsert { key, id: given, create, update, edits } => {
                let existing = match key {
                    Key::Id(id) => Some(id.clone()).filter(|id| world.get(&object.name, id).is_some()),
                    Key::Unique(parts) => {
                        let (name, _, part) = &parts[0];
                        let KeyPart::Scalar(scalar, _) = part else { panic!("keys are scalars here") };
                        let wanted = Value::scalar(scalar.clone());
                        let has = |record: &Document| equal(field(record, name), &wanted);
                        world.find_by_key(&object.name, std::slice::from_ref(name), has)
                    }
                };
                let existing = existing.filter(|id| world.is_visible(object, id));
                let created = existing.is_none();
                let id = match (existing, key) {
                    (Some(id), _) => {
                        world.permit(Right::Update, object, &id, &[])?;
                        let nothing = WriteInput::default();
                        if update.is_some() || !edits.increments.is_empty() {
                            world.update(object, &id, update.as_ref().unwrap_or(&nothing), edits)?;
                        }
                        id
                    }
                    (None, Key::Id(id)) => {
                        world.create(object, id, create, None)?;
                        id.clone()
                    }
                    (None, Key::Unique(_)) => {
                        let id = id_of(given);
                        world.create(object, &id, create, None)?;
                        id
                    }
                };
                Ok(json!({ "created": created, "record": shown(world, &id)? }))
            }
            Action::Update(id, change, edits) => {
                world.check_exists(object, id)?;
                world.update(object, id, change, edits)?;
                Ok(json!({ "record": shown(world, id)? }))
            }
            Action::UpdateMany(filter, max_affected, change, edits) => {
                let ids = matching(world, Right::Update, object, filter, *max_affected)?;
                for id in &ids {
                    world.update(object, id, change, edits)?;
                }
                let shown = shown_all(world, &ids)?;
                Ok(json!({ "records": shown, "affectedCount": ids.len() }))
            }
            Action::Delete(id) => {
                world.check_exists(object, id)?;
                let record = shown(world, id)?;
                world.permit_delete(object, id)?;
                world.delete(object, std::slice::from_ref(id))?;
                Ok(json!({ "deletedId": id, "record": record }))
            }
            Action::DeleteMany(filter, max_affected) => {
                let ids = matching(world, Right::Delete, object, filter, *max_affected)?;
                world.delete(object, &ids)?;
                Ok(json!({ "deletedIds": ids, "affectedCount": ids.len() }))
            }
        }
    }
}

/// The matching records to which the caller has a right, in id order.
fn matching(
    world: &World,
    right: Right,
    object: &Object,
    filter: &Where,
    max_affected: usize,
) -> Result<Vec<Id>, ErrorCode> {
    let visible = world.visible();
    let records = visible
        .scan(object)
        .into_iter()
        .filter(|record| filter.matches(*record) && world.has_right(right, object, record.id()));
    let ids: Vec<Id> = sort(records, &[]).iter().map(|(_, record)| record.id().to_owned()).collect();
    if ids.len() > max_affected { Err("AFFECTED_LIMIT_EXCEEDED") } else { Ok(ids) }
}

impl OnConflict {
    /// The record that has the key already.
    fn existing(&self, world: &World, object: &Object, id: Option<&Id>, change: &WriteInput) -> Option<Id> {
        let Some(key) = &self.key else {
            return id.filter(|id| world.get(&object.name, id).is_some()).cloned();
        };
        let given = |name: &String| change.values.iter().find(|(given, _)| given == name).map(|(_, value)| value);
        let is_hidden = |name: &String| matches!(given(name), Some(Value::Reference(id)) if !world.is_visible(object.field(name).target(), id));
        if key.iter().any(is_hidden) {
            return None;
        }
        let has = |record: &Document| {
            key.iter().all(|name| given(name).is_some_and(|given| equal(given, field(record, name))))
        };
        world.find_by_key(&object.name, key, has)
    }

    /// Applies the action to a conflicting record. Returns whether it was written.
    fn overwrites(
        &self,
        world: &mut World,
        object: &Object,
        existing: &Id,
        change: &WriteInput,
    ) -> Result<bool, ErrorCode> {
        let matches = |filter: &Where| filter.matches(world.visible().record(object, existing));
        if !self.update || !self.filter.as_ref().is_none_or(matches) {
            return Ok(false);
        }
        let (whole, mut change) = (change, change.clone());
        if let Some(fields) = &self.fields {
            change.values.retain(|(name, _)| fields.contains(name));
            let is_own = |name: &str| object.field(name).is_own_reference();
            change.relations.retain(|(name, _)| fields.contains(name) && is_own(name));
        }
        let change = world.without_null_over_null(object, existing, &change);
        world.permit(Right::Update, object, existing, &Vec::from_iter(change.fields()))?;
        // The whole input must be valid, even the fields that are not written.
        world.check_embedded_references(whole)?;
        world.update(object, existing, &change, &UpdateOperators::default())?;
        Ok(true)
    }
}
