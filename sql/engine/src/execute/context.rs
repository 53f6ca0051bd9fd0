//! State that the operators of one statement share: source, parameters, memory and caches.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
};

use super::{common::Spool, search::Searches, subquery::Answers};
use crate::{
    DataSource, Error, MemoryAccount, Result, Row, SqlState, Value,
    function::Patterns,
    value::{check_size, row_size},
};

/// The number of steps between cancellation checks.
const STEPS_PER_CHECK: usize = 1024;
/// The host's account changes in steps of this size. The first step is not counted.
const GRANT_BYTES: usize = 64 << 10;
/// Smaller computed values are not counted in the host's budget.
const LARGE_VALUE_BYTES: usize = 1 << 20;

/// The state of one execution of a statement.
pub struct Context {
    pub(crate) source: Arc<dyn DataSource>,
    pub(crate) parameters: Row,
    /// `EXPLAIN` computes the values of filters, but runs no subquery for them.
    pub(crate) explaining: bool,
    pub(super) answers: Mutex<BTreeMap<usize, Answers>>,
    pub(super) spools: Mutex<BTreeMap<usize, Arc<Spool>>>,
    pub(super) searches: Mutex<BTreeMap<usize, Arc<Searches>>>,
    pub(crate) patterns: Mutex<Patterns>,
    memory: Arc<Memory>,
    /// The size of the largest value that was computed, and the account with room for it.
    largest: Mutex<(usize, Option<Box<dyn MemoryAccount>>)>,
    steps: AtomicUsize,
}

/// The context, and what the running subquery has captured.
#[derive(Clone)]
pub(crate) struct Env {
    pub context: Arc<Context>,
    pub outer: Arc<[Value]>,
}

struct Memory {
    bytes: AtomicUsize,
    bytes_max: usize,
    /// What may be used without asking the host.
    granted: AtomicUsize,
    account: Mutex<Option<Box<dyn MemoryAccount>>>,
}

/// A share of the statement's memory, released on drop.
pub struct Reservation {
    memory: Arc<Memory>,
    bytes: usize,
}

impl Context {
    /// Begins a statement that may hold `bytes_max` bytes.
    pub fn new(source: Arc<dyn DataSource>, parameters: Row, bytes_max: usize) -> Self {
        let (bytes, granted) = (AtomicUsize::new(0), AtomicUsize::new(GRANT_BYTES));
        let memory = Arc::new(Memory { bytes, bytes_max, granted, account: Mutex::new(source.memory()) });
        Self {
            source,
            parameters,
            explaining: false,
            answers: Mutex::default(),
            spools: Mutex::default(),
            searches: Mutex::default(),
            patterns: Mutex::default(),
            memory,
            largest: Mutex::default(),
            steps: AtomicUsize::new(0),
        }
    }

    /// Counts one step of work, and fails if the statement has been cancelled.
    pub(crate) fn step(&self) -> Result<()> {
        // One thread at a time runs a statement, so the count needs no atomic addition.
        let steps = self.steps.load(Relaxed);
        self.steps.store(steps.wrapping_add(1), Relaxed);
        if steps.is_multiple_of(STEPS_PER_CHECK) { self.source.check() } else { Ok(()) }
    }

    pub(crate) fn bytes_left(&self) -> usize {
        self.memory.bytes_max.saturating_sub(self.memory.bytes.load(Relaxed))
    }

    /// Checks the size of a computed value. The host keeps room for the largest one, and for a copy of it.
    pub(crate) fn make_room(&self, bytes: usize) -> Result<()> {
        if bytes < LARGE_VALUE_BYTES {
            return Ok(());
        }
        check_size(bytes)?;
        let mut largest = lock(&self.largest);
        if bytes > largest.0 {
            largest.1 = largest.1.take().or_else(|| self.source.memory());
            largest.1.as_mut().map_or(Ok(()), |account| account.resize(2 * bytes))?;
            largest.0 = bytes;
        }
        Ok(())
    }

    /// Returns an empty share of its memory.
    pub fn reserve(&self) -> Reservation {
        Reservation { memory: self.memory.clone(), bytes: 0 }
    }

    /// Drops unfinished `WITH` queries, which refer back to the context and would keep it alive.
    pub(crate) fn close(&self) {
        drop(std::mem::take(&mut *lock(&self.spools)));
    }
}

impl Env {
    pub fn with_outer(&self, outer: &[Value]) -> Self {
        Self { context: self.context.clone(), outer: outer.into() }
    }
}

impl From<Context> for Env {
    fn from(context: Context) -> Self {
        Self { context: Arc::new(context), outer: Arc::new([]) }
    }
}

impl Memory {
    fn grant(&self, bytes: usize) -> Result<()> {
        let counted = bytes - bytes % GRANT_BYTES;
        if let Some(account) = lock(&self.account).as_mut() {
            account.resize(counted)?;
        }
        self.granted.store(counted + GRANT_BYTES, Relaxed);
        Ok(())
    }
}

impl Reservation {
    pub fn grow(&mut self, bytes: usize) -> Result<()> {
        self.bytes += bytes;
        let total = self.memory.bytes.fetch_add(bytes, Relaxed) + bytes;
        if total > self.memory.bytes_max {
            let setting =
                if self.memory.bytes_max < crate::MEMORY_BYTES_MAX { " (limits.memory_bytes_max)" } else { "" };
            let message =
                format!("the statement needs more than {} MiB of memory{setting}", self.memory.bytes_max >> 20);
            return Err(Error::new(SqlState::OUT_OF_MEMORY, message)
                .with_hint("Sort, group or join fewer rows or columns, or add a LIMIT."));
        }
        if total > self.memory.granted.load(Relaxed) { self.memory.grant(total) } else { Ok(()) }
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn hold(&mut self, row: &[Value]) -> Result<()> {
        self.grow(row_size(row))
    }

    pub fn release(&mut self) {
        self.shrink(self.bytes);
    }

    pub fn shrink(&mut self, bytes: usize) {
        self.bytes -= bytes;
        let total = self.memory.bytes.fetch_sub(bytes, Relaxed) - bytes;
        if total + 2 * GRANT_BYTES < self.memory.granted.load(Relaxed) {
            self.memory.grant(total).expect("an account can always shrink");
        }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.release();
    }
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
