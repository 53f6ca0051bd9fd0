//! A change to the store that does not come from a log entry. It is one atomic batch, and does not move the position.

use super::{Holdings, SkippedWrites};
use crate::engine::counts::CountDeltas;
use crate::engine::fjall::Batch;
use crate::engine::gaps::Gaps;
use crate::engine::header::Header;
use crate::{Result, Snapshot};
use std::sync::Arc;

/// The batch, and the state of the store after it.
pub(in crate::engine) struct Rewrite {
    pub batch: Batch,
    pub header: Header,
    pub holdings: Holdings,
    pub count_deltas: CountDeltas,
}

impl Rewrite {
    /// An empty rewrite on top of the newest snapshot.
    pub fn new(before: &Snapshot) -> Rewrite {
        Rewrite {
            batch: before.engine.tables.batch(),
            header: before.header,
            holdings: Holdings::clone(&before.holdings),
            count_deltas: before.count_deltas.clone(),
        }
    }

    /// Commits the batch, and returns the snapshot to publish.
    pub fn commit(self, before: &Snapshot, skipped: &mut SkippedWrites) -> Result<Snapshot> {
        let Rewrite { mut batch, header, holdings, count_deltas } = self;
        let engine = before.engine.clone();
        header.write(&before.header, &engine.tables, &mut batch);
        holdings.write(&engine.tables, &mut batch);
        engine.tables.commit(batch)?;
        // The writes that were kept so far were selected by the old holdings.
        if (holdings.copying, &holdings.copied) != (before.holdings.copying, &before.holdings.copied) {
            skipped.reset(header.position.index);
        }
        // The history of pairs is not copied.
        if !(holdings.held - before.holdings.held).is_empty() {
            engine.pair_history.restart(header.position.version);
        }
        let (view, holdings) = (engine.tables.view(), Arc::new(holdings));
        let (catalogs, retained, erasures) =
            (before.catalogs.clone(), before.retained.clone(), before.erasures.clone());
        let markers = before.markers.clone();
        // Copied rows may lie in any gap.
        let gaps = Gaps::default();
        Ok(Snapshot { engine, view, header, catalogs, retained, erasures, markers, count_deltas, holdings, gaps })
    }
}
