//! A cursor over a key range, whose batches end at a number of rows or of bytes.
//!
//! Invariant: the batches contain each row of the range once, in order. A read that fails does not move the cursor.

use super::cluster_snapshot::Rows;
use super::read_budget::PIECE_BYTES;
use super::scan::{Batch, Recorded};
use super::{ClusterSnapshot, Transaction};
use crate::Result;
use vivarium_storage::engine::{Bytes, Scan};
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{KeyRange, Space};

/// The unread part of a range. Each read takes a transaction, so background work can begin a new one for each batch.
#[derive(Clone, Debug)]
pub struct RangeCursor {
    space: Space,
    /// Its limit is that of the last read.
    rest: Scan,
    bytes_max: usize,
    recorded: Recorded,
}

impl RangeCursor {
    /// The bytes of values at which a batch ends, unless [`RangeCursor::with_bytes_max`] sets another number.
    pub const BYTES_MAX: usize = PIECE_BYTES;

    /// An ascending cursor. The part of the range that a batch covers joins the read set.
    pub fn new(space: Space, range: KeyRange) -> RangeCursor {
        let rest = Scan { range, reverse: false, limit: 0 };
        RangeCursor { space, rest, bytes_max: RangeCursor::BYTES_MAX, recorded: Recorded::Range }
    }

    /// Reads from the end of the range.
    #[must_use]
    pub fn descending(mut self) -> RangeCursor {
        self.rest.reverse = true;
        self
    }

    /// Only the rows of a batch join the read set. For work on single rows, which phantoms do not affect.
    #[must_use]
    pub fn recording_rows(self) -> RangeCursor {
        RangeCursor { recorded: Recorded::Rows, ..self }
    }

    /// Ends each batch at another number of bytes.
    #[must_use]
    pub fn with_bytes_max(self, bytes_max: usize) -> RangeCursor {
        RangeCursor { bytes_max, ..self }
    }

    /// The next rows, own writes included; `None` at the end, or if `rows_max` is 0. A batch ends with the row that
    /// takes its values to the cursor's bytes, so **a short batch is not the end of the range**. Index entries are
    /// short, and only `rows_max` ends their batches.
    ///
    /// # Errors
    /// As [`Transaction::get_many`].
    pub fn next<'f>(
        &'f mut self,
        transaction: &'f mut Transaction,
        rows_max: usize,
    ) -> BoxFuture<'f, Result<Option<Rows>>> {
        Box::pin(async move {
            if self.has_ended() || rows_max == 0 {
                return Ok(None);
            }
            self.rest.limit = rows_max;
            let Batch { rows, is_cut } =
                transaction.scan_batch(self.space, &self.rest, self.bytes_max, self.recorded).await?;
            if is_cut {
                self.rest.limit = rows.len();
            }
            self.rest.advance_over(&rows);
            Ok((!rows.is_empty()).then_some(rows))
        })
    }

    /// Calls `visit` with the next keys, at most `keys_max`, and holds no values. Their range joins the read set.
    ///
    /// # Errors
    /// As [`Transaction::get_many`].
    pub fn visit_keys<'f>(
        &'f mut self,
        transaction: &'f mut Transaction,
        keys_max: usize,
        visit: &'f mut (dyn FnMut(&[u8]) + Send),
    ) -> BoxFuture<'f, Result<()>> {
        Box::pin(async move {
            if !self.has_ended() && keys_max > 0 {
                self.rest.limit = keys_max;
                let last = transaction.visit_keys(self.space, &self.rest, visit).await?;
                self.advance(last);
            }
            Ok(())
        })
    }

    /// As [`RangeCursor::visit_keys`], outside a transaction.
    ///
    /// # Errors
    /// As [`ClusterSnapshot::scan_many`].
    pub fn visit_stored_keys<'f>(
        &'f mut self,
        snapshot: &'f ClusterSnapshot,
        keys_max: usize,
        visit: &'f mut (dyn FnMut(&[u8]) + Send),
    ) -> BoxFuture<'f, Result<()>> {
        Box::pin(async move {
            if !self.has_ended() && keys_max > 0 {
                self.rest.limit = keys_max;
                let last = snapshot.visit_keys(self.space, &self.rest, visit).await?;
                self.advance(last);
            }
            Ok(())
        })
    }

    /// Skips the rows up to and including `key`, in the cursor's order. It never moves the cursor back.
    pub fn skip_through(&mut self, key: &[u8]) {
        let KeyRange { start, end } = &self.rest.range;
        let is_ahead = if self.rest.reverse { *key < **end } else { *key >= **start };
        if is_ahead {
            self.rest.advance_past(key);
        }
    }

    /// Whether a read has reached the end of the range. After a full batch, the next read may still find nothing.
    pub fn has_ended(&self) -> bool {
        self.rest.range.is_empty()
    }

    /// The space of its keys.
    pub fn space(&self) -> Space {
        self.space
    }

    /// Whether it reads from the end of the range.
    pub fn is_descending(&self) -> bool {
        self.rest.reverse
    }

    /// The unread keys; `None` at the end. A job that stores the start of this range can resume there.
    pub fn rest(&self) -> Option<&KeyRange> {
        (!self.has_ended()).then_some(&self.rest.range)
    }

    fn advance(&mut self, last: Option<Bytes>) {
        match last {
            Some(last) => self.rest.advance_past(&last),
            None => self.rest.finish(),
        }
    }
}
