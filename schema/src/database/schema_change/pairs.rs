//! Reads pairs of related records from references or links, for relations whose storage changes.

use super::record_migrator::InvalidDocument;
use crate::catalog::{Catalog, Collection, Conversion, Pairs};
use crate::migrate::record_name;
use crate::view::relation_prefix;
use crate::write::entries;
use std::collections::BTreeSet;
use vivarium_consensus::{Result, Transaction};
use vivarium_storage::engine::Scan;
use vivarium_storage::key::{self, Direction};
use vivarium_storage::{
    Cell, CollectionId, DatabaseId, Document, DocumentId, FieldId, Key, KeyRange, Space, Value, ValueRef, runtime,
};

/// Two related records: the near one, and the far one.
pub(super) type Pair = (DocumentId, DocumentId);

/// Decodes an index entry; `None` for a null reference.
pub(super) fn pair(from: &Pairs, key: &[u8], cell: &Cell) -> Result<Option<Pair>> {
    let mut rest = &key[key::index(DatabaseId(0), from.index).len()..];
    let Value::Uuid(one) = key::decode(&mut rest, Direction::Ascending)? else { return Ok(None) };
    let other = key::document_id(if from.unique { &cell.value } else { rest })?;
    Ok(Some(if from.held.is_some() { (other, one) } else { (one, other) }))
}

/// The index key of a pair.
fn entry(database: DatabaseId, from: &Pairs, (near, far): Pair) -> Key {
    let (one, other) = if from.held.is_some() { (far, near) } else { (near, far) };
    let mut key = relation_prefix(database, from.index, one);
    if !from.unique {
        key::push_id(&mut key, other);
    }
    key.into()
}

/// The pairs that a transaction has added or removed so far.
pub(super) async fn touched(transaction: &mut Transaction, from: &[Pairs], written: &[Key]) -> Result<BTreeSet<Pair>> {
    let mut touched = BTreeSet::new();
    for from in from {
        let of = |key: &&Key| key::index_id(key).is_ok_and(|index| index == from.index);
        let keys: Vec<Key> = written.iter().filter(of).cloned().collect();
        if keys.is_empty() {
            continue;
        }
        let before = transaction.get_stored(Space::Index, &keys).await?;
        let after = transaction.get_many(Space::Index, &keys).await?;
        for (key, cell) in keys.iter().chain(&keys).zip(before.iter().chain(&after)) {
            if let Some(cell) = cell {
                touched.extend(pair(from, key, cell)?);
            }
        }
    }
    Ok(touched)
}

/// The subset of `pairs` that is related in the transaction's view.
pub(super) async fn related(
    transaction: &mut Transaction,
    database: DatabaseId,
    from: &[Pairs],
    pairs: &BTreeSet<Pair>,
) -> Result<BTreeSet<Pair>> {
    let mut found = BTreeSet::new();
    for from in from {
        let keys: Vec<Key> = pairs.iter().map(|pair| entry(database, from, *pair)).collect();
        let cells = transaction.get_many(Space::Index, &keys).await?;
        for (key, cell) in keys.iter().zip(cells) {
            if let Some(cell) = cell {
                found.extend(pair(from, key, &cell)?.filter(|pair| pairs.contains(pair)));
            }
        }
    }
    Ok(found)
}

/// Writes or deletes links.
pub(super) fn link(
    transaction: &mut Transaction,
    database: DatabaseId,
    links: &Conversion,
    pairs: &BTreeSet<Pair>,
    state: LinkState,
) {
    let Conversion::Links { links, inverse_links, .. } = links else { return };
    for (near, far) in pairs {
        for key in entries::of_link(database, (*links, *near), (*inverse_links, *far)) {
            match state {
                LinkState::Linked => transaction.put(Space::Index, key, Vec::new()),
                LinkState::Unlinked => transaction.delete(Space::Index, key),
            }
        }
    }
}

/// Whether a link should exist.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum LinkState {
    Linked,
    Unlinked,
}

/// The references that records get from converted relations.
///
/// # Errors
/// A record that is related to several.
pub(super) async fn references(
    transaction: &mut Transaction,
    database: DatabaseId,
    target: &Catalog,
    collection: &Collection,
    records: &[(DocumentId, Document<'_>)],
) -> std::result::Result<Vec<Vec<(FieldId, Value)>>, InvalidDocument> {
    let mut given = vec![Vec::new(); records.len()];
    for conversion in &target.conversions {
        let Conversion::References { holder, field, from } = conversion else { continue };
        if *holder != collection.id || runtime::mutant("to-one-conversion-empties-relation") {
            continue;
        }
        let field = collection.field(*field).expect("a conversion is of one of the target's fields");
        let far = field.relation().map(|(far, _)| far).expect("references lead to a collection");
        let found = far_ends(transaction, database, from, records).await?;
        for ((id, _), (ends, given)) in records.iter().zip(found.iter().zip(&mut given)) {
            let mut ends = ends.iter();
            let value = ends.next().map_or(Value::Null, |end| Value::Uuid(*end));
            if !value.is_null() {
                runtime::sometimes("a reference is made of what was related in another way");
            }
            if let (Value::Uuid(one), Some(other)) = (&value, ends.next()) {
                return Err(InvalidDocument::data(several(
                    target,
                    (collection, *id),
                    (far, [*one, *other]),
                    &field.name,
                )));
            }
            given.push((field.id, value));
        }
    }
    Ok(given)
}

/// The records related to each record: at most two per source, which is enough to detect more than one.
async fn far_ends(
    transaction: &mut Transaction,
    database: DatabaseId,
    from: &[Pairs],
    records: &[(DocumentId, Document<'_>)],
) -> Result<Vec<BTreeSet<DocumentId>>> {
    let mut found = vec![BTreeSet::new(); records.len()];
    for from in from {
        if let Some(held) = from.held {
            for ((_, document), ends) in records.iter().zip(&mut found) {
                if let ValueRef::Uuid(end) = document.field(held) {
                    ends.insert(end);
                }
            }
            continue;
        }
        let under = |(id, _): &(DocumentId, Document<'_>)| {
            let range = KeyRange::prefix(&relation_prefix(database, from.index, *id));
            Scan { range, reverse: false, limit: 2 }
        };
        let scans: Vec<Scan> = records.iter().map(under).collect();
        let rows = transaction.scan_many(Space::Index, &scans).await?;
        for (rows, ends) in rows.iter().zip(&mut found) {
            for (key, cell) in rows {
                ends.extend(pair(from, key, cell)?.map(|(_, far)| far));
            }
        }
    }
    Ok(found)
}

fn several(
    target: &Catalog,
    (collection, id): (&Collection, DocumentId),
    (far, ends): (CollectionId, [DocumentId; 2]),
    field: &str,
) -> String {
    let far = target.collection(far).expect("a relation leads to a collection");
    let [one, other] = ends.map(|end| record_name(far, end));
    format!(
        "{} is related to {one} and {other}, where {field} takes one: disconnect one of them first.",
        record_name(collection, id)
    )
}
