//! Tells which rows are for the same record, before that record exists. A row that waits holds back the later ones.
//!
//! Invariant: rows for one record are written in their order, so the last one wins an update, and the first an `IGNORE`.

use super::line::plain;
use super::row;
use crate::Input;
use crate::catalog::{Catalog, Collection, Field, FieldKind, Index};
use crate::input_path::InputPath;
use crate::record_key::key_value;
use crate::write::violation::input_json;
use serde_json::Value;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use vivarium_storage::key;

/// The hash of a row's id, or of its values in a unique key. A collision only makes a row wait for another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RowKey([u8; 8]);

/// The keys of the rows of one batch that wait. Each has the record that all its rows give, unless they differ.
#[derive(Default)]
pub(super) struct WaitingRows<'b>(BTreeMap<RowKey, Option<&'b Input>>);

impl RowKey {
    /// The keys that a row is matched by. An invalid row has none.
    pub fn all(catalog: &Catalog, collection: &Collection, record: &Value) -> Vec<RowKey> {
        RowKey::of_line(catalog, collection, &plain(record))
    }

    fn of_line(catalog: &Catalog, collection: &Collection, record: &Input) -> Vec<RowKey> {
        let Ok(input) = row::create(catalog, collection, record, &InputPath::Root(&[])) else { return Vec::new() };
        let has_identity =
            row::is_identified(collection, |name| record.field(name).is_some_and(|value| *value != Input::Null));
        // A one-to-one reference identifies a row only if it has no other key.
        let counts = |index: &&Index| index.unique && index.ready && !(index.relation && has_identity);
        let values = collection.indexes.iter().filter(counts).filter_map(|it| encode(catalog, collection, it, &input));
        let id = input.field("id").map(|id| format!("{id:?}").into_bytes());
        let hash = |bytes: Vec<u8>| {
            let digest = Sha256::new().chain_update(collection.id.0.to_be_bytes()).chain_update(bytes).finalize();
            RowKey(*digest.first_chunk().expect("SHA-256 has 32 bytes"))
        };
        values.chain(id).map(hash).collect()
    }

    /// The links in a row's value of a relation: the name of the key that each uses, and a hash of that key's values.
    /// An invalid value has none.
    pub fn of_links(catalog: &Catalog, field: &Field, value: &Value) -> Vec<(String, RowKey)> {
        let Some(target) = field.relation().and_then(|(target, _)| catalog.collection(target)) else {
            return Vec::new();
        };
        let Ok(Some(input)) = row::of_field(catalog, field, &plain(value), &InputPath::Root(&[])) else {
            return Vec::new();
        };
        let keys = match input.field("connect") {
            Some(Input::List(keys)) => keys.as_slice(),
            Some(key) => std::slice::from_ref(key),
            None => &[],
        };

        let link = |key: &Input| {
            let Input::Object(members) = key else { return None };
            let (name, given) = members.iter().find(|(_, given)| *given != Input::Null)?;
            let index = target.keys().find(|index| target.key_field(catalog, index) == *name);
            // Equal values have one encoding, however they are written. A compound key has its parts inside.
            let encoded = index
                .and_then(|index| encode(catalog, target, index, if index.elements.len() > 1 { given } else { key }));
            let bytes = encoded.unwrap_or_else(|| format!("{given:?}").into_bytes());
            let digest = Sha256::new().chain_update(field.id.0.to_be_bytes()).chain_update(bytes).finalize();
            Some((name.clone(), RowKey(*digest.first_chunk().expect("SHA-256 has 32 bytes"))))
        };
        keys.iter().filter_map(link).collect()
    }
}

/// Whether the records that a relation leads to can have only one partner, so that a row may take them from another.
pub fn is_exclusive(collection: &Collection, field: &Field) -> bool {
    let is_one_to_one = |id| collection.indexes.iter().any(|index| index.id == id && index.unique && index.relation);
    match field.kind {
        _ if field.is_by_value() => false,
        FieldKind::OneToOne { .. } | FieldKind::OneToMany { .. } => true,
        FieldKind::ToOne { index, .. } => index.is_some_and(is_one_to_one),
        _ => false,
    }
}

impl<'b> WaitingRows<'b> {
    pub fn add(&mut self, catalog: &Catalog, collection: &Collection, record: &'b Input) {
        for key in RowKey::of_line(catalog, collection, record) {
            self.0.entry(key).or_insert(Some(record)).take_if(|earlier| !is_same_line(earlier, record));
        }
    }

    /// Whether a row must wait for an earlier one. Equal rows have the same result in any order.
    pub fn hold_back(&self, catalog: &Catalog, collection: &Collection, record: &Input) -> bool {
        let differs =
            |key: &RowKey| self.0.get(key).is_some_and(|earlier| earlier.is_none_or(|it| !is_same_line(it, record)));
        !self.0.is_empty() && RowKey::of_line(catalog, collection, record).iter().any(differs)
    }
}

/// The order of members does not count.
fn is_same_line(one: &Input, other: &Input) -> bool {
    one == other || input_json(one) == input_json(other)
}

/// The values of a unique key, if the row gives them all. A reference counts as it is written.
fn encode(catalog: &Catalog, collection: &Collection, index: &Index, input: &Input) -> Option<Vec<u8>> {
    let mut bytes = index.id.0.to_be_bytes().to_vec();
    for element in &index.elements {
        let &[field] = &element.path[..] else { return None };
        let field = collection.field(field)?;
        let given = input.field(&field.name)?;
        if field.relation().is_some() {
            bytes.extend(format!("{:?}", given.field("connect")?).bytes());
            continue;
        }
        let value = key_value(catalog, field, given, (&collection.name, &field.name), &InputPath::Root(&[])).ok()??;
        key::encode_value(&value, element.direction, &mut bytes);
    }
    Some(bytes)
}
