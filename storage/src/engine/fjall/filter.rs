//! What a compaction does at each row: it drops ended history, retired rows and erased values, and gives up a merge of ours when the
//! store closes.
//!
//! Giving up is an error, after which lsm-tree keeps the old files. Its own stop signal would install a partial result.

use super::Table;
use crate::engine::cell::{Cell, history_end};
use crate::engine::erasure::Erasures;
use crate::engine::prefix_markers::PrefixMarkers;
use crate::engine::retention::Retained;
use crate::runtime::mutant;
use crate::{Space, Version};
use fjall::compaction::filter::{CompactionFilter, CompactionFilterResult, Context, Factory, ItemAccessor, Verdict};
use std::io::ErrorKind;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

thread_local! {
    /// Whether this thread is in `Tables::merge`. An error in one of fjall's workers would poison the store.
    pub(super) static IS_MERGING: std::cell::Cell<bool> = const { std::cell::Cell::new(false) };
}

/// Makes the filters of one table.
pub(super) struct Filters {
    pub table: Table,
    pub droppable: Arc<Mutex<Droppable>>,
    pub is_closing: Arc<AtomicBool>,
}

/// The durable watermark, retention, erasures and retirements, which decide what a compaction may drop.
#[derive(Clone, Default)]
pub(super) struct Droppable {
    pub watermark: Version,
    pub retained: Arc<Retained>,
    pub erasures: Erasures,
    pub markers: PrefixMarkers,
}

struct Filter {
    table: Table,
    droppable: Droppable,
    /// `None` in fjall's own compactions.
    is_closing: Option<Arc<AtomicBool>>,
}

impl Droppable {
    pub fn current(shared: &Mutex<Droppable>) -> Droppable {
        shared.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
    /// Whether a row may be dropped. Each key of history ends with the version at which it ended, so any older value
    /// uncovered by dropping a row has also expired.
    pub fn allows(&self, table: Table, key: &[u8]) -> bool {
        match table {
            Table::Past => self.retained.is_expired(key, self.watermark),
            Table::DocumentHistory | Table::IndexHistory => history_end(key).is_some_and(|end| end <= self.watermark),
            Table::Meta | Table::Document | Table::Index | Table::KeyValue => false,
        }
    }
    /// Whether a row of the newest cells was retired at or below the watermark. So was any older value that dropping it
    /// uncovers.
    pub fn is_retired(&self, table: Table, key: &[u8], row: &[u8]) -> bool {
        // A planted bug: retired rows are dropped while the past can still be read.
        let watermark = if mutant("compaction-drops-retired-rows-early") { Version(u64::MAX) } else { self.watermark };
        let end = |space| self.markers.end_of(space, key, Cell::split(row)?.0);
        Space::of_newest(table).and_then(end).is_some_and(|end| end <= watermark)
    }
}

impl Factory for Filters {
    fn name(&self) -> &str {
        "ended history"
    }
    fn make_filter(&self, _: &Context) -> Box<dyn CompactionFilter> {
        let is_closing = IS_MERGING.get().then(|| self.is_closing.clone());
        Box::new(Filter { table: self.table, droppable: Droppable::current(&self.droppable), is_closing })
    }
}

impl CompactionFilter for Filter {
    fn filter_item(&mut self, item: ItemAccessor<'_>, _: &Context) -> CompactionFilterResult {
        if self.is_closing.as_ref().is_some_and(|is_closing| is_closing.load(Ordering::Relaxed)) {
            return Err(std::io::Error::new(ErrorKind::Interrupted, "the store is closing; no data is lost").into());
        }
        let (table, key, erasures) = (self.table, item.key(), &self.droppable.erasures);
        if self.droppable.allows(table, key) {
            return Ok(Verdict::Destroy);
        }
        let markers = &self.droppable.markers;
        if let Some(space) = Space::of_newest(table).filter(|space| !markers.retirements(*space, key).is_empty()) {
            let row = item.value()?;
            return Ok(match markers.hides(erasures, space, key, &row, Version(0)) {
                _ if self.droppable.is_retired(table, key, &row) => Verdict::Destroy,
                // It is erased. An older value may belong to another record, and must stay covered.
                true => Verdict::Remove,
                false => Verdict::Keep,
            });
        }
        if erasures.is_empty() {
            return Ok(Verdict::Keep);
        }
        let row = item.value()?;
        Ok(match erasures.redact_row(table, key, &row) {
            _ if erasures.covers(table, key, &row) => Verdict::Destroy,
            kept if kept.len() < row.len() => Verdict::ReplaceValue(kept.into()),
            _ => Verdict::Keep,
        })
    }
}
