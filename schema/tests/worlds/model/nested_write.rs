//! Creates and updates, with their nested writes, applied one record at a time.
//!
//! A failed write leaves the world half changed; the caller discards it.

use super::access::Permit;
use super::world::{ErrorCode, Link, World};
use crate::mutation::{ConnectOrCreate, RelationWrite, ToMany, UpdateOperators, WriteInput};
use crate::rule::Right;
use crate::schema::{Field, Kind, Object, SCHEMA};
use crate::value::{Document, Id, Value, field};
use std::collections::BTreeSet;
use vivarium_oracle::Record;
use vivarium_oracle::relation::Relink;

/// The parent of a nested create: its type, relation field and id.
pub type Parent<'a> = (&'a Object, &'a Field, &'a str);

impl World {
    /// Creates a record: after the nested records that it references, before all others.
    pub fn create(
        &mut self,
        object: &Object,
        id: &str,
        change: &WriteInput,
        parent: Option<Parent<'_>>,
    ) -> Result<(), ErrorCode> {
        let created = self.create_referenced(object, change)?;
        let mut record: Document = change.values.iter().cloned().collect();
        record.extend(created);
        let mut links = Vec::new();
        match parent.map(|(_, declared, from)| (&declared.kind, from)) {
            Some((Kind::InverseToOne { field } | Kind::InverseToMany { field }, from)) => {
                record.insert(field.clone(), Value::Reference(from.to_owned()));
            }
            Some((Kind::Links { name, forward }, from)) => links.push((name.clone(), pair(*forward, from, id))),
            _ => {}
        }
        let permit = self.permit(Right::Create, object, id, &Vec::from_iter(record.keys().map(String::as_str)))?;
        if self.get(&object.name, id).is_some() {
            return Err("UNIQUE_VIOLATION");
        }
        self.check_embedded_references(change)?;
        let (connected, far_ends) = self.first_links(object, id, change)?;
        links.extend(connected);
        self.check_own_references(object, change)?;
        self.write(object, id, record, &permit, &links)?;
        self.permits.insert((object.name.clone(), id.to_owned()), permit);
        far_ends.iter().try_for_each(|permit| self.confirm(permit))?;
        if let Some((parent, Field { kind: Kind::Links { .. }, .. }, from)) = parent {
            self.reconfirm(parent, from)?;
        }
        // Connects run before nested creates.
        for (name, relate) in &change.relations {
            if let (Kind::Links { .. }, RelationWrite::ToMany(many)) = (&object.field(name).kind, relate) {
                let rest = ToMany { connect_or_create: many.connect_or_create.clone(), ..ToMany::default() };
                self.relate_many(object, id, name, &rest)?;
            } else if let RelationWrite::ToMany(many) = relate {
                let connects = ToMany { create: Vec::new(), ..many.as_ref().clone() };
                self.relate_many(object, id, name, &connects)?;
            } else if let RelationWrite::One(_) = relate {
                self.relate(object, id, name, relate)?;
            }
        }
        for (name, relate) in &change.relations {
            let declared = object.field(name);
            let created: Vec<(&Id, &WriteInput)> = match relate {
                RelationWrite::ToMany(many) => many.create.iter().map(|(id, change)| (id, change)).collect(),
                RelationWrite::Create(id, change) if !declared.is_own_reference() => vec![(id, change.as_ref())],
                _ => Vec::new(),
            };
            for (new, change) in created {
                self.create(declared.target(), new, change, Some((object, declared, id)))?;
            }
        }
        Ok(())
    }

    /// The links that a new record connects, which its rule can read, and the permits of their far ends.
    fn first_links(
        &self,
        object: &Object,
        id: &str,
        change: &WriteInput,
    ) -> Result<(Vec<Link>, Vec<Permit>), ErrorCode> {
        let (mut links, mut permits) = (Vec::new(), Vec::new());
        for (name, relate) in &change.relations {
            let declared = object.field(name);
            let (Kind::Links { name, forward }, RelationWrite::ToMany(many)) = (&declared.kind, relate) else {
                continue;
            };
            for other in &many.connect {
                // Only an admin can link a new record to itself.
                if other != id || self.policy.is_some() {
                    self.check_exists(declared.target(), other)?;
                }
                permits.push(self.permit(Right::Link, declared.target(), other, &[])?);
                links.push((name.clone(), pair(*forward, id, other)));
            }
        }
        Ok((links, permits))
    }

    pub fn update(
        &mut self,
        object: &Object,
        id: &str,
        change: &WriteInput,
        edits: &UpdateOperators,
    ) -> Result<(), ErrorCode> {
        let change = &self.without_null_over_null(object, id, change);
        let permit = self.permit(Right::Update, object, id, &Vec::from_iter(change.fields().chain(edits.fields())))?;
        self.check_embedded_references(change)?;
        // What is hidden is decided before any nested write.
        let stored =
            |name| self.get(&object.name, id).filter(|_| !self.is_masked(object, id, name)).map(|it| field(it, name));
        let values = change.values.iter().map(|(name, value)| {
            Ok((name.clone(), self.carry_over(object.field(name), stored(name).unwrap_or(&Value::Null), value)?))
        });
        let values: Result<Vec<(String, Value)>, ErrorCode> = values.collect();
        let created = self.create_referenced(object, change)?;
        let Some(mut record) = self.get(&object.name, id).cloned() else { return Err("NOT_FOUND") };
        let mut targets = Vec::new();
        for (name, relate) in &change.relations {
            if object.field(name).is_own_reference()
                && matches!(relate, RelationWrite::UpdateOne(_) | RelationWrite::DeleteOne)
            {
                let Value::Reference(other) = field(&record, name) else { return Err("NOT_FOUND") };
                self.check_exists(object.field(name).target(), other)?;
                targets.push((name, relate, other.clone()));
            }
        }
        record.extend(created);
        for (name, relate, other) in &targets {
            if let RelationWrite::DeleteOne = relate {
                self.permit_delete(object.field(name).target(), other)?;
                record.insert((*name).clone(), Value::Null);
            }
        }
        record.extend(values?);
        self.check_own_references(object, change)?;
        edits.apply(object, &mut record)?;
        self.write(object, id, record, &permit, &[])?;
        self.permits.insert((object.name.clone(), id.to_owned()), permit);
        for (name, relate, other) in targets {
            let target = object.field(name).target();
            self.change_related(target, relate, &other)?;
            self.check_not_deleted(object, id)?;
        }
        for (name, relate) in &change.relations {
            if !object.field(name).is_own_reference() {
                self.relate(object, id, name, relate)?;
            }
        }
        Ok(())
    }

    /// Runs the nested creates of references that the record stores.
    fn create_referenced(&mut self, object: &Object, change: &WriteInput) -> Result<Vec<(String, Value)>, ErrorCode> {
        let mut created = Vec::new();
        for (name, relate) in &change.relations {
            let declared = object.field(name);
            if let (true, RelationWrite::Create(id, change)) = (declared.is_own_reference(), relate) {
                self.create(declared.target(), id, change, None)?;
                created.push((name.clone(), Value::Reference(id.clone())));
            }
        }
        Ok(created)
    }

    /// Checks that the targets of references inside embedded values exist.
    pub(super) fn check_embedded_references(&self, change: &WriteInput) -> Result<(), ErrorCode> {
        let is_own = |value: &Value| matches!(value, Value::Reference(_));
        let inside = change.values.iter().map(|(_, value)| value).filter(|value| !is_own(value));
        let all = inside.flat_map(|value| self.ids_in(value)).all(|id| self.exists_in_any_collection(&id));
        if all { Ok(()) } else { Err("REFERENCE_VIOLATION") }
    }

    fn check_own_references(&self, object: &Object, change: &WriteInput) -> Result<(), ErrorCode> {
        for (name, value) in &change.values {
            if let Value::Reference(id) = value {
                self.check_exists(object.field(name).target(), id)?;
            }
        }
        Ok(())
    }

    fn ids_in(&self, value: &Value) -> Vec<Id> {
        match value {
            Value::Reference(id) => vec![id.clone()],
            Value::List(items) => items.iter().flat_map(|item| self.ids_in(item)).collect(),
            Value::Object(fields) => fields.values().flat_map(|item| self.ids_in(item)).collect(),
            Value::Null | Value::Scalar(_) => Vec::new(),
        }
    }

    fn exists_in_any_collection(&self, id: &str) -> bool {
        SCHEMA.collections().any(|object| self.is_visible(object, id))
    }

    /// A hidden record does not exist for the caller.
    pub(super) fn check_exists(&self, object: &Object, id: &str) -> Result<(), ErrorCode> {
        if self.is_visible(object, id) { Ok(()) } else { Err("NOT_FOUND") }
    }

    /// A nested delete must not cascade to its parent.
    fn check_not_deleted(&self, object: &Object, id: &str) -> Result<(), ErrorCode> {
        if self.get(&object.name, id).is_some() { Ok(()) } else { Err("BAD_USER_INPUT") }
    }

    fn change_related(&mut self, target: &Object, relate: &RelationWrite, other: &Id) -> Result<(), ErrorCode> {
        match relate {
            RelationWrite::UpdateOne(change) => self.update(target, other, change, &UpdateOperators::default()),
            _ => self.delete(target, std::slice::from_ref(other)),
        }
    }

    fn relate(&mut self, object: &Object, id: &str, name: &str, relate: &RelationWrite) -> Result<(), ErrorCode> {
        let declared = object.field(name);
        let target = declared.target();
        let Kind::InverseToOne { field } = &declared.kind else {
            let RelationWrite::ToMany(many) = relate else { panic!("{relate:?} is no change of {name}") };
            return self.relate_many(object, id, name, many);
        };
        if let RelationWrite::One(Some(wanted)) = relate {
            self.check_exists(target, wanted)?;
        }
        let existing = self.referrer(&declared.of, field, id).filter(|holder| self.is_visible(target, holder));
        // A required reference cannot be cleared: it stays as a duplicate until a later write moves it.
        let stays = target.field(field).required && !matches!(relate, RelationWrite::One(None));
        match relate {
            RelationWrite::UpdateOne(_) | RelationWrite::DeleteOne => {
                let Some(existing) = existing else { return Err("NOT_FOUND") };
                if let RelationWrite::DeleteOne = relate {
                    self.permit_delete(target, &existing)?;
                }
                self.change_related(target, relate, &existing)?;
                self.check_not_deleted(object, id)
            }
            RelationWrite::One(wanted) if existing == *wanted => Ok(()),
            _ => {
                if let Some(existing) = existing.as_ref().filter(|_| !stays) {
                    self.set_reference(target, existing, field, None)?;
                }
                match relate {
                    RelationWrite::One(Some(wanted)) => self.set_reference(target, wanted, field, Some(id))?,
                    RelationWrite::Create(new, change) => {
                        self.create(target, new, change, Some((object, declared, id)))?;
                    }
                    _ => {}
                }
                if existing.is_some() && stays {
                    self.report_as_reference_violation(&declared.of, field, id);
                }
                Ok(())
            }
        }
    }

    fn relate_many(&mut self, object: &Object, id: &str, name: &str, many: &ToMany) -> Result<(), ErrorCode> {
        let declared = object.field(name);
        let target = declared.target();
        let added = || many.set.iter().flatten().chain(&many.connect);
        let updated = || many.update.iter().map(|(id, _)| id);
        for named in added().chain(updated()).chain(&many.delete).chain(&many.disconnect) {
            self.check_exists(target, named)?;
        }
        let deleted: BTreeSet<&Id> = many.delete.iter().collect();
        let twice = updated().collect::<BTreeSet<_>>().len() < many.update.len() || deleted.len() < many.delete.len();
        if twice || updated().chain(added()).chain(&many.disconnect).any(|id| deleted.contains(id)) {
            return Err("BAD_USER_INPUT");
        }
        let related = self.relatives(object, id, name);
        if updated().chain(&many.delete).any(|id| !related.contains(id)) {
            return Err("NOT_FOUND");
        }
        for (other, change) in &many.update {
            self.update(target, other, change, &UpdateOperators::default())?;
        }
        let mut to_delete: BTreeSet<Id> = many.delete.iter().cloned().collect();
        if let Some(filter) = &many.delete_many {
            let visible = self.visible();
            let matches = |other: &Id| {
                filter.matches(visible.record(target, other)) && self.has_right(Right::Delete, target, other)
            };
            to_delete.extend(self.visible_relatives(object, id, name).into_iter().filter(matches));
        }
        if !to_delete.is_empty() {
            let to_delete: Vec<Id> = to_delete.into_iter().collect();
            to_delete.iter().try_for_each(|other| self.permit_delete(target, other))?;
            self.delete(target, &to_delete)?;
        }
        self.check_not_deleted(object, id)?;
        for other in added() {
            self.get(&target.name, other).ok_or("NOT_FOUND")?;
        }
        let (parent, mut with_found, mut missing) = ((object, declared, id), many.clone(), Vec::new());
        for each in &many.connect_or_create {
            if self.update_if_found(target, each)? {
                with_found.connect.push(each.id.clone())
            } else {
                missing.push(each)
            }
        }
        self.connect(parent, &with_found)?;
        for (new, change) in &many.create {
            self.create(target, new, change, Some(parent))?;
        }
        for each in missing {
            if self.update_if_found(target, each)? {
                self.connect(parent, &ToMany { connect: vec![each.id.clone()], ..ToMany::default() })?;
            } else {
                self.create(target, &each.id, &each.create, Some(parent))?;
            }
        }
        Ok(())
    }

    fn update_if_found(&mut self, target: &Object, wanted: &ConnectOrCreate) -> Result<bool, ErrorCode> {
        let is_found = self.is_visible(target, &wanted.id);
        if let Some(update) = wanted.update.as_ref().filter(|_| is_found) {
            self.update(target, &wanted.id, update, &UpdateOperators::default())?;
        }
        Ok(is_found)
    }

    /// Applies `set`, `disconnect` and `connect`.
    fn connect(&mut self, (object, declared, id): Parent<'_>, many: &ToMany) -> Result<(), ErrorCode> {
        let target = declared.target();
        let relink = Relink { set: many.set.as_deref(), connect: &many.connect, disconnect: &many.disconnect };
        let related = self.relatives(object, id, &declared.name);
        let mut added = Vec::from_iter(relink.added());
        added.retain(|other| !related.contains(other));
        let mut removed = relink.removed(related);
        removed.retain(|other| self.is_visible(target, other) || many.disconnect.contains(other));
        // Each record is checked as it is written, so the order counts.
        added.sort_by_cached_key(|other| self.record(target, other).id_sort_key());
        match many.set {
            Some(_) => removed.sort_by_cached_key(|other| self.record(target, other).id_sort_key()),
            None => removed.sort_by_key(|other| many.disconnect.iter().position(|named| named == other)),
        }
        match &declared.kind {
            Kind::InverseToMany { field } => {
                for other in &removed {
                    self.set_reference(target, other, field, None)?;
                }
                for other in added {
                    self.set_reference(target, other, field, Some(id))?;
                }
            }
            Kind::Links { name, forward } => {
                let far_ends = removed
                    .iter()
                    .chain(added.iter().copied())
                    .map(|other| self.permit(Right::Link, target, other, &[]));
                let far_ends = far_ends.collect::<Result<Vec<Permit>, ErrorCode>>()?;
                let pairs = self.links.entry(name.clone()).or_default();
                for other in &removed {
                    pairs.remove(&pair(*forward, id, other));
                }
                for other in added {
                    pairs.insert(pair(*forward, id, other));
                }
                far_ends.iter().try_for_each(|permit| self.confirm(permit))?;
                self.reconfirm(object, id)?;
            }
            _ => panic!("{} leads to one", declared.name),
        }
        Ok(())
    }
}

/// The two ends of a link, in the relation's order.
fn pair(forward: bool, here: &str, there: &str) -> (Id, Id) {
    if forward { (here.to_owned(), there.to_owned()) } else { (there.to_owned(), here.to_owned()) }
}
