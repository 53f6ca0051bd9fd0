//! Converts the values of a key to a reference, or back, by reading the records that they lead to.
//!
//! Invariant: while such a conversion is pending, no key on its way changes, and no converted reference loses its record.

use super::record_migrator::InvalidDocument;
use crate::GlobalId;
use crate::catalog::{
    Catalog, Collection, Conversion, Field, FieldKind, KeyConversion, KeyDirection, Scalar, key_values,
};
use crate::migrate::{Migration, Violation, record_name};
use crate::view::relation_prefix;
use vivarium_consensus::{Result, Transaction};
use vivarium_storage::engine::Scan;
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::{
    Cell, CollectionId, DatabaseId, Document, DocumentId, FieldId, Key, KeyRange, Space, Value, ValueRef, key,
};

/// One value for each record.
type Column = Vec<Value>;

/// Reads keys under the previous catalog.
struct KeyReader<'a> {
    transaction: &'a mut Transaction,
    database: DatabaseId,
    catalog: &'a Catalog,
}

/// Adds to `given` the values that each record gets.
///
/// # Errors
/// A record whose values are the key of no record.
pub(super) async fn convert(
    transaction: &mut Transaction,
    (database, migration): (DatabaseId, Migration<'_>),
    collection: &Collection,
    records: &[(DocumentId, Document<'_>)],
    given: &mut [Vec<(FieldId, Value)>],
) -> std::result::Result<(), InvalidDocument> {
    let mut reader = KeyReader { transaction, database, catalog: migration.previous };
    let column = |field: &FieldId| Column::from_iter(records.iter().map(|(_, it)| it.field(*field).to_value()));
    for conversion in conversions(migration.target).filter(|conversion| conversion.holder == collection.id) {
        let KeyConversion { target, key, values, reference, .. } = conversion;
        let columns = match conversion.direction {
            KeyDirection::ToValues => reader.values(*target, key, column(reference)).await?,
            KeyDirection::ToReference => {
                let held = Vec::from_iter(values.iter().map(column));
                let found = reader.references(*target, key, &held).await?;
                let is_dangling = |at: &usize| found[*at].is_null() && held.iter().any(|it| !it[*at].is_null());
                if let Some(at) = (0..records.len()).find(is_dangling).filter(|_| !mutant("dangling-key-becomes-null"))
                {
                    return Err(dangling(migration.previous, conversion, (collection, records[at].0)));
                }
                vec![found]
            }
        };
        for (id, column) in conversion.new_fields().iter().zip(columns) {
            let field = collection.field(*id).expect("a conversion is of the target's fields");
            for (((record, _), value), given) in records.iter().zip(column).zip(given.iter_mut()) {
                if matches!((field.kind, &value), (FieldKind::Scalar(Scalar::Int), Value::Int(it)) if i32::try_from(*it).is_err())
                {
                    let name = record_name(collection, *record);
                    let sentence = format!("{name} does not fit in {}: it is no Int.", field.name);
                    return Err(InvalidDocument::Data(Violation::OutOfRange, sentence));
                }
                given.push((*id, value));
            }
        }
    }
    Ok(())
}

/// Refuses a transaction whose migrated writes would invalidate what the backfill has converted.
pub(super) async fn guard(
    transaction: &mut Transaction,
    database: DatabaseId,
    migration: Migration<'_>,
) -> std::result::Result<(), InvalidDocument> {
    for conversion in conversions(migration.target) {
        let mut ahead = vec![(conversion.target, &conversion.key[..])];
        while let Some((id, fields)) = ahead.pop() {
            let collection = migration.previous.collection(id).expect("a key leads to a collection");
            let references = fields.iter().filter_map(|field| collection.field(*field));
            ahead.extend(references.filter_map(|it| Some((it.relation()?.0, it.referenced_key(migration.previous)))));
            let range = key::documents(database, id);
            let written =
                Vec::from_iter(transaction.written(Space::Document).into_iter().filter(|it| range.covers(it)));
            let before = transaction.get_stored(Space::Document, &written).await?;
            let after = transaction.get_many(Space::Document, &written).await?;
            for ((key, before), after) in written.iter().zip(before).zip(after) {
                let (Some(before), record) = (before, key::document_id(key)?) else { continue };
                let is_lost = match after {
                    Some(after) => fields.iter().any(|field| value(&before, *field) != value(&after, *field)),
                    None => {
                        id == conversion.target
                            && is_referred(transaction, database, migration, conversion, record).await?
                    }
                };
                if is_lost {
                    let name = record_name(collection, record);
                    let sentence = format!("{name} must keep its key until the references to it are converted.");
                    return Err(InvalidDocument::Data(Violation::Reference, sentence));
                }
            }
        }
    }
    Ok(())
}

/// Whether a converted reference leads to a record.
async fn is_referred(
    transaction: &mut Transaction,
    database: DatabaseId,
    migration: Migration<'_>,
    conversion: &KeyConversion,
    record: DocumentId,
) -> Result<bool> {
    let reference = migration.target.collection(conversion.holder).and_then(|it| it.field(conversion.reference));
    let Some(Field { kind: FieldKind::ToOne { index: Some(index), .. }, .. }) = reference else { return Ok(false) };
    let scan = Scan { range: KeyRange::prefix(&relation_prefix(database, *index, record)), reverse: false, limit: 1 };
    Ok(!transaction.scan_many(Space::Index, &[scan]).await?.concat().is_empty())
}

impl KeyReader<'_> {
    /// The record that has each row's key; null if none has.
    fn references<'f>(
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
    fn values<'f>(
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
                let held =
                    Column::from_iter(cells.iter().map(|it| it.as_ref().map_or(Value::Null, |it| value(it, field.id))));
                match field.relation() {
                    Some((inner, _)) => columns.extend(self.values(inner, field.referenced_key(catalog), held).await?),
                    None => columns.push(held),
                }
            }
            Ok(columns)
        })
    }

    async fn documents(&mut self, collection: CollectionId, ids: &[Value]) -> Result<Vec<Option<Cell>>> {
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

fn conversions(target: &Catalog) -> impl Iterator<Item = &KeyConversion> {
    target.conversions.iter().filter_map(Conversion::of_keys)
}

fn value(cell: &Cell, field: FieldId) -> Value {
    Document::trusted(&cell.value).field(field).to_value()
}

fn dangling(
    previous: &Catalog,
    conversion: &KeyConversion,
    (holder, id): (&Collection, DocumentId),
) -> InvalidDocument {
    let fields = conversion.values.iter().filter_map(|field| previous.collection(holder.id)?.field(*field));
    let sentence = format!(
        "{} holds a key in {} that no {} has: change or delete it first.",
        record_name(holder, id),
        Vec::from_iter(fields.map(|field| field.name.as_str())).join(" and "),
        previous.collection(conversion.target).map_or("record", |target| &target.name)
    );
    InvalidDocument::Data(Violation::Reference, sentence)
}
