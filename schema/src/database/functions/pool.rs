//! The engines that a node keeps between calls, so that top-level code need not run again.
//!
//! Invariant: a kept engine has no host and no permit, and counts in the pool's share of the node's memory. It is reset,
//! unless it is parked for a call that still waits. Any of them may be dropped at any time.

use crate::database::background::{BackgroundTask, Next, Schedule, TaskKind};
use crate::database::lock::lock;
use crate::memory::{Limit, MemoryBudget, Reservation};
use crate::{Database, TransactionError};
use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::Semaphore;
use vivarium_script::{Instance, Module};
use vivarium_storage::runtime::{self, BoxFuture, Instant, Task, mutant};

/// Kept engines may take one such part of the node's budget.
const BUDGET_PARTS: usize = 4;
/// They go while less than one such part of it is free.
const FREE_PARTS: usize = 8;
/// Whatever the budget: about a hundred engines of an ordinary bundle.
const BYTES_MAX: usize = 256 << 20;
/// Loading a module again once in this time costs next to nothing.
const IDLE_TIME_MAX: Duration = Duration::from_secs(60);
const TRIM_INTERVAL: Duration = Duration::from_secs(1);
/// With so many engines of a module parked, a call takes one of them and loads no other.
const PARKED_MAX: usize = 16;

pub(super) struct Pool {
    node_memory: MemoryBudget,
    memory: MemoryBudget,
    /// The part of `node_memory` that running calls hold. It has no limit of its own.
    pub(super) running: MemoryBudget,
    /// The one that has been idle for longest comes first.
    kept: Mutex<VecDeque<Kept>>,
    /// For the numbers of programs and parked calls.
    numbers: AtomicU64,
}

struct Kept {
    instance: Instance,
    program: u64,
    /// The call that it is parked for.
    parked: Option<u64>,
    since: Instant,
    _memory: Reservation,
}

/// One module of one database. Its kept engines end with it.
pub(super) struct Program {
    pool: Arc<Pool>,
    number: u64,
    digest: String,
    pub(super) module: Module,
    /// One load for each core. More would share the cores, so that all end late and none finds an engine that is back.
    pub(super) loads: Semaphore,
}

/// A program that a database has called, for as long as that has engines.
pub(super) struct Current {
    program: Arc<Program>,
    _trimming: Task,
}

/// An engine in use. Dropping it resets the engine and gives it back.
pub(super) struct Lease {
    program: Arc<Program>,
    /// `None` once it is given back.
    instance: Option<Instance>,
    /// Its host counts the heap.
    _image_memory: Reservation,
}

/// The right to an engine that has a call in it, unless the pool has needed that since.
pub(super) struct Parked {
    program: Arc<Program>,
    number: u64,
}

/// Drops the engines that a node should no longer keep.
struct Trimming;

impl Pool {
    pub(super) fn new(node_memory: &MemoryBudget) -> Arc<Pool> {
        let bytes_max = (node_memory.bytes_max() / BUDGET_PARTS).min(BYTES_MAX);
        let memory = node_memory.share(Limit { name: "the share of kept engines", bytes_max });
        let running = node_memory.share(Limit { name: "running functions", bytes_max: usize::MAX });
        Arc::new(Pool {
            node_memory: node_memory.clone(),
            memory,
            running,
            kept: Mutex::default(),
            numbers: AtomicU64::new(0),
        })
    }

    /// Drops all engines if the node is short of memory, or would be with so much more.
    pub(super) fn yield_to(&self, bytes: usize) {
        if self.is_node_short(bytes) {
            drop(self.remove(|_| true));
        }
    }

    fn is_node_short(&self, bytes: usize) -> bool {
        self.node_memory.shortage(bytes.saturating_add(self.node_memory.bytes_max() / FREE_PARTS)).is_some()
    }

    /// Keeps an engine if there is room, which it makes by dropping the oldest.
    fn keep(&self, instance: Instance, program: u64, parked: Option<u64>) {
        let bytes = instance.bytes();
        if bytes > self.memory.bytes_max() {
            return;
        }
        let mut memory = self.memory.reserve();
        while self.is_node_short(bytes) || memory.resize(bytes).is_err() {
            let Some(oldest) = lock(&self.kept).pop_front() else { return };
            drop(oldest);
        }
        lock(&self.kept).push_back(Kept { instance, program, parked, since: runtime::now(), _memory: memory });
    }

    /// Returns them, so that they are freed outside the lock.
    fn remove(&self, is_meant: impl Fn(&Kept) -> bool) -> VecDeque<Kept> {
        let mut kept = lock(&self.kept);
        let (removed, left) = kept.drain(..).partition(is_meant);
        *kept = left;
        removed
    }
}

impl Program {
    /// A kept engine, as top-level code has left it.
    pub(super) fn take(self: &Arc<Program>) -> Option<Lease> {
        let Kept { instance, parked, .. } = {
            let mut kept = lock(&self.pool.kept);
            let own = || kept.iter().enumerate().filter(|(_, each)| each.program == self.number);
            let newest_reset = own().rfind(|(_, each)| each.parked.is_none());
            let (at, _) = newest_reset.or_else(|| own().next().filter(|_| own().count() >= PARKED_MAX))?;
            kept.remove(at)?
        };
        Some(self.lease(if parked.is_some() { instance.reset()? } else { instance }))
    }

    pub(super) fn lease(self: &Arc<Program>, instance: Instance) -> Lease {
        let mut memory = self.pool.running.reserve();
        memory.set(instance.image_bytes());
        Lease { program: self.clone(), instance: Some(instance), _image_memory: memory }
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        drop(self.pool.remove(|kept| kept.program == self.number));
    }
}

impl Lease {
    pub(super) fn instance(&mut self) -> &mut Instance {
        self.instance.as_mut().expect("it is given back last")
    }

    /// Gives the engine back with its call in it.
    pub(super) fn park(mut self) -> Parked {
        let program = self.program.clone();
        let number = program.pool.numbers.fetch_add(1, Relaxed);
        let mut instance = self.instance.take().expect("it is given back once");
        instance.detach();
        program.pool.keep(instance, program.number, Some(number));
        Parked { program, number }
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        let reset = |used: Instance| if mutant("engine-kept-for-next-call") { Some(used) } else { used.reset() };
        if let Some(mut instance) = self.instance.take().and_then(reset) {
            instance.detach();
            self.program.pool.keep(instance, self.program.number, None);
        }
    }
}

impl Parked {
    pub(super) fn take(&self) -> Option<Lease> {
        let kept = self.program.pool.remove(|kept| kept.parked == Some(self.number)).pop_front()?;
        Some(self.program.lease(kept.instance))
    }
}

impl Drop for Parked {
    /// The data of a call must not outlast it.
    fn drop(&mut self) {
        drop(self.take());
    }
}

impl Database {
    /// The memory of the engines that this node keeps between calls, for all its databases.
    pub fn kept_engine_bytes(&self) -> usize {
        self.inner.shared.engines.pool.memory.bytes()
    }

    /// The memory of the calls that run on this node, for all its databases.
    pub(in crate::database) fn running_engine_bytes(&self) -> usize {
        self.inner.shared.engines.pool.running.bytes()
    }

    /// The program of a compiled module. The engines of a replaced one go when its last call has ended.
    pub(super) fn program(&self, digest: &str, module: Module) -> Arc<Program> {
        let mut current = lock(&self.inner.functions.current);
        if let Some(Current { program, .. }) = current.iter().find(|current| current.program.digest == digest) {
            return program.clone();
        }
        let pool = self.inner.shared.engines.pool.clone();
        let number = pool.numbers.fetch_add(1, Relaxed);
        let loads = Semaphore::new(runtime::isolated_cores().min(Semaphore::MAX_PERMITS));
        let program = Arc::new(Program { pool, number, digest: digest.to_owned(), module, loads });
        let catalog = self.inner.compiled_schema.load().catalog.clone();
        current.retain(|each| catalog.has_module(&each.program.digest));
        current.push(Current { program: program.clone(), _trimming: self.repeat(Trimming) });
        program
    }
}

impl BackgroundTask for Trimming {
    fn schedule(&self) -> Schedule {
        Schedule::on_every_node(TaskKind::Cleanup, TRIM_INTERVAL)
    }

    fn round<'f>(&'f mut self, database: &'f Database) -> BoxFuture<'f, Result<Next, TransactionError>> {
        Box::pin(async move {
            let pool = &database.inner.shared.engines.pool;
            let is_short = pool.is_node_short(0);
            for kept in pool.remove(|kept| is_short || kept.since.elapsed() >= IDLE_TIME_MAX) {
                // Freeing one takes some milliseconds.
                drop(kept);
                tokio::task::yield_now().await;
            }
            let catalog = database.inner.compiled_schema.load().catalog.clone();
            let is_over = |Current { program, .. }: &mut Current| {
                let is_replaced = !catalog.has_module(&program.digest);
                let is_called = Arc::strong_count(program) > 1;
                is_replaced || !(is_called || lock(&pool.kept).iter().any(|kept| kept.program == program.number))
            };
            // This ends the task too.
            let ended = Vec::from_iter(lock(&database.inner.functions.current).extract_if(.., is_over));
            drop(ended);
            Ok(Next::After(TRIM_INTERVAL))
        })
    }
}
