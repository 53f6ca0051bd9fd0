//! The expected effect and payload of each field of a mutation.

use super::query::Evaluator;
use super::world::{ErrorCode, World};
use crate::mutation::{Action, OnConflict, UpdateOperators, Write, WriteInput};
use crate::query::{Key, KeyPart};
use crate::schema::{Object, SCHEMA};
use crate::value::{Document, Id, Value, equal, field};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use vivarium_oracle::Record;
use vivarium_oracle::filter::Where;
use vivarium_oracle::order::sort;

impl Write {
    /// Applies the write and returns the expected payload.
    pub fn apply(&self, world: &mut World) -> Result<Json, ErrorCode> {
        let mut payload = self.execute(world)?;
        if !self.query.is_empty() {
            payload["query"] = Evaluator::new(world).query(&self.query);
        }
        Ok(payload)
    }

    fn execute(&self, world: &mut World) -> Result<Json, ErrorCode> {
        let object = SCHEMA.object(&self.collection);
        if let (Action::Update(id, ..) | Action::Delete(id), Some(condition)) = (&self.action, &self.condition) {
            world.get(&object.name, id).ok_or("NOT_FOUND")?;
            if !condition.matches(world.record(object, id)) {
                return Err("PRECONDITION_FAILED");
            }
        }
        // A failed mutation returns no ids, so its records get distinct placeholders.
        let numbered = (0..).map(|number| format!("unknown{number:05}"));
        let existing = world.records.get(&object.name).map(|all| all.keys().cloned().collect::<BTreeSet<Id>>());
        let mut unknown = numbered.filter(|id: &Id| !existing.as_ref().is_some_and(|existing| existing.contains(id)));
        let mut id_of =
            |given: &Option<Id>| given.clone().unwrap_or_else(|| unknown.next().expect("numbers do not end"));
        let shown = |world: &World, id: &Id| {
            let mut record = json!({ "itsId": id });
            let evaluator = Evaluator::new(world);
            let more = evaluator.record(object, id, &[&self.selections]);
            record.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
            record
        };
        match &self.action {
            Action::CreateOne(given, change) => {
                let id = id_of(given);
                world.create(object, &id, change, None)?;
                Ok(json!({ "record": shown(world, &id) }))
            }
            Action::Create(records, on_conflict) => {
                let mut ids: Vec<Id> = records.iter().map(|(given, _)| id_of(given)).collect();
                let mut affected = 0;
                for (id, (given, change)) in ids.iter_mut().zip(records) {
                    let existing = on_conflict
                        .as_ref()
                        .and_then(|on_conflict| on_conflict.existing(world, object, given.as_ref(), change));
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
                let shown: Vec<Json> = ids.iter().map(|id| shown(world, id)).collect();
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
                let created = existing.is_none();
                let id = match (existing, key) {
                    (Some(id), _) => {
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
                Ok(json!({ "created": created, "record": shown(world, &id) }))
            }
            Action::Update(id, change, edits) => {
                world.update(object, id, change, edits)?;
                Ok(json!({ "record": shown(world, id) }))
            }
            Action::UpdateMany(filter, max_affected, change, edits) => {
                let ids = matching(world, object, filter, *max_affected)?;
                for id in &ids {
                    world.update(object, id, change, edits)?;
                }
                let shown: Vec<Json> = ids.iter().map(|id| shown(world, id)).collect();
                Ok(json!({ "records": shown, "affectedCount": ids.len() }))
            }
            Action::Delete(id) => {
                if world.get(&object.name, id).is_none() {
                    return Err("NOT_FOUND");
                }
                let record = shown(world, id);
                world.delete(object, std::slice::from_ref(id))?;
                Ok(json!({ "deletedId": id, "record": record }))
            }
            Action::DeleteMany(filter, max_affected) => {
                let ids = matching(world, object, filter, *max_affected)?;
                world.delete(object, &ids)?;
                Ok(json!({ "deletedIds": ids, "affectedCount": ids.len() }))
            }
        }
    }
}

/// The matching records, in id order.
fn matching(world: &World, object: &Object, filter: &Where, max_affected: usize) -> Result<Vec<Id>, ErrorCode> {
    let records = world.scan(object).into_iter().filter(|record| filter.matches(*record));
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
        let matches = |filter: &Where| filter.matches(world.record(object, existing));
        if !self.update || !self.filter.as_ref().is_none_or(matches) {
            return Ok(false);
        }
        let mut change = change.clone();
        if let Some(fields) = &self.fields {
            change.values.retain(|(name, _)| fields.contains(name));
            let is_own = |name: &str| object.field(name).is_own_reference();
            change.relations.retain(|(name, _)| fields.contains(name) && is_own(name));
        }
        world.update(object, existing, &change, &UpdateOperators::default())?;
        Ok(true)
    }
}
