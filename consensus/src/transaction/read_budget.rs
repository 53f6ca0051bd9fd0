//! Bounds a transaction's total reads, and makes it yield to other requests.
//!
//! Reads proceed in pieces; the limit and the clock are checked between pieces, and the memory whenever it yields.

use crate::running_node::RunningNode;
use crate::{Error, Result};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;
use vivarium_storage::meter::{self, Exceeded, Meter, TransactionClaim};
use vivarium_storage::runtime::{self, BoxFuture, Instant, buggify};

/// Point reads per piece. An uncached one takes about 0.1 ms.
pub(crate) const KEYS_AT_ONCE: usize = 64;
/// Bytes per piece of point reads in the local store. A request claims its memory between two pieces.
pub(crate) const POINT_BYTES_AT_ONCE: usize = 512 << 10;
/// Scans per piece, and the rows initially read from each.
pub(crate) const SCANS_AT_ONCE: usize = 64;
/// Rows per piece of a scan. Starting a scan costs about as much as 20 rows.
pub(crate) const ROWS_AT_ONCE: usize = 1_000;
/// Bytes per piece of documents that need not be held all at once.
pub(crate) const PIECE_BYTES: usize = 4 << 20;
/// Keys per piece of a key-only scan, which is cheap.
pub(crate) const VISITED_AT_ONCE: usize = 5_000;

/// How long a transaction reads before it yields. Yielding costs a few microseconds.
const TIME_SLICE: Duration = Duration::from_micros(500);

/// The limits on a transaction's reads.
#[derive(Clone, Copy, Debug)]
pub struct ReadLimit {
    /// Rows of the store: records, entries of indexes and links.
    pub rows_max: u64,
    /// Further rows: see [`crate::Transaction::count_as_speculative`].
    pub speculative_rows_max: u64,
    /// Whether its reader may try access paths that can give up.
    pub allows_attempts: bool,
    /// The deadline for all reads.
    pub deadline: Instant,
}

/// A read after its synchronous part. An `async fn` is compiled again wherever it is awaited, so the public reads only
/// match on this: a small local read allocates no future, and all others are boxed.
pub(crate) enum StartedRead<'a, T> {
    Done(T),
    Waiting(BoxFuture<'a, Result<T>>),
}

/// What counts against each of the two limits on rows.
#[derive(Clone, Copy, Default)]
struct RowCounts {
    read: u64,
    speculative: u64,
}

/// A transaction's read usage so far.
pub(crate) struct ReadBudget {
    node: Arc<RunningNode>,
    rows: RowCounts,
    /// Replaces `rows` once the transaction has been forked.
    shared_rows: OnceLock<Arc<Mutex<RowCounts>>>,
    limit: Option<ReadLimit>,
    /// A lower limit on the rows that are read, for the time of one access path.
    rows_cap: u64,
    slice_start: Instant,
    /// For the work on what is read.
    pub meter: Meter,
    pub claim: TransactionClaim,
    /// Shared with forks. Allocated on first use, since most transactions never need it.
    remote_wait_micros: OnceLock<Arc<AtomicU64>>,
}

impl ReadBudget {
    pub fn new(node: Arc<RunningNode>) -> ReadBudget {
        ReadBudget {
            node,
            rows: RowCounts::default(),
            shared_rows: OnceLock::new(),
            limit: None,
            rows_cap: u64::MAX,
            slice_start: runtime::now(),
            meter: Meter::default(),
            claim: TransactionClaim::default(),
            remote_wait_micros: OnceLock::new(),
        }
    }

    /// The budget of a fork: the reads of both count against the limit.
    pub fn share(&self) -> ReadBudget {
        self.shared_rows.get_or_init(|| Arc::new(Mutex::new(self.rows)));
        self.remote_wait_micros.get_or_init(Arc::default);
        ReadBudget {
            node: self.node.clone(),
            claim: self.claim.fork(),
            shared_rows: self.shared_rows.clone(),
            remote_wait_micros: self.remote_wait_micros.clone(),
            ..*self
        }
    }

    pub fn limit(&mut self, limit: ReadLimit) {
        self.limit = Some(limit);
        self.rows_cap = u64::MAX;
        self.meter = self.meter.until(limit.deadline);
    }

    /// The deadline for all reads, if there is one.
    pub fn deadline(&self) -> Option<Instant> {
        self.limit.map(|limit| limit.deadline)
    }

    /// How long the reads, and those of forks, have waited for other nodes.
    pub fn remote_wait(&self) -> Duration {
        Duration::from_micros(self.remote_wait_micros.get().map_or(0, |micros| micros.load(Ordering::Relaxed)))
    }

    pub fn add_remote_wait(&self, time: Duration) {
        self.remote_wait_micros.get_or_init(Arc::default).fetch_add(time.as_micros() as u64, Ordering::Relaxed);
    }

    pub fn rows_max(&self) -> u64 {
        self.limit.map_or(u64::MAX, |limit| limit.rows_max)
    }

    pub fn rows(&self) -> u64 {
        self.counts().read
    }

    pub fn speculative_rows(&self) -> u64 {
        self.counts().speculative
    }

    pub fn speculative_room(&self) -> u64 {
        self.limit.map_or(0, |limit| limit.speculative_rows_max.saturating_sub(self.speculative_rows()))
    }

    pub fn replace_cap(&mut self, rows_cap: u64) -> u64 {
        std::mem::replace(&mut self.rows_cap, rows_cap)
    }

    pub fn allows_attempts(&self) -> bool {
        self.limit.is_none_or(|limit| limit.allows_attempts)
    }

    pub fn count_as_speculative(&mut self, since: u64) {
        let Some(limit) = self.limit else { return };
        self.update_rows(|rows| {
            let moved =
                rows.read.saturating_sub(since).min(limit.speculative_rows_max.saturating_sub(rows.speculative));
            rows.read -= moved;
            rows.speculative += moved;
        });
    }

    fn counts(&self) -> RowCounts {
        self.shared_rows.get().map_or(self.rows, |shared| *shared.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn update_rows<T>(&mut self, update: impl FnOnce(&mut RowCounts) -> T) -> T {
        match self.shared_rows.get() {
            Some(shared) => update(&mut shared.lock().unwrap_or_else(PoisonError::into_inner)),
            None => update(&mut self.rows),
        }
    }

    /// Charges rows against the limit, and yields if the time slice is used up.
    ///
    /// # Errors
    /// `ReadsTooMuch`, `HoldsTooMuch`, `DeadlineExceeded`.
    pub async fn charge(&mut self, rows: usize) -> Result<()> {
        if self.count(rows)? {
            self.yield_turn().await?;
        }
        Ok(())
    }

    /// As [`ReadBudget::charge`], for a read that has its result.
    pub fn charge_for<'a, T: Send + 'a>(&'a mut self, rows: usize, result: T) -> Result<StartedRead<'a, T>> {
        if !self.count(rows)? {
            return Ok(StartedRead::Done(result));
        }
        Ok(StartedRead::Waiting(Box::pin(async move {
            self.yield_turn().await?;
            Ok(result)
        })))
    }

    /// Counts rows against the limit. Returns whether the time slice is used up.
    fn count(&mut self, rows: usize) -> Result<bool> {
        let read = self.update_rows(|counts| {
            counts.read += rows as u64;
            counts.read
        });
        let now = runtime::now();
        if let Some(limit) = &self.limit {
            if read > limit.rows_max.min(self.rows_cap) {
                return Err(Error::ReadsTooMuch { limit: limit.rows_max });
            }
            if now > limit.deadline {
                return Err(Error::DeadlineExceeded);
            }
        }
        // Simulated time stands still while a transaction works.
        Ok(now - self.slice_start >= TIME_SLICE || buggify("buggify: a transaction lets others have their turn"))
    }

    /// Lets other requests run, and claims the memory that this one has allocated in its time slice.
    fn yield_turn(&mut self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            tokio::task::yield_now().await;
            let store = &self.node.store;
            match meter::hold_allocations(|| store.cached_bytes()).await {
                Ok(()) => {}
                Err(Exceeded::Allocations) => return Err(Error::HoldsTooMuch),
                Err(_) => return Err(Error::DeadlineExceeded),
            }
            self.slice_start = runtime::now();
            Ok(())
        })
    }
}
