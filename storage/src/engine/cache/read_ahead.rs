//! Builds the later segments of a scan on idle cores, while the scan builds the next one itself.
//!
//! Invariant: a worker only fills the cache. The scan never waits for it, and reads whatever it has left undone.

use super::SegmentLookup;
use crate::document::{IdRange, Projection, Segment, SegmentBuilder};
use crate::engine::{Scan, Snapshot, Space};
use crate::runtime::{self, Task, mutant, sometimes};
use crate::{CollectionId, DatabaseId, DocumentId, FieldId, Result, key};
use std::sync::Arc;

/// The segments that each worker should get at least. Its last one is often wasted.
const SEGMENTS_MIN: u128 = 3;

type Collection = (DatabaseId, CollectionId);

/// The workers of one scan, each with its first id. Dropping it ends them.
#[derive(Default)]
pub struct ReadAhead(Vec<(DocumentId, Task)>);

impl ReadAhead {
    /// Takes note that the scan had to build `built`, at the start of the uncached range `missing`. Divides the rest
    /// among the idle cores, unless a worker is still ahead of the scan.
    pub fn advance(&mut self, snapshot: &Arc<Snapshot>, of: Collection, built: &Segment, missing: IdRange) {
        let (Some(&first), Some(next)) = (built.ids().first(), built.range().end) else { return };
        self.0.retain(|(start, worker)| next < *start && !worker.is_finished());
        let cores = runtime::idle_cores() as u128;
        if cores == 0 || !self.0.is_empty() || !snapshot.segments().has_room() || !snapshot.holdings().is_complete() {
            return;
        }
        let Some(end) = missing.end.filter(|end| *end > next).or_else(|| last_id(snapshot, of, next)) else { return };
        // Ids begin with their time, so equal spans have similar sizes. If not, the rest is divided again.
        let [first, next, end] = [first, next, end].map(|id| u128::from_be_bytes(id.0));
        let parts = ((end - next) / (next - first) / SEGMENTS_MIN).min(cores + 1);
        for part in 1..parts {
            let start = DocumentId((next + (end - next) / parts * part).to_be_bytes());
            let work = fill(Arc::clone(snapshot), of, start, built.fields().collect());
            self.0.push((start, runtime::spawn_long("read-ahead", work)));
        }
    }
}

fn last_id(snapshot: &Snapshot, of: Collection, start: DocumentId) -> Option<DocumentId> {
    let scan = Scan { range: IdRange { start, end: None }.keys(of), reverse: true, limit: 1 };
    key::document_id(&snapshot.scan(Space::Document, &scan, snapshot.version()).ok()?.next()?.ok()?.0).ok()
}

/// Caches the segments from `start` to the next cached one. The scan meets any error again, and reports it.
async fn fill(snapshot: Arc<Snapshot>, of: Collection, start: DocumentId, fields: Vec<FieldId>) {
    let (cache, mut next) = (snapshot.segments(), Some(start));
    let wanted = Projection { fields: &fields, has_ids: false };
    while let Some(id) = next.filter(|_| cache.has_room())
        && let SegmentLookup::Missing(range, fields) = cache.find(of, id, wanted, snapshot.version())
        && let Ok(segment) = build(&snapshot, of, range, &fields)
    {
        sometimes("columns are read ahead");
        next = segment.range().end.filter(|end| *end > id);
        cache.add(of, &Arc::new(segment), snapshot.version());
        tokio::task::yield_now().await;
    }
}

fn build(snapshot: &Snapshot, of: Collection, range: IdRange, fields: &[FieldId]) -> Result<Segment> {
    let rows_max = snapshot.segments().segment_rows();
    let mut builder = SegmentBuilder::new(range, fields, rows_max);
    // One more row shows where the next segment begins.
    let limit = rows_max + usize::from(!mutant("read-ahead-loses-the-rest"));
    builder.push_range(snapshot, &range.keys(of), limit)?;
    Ok(builder.finish())
}
