//! The expected contents of the database, as plain maps: records, links, and unique keys.

use super::access::Permit;
use super::policy::Policy;
use crate::mutation::UpdateOperators;
use crate::rule::Right;
use crate::schema::{Field, Kind, Object, SCHEMA};
use crate::value::{Document, Id, Value, equal, field};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use vivarium_oracle::relation::{self, Deletion, OnDelete, Reference};
use vivarium_oracle::scalar::{self, Comparable};

/// All records and links.
#[derive(Clone, Debug, Default)]
pub struct World {
    pub records: BTreeMap<String, BTreeMap<Id, Document>>,
    pub links: BTreeMap<String, BTreeSet<(Id, Id)>>,
    /// The caller's rules; `None` for an admin.
    pub policy: Option<Rc<Policy>>,
    /// Records, each with a hidden record that its unique key refers to. As documented, that key still finds it.
    pub hidden_key_parts: BTreeSet<(Id, Id)>,
    /// The permit under which the current mutation last wrote each record, by collection and id.
    pub(super) permits: BTreeMap<(String, Id), Permit>,
    /// For each unique key written by the current mutation: its sequence number, and the error if it stays duplicated.
    claims: BTreeMap<Claim, (usize, ErrorCode)>,
}

/// A collection, a record, and the fields of a unique key.
type Claim = (String, Id, Vec<String>);

/// The name of a link table, and a pair in it.
pub(super) type Link = (String, (Id, Id));

/// The code of an error.
pub type ErrorCode = &'static str;

impl World {
    pub fn all(&self, collection: &str) -> impl Iterator<Item = (&Id, &Document)> {
        self.records.get(collection).into_iter().flatten()
    }

    /// The records of a collection, or of all members of an abstract type.
    pub fn all_of<'w>(&'w self, object: &'w Object) -> impl Iterator<Item = (&'w Id, &'w Document)> {
        let own = std::slice::from_ref(&object.name);
        let names = if object.members.is_empty() { own } else { object.members.as_slice() };
        names.iter().flat_map(|name| self.all(name))
    }

    pub fn get(&self, collection: &str, id: &str) -> Option<&Document> {
        self.records.get(collection)?.get(id)
    }

    /// The target of a to-one relation.
    pub fn related(&self, object: &Object, id: &str, name: &str) -> Option<Id> {
        let relation = object.field(name);
        match &relation.kind {
            Kind::Reference { .. } => match field(self.get(&object.name, id)?, name) {
                Value::Reference(id) => Some(id.clone()),
                _ => None,
            },
            Kind::InverseToOne { field } => self.referrer(&relation.of, field, id),
            _ => panic!("{name} leads to many"),
        }
    }

    /// The targets of a to-many relation, in no particular order.
    pub fn relatives(&self, object: &Object, id: &str, name: &str) -> Vec<Id> {
        let relation = object.field(name);
        match &relation.kind {
            Kind::InverseToMany { field } => self.referring(&relation.of, field, id),
            Kind::Links { name, forward } => linked(self.links.get(name).into_iter().flatten(), *forward, id).collect(),
            _ => panic!("{name} leads to one"),
        }
    }

    pub fn referring(&self, collection: &str, name: &str, id: &str) -> Vec<Id> {
        let refers = |record: &Document| matches!(field(record, name), Value::Reference(to) if to == id);
        self.all(collection).filter(|(_, record)| refers(record)).map(|(id, _)| id.clone()).collect()
    }

    /// The record whose field refers to an id; of several, the one that was set last.
    pub fn referrer(&self, collection: &str, name: &str, id: &str) -> Option<Id> {
        let key = [name.to_owned()];
        self.referring(collection, name, id).into_iter().max_by_key(|holder| self.claimed(collection, holder, &key))
    }

    /// The record with a unique key; among duplicates, the one that got it last.
    pub fn find_by_key(&self, collection: &str, key: &[String], has: impl Fn(&Document) -> bool) -> Option<Id> {
        let all = self.all(collection).filter(|(_, record)| has(record)).map(|(id, _)| id);
        all.max_by_key(|id| self.claimed(collection, id, key)).cloned()
    }

    fn claimed(&self, collection: &str, id: &str, key: &[String]) -> usize {
        self.claims.get(&(collection.to_owned(), id.to_owned(), key.to_vec())).map_or(0, |(when, _)| *when)
    }

    /// Checks the deferred unique constraints at the end of a mutation.
    pub fn check_unique_keys(&mut self) -> Result<(), ErrorCode> {
        let duplicate = self.duplicate_key();
        self.claims.clear();
        self.permits.clear();
        duplicate.map_or(Ok(()), Err)
    }

    /// The error of the first unique key that the current mutation has left duplicated.
    pub fn duplicate_key(&self) -> Option<ErrorCode> {
        let mut first: Option<(usize, ErrorCode)> = None;
        for ((collection, id, key), claim) in &self.claims {
            let Some(record) = self.get(collection, id) else { continue };
            let has = |other: &Document| key.iter().all(|name| equal(field(record, name), field(other, name)));
            let others = self.all(collection).filter(|(other, values)| *other != id && has(values));
            let others: Vec<usize> = others.map(|(other, _)| self.claimed(collection, other, key)).collect();
            let is_last = others.iter().all(|other| *other < claim.0);
            if !others.is_empty() && is_last && first.is_none_or(|first| claim.0 < first.0) {
                first = Some(*claim);
            }
        }
        first.map(|(_, code)| code)
    }

    /// A required one-to-one reference could not be cleared for its replacement. If the duplicate remains, the error is
    /// a reference violation.
    pub fn report_as_reference_violation(&mut self, collection: &str, name: &str, id: &str) {
        let key = vec![name.to_owned()];
        let Some(last) = self.referrer(collection, name, id) else { return };
        if let Some(claim) = self.claims.get_mut(&(collection.to_owned(), last, key)) {
            claim.1 = "REFERENCE_VIOLATION";
        }
    }

    /// Checks a record, and writes it together with `links`.
    pub(super) fn write(
        &mut self,
        object: &Object,
        id: &str,
        mut record: Document,
        permit: &Permit,
        links: &[Link],
    ) -> Result<(), ErrorCode> {
        super::computed::compute(object, &mut record);
        permit.check(Some(self.draft(object, id, &record, links)))?;
        let one_to_one = || object.fields.iter().filter(|one| matches!(one.kind, Kind::Reference { unique: true, .. }));
        let has =
            |other: &Document, key: &[String]| key.iter().all(|name| equal(field(&record, name), field(other, name)));
        let mut keys = object.keys.clone();
        keys.extend(one_to_one().map(|one| vec![one.name.clone()]));
        keys.retain(|key| self.get(&object.name, id).is_none_or(|before| !has(before, key)));
        // A key may be shared until the mutation ends only with a record that the caller can change.
        let holders = keys.iter().filter_map(|key| self.find_by_key(&object.name, key, |other| has(other, key)));
        if holders.into_iter().any(|holder| !self.may_change(object, &holder)) {
            return Err("UNIQUE_VIOLATION");
        }
        for one in one_to_one().filter(|one| !one.required) {
            if let Value::Reference(to) = field(&record, &one.name) {
                for other in self.referring(&object.name, &one.name, to).iter().filter(|other| *other != id) {
                    self.set_reference(object, other, &one.name, None)?;
                }
            }
        }
        for key in keys {
            let when = self.claims.values().map(|(when, _)| *when).max().unwrap_or(0) + 1;
            self.claims.insert((object.name.clone(), id.to_owned(), key), (when, "UNIQUE_VIOLATION"));
        }
        self.records.entry(object.name.clone()).or_default().insert(id.to_owned(), record);
        for (name, pair) in links {
            self.links.entry(name.clone()).or_default().insert(pair.clone());
        }
        Ok(())
    }

    /// Sets or clears a reference.
    pub fn set_reference(
        &mut self,
        object: &Object,
        holder: &str,
        name: &str,
        to: Option<&str>,
    ) -> Result<(), ErrorCode> {
        let permit = self.permit(Right::Update, object, holder, &[name])?;
        if to.is_none() && object.field(name).required {
            return Err("REFERENCE_VIOLATION");
        }
        let mut record = self.get(&object.name, holder).unwrap().clone();
        record.insert(name.to_owned(), to.map_or(Value::Null, |to| Value::Reference(to.to_owned())));
        self.write(object, holder, record, &permit, &[])
    }

    /// Deletes records and applies `onDelete` to others.
    pub fn delete(&mut self, object: &Object, ids: &[Id]) -> Result<(), ErrorCode> {
        if ids.iter().any(|id| self.get(&object.name, id).is_none()) {
            return Err("NOT_FOUND");
        }
        let deletion = relation::delete(ids.iter().cloned().collect(), self.references());
        let Deletion { deleted, set_null } = deletion.ok_or("REFERENCE_VIOLATION")?;
        for reference in set_null {
            let record = self.records.values_mut().find_map(|records| records.get_mut(&reference.from)).unwrap();
            clear_references(record.get_mut(reference.field).unwrap(), &deleted);
        }
        for records in self.records.values_mut() {
            records.retain(|id, _| !deleted.contains(id));
        }
        for pairs in self.links.values_mut() {
            pairs.retain(|(one, other)| !deleted.contains(one) && !deleted.contains(other));
        }
        Ok(())
    }

    /// Every reference in the world, including those inside embedded values.
    fn references(&self) -> Vec<Reference<'static, Id>> {
        let mut found = Vec::new();
        for object in SCHEMA.collections() {
            for (id, record) in self.all(&object.name) {
                for declared in &object.fields {
                    let reference =
                        |(to, on_delete)| Reference { from: id.clone(), field: &declared.name, to, on_delete };
                    found.extend(references_in(declared, field(record, &declared.name)).into_iter().map(reference));
                }
            }
        }
        found
    }
}

impl UpdateOperators {
    pub fn apply(&self, object: &Object, record: &mut Document) -> Result<(), ErrorCode> {
        for (name, by) in self.increments.iter().chain(&self.factors) {
            let Value::Scalar(scalar) = field(record, name) else { return Err("BAD_USER_INPUT") };
            let Comparable::Int(existing) = scalar.comparable else { panic!("{name} is a whole number") };
            let is_factor = self.factors.iter().any(|(field, _)| field == name);
            let sum = if is_factor { existing.checked_mul(*by) } else { existing.checked_add(*by) };
            let sum = sum.ok_or("BAD_USER_INPUT")?;
            let is_big = object.field(name).of == "BigInt";
            if !is_big && i32::try_from(sum).is_err() {
                return Err("BAD_USER_INPUT");
            }
            record.insert(name.clone(), Value::scalar(if is_big { scalar::big_int(sum) } else { scalar::int(sum) }));
        }
        for (name, pulled) in &self.pulls {
            if let Some(Value::List(list)) = record.get_mut(name) {
                list.retain(|element| !pulled.iter().any(|pulled| equal(element, pulled)));
            }
        }
        for (name, pushed) in &self.pushes {
            let entry = record.entry(name.clone()).or_insert(Value::Null);
            match entry {
                Value::List(list) => list.extend(pushed.iter().cloned()),
                entry => *entry = Value::List(pushed.clone()),
            }
        }
        Ok(())
    }
}

/// The other ends of those pairs that have `id` on one side.
pub(super) fn linked<'a>(
    pairs: impl Iterator<Item = &'a (Id, Id)>,
    forward: bool,
    id: &str,
) -> impl Iterator<Item = Id> {
    let ends = pairs.map(move |(one, other)| if forward { (one, other) } else { (other, one) });
    ends.filter(move |(here, _)| *here == id).map(|(_, there)| there.clone())
}

fn references_in(declared: &Field, value: &Value) -> Vec<(Id, OnDelete)> {
    match (value, &declared.kind) {
        (Value::Reference(id), Kind::Reference { on_delete, .. }) => vec![(id.clone(), *on_delete)],
        (Value::List(items), _) => items.iter().flat_map(|item| references_in(declared, item)).collect(),
        (Value::Object(fields), _) => {
            fields.iter().flat_map(|(name, value)| references_in(declared.target().field(name), value)).collect()
        }
        _ => Vec::new(),
    }
}

pub(super) fn clear_references(value: &mut Value, other: &BTreeSet<Id>) {
    match value {
        Value::Reference(id) if other.contains(id) => *value = Value::Null,
        Value::List(items) => items.iter_mut().for_each(|item| clear_references(item, other)),
        Value::Object(fields) => fields.values_mut().for_each(|item| clear_references(item, other)),
        Value::Reference(_) | Value::Null | Value::Scalar(_) => {}
    }
}
