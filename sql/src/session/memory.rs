//! What a session holds of the node's memory budget.
//!
//! Invariant: however full the budget is, a session can run short statements, and so close or roll back what it holds.

use super::Context;
use std::rc::Rc;
use std::sync::Arc;
use vivarium_schema::memory::{Limit, MemoryBudget, Reservation};
use vivarium_sql_engine::{Error, MemoryAccount, Result, SqlState, reserve_to_parse};

/// A session may hold this much even if the budget is used up.
const GUARANTEED_BYTES: usize = 1 << 20;
/// A statement as small as `ROLLBACK` or `CLOSE` is parsed even if its session holds more.
const SHORT_TREE_BYTES_MAX: usize = 16 << 10;
/// While memory is scarce, a statement needs a long-query slot to grow beyond this.
const UNQUEUED_BYTES_MAX: usize = 4 << 20;
/// Beyond this it always needs one.
const LONG_BYTES_MIN: usize = 32 << 20;
/// Memory is scarce once it lacks room for this many more statements of the same size.
const SCARCE_FACTOR: usize = 4;

/// Memory that a session keeps, also while it waits for its client.
pub(crate) struct Held(Reservation);

/// Memory of a statement that is being parsed, planned or run. To grow, it may wait for its turn.
pub(crate) struct Working {
    held: Held,
    context: Arc<Context>,
}

/// The memory of the syntax trees of one text.
pub(super) struct Trees {
    _held: Held,
    bytes: usize,
    text_bytes: usize,
}

impl Held {
    /// An empty reservation in a session's budget.
    pub fn new(budget: &MemoryBudget) -> Held {
        Held(budget.reserve())
    }

    pub fn bytes(&self) -> usize {
        self.0.bytes()
    }

    /// Changes its size, or fails with 53200. Shrinking always succeeds.
    pub fn resize(&mut self, bytes: usize) -> Result<()> {
        let Err(limit) = self.0.resize(bytes) else { return Ok(()) };
        if self.0.budget().bytes() + bytes - self.bytes() > GUARANTEED_BYTES {
            return Err(exhausted(limit));
        }
        self.set(bytes);
        Ok(())
    }

    /// Counts memory that cannot be refused any more.
    pub fn set(&mut self, bytes: usize) {
        self.0.set(bytes);
    }
}

impl MemoryAccount for Working {
    fn resize(&mut self, bytes: usize) -> Result<()> {
        if bytes <= SHORT_TREE_BYTES_MAX {
            self.held.set(bytes);
            return Ok(());
        }
        let is_large = bytes > UNQUEUED_BYTES_MAX.max(self.held.bytes());
        if is_large && (bytes > LONG_BYTES_MIN || self.context.memory.shortage(bytes * SCARCE_FACTOR).is_some()) {
            self.context.take_long_slot()?;
        }
        self.held.resize(bytes)
    }
}

impl Trees {
    /// The part of it that belongs to so many bytes of the text.
    pub fn part(&self, text_bytes: usize) -> usize {
        self.bytes.saturating_mul(text_bytes.min(self.text_bytes)) / self.text_bytes.max(1)
    }
}

impl Context {
    /// An empty reservation for something that the session keeps.
    pub fn hold(&self) -> Held {
        Held::new(&self.memory)
    }

    /// An empty reservation for the current statement.
    pub fn work(self: &Arc<Context>) -> Working {
        Working { held: self.hold(), context: self.clone() }
    }

    /// Reserves the memory to parse a text.
    pub(super) fn reserve_trees(self: &Arc<Context>, text: &str) -> Result<Rc<Trees>> {
        let mut working = self.work();
        let bytes = reserve_to_parse(text, &mut working)?;
        Ok(Rc::new(Trees { _held: working.held, bytes, text_bytes: text.len() }))
    }

    /// Fails if the session holds more than it could reserve now. Called before it keeps a short statement.
    pub(super) fn check_memory(&self) -> Result<()> {
        let shortage = self.memory.shortage(0).filter(|_| self.memory.bytes() > GUARANTEED_BYTES);
        shortage.map_or(Ok(()), |limit| Err(exhausted(limit)))
    }
}

fn exhausted(Limit { name, bytes_max }: Limit) -> Error {
    Error::new(SqlState::OUT_OF_MEMORY, format!("out of memory: the limit of {name} is {} MiB", bytes_max >> 20))
        .with_hint(
            "Close cursors, deallocate statements, or try again later. `vivarium session list` shows who holds memory.",
        )
}
