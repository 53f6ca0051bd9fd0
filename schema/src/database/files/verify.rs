//! Verifies that every file has bytes with its digest, and that no chunk lacks its file.

use crate::GlobalId;
use crate::catalog::{Collection, Field};
use crate::file::File;
use crate::file::chunks::{self, Chunks};
use vivarium_consensus::{Error, RangeCursor, Transaction};
use vivarium_storage::{DatabaseId, Document, Space, key};

/// Rows for one read.
const ROWS_MAX: usize = 64;
/// The first ones suffice for a diagnosis.
const PROBLEMS_MAX: usize = 10;

/// One sentence for each problem with the files of a field.
pub(in crate::database) async fn problems(
    transaction: &mut Transaction,
    database: DatabaseId,
    (collection, field): (&Collection, &Field),
) -> Result<Vec<String>, Error> {
    let (mut problems, mut expected) = (Vec::new(), 0);
    let mut records = RangeCursor::new(Space::Document, key::documents(database, collection.id));
    while let Some(rows) = records.next(transaction, ROWS_MAX).await? {
        for (row, cell) in &rows {
            let Some(file) = File::of(Document::open(&cell.value)?.field(field.id)) else { continue };
            let id = key::document_id(row)?;
            expected += chunks::count(file.size);
            let chunks = Chunks { database, collection: collection.id, field: field.id, id };
            if problems.len() < PROBLEMS_MAX && chunks.read(transaction, &file).await?.is_none() {
                let id = GlobalId { collection: collection.id, document: id };
                problems
                    .push(format!("{} {id} has missing or corrupt content in its {}.", collection.name, field.name));
            }
        }
    }
    let mut all_chunks = RangeCursor::new(Space::Document, key::chunks(database, collection.id.of_chunks(field.id, 0)));
    let mut stored = 0;
    while !all_chunks.has_ended() {
        all_chunks.visit_keys(transaction, ROWS_MAX, &mut |_| stored += 1).await?;
    }
    if stored > expected {
        problems
            .push(format!("{}.{} has {stored} chunks, and its files have {expected}.", collection.name, field.name));
    }
    Ok(problems)
}
