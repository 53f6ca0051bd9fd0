//! Finds records by the values of a key, and the reverse, through the references in that key. It obeys no rules.

use super::View;
use crate::GlobalId;
use crate::catalog::{Catalog, key_values};
use vivarium_consensus::{Result, Transaction};
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{Cell, CollectionId, DatabaseId, Document, FieldId, Key, Space, Value, ValueRef, key};

/// One value for each record.
type Column = Vec<Value>;

/// Reads keys under one catalog.
pub(crate) struct KeyReader<'a> {
    pub(crate) transaction: &'a mut Transaction,
    pub(crate) database: DatabaseId,
    pub(crate) catalog: &'a Catalog,
}

impl View<'_> {
    pub(crate) fn key_reader(&mut self) -> KeyReader<'_> {
        KeyReader { transaction: self.transaction, database: self.database, catalog: self.catalog }
    }
}

impl KeyReader<'_> {
    /// The record that has each row's key; null if none has.
    pub(crate) fn references<'f>(
        &'f mut self,
        target: CollectionId,
        fields: &'f [FieldId],
        mut columns: &'f [Column],
    ) -> BoxFuture<'f, Result<Column>> {
        Box::pin(async move {
            let (catalog, rows) = (self.catalog, columns[0].len());
            let collection = catalog.collection(target).expect("a key leads to a collection");
            let Some(index) = collection.unique_index(fields) else { return self.by_id(target, &columns[0]).await };
            let mut parts = Vec::new();
            for field in fields.iter().filter_map(|field| collection.field(*field)) {
                let inner = field.relation().map(|(inner, _)| (inner, field.referenced_key(catalog)));
                let (own, rest) =
                    columns.split_at(inner.map_or(1, |(inner, key)| key_values(catalog, inner, key).len()));
                columns = rest;
                parts.push(match inner {
                    Some((inner, key)) => self.references(inner, key, own).await?,
                    None => own[0].clone(),
                });
            }
            let database = self.database;
            crate::blind_keys::unlock(self.transaction, database, collection)?;
            let entry = |row: usize| {
                let mut bytes = key::index(database, index.id);
                for element in &index.elements {
                    let part = &parts[fields.iter().position(|field| element.path == [*field])?][row];
                    element.encoder().ok()?.encode(part.scalar().filter(|value| !value.is_null())?, &mut bytes);
                }
                key::finish(bytes).ok()
            };
            let entries = Vec::from_iter((0..rows).map(entry));
            let holder =
                |cell: Option<Cell>| cell.map_or(Ok(Value::Null), |it| key::document_id(&it.value).map(Value::Uuid));
            let cells = self.cells(Space::Index, entries).await?;
            Ok(cells.into_iter().map(holder).collect::<std::result::Result<Column, _>>()?)
        })
    }

    async fn by_id(&mut self, target: CollectionId, texts: &[Value]) -> Result<Column> {
        let id = |text: &Value| match text {
            Value::String(text) => GlobalId::parse(text).filter(|id| id.collection == target).map(|id| id.document),
            _ => None,
        };
        let ids = Column::from_iter(texts.iter().map(|text| id(text).map_or(Value::Null, Value::Uuid)));
        let cells = self.documents(target, &ids).await?;
        Ok(ids.into_iter().zip(cells).map(|(id, cell)| if cell.is_some() { id } else { Value::Null }).collect())
    }

    /// The columns of the key of each record.
    pub(crate) fn values<'f>(
        &'f mut self,
        target: CollectionId,
        fields: &'f [FieldId],
        ids: Column,
    ) -> BoxFuture<'f, Result<Vec<Column>>> {
        Box::pin(async move {
            if fields.is_empty() {
                let text = |id: Value| match id {
                    Value::Uuid(document) => Value::String(GlobalId { collection: target, document }.to_string()),
                    _ => Value::Null,
                };
                return Ok(vec![ids.into_iter().map(text).collect()]);
            }
            let (catalog, cells, mut columns) = (self.catalog, self.documents(target, &ids).await?, Vec::new());
            let collection = catalog.collection(target).expect("a key leads to a collection");
            for field in fields.iter().filter_map(|field| collection.field(*field)) {
                let held = Column::from_iter(cells.iter().map(|it| {
                    it.as_ref().map_or(Value::Null, |it| Document::trusted(&it.value).field(field.id).to_value())
                }));
                match field.relation() {
                    Some((inner, _)) => columns.extend(self.values(inner, field.referenced_key(catalog), held).await?),
                    None => columns.push(held),
                }
            }
            Ok(columns)
        })
    }

    /// The record that each id leads to.
    pub(crate) async fn documents(&mut self, collection: CollectionId, ids: &[Value]) -> Result<Vec<Option<Cell>>> {
        let database = self.database;
        let key = |id: &Value| match id.scalar() {
            Some(ValueRef::Uuid(id)) => Some(key::document(database, collection, id)),
            _ => None,
        };
        let keys = Vec::from_iter(ids.iter().map(key));
        self.cells(Space::Document, keys).await
    }

    async fn cells(&mut self, space: Space, keys: Vec<Option<Key>>) -> Result<Vec<Option<Cell>>> {
        let wanted = Vec::from_iter(keys.iter().flatten().cloned());
        let mut found = self.transaction.get_many(space, &wanted).await?.into_iter();
        Ok(keys.into_iter().map(|key| key.and_then(|_| found.next()?)).collect())
    }
}
