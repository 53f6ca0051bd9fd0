//! Imports the records of a project's seed, as `vivarium dev` does.
//!
//! A record that refers to a missing one waits for the next pass. Once a pass has made no progress, the last one refuses it.

use super::setup::RETRIES_MAX;
use crate::application::file::{Error, SeedRecord};
use crate::application::record::INPUT;
use crate::check::Violation;
use vivarium_schema::Database;
use vivarium_schema::bulk::{Bulk, BulkBatch, BulkRefusal, BulkRow, BulkWritten, OnConflict, Stage, has_identity};
use vivarium_schema::catalog::Catalog;

/// The records of one transaction.
const BATCH_ROWS_MAX: usize = 100;

/// A record that is not written in full.
#[derive(Clone, Copy)]
struct Pending<'r> {
    record: &'r SeedRecord,
    /// It exists, but lacks some of its relations.
    is_begun: bool,
}

/// # Errors
/// Bad input: the first record that is refused.
pub(super) async fn import(database: &Database, catalog: &Catalog, records: &[SeedRecord]) -> Result<(), Violation> {
    let mut pending = Vec::from_iter(records.iter().map(|record| Pending { record, is_begun: false }));
    let mut stage = Stage::Partial;
    while !pending.is_empty() {
        let mut waiting = Vec::new();
        let of_collections = pending.chunk_by(|one, next| one.record.collection == next.record.collection);
        for batch in Vec::from_iter(of_collections.flat_map(|rows| rows.chunks(BATCH_ROWS_MAX))) {
            let written = write(database, catalog, batch, stage).await?;
            let left_at_last = written.waiting.first().filter(|_| stage == Stage::Last);
            if let Some(BulkRefusal { row, field, message, .. }) = written.refused.first().or(left_at_last) {
                let field = if field.is_empty() { String::new() } else { format!(" at {field}") };
                return Err(input(batch[*row].record, &format!("The record was rejected{field}: {message}")));
            }
            for BulkRefusal { row, begun, .. } in written.waiting {
                waiting.push(Pending { is_begun: batch[row].is_begun || begun, ..batch[row] });
            }
        }

        let is_stuck = waiting.iter().map(|it| it.is_begun).eq(pending.iter().map(|it| it.is_begun));
        stage = if is_stuck { Stage::Last } else { Stage::Partial };
        pending = waiting;
    }
    Ok(())
}

/// Rows are matched to their records, so a batch whose answer was lost is sent again.
async fn write(
    database: &Database,
    catalog: &Catalog,
    rows: &[Pending<'_>],
    stage: Stage,
) -> Result<BulkWritten, Violation> {
    let first = rows[0].record;
    let collection = catalog.collection_named(&first.collection).expect("the files were checked");
    let row = |Pending { record, is_begun }: &Pending<'_>| {
        let has_key = record.fields.as_object().is_some_and(|fields| has_identity(collection, fields));
        BulkRow {
            source: (!has_key).then(|| record.position.to_string()),
            seen_as: None,
            kept_as: None,
            begun: *is_begun,
            part: 0,
            place: None,
            record: (&record.fields).into(),
        }
    };
    let rows = rows.iter().map(row).collect();
    let batch =
        BulkBatch { collection: first.collection.clone(), on_conflict: OnConflict::Refuse, stage, run: None, rows };

    let mut written = Bulk::of(database).write(&batch).await;
    for _ in 0..RETRIES_MAX {
        if written.is_err() {
            written = Bulk::of(database).write(&batch).await;
        }
    }
    written.map_err(|error| input(first, &format!("The records cannot be imported: {}", error.message)))
}

fn input(record: &SeedRecord, message: &str) -> Violation {
    Violation::new(INPUT, "seed", Error::new(&record.position, message).to_string())
}
