//! Converts the values of a key to a reference, or back, by reading the records that they lead to.
//!
//! Invariant: while such a conversion is pending, no key on its way changes, and no converted reference loses its record.
//! Nor does a key change that a pending check tests.

use super::record_migrator::InvalidDocument;
use crate::GlobalId;
use crate::catalog::{Catalog, Collection, Conversion, Field, FieldKind, KeyConversion, KeyDirection, Scalar};
use crate::migrate::{Migration, Violation, record_name};
use crate::view::{KeyReader, relation_prefix};
use vivarium_consensus::{Result, Transaction};
use vivarium_storage::engine::Scan;
use vivarium_storage::{Cell, CollectionId, DatabaseId, Document, DocumentId, FieldId, KeyRange, Space, Value, key};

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
    let column = |field: &FieldId| Vec::from_iter(records.iter().map(|(_, it)| it.field(*field).to_value()));
    for conversion in conversions(migration.target).filter(|conversion| conversion.holder == collection.id) {
        let KeyConversion { target, key, reference, .. } = conversion;
        let columns = match conversion.direction {
            KeyDirection::ToValues => reader.values(*target, key, column(reference)).await?,
            KeyDirection::ToReference => {
                let mut held = Vec::new();
                for (source, part) in sources(migration.target, conversion) {
                    held.push(match reference_of(migration.previous, collection.id, source) {
                        Some((inner, key)) => reader.values(inner, key, column(&source)).await?.swap_remove(part),
                        None => column(&source),
                    });
                }
                let found = reader.references(*target, key, &held).await?;
                // A reference that replaces its values cannot keep some of them.
                let needed = if conversion.values.is_empty() { held.len() } else { 1 };
                let given = |at: usize| held.iter().filter(|it| !it[at].is_null()).count();
                let is_dangling = |at: &usize| found[*at].is_null() && given(*at) >= needed;
                if let Some(at) = (0..records.len()).find(is_dangling) {
                    return Err(dangling(migration, conversion, (collection, records[at].0)));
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
                    let sentence = format!("{name} does not fit in {}: it is not an Int.", field.name);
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
    let converted = conversions(migration.target).map(|it| (Some(it), keys_on_the_way(migration, it)));
    for (conversion, mut ahead) in Vec::from_iter(converted.chain([(None, newly_checked(migration))])) {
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
                let is_lost = match (after, conversion.filter(|it| it.target == id)) {
                    (Some(after), _) => fields.iter().any(|field| value(&before, *field) != value(&after, *field)),
                    (None, Some(it)) => is_referred(transaction, database, migration, it, record).await?,
                    (None, None) => false,
                };
                if is_lost {
                    let name = record_name(collection, record);
                    let verb = if conversion.is_some() { "converted" } else { "checked" };
                    let sentence = format!("{name} must keep its key until the references to it are {verb}.");
                    let record = GlobalId { collection: collection.id, document: record };
                    return Err(InvalidDocument::Data(Violation::Reference(record), sentence));
                }
            }
        }
    }
    Ok(())
}

/// A key of a collection.
type KeyOf<'c> = (CollectionId, &'c [FieldId]);

/// The fields from which a conversion makes its reference, each with the position of the value among its columns.
fn sources(target: &Catalog, conversion: &KeyConversion) -> Vec<(FieldId, usize)> {
    let reference = target.collection(conversion.holder).and_then(|holder| holder.field(conversion.reference));
    match reference.filter(|_| conversion.values.is_empty()) {
        Some(reference) => reference.key_sources(),
        None => conversion.values.iter().map(|field| (*field, 0)).collect(),
    }
}

/// The key that a field shows, if it is a reference.
fn reference_of(catalog: &Catalog, holder: CollectionId, field: FieldId) -> Option<KeyOf<'_>> {
    let field = catalog.collection(holder)?.field(field)?;
    Some((field.relation()?.0, field.referenced_key(catalog)))
}

/// The key that a conversion looks up, and those that it reads its values from.
fn keys_on_the_way<'c>(migration: Migration<'c>, conversion: &'c KeyConversion) -> Vec<KeyOf<'c>> {
    let sources = sources(migration.target, conversion).into_iter();
    let shown = sources.filter_map(|(field, _)| reference_of(migration.previous, conversion.holder, field));
    shown.chain([(conversion.target, &conversion.key[..])]).collect()
}

/// The existing keys that checks test, in the collections whose checks change.
fn newly_checked(Migration { previous, target, .. }: Migration<'_>) -> Vec<KeyOf<'_>> {
    let mut keys = Vec::new();
    for holder in target.collections.iter().filter(|holder| !holder.checks.is_empty()) {
        let Some(known) = previous.collection(holder.id) else { continue };
        let is_new = |field: &&Field| known.checks != holder.checks || known.field(field.id).is_none();
        let checked = holder.fields.iter().filter(|field| holder.checks_key_of(field)).filter(is_new);
        keys.extend(checked.filter_map(|field| reference_of(target, holder.id, field.id)));
    }
    keys.retain(|(id, _)| previous.collection(*id).is_some());
    keys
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

fn conversions(target: &Catalog) -> impl Iterator<Item = &KeyConversion> {
    target.conversions.iter().filter_map(Conversion::of_keys)
}

fn value(cell: &Cell, field: FieldId) -> Value {
    Document::trusted(&cell.value).field(field).to_value()
}

fn dangling(
    Migration { previous, target, .. }: Migration<'_>,
    conversion: &KeyConversion,
    (holder, id): (&Collection, DocumentId),
) -> InvalidDocument {
    let sources = sources(target, conversion).into_iter();
    let fields = sources.filter_map(|(field, _)| previous.collection(holder.id)?.field(field));
    let sentence = format!(
        "{} holds a key in {} that no {} has: change or delete it first.",
        record_name(holder, id),
        Vec::from_iter(fields.map(|field| field.name.as_str())).join(" and "),
        previous.collection(conversion.target).map_or("record", |target| &target.name)
    );
    InvalidDocument::Data(Violation::Reference(GlobalId { collection: holder.id, document: id }), sentence)
}
