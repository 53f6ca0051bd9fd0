//! Runs the exports of a JavaScript module in QuickJS, step by step. Each call finds the heap as top-level code left it.
//!
//! Invariant: only JSON text crosses between an engine and its [`Host`]. An engine has no clock, entropy, file or
//! socket of its own, so a call is a function of its module and of the host's answers.

mod brake;
mod engine;
mod extents;
mod globals;
mod heap;
mod instance;
mod module;
mod numbers;
mod reserve;
#[cfg(test)]
mod tests;
mod thrown;

use std::sync::{Mutex, MutexGuard, PoisonError};

pub use heap::HEAP_STEP_BYTES;
pub use instance::{Instance, Step};
pub use module::Module;
pub use thrown::Thrown;

/// Begins an argument that is a list of records for a migration. The export is called with each in turn, for as long
/// as the host answers "next" with true. Its `tx` has no effect outside the transaction. No JSON text begins like this.
pub const EACH_RECORD: &str = "each";

/// The owner of an engine. Its methods run on the engine's thread, and only [`Host::may_continue`] may wait.
///
/// After a refusal the engine fails in some way, which code may observe. So the host must remember that it has refused,
/// and ignore what the call yields from then on.
pub trait Host: Send + Sync + 'static {
    /// Answers a question of `tx` or `console`; `None` ends the call. `prelude.js` lists the questions.
    fn answer(&self, question: &str) -> Option<String>;

    /// Is called once for each 10,000 calls or loop turns; false ends the call.
    fn may_continue(&self) -> bool;

    /// Whether the heap may have this size. It is asked in steps of [`HEAP_STEP_BYTES`], beyond the first.
    fn may_grow(&self, heap_bytes: usize) -> bool;
}

/// No holder of these locks leaves a state half changed.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
