//! Batched reads in the catalog's terms: documents by id, index entries by range, relatives by parent.
//!
//! One call is one batch, whatever its width; keys go down sorted and without repetitions. Records come with what is
//! computed of them.

use crate::catalog::{Catalog, Collection};
use crate::filter::Record;
use crate::{Abort, compute};
use vivarium_consensus::Transaction;
use vivarium_storage::engine::{Bytes, Scan};
use vivarium_storage::key::{self, Direction};
use vivarium_storage::{Cell, CollectionId, DatabaseId, Document, DocumentId, IndexId, Key, KeyRange, Space, ValueRef};

/// Entries that are held at once.
const ENTRIES_AT_ONCE: usize = 100_000;
/// Entries of one range that are read together with those of the others.
const ENTRIES_OF_ONE: usize = 100;

/// The records with these ids, in their order; `None` where there is none. `ids` may repeat.
pub(crate) async fn records(
    transaction: &mut Transaction,
    catalog: &Catalog,
    database: DatabaseId,
    collection: CollectionId,
    ids: &[DocumentId],
) -> Result<Vec<Option<Record>>, Abort> {
    let declared = catalog.collection(collection).expect("a plan is used with its own catalog");
    if ids.is_empty() {
        return Ok(Vec::new());
    }
    let document_key = |id: &DocumentId| key::document(database, collection, *id);
    if ids.is_sorted_by(|one, next| one < next) {
        let keys: Vec<Key> = ids.iter().map(document_key).collect();
        let cells = transaction.get_many(Space::Document, &keys).await?;
        return Ok(ids.iter().zip(cells).map(|(id, cell)| vouched(declared, *id, cell)).collect());
    }
    let mut sorted = ids.to_vec();
    sorted.sort_unstable();
    sorted.dedup();
    let keys: Vec<Key> = sorted.iter().map(document_key).collect();
    let cells = transaction.get_many(Space::Document, &keys).await?;
    let found: Vec<_> = sorted.iter().zip(cells).map(|(id, cell)| vouched(declared, *id, cell)).collect();
    let place = |id: &DocumentId| found[sorted.binary_search(id).expect("every id was sorted in")].clone();
    Ok(ids.iter().map(place).collect())
}

/// The documents that unique entries lead to, in the order of `keys`.
pub(crate) async fn unique(transaction: &mut Transaction, keys: &[Key]) -> Result<Vec<Option<DocumentId>>, Abort> {
    let cells = transaction.get_many(Space::Index, keys).await?;
    cells.into_iter().map(|cell| cell.map(|cell| id_in_value(&cell.value)).transpose()).collect()
}

/// The ids that entries under each parent lead to, in the order of the index.
pub(crate) async fn relatives(
    transaction: &mut Transaction,
    database: DatabaseId,
    index: IndexId,
    parents: &[DocumentId],
) -> Result<Vec<Vec<DocumentId>>, Abort> {
    let range = |parent: &DocumentId| KeyRange::prefix(&under(database, index, Direction::Ascending, *parent));
    entries(transaction, parents.iter().map(range).collect(), usize::MAX).await
}

/// The ids that the first `each` entries in each range lead to, in the order of the index. Entries take more memory than ids, so
/// that no more than some are held at once.
pub(crate) async fn entries(
    transaction: &mut Transaction,
    ranges: Vec<KeyRange>,
    each: usize,
) -> Result<Vec<Vec<DocumentId>>, Abort> {
    let limit = (ENTRIES_AT_ONCE / ranges.len().max(1)).max(ENTRIES_OF_ONE).min(each);
    let mut scans: Vec<Scan> = ranges.into_iter().map(|range| Scan { range, reverse: false, limit }).collect();
    let first = transaction.scan_many(Space::Index, &scans).await?;
    let mut found = Vec::with_capacity(scans.len());
    for (mut rows, scan) in first.into_iter().zip(&mut scans) {
        let mut ids = Vec::with_capacity(rows.len());
        loop {
            for (key, cell) in &rows {
                ids.push(entry_id(key, cell)?);
            }
            let more = rows.len() == scan.limit && ids.len() < each;
            let Some((last, _)) = rows.last().filter(|_| more) else { break };
            scan.range.start = key::successor(last);
            scan.limit = ENTRIES_AT_ONCE.min(each - ids.len());
            rows = transaction.scan_many(Space::Index, std::slice::from_ref(scan)).await?.pop().unwrap_or_default();
        }
        found.push(ids);
    }
    Ok(found)
}

/// The first bytes of all entries of an index whose first element is a reference to `parent`.
pub(crate) fn under(database: DatabaseId, index: IndexId, direction: Direction, parent: DocumentId) -> Vec<u8> {
    let mut prefix = key::index(database, index);
    key::encode(ValueRef::Uuid(parent), direction, &mut prefix);
    prefix
}

/// The document that an entry of any index leads to: unique entries name it in their value, others in their key.
pub(crate) fn entry_id(key: &Bytes, cell: &Cell) -> Result<DocumentId, Abort> {
    if cell.value.is_empty() { Ok(key::document_id(key)?) } else { id_in_value(&cell.value) }
}

/// A document that was read by its key: the store has checked its bytes.
fn vouched(collection: &Collection, id: DocumentId, cell: Option<Cell>) -> Option<Record> {
    cell.map(|cell| Record { id, cell: compute::with_computed(collection, cell) })
}

/// A document that came from a scan. The bytes are checked here, once.
pub(crate) fn record(collection: &Collection, id: DocumentId, cell: Option<Cell>) -> Result<Option<Record>, Abort> {
    match cell {
        None => Ok(None),
        Some(cell) => {
            Document::open(&cell.value)?;
            Ok(Some(Record { id, cell: compute::with_computed(collection, cell) }))
        }
    }
}

fn id_in_value(value: &[u8]) -> Result<DocumentId, Abort> {
    Ok(key::document_id(value)?)
}
