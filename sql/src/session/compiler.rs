//! The compiler of a session's DDL. It passes to the next session, since many tools connect for each migration.
//!
//! Invariant: a compiler serves one database, and what it keeps counts against the memory budget.

use super::Context;
use super::memory::Held;
use crate::ddl::DraftCache;
use crate::port::lock;
use std::sync::{Arc, Mutex};
use vivarium_schema::Database;
use vivarium_schema::memory::Reservation;
use vivarium_storage::DatabaseId;

/// What a compiler keeps is counted in whole units of this size.
const COUNTED_BYTES: usize = 64 << 10;
/// The node's budget is at least this many times a spare compiler, whose memory no request can claim.
const SPARE_BUDGET_DIVISOR: usize = 32;

/// A session's compiler, with the memory of what it keeps for the next statement.
pub(super) struct SessionCompiler {
    context: Arc<Context>,
    /// `None` before the first DDL.
    cache: Option<DraftCache>,
    memory: Held,
}

/// The compiler of the session with DDL that has ended last.
#[derive(Default)]
pub(crate) struct SpareCompiler(Mutex<Option<Spare>>);

struct Spare {
    database: DatabaseId,
    cache: DraftCache,
    memory: Reservation,
}

impl SessionCompiler {
    pub fn new(context: Arc<Context>) -> SessionCompiler {
        SessionCompiler { cache: None, memory: context.hold(), context }
    }

    /// Call [`SessionCompiler::count`] after its use.
    pub fn cache(&mut self) -> &mut DraftCache {
        let Context { port, database, .. } = &*self.context;
        self.cache.get_or_insert_with(|| port.spare_compiler.take(database.id()).unwrap_or_default())
    }

    /// Counts what it keeps, or forgets it if the node has no memory for that.
    pub fn count(&mut self) {
        if self.memory.resize(self.cache.as_ref().map_or(0, counted_bytes)).is_err() {
            self.cache = None;
            self.memory.set(0);
        }
    }
}

impl Drop for SessionCompiler {
    fn drop(&mut self) {
        // A panic may have interrupted a change of the cache.
        if let Some(cache) = self.cache.take().filter(|_| !std::thread::panicking()) {
            self.memory.set(0);
            self.context.port.spare_compiler.offer(&self.context.database, cache);
        }
    }
}

impl SpareCompiler {
    pub fn memory_bytes(&self) -> usize {
        lock(&self.0).as_ref().map_or(0, |spare| spare.memory.bytes())
    }

    fn take(&self, database: DatabaseId) -> Option<DraftCache> {
        lock(&self.0).take_if(|spare| spare.database == database).map(|spare| spare.cache)
    }

    fn offer(&self, database: &Database, cache: DraftCache) {
        let (bytes, mut memory) = (counted_bytes(&cache), database.memory().reserve());
        if bytes <= database.memory().bytes_max() / SPARE_BUDGET_DIVISOR && memory.resize(bytes).is_ok() {
            // It is freed outside the lock.
            let _replaced = lock(&self.0).replace(Spare { database: database.id(), cache, memory });
        }
    }
}

fn counted_bytes(cache: &DraftCache) -> usize {
    cache.memory_bytes() / COUNTED_BYTES * COUNTED_BYTES
}
