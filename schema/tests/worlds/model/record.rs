//! The oracle's view of the world's records.

use super::world::{Link, World, linked};
use crate::schema::{Field, Kind, Object, SCHEMA};
use crate::value::{Document, Value, field};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use std::collections::BTreeSet;
use vivarium_oracle::{FieldValue, Record};

/// The leading bytes of an id, which identify its collection.
const COLLECTION_BYTES: usize = 4;

/// A record or an embedded value.
#[derive(Clone, Copy)]
pub struct RecordRef<'a> {
    world: &'a World,
    object: &'a Object,
    id: Option<&'a str>,
    values: &'a Document,
    /// Links that only this record has so far.
    new_links: &'a [Link],
}

impl World {
    /// An existing record of a collection or an abstract type.
    pub fn record<'a>(&'a self, object: &'a Object, id: &str) -> RecordRef<'a> {
        let object = self.collection_of(object, id);
        let (id, values) = self.records[&object.name].get_key_value(id).expect("the record exists");
        RecordRef { world: self, object, id: Some(id), values, new_links: &[] }
    }

    /// The next version of a record, which the world does not contain yet.
    pub(super) fn draft<'a>(
        &'a self,
        object: &'a Object,
        id: &'a str,
        values: &'a Document,
        new_links: &'a [Link],
    ) -> RecordRef<'a> {
        RecordRef { world: self, object, id: Some(id), values, new_links }
    }

    /// All records of a collection or an abstract type.
    pub fn scan<'a>(&'a self, object: &'a Object) -> Vec<RecordRef<'a>> {
        self.all_of(object).map(|(id, _)| self.record(object, id)).collect()
    }

    /// The concrete type of a record.
    pub fn collection_of<'a>(&self, object: &'a Object, id: &str) -> &'a Object {
        object.members.iter().find(|name| self.get(name, id).is_some()).map_or(object, |name| SCHEMA.object(name))
    }
}

impl<'a> RecordRef<'a> {
    /// The targets of a to-many relation.
    pub fn relatives(self, name: &str) -> Vec<Self> {
        let target = self.object.field(name).target();
        let mut ids = self.world.relatives(self.object, self.id(), name);
        if let Kind::Links { name, forward } = &self.object.field(name).kind {
            let pairs = self.new_links.iter().filter(|(table, _)| table == name).map(|(_, pair)| pair);
            ids.extend(linked(pairs, *forward, self.id()).collect::<BTreeSet<_>>());
        }
        ids.iter().map(|id| self.world.record(target, id)).collect()
    }

    fn resolve(self, declared: &Field, value: &'a Value) -> FieldValue<Self> {
        match value {
            Value::Null => FieldValue::Null,
            Value::Scalar(scalar) => FieldValue::Scalar(scalar.clone()),
            Value::List(items) => FieldValue::List(items.iter().map(|item| self.resolve(declared, item)).collect()),
            Value::Object(values) => FieldValue::Object(Self { object: declared.target(), id: None, values, ..self }),
            Value::Reference(id) => FieldValue::Object(self.world.record(declared.target(), id)),
        }
    }
}

impl Record for RecordRef<'_> {
    fn id(&self) -> &str {
        self.id.expect("embedded values have no id")
    }

    /// Ids sort by their decoded bytes: the record's own part first, then the collection's.
    fn id_sort_key(&self) -> Vec<u8> {
        let mut bytes = URL_SAFE_NO_PAD.decode(self.id()).expect("an id is base64");
        bytes.rotate_left(COLLECTION_BYTES);
        bytes
    }

    fn field(&self, name: &str) -> FieldValue<Self> {
        let declared = self.object.field(name);
        match declared.kind {
            Kind::InverseToMany { .. } | Kind::Links { .. } => FieldValue::ToMany(self.relatives(name)),
            Kind::InverseToOne { .. } => match self.world.related(self.object, self.id(), name) {
                Some(id) => FieldValue::Object(self.world.record(declared.target(), &id)),
                None => FieldValue::Null,
            },
            Kind::Scalar | Kind::Enum | Kind::Embedded | Kind::Reference { .. } => {
                self.resolve(declared, field(self.values, name))
            }
        }
    }

    fn scale(&self, name: &str) -> Option<usize> {
        self.object.field(name).scale
    }
}
