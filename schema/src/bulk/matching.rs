//! Matches imported rows to existing records: by id, by unique key, or by source.

use super::accounts::Carried;
use super::batch::BulkRow;
use super::order::is_needed;
use super::run::Place;
use super::write::BatchImport;
use super::{row, source};
use crate::catalog::{Catalog, Collection, Field, FieldKind, Index, IndexElement};
use crate::input_path::InputPath;
use crate::record_key::RecordKey;
use crate::{ApiError, GlobalId, Input, TransactionError};
use std::collections::BTreeMap;
use vivarium_storage::{Cell, DocumentId, Key, Space, key};

/// A parsed row.
pub(super) struct Row<'b> {
    pub(super) at: usize,
    pub(super) given: &'b BulkRow,
    pub(super) input: Input,
    pub(super) account: Carried,
    /// Its id and unique keys, in order of precedence.
    pub(super) names: Vec<RecordKey>,
    /// The source keys to look it up by.
    pub(super) sources: Vec<Key>,
    /// The source keys to store it under.
    pub(super) kept: Vec<Key>,
    /// Its place in the order of the file, unless it has an id of its own.
    pub(super) place: Option<Place>,
}

/// An existing record that a row matches.
#[derive(Clone, Copy)]
pub(super) struct Found {
    pub(super) id: DocumentId,
    /// It was matched by source, so later edits win unless the batch asks for updates.
    pub(super) by_source: bool,
    /// An interrupted import created it without some of its relations.
    pub(super) begun: bool,
}

/// A unique key of plain values, by which rows are matched.
pub(super) struct Identity<'c> {
    fields: Vec<&'c Field>,
    index: &'c Index,
    /// Its name in the collection's Key type.
    name: String,
}

impl<'c> Identity<'c> {
    /// Those of a collection, in order of precedence.
    pub(super) fn all(catalog: &Catalog, collection: &'c Collection) -> Vec<Identity<'c>> {
        let identity = |fields: Vec<&'c Field>| {
            let is_over = |index: &&Index| {
                index.elements.len() == fields.len()
                    && index.elements.iter().zip(&fields).all(|(element, field)| element.path == [field.id])
            };
            let index = collection.keys().find(is_over).expect("the fields are those of a unique key");
            Identity { fields, index, name: collection.key_field(catalog, index) }
        };
        row::identities(collection).map(identity).collect()
    }
}

impl<'a> BatchImport<'a> {
    pub(super) fn read(&self, identities: &[Identity<'_>], at: usize, given: &'a BulkRow) -> Result<Row<'a>, ApiError> {
        let input = row::create(self.catalog, self.collection, &given.record.0, &InputPath::Root(&[]))?;
        let account = Carried::read(self.catalog, self.collection, &given.record.0)?;
        let mut names = Vec::new();
        if let Some(id) = input.field("id") {
            let key = Input::Object(vec![("id".to_owned(), id.clone())]);
            names.push(RecordKey::read(self.catalog, self.database, self.collection, &key, &InputPath::Root(&[]))?);
        }
        for identity in identities {
            names.extend(self.unique_key(identity, &input)?);
        }
        let with = |other: &'a Option<String>| given.source.iter().chain(other).filter(|_| names.is_empty());
        let sources = with(&given.seen_as).flat_map(|source| self.sources.all(source)).collect();
        let kept = with(&given.kept_as).map(|source| self.sources.key(source)).collect();
        // A record with an id of its own would not show that the place is taken.
        let place = self.places.as_ref().zip(given.place).filter(|_| input.field("id").is_none());
        let place = place.and_then(|(places, index)| places.place(index, self.node.runtime()));
        Ok(Row { at, given, input, account, names, sources, kept, place })
    }

    /// The key that a row has in an identity, unless a value is missing.
    fn unique_key(&self, identity: &Identity<'_>, input: &Input) -> Result<Option<RecordKey>, ApiError> {
        let Identity { fields, index, name } = identity;
        let value = |field: &Field| input.field(&field.name).filter(|value| **value != Input::Null);
        let read = |value: &Input, path: &InputPath<'_>| {
            RecordKey::of(self.catalog, self.database, (self.collection, *index), (name.as_str(), value), path)
        };

        let path = InputPath::Root(&[]);
        if let [field] = fields[..] {
            return value(field).map(|value| read(value, &path.name(&field.name))).transpose();
        }
        let parts = self.collection.key_parts(self.catalog, index).into_iter().zip(fields);
        let parts: Option<Vec<_>> = parts.map(|(part, field)| Some((part, value(field)?.clone()))).collect();
        parts.map(|parts| read(&Input::Object(parts), &path)).transpose()
    }

    /// The existing record of each row.
    pub(super) async fn find(&mut self, rows: &[Row<'_>]) -> Result<Vec<Option<Found>>, TransactionError> {
        let mut wanted = Vec::with_capacity(rows.len());
        for row in rows {
            wanted.extend(row.names.iter().flat_map(|name| name.cells(self.database, self.collection)));
            wanted.extend(row.sources.iter().map(|key| (Space::Meta, key.clone())));
        }
        let mut there = BTreeMap::new();
        for space in [Space::Document, Space::Index, Space::Meta] {
            let keys = wanted.iter().filter(|(of, _)| *of == space).map(|(_, key)| key.clone()).collect();
            there.extend(self.cells(space, keys).await?.into_iter().map(|(key, cell)| ((space as u8, key), cell)));
        }
        // The usual case of a first import.
        if there.is_empty() {
            return Ok(vec![None; rows.len()]);
        }

        let mut named: Vec<Vec<DocumentId>> = Vec::with_capacity(rows.len());
        let mut made: Vec<Vec<DocumentId>> = Vec::with_capacity(rows.len());
        for row in rows {
            let mut ids = Vec::new();
            for name in &row.names {
                for (space, key) in name.cells(self.database, self.collection) {
                    ids.extend(name.found(there.get(&(space as u8, key)))?);
                }
            }
            named.push(ids);
            let sources = row.sources.iter().filter_map(|key| there.get(&(Space::Meta as u8, key.clone())));
            made.push(sources.map(|cell| source::record(&cell.value)).collect::<Result<_, _>>()?);
        }
        // A record that was deleted since does not match.
        let database = (self.database, self.collection.id);
        let document = |id: &DocumentId| key::document(database.0, database.1, *id);
        let documents = self.cells(Space::Document, made.iter().flatten().map(document).collect()).await?;
        // Nor does an expired one: creating its successor deletes it.
        let candidates: Vec<DocumentId> = named.iter().chain(&made).flatten().copied().collect();
        let expired = self.view().expired(database.1, &candidates).await?;
        let mut found: Vec<Option<Found>> = Vec::with_capacity(rows.len());
        for (named, made) in named.into_iter().zip(made) {
            let named = named.into_iter().map(|id| Found { id, by_source: false, begun: false });
            let made = made.into_iter().filter(|id| documents.contains_key(&document(id)));
            let made = made.map(|id| Found { id, by_source: true, begun: false });
            found.push(named.chain(made).find(|found| !expired.contains(&found.id)));
        }
        if self.collection.fields.iter().any(|field| can_wait(self.catalog, self.collection, field)) {
            let mark = |found: &Found| source::begun_key(database.0, database.1, found.id);
            let begun = self.cells(Space::Meta, found.iter().flatten().map(mark).collect()).await?;
            found.iter_mut().flatten().for_each(|found| found.begun = begun.contains_key(&mark(found)));
        }
        Ok(found)
    }

    /// Matches a row by a unique key that includes relations.
    pub(super) async fn find_by_relations(&mut self, row: &Row<'_>) -> Result<Option<Found>, TransactionError> {
        let (catalog, collection) = (self.catalog, self.collection);
        let leads_on = |element: &IndexElement| {
            let field = collection.field_at(catalog, &element.path);
            field.is_some_and(|field| field.relation().is_some())
        };
        // A one-to-one reference identifies a row only if it has no other key. A row with a key may displace another
        // record.
        let counts = |index: &&Index| index.unique && index.ready && (!index.relation || row.names.is_empty());
        let keys = collection.indexes.iter().filter(counts);
        'keys: for index in keys.filter(|index| index.elements.iter().any(leads_on)) {
            let mut parts = Vec::with_capacity(index.elements.len());
            for (element, part) in index.elements.iter().zip(collection.key_parts(catalog, index)) {
                let field = collection.field_at(catalog, &element.path).filter(|_| element.path.len() == 1);
                let given = field.and_then(|field| Some((field, row.input.field(&field.name)?)));
                let value = match given {
                    Some((Field { kind: FieldKind::ToOne { target, .. }, .. }, given)) => {
                        let target = catalog.collection(*target).expect("a relation leads to a collection");
                        let Some(key) = given.field("connect") else { continue 'keys };
                        let Some(document) = self.look_up(target, key).await? else { continue 'keys };
                        Input::String(GlobalId { collection: target.id, document }.to_string())
                    }
                    Some((_, given)) => given.clone(),
                    None => continue 'keys,
                };
                parts.push((part, value));
            }
            let name = collection.key_field(catalog, index);
            let value = if let [(_, value)] = parts.as_slice() { value.clone() } else { Input::Object(parts) };
            let key =
                RecordKey::of(catalog, self.database, (collection, index), (&name, &value), &InputPath::Root(&[]));
            let Ok(key) = key else { continue };
            let found = self.cells(Space::Index, key.entries().to_vec()).await?;
            if let Some(id) = key.found(key.entries().iter().find_map(|entry| found.get(entry)))?
                && self.view().expired(collection.id, &[id]).await?.is_empty()
            {
                let mark = source::begun_key(self.database, collection.id, id);
                let begun = !self.cells(Space::Meta, vec![mark]).await?.is_empty();
                return Ok(Some(Found { id, by_source: false, begun }));
            }
        }
        Ok(None)
    }

    /// The record with a key. A malformed key matches nothing, and is reported when the row is written.
    async fn look_up(&mut self, collection: &Collection, key: &Input) -> Result<Option<DocumentId>, TransactionError> {
        match self.view().find(collection, key, &[]).await {
            Err(TransactionError::Failed(_)) => Ok(None),
            found => found,
        }
    }

    pub(super) async fn cells(
        &mut self,
        space: Space,
        mut keys: Vec<Key>,
    ) -> Result<BTreeMap<Key, Cell>, TransactionError> {
        if keys.is_empty() {
            return Ok(BTreeMap::new());
        }
        keys.sort_unstable();
        keys.dedup();
        let cells = self.transaction.get_many(space, &keys).await?;
        Ok(keys.into_iter().zip(cells).filter_map(|(key, cell)| Some((key, cell?))).collect())
    }
}

/// Whether a field can be written after its record: a relation, or a value that a reference is looked up by.
pub(super) fn can_wait(catalog: &Catalog, collection: &Collection, field: &Field) -> bool {
    if field.relation().is_some() {
        return field.is_to_many() || !is_needed(catalog, collection, field);
    }
    let references = collection.fields.iter().filter(|reference| reference.is_by_value());
    references.flat_map(|reference| collection.optional_sources(catalog, reference)).any(|it| it.id == field.id)
}

/// As [`can_wait`], for one row. A key that it is matched by later cannot wait.
pub(super) fn waits(catalog: &Catalog, collection: &Collection, field: &Field, input: &Input) -> bool {
    let is_given = |name: &str| input.field(name).is_some_and(|value| *value != Input::Null);
    let is_in_key = || row::identities(collection).flatten().any(|each| each.id == field.id);
    let has_other_key = || {
        let is_written = |each: &&Field| is_given(&each.name) && !can_wait(catalog, collection, each);
        is_given("id") || row::identities(collection).any(|key| key.iter().all(is_written))
    };
    can_wait(catalog, collection, field) && (!is_in_key() || has_other_key())
}
